// The heartbeat of a streams group's member: what is refused, and what the member is told.
#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "group/streams/group.h"

namespace taffrail::group {

using protocol::ErrorCode;
using protocol::StreamsStatusCode;

namespace {

/// A process id is compared for each task, and every member is told the hosts of all others.
constexpr size_t kProcessIdBytesMax = 255;
constexpr size_t kEndpointHostBytesMax = 255;

/// How often a member reports its task offsets at most, while its tasks stay the same.
constexpr Duration kTaskOffsetInterval = 60_s;

// Kafka 4.4 refuses patterns too. No member can have a warm-up task, because none is assigned.
const char* unsupported_feature(const StreamsGroup::Request& request) {
  if (request.warmup_tasks && !request.warmup_tasks->empty())
    return "Streams groups do not support warm-up tasks.";
  if (request.topology)
    for (const protocol::StreamsSubtopology& part : request.topology->subtopologies)
      if (!part.source_topic_regex.empty())
        return "Streams groups do not support patterns for source topics.";
  return nullptr;
}

bool fits_a_member(const std::vector<protocol::StreamsTaskIds>& list) {
  int64_t tasks = 0;
  for (const protocol::StreamsTaskIds& ids : list) {
    if (ids.subtopology_id.size() > kSubtopologyIdBytesMax) return false;
    tasks += std::ssize(ids.partitions);
  }
  return tasks <= kStreamsTasksMax;
}

const char* invalid_offsets(const StreamsGroup::Request& request) {
  for (const auto* list : {&request.task_offsets, &request.task_end_offsets}) {
    if (!*list) continue;
    if (std::ssize(**list) > kStreamsTasksMax) return "The request has too many task offsets.";
    TaskSet seen;
    for (const protocol::StreamsTaskOffset& one : **list) {
      if (one.subtopology_id.size() > kSubtopologyIdBytesMax)
        return "The request names tasks that no topology can have.";
      if (!seen.insert({one.subtopology_id, one.partition}).second)
        return "A list of task offsets names a task twice.";
    }
  }
  return nullptr;
}

/// Sorts them by task, and drops their unknown tags, which may have any size.
void keep_offsets(const std::optional<std::vector<protocol::StreamsTaskOffset>>& sent,
                  std::vector<protocol::StreamsTaskOffset>& kept) {
  if (!sent) return;
  kept.clear();
  for (const auto& one : *sent) kept.push_back({one.subtopology_id, one.partition, one.offset});
  std::ranges::sort(kept, {},
                    [](const auto& one) { return std::tie(one.subtopology_id, one.partition); });
}

const char* invalid_field(const StreamsGroup::Request& request) {
  if (is_blank(request.member_id)) return "MemberId must not be empty.";
  if (request.member_id.size() > StreamsGroup::kMemberIdBytesMax) return "MemberId is too long.";
  if (request.process_id && request.process_id->size() > kProcessIdBytesMax)
    return "ProcessId is too long.";
  if (request.user_endpoint && request.user_endpoint->host.size() > kEndpointHostBytesMax)
    return "The host of UserEndpoint is too long.";
  if (is_blank(request.group_id)) return "GroupId must not be empty.";
  if (request.rack_id && is_blank(*request.rack_id)) return "RackId must not be empty.";
  if (request.instance_id && is_blank(*request.instance_id)) return "InstanceId must not be empty.";
  if (request.member_epoch < StreamsGroup::Request::kLeaveForAWhile)
    return "MemberEpoch must not be below -2.";
  if (request.member_epoch == StreamsGroup::Request::kLeaveForAWhile && !request.instance_id)
    return "Only a member with an InstanceId may leave with MemberEpoch -2.";
  const bool reports = request.active_tasks.has_value();
  if (request.standby_tasks.has_value() != reports || request.warmup_tasks.has_value() != reports)
    return "The three lists of tasks must all be set, or all be null.";
  if (reports && (!fits_a_member(*request.active_tasks) || !fits_a_member(*request.standby_tasks)))
    return "The request names tasks that no topology can have.";
  if (request.member_epoch != StreamsGroup::Request::kJoin)
    return request.topology ? "Only a member that joins may send a topology." : nullptr;
  if (request.rebalance_timeout_ms < 0) return "A member that joins must set RebalanceTimeoutMs.";
  if (!reports || !request.active_tasks->empty() || !request.standby_tasks->empty())
    return "A member that joins must send empty lists of tasks.";
  if (!request.topology) return "A member that joins must send its topology.";
  return request.topology->epoch < 0 ? "The topology's epoch must not be negative." : nullptr;
}

protocol::StreamsGroupTopologyValue stored_topology(const StreamsGroup::Request::Topology& sent) {
  protocol::StreamsGroupTopologyValue value{sent.epoch, sent.subtopologies, {}};
  sort_subtopologies(value.subtopologies);
  return value;
}

}  // namespace

StreamsBeatReply StreamsRefusal::reply() const {
  StreamsBeatReply out;
  out.error_code = code;
  out.error_message = message;
  return out;
}

std::optional<StreamsRefusal> StreamsGroup::check(const Request& request) {
  for (const auto fault_of : {unsupported_feature, invalid_field, invalid_offsets})
    if (const char* fault = fault_of(request)) return {{ErrorCode::kInvalidRequest, fault}};
  if (request.topology)
    if (auto fault = topology_fault(request.topology->subtopologies))
      return {{ErrorCode::kStreamsInvalidTopology, *std::move(fault)}};
  return std::nullopt;
}

std::optional<StreamsRefusal> StreamsGroup::check_instance(const Request& request) const {
  if (!request.instance_id) return std::nullopt;
  const std::string* holder = holder_of(request);
  if (holder != nullptr && *holder == request.member_id) return std::nullopt;
  if (request.member_epoch != Request::kJoin) {
    if (holder == nullptr)
      return {{ErrorCode::kUnknownMemberId, "No member of the group has this instance id."}};
    return {{ErrorCode::kFencedInstanceId,
             fmt::format("Member {} has taken over this instance id.", *holder)}};
  }
  // A member that has a place of its own cannot also take that of another.
  if (holder == nullptr || (is_away(*holder) && !state_.members.contains(request.member_id)))
    return std::nullopt;
  return {{ErrorCode::kUnreleasedInstanceId,
           fmt::format("Member {} still has this instance id.", *holder)}};
}

std::optional<StreamsRefusal> StreamsGroup::check_member(
    const Request& request, const std::optional<TaskRoles>& owned) const {
  const bool known = state_.members.contains(request.member_id);
  if (request.member_epoch == Request::kJoin) {
    if (known || holder_of(request) != nullptr || std::cmp_less(size(), configs().size_max))
      return std::nullopt;
    return {{ErrorCode::kGroupMaxSizeReached,
             fmt::format("The group has reached its limit of {} members (group.streams.max.size).",
                         configs().size_max)}};
  }
  if (!known || !state_.topology)
    return {{ErrorCode::kUnknownMemberId,
             fmt::format("{} is not a member of the group.", request.member_id)}};
  const Current& current = current_of(request.member_id);
  if (request.member_epoch < 0 || request.member_epoch == current.member_epoch) return std::nullopt;
  // A member that missed the response with its new epoch may go on, unless it has a task that it
  // should not have.
  if (request.member_epoch == current.previous_member_epoch && owned) {
    const TaskRoles assigned = roles_in(current);
    if (std::ranges::includes(assigned.active, owned->active) &&
        std::ranges::includes(assigned.standby, owned->standby))
      return std::nullopt;
  }
  return {{ErrorCode::kFencedMemberEpoch,
           fmt::format("The member's epoch is {}, not {}. It must give up its tasks and rejoin.",
                       current.member_epoch, request.member_epoch)}};
}

std::optional<StreamsRefusal> StreamsGroup::check_against_topology(
    const Request& request, const std::optional<TaskRoles>& owned) {
  if (!state_.topology) return std::nullopt;
  if (request.topology && request.topology->epoch >= state_.topology->epoch &&
      stored_topology(*request.topology) != *state_.topology)
    return {{ErrorCode::kInvalidRequest,
             "The topology differs from the group's, and topology updates are not supported."}};
  if (!owned || request.member_epoch < 0 || layout().obstacle) return std::nullopt;
  for (const TaskSet* tasks : {&owned->active, &owned->standby}) {
    for (const StreamsTask& task : *tasks) {
      const auto part = layout_->parts.find(task.subtopology);
      const bool fits = part != layout_->parts.end() && task.partition >= 0 &&
                        task.partition < part->second.tasks;
      // A topic may have been created again with fewer partitions since the task was assigned.
      if (fits || holders_.contains(task)) continue;
      return {{ErrorCode::kInvalidRequest,
               fmt::format("The topology has no task {}_{}.", task.subtopology, task.partition)}};
    }
  }
  return std::nullopt;
}

// The group's epoch covers all inputs of an assignment: members, topics and configs.
void StreamsGroup::update_member(const Beat& beat, const StreamsOptions& configs, Effects& out) {
  const Request& request = beat.request;
  const std::string& id = request.member_id;
  const bool joins = request.member_epoch == Request::kJoin;
  if (size() == 0) first_assignment_ = beat.now + configs.initial_rebalance_delay;
  // The shutdown is complete once no member runs, or static members could never start again.
  if (joins && stopped_by_ &&
      std::ranges::all_of(state_.members, [&](const auto& one) { return is_away(one.first); }))
    stopped_by_.reset();
  if (const std::string* holder = holder_of(request); holder != nullptr && *holder != id)
    replace(std::string(*holder), id, out);
  const bool is_new = !state_.members.contains(id);
  if (!state_.topology) emit(StreamsTopologyRecord{id_, stored_topology(*request.topology)}, out);
  Meta meta = meta_of(id);
  meta.client_id = beat.client_id;
  meta.client_host = beat.client_host;
  if (request.instance_id) meta.instance_id = request.instance_id;
  if (request.rack_id) meta.rack_id = request.rack_id;
  if (request.rebalance_timeout_ms >= 0) meta.rebalance_timeout_ms = request.rebalance_timeout_ms;
  if (request.topology) meta.topology_epoch = request.topology->epoch;
  if (request.process_id) meta.process_id = *request.process_id;
  if (request.user_endpoint || joins) meta.user_endpoint = request.user_endpoint;
  if (request.client_tags) meta.client_tags = *request.client_tags;
  const bool changed = is_new || meta != meta_of(id);
  // A static member may come back from another host without a new assignment.
  const auto inputs_of = [](const Meta& m) {
    return std::tie(m.topology_epoch, m.rack_id, m.client_tags, m.process_id);
  };
  const bool reassigns =
      is_new || (request.instance_id ? inputs_of(meta) != inputs_of(meta_of(id)) : changed);

  protocol::StreamsGroupMetadataValue value{.epoch = epoch()};
  value.metadata_hash = layout().metadata_hash;
  if (!layout().obstacle) value.validated_topology_epoch = state_.topology->epoch;
  value.last_assignment_configs.emplace().push_back(
      {"num.standby.replicas", std::to_string(configs.standby_replicas), {}});
  if (reassigns || value != state_.epoch) {
    ++value.epoch;
    emit(StreamsEpochRecord{id_, std::move(value)}, out);
  }
  if (changed) emit(StreamsMemberRecord{id_, id, std::move(meta)}, out);
  if (is_new) out.changes.push_back({Change::Kind::kJoined, id});
  Session& session = sessions_[id];
  session.ends = beat.now + configs.session_timeout;
  keep_offsets(request.task_offsets, session.task_offsets);
  keep_offsets(request.task_end_offsets, session.task_end_offsets);
}

// A response can be lost, or go to a late request on a dead connection. So an assignment is sent
// until the member confirms it, but only a few times: a member that has it already stays silent.
void StreamsGroup::tell_tasks(const std::string& member, bool news,
                              const std::optional<TaskRoles>& owned, StreamsBeatReply& reply) {
  constexpr int kSendsMax = 3;
  int& resends = sessions_.at(member).resends;
  if (!news && !owned && resends == 0) return;
  const TaskRoles assigned = roles_in(current_of(member));
  if (owned == assigned)
    resends = 0;
  else if (news || owned)
    resends = kSendsMax;
  if (!news && resends == 0) return;
  resends = std::max(resends - 1, 0);
  reply.active_tasks = task_list(assigned.active);
  reply.standby_tasks = task_list(assigned.standby);
  reply.warmup_tasks.emplace();
}

void StreamsGroup::tell_statuses(const std::string& member, std::string_view delay,
                                 StreamsBeatReply& reply) {
  std::vector<protocol::StreamsStatus>& statuses = reply.status.emplace();
  const int32_t own = meta_of(member).topology_epoch;
  if (own < state_.topology->epoch)
    statuses.push_back({StreamsStatusCode::kStaleTopology,
                        fmt::format("The member's topology has epoch {}, and the group's has {}.",
                                    own, state_.topology->epoch)});
  if (!delay.empty())
    statuses.push_back({StreamsStatusCode::kAssignmentDelayed,
                        fmt::format("The assignment is delayed by {}.", delay)});
  if (layout().obstacle) statuses.push_back(*layout().obstacle);
  // They are created with this member's rights, so it must have asked for them itself.
  if (own == state_.topology->epoch) reply.missing_topics = layout().missing;
  if (stopped_by_)
    statuses.push_back(
        {StreamsStatusCode::kShutdownApplication,
         fmt::format("Member {} has asked the whole application to shut down.", *stopped_by_)});
}

void StreamsGroup::heartbeat(const Beat& beat, Effects& out) {
  const Request& request = beat.request;
  const std::string& id = request.member_id;
  std::optional<TaskRoles> owned;
  if (request.active_tasks)
    owned = TaskRoles{tasks_in(*request.active_tasks), tasks_in(*request.standby_tasks)};
  std::optional<StreamsRefusal> refusal = check_instance(request);
  if (!refusal) refusal = check_member(request, owned);
  if (!refusal) refusal = check_against_topology(request, owned);
  if (refusal) return out.replies.push_back({beat.token, refusal->reply()});

  StreamsBeatReply reply;
  reply.member_id = id;
  const StreamsOptions set = configs();
  const bool leaves = request.member_epoch < 0;
  if (!leaves) update_member(beat, set, out);
  if (request.shutdown_application && !stopped_by_) stopped_by_ = id;
  if (leaves) {
    leave(beat, out);
    reply.member_epoch = request.member_epoch;
    return out.replies.push_back({beat.token, std::move(reply)});
  }
  const std::string_view delay = assign_if_due(beat, set, out);
  const bool changed = reconcile(id, owned, beat.now, out);
  reply.member_epoch = current_of(id).member_epoch;
  reply.heartbeat_interval_ms = static_cast<int32_t>(set.heartbeat_interval.ms());
  reply.task_offset_interval_ms = static_cast<int32_t>(kTaskOffsetInterval.ms());
  tell_tasks(id, changed || request.member_epoch == Request::kJoin, owned, reply);
  tell_statuses(id, delay, reply);
  const Endpoints& known = endpoints();
  reply.endpoint_information_epoch = known.epoch;
  if (known.epoch != request.endpoint_information_epoch)
    reply.partitions_by_user_endpoint = known.list;
  out.replies.push_back({beat.token, std::move(reply)});
}

}  // namespace taffrail::group
