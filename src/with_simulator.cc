// taffrail sim: the simulator's commands (cli/sim) with Kafka's model, those for real clients
// (cli/outside), and check-history.
#include "cli/commands.h"
#include "cli/outside/commands.h"
#include "cli/outside/journal_files.h"
#include "cli/sim/commands.h"
#include "cli/version.h"
#include "schema/schema.h"
#include "sim/kafka/checkers/history_text.h"
#include "sim/kafka/model.h"

namespace taffrail::cli {
namespace {

/// The commit, unless the program was built from anything else than that.
std::string exact_commit() {
  const std::string_view commit = source_commit();
  return std::string(commit == "unknown" || commit.ends_with("+changes") ? "" : commit);
}

Result<ExitCode> check_history(Task& task, Session& session, const std::string& file) {
  const std::string text = TRY(read_named_file(task, session, file, 4_GiB));
  const Result<ToldHistory> told = parse_history(text);
  if (!told) return fail(told.error(), file);
  const History& history = told->history;
  const std::vector<std::string> violations = lines_of(history.check(told->complete));
  for (const std::string& violation : violations) TRY(session.out.say(task, violation));
  TRY(session.out.fields(
      task, {
                {"sent", static_cast<int64_t>(history.sends().size())},
                {"acknowledged", static_cast<int64_t>(history.count(History::Outcome::kAcked))},
                {"failed", static_cast<int64_t>(history.count(History::Outcome::kFailed))},
                {"unknown", static_cast<int64_t>(history.count(History::Outcome::kUnknown))},
                {"polls", static_cast<int64_t>(history.polls().size())},
                {"read to the end", std::string(told->complete ? "yes" : "no")},
                {"violations", static_cast<int64_t>(violations.size())},
            }));
  return violations.empty() ? ExitCode::kOk : ExitCode::kViolated;
}

}  // namespace

void add_sim(Subcommand root) {
  static const sim::KafkaModel model(exact_commit());
  static const outside::JournalReplays journals(model);
  const Subcommand sim = root.add_group("sim", "Test clusters in a deterministic simulator");
  sim.after_parsing([](Parsed& parsed) -> Result<> {
    parsed.invocation.stack_bytes = schema::kStackBytes;  // For the SQL of --id.
    return {};
  });
  outside::add_sim_test(sim, model);
  outside::add_sim_serve(sim, model);
  outside::add_sim_fault(sim);
  add_sim_commands(sim.parser(), sim.invocation(), model, &journals);
  const Subcommand c =
      sim.add("check-history",
              "Check what the clients of a real cluster saw, with the simulator's oracles");
  c.option("FILE", c.runs(&check_history), "A history in the format of docs/reference/scenarios.md")
      .required();
}

}  // namespace taffrail::cli
