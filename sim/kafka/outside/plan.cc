#include "sim/kafka/outside/plan.h"

#include "base/random.h"
#include "base/text/strings.h"
#include "sim/kafka/outside/fault_line.h"

namespace taffrail::sim::outside {
namespace {

/// What an application must do for a row of the plan to fit.
enum class Fits : uint8_t {
  kAlways,
  kRestartable,
  kInGroup,
  kHasWeakAcks,
  kRetriesMatter,
  kSink,       ///< It reads, and --check or --sink judges it.
  kTimedSink,  ///< It also commits less often than it fetches.
};
enum class Which : uint8_t { kFirst, kMiddle };

struct PlanRow {
  std::string_view effect;
  Aim aim;
  Which which;
  Fits fits;
  std::string_view words = {};
};

// The first rows follow from what the calm runs have revealed. The next ones each find a common
// bug that the others miss, and the last ones mostly test the client library.
constexpr PlanRow kPlanRows[] = {
    {"lose_leader", Aim::kProduce, Which::kFirst, Fits::kHasWeakAcks},
    {"lose_response", Aim::kProduce, Which::kFirst, Fits::kRetriesMatter},
    {"overtake", Aim::kProduce, Which::kFirst, Fits::kRestartable},
    {"refuse", Aim::kProduce, Which::kFirst, Fits::kRestartable},
    {"terminate", Aim::kProduce, Which::kFirst, Fits::kRestartable},
    {"crash", Aim::kCommit, Which::kMiddle, Fits::kRestartable},
    {"crash", Aim::kCommit, Which::kFirst, Fits::kRestartable, " after=1"},
    {"crash", Aim::kEndTxn, Which::kMiddle, Fits::kRestartable},
    {"crash", Aim::kEndTxn, Which::kFirst, Fits::kRestartable, " after=1"},
    {"overtake", Aim::kProduce, Which::kMiddle, Fits::kRestartable},
    {"evict", Aim::kCommit, Which::kMiddle, Fits::kInGroup},
    {"terminate", Aim::kFetch, Which::kMiddle, Fits::kRestartable, " for=1ms"},
    {"refuse", Aim::kProduce, Which::kMiddle, Fits::kRestartable},
    {"terminate", Aim::kProduce, Which::kMiddle, Fits::kRestartable},
    {"crash", Aim::kProduce, Which::kMiddle, Fits::kRestartable, " after=1"},
    {"ambush", Aim::kCommit, Which::kFirst, Fits::kTimedSink},
    {"crashes", Aim::kFetch, Which::kFirst, Fits::kSink},
    {"crashes", Aim::kFetch, Which::kFirst, Fits::kSink, " for=150ms"},
    {"terminations", Aim::kFetch, Which::kFirst, Fits::kSink},
    {"crash", Aim::kCommit, Which::kFirst, Fits::kSink},
    {"crash", Aim::kCommit, Which::kMiddle, Fits::kSink, " after=1"},
    {"crash", Aim::kFetch, Which::kMiddle, Fits::kSink},
    {"terminate", Aim::kCommit, Which::kMiddle, Fits::kSink},
    {"lose_response", Aim::kProduce, Which::kMiddle, Fits::kAlways},
    {"lose_leader", Aim::kProduce, Which::kMiddle, Fits::kAlways},
    {"evict", Aim::kFetch, Which::kFirst, Fits::kInGroup},
    {"lose_response", Aim::kEndTxn, Which::kMiddle, Fits::kAlways},
    {"lose_response", Aim::kCommit, Which::kMiddle, Fits::kAlways},
    {"move_leader", Aim::kProduce, Which::kMiddle, Fits::kAlways},
    {"move_leader", Aim::kCommit, Which::kFirst, Fits::kAlways},
    {"lose_response", Aim::kFetch, Which::kFirst, Fits::kAlways},
    {"lose_response", Aim::kJoin, Which::kFirst, Fits::kAlways},
};

bool forbids_duplicates(const RunSpec& spec) {
  for (const Expectation& one : spec.expectations)
    if (one.promise == Promise::kExactlyOnce) return true;
  return false;
}

// Without input in Kafka, a new process starts from the beginning, unless --feed sends it the rest.
bool is_restartable(const RunSpec& spec) {
  return !spec.calm->read.empty() || spec.has_feed || !forbids_duplicates(spec);
}

bool row_fits(const PlanRow& row, const RunSpec& spec) {
  const Behaviour& calm = *spec.calm;
  switch (row.fits) {
    case Fits::kRestartable:
      return is_restartable(spec);
    case Fits::kInGroup:
      return calm.requests.contains("join");
    case Fits::kHasWeakAcks:
      return calm.has_weak_acks;
    case Fits::kRetriesMatter:
      return calm.lacks_idempotence && forbids_duplicates(spec);
    case Fits::kSink:
      return spec.is_judged_outside() && !calm.read.empty();
    case Fits::kTimedSink:
      return spec.is_judged_outside() && !spec.inputs.empty() && calm.requests.contains("commit") &&
             calm.requests.contains("fetch") &&
             4 * calm.requests.at("commit") <= 3 * calm.requests.at("fetch");
    default:
      return true;
  }
}

/// The values of `on=` for an aim, with the numbers of their requests.
std::map<std::string, uint64_t> targets_of(Aim aim, const RunSpec& spec) {
  const std::string kind(aim_name(aim));
  const auto& requests = spec.calm->requests;
  std::map<std::string, uint64_t> all, promised;
  for (const auto& [target, count] : requests) {
    if (aim == Aim::kEndTxn || !target.starts_with(kind + ":")) continue;
    all[target] = count;
    const std::string name = target.substr(kind.size() + 1);
    if (aim == Aim::kProduce && spec.calm->ids.contains(name)) promised[target] = count;
    if (aim == Aim::kFetch && !spec.calm->written.contains(name)) promised[target] = count;
  }
  // A name that differs between the calm runs is not among the requests.
  if (all.empty() && requests.contains(kind)) all[kind] = requests.at(kind);
  return promised.empty() ? all : promised;
}

std::string line_of_row(const PlanRow& row, const std::string& target, uint64_t number) {
  return fmt::format("{} on={}#{}{}", row.effect, target, number, row.words);
}

// Returns an id that `own` has more often than `other`. A rebalance on a busy machine may repeat
// records even in a calm run.
std::optional<std::string> surplus_id(const IdCounts& own, const IdCounts& other, Promise promise) {
  for (const auto& [id, count] : own) {
    const uint64_t there = other.contains(id) ? other.at(id) : 0;
    if (count <= there || (promise == Promise::kAtLeastOnce && there == 1)) continue;
    return there == 0 ? id : fmt::format("{} ({} times instead of {})", id, count, there);
  }
  return std::nullopt;
}

void keep_common(std::map<std::string, uint64_t>& own,
                 const std::map<std::string, uint64_t>& other) {
  std::erase_if(own, [&](const auto& entry) { return !other.contains(entry.first); });
  for (auto& [name, count] : own) count = std::min(count, other.at(name));
}

std::string describe_agreement(const RunSpec& spec, const Behaviour& calm) {
  std::vector<std::string> reads, writes;
  for (const auto& [topic, count] : calm.read)
    if (!calm.written.contains(topic)) reads.push_back(count_of(count, "record") + " of " + topic);
  for (const auto& [topic, count] : calm.written)
    if (calm.ids.empty() || calm.ids.contains(topic))
      writes.push_back(count_of(count, "record") + " to " + topic);
  for (const Expectation& one : spec.expectations) {
    uint64_t rows = 0;
    if (!one.is_sink()) continue;
    for (const auto& [id, count] : calm.ids.at(one.topic)) rows += count;
    writes.push_back(count_of(rows, "row") + " to " + one.topic);
  }
  std::string deeds;
  if (!reads.empty()) deeds = "reads " + joined_up_to(3, reads);
  if (!writes.empty()) append_item(deeds, "writes " + joined_up_to(3, writes), " and ");
  if (spec.has_check) append_item(deeds, "passes --check", " and ");
  return deeds.empty() ? "Two calm runs agree."
                       : "Two calm runs agree: the application " + deeds + ".";
}

}  // namespace

Baseline compare_calm_runs(const RunSpec& spec, const Outcome& first, const Outcome& second) {
  Behaviour calm = first.behaviour;
  Behaviour other = second.behaviour;
  for (const Expectation& one : spec.expectations) {
    const auto of_first = surplus_id(calm.ids[one.topic], other.ids[one.topic], one.promise);
    const auto of_second = surplus_id(other.ids[one.topic], calm.ids[one.topic], one.promise);
    keep_common(calm.ids[one.topic], other.ids[one.topic]);
    if (!of_first && !of_second) continue;
    std::vector<std::string> lines{
        "Two calm runs disagree: the application writes other records to " + one.topic +
        " each time."};
    if (of_first) lines.push_back(fmt::format("Only the first:  {}", *of_first));
    if (of_second) lines.push_back(fmt::format("Only the second: {}", *of_second));
    if (one.id.empty())
      lines.push_back(
          fmt::format("Name the field that identifies a record, as in --id \"{}=value->>'FIELD'\".",
                      one.topic));
    else
      lines.emplace_back(
          "--id must not vary between runs. Where it is NULL, key and value are compared.");
    if (one.promise == Promise::kLatest && !spec.inputs.empty() && spec.inputs[0].keys.empty())
      lines.emplace_back(
          "Input without keys is spread over three partitions, so its order varies. "
          "Give it keys with --input-key.");
    lines.emplace_back(
        "Reset other state with --setup. Output that depends on timing needs `latest` or --check.");
    return {std::nullopt, std::move(lines)};
  }
  keep_common(calm.requests, other.requests);
  keep_common(calm.read, other.read);
  for (const std::string& topic : other.committed)
    if (std::ranges::count(calm.committed, topic) == 0) calm.committed.push_back(topic);
  calm.exits |= other.exits;
  return {calm, {describe_agreement(spec, calm)}};
}

Plan default_plan(const RunSpec& spec) {
  Plan plan;
  for (const PlanRow& row : kPlanRows) {
    if (!row_fits(row, spec)) continue;
    for (const auto& [target, count] : targets_of(row.aim, spec)) {
      const std::string line =
          line_of_row(row, target, row.which == Which::kFirst ? 1 : (count + 1) / 2);
      if (std::ranges::count(plan.faults, line) == 0) plan.faults.push_back(line);
    }
  }
  if (plan.faults.empty()) plan.faults.emplace_back("restart node=1");
  if (plan.faults.size() > kPlanRunsMax) {
    plan.remarks.push_back(
        fmt::format("The plan has the first {} of {} fitting faults. --seeds draws from all.",
                    kPlanRunsMax, plan.faults.size()));
    plan.faults.resize(kPlanRunsMax);
  }
  if (!is_restartable(spec))
    plan.remarks.emplace_back(
        "The application has no input in Kafka from which it could resume, so the plan leaves out "
        "crash, overtake, terminate and refuse. --fault runs them.");
  return plan;
}

std::vector<std::string> faults_of_seed(const RunSpec& spec, uint64_t seed) {
  CounterRandom random(seed);
  std::vector<std::string> choices;
  for (const PlanRow& row : kPlanRows)
    for (const auto& [target, count] : targets_of(row.aim, spec))
      // These use up the restarts of a run, or its input.
      if (row_fits(row, spec) && row.effect != "ambush" && row.effect != "crashes" &&
          row.effect != "terminations")
        choices.push_back(line_of_row(row, target, 1 + random.below(count * 3 / 4)));
  for (const Aim aim : {Aim::kProduce, Aim::kCommit})
    for (const auto& [target, count] : targets_of(aim, spec)) {
      constexpr std::string_view kOfBrokers[] = {"kill", "power_cut", "pause", "isolate"};
      const PlanRow row{kOfBrokers[random.below(4)], aim, Which::kFirst, Fits::kAlways, " for=2s"};
      choices.push_back(line_of_row(row, target, 1 + random.below(count * 3 / 4)));
    }
  if (choices.empty()) return default_plan(spec).faults;
  std::vector<std::string> faults;
  for (int64_t left = random.between(1, 4); left > 0; --left) {
    const std::string& line = choices[random.below(choices.size())];
    if (std::ranges::count(faults, line) == 0) faults.push_back(line);
  }
  return faults;
}

}  // namespace taffrail::sim::outside
