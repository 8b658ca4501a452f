// Where the ceiling keeps batches. They are collected in numbered groups, and each group takes one
// write and one sync. Any failure ends the program.
#pragma once

#include <linux/aio_abi.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.h"

namespace taffrail {

[[noreturn]] void die(const char* what);
void put_i64(uint8_t* at, int64_t v);
bool checksum_matches(ByteView batch);

class CeilingLog {
 public:
  struct Options {
    std::string directory = ".";
    uint64_t file_bytes = uint64_t{512} << 20;
    /// Writes a series of new files. Otherwise one file is filled first and then used as a ring.
    bool new_files = false;
    /// Bypasses the page cache, and collects the next group while the disk writes.
    bool direct = false;
    std::vector<uint16_t> followers;  ///< Their ports on this machine.
  };

  /// Returns when the file is ready and the followers are connected.
  explicit CeilingLog(Options options);

  /// Copies a batch into the open group.
  void append(ByteView batch, int64_t base_offset);
  /// The group that holds the latest batch.
  uint64_t last_group() const { return begun_ + (size_ > 0 ? 1 : 0); }
  /// The latest group that is synced here and at enough followers for a majority.
  uint64_t durable_group() const { return durable_; }
  /// Forwards and writes the open group, unless an earlier group is not yet durable.
  void write_group();

  /// The caller watches these descriptors, and calls on_readable() for them.
  std::vector<int> descriptors() const;
  void on_readable(int fd);

  /// Checks, writes, syncs and acknowledges each group from `leader`, until it disconnects.
  void follow(int leader);

 private:
  struct Follower {
    int fd = -1;
    uint64_t synced = 0;
  };
  void open_ring();
  void open_new_file();
  void open_for_writes(const std::string& path);
  void begin_write();
  void await_write();
  void count_majority();

  Options o_;
  std::vector<Follower> followers_;
  int file_ = -1;
  uint64_t files_ = 0;
  uint64_t position_ = 0;
  uint8_t* open_;     ///< The group that append() fills.
  uint8_t* writing_;  ///< The group of the direct write in progress.
  size_t size_ = 0;
  uint64_t begun_ = 0;
  uint64_t synced_ = 0;
  uint64_t durable_ = 0;
  aio_context_t aio_ = 0;
  int completions_ = -1;
};

}  // namespace taffrail
