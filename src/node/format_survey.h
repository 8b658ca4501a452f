// Finds out which formats the brokers can read, and raises the cluster's format level
// (kFormatVersion) to the highest one that all of them support.
//
// The question is a call between brokers. A release from before format levels answers that it has
// no such service, which means level 0 and does it no harm.
#pragma once

#include <map>

#include "consensus/driver/driver.h"
#include "controller/controller.h"
#include "net/peers.h"
#include "runtime/sync.h"

namespace taffrail {

class FormatSurvey {
 public:
  /// Starts to answer other brokers with `own`. Both references outlive the survey.
  FormatSurvey(Runtime& runtime, Peers& peers, FormatSupport own);

  /// Asks the other brokers while this one leads group 0. Returns once the cluster has this
  /// broker's own level, or when it is cancelled.
  void run(Task& task, Controller& controller, RaftDriver& driver);
  /// Waits until run() has returned, at most until `deadline`. Errors: kTimedOut, kCancelled.
  Result<> wait(Task& task, Instant deadline) { return finished_.wait(task, deadline); }
  /// Group 0 has applied an entry: the leader or the brokers may have changed.
  void on_applied() { changed_.notify_all(); }
  /// The last answer of each broker.
  const std::map<BrokerId, FormatSupport>& answers() const { return answers_; }

 private:
  Result<FormatSupport> ask(Task& task, BrokerId broker);
  /// Errors: a broker or the controller did not answer, or a broker has restarted meanwhile.
  Result<> try_to_raise(Task& task, Controller& controller, const Configuration& members);

  /// Tells the operator, once, of a broker that has held the level back for a while.
  void note_laggard(BrokerId broker, std::string_view why);

  Runtime& runtime_;
  Peers& peers_;
  const FormatSupport own_;
  std::map<BrokerId, FormatSupport> answers_;
  std::map<BrokerId, Instant> warn_at_;
  WaitQueue changed_;
  Event finished_;
};

}  // namespace taffrail
