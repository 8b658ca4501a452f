#include "posix/process.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>
#include <spawn.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "base/check.h"
#include "posix/errors.h"
#include "posix/fd.h"
#include "posix/keeper.h"
#include "runtime/sync.h"

extern char** environ;  // NOLINT: POSIX declares it nowhere.

namespace taffrail::posix {

namespace {

/// The environment variable that gives the parent's pid to a child that must die with it.
constexpr const char* kParentVariable = "TAFFRAIL_PARENT";

class PosixProcess final : public Process, private Watch {
 public:
  /// With a `keeper`, its end counts instead of that of `pid`.
  PosixProcess(Loop& loop, pid_t pid, std::unique_ptr<Keeper> keeper, Fd input, Fd output)
      : loop_(loop),
        pid_(pid),
        keeper_(std::move(keeper)),
        input_(std::move(input)),
        output_(std::move(output)) {
    // Readable once the child has ended; unlike a number, it never means another process later.
    handle_ = Fd(static_cast<int>(syscall(SYS_pidfd_open, own_child(), 0)));
    if (handle_.valid()) watched_ = loop_.watch(handle_.get(), EPOLLIN | EPOLLET, *this);
    if (output_.valid()) CHECK(loop_.watch(output_.get(), EPOLLIN | EPOLLET, *this), "a pipe");
  }
  ~PosixProcess() override {
    if (watched_) loop_.unwatch(handle_.get());
    if (output_.valid()) loop_.unwatch(output_.get());
    (void)reap(keeper_ && keeper_->kill_and_wait() ? 0 : WNOHANG);
    if (input_watched_) loop_.unwatch(input_.get());
    // Keep the child's input open until our process exits, not just this object. This leaks one
    // descriptor per detached child.
    if (!exit_) (void)input_.release();
  }

  int64_t pid() const override { return pid_; }

  Result<> send(Signal signal) override {
    if (poll()) return fail(Errc::kClosed, fmt::format("process {} has ended", pid_));
    const int error = keeper_                             ? keeper_->send(number(signal))
                      : ::kill(pid_, number(signal)) == 0 ? 0
                                                          : errno;
    if (error != 0)
      return fail(Errc::kIo, fmt::format("signal to process {}: {}", pid_, errno_text(error)));
    return {};
  }

  std::optional<ProcessExit> poll() override { return reap(WNOHANG); }

  Result<ProcessExit> wait(Task& task, Instant deadline) override {
    while (!poll()) {
      // Without a pidfd (an old kernel), poll.
      const Instant next = watched_ ? deadline : std::min(deadline, loop_.now() + 20_ms);
      const Result<> waited = ended_.wait(task, next);
      if (!waited && (next == deadline || waited.error().code != Errc::kTimedOut))
        return std::unexpected(waited.error());
    }
    return *exit_;
  }

  Result<size_t> read_output(Task& task, MutableBytes into, Instant deadline) override {
    CHECK(output_.valid(), "output_to_us was asked for");
    for (;;) {
      const ssize_t got = ::read(output_.get(), into.data(), into.size());
      if (got >= 0) return static_cast<size_t>(got);
      if (errno == EINTR) continue;
      if (errno != EAGAIN)
        return fail(Errc::kIo, fmt::format("output of process {}: {}", pid_, errno_text(errno)));
      TRY(printed_.wait(task, deadline));
    }
  }

  Result<> write_input(Task& task, std::string_view bytes) override {
    CHECK(input_.valid(), "input_ends_with_us was asked for");
    if (!input_watched_)
      input_watched_ = fcntl(input_.get(), F_SETFL, O_NONBLOCK) == 0 &&
                       loop_.watch(input_.get(), EPOLLOUT | EPOLLET, *this);
    while (input_watched_ && !bytes.empty()) {
      const ssize_t put = ::write(input_.get(), bytes.data(), bytes.size());
      if (put >= 0)
        bytes.remove_prefix(static_cast<size_t>(put));
      else if (errno == EAGAIN)
        TRY(printed_.wait(task));
      else if (errno != EINTR)
        break;
    }
    if (bytes.empty()) return {};
    return fail(Errc::kClosed, fmt::format("input of process {}: {}", pid_, errno_text(errno)));
  }

 private:
  pid_t own_child() const { return keeper_ ? keeper_->pid() : pid_; }

  std::optional<ProcessExit> reap(int flags) {
    if (exit_) return exit_;
    int status = 0;
    pid_t got = 0;
    do {
      got = waitpid(own_child(), &status, flags);
    } while (got < 0 && errno == EINTR);
    if (got == 0) return std::nullopt;
    const std::optional<int> kept = keeper_ ? keeper_->finish() : std::nullopt;
    status = kept.value_or(status);
    if (got < 0 && !kept) {
      exit_ = ProcessExit{.code = -1, .signal = 0};  // Already reaped elsewhere.
    } else if (WIFEXITED(status)) {
      exit_ = ProcessExit{.code = WEXITSTATUS(status), .signal = 0};
    } else {
      exit_ = ProcessExit{.code = -1, .signal = WTERMSIG(status)};
    }
    return exit_;
  }

  static int number(Signal signal) {
    switch (signal) {
      case Signal::kInterrupt:
        return SIGINT;
      case Signal::kTerminate:
        return SIGTERM;
      case Signal::kKill:
        return SIGKILL;
      case Signal::kPause:
        return SIGSTOP;
      case Signal::kResume:
        return SIGCONT;
    }
    return SIGTERM;
  }
  void on_events(uint32_t) override {
    ended_.notify_all();
    printed_.notify_all();
  }

