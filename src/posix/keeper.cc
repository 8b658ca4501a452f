#include "posix/keeper.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <set>
#include <vector>

#include "base/text/numbers.h"
#include "posix/errors.h"

namespace taffrail::posix {
namespace {

// The keeper is forked from a process with threads, so no function that it calls may allocate.

constexpr int kKeeperEndMaxMs = 5000;

/// The keeper's first message. Its second and last is the child's status.
struct KeeperStarted {
  int error = 0;
  pid_t child = -1;
  pid_t listed_pid = -1;
};

/// Calls `each` for the names in `directory` that are numbers.
void for_each_number_in(const Fd& directory, const auto& each) {
  alignas(dirent64) char entries[4096 + sizeof(dirent64)];
  for (long size = 0; (size = syscall(SYS_getdents64, directory.get(), entries, 4096)) > 0;) {
    for (long at = 0; at < size;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries + at);
      if (const std::optional<int> number = parse_number<int>(entry->d_name)) each(*number);
      at += entry->d_reclen;
    }
  }
}

/// Reads /proc. That may belong to an outer pid namespace, as after `unshare --pid`, so the
/// *listed* id of a process need not be the *local* id that kill() takes.
class ProcessList {
 public:
  ProcessList() {
    const ssize_t size = readlink("/proc/self", text_, sizeof text_);
    if (size <= 0 || !read_number_into({text_, static_cast<size_t>(size)}, self_)) return;
    depth_ = std::ranges::count(ids_of(self_), '\t');
  }

  /// The listed id of this process; 0 without /proc.
  pid_t self() const { return self_; }

  /// Calls `each` with the listed ids of every process and of its parent. Returns 0 or an errno.
  int for_each(const auto& each) {
    const Fd all(open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!all.valid()) return errno;
    for_each_number_in(all, [&](pid_t listed) { each(listed, parent_of(listed)); });
    return 0;
  }

  pid_t parent_of(pid_t listed) { return static_cast<pid_t>(stat_field(listed, 4)); }

  /// Returns 0 if the process is gone. It must be in our namespace, or below it.
  pid_t local_id(pid_t listed) {
    if (depth_ == 0) return listed;
    return leading_number<pid_t>(after(ids_of(listed), '\t', depth_)).value_or(0);
  }

  /// Fields are numbered as in proc(5). Returns 0 if the process is gone.
  uint64_t stat_field(pid_t listed, int number) {
    std::string_view line = read_file(listed, "stat");
    // The second field is a name in parentheses, which may hold any character.
    line.remove_prefix(line.rfind(')') + 1);
    return leading_number<uint64_t>(after(line, ' ', number - 2)).value_or(0);
  }

 private:
  static std::string_view after(std::string_view text, char separator, int64_t count) {
    for (; count > 0; --count) {
      const size_t at = text.find(separator);
      if (at == std::string_view::npos) return {};
      text.remove_prefix(at + 1);
    }
    return text;
  }

  /// The result is valid until the next read.
  std::string_view read_file(pid_t listed, const char* name) {
    char path[48] = {};
    fmt::format_to_n(path, sizeof path - 1, "/proc/{}/{}", listed, name);
    const Fd file(open(path, O_RDONLY | O_CLOEXEC));
    const ssize_t size = file.valid() ? ::read(file.get(), text_, sizeof text_) : 0;
    return {text_, size > 0 ? static_cast<size_t>(size) : 0};
  }

  /// The ids of a process between tabs, from the namespace of /proc inwards.
  std::string_view ids_of(pid_t listed) {
    std::string_view text = read_file(listed, "status");
    text = after(text.substr(std::min(text.find("\nNSpid:"), text.size())), '\t', 1);
    return text.substr(0, text.find('\n'));
  }

