// One run, live or replayed. It depends only on its RunSpec and on the entries that it is given.
#pragma once

#include "sim/kafka/outside/director.h"
#include "sim/kafka/outside/journal.h"

namespace taffrail::sim::outside {

struct Comparison;

class JournalledRun {
 public:
  /// Runs the world until the cluster is ready. `spec` has passed check_spec().
  JournalledRun(RunSpec spec, const RunOptions& options);
  ~JournalledRun();

  Stage& stage() { return stage_; }
  const Stage& stage() const { return stage_; }
  const Faults& faults() const { return faults_; }
  const Director& director() const { return director_; }
  /// The times of entries count from this moment.
  Instant origin() const { return origin_; }

  /// Runs the world to the entry's time, and lets the entry act. Only kArm has a result, which is
  /// that of LiveRun::arm().
  Result<uint32_t> apply(const JournalEntry& entry);
  /// It does not run the world. Call it once.
  Outcome judge();

 private:
  // verdict.cc
  void judge_test(Outcome& outcome);
  void judge_calm_run(const std::vector<Comparison>& comparisons, Outcome& outcome) const;

  Stage stage_;
  Processes processes_{stage_};
  Traffic traffic_{stage_};
  Bridge bridge_{stage_, processes_, traffic_};
  Faults faults_{stage_, processes_, traffic_, bridge_};
  Director director_{stage_, processes_, traffic_, bridge_, faults_};
  Instant origin_;
};

}  // namespace taffrail::sim::outside
