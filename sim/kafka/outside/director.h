// Leads a run from its start to its end: the setup, the application with its restarts, and the
// check.
//
// Output is missing only if the application can no longer write it. While input is uncommitted that
// the calm runs have committed, the application is therefore started again instead of being judged.
// A slow machine can then make a run time out, but cannot make it break a promise.
#pragma once

#include "sim/kafka/outside/backlog.h"
#include "sim/kafka/outside/feeder.h"

namespace taffrail::sim::outside {

class Director {
 public:
  Director(Stage& stage, Processes& processes, Traffic& traffic, Bridge& bridge, Faults& faults);

  /// Whether the run has reached its first step that needs the real world.
  bool is_ready() const { return is_ready_; }
  uint64_t restarts() const { return restarts_; }
  std::string progress() const;
  /// The process of --check, once it has ended; otherwise null.
  const Child* check() const { return check_; }
  /// A sentence if the application reads none of the topics that its helpers write; else empty.
  std::string describe_unread_feed() const;
  /// All but the ids.
  Behaviour behaviour();

 private:
  void direct(Task& task);
  bool prepare(Task& task);
  void supervise(Task& task);
  void test(Task& task);
  void judge_sinks(Task& task);
  const Child* run_helper(Task& task, Program program, std::string_view flag);
  /// Waits until the application has exited or seems to be done, or the run is over.
  void watch(Task& task);
  bool seems_done(Duration quiet);
  /// The committed records in the topics of --expect.
  uint64_t promised_records();
  /// Whether the second calm run has as much output as the first.
  bool has_repeated_output();
  /// Whether a calm run has to wait for a rare commit: the application has committed before, or may
  /// hold output back until then, as Kafka Streams does.
  bool may_write_at_commit();
  bool lacks_output();
  /// Whether a calm run has less output than input, as a filter or unfinished work has.
  bool may_lack_output();
  void drain(Task& task);
  void await_disconnection(Task& task);
  void restart(Task& task);
  void reject_calm_exit();
  Ending timeout_ending();
  Backlog backlog() { return backlog_of(stage_, traffic_, processes_.application().id); }
  Conduct& conduct() { return traffic_.conduct[processes_.application().id]; }

  Stage& stage_;
  const RunSpec& spec_;
  Processes& processes_;
  Traffic& traffic_;
  Bridge& bridge_;
  Faults& faults_;
  Feeder feeder_;
  bool is_ready_ = false;
  const char* phase_ = "starting";
  Instant deadline_;
  uint64_t restarts_ = 0;
  const Child* check_ = nullptr;
  /// The requests before the last SIGTERM. No fault strikes the later ones.
  std::map<std::string, uint64_t> requests_;
  std::optional<uint64_t> compared_records_;  ///< The size of the output for `lacks_output_`.
  bool lacks_output_ = false;
  /// The size of the output when a calm run was last quiet with all its input committed.
  std::optional<uint64_t> records_at_rest_;
};

}  // namespace taffrail::sim::outside
