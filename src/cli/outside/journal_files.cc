#include "cli/outside/journal_files.h"

#include <fmt/core.h>

#include <array>

#include "base/text/numbers.h"
#include "cli/outside/report.h"
#include "cli/sim/page.h"
#include "cli/sim/results.h"
#include "posix/output_path.h"
#include "sim/kafka/outside/replay.h"
#include "sim/viewer/viewer.h"

namespace taffrail::cli::outside {
namespace {

using sim::outside::Replay;

std::string headline_of(const Outcome& outcome) {
  return outcome.summary.empty() ? "The run ends without a violation" : outcome.summary;
}

Result<> print_replay(Task& task, Out& out, const std::string& file, const Replay& replay,
                      const Fields& states) {
  const sim::RunResult& result = replay.result;
  if (!result.time_line.empty()) TRY(out.say(task, printable_lines(result.time_line)));
  Fields fields{{"scenario", file},
                {"result", std::string(result_name(replay.outcome.status))},
                {"violation", result.violation ? result.violation->line() : "none"},
                {"trace hash", result.hash.text()},
                {"diverged", replay.diverged},
                {"events", static_cast<int64_t>(result.events)},
                {"simulated ms", result.simulated.ms()},
                {"requests", static_cast<int64_t>(replay.outcome.requests)}};
  fields.insert(fields.end(), states.begin(), states.end());
  return out.fields(task, fields);
}

Result<ExitCode> show_replay(Task& task, Session& session, const std::string& file,
                             const sim::outside::JournalTrial& trial, const JournalView& view) {
  using enum JournalView::Kind;
  TRY(check_page_file(task, session, view.html));
  sim::Recording recording;
  const bool needs_notes = !view.html.empty() || view.kind == kNotesAsJson;
  const Replay replay =
      trial.replay({.time_line = view.kind == kTimeLine,
                    .shown = view.shown,
                    .recording = needs_notes ? &recording : nullptr,
                    .looks = view.moments != nullptr ? view.moments->looks() : sim::Looks()});
  Fields states;
  if (view.moments != nullptr) states = TRY(view.moments->report(task, session.out));
  sim::resolve_aliases(recording, nullptr);
  if (!view.html.empty()) {
    const sim::PageHead head{
        .title = headline_of(replay.outcome),
        .summary = fmt::format("{}: {} requests in {}", file, replay.outcome.requests,
                               sim::seconds_text(Instant{} + replay.outcome.length)),
        .scenario = trial.print(),
        .from = std::max(replay.page_from, view.shown.from),
        .application = replay.application};
    TRY(session.host.write_file_atomically(task, view.html,
                                           sim::page_of_run(head, recording, replay.explanation)));
  }
  const bool explains = view.kind == kNotesAsJson || view.kind == kExplanation;
  if (view.kind == kNotesAsJson) {
    TRY(session.out.raw(task, sim::recording_as_json(recording, replay.explanation) + "\n"));
  } else if (explains) {
    const std::string text = print_explanation(replay.outcome) + print_damage(replay.outcome);
    // Only the explanation of a broken promise says by itself what has happened.
    const bool is_whole = !text.empty() && replay.outcome.status == Status::kBroken;
    TRY(session.out.raw(task, is_whole ? text : headline_of(replay.outcome) + "\n" + text));
  } else {
    TRY(print_replay(task, session.out, file, replay, states));
  }
  if (replay.diverged) {
    TRY(session.out.note(
        task, printable(file) +
                  ": the replay differs from the recorded run. This is a bug in Taffrail."));
    return ExitCode::kCrashed;
  }
  return !explains && replay.result.violation ? exit_code_for(replay.outcome.status)
                                              : ExitCode::kOk;
}

}  // namespace

Result<std::unique_ptr<File>> open_regular_file(Task& task, Session& session,
                                                const std::string& path, OpenMode mode) {
  // The Disk of a command begins at the root of the file system.
  const std::string resolved = TRY(posix::resolve_output_path(path));
  return session.runtime.disk().open(task, resolved.substr(1), mode);
}

Result<std::string> JournalStore::keep(Task& task, const std::string& file) {
  const std::string bytes = TRY(host_.read_whole_file(task, file, sim::outside::kJournalBytesMax));
  TRY(host_.make_private_directory(task, directory_));
  const std::vector<std::string> names = TRY(host_.list_directory(task, directory_));
  uint64_t number = 0;
  for (const std::string& name : names)
    if (name.ends_with(".journal"))
      number = std::max<uint64_t>(number, leading_number<uint32_t>(name).value_or(0));
  for (;;) {
    std::string path =
        fmt::format("{}{}{}.journal", directory_, directory_.ends_with('/') ? "" : "/", ++number);
    const Result<> written = host_.write_private_file(task, path, bytes, IfExists::kFail);
    if (written) return path;
    if (written.error().code != Errc::kExists) return std::unexpected(written.error());
  }
}

bool JournalReplays::is_journal(Task& task, Session& session, const std::string& what) const {
  if (model_.from_token(what) || what.contains('\n')) return false;
  const auto file = open_regular_file(task, session, what, OpenMode::kRead);
  if (!file) return false;
  std::array<uint8_t, 32> head{};
  const size_t size = (*file)->read_at(task, 0, head).value_or(0);
  // The name tells a journal whose first bytes are damaged.
  return what.ends_with(".journal") ||
         sim::outside::is_journal(as_text(ByteView(head).first(size)));
}

Result<ExitCode> JournalReplays::show(Task& task, Session& session, const std::string& file,
                                      const JournalView& view) const {
  const std::string bytes =
      TRY(session.host.read_whole_file(task, file, sim::outside::kJournalBytesMax));
  const std::string build = TRY(build_of(task, session, model_));
  std::vector<std::string> warnings;
  const auto trial = sim::outside::open_journal(bytes, build, file, warnings);
  if (!trial && trial.error().code == Errc::kUnsupported) {
    TRY(session.out.note(task,
                         printable(fmt::format("taffrail: {}: {}", file, trial.error().message))));
    return ExitCode::kOtherBuild;
  }
  if (!trial) {
    session.out.suggest("copy the journal again as a binary file, or repeat the run");
    return fail(trial.error(), file);
  }
  for (const std::string& warning : warnings)
    TRY(session.out.note(task, printable(fmt::format("warning: {}: {}", file, warning))));
  if (view.kind != JournalView::Kind::kDescription)
    return show_replay(task, session, file, **trial, view);
  TRY(session.out.raw(task, printable_lines((*trial)->print()) + "\n"));
  return ExitCode::kOk;
}

}  // namespace taffrail::cli::outside
