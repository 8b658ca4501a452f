// This header has moved.
#pragma once

#include "cli/base/exit_code.h"