  char text_[8192];
  pid_t self_ = 0;
  int64_t depth_ = 0;
};

/// A user who kills this program by its name or its arguments must not kill the keeper too.
void rename_keeper(ProcessList& processes) {
  constexpr std::string_view kName = "keeper";
  prctl(PR_SET_NAME, kName.data());
  const uint64_t begin = processes.stat_field(processes.self(), 48);
  const uint64_t end = processes.stat_field(processes.self(), 49);
  if (begin != reinterpret_cast<uintptr_t>(program_invocation_name) || end <= begin) return;
  std::memset(program_invocation_name, 0, end - begin);
  kName.copy(program_invocation_name, end - begin - 1);
}

/// The keeper must not hold its owner's connections, locks and pipes open.
void close_descriptors_except(int first, int second) {
  const Fd all(open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for_each_number_in(all, [&](int fd) {
    if (fd != first && fd != second && fd != all.get()) ::close(fd);
  });
}

/// Kills the keeper's children, whose own children then take their place. Returns false if none of
/// them may be killed.
bool kill_children_of_keeper(ProcessList& processes) {
  bool any = false;
  processes.for_each([&](pid_t listed, pid_t parent) {
    const pid_t pid = parent == processes.self() ? processes.local_id(listed) : 0;
    if (pid <= 1) return;
    ::kill(-pid, SIGKILL);
    any |= ::kill(pid, SIGKILL) == 0;
  });
  return any;
}

/// Returns the child's status, once no process is left. `deaths` is a signalfd for SIGCHLD.
std::optional<int> keep_until_all_end(ProcessList& processes, pid_t child, int owner, int deaths) {
  std::optional<int> result;
  bool winds_down = false;
  for (;;) {
    signalfd_siginfo death;
    (void)!::read(deaths, &death, sizeof death);
    int status = 0;
    pid_t ended = 0;
    while ((ended = waitpid(-1, &status, WNOHANG | __WALL)) > 0)
      if (ended == child && !result) result = status;
    if (ended < 0) return result;
    // The owner writes its byte before it signals, so a read after waitpid() cannot miss it.
    char byte = 0;
    const ssize_t got = recv(owner, &byte, 1, MSG_DONTWAIT);
    winds_down |= got > 0;
    const bool kills = got == 0 || (got < 0 && errno != EAGAIN) || (result && !winds_down);
    if (kills && !kill_children_of_keeper(processes)) return result;
    pollfd events[] = {{deaths, POLLIN, 0}, {kills ? -1 : owner, POLLIN, 0}};
    // No signal announces an adopted process.
    (void)::poll(events, 2, kills ? 50 : -1);
  }
}

/// All signals are blocked.
[[noreturn]] void run_keeper(int owner, const Keeper::Spawn& spawn) {
  ProcessList processes;
  KeeperStarted started{.listed_pid = processes.self()};
  sigset_t of_children;
  sigemptyset(&of_children);
  sigaddset(&of_children, SIGCHLD);
  (void)::signal(SIGCHLD, SIG_DFL);
  const int deaths = signalfd(-1, &of_children, SFD_CLOEXEC | SFD_NONBLOCK);
  const bool is_ready = deaths >= 0 && prctl(PR_SET_CHILD_SUBREAPER, 1UL) == 0;
  started.error = is_ready ? spawn(started.child) : errno;
  (void)setpgid(0, 0);  // The keeper has to survive a SIGKILL for its owner's group.
  close_descriptors_except(owner, deaths);
  rename_keeper(processes);
  (void)::send(owner, &started, sizeof started, MSG_NOSIGNAL);
  if (started.error != 0) _exit(1);
  const std::optional<int> status = keep_until_all_end(processes, started.child, owner, deaths);
  if (status) (void)::send(owner, &*status, sizeof *status, MSG_NOSIGNAL);
  _exit(status ? 0 : 1);
}

/// Appends the local ids of the processes below `root`, parents first. Returns 0 or an errno.
int find_descendants(ProcessList& processes, pid_t root, std::vector<pid_t>& found) {
  std::map<pid_t, pid_t> parents;
  const int error = processes.for_each([&](pid_t listed, pid_t parent) {
    if (parent != 0) parents[listed] = parent;
  });
  std::map<pid_t, std::vector<pid_t>> children;
  // A parent that ended during the scan has left its children to another process.
  for (const auto& [listed, parent] : parents)
    children[parent <= 2 || parents.contains(parent) ? parent : processes.parent_of(listed)]
        .push_back(listed);
  std::vector<pid_t> tree{root};
  for (size_t i = 0; i < tree.size(); ++i) {
    for (const pid_t listed : std::exchange(children[tree[i]], {})) {
      tree.push_back(listed);
      if (const pid_t pid = processes.local_id(listed); pid > 1) found.push_back(pid);
    }
  }
  return error;
}

}  // namespace

Result<std::unique_ptr<Keeper>> Keeper::start(const std::string& program, const Spawn& spawn) {
  if (ProcessList().self() == 0)
    return fail(Errc::kIo, fmt::format("start {}: /proc is not mounted", program));
  int ends[2] = {-1, -1};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
    return file_failure(errno, "start", program);
  auto keeper = std::make_unique<Keeper>();
  keeper->socket_ = Fd(ends[0]);
  Fd theirs(ends[1]);

  sigset_t all;
  sigset_t usual;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &usual);
  keeper->pid_ = fork();
  if (keeper->pid_ == 0) {
    keeper->socket_.reset();
    run_keeper(theirs.get(), spawn);
  }
  KeeperStarted started{.error = keeper->pid_ < 0 ? errno : ECHILD};
  theirs.reset();
  if (keeper->pid_ > 0) {
    (void)recv(ends[0], &started, sizeof started, MSG_WAITALL);
    if (started.error != 0) (void)waitpid(keeper->pid_, nullptr, 0);
  }
  pthread_sigmask(SIG_SETMASK, &usual, nullptr);
  if (started.error != 0) return file_failure(started.error, "start", program);
  keeper->child_ = started.child;
  keeper->listed_pid_ = started.listed_pid;
  return keeper;
}

