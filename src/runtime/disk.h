// Files, and what a crash may do to them. Written here because everything above is built on it.
//
// What a crash (power cut) may undo: every write, truncate and allocate since the file's last
// sync() that returned; of what was in flight any subset of 4 KiB sectors survives, each whole or
// torn at 512 bytes, in any order. A created, renamed or removed name is undone unless
// sync_directory() of its directory returned after it. After the mere death of the process (kill
// -9) the page cache remains: a reader then sees bytes that the disk may not have
// (docs/internals/decisions.md, "Recovery makes durable before it speaks"). Of a write that is
// interrupted or fails, a beginning arrives. It ends between two words of 8 bytes if buffer and
// position are aligned to them.
//
// Paths are relative to the data directory, with '/' between components; no "..", no leading '/'.
// Buffers given to a call belong to it until the call returns. Calls on files are not interrupted
// by cancellation: they end by themselves, and the disk may be using the caller's memory.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/units.h"
#include "runtime/scheduler.h"

namespace taffrail {

/// The page cache holds a file in aligned pieces of up to this size.
inline constexpr ByteCount kLargestPage = 2_MiB;

enum class OpenMode : uint8_t {
  kRead,          ///< Must exist.
  kWrite,         ///< Read and write; must exist.
  kCreate,        ///< Read and write; must not exist: kExists.
  kOpenOrCreate,  ///< Read and write.
};

class File {
 public:
  /// Closes. Does not sync.
  virtual ~File() = default;

  /// Writes `parts`, one behind the other, from `position` on; extends the file if needed (a gap
  /// reads as zeros). All or an error; after an error how much of it arrived is unknown. Errors:
  /// kIo, kNoSpace.
  virtual Result<> write_at(Task& task, uint64_t position, std::span<const ByteView> parts) = 0;
  Result<> write_at(Task& task, uint64_t position, ByteView bytes) {
    return write_at(task, position, std::span(&bytes, 1));
  }
  /// Reads up to into.size() bytes; fewer only at the end of the file. Errors: kIo.
  virtual Result<size_t> read_at(Task& task, uint64_t position, MutableBytes into) = 0;
  /// Returns when all that earlier calls wrote survives a power cut. A failed sync is never
  /// retried: what it left behind is unknown, so the node stops. Errors: kIo.
  virtual Result<> sync(Task& task) = 0;
  /// Writes `parts` and returns when they survive a power cut. Unlike sync(), it promises nothing
  /// about earlier writes to the file. Errors: as write_at() and sync().
  virtual Result<> write_and_sync(Task& task, uint64_t position, std::span<const ByteView> parts) {
    TRY(write_at(task, position, parts));
    return sync(task);
  }
  /// Errors: kIo.
  virtual Result<> truncate(Task& task, uint64_t size) = 0;
  /// Reserves blocks up to `size` without changing what reads see below the old end; the new range
  /// reads as zeros. Does not make overwriting them cheap: for that, write zeros. Errors: kNoSpace,
  /// kIo.
  virtual Result<> allocate(Task& task, uint64_t size) = 0;
  /// Frees the blocks of a range, which then reads as zeros. Both numbers are multiples of 4096.
  /// Returns whether it had any. Errors: kUnsupported by this file system; kBusy if bytes that
  /// Connection::send_file has sent could change; kNoSpace, kIo.
  virtual Result<bool> punch(Task& task, uint64_t position, uint64_t size) = 0;
  /// How many hard links the file has.
  virtual Result<uint64_t> link_count(Task& task) = 0;
  virtual Result<uint64_t> size(Task& task) = 0;
  /// Says that consumers will read what is written from now on, so free memory may keep it.
  virtual void cache_writes() {}
  /// A write of new bytes that ends at a multiple of this waits for nothing to be read from the
  /// disk. At most 4096.
  virtual ByteCount write_unit() const { return 512; }
};

/// Held as long as it lives; goes with the process too.
class DirectoryLock {
 public:
  virtual ~DirectoryLock() = default;
};

struct DiskSpace {
  ByteCount free;
  ByteCount total;
  ByteCount reserved = 0;  ///< The part of `total` that is neither used nor free.
};

/// One of a node's data directories.
class Disk {
 public:
  virtual ~Disk() = default;

  /// Errors: kNotFound, kExists, kIo, kNoSpace.
  virtual Result<std::unique_ptr<File>> open(Task& task, std::string_view path, OpenMode mode) = 0;
  /// Errors: kNotFound, kIo. An open file stays readable until it is closed.
  virtual Result<> remove(Task& task, std::string_view path) = 0;
  /// Replaces `to` if it exists. Atomic for readers; durable only after sync_directory.
  virtual Result<> rename(Task& task, std::string_view from, std::string_view to) = 0;
  /// Makes a hard link. Errors: kNotFound, kExists, kUnsupported by this file system, kNoSpace,
  /// kIo.
  virtual Result<> link(Task& task, std::string_view from, std::string_view to) = 0;
  /// Makes one directory; fine if it exists. Its parent must exist.
  virtual Result<> make_directory(Task& task, std::string_view path) = 0;
  /// Removes an empty directory. Errors: kNotFound, kBusy if it is not empty.
  virtual Result<> remove_directory(Task& task, std::string_view path) = 0;
  /// Names of files and directories in `path` ("" is the root), sorted. Errors: kNotFound, kIo.
  virtual Result<std::vector<std::string>> list(Task& task, std::string_view path) = 0;
  virtual Result<bool> exists(Task& task, std::string_view path) = 0;
  /// Makes names created in, renamed within and removed from `path` durable. Errors: kIo.
  virtual Result<> sync_directory(Task& task, std::string_view path) = 0;
  /// One holder at a time on this machine. Errors: kBusy.
  virtual Result<std::unique_ptr<DirectoryLock>> lock(Task& task, std::string_view path) = 0;
  virtual Result<DiskSpace> space(Task& task) = 0;
};

/// Writes `bytes` to `path` so that a crash leaves the old file or the new one: to a temporary
/// name, synced, renamed, directory synced.
Result<> replace_file(Task& task, Disk& disk, std::string_view path, ByteView bytes);
/// The whole file. Errors: kNotFound, kIo, kTooLarge past `limit`.
Result<std::string> read_file(Task& task, Disk& disk, std::string_view path, ByteCount limit);

}  // namespace taffrail
