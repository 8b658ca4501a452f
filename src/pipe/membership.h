// A pipe's place in its group, and the transactional id that follows from it.
//
// Every input partition has a transactional id, and a pipe uses the id of its lowest partition.
// When partitions are assigned, the new owner aborts the open transactions of their ids. A dead
// pipe's id belongs to some partition, so its transaction ends at the next rebalance instead of at
// its timeout. Safety does not depend on this (see pipe.h).
#pragma once

#include <deque>

#include "client/consumer/group_member.h"
#include "pipe/options.h"

namespace taffrail::pipe {

/// What all transactional ids of a group begin with.
std::string transactional_id_prefix(const std::string& group);

/// For one fiber at a time. Call close() before it is destroyed.
class Membership final : private client::GroupObserver {
 public:
  /// The arguments outlive the object.
  Membership(client::Cluster& cluster, const Options& options);
  /// Leaves the group, so that the other pipes need not wait for the session's timeout.
  void close(Task& task);

  /// Joins if that is necessary, and returns whether it did. The partitions may then have had other
  /// owners meanwhile. Errors: as GroupMember::poll().
  Result<bool> stay_joined(Task& task);
  bool must_join() const { return member_.must_join(); }
  /// Makes the next stay_joined() join.
  void rejoin();
  /// Why stay_joined() has not returned yet; empty if it is not waiting.
  std::string trouble() const;

  /// The member id and the generation with which `partitions` were assigned.
  const client::GroupPlace& place() const { return place_; }
  const std::vector<int32_t>& partitions() const { return partitions_; }  ///< Sorted.
  /// Waits until this object will no longer abort a transaction of the id. There must be a
  /// partition. Errors: kTimedOut, kCancelled.
  Result<std::string> transactional_id(Task& task);

 private:
  void on_assigned(const client::GroupPlace& place,
                   const std::vector<client::TopicPartition>& partitions) override;
  std::string id_of(int32_t partition) const;
  void run_aborts(Task& task);
  Result<> abort_if_open(Task& task, const std::string& id);

  client::Cluster& cluster_;
  Runtime& runtime_;
  const Options& options_;
  client::GroupMember member_;
  client::GroupPlace place_;
  std::vector<int32_t> partitions_;
  uint64_t assignments_ = 0;
  bool is_assigned_anew_ = false;
  bool has_other_topic_ = false;  ///< In the last assignment.
  bool is_joining_ = false;
  std::deque<int32_t> to_abort_;  ///< The partitions whose ids have not been checked yet.
  WaitQueue changed_;
  Scope scope_;
};

}  // namespace taffrail::pipe
