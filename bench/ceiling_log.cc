#include "ceiling_log.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/crc32c.h"
#include "record/batch.h"

namespace taffrail {
namespace {

constexpr size_t kAlign = 4096;
/// Each batch follows its size and its offset, as in a log that can be read again.
constexpr size_t kEntryHeaderBytes = 16;
/// The address space of a group, which is touched as it fills.
constexpr size_t kGroupBytesMax = size_t{1} << 30;

uint8_t* map_group(bool direct) {
  void* at = ::mmap(nullptr, kGroupBytesMax, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (at == MAP_FAILED) die("mmap");
  // A direct write from huge pages reaches the disk in fewer pieces.
  if (direct) ::madvise(at, kGroupBytesMax, MADV_HUGEPAGE);
  return static_cast<uint8_t*>(at);
}

int connect_to_follower(uint16_t port) {
  sockaddr_in at{};
  at.sin_family = AF_INET;
  at.sin_port = htons(port);
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  for (int tries = 0; tries < 6000; ++tries) {
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    ::setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5);
    if (::connect(fd, reinterpret_cast<sockaddr*>(&at), sizeof(at)) == 0) return fd;
    ::close(fd);
    ::usleep(10'000);
  }
  die("connect to a follower");
}

void send_all(int fd, const void* data, size_t size, int flags = 0) {
  for (size_t done = 0; done < size;) {
    const ssize_t n = ::send(fd, static_cast<const uint8_t*>(data) + done, size - done, flags);
    if (n < 0) die("send");
    done += static_cast<size_t>(n);
  }
}

bool receive_all(int fd, void* data, size_t size) {
  for (size_t done = 0; done < size;) {
    const ssize_t n = ::recv(fd, static_cast<uint8_t*>(data) + done, size - done, MSG_WAITALL);
    if (n <= 0) return false;
    done += static_cast<size_t>(n);
  }
  return true;
}

[[noreturn]] void die_of(const char* what, int error) {
  errno = error;
  die(what);
}

}  // namespace

void die(const char* what) {
  std::perror(what);
  std::exit(1);
}

void put_i64(uint8_t* at, int64_t v) {
  const uint64_t big = __builtin_bswap64(static_cast<uint64_t>(v));
  std::memcpy(at, &big, 8);
}

bool checksum_matches(ByteView batch) {
  return crc32c(batch.subspan(BatchLayout::kAttributes)) ==
         ByteReader(batch.subspan(BatchLayout::kCrc, 4)).u32();
}

CeilingLog::CeilingLog(Options options)
    : o_(std::move(options)), open_(map_group(o_.direct)), writing_(map_group(o_.direct)) {
  if (o_.new_files)
    open_new_file();
  else
    open_ring();
  if (o_.direct) {
    if (::syscall(SYS_io_setup, 1, &aio_) != 0) die("io_setup");
    completions_ = ::eventfd(0, EFD_CLOEXEC);
    if (completions_ < 0) die("eventfd");
  }
  for (const uint16_t port : o_.followers) followers_.push_back({connect_to_follower(port)});
}

void CeilingLog::open_for_writes(const std::string& path) {
  if (file_ >= 0) ::close(file_);
  file_ = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
  if (file_ < 0) die(path.c_str());
  // A file system without direct writes refuses this, and uses its cache as it does for a broker.
  if (o_.direct) ::fcntl(file_, F_SETFL, O_DIRECT);
}

void CeilingLog::open_ring() {
  constexpr size_t kZeroBytes = 1 << 20;
  open_for_writes(o_.directory + "/ceiling.ring");
  struct stat st{};
  if (::fstat(file_, &st) != 0) die("fstat");
  // Blocks that were written once cost no journal commit when they are synced.
  for (auto at = static_cast<uint64_t>(st.st_size); at < o_.file_bytes; at += kZeroBytes)
    if (::pwrite(file_, open_, kZeroBytes, static_cast<off_t>(at)) < 0) die("write zeros");
  if (::fdatasync(file_) != 0) die("fdatasync");
}

void CeilingLog::open_new_file() {
  const std::string path = o_.directory + "/ceiling-" + std::to_string(files_++) + ".new";
  ::unlink(path.c_str());
  open_for_writes(path);
  // A write that had to extend the file would block the loop.
  if (::fallocate(file_, 0, 0, static_cast<off_t>(o_.file_bytes)) != 0 && errno != EOPNOTSUPP)
    die("fallocate");
  const int directory = ::open(o_.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0 || ::fsync(directory) != 0) die(o_.directory.c_str());
  ::close(directory);
}

void CeilingLog::append(ByteView batch, int64_t base_offset) {
  uint8_t* at = open_ + size_;
  size_ += kEntryHeaderBytes + batch.size();
  if (size_ > kGroupBytesMax) die_of("group", EMSGSIZE);
  put_i64(at, static_cast<int64_t>(batch.size()));
  put_i64(at + 8, base_offset);
  std::memcpy(at + kEntryHeaderBytes, batch.data(), batch.size());
  put_i64(at + kEntryHeaderBytes, base_offset);
}

void CeilingLog::write_group() {
  if (size_ == 0 || durable_ < begun_) return;
  const uint8_t* group = open_;
  const size_t size = size_;
  begin_write();
  for (const Follower& follower : followers_) {
    send_all(follower.fd, &size, sizeof(size), MSG_MORE);
    send_all(follower.fd, group, size);
  }
  count_majority();
}

void CeilingLog::begin_write() {
  const size_t whole = (size_ + kAlign - 1) / kAlign * kAlign;
  std::memset(open_ + size_, 0, whole - size_);
  if (position_ + whole > o_.file_bytes) {
    position_ = 0;
    if (o_.new_files) open_new_file();
  }
  if (o_.direct) {
    std::swap(open_, writing_);
    iocb write{};
    write.aio_data = whole;
    write.aio_lio_opcode = IOCB_CMD_PWRITE;
    write.aio_rw_flags = RWF_DSYNC;
    write.aio_fildes = static_cast<uint32_t>(file_);
    write.aio_buf = reinterpret_cast<uintptr_t>(writing_);
    write.aio_nbytes = whole;
    write.aio_offset = static_cast<int64_t>(position_);
    write.aio_flags = IOCB_FLAG_RESFD;
    write.aio_resfd = static_cast<uint32_t>(completions_);
    iocb* writes = &write;
    if (::syscall(SYS_io_submit, aio_, 1L, &writes) != 1) die("io_submit");
  } else {
    for (size_t done = 0; done < whole;) {
      const ssize_t n =
          ::pwrite(file_, open_ + done, whole - done, static_cast<off_t>(position_ + done));
      if (n < 0) die("write");
      done += static_cast<size_t>(n);
    }
    if (::fdatasync(file_) != 0) die("fdatasync");
    ++synced_;
  }
  ++begun_;
  position_ += whole;
  size_ = 0;
}

void CeilingLog::await_write() {
  if (synced_ == begun_) return;
  eventfd_t count = 0;
  io_event done{};
  if (::eventfd_read(completions_, &count) != 0 ||
      ::syscall(SYS_io_getevents, aio_, 1L, 1L, &done, nullptr) != 1)
    die("io_getevents");
  if (std::cmp_not_equal(done.res, done.data))
    die_of("write", done.res < 0 ? static_cast<int>(-done.res) : ENOSPC);
  ++synced_;
}

void CeilingLog::count_majority() {
  const auto copies = 1 + std::ranges::count(followers_, begun_, &Follower::synced);
  if (synced_ == begun_ && 2 * copies > 1 + std::ssize(followers_)) durable_ = begun_;
}

std::vector<int> CeilingLog::descriptors() const {
  std::vector<int> all;
  if (o_.direct) all.push_back(completions_);
  for (const Follower& follower : followers_) all.push_back(follower.fd);
  return all;
}

void CeilingLog::on_readable(int fd) {
  if (fd == completions_) await_write();
  for (Follower& follower : followers_)
    if (follower.fd == fd && !receive_all(fd, &follower.synced, sizeof(follower.synced)))
      die_of("follower", ECONNRESET);
  count_majority();
}

void CeilingLog::follow(int leader) {
  while (receive_all(leader, &size_, sizeof(size_))) {
    if (size_ > kGroupBytesMax) die_of("group", EMSGSIZE);
    if (!receive_all(leader, open_, size_)) return;
    for (ByteView rest(open_, size_); !rest.empty();) {
      const auto size = static_cast<size_t>(ByteReader(rest).i64());
      if (!checksum_matches(rest.subspan(kEntryHeaderBytes, size))) die_of("batch", EBADMSG);
      rest = rest.subspan(kEntryHeaderBytes + size);
    }
    begin_write();
    await_write();
    send_all(leader, &synced_, sizeof(synced_));
  }
}

}  // namespace taffrail
