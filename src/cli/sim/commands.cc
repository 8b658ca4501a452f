// taffrail sim replay: one scenario, in virtual time, in this process. check-history: what real
// clients saw, before the same judge.
#include "cli/sim/commands.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>

#include "base/check.h"
#include "base/plant.h"
#include "cli/quantity.h"
#include "runtime/host.h"
#include "sim/explore/campaign.h"
#include "sim/kafka/checkers/history_text.h"
#include "sim/kafka/scenario.h"

namespace taffrail::cli {

Result<NumberRange> parse_range(std::string_view option, const std::string& text) {
  NumberRange range;
  const size_t dots = text.find("..");
  const auto number = [](std::string_view digits, uint64_t& out) {
    const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), out);
    return error == std::errc{} && end == digits.data() + digits.size() && !digits.empty();
  };
  const bool good = dots == std::string::npos
                        ? number(text, range.first)
                        : number(std::string_view(text).substr(0, dots), range.first) &&
                              number(std::string_view(text).substr(dots + 2), range.end);
  if (dots == std::string::npos) range.end = range.first + 1;
  if (!good || range.end <= range.first)
    return fail(
        Errc::kInvalid,
        fmt::format("{} {}: give FIRST..END, END not included, or one number", option, text));
  return range;
}

Result<> choose_plant(Task& task, Host& host, const std::string& plant) {
  if (plant.empty()) return {};
#ifdef TAFFRAIL_PLANTS
  // Each bug leaves its id in the program, behind a mark. Its description or a zero follows.
  const std::string program = TRY(host.read_whole_file(task, host.executable(), 4_GiB));
  const std::string name = std::string(kPlantMark) + plant;
  if (!program.contains(name + ' ') && !program.contains(name + '\0'))
    return fail(Errc::kNotFound, fmt::format("this build holds no planted bug {}", plant));
  select_plant(plant);
  return {};
#else
  (void)task, (void)host;
  return fail(Errc::kUnsupported,
              "this build holds no planted bugs: configure with --preset plants");
#endif
}

std::string joined(const std::map<std::string, uint64_t>& counts) {
  std::string out;
  for (const auto& [name, n] : counts)
    out += fmt::format("{}{} {}", out.empty() ? "" : ", ", name, n);
  return out.empty() ? "none" : out;
}

namespace {

// The path relative to the file system root, as the Disk of a process without a data directory
// expects.
std::string path_of(const Session& session, const std::string& file) {
  return file.starts_with('/') ? file.substr(1)
                               : session.host.current_directory().substr(1) + "/" + file;
}

// "8.5" or "2m": world time. Errors: kInvalid.
Result<Instant> parse_seconds(const std::string& text) {
  if (has_unit(text)) {
    const Result<int64_t> time_ns = parse_quantity(text, BaseUnit::kNanoseconds);
    if (!time_ns) return fail(time_ns.error(), "--from");
    return Instant{*time_ns};
  }
  const size_t point = std::min(text.find('.'), text.size());
  std::string digits = text.substr(0, point);
  std::string fraction = point < text.size() ? text.substr(point + 1) : "";
  fraction.resize(9, '0');  // Truncate to nanoseconds.
  int64_t ns = 0;
  digits += fraction;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), ns);
  if (error != std::errc{} || end != digits.data() + digits.size() || ns < 0)
    return fail(Errc::kInvalid, fmt::format("--from {}: give seconds, as 8.5", text));
  return Instant{ns};
}

struct ReplayArguments {
  std::string what;
  std::string plant;
  std::string entries;
  std::vector<uint32_t> nodes;
  std::string about;
  std::string from = "0";
  bool checkpoints = false;
  bool quiet = false;
  bool print = false;
  bool each = false;
};

