// The sum of many runs: what failed, and what was reached. Its size does not grow with the number
// of seeds, and it is the same in whatever order runs and other campaigns are added.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/explore/model.h"
#include "sim/explore/run_summary.h"
#include "sim/explore/shard.h"

namespace taffrail::sim {

/// All that decides which run a seed stands for. Only campaigns of one setup can be added up.
struct CampaignSetup {
  std::string build;  ///< The program and its version: "taffrail sim 0893c37d12ab".
  Choices choices;
  std::string plant;
  std::string scenarios = {};  ///< VariedModel::description(), if the seeds vary given scenarios.

  /// "--groups --plant R01", or "no flags".
  std::string flags() const;
  bool operator==(const CampaignSetup&) const = default;
};

struct KeptFailure {
  uint64_t events = 0;  ///< 0 if the process did not live to report them.
  uint64_t seed = 0;
  std::string violation;
  std::string replay;
  std::string scenario;        ///< The text of its file, which also runs on later builds.
  std::string signature = {};  ///< Only set outside a FailureGroup.
  auto operator<=>(const KeptFailure&) const = default;
};

/// The failures that have one signature.
struct FailureGroup {
  uint64_t count = 0;
  std::vector<KeptFailure> cheapest;  ///< By their number of events, then by seed.
};

struct Campaign {
  static constexpr size_t kKeptOfASignature = 5;
  /// The signatures after so many, in the order of the alphabet, are only counted in `failed`.
  static constexpr size_t kSignaturesMax = 100;

  CampaignSetup setup;
  std::vector<SeedShard> shards;  ///< The caller keeps these up to date.
  uint64_t seeds = 0;
  uint64_t failed = 0;
  uint64_t events = 0;
  uint64_t simulated_us = 0;
  /// The number of runs by the share of their operations that was acknowledged, in per mille.
  std::map<uint64_t, uint64_t> acked;
  std::map<std::string, uint64_t> reached;  ///< The number of runs that raised each counter.
  std::map<std::string, uint64_t> noted;    ///< The number of runs that made each kind of note.
  std::map<std::string, uint64_t> struck;   ///< The sums of RunSummary::struck.
  std::map<std::string, FailureGroup> signatures;

  /// Draws the scenario again from `model` if the run has failed.
  void add(const RunSummary& run, const Model& model);
  /// Adds the sums of `other`, but not its shards.
  void add(const Campaign& other);

  /// The failures of signatures that were not kept count as failures of safety.
  std::map<FailureClass, uint64_t> failures_by_class(const Model& model) const;
  uint64_t acked_per_mille_median() const;
  /// A sentence for each rate that the runs have missed by more than chance explains. Given
  /// scenarios have no rates.
  std::vector<std::string> missed_rates(const std::vector<DeclaredCounter>& counters) const;
  /// The counters that runs have reported although `counters` does not list them.
  std::vector<std::string> undeclared(const std::vector<DeclaredCounter>& counters) const;
  /// The kinds of notes in this program that no run has made.
  std::vector<std::string> never_noted() const;
  /// The pairs of a kind of fault and a step at which it has never struck: "kill at raft.vote".
  /// Only kinds that have waited for some step count, and only steps that some fault has waited
  /// for.
  std::vector<std::string> never_met() const;
};

/// Whether `seen` is too far below `expected` for chance. If independent runs really have the
/// expected rate, this is true less than once in eight million times.
bool is_clearly_below(uint64_t seen, uint64_t expected);

}  // namespace taffrail::sim
