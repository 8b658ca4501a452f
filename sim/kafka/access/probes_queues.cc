// Requests about share groups and streams groups.
#include "base/internal_topics.h"
#include "protocol/messages/alter_configs.h"
#include "protocol/messages/alter_share_group_offsets.h"
#include "protocol/messages/delete_share_group_offsets.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"
#include "protocol/messages/share_group_describe.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/messages/streams_group_describe.h"
#include "protocol/messages/streams_group_heartbeat.h"
#include "sim/kafka/access/probes.h"

namespace taffrail::sim {
namespace needs {
namespace {

// A group has one type, so only rules for a prefix or for all groups name these. The share group
// with members cannot be reset, and the other one has none.
constexpr const char* kZoneShareGroups[] = {"zone-g-members", "zone-h-offsets"};
constexpr const char* kZoneStreamsGroup = "zone-g-streams";

template <class Request>
std::optional<typename Request::Response> ask_about(Prober& p, const Request& request,
                                                    const std::vector<AccessItem>& items) {
  return p.ask(request, p.version<Request>(), items);
}

void probe_share_heartbeat(Prober& p) {
  const std::string name = p.one_of(kZoneTopics);
  const std::string mark = p.zone.judge.new_mark();
  protocol::ShareGroupHeartbeatRequest request{kZoneShareGroups[0], "member-" + mark};
  request.subscribed_topic_names = {{name}};
  p.aim_at(kOffsetsTopic);
  Need to_open = topic(kRead, name);
  to_open.only_if_strict = true;
  ask_about(p, request,
            {{"", {group(kRead, request.group_id), topic(kDescribe, name), to_open}, mark}});
}

void probe_describe_share_groups(Prober& p) {
  const protocol::ShareGroupDescribeRequest request{p.some_of(kZoneShareGroups)};
  std::vector<AccessItem> items;
  for (const std::string& id : request.group_ids) {
    items.push_back({id, {group(kDescribe, id)}});
    for (const char* name : kZoneTopics)
      items.back().needs.push_back(topic(kDescribe, name, For::kNothing));
  }
  p.aim_at(kOffsetsTopic);
  const auto response = ask_about(p, request, items);
  if (!response) return;
  for (const auto& described : response->groups)
    for (const auto& member : described.members)
      for (const auto& assigned : member.assignment.topic_partitions)
        p.zone.judge.shown(p.call, {topic_right(kDescribe, assigned.topic_name)},
                           "an assignment of " + assigned.topic_name);
}

// The second fetch names no topic, so its session must not keep a right that was revoked.
void probe_share_session(Prober& p) {
  const std::string name = p.one_of(kZoneTopics);
  const std::string id = p.one_of(kZoneShareGroups);
  const std::vector<protocol::ShareTopic> topics{{p.zone.log.topic_id(name), {{0}}}};
  protocol::ShareFetchRequest request{id, "member-" + p.zone.judge.new_mark()};
  request.max_wait_ms = 100;
  request.min_bytes = request.max_records = 1;
  request.topics = topics;
  p.aim_at(name);
  protocol::ShareAcknowledgeRequest end{id, request.member_id, protocol::kCloseShareSession};
  for (; request.share_session_epoch < 2; ++request.share_session_epoch, request.topics.clear()) {
    const For topic_needed = request.topics.empty() ? For::kNothing : For::kSuccess;
    const auto response =
        ask_about(p, request, {{"", {group(kRead, id), topic(kRead, name, topic_needed)}}});
    if (!response || response->error_code != ErrorCode::kNone) return;
    for (const auto& answered : response->responses)
      for (const auto& partition : answered.partitions)
        if (partition.records.size_bytes() > 0)
          p.zone.judge.shown(p.call, {topic_right(kRead, name)}, "a record of " + name);
  }
  end.topics = topics;
  end.topics[0].partitions[0].acknowledgement_batches = {
      {Offset(0), Offset(0), {protocol::AcknowledgeType::kAccept}}};
  ask_about(p, end, {{"", {group(kRead, id), topic(kRead, name, For::kSuccess)}}});
}

void probe_describe_share_offsets(Prober& p) {
  const std::string id = p.one_of(kZoneShareGroups);
  protocol::DescribeShareGroupOffsetsRequest request{{{id}}, p.one_in(2)};
  std::vector<AccessItem> items;
  if (p.one_in(2)) {
    items.push_back({"", {group(kDescribe, id)}});
  } else {
    request.groups[0].topics.emplace();
    for (const std::string& name : p.some_of(kZoneTopics)) {
      request.groups[0].topics->push_back({name, {0}});
      items.push_back({name, {group(kDescribe, id), topic(kDescribe, name, For::kSuccess)}});
    }
  }
  p.aim_at(kOffsetsTopic);
  const auto response = ask_about(p, request, items);
  if (!response) return;
  for (const auto& described : response->groups)
    for (const auto& listed : described.topics)
      if (!listed.topic_id.is_zero())
        p.zone.judge.shown(p.call, {topic_right(kDescribe, listed.topic_name)},
                           "the offsets of " + listed.topic_name);
}

void probe_alter_share_offsets(Prober& p) {
  protocol::AlterShareGroupOffsetsRequest request{kZoneShareGroups[1]};
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name, {{0}}});
    items.push_back({name, {group(kRead, request.group_id), topic(kRead, name, For::kSuccess)}});
  }
  p.aim_at(kOffsetsTopic);
  ask_about(p, request, items);
}

