#include "cli/sim/results.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/crc32c.h"
#include "base/text/strings.h"
#include "cli/sim/commands.h"
#include "sim/explore/campaign_file.h"

namespace taffrail::cli {
namespace {

constexpr size_t kPairsInATable = 10;
constexpr size_t kListColumns = 80;

std::string listed(const std::vector<std::string>& names) {
  return names.empty() ? "none" : fmt::format("{}", fmt::join(names, ", "));
}

/// Every declared counter is in it, also one that no run has raised.
std::map<std::string, uint64_t> reached_per_mille(
    const sim::Campaign& campaign, const std::vector<sim::DeclaredCounter>& counters) {
  std::map<std::string, uint64_t> shares;
  for (const sim::DeclaredCounter& counter : counters) shares[counter.name] = 0;
  for (const auto& [name, runs] : campaign.reached)
    shares[name] = runs * 1000 / std::max<uint64_t>(campaign.seeds, 1);
  return shares;
}

/// Continues each long list on further lines, which have no name.
Fields with_wrapped_lists(const Fields& fields) {
  Fields wrapped;
  for (const auto& [name, value] : fields) {
    wrapped.emplace_back(name, value);
    if (!std::holds_alternative<std::string>(value)) continue;
    for (;;) {
      std::string& list = std::get<std::string>(wrapped.back().second);
      if (list.size() <= kListColumns) break;
      size_t comma = list.rfind(", ", kListColumns - 1);
      if (comma == std::string::npos) comma = list.find(", ");
      if (comma == std::string::npos) break;
      std::string rest = list.substr(comma + 2);
      list.resize(comma + 1);
      wrapped.emplace_back("", std::move(rest));
    }
  }
  return wrapped;
}

std::string failures_as_json(const std::vector<sim::KeptFailure>& failures,
                             const sim::Model& model) {
  std::string list;
  for (const sim::KeptFailure& failure : failures) {
    // A Value cannot hold the upper half of the seeds.
    const std::string texts =
        render(Fields{{"violation", failure.violation},
                      {"replay", failure.replay},
                      {"class", std::string(name_of(model.class_of(failure.signature)))}},
               Format::kJson);
    append_item(list,
                fmt::format("{{\"seed\":{},{}", failure.seed, texts.substr(1, texts.size() - 2)),
                ",");
  }
  return "[" + list + "]";
}

}  // namespace

Result<std::string> build_of(Task& task, Session& session, const sim::Model& model) {
  if (!model.version().empty()) return model.command() + " " + model.version();
  const std::string program =
      TRY(session.host.read_whole_file(task, session.host.executable(), 4_GiB));
  return fmt::format("{} with the checksum {:08x}", model.command(), crc32c(as_bytes(program)));
}

Result<sim::Campaign> read_results(Task& task, Session& session, const std::string& file) {
  const std::string text = TRY(session.host.read_whole_file(task, file, 256_MiB));
  Result<sim::Campaign> campaign = sim::parse_campaign(text);
  if (!campaign) return fail(campaign.error(), file);
  return campaign;
}

Result<> write_results(Task& task, Session& session, const std::string& file,
                       std::string_view text) {
  const Result<> written = session.host.write_file_atomically(task, file, text);
  if (!written) return fail(written.error(), fmt::format("cannot write {}", file));
  return {};
}

Result<ExitCode> refuse_other_build(Task& task, Session& session, const std::string& file,
                                    const sim::Campaign& campaign, const std::string& build) {
  TRY(session.out.note(
      task, printable(fmt::format("{} was written by another build, in which a seed may be another "
                                  "run: it is from {}, and this is {}",
                                  file, campaign.setup.build, build))));
  return ExitCode::kOtherBuild;
}

std::string printable_lines(std::string_view text) {
  std::string lines;
  while (!text.empty()) {
    const size_t end = std::min(text.find('\n'), text.size());
    lines += printable(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (!text.empty()) lines += '\n';
  }
  return lines;
}

std::string failure_lines(const sim::KeptFailure& failure) {
  return fmt::format("seed {} failed: {}\n  {}\n", failure.seed, printable_lines(failure.violation),
                     printable(failure.replay));
}

std::vector<sim::KeptFailure> kept_failures(const sim::Campaign& campaign) {
  std::vector<sim::KeptFailure> all;
  for (const auto& [signature, group] : campaign.signatures)
    for (const sim::KeptFailure& failure : group.cheapest)
      all.emplace_back(failure).signature = signature;
  return all;
}

Result<> print_report(Task& task, Session& session, const sim::Model& model,
                      const sim::Campaign& campaign, const std::vector<sim::KeptFailure>& failures,
                      const std::optional<RunFacts>& facts, bool cut_short, bool verbose) {
  std::map<std::string, uint64_t> signatures;
  uint64_t others = campaign.failed;
  for (const auto& [signature, group] : campaign.signatures)
    others -= signatures[signature] = group.count;
  if (others > 0) signatures["other signatures"] = others;
  const auto number = [](uint64_t count) { return static_cast<int64_t>(count); };
  Fields fields = {
      {"seeds", number(campaign.seeds)},
      {"failed", number(campaign.failed)},
      {"failures", joined(signatures)},
      {"events", number(campaign.events)},
      {"simulated seconds", number(campaign.simulated_us / 1'000'000)},
  };
  if (campaign.failed > 0 || session.out.json()) {
    std::map<std::string, uint64_t> classes;
    for (const auto& [of, runs] : campaign.failures_by_class(model))
      classes[std::string(name_of(of))] = runs;
    fields.insert(fields.begin() + 3, {"classes", joined(classes)});
  }
  if (facts) {
    fields.push_back({"seconds taken", facts->took.ms() / 1000});
    fields.push_back(
        {"ms per seed", facts->took.ms() / number(std::max<uint64_t>(facts->seeds, 1))});
  }
  if (!verbose && !session.out.json()) {
    if (!campaign.setup.plant.empty()) fields.push_back({"planted", campaign.setup.plant});
    fields.push_back(
        {"steps never taken", fmt::format("{}; --verbose lists them, and what was reached",
                                          campaign.never_noted().size())});
    return session.out.fields(task, fields);
  }
  const std::vector<sim::DeclaredCounter> counters = model.counters(campaign.setup.choices);
  fields.push_back(
      {"acknowledged at the median, per mille", number(campaign.acked_per_mille_median())});
  fields.push_back({"reached, per mille of seeds", joined(reached_per_mille(campaign, counters))});
  fields.push_back({"steps never taken", listed(campaign.never_noted())});
  std::vector<std::string> pairs = campaign.never_met();
  if (const size_t all = pairs.size(); all > kPairsInATable && !session.out.json()) {
    pairs.resize(kPairsInATable);
    pairs.push_back(fmt::format("and {} more, which -o json lists", all - kPairsInATable));
  }
  fields.push_back({"faults that never struck at a step", listed(pairs)});
  if (const auto names = campaign.undeclared(counters);
      !names.empty() && campaign.setup.scenarios.empty())
    fields.push_back({"counters without a declaration", listed(names)});
  if (!campaign.setup.plant.empty()) fields.push_back({"planted", campaign.setup.plant});
  if (!session.out.json()) return session.out.fields(task, with_wrapped_lists(fields));
  fields.push_back({"cut short", cut_short});
  fields.push_back({"failed seeds left out", number(campaign.failed - failures.size())});
  std::string object = render(fields, Format::kJson);
  object.resize(object.rfind('}'));
  return session.out.raw(
      task, fmt::format("{},\"failed_seeds\":{}}}\n", object, failures_as_json(failures, model)));
}

Result<ExitCode> judge_failures(Task& task, Session& session, const sim::Model& model,
                                const sim::Campaign& campaign, const sim::FailureClasses& fail_on) {
  const std::map<sim::FailureClass, uint64_t> runs = campaign.failures_by_class(model);
  const sim::FailureClasses failing = sim::failing_classes(runs, campaign.seeds, fail_on);
  for (const auto& [of, count] : runs)
    if (!failing.contains(of))
      TRY(session.out.note(
          task,
          fmt::format("this campaign tolerates {} run{} of the class {}; --fail-on changes that",
                      count, count == 1 ? "" : "s", name_of(of))));
  return failing.empty() ? ExitCode::kOk : ExitCode::kViolated;
}

Result<ExitCode> judge_campaign(Task& task, Session& session, const sim::Model& model,
                                const sim::Campaign& campaign, const sim::FailureClasses& fail_on) {
  const std::vector<std::string> missed =
      campaign.missed_rates(model.counters(campaign.setup.choices));
  for (const std::string& why : missed)
    TRY(session.out.note(task, "this campaign missed a coverage goal: " + why));
  const ExitCode code = TRY(judge_failures(task, session, model, campaign, fail_on));
  return code == ExitCode::kOk && !missed.empty() ? ExitCode::kGoalMissed : code;
}

}  // namespace taffrail::cli
