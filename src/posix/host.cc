#include "posix/host.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <netdb.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstddef>
#include <cstdlib>
#include <filesystem>

#include "posix/cpu_quota.h"
#include "posix/errors.h"
#include "posix/fd.h"
#include "posix/instances.h"
#include "posix/output_path.h"
#include "posix/process.h"

namespace taffrail::posix {

namespace {

int descriptor(Stream stream) {
  switch (stream) {
    case Stream::kInput:
      return STDIN_FILENO;
    case Stream::kOutput:
      return STDOUT_FILENO;
    case Stream::kError:
      return STDERR_FILENO;
  }
  return STDERR_FILENO;
}

bool ready_now(int fd, short events) {
  pollfd one{.fd = fd, .events = events, .revents = 0};
  return ::poll(&one, 1, 0) != 0;
}

// 0 or an errno; `bytes` are all written unless it is an error.
int write_whole(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t wrote = ::write(fd, bytes.data(), bytes.size());
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote <= 0) return wrote == 0 ? EIO : errno;
    bytes.remove_prefix(static_cast<size_t>(wrote));
  }
  return 0;
}

// 0 or an errno. The bytes are written to a new file, which mkostemp() creates with mode 0600.
int write_private(const std::string& target, std::string_view bytes, IfExists if_exists) {
  std::string temporary = target + ".XXXXXX";
  const Fd fd(mkostemp(temporary.data(), O_CLOEXEC));
  if (!fd.valid()) return errno;
  int failed = write_whole(fd.get(), bytes);
  // A service must still be able to read a file that root has replaced.
  struct stat old{};
  if (failed == 0 && geteuid() == 0 && ::stat(target.c_str(), &old) == 0 &&
      (fchown(fd.get(), old.st_uid, old.st_gid) != 0 ||
       fchmod(fd.get(), 0600 | (old.st_mode & S_IRGRP)) != 0))
    failed = errno;
  if (failed == 0 && fsync(fd.get()) != 0) failed = errno;
  // Unlike rename(), link() fails if the name is taken.
  const auto give_name = if_exists == IfExists::kReplace ? ::rename : ::link;
  if (failed == 0 && give_name(temporary.c_str(), target.c_str()) != 0) failed = errno;
  if (failed != 0 || if_exists == IfExists::kFail) (void)unlink(temporary.c_str());
  return failed;
}

}  // namespace

// The standard streams are shared with other processes (a shell, a pipe's other side), so they are
// never made non-blocking: that would change theirs too. They are touched only when they are ready.
class PosixHost::Standard final : private Watch {
 public:
  Standard(Loop& loop, Stream which)
      : loop_(loop), fd_(descriptor(which)), input_(which == Stream::kInput) {
    struct stat info{};
    regular_ = fstat(fd_, &info) == 0 && S_ISREG(info.st_mode);
  }
  ~Standard() {
    if (watched_) loop_.unwatch(fd_);
  }
  Standard(const Standard&) = delete;
  Standard& operator=(const Standard&) = delete;

  int fd() const { return fd_; }
  bool regular() const { return regular_; }

  Result<> wait_until_ready(Task& task, Instant deadline) {
    if (task.cancelled()) return fail(Errc::kCancelled);
    const uint32_t events = (input_ ? EPOLLIN : EPOLLOUT) | EPOLLONESHOT;
    while (!ready_now(fd_, input_ ? POLLIN : POLLOUT)) {
      const bool armed =
          watched_ ? loop_.watch_again(fd_, events, *this) : loop_.watch(fd_, events, *this);
      if (!armed) return {};  // What the kernel cannot watch does not make us wait.
      watched_ = true;
      TRY(ready_.wait(task, deadline));
    }
    return {};
  }

 private:
  void on_events(uint32_t) override { ready_.notify_all(); }
  Loop& loop_;
  const int fd_;
  const bool input_;
  bool regular_ = false;
  bool watched_ = false;
  WaitQueue ready_;
};

PosixHost::PosixHost(PosixRuntime& runtime, std::vector<std::string> arguments)
    : runtime_(runtime), arguments_(std::move(arguments)) {
  for (const Stream which : {Stream::kInput, Stream::kOutput, Stream::kError})
    streams_.push_back(std::make_unique<Standard>(runtime_.loop(), which));
}

PosixHost::~PosixHost() = default;

PosixHost::Standard& PosixHost::stream(Stream which) {
  return *streams_[static_cast<size_t>(which)];
}

std::optional<std::string> PosixHost::environment(const std::string& name) const {
  const char* value = std::getenv(name.c_str());  // Safe: nothing here calls setenv.
  if (value == nullptr) return std::nullopt;
  return std::string(value);
}