void probe_delete_share_offsets(Prober& p) {
  protocol::DeleteShareGroupOffsetsRequest request{kZoneShareGroups[1]};
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name});
    items.push_back({name, {group(kDelete, request.group_id), topic(kRead, name, For::kSuccess)}});
  }
  p.aim_at(kOffsetsTopic);
  ask_about(p, request, items);
}

void probe_copied_topics(Prober& p) {
  const std::string id = p.one_of(kZoneGroups);
  std::vector<Need> all{group(kAlterConfigs, id)};
  std::string listed;
  for (const char* name : {kZoneTopics[1], p.one_of(kZoneTopics)}) {
    listed += std::string(listed.empty() ? "" : ",") + name;
    all.push_back(topic(kRead, name));
  }
  protocol::AlterConfigsRequest request;
  request.resources.push_back({protocol::ConfigResourceType::kGroup,
                               id,
                               {{"errors.deadletterqueue.copy.record.enable", "true"},
                                {"taffrail.share.copy.topics", listed}}});
  request.validate_only = true;
  p.ask(request, all);
}

// A group keeps its first topology, so all members send the same one.
void probe_streams_heartbeat(Prober& p) {
  const std::string mark = p.zone.judge.new_mark();
  protocol::StreamsGroupHeartbeatRequest request{kZoneStreamsGroup, "member-" + mark};
  request.rebalance_timeout_ms = 1'000;
  request.process_id = "process";
  request.topology.emplace(decltype(request)::Topology{}).subtopologies = {
      {"0", {kZoneTopics[0], kZoneTopics[1]}}};
  request.active_tasks = request.standby_tasks = request.warmup_tasks.emplace();
  p.aim_at(kOffsetsTopic);
  ask_about(p, request,
            {{"",
              {group(kRead, request.group_id), topic(kDescribe, kZoneTopics[0]),
               topic(kDescribe, kZoneTopics[1])},
              mark}});
}

void probe_describe_streams_group(Prober& p) {
  p.aim_at(kOffsetsTopic);
  ask_about(p, protocol::StreamsGroupDescribeRequest{{kZoneStreamsGroup}},
            {{"",
              {group(kDescribe, kZoneStreamsGroup), topic(kDescribe, kZoneTopics[0], For::kSuccess),
               topic(kDescribe, kZoneTopics[1], For::kSuccess)}}});
}

}  // namespace
}  // namespace needs

std::vector<AccessProbe> queue_probes() {
  using namespace needs;
  return {{{ApiKey::kShareGroupHeartbeat}, probe_share_heartbeat, 2},
          {{ApiKey::kShareGroupDescribe}, probe_describe_share_groups},
          {{ApiKey::kShareFetch, ApiKey::kShareAcknowledge}, probe_share_session, 2},
          {{ApiKey::kDescribeShareGroupOffsets}, probe_describe_share_offsets},
          {{ApiKey::kAlterShareGroupOffsets}, probe_alter_share_offsets},
          {{ApiKey::kDeleteShareGroupOffsets}, probe_delete_share_offsets},
          {{ApiKey::kAlterConfigs}, probe_copied_topics, 3},
          {{ApiKey::kStreamsGroupHeartbeat}, probe_streams_heartbeat},
          {{ApiKey::kStreamsGroupDescribe}, probe_describe_streams_group}};
}

}  // namespace taffrail::sim
