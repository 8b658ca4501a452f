// A member of a consumer group by the newer protocol (KIP-848): heartbeats report the owned
// partitions and return the target. poll() reconciles them, revoking before it assigns.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "client/consumer/consumer.h"
#include "client/consumer/group_member.h"
#include "client/coordinator_link.h"
#include "protocol/messages/consumer_group_heartbeat.h"

namespace taffrail::client {

/// For one fiber at a time. What its names mean is as in GroupMember; `generation` of its place is
/// its epoch, 0 while it is no member. Sessions and heartbeats are as the coordinator has them.
class ConsumerMember {
 public:
  /// `cluster` and the observers outlive it.
  ConsumerMember(Cluster& cluster, GroupMemberOptions options, GroupObserver* observer = nullptr,
                 ClientObserver* reads = nullptr);
  /// close() first.
  ~ConsumerMember();

  /// Applies its assignment, then reads until `deadline`. Waits for a previous holder of its
  /// instance id to go. Errors: kFenced (another process has taken its instance id), kInvalid (the
  /// group rejects it), kRefused (until a heartbeat is accepted again), as Consumer::poll().
  Result<std::vector<Polled>> poll(Task& task, Instant deadline);
  /// Errors: kFenced (it is no member any more, or the partitions are somebody else's),
  /// kUnavailable, kTimedOut (unknown whether it was stored), as kafka_error().
  Result<> commit(Task& task, const std::map<TopicPartition, Offset>& offsets, Instant deadline);
  const std::set<TopicPartition>& owned() const { return owned_; }
  const GroupPlace& place() const { return place_; }
  Offset position(const TopicPartition& of) const { return consumer_.position(of); }
  /// Tells the coordinator: a static member that it will be back, another that it is gone. close()
  /// still follows.
  Result<> leave(Task& task, Instant deadline);
  void close(Task& task);

  /// Called before partitions are given up: the last moment to commit them.
  std::function<void(Task&)> before_giving_back;
  /// No heartbeats while set: a process that hangs.
  bool silent = false;
  /// The next answer to a heartbeat is lost on its way.
  bool deaf = false;

 private:
  using Request = protocol::ConsumerGroupHeartbeatRequest;

  void run_heartbeats(Task& task);
  Result<> beat(Task& task);
  Result<std::set<TopicPartition>> named(Task& task,
                                         const std::vector<protocol::AssignedTopic>& topics);
  std::vector<protocol::AssignedTopic> told() const;
  void drop_all();
  void end(Error why);
  Result<> take(Task& task);
  Result<> begin_reading(Task& task, const std::set<TopicPartition>& partitions, uint64_t given);

  Cluster& cluster_;
  Runtime& runtime_;
  GroupMemberOptions options_;
  GroupObserver none_;
  GroupObserver& observer_;
  CoordinatorLink link_;
  Consumer consumer_;
  GroupPlace place_;
  std::set<TopicPartition> owned_;
  /// An assignment not applied yet. Until it is, the member reports no owned partitions.
  std::optional<std::set<TopicPartition>> given_;
  uint64_t gifts_ = 0;  ///< How often something was given, or all was lost.
  std::map<TopicId, std::string> names_;
  Duration interval_;
  bool tell_ = true;   ///< What it owns, with the next heartbeat,
  bool full_ = true;   ///< and all the rest.
  bool lost_ = false;  ///< The member was removed and has lost its partitions.
  bool leaving_ = false;
  std::optional<Error> end_;      ///< The error that has ended the membership for good.
  std::optional<Error> refusal_;  ///< Set while the latest heartbeat was refused.
  bool beating_ = false;
  WaitQueue beat_;
  Scope scope_;
};

}  // namespace taffrail::client