std::vector<std::pair<std::string, std::string>> PosixHost::variables(
    std::string_view prefix) const {
  std::vector<std::pair<std::string, std::string>> found;
  for (char** each = environ; each != nullptr && *each != nullptr; ++each) {
    const std::string_view text = *each;
    const size_t equals = text.find('=');
    if (equals == std::string_view::npos || !text.starts_with(prefix)) continue;
    found.emplace_back(text.substr(0, equals), text.substr(equals + 1));
  }
  std::sort(found.begin(), found.end());
  return found;
}

std::string PosixHost::executable() const {
  char path[PATH_MAX];
  const ssize_t size = readlink("/proc/self/exe", path, sizeof path);
  return size > 0 ? std::string(path, static_cast<size_t>(size)) : std::string();
}

std::string PosixHost::current_directory() const {
  std::error_code error;
  return std::filesystem::current_path(error).string();
}

int64_t PosixHost::pid() const { return getpid(); }

std::string PosixHost::host_name(Task& task) {
  char plain[HOST_NAME_MAX + 1] = {};
  if (gethostname(plain, sizeof plain - 1) != 0 || plain[0] == '\0') return "localhost";
  std::string name = plain;
  (void)runtime_.blocking_calls().call(task, [&] {
    addrinfo hints{};
    hints.ai_flags = AI_CANONNAME;
    addrinfo* found = nullptr;
    if (getaddrinfo(plain, nullptr, &hints, &found) != 0) return 0;
    // Some hosts files list the machine as an alias of localhost, which no other machine can dial.
    const char* canonical = found->ai_canonname;
    if (canonical != nullptr && !std::string_view(canonical).starts_with("localhost"))
      name = canonical;
    freeaddrinfo(found);
    return 0;
  });
  return name;
}

uint32_t PosixHost::core_count() const {
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) return 1;
  const auto cores = static_cast<uint32_t>(std::max(1, CPU_COUNT(&allowed)));
  return std::min(cores, cpu_quota("/proc/self/cgroup", "/sys/fs/cgroup").value_or(cores));
}

std::optional<ByteCount> PosixHost::memory_limit() const {
  return memory_quota("/proc/self/cgroup", "/sys/fs/cgroup");
}

ByteCount PosixHost::physical_memory() const {
  const long pages = std::max(sysconf(_SC_PHYS_PAGES), 0L);
  return static_cast<ByteCount>(pages) * static_cast<ByteCount>(sysconf(_SC_PAGESIZE));
}

bool PosixHost::tell_service_manager(std::string_view state) const {
  const std::optional<std::string> path = environment("NOTIFY_SOCKET");
  sockaddr_un to{};
  if (!path || path->empty() || path->size() >= sizeof to.sun_path) return false;
  to.sun_family = AF_UNIX;
  path->copy(to.sun_path, path->size());
  // "@name" is in the abstract name space: such a name begins with a zero, and ends where the
  // address does.
  if (to.sun_path[0] == '@') to.sun_path[0] = '\0';
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path->size());
  const Fd fd(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  return fd.valid() && ::sendto(fd.get(), state.data(), state.size(), MSG_NOSIGNAL | MSG_DONTWAIT,
                                reinterpret_cast<const sockaddr*>(&to), length) >= 0;
}

bool PosixHost::is_terminal(Stream which) const { return isatty(descriptor(which)) == 1; }

uint32_t PosixHost::terminal_width() const {
  winsize size{};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return 80;
  return size.ws_col;
}

Result<size_t> PosixHost::read_input(Task& task, MutableBytes into, Instant deadline) {
  Standard& input = stream(Stream::kInput);
  TRY(input.wait_until_ready(task, deadline));
  ssize_t got = 0;
  const auto read_some = [&] {
    do {
      got = ::read(input.fd(), into.data(), into.size());
    } while (got < 0 && errno == EINTR);
    return got < 0 ? errno : 0;
  };
  const int error = input.regular() ? runtime_.blocking_calls().call(task, read_some) : read_some();
  if (error != 0) return file_failure(error, "read", "standard input");
  return static_cast<size_t>(got);
}

Result<std::string> PosixHost::read_password(Task& task, std::string_view prompt) {
  termios usual{};
  if (tcgetattr(STDIN_FILENO, &usual) != 0)
    return fail(Errc::kInvalid, "standard input is not a terminal");
  termios silent = usual;
  silent.c_lflag = (silent.c_lflag & ~static_cast<tcflag_t>(ECHO)) | ECHONL;
  if (tcsetattr(STDIN_FILENO, TCSANOW, &silent) != 0)
    return file_failure(errno, "hide the input of", "the terminal");
  const auto ask = [&]() -> Result<std::string> {
    TRY(write(task, Stream::kError, prompt));
    // A terminal delivers one line at a time, so the reader takes nothing beyond it.
    return TRY(LineReader(*this).next(task)).value_or("");
  };
  Result<std::string> line = ask();
  (void)tcsetattr(STDIN_FILENO, TCSANOW, &usual);
  return line;
}

