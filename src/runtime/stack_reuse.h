// How much memory the free stacks of fibers keep.
#pragma once

namespace taffrail {

/// From now on, no StackPool of this process returns the memory of a free stack to the system.
void keep_free_stacks();

}  // namespace taffrail
