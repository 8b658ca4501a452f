// Disk and File of the seam, on a real file system.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "posix/disk_queue.h"
#include "posix/fd.h"
#include "runtime/disk.h"
#include "runtime/log.h"

namespace taffrail::posix {

/// Decides whether a shard's records are written through the page cache. Above some rate, the copy
/// and the new pages cost more than readers gain.
class CacheAllowance {
 public:
  bool take(uint64_t bytes, Instant now);

 private:
  Instant spent_until_;
};

class PosixFile final : public File {
 public:
  PosixFile(DiskQueue& queue, Counters& counters, CacheAllowance& allowance, Fd fd,
            std::string path);

  using File::write_at;
  Result<> write_at(Task& task, uint64_t position, std::span<const ByteView> parts) override;
  Result<size_t> read_at(Task& task, uint64_t position, MutableBytes into) override;
  Result<> sync(Task& task) override;
  Result<> write_and_sync(Task& task, uint64_t position, std::span<const ByteView> parts) override;
  Result<> truncate(Task& task, uint64_t size) override;
  Result<> allocate(Task& task, uint64_t size) override;
  Result<bool> punch(Task& task, uint64_t position, uint64_t size) override;
  Result<uint64_t> link_count(Task& task) override;
  Result<uint64_t> size(Task& task) override;
  void cache_writes() override { caches_writes_ = true; }
  ByteCount write_unit() const override { return direct_.takes_sectors() ? 512 : 4096; }

  /// Returns when a range is in the page cache, so that sendfile does not stop the loop for a disk.
  /// What is cached already costs a system call or two. `queue` is the calling shard's. Errors:
  /// kIo.
  Result<> warm(Task& task, DiskQueue& queue, uint64_t position, uint64_t count) const;
  int fd() const { return fd_.get(); }
  const std::string& path() const { return path_; }

 private:
  DirectWrites* way_for(std::span<const ByteView> parts);
  void count_write(const DiskOp& op);

  DiskQueue& queue_;
  Counters& counters_;
  CacheAllowance& allowance_;
  Fd fd_;
  DirectWrites direct_;
  bool caches_writes_ = false;
  bool has_failed_read_ = false;
  uint64_t written_end_ = 0;  ///< All bytes before this were written through this object.
  std::string path_;
};

/// A call that needs a descriptor when the process has none left waits for one, and one line of the
/// log says so: connections are turned away long before (net.cc), so that some come free.
class PosixDisk final : public Disk {
 public:
  /// `root` is an open directory; it outlives this, as all that is referred to does.
  PosixDisk(DiskQueue& queue, Counters& counters, Logger& log, int root);

  Result<std::unique_ptr<File>> open(Task& task, std::string_view path, OpenMode mode) override;
  Result<> remove(Task& task, std::string_view path) override;
  Result<> rename(Task& task, std::string_view from, std::string_view to) override;
  Result<> link(Task& task, std::string_view from, std::string_view to) override;
  Result<> make_directory(Task& task, std::string_view path) override;
  Result<> remove_directory(Task& task, std::string_view path) override;
  Result<std::vector<std::string>> list(Task& task, std::string_view path) override;
  Result<bool> exists(Task& task, std::string_view path) override;
  Result<> sync_directory(Task& task, std::string_view path) override;
  /// `path` is a file, made if it is missing and left behind, which holds the holder's process id;
  /// or a directory.
  Result<std::unique_ptr<DirectoryLock>> lock(Task& task, std::string_view path) override;
  Result<DiskSpace> space(Task& task) override;

 private:
  template <class Work>
  int call_with_descriptor(Task& task, Work&& work);

  DiskQueue& queue_;
  Counters& counters_;
  CacheAllowance allowance_;
  Logger& log_;
  int root_;
  Instant quiet_until_{};  ///< The log has been told of missing descriptors.
};

}  // namespace taffrail::posix
