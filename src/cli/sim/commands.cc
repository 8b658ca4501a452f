#include "cli/sim/commands.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "base/plant.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/base/quantity.h"
#include "cli/sim/journals.h"
#include "sim/explore/variation.h"

namespace taffrail::cli {

void add_sim_commands(CLI::App& sim, Command& chosen, const sim::Model& model,
                      const Journals* journals) {
  add_run(sim, chosen, model);
  add_merge(sim, chosen, model);
  add_replay(sim, chosen, model, journals);
  add_shrink(sim, chosen, model, journals);
  add_explain(sim, chosen, model, journals);
  add_blame(sim, chosen, model, journals);
  add_verify_determinism(sim, chosen, model);
}

void add_scenario_argument(CLI::App& command, std::string& what) {
  command
      .add_option("SCENARIO", what, "A seed, the token that a failure printed, or a scenario file")
      ->required();
}

void add_plant_option(CLI::App& command, std::string& plant) {
  command.add_option(
      "--plant", plant,
      "Switch on these planted bugs, such as R01 or R01,S04; needs a build with planted bugs");
}

void add_fail_on_option(CLI::App& command, sim::FailureClasses& classes) {
  const std::vector<std::string> names(sim::kFailureClassNames.begin(),
                                       sim::kFailureClassNames.end());
  const auto choose = [&classes, names](const std::vector<std::string>& given) {
    for (const std::string& name : given)
      classes.insert(
          static_cast<sim::FailureClass>(std::ranges::find(names, name) - names.begin()));
  };
  command
      .add_option_function<std::vector<std::string>>(
          "--fail-on", choose,
          "Fail on any run of these classes, separated by commas, and on no other. By default one "
          "run in 10,000 may be slow or harness")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::IsMember(names));
}

void add_seed_limit_option(CLI::App& command, uint32_t& seconds) {
  command
      .add_option("--seed-limit", seconds,
                  "Fail a run that exceeds this real time, such as 90 (seconds) or 5m")
      ->transform(CLI::Validator(rewrite_as_seconds, ""))
      ->check(CLI::Range(1u, 86'400u))
      ->capture_default_str();
}

void add_output_file_option(CLI::App& command, std::string name, std::string& file,
                            std::string help) {
  // An unset variable of the shell must not lose the results in silence.
  command.add_option(std::move(name), file, std::move(help))
      ->type_name("FILE")
      ->check([](const std::string& path) { return path.empty() ? "the file name is empty" : ""; });
}

Result<NumberRange> parse_range(std::string_view option, const std::string& text) {
  NumberRange range;
  const size_t dots = text.find("..");

  const bool good = dots == std::string::npos
                        ? read_number_into(text, range.first)
                        : read_number_into(std::string_view(text).substr(0, dots), range.first) &&
                              read_number_into(std::string_view(text).substr(dots + 2), range.end);
  if (dots == std::string::npos) range.end = range.first + 1;
  if (!good || range.end <= range.first)
    return fail(Errc::kInvalid,
                fmt::format("{}{}{}: give one number, or FIRST..END, which excludes END", option,
                            option.empty() ? "" : " ", text));
  return range;
}

Result<> choose_plant(Task& task, Host& host, const std::string& plant) {
  if (plant.empty()) return {};
#ifdef TAFFRAIL_PLANTS
  // Each bug leaves its id in the program, behind a mark. Its description or a zero follows.
  const std::string program = TRY(host.read_whole_file(task, host.executable(), 4_GiB));
  const std::vector<std::string_view> pieces = split_at(program, kPlantMark);
  for (const std::string_view id : split_at(plant, ",")) {
    if (id.empty()) return fail(Errc::kInvalid, fmt::format("--plant {}: an id is empty", plant));
    const auto is_named = [&](std::string_view piece) {
      return piece.substr(0, piece.find_first_of(std::string_view(" \0", 2))) == id;
    };
    if (std::none_of(pieces.begin() + 1, pieces.end(), is_named))
      return fail(
          Errc::kNotFound,
          fmt::format("this build holds no planted bug {}: the id is unknown or retired", id));
  }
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
  for (const auto& [name, n] : counts) append_item(out, fmt::format("{} {}", name, n));
  return out.empty() ? "none" : out;
}

Result<std::string> read_named_file(Task& task, Session& session, const std::string& file,
                                    ByteCount limit) {
  // The Disk of a process without a data directory begins at the root of the file system.
  const std::string path = file.starts_with('/')
                               ? file.substr(1)
                               : session.host.current_directory().substr(1) + "/" + file;
  return read_file(task, session.runtime.disk(), path, limit);
}

Result<sim::TrialPtr> load_scenario(Task& task, Session& session, const sim::Model& model,
                                    const std::string& what) {
  Result<sim::TrialPtr> drawn = model.from_token(what);
  if (drawn) return drawn;
  std::vector<std::string> warnings;
  if (what.find('\n') != std::string::npos) return model.parse(what, warnings);
  const auto text = session.host.read_whole_file(task, what, 16_MiB);
  if (!text && text.error().code == Errc::kNotFound) {
    const size_t mark = what.find_last_of("@~");
    uint64_t seed = 0;
    if (mark == std::string::npos || !read_number_into(what.substr(mark + 1), seed))
      return fail(Errc::kNotFound, drawn.error().message + ", and there is no such file");
    const sim::TrialPtr base = TRY(load_scenario(task, session, model, what.substr(0, mark)));
    return sim::vary(model, *base, sim::Variation{what[mark]}, seed);
  }
  if (!text) return std::unexpected(text.error());
  Result<sim::TrialPtr> scenario = model.parse(*text, warnings);
  if (!scenario) return fail(scenario.error(), what);
  for (const std::string& warning : warnings)
    TRY(session.out.note(task, printable(fmt::format("warning: {}: {}", what, warning))));
  return scenario;
}

Result<> refuse_journal(Task& task, Session& session, const Journals* journals,
                        const std::string& what) {
  if (journals == nullptr || !journals->is_journal(task, session, what)) return {};
  return fail(Errc::kInvalid, what +
                                  " is a journal, which cannot be varied, because its requests "
                                  "depend on earlier responses; `replay` and `explain` accept it");
}

std::string first_given(const CLI::App& command, const std::vector<std::string>& flags) {
  for (const std::string& flag : flags)
    if (command.count(flag) > 0) return flag;
  return "";
}

std::vector<std::string> words_before_command(const sim::Model& model) {
  std::vector<std::string> words = CLI::detail::split(model.command(), ' ');
  words.erase(words.begin());
  return words;
}

}  // namespace taffrail::cli
