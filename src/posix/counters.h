// One shard's kernel call counters. Not atomic: only its own thread reads them.
#pragma once

#include <cstdint>

namespace taffrail::posix {

struct Counters {
  /// Rounds of the loop: one look at the kernel, then the fibers it made ready.
  uint64_t rounds = 0;
  uint64_t sleeps = 0;    ///< Rounds that were allowed to block in the kernel.
  uint64_t messages = 0;  ///< Ran here on behalf of post().
  uint64_t wakes = 0;     ///< Times that another thread had to interrupt a sleep.
  uint64_t disk_reads = 0;
  uint64_t disk_reads_inline = 0;  ///< Those of disk_reads that the page cache answered at once.
  uint64_t disk_writes = 0;
  uint64_t disk_syncs = 0;   ///< Files and directories.
  int64_t disk_sync_ns = 0;  ///< How long those of files took, their writes included.
  uint64_t disk_bytes_read = 0;
  uint64_t disk_bytes_written = 0;
  uint64_t net_receives = 0;  ///< System calls, those that found nothing included.
  uint64_t net_sends = 0;
  uint64_t net_bytes_received = 0;
  uint64_t net_bytes_sent = 0;
  uint64_t accepts = 0;
  uint64_t connects = 0;
};

}  // namespace taffrail::posix