  Loop& loop_;
  const pid_t pid_;
  const std::unique_ptr<Keeper> keeper_;
  Fd handle_;
  Fd input_;
  Fd output_;  // Our end of a pipe, if what it prints comes to us.
  bool watched_ = false;
  bool input_watched_ = false;
  std::optional<ProcessExit> exit_;
  WaitQueue ended_;    // Both wake for either, and look again.
  WaitQueue printed_;  // See ended_.
};

struct Actions {
  posix_spawn_file_actions_t value;
  Actions() { posix_spawn_file_actions_init(&value); }
  ~Actions() { posix_spawn_file_actions_destroy(&value); }
  Actions(const Actions&) = delete;
  Actions& operator=(const Actions&) = delete;
};

struct Attributes {
  posix_spawnattr_t value;
  /// A child starts as from a shell: no signal blocked, none ignored.
  explicit Attributes(bool own_group) {
    posix_spawnattr_init(&value);
    sigset_t none;
    sigset_t defaults;
    sigemptyset(&none);
    sigemptyset(&defaults);
    for (const int signal : {SIGINT, SIGTERM, SIGPIPE}) sigaddset(&defaults, signal);
    posix_spawnattr_setsigmask(&value, &none);
    posix_spawnattr_setsigdefault(&value, &defaults);
    int flags = POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF;
    if (own_group) {
      posix_spawnattr_setpgroup(&value, 0);
      flags |= POSIX_SPAWN_SETPGROUP;
    }
    posix_spawnattr_setflags(&value, static_cast<short>(flags));
  }
  ~Attributes() { posix_spawnattr_destroy(&value); }
  Attributes(const Attributes&) = delete;
  Attributes& operator=(const Attributes&) = delete;
};

std::vector<std::string> environment_with(
    bool inherits, const std::vector<std::pair<std::string, std::string>>& extra) {
  std::vector<std::string> out;
  for (char** entry = environ; inherits && *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    // Our own parent is no concern of a child's.
    const std::string_view inherited = text.substr(0, text.find('='));
    bool replaced = inherited == kParentVariable || inherited == kResumeVariable;
    for (const auto& [name, value] : extra) replaced |= inherited == name;
    if (!replaced) out.emplace_back(text);
  }
  for (const auto& [name, value] : extra) out.push_back(fmt::format("{}={}", name, value));
  return out;
}

std::vector<char*> pointers(std::vector<std::string>& texts) {
  std::vector<char*> out;
  for (std::string& text : texts) out.push_back(text.data());
  out.push_back(nullptr);
  return out;
}

}  // namespace

Result<std::unique_ptr<Process>> start_process(Loop& loop, const ProcessOptions& options) {
  if (options.arguments.empty()) return fail(Errc::kInvalid, "no program was given to run");
  const std::string& program = options.arguments.front();
  const auto failed = [&](int error) { return file_failure(error, "start", program); };

  Fd input_read;
  Fd input_write;
  Actions actions;
  if (options.input_ends_with_us) {
    // The write end is ours alone (close-on-exec), so the kernel closes it when we go.
    int ends[2] = {-1, -1};
    if (pipe2(ends, O_CLOEXEC) != 0) return failed(errno);
    input_read = Fd(ends[0]);
    input_write = Fd(ends[1]);
    posix_spawn_file_actions_adddup2(&actions.value, input_read.get(), STDIN_FILENO);
  } else {
    posix_spawn_file_actions_addopen(&actions.value, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  }
  Fd output;
  Fd output_read;
  if (options.output_to_us) {
    int ends[2] = {-1, -1};
    if (pipe2(ends, O_CLOEXEC) != 0) return failed(errno);
    output_read = Fd(ends[0]);
    output = Fd(ends[1]);
    if (fcntl(output_read.get(), F_SETFL, O_NONBLOCK) != 0) return failed(errno);
  } else if (!options.output_file.empty()) {
    output = Fd(open(options.output_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
    if (!output.valid()) return file_failure(errno, "open", options.output_file);
  }
  if (output.valid()) {
    posix_spawn_file_actions_adddup2(&actions.value, output.get(), STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&actions.value, output.get(), STDERR_FILENO);
  }
  if (!options.directory.empty())
    posix_spawn_file_actions_addchdir_np(&actions.value, options.directory.c_str());

  const Attributes attributes(options.own_group);

  std::vector<std::string> arguments = options.arguments;
  std::vector<std::pair<std::string, std::string>> extra = options.environment;
  if (options.ends_with_us && !options.with_descendants)
    extra.emplace_back(kParentVariable, std::to_string(getpid()));
  std::vector<std::string> environment = environment_with(options.inherits_environment, extra);
  const std::vector<char*> words = pointers(arguments);
  const std::vector<char*> variables = pointers(environment);
  const auto spawn = [&](pid_t& child) {
    return posix_spawnp(&child, options.is_this_program ? "/proc/self/exe" : program.c_str(),
                        &actions.value, &attributes.value, words.data(), variables.data());
  };
  pid_t pid = -1;
  std::unique_ptr<Keeper> keeper;
  if (options.with_descendants) {
    keeper = TRY(Keeper::start(program, spawn));
    pid = keeper->child();
  } else if (const int error = spawn(pid); error != 0) {
    return failed(error);
  }
  return std::make_unique<PosixProcess>(loop, pid, std::move(keeper), std::move(input_write),
                                        std::move(output_read));
}

void end_with_parent_if_asked() {
  if (std::getenv(kResumeVariable) != nullptr) prctl(PR_SET_PDEATHSIG, SIGCONT);
  const char* parent = std::getenv(kParentVariable);
  if (parent == nullptr) return;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  prctl(PR_SET_NAME, program_invocation_short_name);  // With is_this_program it would be "exe".
  // If the parent died before that call, no signal will come.
  if (std::to_string(getppid()) != parent) (void)raise(SIGKILL);
}

}  // namespace taffrail::posix