Result<ExitCode> replay(Task& task, Session& session, const ReplayArguments& arguments) {
  TRY(choose_plant(task, session.host, arguments.plant));
  const sim::Scenario scenario = TRY(load_scenario(task, session, arguments.what));
  if (arguments.print) {
    TRY(session.out.raw(task, scenario.print()));
    return ExitCode::kOk;
  }
  if (arguments.each) {
    const sim::RunReport report = sim::run_scenario(scenario);
    TRY(session.out.raw(task, sim::RunSummary::of(*sim::trial_of(scenario), report).print()));
    return report.violation ? ExitCode::kViolated : ExitCode::kOk;
  }
  if (arguments.checkpoints || !arguments.entries.empty()) {
    const NumberRange window = arguments.entries.empty()
                                   ? NumberRange()
                                   : TRY(parse_range("--entries", arguments.entries));
    const sim::RunReport report = sim::run_scenario(
        scenario, {.watch_first = window.first, .watch_count = window.end - window.first});
    std::string text;
    for (const sim::Trace::Entry& entry : report.watched) text += entry.text() + "\n";
    if (arguments.checkpoints)
      for (const sim::Trace::Checkpoint& mark : report.checkpoints)
        text += fmt::format("{} {} {}\n", mark.entries, mark.at_ns, mark.hash.text());
    TRY(session.out.raw(task, text));
    return ExitCode::kOk;
  }
  const Instant from = TRY(parse_seconds(arguments.from));
  const sim::RunReport report = sim::run_scenario(
      scenario, {.time_line = !arguments.quiet, .shown = {arguments.nodes, arguments.about, from}});
  TRY(session.out.say(task, report.time_line));
  for (const std::string& violation : lines_of(report.all_violations))
    TRY(session.out.say(task, violation));
  for (const std::string& waits : report.waits) TRY(session.out.say(task, waits));
  // A scenario file may differ from what its seed generates.
  const bool from_seed = sim::Scenario::from_token(arguments.what).has_value();
  TRY(session.out.fields(
      task, {
                {"scenario", from_seed ? scenario.token() : arguments.what},
                {"violation", report.violation ? report.violation->line() : "none"},
                {"trace hash", report.hash.text()},
                {"events", static_cast<int64_t>(report.events)},
                {"simulated ms", report.simulated.ms()},
                {"sent", static_cast<int64_t>(report.sent)},
                {"acknowledged", static_cast<int64_t>(report.acked)},
                {"elections", static_cast<int64_t>(report.elections)},
                {"truncations", static_cast<int64_t>(report.truncations)},
                {"generations of the group", static_cast<int64_t>(report.generations)},
                {"commits of the group", static_cast<int64_t>(report.commits)},
                {"offsets that expired", static_cast<int64_t>(report.expired)},
                {"recoveries", static_cast<int64_t>(report.recoveries)},
                {"restarts with other shards", static_cast<int64_t>(report.other_shards)},
                {"lies that nobody could know of", static_cast<int64_t>(report.lies)},
                {"waits for an operator", static_cast<int64_t>(report.waiting)},
                {"faults that took effect", joined(report.faults)},
                {"processes that stopped themselves", static_cast<int64_t>(report.stops.size())},
            }));
  return report.violation ? ExitCode::kViolated : ExitCode::kOk;
}

Result<ExitCode> check_history(Task& task, Session& session, const std::string& file) {
  const std::string text =
      TRY(read_file(task, session.runtime.disk(), path_of(session, file), 4ull << 30));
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

void add_replay(CLI::App& sim, Invocation& chosen) {
  auto* command = sim.add_subcommand(
      "replay", "Run one scenario again, with the log of every node on one time line");
  auto arguments = std::make_shared<ReplayArguments>();
  command
      ->add_option("SCENARIO", arguments->what,
                   "A token as a failure printed it, a seed, or a scenario file")
      ->required();
  command->add_option("--plant", arguments->plant, "Plant this bug, in a build that holds them");
  command->add_flag("--quiet", arguments->quiet, "Only the outcome, without the time line");
  command
      ->add_option("--node", arguments->nodes,
                   "Of the time line only what this node logged, and what happened to the world")
      ->allow_extra_args(false);
  command->add_option("--about", arguments->about,
                      "Only lines with this text, as orders-1, and what happened to the world");
  command->add_option("--from", arguments->from,
                      "Only what happened after this time: seconds, as 8.5, or 2m");
  command->add_flag("--each", arguments->each,
                    "For programs: one line of JSON, as `sim run --each` prints it");
  command->add_flag("--print", arguments->print,
                    "Print the scenario as a file that can be edited, and do not run it");
  command->add_flag("--checkpoints", arguments->checkpoints,
                    "Only the trace hash at every 1,024th entry");
  command->add_option("--entries", arguments->entries,
                      "Only these entries of the trace: FIRST..END, END not included");
  command->callback([&chosen, arguments] {
    chosen.computes = true;
    chosen.body = [arguments](Task& task, Session& session) {
      return replay(task, session, *arguments);
    };
  });
}

void add_check_history(CLI::App& sim, Invocation& chosen) {
  auto* command = sim.add_subcommand(
      "check-history", "Judge what clients saw of a real cluster, as runs are judged");
  auto file = std::make_shared<std::string>();
  command->add_option("FILE", *file, "A history as text (docs/simulator-reference.md)")->required();
  command->callback([&chosen, file] {
    chosen.body = [file](Task& task, Session& session) {
      return check_history(task, session, *file);
    };
  });
}

constexpr AddSimCommand kCommands[] = {add_run, add_replay, add_shrink, add_verify_determinism,
                                       add_check_history};

}  // namespace

Result<sim::Scenario> load_scenario(Task& task, Session& session, const std::string& what) {
  Result<sim::Scenario> drawn = sim::Scenario::from_token(what);
  if (drawn) return drawn;
  if (what.find('\n') != std::string::npos) return sim::Scenario::parse(what);
  const auto text = read_file(task, session.runtime.disk(), path_of(session, what), 16_MiB);
  if (!text && text.error().code == Errc::kNotFound)
    return fail(Errc::kNotFound, drawn.error().message + ", and there is no such file");
  if (!text) return std::unexpected(text.error());
  std::vector<std::string> warnings;
  Result<sim::Scenario> scenario = sim::Scenario::parse(*text, &warnings);
  if (!scenario) return fail(scenario.error(), what);
  for (const std::string& warning : warnings)
    TRY(session.out.note(task, fmt::format("warning: {}: {}", what, warning)));
  return scenario;
}

std::span<const AddSimCommand> sim_commands() { return kCommands; }

}  // namespace taffrail::cli
