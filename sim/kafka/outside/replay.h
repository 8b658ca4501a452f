// Repeats the cluster's side of a run from its journal, without the application.
#pragma once

#include "sim/explore/explain.h"
#include "sim/explore/model.h"
#include "sim/kafka/outside/spec.h"

namespace taffrail::sim::outside {

/// Whether a file that begins with these bytes is meant as a journal. 32 bytes are enough.
bool is_journal(std::string_view bytes);

struct Replay {
  /// It has a violation if the status is kBroken, kUnended or kBrokerBug, or if the replay has
  /// diverged.
  RunResult result;
  Outcome outcome;        ///< As in the live run. A test that was cut short has kNoVerdict.
  bool diverged = false;  ///< The replay has missed a hash of the journal.
  /// For the page. Its lines refer to the notes of RunOptions::recording.
  std::vector<ExplanationLine> explanation;
  /// For PageHead::from. The brokers' routine notes are kept only for some seconds from here.
  Instant page_from;
  std::string application;  ///< For PageHead::application. Only with RunOptions::recording.
};

/// A journal cannot be changed: faults() is empty, and with_faults() and simpler() return null.
/// print() describes the run for people, and cannot be parsed.
class JournalTrial : public Trial {
 public:
  /// run() returns the `result` of this.
  virtual Replay replay(const RunOptions& options) const = 0;
};

/// `path` is only for replay_command(). A journal that was cut short replays to its last whole
/// entry, and adds a sentence to `warnings`. Errors: kCorrupt with the position of the damage;
/// kUnsupported, with both builds, if RunSpec::build is not `build`.
Result<std::shared_ptr<const JournalTrial>> open_journal(std::string_view bytes,
                                                         std::string_view build, std::string path,
                                                         std::vector<std::string>& warnings);

}  // namespace taffrail::sim::outside
