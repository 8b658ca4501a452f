// The membership of a share consumer: heartbeats bring the assignment, and the metadata brings the
// leaders of the assigned partitions. Both run in fibers of their own, so that a slow coordinator
// or a partition without a leader delays no fetch.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/coordinator_link.h"
#include "client/share/session.h"

namespace taffrail::client {

class ShareMember {
 public:
  /// An assigned partition.
  struct Route {
    BrokerId leader = kNoBroker;  ///< kNoBroker while it or the topic's name is unknown.
    Instant resume_at;            ///< It is not fetched earlier.
    Backoff pause;
  };

  /// `cluster` and `changed` outlive it. `changed` is notified when the routes or the error change.
  ShareMember(Cluster& cluster, std::string group, std::vector<std::string> topics,
              WaitQueue& changed);
  /// Starts the heartbeats, unless they run.
  void join();
  /// Stays outside the group, and has routes to those of `partitions` whose topics the cluster has
  /// cached. It may be called again, but not after join().
  void stand_alone(const std::vector<TopicPartition>& partitions);
  /// Ends the heartbeats, and tells the coordinator.
  Result<> leave(Task& task, Instant deadline);
  void close(Task& task);

  const std::string& id() const { return id_; }
  std::map<ShareKey, Route>& routes() { return routes_; }
  /// The topic's name is known if the partition has ever had a leader in routes().
  TopicPartition name_of(const ShareKey& key) const;
  /// By the cached metadata, also for a partition that is no longer assigned; or kNoBroker.
  BrokerId leader_of(const ShareKey& key) const;
  /// Why the coordinator refused the latest heartbeat. Heartbeats go on, because a right may be
  /// granted and a full group may shrink.
  const std::optional<Error>& refusal() const { return refusal_; }

  /// Asks for the metadata again.
  void doubt_leaders();
  /// Follows a broker's hint, or else pauses the partition and asks for the metadata.
  void redirect(const ShareKey& key, const protocol::ShareLeader& hint);
  /// Short pauses between attempts, because a worker is idle until the next one.
  Backoff backoff() const;
  /// The time for a dial or a request for the metadata.
  Duration attempt_time() const;

 private:
  void run_heartbeats(Task& task);
  Result<Duration> beat(Task& task);
  void assign(const std::vector<protocol::AssignedTopic>& topics);
  void run_routing(Task& task);
  bool find_leaders();

  Cluster& cluster_;
  Runtime& runtime_;
  std::string group_;
  std::vector<std::string> topics_;
  WaitQueue& changed_;
  CoordinatorLink link_;
  std::string id_;
  int32_t epoch_ = 0;
  bool is_running_ = false;
  bool stands_alone_ = false;
  /// The next heartbeat names the topics, which makes the coordinator repeat the assignment.
  bool subscribes_ = true;
  std::optional<Error> refusal_;
  std::map<TopicId, std::string> names_;
  std::map<ShareKey, Route> routes_;
  bool doubts_ = false;
  WaitQueue doubt_;
  Scope scope_;
};

}  // namespace taffrail::client
