#include "cli/node/up_files.h"

#include <algorithm>

#include "base/text/strings.h"
#include "posix/output_path.h"

namespace taffrail::cli {
namespace {

// The cleaner gets the paths in these variables, and the text of the ready file as its input.
constexpr const char* kCleanerFileVariable = "TAFFRAIL_CLEANER_FILE";
constexpr const char* kCleanerDirectoryVariable = "TAFFRAIL_CLEANER_DIRECTORY";
constexpr ByteCount kReadyTextMax = 1_MiB;

bool is_ready_text(std::string_view text) {
  if (text.starts_with("{\"bootstrap_servers\":")) return text.contains("\"nodes\":[");
  return std::ranges::all_of(split_at(trimmed(text), "\n"), [](std::string_view line) {
    return line.starts_with("127.0.0.1:") && Endpoint::parse(line).has_value();
  });
}

bool has_node_in(Task& task, Host& host, const std::string& directory) {
  for (const Instance& instance : host.other_instances(task))
    for (const std::string& word : instance.arguments)
      if (word.starts_with(directory + "/node-")) return true;
  return false;
}

}  // namespace

bool UpFiles::is_cleaner(const Host& host) {
  return host.environment(kCleanerFileVariable) && host.environment(kCleanerDirectoryVariable);
}

Result<ExitCode> UpFiles::run_cleaner(Task& task, Session& session) {
  Host& host = session.host;
  UpFiles files(session, *host.environment(kCleanerFileVariable),
                *host.environment(kCleanerDirectoryVariable));
  for (LineReader input(host);;) {
    const std::optional<std::string> line = TRY(input.next(task));
    if (!line) break;
    if (files.ready_text_.size() < kReadyTextMax) files.ready_text_ += *line + "\n";
  }
  files.remove_ready_file(task);
  // The system is killing the nodes, which may create files until then.
  const Instant deadline = session.runtime.now() + 10_s;
  while (!files.directory_.empty() && has_node_in(task, host, files.directory_) &&
         session.runtime.now() < deadline)
    TRY(session.runtime.sleep_for(task, 20_ms));
  files.finish(task);
  return ExitCode::kOk;
}

Result<> UpFiles::start_cleaner(Task& task) {
  if (ready_file_.empty() && directory_.empty()) return {};
  // Under another name it survives a user who kills all processes that are named taffrail.
  ProcessOptions options{
      .arguments = {"cleaner", "up"}, .input_ends_with_us = true, .is_this_program = true};
  options.environment.emplace_back(kCleanerFileVariable, ready_file_);
  options.environment.emplace_back(kCleanerDirectoryVariable, directory_);
  cleaner_ = TRY(session_.host.start(task, options));
  return {};
}

Result<> UpFiles::prepare_ready_file(Task& task) {
  if (ready_file_.empty()) return {};
  TRY(posix::resolve_output_path(ready_file_));
  // Any other file stays until the cluster is ready, so a start that fails destroys nothing.
  if (!is_ready_text(session_.host.read_whole_file(task, ready_file_, kReadyTextMax).value_or("")))
    return {};
  return posix::withdraw_output(ready_file_);
}

Result<> UpFiles::write_ready_file(Task& task, std::string text) {
  if (ready_file_.empty()) return {};
  ready_text_ = std::move(text);
  // The cluster is of use even if its cleaner was killed.
  (void)cleaner_->write_input(task, ready_text_);
  return session_.host.write_file_atomically(task, ready_file_, ready_text_);
}

void UpFiles::remove_ready_file(Task& task) {
  if (ready_text_.empty() ||
      session_.host.read_whole_file(task, ready_file_, kReadyTextMax).value_or("") != ready_text_)
    return;
  if (const Result<> removed = posix::withdraw_output(ready_file_); !removed)
    (void)session_.out.note(task, printable(removed.error().text()));
}

void UpFiles::finish(Task& task) {
  if (!directory_.empty()) {
    if (const Result<> removed = session_.host.remove_tree(task, directory_); !removed)
      (void)session_.out.note(
          task, printable("could not delete " + directory_ + ": " + removed.error().text()));
  }
  if (cleaner_ && cleaner_->send(Signal::kKill)) (void)cleaner_->wait(task);
}

}  // namespace taffrail::cli
