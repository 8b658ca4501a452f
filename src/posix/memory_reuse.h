// Memory settings for a process that builds and destroys the same structures again and again.
#pragma once

namespace taffrail::posix {

/// From now on, this process keeps the memory that it frees, and so avoids the page faults of
/// getting it again. A simulator's worker calls this; a broker must not.
void keep_free_memory();

}  // namespace taffrail::posix
