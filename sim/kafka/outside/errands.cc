#include "sim/kafka/outside/errands.h"

#include "base/schema_id.h"
#include "client/admin/admin.h"
#include "client/coordinator_link.h"
#include "client/producer/producer.h"
#include "json/json.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "protocol/messages/streams_group_heartbeat.h"

namespace taffrail::sim::outside {
namespace {

constexpr Duration kErrandAttempt = 2_s;
constexpr int32_t kNamedTopicPartitions = 3;

client::ClusterOptions errand_options(const Stage& stage) {
  client::ClusterOptions options = stage.cluster.bootstrap();
  options.connection.connect_timeout = 300_ms;
  options.connection.request_timeout = kErrandAttempt;
  options.backoff_min = 10_ms;
  options.backoff_max = 200_ms;
  return options;
}

Result<> run_errand(Task& task, Stage& stage,
                    const std::function<Result<>(client::Cluster&, Instant deadline)>& attempt) {
  Result<> result;
  stage.await(task, 60_s, [&] {
    client::Cluster cluster(stage.runtime(), errand_options(stage));
    result = attempt(cluster, stage.runtime().now() + kErrandAttempt);
    cluster.close(task);
    return result || result.error().code == Errc::kInvalid;
  });
  return result;
}

template <class Heartbeat>
Result<protocol::ErrorCode> leave_by_heartbeat(Task& task, client::CoordinatorLink& link,
                                               const Member& member, bool is_dead, Instant until) {
  Heartbeat beat;
  beat.group_id = member.group;
  beat.member_id = member.id;
  beat.member_epoch = Heartbeat::kLeave;
  if constexpr (requires { beat.instance_id; }) {
    beat.instance_id = member.instance;
    // Its successor would be refused until the session has expired.
    if (is_dead && member.instance) beat.member_epoch = Heartbeat::kLeaveForAWhile;
  }
  return TRY(link.ask(task, beat, until)).error_code;
}

Result<protocol::ErrorCode> leave_as(Task& task, client::CoordinatorLink& link,
                                     const Member& member, bool is_dead, Instant until) {
  using namespace protocol;
  if (member.joined_by == ApiKey::kConsumerGroupHeartbeat)
    return leave_by_heartbeat<ConsumerGroupHeartbeatRequest>(task, link, member, is_dead, until);
  if (member.joined_by == ApiKey::kStreamsGroupHeartbeat)
    return leave_by_heartbeat<StreamsGroupHeartbeatRequest>(task, link, member, is_dead, until);
  if (member.joined_by == ApiKey::kShareGroupHeartbeat)
    return leave_by_heartbeat<ShareGroupHeartbeatRequest>(task, link, member, is_dead, until);
  const LeaveGroupRequest leave{.group_id = member.group,
                                .members = {{member.id, member.instance}}};
  const LeaveGroupResponse left = TRY(link.ask(task, leave, until));
  return left.members.empty() || left.error_code != ErrorCode::kNone ? left.error_code
                                                                     : left.members[0].error_code;
}

}  // namespace

Result<> prepare_coordinators(Task& task, Stage& stage) {
  return run_errand(task, stage, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
    using enum protocol::CoordinatorType;
    for (const auto type : {kGroup, kTransaction}) {
      const auto found = TRY(client::find_coordinator(task, cluster, "any", deadline, type));
      TRY(client::check_code(found.error, "the coordinators"));
    }
    return {};
  });
}

Result<> create_named_topics(Task& task, Stage& stage) {
  std::vector<std::string> topics = stage.spec.topics;
  for (const InputTopic& input : stage.spec.inputs) topics.push_back(input.topic);
  for (const Expectation& expected : stage.spec.expectations)
    if (!expected.is_sink()) topics.push_back(expected.topic);
  if (!stage.spec.dead_letters.empty()) topics.push_back(stage.spec.dead_letters);
  return run_errand(task, stage, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
    for (const std::string& topic : topics) {
      if (stage.find_topic(topic) == nullptr)
        TRY(client::Admin(cluster).create_topic(task, {topic, kNamedTopicPartitions}, deadline));
      const int32_t count = TRY(cluster.partition_count(task, topic, deadline));
      for (int32_t i = 0; i < count; ++i) TRY(cluster.leader(task, {topic, i}, deadline));
    }
    return {};
  });
}

