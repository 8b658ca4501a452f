// Many seeds: what each of them came to, what they reached together, and when they were empty.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/explore/model.h"

namespace taffrail::sim {

/// What a campaign keeps of one run. The processes that share a campaign exchange it as text.
struct RunSummary {
  uint64_t seed = 0;
  std::string replay;     ///< The command that runs it again.
  std::string violation;  ///< Empty if every oracle holds.
  std::string signature;  ///< "lost-write", "CHECK I-S2": what groups failures by their cause.
  std::string hash;
  uint64_t events = 0;
  Duration simulated{};
  uint64_t sent = 0;
  uint64_t acked = 0;
  /// How often things happened that a campaign has to reach (RunResult::reached).
  std::map<std::string, uint64_t> reached;

  static RunSummary of(const Trial& trial, const RunResult& report);
  /// The summary of a run that did not finish.
  static RunSummary failed(const Trial& trial, std::string signature, std::string violation);
  /// One line of JSON, and back; nothing if the line is none.
  std::string print() const;
  static std::optional<RunSummary> parse(std::string_view line);
};

struct CampaignReport {
  uint64_t seeds = 0;
  uint64_t failed = 0;
  uint64_t events = 0;
  Duration simulated{};
  uint64_t acked_per_mille_median = 0;  ///< How many operations of a run were acknowledged.
  /// Share of the runs, in per mille, in which it happened at least once.
  std::map<std::string, uint64_t> reached;
  std::map<std::string, uint64_t> signatures;  ///< What failures have in common, with how many.

  /// Why the campaign proves little although nothing failed; empty if it reached enough. Asked of
  /// campaigns of a hundred seeds and more.
  std::vector<std::string> emptiness() const;
};

class Campaign {
 public:
  void add(RunSummary run);
  CampaignReport report() const;
  /// By seed, in the order in which they were added.
  const std::vector<RunSummary>& failures() const { return failures_; }
  /// The failures as a JSON array: seed, violation, and the command that runs it again.
  std::string failures_as_json() const;

 private:
  CampaignReport sums_;
  std::map<std::string, uint64_t> runs_with_;
  std::vector<uint64_t> acked_;
  std::vector<RunSummary> failures_;
};

}  // namespace taffrail::sim
