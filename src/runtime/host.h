// What a process has and a broker does not need: arguments, terminal, environment, child processes,
// files outside the data directory. For the command line only; a broker asks its Runtime.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "base/units.h"
#include "runtime/scheduler.h"

namespace taffrail {

enum class Stream : uint8_t { kInput, kOutput, kError };

enum class Signal : uint8_t {
  kInterrupt,  ///< As Ctrl-C.
  kTerminate,  ///< Please stop.
  kKill,       ///< Stops now, wherever it is.
  kPause,      ///< Stands still until kResume: a process that is alive and silent.
  kResume,
};

struct ProcessExit {
  int code = 0;    ///< What it returned; -1 if a signal ended it.
  int signal = 0;  ///< The number of that signal; 0 if it returned.
  bool operator==(const ProcessExit&) const = default;
};

struct ProcessOptions {
  /// The first is the program: a path, or a name to be found in PATH.
  std::vector<std::string> arguments;
  /// Added to this process's own environment, or replacing what is there.
  std::vector<std::pair<std::string, std::string>> environment = {};
  /// Standard output and error are appended to it; empty: shared with ours.
  std::string output_file = {};
  std::string directory = {};  ///< Where it starts; empty: where we are.
  /// The child's standard input ends when this process exits or is killed. Otherwise it is empty.
  bool input_ends_with_us = false;
  /// Ctrl-C in our terminal does not reach it: we pass on what we want it to know.
  bool own_group = true;
  /// Process::read_output() gives its standard output and error; `output_file` has to be empty.
  bool output_to_us = false;
  /// The system kills the child when this process exits or is killed. Works only if the child is
  /// this program.
  bool ends_with_us = false;
  /// The program is the one that this process runs, even if its file was replaced or deleted since.
  /// The first argument is then only the child's name.
  bool is_this_program = false;
  /// False: the child's variables are only those of `environment`.
  bool inherits_environment = true;
  /// Signals also reach the child's descendants. They and the child are killed when its Process is
  /// destroyed, and when this process exits or is killed. They are also killed when the child ends,
  /// unless it was sent SIGTERM or SIGINT: then they may finish. Works for any program.
  bool with_descendants = false;
};

/// A child process. It keeps running when this object is destroyed.
class Process {
 public:
  virtual ~Process() = default;
  virtual int64_t pid() const = 0;
  /// Errors: kClosed if it has ended.
  virtual Result<> send(Signal signal) = 0;
  /// Nothing while it runs.
  virtual std::optional<ProcessExit> poll() = 0;
  /// Until it has ended. Errors: kTimedOut, kCancelled.
  virtual Result<ProcessExit> wait(Task& task, Instant deadline = Instant::never()) = 0;
  /// With `output_to_us`: up to into.size() bytes of what it printed, as they come; 0 when it, and
  /// all that share its output, have ended. Errors: kTimedOut, kCancelled, kIo.
  virtual Result<size_t> read_output(Task& task, MutableBytes into,
                                     Instant deadline = Instant::never()) = 0;
  /// With `input_ends_with_us`: writes all of `bytes` to its standard input. Errors: kClosed if it
  /// has ended; kCancelled.
  virtual Result<> write_input(Task& task, std::string_view bytes) = 0;
};

/// Another process that runs the same program file as this one.
struct Instance {
  int64_t pid = 0;
  std::vector<std::string> arguments;  ///< The first is the name by which it was started.
  std::string directory;               ///< Its current directory.
};

enum class Zone : uint8_t { kUtc, kLocal };

enum class IfExists : uint8_t { kFail, kReplace };

class Host {
 public:
  virtual ~Host() = default;

  /// Without the program's own name.
  virtual const std::vector<std::string>& arguments() const = 0;
  virtual std::optional<std::string> environment(const std::string& name) const = 0;
  /// Every variable whose name begins with `prefix`, with its value, by name.
  virtual std::vector<std::pair<std::string, std::string>> variables(
      std::string_view prefix) const = 0;
  /// Absolute path of the running program; empty if the system does not tell.
  virtual std::string executable() const = 0;
  virtual std::string current_directory() const = 0;
  virtual int64_t pid() const = 0;
  /// The machine's canonical name, or its plain name if the resolver knows no better one. It may
  /// wait for a name server.
  virtual std::string host_name(Task& task) = 0;
  /// How many threads of this process may run at the same time; at least 1.
  virtual uint32_t core_count() const = 0;
  /// The memory that the process's container or service may take; nothing if there is no limit.
  virtual std::optional<ByteCount> memory_limit() const = 0;
  /// The physical memory of the machine; 0 if the system does not report it.
  virtual ByteCount physical_memory() const = 0;
  /// Tells the service manager that started us how we are: "READY=1", "STOPPING=1" (sd_notify(3)).
  /// False: there is none that wants to know, or it does not listen. Does not wait.
  virtual bool tell_service_manager(std::string_view state) const = 0;

