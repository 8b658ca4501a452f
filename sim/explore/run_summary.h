// What a campaign keeps of one run. Its worker processes send this as a line of JSON.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "sim/explore/model.h"

namespace taffrail::sim {

/// Groups failures that probably have one cause: "lost-write", "liveness (no leader)".
std::string signature_of(const Violation& violation);

struct RunSummary {
  uint64_t seed = 0;
  std::string replay;     ///< The command that runs it again.
  std::string violation;  ///< Empty if every oracle holds.
  std::string signature;  ///< As signature_of(), or "CHECK I-S2", "crash" or "time".
  std::string hash;
  uint64_t events = 0;
  Duration simulated{};
  uint64_t sent = 0;
  uint64_t acked = 0;
  std::map<std::string, uint64_t> reached;  ///< RunResult::reached.
  std::map<std::string, uint64_t> noted;    ///< The kinds of notes that were made, and how often.
  /// How many of the faults that waited for a step have struck, by "kill at raft.vote".
  std::map<std::string, uint64_t> struck;

  static RunSummary of(const Trial& trial, const RunResult& result);
  /// The summary of a run that did not finish.
  static RunSummary failed(const Trial& trial, std::string signature, std::string violation);
  /// One line of JSON, and back. parse() returns nothing for any other line. With a model, the line
  /// has the field `class`, which is empty if the run has passed.
  std::string print(const Model* model = nullptr) const;
  static std::optional<RunSummary> parse(std::string_view line);
};

}  // namespace taffrail::sim
