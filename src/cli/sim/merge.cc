// sim merge: adds up the result files of a campaign that ran on several machines.
#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "cli/sim/commands.h"
#include "cli/sim/outputs.h"
#include "cli/sim/results.h"
#include "sim/explore/campaign_file.h"

namespace taffrail::cli {
namespace {

struct MergeArguments {
  std::vector<std::string> files;
  std::string out;
  std::string junit;
  sim::FailureClasses fail_on;
  bool verbose = false;
};

/// The shards that were read so far, each with its file.
using ShardFiles = std::vector<std::pair<sim::SeedShard, std::string>>;

Result<> refuse_overlap(const ShardFiles& known, const sim::SeedShard& shard,
                        const std::string& file) {
  for (const auto& [other, other_file] : known) {
    if (std::tie(shard.first, shard.end, shard.count, shard.index) ==
        std::tie(other.first, other.end, other.count, other.index))
      return fail(Errc::kInvalid, file == other_file
                                      ? fmt::format("{} is given twice", file)
                                      : fmt::format("{} is given twice: in {} and in {}",
                                                    shard.text(), other_file, file));
    if (const std::optional<uint64_t> seed = sim::first_common_seed(shard, other))
      return fail(Errc::kInvalid,
                  fmt::format("{} and {} overlap: both contain seed {}", other_file, file, *seed));
  }
  return {};
}

bool has_run_seed(const sim::SeedShard& shard, uint64_t seed) {
  return shard.done > 0 && seed >= shard.first && seed <= shard.seed_at(shard.done - 1) &&
         seed % shard.count == shard.index;
}

/// Whether every seed that has run in `part` has run in `sum`.
bool contains_seeds(const sim::Campaign& sum, const sim::SeedShard& part) {
  for (uint64_t position = 0; position < part.done;) {
    const uint64_t seed = part.seed_at(position);
    const auto holder = std::ranges::find_if(
        sum.shards, [&](const sim::SeedShard& shard) { return has_run_seed(shard, seed); });
    if (holder == sum.shards.end()) return false;
    // Such a shard also has all later seeds of `part`, up to its own last seed.
    if (part.count % holder->count == 0)
      position += (holder->seed_at(holder->done - 1) - seed) / part.count;
    ++position;
  }
  return true;
}

Result<> check_merge_outputs(Task& task, Session& session, const MergeArguments& arguments,
                             const sim::Campaign& sum) {
  const OutputFile junit{"--junit", arguments.junit};
  TRY(junit.check_differs_from(arguments.out, "results"));
  for (const std::string& file : arguments.files) TRY(junit.check_differs_from(file, "results"));
  TRY(junit.check_content(task, session, "the JUnit report of a campaign", [](auto text) {
    return text.starts_with("<?xml ") && text.contains("<testcase classname=\"campaign\"");
  }));
  const auto is_part_of_sum = [&](std::string_view text) {
    const Result<sim::Campaign> earlier = sim::parse_campaign(text);
    return earlier && earlier->setup == sum.setup &&
           std::ranges::all_of(earlier->shards, [&](const sim::SeedShard& shard) {
             return contains_seeds(sum, shard);
           });
  };
  return OutputFile{"--out", arguments.out}.check_content(task, session, "a part of this merge",
                                                          is_part_of_sum);
}

sim::Campaign without_tolerated_failures(sim::Campaign campaign, const sim::Model& model,
                                         const sim::FailureClasses& fail_on) {
  const std::map<sim::FailureClass, uint64_t> runs = campaign.failures_by_class(model);
  const sim::FailureClasses failing = sim::failing_classes(runs, campaign.seeds, fail_on);
  for (const auto& [of, count] : runs) campaign.failed -= failing.contains(of) ? 0 : count;
  std::erase_if(campaign.signatures,
                [&](const auto& group) { return !failing.contains(model.class_of(group.first)); });
  return campaign;
}

Result<ExitCode> merge_results(Task& task, Session& session, const sim::Model& model,
                               const MergeArguments& arguments) {
  const std::string build = TRY(build_of(task, session, model));
  sim::Campaign sum;
  ShardFiles known;
  for (const std::string& file : arguments.files) {
    const sim::Campaign part = TRY(read_results(task, session, file));
    if (part.setup.build != build) return refuse_other_build(task, session, file, part, build);
    if (known.empty()) sum.setup = part.setup;
    if (part.setup != sum.setup)
      return fail(Errc::kInvalid,
                  fmt::format("{} ran with {}, but {} ran with {}", file, part.setup.flags(),
                              known.front().second, sum.setup.flags()));
    for (const sim::SeedShard& shard : part.shards) {
      TRY(refuse_overlap(known, shard, file));
      known.emplace_back(shard, file);
      sum.shards.push_back(shard);
    }
    sum.add(part);
  }
  sum.shards = sim::combined(std::move(sum.shards));
  TRY(check_merge_outputs(task, session, arguments, sum));
  if (!arguments.out.empty())
    TRY(write_results(task, session, arguments.out, sim::print_campaign(sum)));
  if (!arguments.junit.empty())
    TRY(write_results(task, session, arguments.junit,
                      sim::print_junit(without_tolerated_failures(sum, model, arguments.fail_on),
                                       model.counters(sum.setup.choices))));

  const std::vector<sim::KeptFailure> failures = kept_failures(sum);
  const std::vector<std::string> gaps = sim::gaps_of(sum.shards);
  if (!session.out.json())
    for (const sim::KeptFailure& failure : failures)
      TRY(session.out.raw(task, failure_lines(failure)));
  TRY(print_report(task, session, model, sum, failures, std::nullopt, !gaps.empty(),
                   arguments.verbose));
  for (const std::string& gap : gaps) TRY(session.out.note(task, gap));
  const ExitCode code = TRY(judge_campaign(task, session, model, sum, arguments.fail_on));
  return gaps.empty() || code == ExitCode::kViolated ? code : ExitCode::kNotFound;
}

}  // namespace

void add_merge(CLI::App& sim, Command& chosen, const sim::Model& model) {
  auto* command = sim.add_subcommand(
      "merge", "Add up the result files of `run --out`, and report on the whole campaign");
  auto arguments = std::make_shared<MergeArguments>();
  command->add_option("FILE", arguments->files, "Result files of this build, in any order")
      ->required();
  add_output_file_option(*command, "--out", arguments->out, "Write the sum to this result file");
  add_output_file_option(*command, "--junit", arguments->junit,
                         "Write a report in JUnit's XML to this file");
  add_fail_on_option(*command, arguments->fail_on);
  command->add_flag("--verbose", arguments->verbose, kVerboseReportHelp);
  command->callback([&chosen, &model, arguments] {
    chosen.body = [&model, arguments](Task& task, Session& session) {
      return merge_results(task, session, model, *arguments);
    };
  });
}

}  // namespace taffrail::cli
