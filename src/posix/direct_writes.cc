#include "posix/direct_writes.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/units.h"
#include "posix/staging_buffer.h"

namespace taffrail::posix {

namespace {

// This satisfies any disk's alignment.
constexpr uint64_t kDiskBlockMax = 4096;

// A file system that ignored RWF_DSYNC would not report that, so the flag is used only on those
// that are known to honour it.
bool honours_dsync(int fd) {
  struct statfs system{};
  return fstatfs(fd, &system) == 0 &&
         (system.f_type == EXT4_SUPER_MAGIC || system.f_type == XFS_SUPER_MAGIC);
}

}  // namespace

void DirectWrites::open(int fd) {
  // Whatever the file is called by now.
  Fd opened(::open(fmt::format("/proc/self/fd/{}", fd).c_str(), O_WRONLY | O_DIRECT | O_CLOEXEC));
  if (!opened.valid()) return;
  uint64_t unit = kDiskBlockMax;
#ifdef STATX_DIOALIGN
  struct statx info{};
  if (::statx(opened.get(), "", AT_EMPTY_PATH, STATX_DIOALIGN, &info) == 0 &&
      (info.stx_mask & STATX_DIOALIGN) != 0)
    unit = std::max(info.stx_dio_offset_align, info.stx_dio_mem_align);
#endif
  if (unit == 0 || unit > kDiskBlockMax || kDiskBlockMax % unit != 0) return;
  can_sync_ = honours_dsync(opened.get());
  fd_ = std::move(opened);
  unit_ = unit;
}

DirectWrites::Step DirectWrites::next_step(int fd, uint64_t position, uint64_t total,
                                           uint64_t done) {
  const uint64_t left = total - done;
  const uint64_t at = position + done;
  // Small pieces without an end on a block are most files' only ones: not worth a descriptor.
  const bool blocks = position % 512 == 0 && total % 512 == 0;
  if (!blocks && total < kWorthSplitting) return {left, false};
  std::call_once(opened_, [&] { open(fd); });
  const uint64_t unit = unit_;
  if (unit == 0) return {left, false};
  if (at % unit == 0 && left % unit == 0 && position % unit == 0) return {left, true};
  if (total < kWorthSplitting) return {left, false};
  // Writes split at page boundaries, so their cached and direct parts never share a page.
  const auto page = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  if (at % page != 0) return {std::min(left, page - at % page), false};
  if (left < page) return {left, false};
  return {left - left % page, true};
}

uint64_t read_past_cache(int fd, uint64_t position, MutableBytes into, int& error) {
  const Fd direct(
      ::open(fmt::format("/proc/self/fd/{}", fd).c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC));
  uint64_t done = 0;
  while (direct.valid() && done < into.size()) {
    const uint64_t skip = (position + done) % kDiskBlockMax;
    const uint64_t left = into.size() - done;
    const StagingBuffer staging(round_up_to(kDiskBlockMax, skip + left));
    const MutableBytes buffer = staging.bytes();
    const ssize_t got = ::pread(direct.get(), buffer.data(), buffer.size(),
                                static_cast<off_t>(position + done - skip));
    if (got < 0 && (errno == EIO || errno == EILSEQ || errno == ENODATA)) error = errno;
    if (got <= static_cast<ssize_t>(skip)) break;
    const uint64_t useful = std::min(static_cast<uint64_t>(got) - skip, left);
    std::memcpy(into.data() + done, buffer.data() + skip, useful);
    done += useful;
    if (static_cast<size_t>(got) < buffer.size()) break;
  }
  return done;
}

int64_t DirectWrites::write(uint64_t position, ByteView bytes, bool durably) {
  const iovec vector{const_cast<uint8_t*>(bytes.data()), bytes.size()};
  const auto at = static_cast<off_t>(position);
  const ssize_t wrote = durably ? ::pwritev2(fd_.get(), &vector, 1, at, RWF_DSYNC)
                                : ::pwrite(fd_.get(), bytes.data(), bytes.size(), at);
  // An old kernel, or a filter of system calls.
  if (wrote < 0 && durably && (errno == EOPNOTSUPP || errno == ENOSYS || errno == EPERM)) {
    can_sync_ = false;
    return 0;
  }
  // The file system claims direct I/O but rejects it. A short write that ends within a block
  // continues through the cache.
  if (wrote == 0 || (wrote < 0 && errno == EINVAL)) {
    unit_ = 0;
    return 0;
  }
  return wrote;
}

}  // namespace taffrail::posix