Result<> register_schema(Task& task, Stage& stage, const InputTopic& input) {
  const http::Request request{.method = "POST",
                              .path = "/subjects/" + input.topic + "-value/versions",
                              .headers = {{"content-type", "application/json"}},
                              .body = input.schema};
  return run_errand(task, stage, [&](client::Cluster&, Instant deadline) -> Result<> {
    const http::Response response =
        TRY(stage.gateways.connect(stage.runtime(), 0)->send(task, request, deadline));
    if (response.status != 200)
      return fail(response.status < 500 ? Errc::kInvalid : Errc::kUnavailable, response.body);
    const json::Value reply = TRY(json::parse(response.body));
    stage.schema_ids[input.topic] = static_cast<int32_t>(*reply.find("id")->integer());
    return {};
  });
}

Result<> set_message_limit(Task& task, Stage& stage, const std::string& topic,
                           const std::optional<std::string>& value) {
  return run_errand(task, stage, [&](client::Cluster& cluster, Instant deadline) {
    return client::Admin(cluster).alter_topic(task, topic, {{"max.message.bytes", value}},
                                              deadline);
  });
}

// Only the producer retries, because another producer could store the records twice.
Result<OffsetMap> write_lines(Task& task, Stage& stage, const InputTopic& input, size_t begin,
                              size_t end, const std::function<int32_t(size_t line)>& partition_of) {
  client::Cluster cluster(stage.runtime(), errand_options(stage));
  client::Producer producer(cluster, {.request_timeout = kErrandAttempt});
  const auto write = [&]() -> Result<OffsetMap> {
    std::vector<client::Delivery> deliveries;
    for (size_t i = begin; i < end; ++i) {
      client::Record record{std::nullopt, ""};
      if (!input.schema.empty()) append_schema_id(*record.value, stage.schema_ids.at(input.topic));
      *record.value += input.lines[i];
      if (!input.keys.empty()) record.key = input.keys[i];
      stage.spend(Stage::Cost::kSent, record.value->size() + record.key.value_or("").size());
      const auto to = record.key ? std::nullopt : std::optional(partition_of(i));
      deliveries.push_back(TRY(producer.send(task, input.topic, to, std::move(record))));
    }
    OffsetMap ends;
    for (const client::Delivery& delivery : deliveries) {
      const Offset at = TRY(delivery.wait(task));
      ends[delivery.to()] = at + 1;
    }
    return ends;
  };
  const Result<OffsetMap> ends = write();
  producer.close(task);
  cluster.close(task);
  return ends;
}

std::set<std::string> evict_members(Task& task, Stage& stage, Traffic& traffic,
                                    const std::string& group, bool are_dead) {
  std::set<std::string> groups;
  for (const Member& member : std::vector(traffic.members)) {
    if (!group.empty() && member.group != group) continue;
    if (are_dead && member.instance && member.joined_by == protocol::ApiKey::kJoinGroup) continue;
    std::erase(traffic.members, member);
    // If this fails, the member's session expires instead.
    (void)run_errand(task, stage, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
      client::CoordinatorLink link(cluster, member.group);
      const Result<protocol::ErrorCode> code = leave_as(task, link, member, are_dead, deadline);
      link.close(task);
      if (!code || link.moved(*code)) return fail(Errc::kUnavailable);
      if (*code == protocol::ErrorCode::kNone) groups.insert(member.group);
      return {};
    });
  }
  return groups;
}

}  // namespace taffrail::sim::outside
