#include "sim/explore/campaign.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

namespace taffrail::sim {
namespace {

void add_failures(std::map<std::string, FailureGroup>& groups, const std::string& signature,
                  const FailureGroup& more) {
  FailureGroup& group = groups[signature];
  group.count += more.count;
  group.cheapest.insert(group.cheapest.end(), more.cheapest.begin(), more.cheapest.end());
  std::ranges::sort(group.cheapest);
  group.cheapest.resize(std::min(group.cheapest.size(), Campaign::kKeptOfASignature));
  // A signature that stays to the end was never dropped before, so its count is exact.
  if (groups.size() > Campaign::kSignaturesMax) groups.erase(std::prev(groups.end()));
}

}  // namespace

std::string CampaignSetup::flags() const {
  std::string text;
  for (const auto& [flag, value] : choices)
    text += value == 1 ? " " + flag : fmt::format(" {} {}", flag, value);
  if (!plant.empty()) text += " --plant " + plant;
  if (!scenarios.empty()) text += " " + scenarios;
  return text.empty() ? "no flags" : text.substr(1);
}

void Campaign::add(const RunSummary& run, const Model& model) {
  ++seeds;
  events += run.events;
  simulated_us += static_cast<uint64_t>(run.simulated.ns / 1000);
  if (run.sent > 0) ++acked[std::min(run.acked, run.sent) * 1000 / run.sent];
  for (const auto& [name, count] : run.reached) reached[name] += count > 0 ? 1 : 0;
  for (const auto& [name, count] : run.noted) ++noted[name];
  for (const auto& [pair, count] : run.struck) struck[pair] += count;
  if (run.violation.empty()) return;
  ++failed;
  const std::string scenario = model.draw(run.seed, setup.choices)->print();
  add_failures(signatures, run.signature,
               {1, {{run.events, run.seed, run.violation, run.replay, scenario}}});
}

void Campaign::add(const Campaign& other) {
  seeds += other.seeds;
  failed += other.failed;
  events += other.events;
  simulated_us += other.simulated_us;
  for (const auto& [share, runs] : other.acked) acked[share] += runs;
  for (const auto& [name, runs] : other.reached) reached[name] += runs;
  for (const auto& [name, runs] : other.noted) noted[name] += runs;
  for (const auto& [pair, count] : other.struck) struck[pair] += count;
  for (const auto& [signature, group] : other.signatures)
    add_failures(signatures, signature, group);
}

std::map<FailureClass, uint64_t> Campaign::failures_by_class(const Model& model) const {
  std::map<FailureClass, uint64_t> runs;
  uint64_t others = failed;
  for (const auto& [signature, group] : signatures) {
    runs[model.class_of(signature)] += group.count;
    others -= group.count;
  }
  if (others > 0) runs[FailureClass::kSafety] += others;
  return runs;
}

uint64_t Campaign::acked_per_mille_median() const {
  uint64_t all = 0;
  for (const auto& [share, runs] : acked) all += runs;
  uint64_t below = 0;
  for (const auto& [share, runs] : acked)
    if ((below += runs) > all / 2) return share;
  return 0;
}

std::vector<std::string> Campaign::missed_rates(
    const std::vector<DeclaredCounter>& counters) const {
  if (!setup.scenarios.empty()) return {};
  std::vector<std::string> missed;
  uint64_t sending = 0, served = 0;
  for (const auto& [share, runs] : acked) {
    sending += runs;
    served += share >= 500 ? runs : 0;
  }
  if (is_clearly_below(served, sending / 2))
    missed.push_back(fmt::format(
        "only {} of {} runs had at least half of their operations acknowledged", served, sending));
  for (const DeclaredCounter& counter : counters) {
    const uint64_t runs = reached.contains(counter.name) ? reached.at(counter.name) : 0;
    if (counter.one_in > 0 && is_clearly_below(runs, seeds / counter.one_in))
      missed.push_back(fmt::format("{} of {} runs reached \"{}\", but at least 1 in {} should",
                                   runs, seeds, counter.name, counter.one_in));
  }
  return missed;
}

std::vector<std::string> Campaign::undeclared(const std::vector<DeclaredCounter>& counters) const {
  std::vector<std::string> names;
  for (const auto& [name, runs] : reached)
    if (std::ranges::find(counters, name, &DeclaredCounter::name) == counters.end())
      names.push_back(name);
  return names;
}

std::vector<std::string> Campaign::never_noted() const {
  std::vector<std::string> names;
  for (const NoteKind* kind : NoteKind::all())
    if (std::string name(kind->name()); !noted.contains(name)) names.push_back(std::move(name));
  return names;
}

std::vector<std::string> Campaign::never_met() const {
  std::set<std::string> kinds, steps;
  for (const auto& [pair, count] : struck) {
    const size_t blank = std::min(pair.find(' '), pair.size());
    kinds.insert(pair.substr(0, blank));
    steps.insert(pair.substr(blank));
  }
  std::vector<std::string> pairs;
  for (const std::string& kind : kinds)
    for (const std::string& step : steps)
      if (const auto it = struck.find(kind + step); it == struck.end() || it->second == 0)
        pairs.push_back(kind + step);
  return pairs;
}

// By Chernoff's bound the chance of `seen` or fewer is at most exp(-(sqrt(expected) -
// sqrt(seen))^2). The roots have to differ by more than 4, that is expected > seen + 16 + 8
// sqrt(seen).
bool is_clearly_below(uint64_t seen, uint64_t expected) {
  if (expected <= seen + 16) return false;
  const uint64_t beyond = expected - seen - 16;
  return beyond > UINT32_MAX || beyond * beyond > 64 * seen;
}

}  // namespace taffrail::sim
