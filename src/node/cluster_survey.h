// Asks group 0 how far the metadata is committed, what time the cluster has and which topics are
// deleted, and answers these questions for other brokers. Lives on shard 0.
//
//     any broker --"present"--> leader of group 0 --"clock"--> its voters
//     any broker --"deleted"--> the voters of group 0
//
// The leader confirms that it still leads after the question came (Raft thesis, 6.4).
#pragma once

#include <functional>
#include <optional>
#include <set>

#include "consensus/driver/driver.h"
#include "controller/controller.h"
#include "net/peers.h"
#include "runtime/sync.h"

namespace taffrail {

/// What a majority of clocks says. Both are the median if all have answered.
struct MajorityTime {
  WallTime reached;     ///< A majority shows this or more.
  WallTime not_passed;  ///< A majority shows this or less.
};
/// `clocks` are the answers of some of `witnesses` brokers. Nothing if they are no majority.
std::optional<MajorityTime> majority_time(std::vector<WallTime> clocks, size_t witnesses);

class ClusterSurvey {
 public:
  /// Starts to answer other brokers. All references stay valid until stop() has returned, and this
  /// object lives until `peers` has stopped.
  ClusterSurvey(Runtime& runtime, Peers& peers, Controller& controller, RaftDriver& driver);
  void stop(Task& task);

  /// With `and_apply`, returns only once the controller has applied all that was committed before
  /// the call. Errors: kUnavailable, kNotLeader, kCancelled, and those of a call to a peer.
  Result<std::optional<MajorityTime>> ask(Task& task, bool and_apply);
  /// Gives those of `topics`, all of which this broker has known, whose deletion was committed
  /// before the call. It takes a majority of the voters, but no leader. A voter of an earlier
  /// release counts as knowing of no deletion. One whose log is in doubt, or whose disk was
  /// replaced, does not count. Errors: kUnavailable.
  Result<std::set<TopicId>> find_deleted(Task& task, const std::set<TopicId>& topics);
  /// Runs until the task is cancelled. Looks every `interval` whether this broker has a leader of
  /// the metadata. While it has none, asks the voters once a second about the topics that have a
  /// replica here, and calls `found` with those that any voter knows to be deleted.
  void watch_deletions(Task& task, Duration interval,
                       const std::function<void(const std::set<TopicId>&)>& found);
  void on_applied() { applied_.notify_all(); }

 private:
  struct Present {
    LogIndex commit;
    std::optional<MajorityTime> time;
  };
  Result<Present> ask_leader(Task& task, Instant deadline);
  Result<Present> find_present(Task& task);
  /// Calls `answer`, and keeps stop() waiting meanwhile.
  Result<Chain> serve(const std::function<Result<Chain>()>& answer);
  Result<Chain> serve_present(Task& task);
  Result<Chain> serve_deleted(Task& task, const Slice& question);
  Result<std::set<TopicId>> ask_deleted(Task& task, const ReplicaId& voter, const Slice& question,
                                        Instant deadline);
  /// `complete`: as find_deleted. Otherwise it gives what the voters that answer have applied.
  Result<std::set<TopicId>> poll_voters(Task& task, const std::set<TopicId>& topics, bool complete);
  std::set<TopicId> topics_here() const;
  std::set<BrokerId> witnesses(const RaftGroup& group) const;
  std::optional<MajorityTime> read_clocks(Task& task, const std::set<BrokerId>& brokers);

  Runtime& runtime_;
  Peers& peers_;
  Controller& controller_;
  RaftDriver& driver_;
  bool stopping_ = false;
  size_t serving_ = 0;  ///< Questions of other brokers that are being answered.
  WaitQueue served_;
  WaitQueue applied_;
};

}  // namespace taffrail