Result<> PosixHost::write(Task& task, Stream which, std::string_view text) {
  Standard& output = stream(which);
  const auto failed = [](int error) -> Result<> {
    if (error == EPIPE) return fail(Errc::kClosed, "standard output was closed by its reader");
    return file_failure(error, "write", "standard output");
  };
  if (output.regular()) {
    const int error =
        runtime_.blocking_calls().call(task, [&] { return write_whole(output.fd(), text); });
    return error == 0 ? Result<>() : failed(error);
  }
  while (!text.empty()) {
    TRY(output.wait_until_ready(task, Instant::never()));
    // A pipe that is ready takes this much without blocking (pipe(7), "PIPE_BUF"), and no more for
    // sure.
    const std::string_view piece = text.substr(0, PIPE_BUF);
    if (const int error = write_whole(output.fd(), piece); error != 0) return failed(error);
    text.remove_prefix(piece.size());
  }
  return {};
}

Result<std::unique_ptr<Process>> PosixHost::start(Task&, const ProcessOptions& options) {
  return start_process(runtime_.loop(), options);
}

std::vector<Instance> PosixHost::other_instances(Task& task) {
  std::vector<Instance> found;
  (void)runtime_.blocking_calls().call(task, [&] {
    found = find_instances(executable());
    return 0;
  });
  std::erase_if(found, [this](const Instance& one) { return one.pid == pid(); });
  return found;
}

Result<> PosixHost::terminate(const Instance& instance) {
  if (::kill(static_cast<pid_t>(instance.pid), SIGTERM) == 0 || errno == ESRCH) return {};
  return fail(Errc::kIo, fmt::format("signal to process {}: {}", instance.pid, errno_text(errno)));
}

Result<std::vector<std::string>> PosixHost::list_directory(Task& task, const std::string& path) {
  std::vector<std::string> names;
  const int error = runtime_.blocking_calls().call(task, [&] {
    std::error_code failed;
    for (std::filesystem::directory_iterator it(path, failed), end; !failed && it != end;
         it.increment(failed))
      names.push_back(it->path().filename().string());
    return failed.value();
  });
  if (error != 0) return file_failure(error == ENOTDIR ? ENOENT : error, "list", path);
  std::ranges::sort(names);
  return names;
}

Result<> PosixHost::make_directories(Task& task, const std::string& path) {
  std::error_code error;
  (void)runtime_.blocking_calls().call(task, [&] {
    std::filesystem::create_directories(path, error);
    return 0;
  });
  if (error)
    return file_failure(error.value() == EEXIST ? ENOTDIR : error.value(), "make directory", path);
  return {};
}

Result<std::string> PosixHost::make_temporary_directory(Task& task, const std::string& prefix) {
  std::error_code ignored;
  std::string base = std::filesystem::temp_directory_path(ignored).string();
  if (base.empty()) base = "/tmp";
  std::string path = fmt::format("{}/{}XXXXXX", base, prefix);
  const int error = runtime_.blocking_calls().call(
      task, [&] { return mkdtemp(path.data()) == nullptr ? errno : 0; });
  if (error != 0) return file_failure(error, "make directory", path);
  return path;
}

Result<> PosixHost::remove_tree(Task& task, const std::string& path) {
  std::error_code error;
  bool refused = false;
  (void)runtime_.blocking_calls().call(task, [&] {
    const std::filesystem::path real = std::filesystem::weakly_canonical(path, error);
    if (error) return 0;
    const std::filesystem::path here = std::filesystem::current_path(error);
    refused = path.empty() || error || real == real.root_path() || real == here;
    if (!refused) std::filesystem::remove_all(path, error);
    return 0;
  });
  if (error) return file_failure(error.value(), "remove", path);
  if (refused)
    return fail(Errc::kInvalid, fmt::format("refusing to remove \"{}\" recursively", path));
  return {};
}

Result<bool> PosixHost::path_exists(Task& task, const std::string& path) {
  bool found = false;
  (void)runtime_.blocking_calls().call(task, [&] {
    std::error_code error;
    found = std::filesystem::exists(path, error);
    return 0;
  });
  return found;
}

bool PosixHost::is_planted(Task& task, const std::string& path) {
  return runtime_.blocking_calls().call(task, [&] {
    struct stat folder = {};
    struct stat file = {};
    struct stat self = {};
    return static_cast<int>(::stat(path.substr(0, path.rfind('/') + 1).c_str(), &folder) == 0 &&
                            (folder.st_mode & S_IWOTH) != 0 && ::lstat(path.c_str(), &file) == 0 &&
                            ::stat("/proc/self/exe", &self) == 0 && file.st_uid != 0 &&
                            file.st_uid != ::geteuid() && file.st_uid != self.st_uid);
  }) != 0;
}

