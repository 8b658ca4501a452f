// Writes that bypass the page cache. Caching costs a copy into untouched pages, and evicts pages
// that are read. That pays only for records that arrive at a moderate rate (CacheAllowance).
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <span>

#include "base/bytes.h"
#include "posix/fd.h"

namespace taffrail::posix {

/// The second way into one file. Where the file system has none, or refuses, all goes through the
/// first. Used by several threads.
class DirectWrites {
 public:
  /// Unaligned writes of at least this size go direct, and their ends go through the cache.
  static constexpr uint64_t kWorthSplitting = 64 << 10;

  /// How much of `total` bytes that belong at `position`, of which `done` are written, should be
  /// written next, and how.
  struct Step {
    uint64_t size = 0;
    bool direct = false;
  };
  Step next_step(int fd, uint64_t position, uint64_t total, uint64_t done);
  /// Whether blocks of 512 bytes go this way; known once something was written.
  bool takes_sectors() const { return unit_ != 0 && unit_ <= 512; }
  /// Whether write() can make its bytes durable; known once next_step() has chosen a direct write.
  bool can_sync() const { return can_sync_; }
  /// Writes the contents of a StagingBuffer and returns like pwrite. With `durably` the bytes that
  /// were written survive a power cut. If the system rejects either kind of write, returns 0 and
  /// disables it.
  int64_t write(uint64_t position, ByteView bytes, bool durably);

 private:
  void open(int fd);

  std::once_flag opened_;
  Fd fd_;
  /// Positions, sizes and addresses are multiples of it; 0: there is no such way.
  std::atomic<uint64_t> unit_ = 0;
  std::atomic<bool> can_sync_ = false;
};

/// Reads smaller than this go through the cache.
inline constexpr uint64_t kReadPastCache = 8 << 20;
/// The same for a Sweep, whose headers are worth caching.
inline constexpr uint64_t kSweepPastCache = 4 << 10;
/// Reads past the page cache: bytes that are read once would evict those that others read. Returns
/// how much. What the file system would not give this way is left to a cached read. If the disk
/// cannot read the bytes, it sets `error`, because a cached copy would hide that from the scrub.
uint64_t read_past_cache(int fd, uint64_t position, MutableBytes into, int& error);

}  // namespace taffrail::posix
