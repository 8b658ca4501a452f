// This header has moved.
#pragma once

#include "cli/base/quantity.h"
