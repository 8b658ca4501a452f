// What this process takes of its machine.
#pragma once

#include "base/units.h"

namespace taffrail::posix {

/// Memory that is really there; 0 where the system does not tell.
ByteCount resident_bytes();
/// What all threads have taken, in the kernel too.
Duration processor_time();
/// Asks the kernel to kill this process before others if the machine or container runs out of
/// memory.
void be_killed_first_without_memory();

}  // namespace taffrail::posix
