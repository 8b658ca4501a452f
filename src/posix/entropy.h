// The kernel's random bytes.
#pragma once

#include "runtime/entropy.h"

namespace taffrail::posix {

/// The one source of this process.
Entropy& kernel_entropy();

}  // namespace taffrail::posix
