// A streams group (KIP-1071), as its coordinator leads it. The members are the threads of a Kafka
// Streams application. They send its topology, and the coordinator gives them tasks.
//
// The three epochs and the states of a member are those of a consumer group (consumer/group.h), and
// so is the method: a decision changes the state at once by the records that it puts into Effects,
// and undo() takes them back. No member gets an active task before its previous owner has confirmed
// the revocation, and no process has two copies of a task (I-G9).
//
// A static member has an instance id. If it leaves with the epoch -2, its tasks stay with it until
// its session ends, and the next member that joins with that instance id takes its place.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/units.h"
#include "group/effects.h"
#include "group/options.h"
#include "group/streams/state.h"
#include "group/streams/tasks.h"
#include "group/streams/topology.h"
#include "group/topics.h"

namespace taffrail::group {

/// Why a heartbeat is refused.
struct StreamsRefusal {
  protocol::ErrorCode code;
  std::string message;
  /// The answer that says so.
  StreamsBeatReply reply() const;
};

class StreamsGroup {
 public:
  using Request = protocol::StreamsGroupHeartbeatRequest;

  struct Beat : Call {
    const Request& request;  ///< It has passed check().
    const std::string& client_id;
    const std::string& client_host;
  };
  /// The id is copied for each task of the member.
  static constexpr size_t kMemberIdBytesMax = 255;

  /// Refuses a request that is invalid whatever state its group is in.
  static std::optional<StreamsRefusal> check(const Request& request);

  /// `options` and `topics` outlive it. Every member of `stored` gets a fresh session.
  StreamsGroup(std::string id, const Options& options, const Topics& topics,
               const StreamsState& stored, Instant now);

  /// A refused heartbeat changes nothing.
  void heartbeat(const Beat& beat, Effects& out);
  /// Begins a group whose epochs continue from the generation of an empty classic group.
  void continue_from(int32_t generation, Effects& out);

  /// Whether a member of that epoch may commit offsets of these partitions (I-G3). A negative epoch
  /// stands for an administrator, who may commit while the group is empty.
  protocol::ErrorCode check_commit(int16_t version, int32_t epoch, const std::string& member,
                                   const std::vector<TopicPartition>& of,
                                   bool in_transaction) const;
  /// Whether it may fetch offsets. Anybody may who names no member and a negative epoch.
  protocol::ErrorCode check_fetch(const std::optional<std::string>& member, int32_t epoch) const;

  /// Removes the members whose session or revocation has timed out.
  void on_time(Instant now, WallTime wall, Effects& out);
  /// A heartbeat that writes no record does not bring it forward.
  Instant next_deadline() const;
  /// Reverts a decision by its `undo` records. Restored members get a fresh session.
  void undo(const std::vector<Record>& undo, Instant now);
  /// Removes all members after a restore.
  void evict_all(WallTime wall, Effects& out);
  /// Deletes the group.
  void remove(Effects& out);

  bool exists() const { return !state_.empty(); }
  size_t size() const { return state_.members.size(); }
  int32_t epoch() const { return state_.epoch ? state_.epoch->epoch : 1; }
  std::string_view state_name() const;
  protocol::StreamsGroupDescribeResponse::DescribedGroup describe();
  /// The source and repartition topics of the topology; none while the group has no members.
  std::set<std::string> subscribed_topics() const;

 private:
  using Meta = protocol::StreamsGroupMemberMetadataValue;
  using Current = protocol::StreamsGroupCurrentMemberAssignmentValue;
  using MemberState = Current::State;
  using EndpointList = std::vector<protocol::StreamsGroupHeartbeatResponse::EndpointPartitions>;

  /// What is known of a member here alone.
  struct Session {
    Instant ends;
    Instant revocation_ends = Instant::never();
    int resends = 0;  ///< How often its unconfirmed assignment is still to be sent.
    std::vector<protocol::StreamsTaskOffset> task_offsets = {};
    std::vector<protocol::StreamsTaskOffset> task_end_offsets = {};
  };
  /// The members that have a task, or are giving it up.
  struct Holders {
    std::set<std::string> active;
    std::set<std::string> standby;
  };
  struct Endpoints {
    int32_t epoch = 0;
    EndpointList list;
  };

  // streams/group.cc
  void emit(Record record, Effects& out);
  void apply(const Record& record);
  void hold(const std::string& member, const Current& current, bool held);
  void resume_sessions(Instant now, int resends);
  const Meta& meta_of(const std::string& member) const;
  const Current& current_of(const std::string& member) const;
  /// The member that has the request's instance id; null if there is none.
  const std::string* holder_of(const Request& request) const;
  bool is_away(const std::string& member) const {
    return current_of(member).member_epoch == Request::kLeaveForAWhile;
  }
  int32_t target_epoch() const {
    return state_.target_epoch ? state_.target_epoch->assignment_epoch : 1;
  }
  StreamsOptions configs() const { return topics_.streams_options(id_, options_.streams); }
  const TopologyLayout& layout();
  void remove_members(const std::vector<std::string>& ids, WallTime wall, Effects& out);
  void erase_member(const std::string& id, Effects& out);
  void leave(const Beat& beat, Effects& out);
  void replace(const std::string& old_id, const std::string& id, Effects& out);

  // streams/heartbeat.cc
  std::optional<StreamsRefusal> check_instance(const Request& request) const;
  std::optional<StreamsRefusal> check_member(const Request& request,
                                             const std::optional<TaskRoles>& owned) const;
  std::optional<StreamsRefusal> check_against_topology(const Request& request,
                                                       const std::optional<TaskRoles>& owned);
  void update_member(const Beat& beat, const StreamsOptions& configs, Effects& out);
  void tell_tasks(const std::string& member, bool news, const std::optional<TaskRoles>& owned,
                  StreamsBeatReply& reply);
  void tell_statuses(const std::string& member, std::string_view delay, StreamsBeatReply& reply);

  // streams/assignment.cc
  /// Returns the config that delays a due assignment, or an empty text.
  std::string_view assign_if_due(const Call& call, const StreamsOptions& configs, Effects& out);
  /// Returns whether the member's tasks have changed.
  bool reconcile(const std::string& member, const std::optional<TaskRoles>& owned, Instant now,
                 Effects& out);
  Current next_of(const std::string& member, const std::optional<TaskRoles>& owned) const;
  bool is_free_for(const std::string& member, const StreamsTask& task, bool as_active) const;

  // streams/views.cc
  const Endpoints& endpoints();

  std::string id_;
  const Options& options_;
  const Topics& topics_;
  StreamsState state_;
  // What follows from `state_` and the topics.
  std::map<StreamsTask, Holders> holders_;
  std::map<std::string, std::string> instances_;     ///< Member ids, by instance id.
  std::multimap<std::string, std::string> readers_;  ///< Subtopology ids, by input topic.
  std::optional<TopologyLayout> layout_;
  int64_t layout_version_ = 0;  ///< The version of the topics that `layout_` is for.
  std::optional<Endpoints> endpoints_;
  // What is known here alone.
  std::map<std::string, Session> sessions_;
  Instant first_assignment_;               ///< The end of the initial delay.
  std::optional<std::string> stopped_by_;  ///< The member that asked all to shut down.
};

}  // namespace taffrail::group
