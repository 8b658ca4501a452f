// Requests about groups and their offsets.
#include "base/internal_topics.h"
#include "protocol/messages/consumer_group_describe.h"
#include "protocol/messages/consumer_group_heartbeat.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/describe_groups.h"
#include "protocol/messages/find_coordinator.h"
#include "protocol/messages/heartbeat.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/leave_group.h"
#include "protocol/messages/list_groups.h"
#include "protocol/messages/offset_commit.h"
#include "protocol/messages/offset_delete.h"
#include "protocol/messages/offset_fetch.h"
#include "protocol/messages/sync_group.h"
#include "sim/kafka/access/probes.h"

namespace taffrail::sim {
namespace needs {
namespace {

using protocol::ConsumerGroupHeartbeatRequest;

std::string aim_at_group(Prober& p) {
  p.aim_at(kOffsetsTopic);
  return p.one_of(kZoneGroups);
}

void probe_find_coordinator(Prober& p) {
  protocol::FindCoordinatorRequest request;
  const int16_t version = p.version<protocol::FindCoordinatorRequest>();
  const bool of_group = version == 0 || p.one_in(2);
  if (!of_group) request.key_type = protocol::CoordinatorType::kTransaction;
  std::vector<std::string> keys = p.some_of(of_group ? kZoneGroups : kZoneTransactions);
  if (version < 4) keys.resize(1);
  if (version < 4) request.key = keys[0];
  if (version >= 4) request.coordinator_keys = keys;
  std::vector<AccessItem> items;
  for (const std::string& key : keys)
    items.push_back({key, {of_group ? group(kDescribe, key) : transactional_id(kDescribe, key)}});
  p.ask(request, version, items);
}

// The member does not exist, so a request that is allowed fails at once.
template <class Request>
void probe_classic_member(Prober& p) {
  Request request;
  request.group_id = aim_at_group(p);
  const int16_t version = p.version<Request>();
  request.member_id = "absent";
  if constexpr (requires { request.protocols; }) {
    request.session_timeout_ms = 1'000;
    request.protocol_type = "consumer";
    request.protocols.push_back({"range", Slice()});
  } else if constexpr (requires { request.protocol_name; }) {
    request.protocol_type = "consumer";
    request.protocol_name = "range";
  } else if constexpr (requires { request.members; }) {
    if (version >= 3) request.members.push_back({std::exchange(request.member_id, {})});
  }
  p.ask(request, version, {{"", {group(kRead, request.group_id)}}});
}

ConsumerGroupHeartbeatRequest joining_member(Prober& p, std::string group_id) {
  ConsumerGroupHeartbeatRequest request;
  request.group_id = std::move(group_id);
  request.member_id = "member-" + p.zone.judge.new_mark();
  request.rebalance_timeout_ms = 1'000;
  request.topic_partitions.emplace();
  return request;
}

void probe_subscription(Prober& p) {
  ConsumerGroupHeartbeatRequest request = joining_member(p, kZoneGroups[1]);
  const std::string name = p.one_of(kZoneTopics);
  request.subscribed_topic_names = {{name}};
  p.aim_at(kOffsetsTopic);
  p.ask(request, {group(kRead, request.group_id), topic(kDescribe, name)});
}

// The member is alone in a new group, so only its own rights can have resolved its pattern.
void probe_pattern(Prober& p) {
  ConsumerGroupHeartbeatRequest request = joining_member(p, "");
  request.group_id = kZoneGroups[0] + request.member_id;
  request.subscribed_topic_regex = "zone-[ab]";
  p.aim_at(kOffsetsTopic);
  std::optional<LogIndex> joined_at;
  for (int beats = 0; beats < 3; ++beats) {
    const auto response = p.ask(request, {group(kRead, request.group_id)}, 1);
    if (!response || response->error_code != ErrorCode::kNone) return;
    AccessCall whole = p.call;
    whole.window.first = joined_at.emplace(joined_at.value_or(p.call.window.first));
    if (response->assignment && !response->assignment->topic_partitions.empty()) {
      for (const auto& assigned : response->assignment->topic_partitions) {
        const std::string name = p.zone.log.topic_name(assigned.topic_id);
        p.zone.judge.shown(whole, {topic_right(kDescribe, name)}, "an assignment of " + name);
      }
      ++p.zone.reached["patterns resolved"];
      return;
    }
    request.member_epoch = response->member_epoch;
    p.pause(10_ms);
  }
}

void probe_offset_commit(Prober& p) {
  protocol::OffsetCommitRequest request;
  request.group_id = aim_at_group(p);
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    items.push_back(
        {name, {group(kRead, request.group_id), topic(kRead, name)}, p.zone.judge.new_mark()});
    request.topics.push_back(
        {name, p.zone.log.topic_id(name), {{.committed_metadata = items.back().mark}}});
  }
  p.ask(request, p.version<protocol::OffsetCommitRequest>(), items);
}

void judge_offsets(Prober& p, const auto& topics) {
  for (const auto& listed : topics) {
    std::string name = listed.name;
    if constexpr (requires { listed.topic_id; })
      if (name.empty()) name = p.zone.log.topic_name(listed.topic_id);
    for (const auto& partition : listed.partitions)
      if (partition.committed_offset != kNoOffset && partition.error_code == ErrorCode::kNone)
        p.zone.judge.shown(p.call, {topic_right(kDescribe, name)}, "an offset of " + name);
  }
}

void probe_offset_fetch(Prober& p) {
  protocol::OffsetFetchRequest request;
  const std::string id = aim_at_group(p);
  const int16_t version = p.version<protocol::OffsetFetchRequest>();
  const bool all = version >= 2 && p.one_in(2);
  if (version >= 8) request.groups.emplace_back().group_id = id;
  if (version < 8) request.group_id = id;
  if (all && version >= 8) request.groups[0].topics.reset();
  if (all && version < 8) request.topics.reset();
  std::vector<AccessItem> items;
  if (all) items.push_back({"", {group(kDescribe, id)}});
  for (const std::string& name : all ? std::vector<std::string>() : p.some_of(kZoneTopics)) {
    if (version >= 8) request.groups[0].topics->push_back({name, p.zone.log.topic_id(name), {0}});
    if (version < 8) request.topics->push_back({name, {0}});
    items.push_back({name, {group(kDescribe, id), topic(kDescribe, name, For::kSuccess)}});
  }
  const auto response = p.ask(request, version, items);
  if (!response) return;
  judge_offsets(p, response->topics);
  for (const auto& answered : response->groups) judge_offsets(p, answered.topics);
}

void probe_offset_delete(Prober& p) {
  protocol::OffsetDeleteRequest request;
  request.group_id = aim_at_group(p);
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name, {{0}}});
    items.push_back({name, {group(kDelete, request.group_id), topic(kRead, name, For::kSuccess)}});
  }
  p.ask(request, 0, items);
}