Result<std::string> PosixHost::read_whole_file(Task& task, const std::string& path,
                                               ByteCount limit) {
  std::string text;
  bool too_large = false;
  const int error = runtime_.blocking_calls().call(task, [&] {
    const Fd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!fd.valid()) return errno;
    // Read to its end rather than by its size: a pipe and what is in /proc have none.
    for (;;) {
      char chunk[16 << 10];
      const ssize_t got = ::read(fd.get(), chunk, sizeof chunk);
      if (got < 0 && errno == EINTR) continue;
      if (got < 0) return errno;
      if (got == 0) return 0;
      text.append(chunk, static_cast<size_t>(got));
      too_large = text.size() > limit;
      if (too_large) return 0;
    }
  });
  if (error != 0) return file_failure(error, "read", path);
  if (too_large)
    return fail(Errc::kTooLarge, fmt::format("{} has more than {} bytes", path, limit));
  return text;
}

Result<> PosixHost::write_file_atomically(Task& task, const std::string& path,
                                          std::string_view bytes) {
  // A rename would replace a device, a FIFO or a link instead of writing to it.
  Result<std::string> resolved;
  (void)runtime_.blocking_calls().call(task, [&] {
    resolved = resolve_output_path(path);
    return 0;
  });
  const std::string target = TRY(std::move(resolved));
  const std::string temporary = fmt::format("{}.{}.new", target, getpid());
  const int error = runtime_.blocking_calls().call(task, [&] {
    Fd fd(open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666));
    if (!fd.valid()) return errno;
    int failed = write_whole(fd.get(), bytes);
    if (failed == 0 && ::rename(temporary.c_str(), target.c_str()) != 0) failed = errno;
    if (failed != 0) (void)unlink(temporary.c_str());
    return failed;
  });
  if (error != 0) return file_failure(error, "write", path);
  return {};
}

Result<> PosixHost::write_private_file(Task& task, const std::string& path, std::string_view bytes,
                                       IfExists if_exists) {
  Result<std::string> target;
  const int error = runtime_.blocking_calls().call(task, [&] {
    target = resolve_output_path(path);
    return target ? write_private(*target, bytes, if_exists) : 0;
  });
  if (!target) return std::unexpected(target.error());
  if (error == EEXIST) return fail(Errc::kExists, fmt::format("{} already exists", path));
  if (error != 0) return file_failure(error, "write", path);
  return {};
}

Result<> PosixHost::make_private_directory(Task& task, const std::string& path) {
  std::filesystem::path whole = std::filesystem::path(path).lexically_normal();
  if (!whole.has_filename()) whole = whole.parent_path();
  if (whole.has_parent_path()) TRY(make_directories(task, whole.parent_path().string()));
  const int error = runtime_.blocking_calls().call(task, [&] {
    if (mkdir(whole.c_str(), 0700) == 0) return 0;
    if (errno != EEXIST) return errno;
    std::error_code ignored;
    return std::filesystem::is_directory(whole, ignored) ? 0 : ENOTDIR;
  });
  if (error != 0) return file_failure(error, "make directory", path);
  return {};
}

bool PosixHost::is_world_readable(Task& task, const std::string& path) {
  bool readable = false;
  (void)runtime_.blocking_calls().call(task, [&] {
    const auto others_may = [](const std::filesystem::path& at, mode_t right) {
      struct stat info{};
      return ::stat(at.c_str(), &info) == 0 && (info.st_mode & right) != 0;
    };
    std::error_code error;
    std::filesystem::path at = std::filesystem::canonical(path, error);
    readable = !error && others_may(at, S_IROTH);
    while (readable && at != at.root_path()) {
      at = at.parent_path();
      readable = others_may(at, S_IXOTH);
    }
    return 0;
  });
  return readable;
}

std::string PosixHost::format_time(WallTime time, Zone zone) const {
  // Towards the past: -1 ms is 999 ms after the second before 1970.
  int64_t seconds = time.ms / 1000;
  int64_t ms = time.ms % 1000;
  if (ms < 0) {
    ms += 1000;
    --seconds;
  }
  const time_t t = seconds;
  tm parts{};
  if ((zone == Zone::kUtc ? gmtime_r(&t, &parts) : localtime_r(&t, &parts)) == nullptr)
    return fmt::format("{} ms", time.ms);
  return fmt::format("{:04}-{:02}-{:02} {:02}:{:02}:{:02}.{:03}{}", parts.tm_year + 1900,
                     parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec, ms,
                     zone == Zone::kUtc ? "Z" : "");
}

}  // namespace taffrail::posix
