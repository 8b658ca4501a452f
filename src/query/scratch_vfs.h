// The only file system that SQLite sees. It opens nothing that has a name.
//
// SQLite's temporary data lives in the query's memory, and sorted runs are compressed. Without
// temporary files SQLite would sort all rows in one step, which nothing can interrupt.
#pragma once

namespace taffrail::query {

/// Makes it the default, and removes the file systems of the operating system.
bool install_scratch_vfs();

}  // namespace taffrail::query
