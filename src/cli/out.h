// This header has moved.
#pragma once

#include "cli/base/out.h"