  virtual bool is_terminal(Stream stream) const = 0;
  /// Columns of the terminal that output goes to; 80 if it is none.
  virtual uint32_t terminal_width() const = 0;
  /// Up to into.size() bytes of standard input, as they come; 0 at its end. One reader at a time.
  /// Errors: kIo, kTimedOut, kCancelled.
  virtual Result<size_t> read_input(Task& task, MutableBytes into,
                                    Instant deadline = Instant::never()) = 0;
  /// Shows `prompt` on standard error, and reads a line from standard input, which must be a
  /// terminal, without showing what is typed. Errors: as read_input(); kInvalid without a terminal.
  virtual Result<std::string> read_password(Task& task, std::string_view prompt) = 0;
  /// All of `text`; waits while the reader at the other end does not read. Errors: kClosed if there
  /// is no reader any more ("| head"), kIo, kCancelled.
  virtual Result<> write(Task& task, Stream stream, std::string_view text) = 0;

  /// Errors: kNotFound, kIo.
  virtual Result<std::unique_ptr<Process>> start(Task& task, const ProcessOptions& options) = 0;
  /// Those that this user may inspect, by pid.
  virtual std::vector<Instance> other_instances(Task& task) = 0;
  /// Sends Signal::kTerminate to one of them. Errors: kIo.
  virtual Result<> terminate(const Instance& instance) = 0;

  // Paths below are any, relative ones to the current directory.

  /// With its parents; fine if it exists. Errors: kIo, kNoSpace.
  virtual Result<> make_directories(Task& task, const std::string& path) = 0;
  /// A fresh directory for files that may go, by a name that starts with `prefix`: its path.
  virtual Result<std::string> make_temporary_directory(Task& task, const std::string& prefix) = 0;
  /// With all that is in it; fine if it does not exist. Refuses "/" and the current directory:
  /// kInvalid.
  virtual Result<> remove_tree(Task& task, const std::string& path) = 0;
  virtual Result<bool> path_exists(Task& task, const std::string& path) = 0;
  /// Whether `path` lies in a directory that everyone can write to, and belongs neither to root,
  /// nor to this process's user, nor to the owner of this program.
  virtual bool is_planted(Task& task, const std::string& path) = 0;
  /// The names in a directory, sorted. Errors: kNotFound, also if `path` is a file; kIo.
  virtual Result<std::vector<std::string>> list_directory(Task& task, const std::string& path) = 0;
  /// Errors: kNotFound, kIo, kTooLarge past `limit`.
  virtual Result<std::string> read_whole_file(Task& task, const std::string& path,
                                              ByteCount limit) = 0;
  /// A reader sees the old file, none, or all of the new one: written aside, then renamed. Not
  /// synced.
  virtual Result<> write_file_atomically(Task& task, const std::string& path,
                                         std::string_view bytes) = 0;
  /// The same for a secret: only its owner can read the file, from the first byte on, and it is
  /// synced. If root replaces a file, the old owner and group keep their access. Errors: kExists,
  /// kIo, kNoSpace.
  virtual Result<> write_private_file(Task& task, const std::string& path, std::string_view bytes,
                                      IfExists if_exists) = 0;
  /// As make_directories(), but only its owner can enter the last directory, if it is new.
  virtual Result<> make_private_directory(Task& task, const std::string& path) = 0;
  /// Whether the modes of a file and of the directories above it let every user read it.
  virtual bool is_world_readable(Task& task, const std::string& path) = 0;

  /// "2026-01-31 23:59:59.123", with "Z" behind it for UTC.
  virtual std::string format_time(WallTime time, Zone zone) const = 0;
};

/// Standard input by lines.
class LineReader {
 public:
  explicit LineReader(Host& host, ByteCount line_max = 1_MiB) : host_(host), line_max_(line_max) {}
  /// The next line without its end; nothing at the end of input. A last line without an end counts.
  /// Errors: as Host::read_input, and kTooLarge.
  Result<std::optional<std::string>> next(Task& task);

 private:
  Host& host_;
  const ByteCount line_max_;
  std::string buffer_;
  size_t at_ = 0;
  bool ended_ = false;
};

}  // namespace taffrail