int Keeper::send(int signal) {
  const bool halts = signal == SIGKILL || signal == SIGSTOP;
  // The scan takes milliseconds, so the child's group goes first. While the others wind down, the
  // child may be long gone, and its id may be another's.
  if (halts && !winds_down_) ::kill(-child_, signal);
  if ((signal == SIGTERM || signal == SIGINT) && !std::exchange(winds_down_, true))
    (void)::send(socket_.get(), "w", 1, MSG_NOSIGNAL);

  ProcessList processes;
  std::set<pid_t> reached;
  int error = 0;
  // A process may fork until it is halted, so the scan is repeated. Other signals are sent once,
  // and so spare the processes that a handler starts.
  for (bool again = true; again && error == 0;) {
    std::vector<pid_t> found;
    error = find_descendants(processes, listed_pid_, found);
    std::erase_if(found, [&](pid_t pid) { return !reached.insert(pid).second; });
    again = halts && !found.empty();
    bool has_group = false;
    for (const pid_t pid : found) {
      // A signal for a group also reaches a member that is being forked. 0 only tests the right.
      const bool is_member = !halts && getpgid(pid) == child_;
      has_group |= is_member;
      if (::kill(pid, is_member ? 0 : signal) != 0 && errno != ESRCH) error = errno;
    }
    if (has_group) ::kill(-child_, signal);
  }
  if (signal == SIGKILL && error == 0) shutdown(socket_.get(), SHUT_WR);
  return error;
}

bool Keeper::kill_and_wait() {
  shutdown(socket_.get(), SHUT_WR);
  pollfd last_message{socket_.get(), POLLIN, 0};
  return TEMP_FAILURE_RETRY(::poll(&last_message, 1, kKeeperEndMaxMs)) > 0;
}

std::optional<int> Keeper::finish() {
  int status = 0;
  if (recv(socket_.get(), &status, sizeof status, MSG_DONTWAIT) > 0) return status;
  ::kill(-child_, SIGKILL);
  return std::nullopt;
}

}  // namespace taffrail::posix
