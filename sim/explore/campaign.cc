#include "sim/explore/campaign.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

namespace taffrail::sim {
namespace {

using Json = nlohmann::ordered_json;

// What a violation quotes may be anything; JSON has to be UTF-8.
std::string one_line(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace

RunSummary RunSummary::of(const Trial& trial, const RunResult& report) {
  RunSummary run;
  run.seed = trial.seed();
  run.replay = trial.replay_command();
  run.violation = line_of(report.violation);
  if (report.violation) run.signature = report.violation->invariant;
  run.hash = report.hash.text();
  run.events = report.events;
  run.simulated = report.simulated;
  run.sent = report.sent;
  run.acked = report.acked;
  run.reached = report.reached;
  return run;
}

RunSummary RunSummary::failed(const Trial& trial, std::string signature, std::string violation) {
  RunSummary run;
  run.seed = trial.seed();
  run.replay = trial.replay_command();
  run.signature = std::move(signature);
  run.violation = std::move(violation);
  return run;
}

std::string RunSummary::print() const {
  return one_line({{"seed", seed},
                   {"violation", violation},
                   {"signature", signature},
                   {"replay", replay},
                   {"hash", hash},
                   {"events", events},
                   {"simulated_ns", simulated.ns},
                   {"sent", sent},
                   {"acknowledged", acked},
                   {"reached", reached}}) +
         "\n";
}

std::optional<RunSummary> RunSummary::parse(std::string_view line) {
  if (!line.starts_with("{\"seed\":")) return std::nullopt;
  const Json json = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (json.is_discarded() || !json.contains("reached")) return std::nullopt;
  RunSummary run;
  json["seed"].get_to(run.seed);
  json["violation"].get_to(run.violation);
  json["signature"].get_to(run.signature);
  json["replay"].get_to(run.replay);
  json["hash"].get_to(run.hash);
  json["events"].get_to(run.events);
  json["simulated_ns"].get_to(run.simulated.ns);
  json["sent"].get_to(run.sent);
  json["acknowledged"].get_to(run.acked);
  json["reached"].get_to(run.reached);
  return run;
}

void Campaign::add(RunSummary run) {
  ++sums_.seeds;
  sums_.events += run.events;
  sums_.simulated = sums_.simulated + run.simulated;
  for (const auto& [what, count] : run.reached) runs_with_[what] += count > 0 ? 1 : 0;
  if (run.sent > 0) acked_.push_back(run.acked * 1000 / run.sent);
  if (run.violation.empty()) return;
  ++sums_.failed;
  ++sums_.signatures[run.signature];
  failures_.push_back(std::move(run));
}

CampaignReport Campaign::report() const {
  CampaignReport total = sums_;
  std::vector<uint64_t> acked = acked_;
  std::sort(acked.begin(), acked.end());
  if (!acked.empty()) total.acked_per_mille_median = acked[acked.size() / 2];
  for (const auto& [what, runs] : runs_with_)
    total.reached[what] = runs * 1000 / std::max<uint64_t>(total.seeds, 1);
  return total;
}

std::string Campaign::failures_as_json() const {
  Json all = Json::array();
  for (const RunSummary& run : failures_)
    all.push_back({{"seed", run.seed}, {"violation", run.violation}, {"replay", run.replay}});
  return one_line(all);
}

std::vector<std::string> CampaignReport::emptiness() const {
  std::vector<std::string> out;
  if (acked_per_mille_median < 500)
    out.push_back(fmt::format(
        "half of the runs had fewer than half of their operations acknowledged ({} of 1000)",
        acked_per_mille_median));
  // One variant of one theme may be all that reaches these.
  std::set<std::string_view> themed{"outsize batches compacted"};
  for (const FaultSyntax& row : fault_kinds())
    if (is_of_model(row.kind)) themed.insert(row.name);
  for (const auto& [what, per_mille] : reached) {
    const uint64_t least = themed.contains(what) ? 2 : 10;
    // Few runs qualify for the loss of a majority, so only a long campaign must reach it.
    const bool missed =
        what == "operator's word" ? seeds >= 1000 && per_mille < 1 : per_mille < least;
    if (missed) out.push_back(fmt::format("{} in only {} of 1000 runs", what, per_mille));
  }
  return out;
}

}  // namespace taffrail::sim
