// A member of a consumer group: joins, takes the partitions that it is given, reads them from where
// the group has committed, and tells the coordinator that it is alive. Kafka's classic protocol,
// with the `range` assignor: all of a generation is given back before the next one is joined.
//
// The group's leader begins a rebalance when a topic has changed. With ResetTo::kEnd,
// beginnings.h decides where a partition without a committed offset is read from.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/consumer/beginnings.h"
#include "client/consumer/consumer.h"
#include "client/consumer/group_assignment.h"
#include "client/consumer/topic_watch.h"
#include "client/coordinator_link.h"
#include "client/metadata.h"
#include "protocol/errors.h"
#include "runtime/sync.h"

namespace taffrail::protocol {
struct ConsumerGroupHeartbeatRequest;
}

namespace taffrail::client {

struct GroupMemberOptions {
  std::string group;
  std::vector<std::string> topics;
  std::optional<std::string> instance = {};  ///< group.instance.id: a static member.
  Duration session_timeout = 10_s;
  Duration rebalance_timeout = 60_s;
  Duration heartbeat_interval = 3_s;
  /// For anything but a join, which takes as long as the others need.
  Duration request_timeout = 30_s;
  ConsumerOptions consumer = {};  ///< `reset` says where to begin without a commit.
  /// The coordinator's assignor that a member of the newer protocol asks for.
  std::optional<std::string> server_assignor = {};
};

/// The member's id and generation, as the coordinator knows them.
struct GroupPlace {
  std::string member;
  std::optional<std::string> instance;
  int32_t generation = -1;
};

/// Observes every coordinator request and response, for checkers. `asked` is what mark() gave when
/// the request was sent.
class GroupObserver {
 public:
  virtual ~GroupObserver() = default;
  virtual int64_t mark() { return 0; }
  virtual void on_joined(int64_t, const GroupPlace&, const std::string& leader) { (void)leader; }
  virtual void on_assigned(const GroupPlace&, const std::vector<TopicPartition>&) {}
  /// No code: no answer came, and it may have been stored or not.
  virtual void on_commit(int64_t, const GroupPlace&, const TopicPartition&, Offset,
                         std::optional<protocol::ErrorCode>) {}
  /// A heartbeat of the newer protocol, over its `link`th connection, and the epoch that it was
  /// told; no code: the answer was not heard.
  virtual void on_beat(int64_t, const protocol::ConsumerGroupHeartbeatRequest&, uint64_t link,
                       std::optional<protocol::ErrorCode>, int32_t epoch) {
    (void)link, (void)epoch;
  }
  /// What the group had committed; kNoOffset: nothing.
  virtual void on_committed(int64_t, const TopicPartition&, Offset) {}
};

/// For one fiber at a time.
class GroupMember {
 public:
  /// `cluster` and the observers outlive it.
  GroupMember(Cluster& cluster, GroupMemberOptions options, GroupObserver* observer = nullptr,
              ClientObserver* reads = nullptr);
  /// close() first.
  ~GroupMember();

  /// Joins if it is no member, or if its group begins anew, which takes as long as the slowest
  /// member; then reads until `deadline`, as Consumer::poll(). Coordinators that move or are away
  /// are waited out. Errors: kFenced (another process has its instance id), kInvalid (the group
  /// will not have it), as Consumer::poll().
  Result<std::vector<Polled>> poll(Task& task, Instant deadline);
  /// The first half of poll(), for a user that joins and reads at different times.
  Result<> stay_joined(Task& task);
  /// Whether it is known that the next stay_joined() has to join.
  bool must_join() const { return rejoin_; }
  /// The second half of poll(). It reads the owned partitions, and can be moved within them.
  Consumer& consumer() { return consumer_; }
  /// Replaces the topics, from the next join on. A topic that is added counts as newly created.
  void subscribe(std::vector<std::string> topics);
  /// Stores how far it has read. Errors: kFenced (it is no member of this generation any more: the
  /// partitions are somebody else's), kUnavailable, kTimedOut (unknown whether it was stored), as
  /// kafka_error().
  Result<> commit(Task& task, const std::map<TopicPartition, Offset>& offsets, Instant deadline);
  const std::set<TopicPartition>& owned() const { return owned_; }
  const GroupPlace& place() const { return place_; }
  /// Why its last try to become a member, and to learn where to read on, came to nothing; empty
  /// while it is one, and while it waits for an answer.
  const std::optional<Error>& trouble() const { return trouble_; }
  /// Where the next read of an owned partition begins; kNoOffset while that is not known.
  Offset position(const TopicPartition& of) const { return consumer_.position(of); }
  /// Leaves at once, so that the group need not wait for the session timeout. Still call close().
  Result<> leave(Task& task, Instant deadline);
  /// Ends its fibers and connections.
  void close(Task& task);

  /// Called before partitions are given back: the last moment to commit them.
  std::function<void(Task&)> before_giving_back;
  /// No heartbeats while set: a process that hangs.
  bool silent = false;

 private:
  bool resets_to_end() const { return options_.consumer.reset == ResetTo::kEnd; }
  Result<> join(Task& task);
  Result<bool> join_once(Task& task);
  Result<bool> take_assignment(Task& task, const std::map<std::string, Slice>& given);
  Result<std::map<std::string, Slice>> assign_all(Task& task,
                                                  const std::vector<GroupMemberView>& members,
                                                  const Beginnings& beginnings);
  /// Whether the coordinator confirms that the members have this assignment.
  bool is_in_force(Task& task, const std::map<std::string, Slice>& given);
  Result<> begin_reading(Task& task, const std::vector<TopicPartition>& partitions);
  void give_back(Task& task);
  void run_heartbeats(Task& task);

  Cluster& cluster_;
  Runtime& runtime_;
  GroupMemberOptions options_;
  GroupObserver none_;
  GroupObserver& observer_;
  CoordinatorLink link_;
  Consumer consumer_;
  TopicWatch assigned_;  ///< The topics that this member has assigned, while it leads.
  Beginnings beginnings_;
  GroupPlace place_;
  std::set<TopicPartition> owned_;
  std::optional<Error> trouble_;
  bool rejoin_ = true;  ///< Before the next read.
  bool joining_ = false;
  bool fenced_ = false;
  bool beating_ = false;
  WaitQueue beat_;
  Scope scope_;
};

}  // namespace taffrail::client