std::vector<AccessItem> add_groups(Prober& p, Operation operation, std::vector<std::string>& ids) {
  p.aim_at(kOffsetsTopic);
  ids = p.some_of(kZoneGroups);
  std::vector<AccessItem> items;
  for (const std::string& id : ids) items.push_back({id, {group(operation, id)}});
  return items;
}

void probe_describe_groups(Prober& p) {
  protocol::DescribeGroupsRequest request;
  const std::vector<AccessItem> items = add_groups(p, kDescribe, request.groups);
  p.ask(request, p.version<protocol::DescribeGroupsRequest>(), items);
}

void probe_delete_groups(Prober& p) {
  protocol::DeleteGroupsRequest request;
  const std::vector<AccessItem> items = add_groups(p, kDelete, request.groups_names);
  p.ask(request, p.version<protocol::DeleteGroupsRequest>(), items);
}

void probe_describe_consumers(Prober& p) {
  protocol::ConsumerGroupDescribeRequest request;
  std::vector<AccessItem> items = add_groups(p, kDescribe, request.group_ids);
  for (AccessItem& item : items)
    for (const char* name : kZoneTopics)
      item.needs.push_back(topic(kDescribe, name, For::kNothing));
  const auto response = p.ask(request, p.version<protocol::ConsumerGroupDescribeRequest>(), items);
  if (!response) return;
  for (const auto& described : response->groups)
    for (const auto& member : described.members)
      for (const auto& assigned : member.target_assignment.topic_partitions)
        p.zone.judge.shown(p.call, {topic_right(kDescribe, assigned.topic_name)},
                           "an assignment of " + assigned.topic_name);
}

void probe_list_groups(Prober& p) {
  p.aim_at(kOffsetsTopic);
  const auto response = p.ask(protocol::ListGroupsRequest(), {});
  if (!response) return;
  for (const auto& listed : response->groups)
    p.zone.judge.shown(
        p.call, {cluster_right(kDescribe), {kDescribe, ResourceType::kGroup, listed.group_id}},
        "the group " + listed.group_id);
}

}  // namespace
}  // namespace needs

std::vector<AccessProbe> group_probes() {
  using namespace needs;
  return {{{ApiKey::kFindCoordinator}, probe_find_coordinator},
          {{ApiKey::kJoinGroup}, probe_classic_member<protocol::JoinGroupRequest>},
          {{ApiKey::kSyncGroup}, probe_classic_member<protocol::SyncGroupRequest>},
          {{ApiKey::kHeartbeat}, probe_classic_member<protocol::HeartbeatRequest>},
          {{ApiKey::kLeaveGroup}, probe_classic_member<protocol::LeaveGroupRequest>},
          {{ApiKey::kConsumerGroupHeartbeat}, probe_subscription, 2},
          {{ApiKey::kConsumerGroupHeartbeat}, probe_pattern, 3},
          {{ApiKey::kOffsetCommit}, probe_offset_commit, 3},
          {{ApiKey::kOffsetFetch}, probe_offset_fetch, 3},
          {{ApiKey::kOffsetDelete}, probe_offset_delete},
          {{ApiKey::kDescribeGroups}, probe_describe_groups},
          {{ApiKey::kDeleteGroups}, probe_delete_groups},
          {{ApiKey::kConsumerGroupDescribe}, probe_describe_consumers},
          {{ApiKey::kListGroups}, probe_list_groups}};
}

}  // namespace taffrail::sim
