#include "registry/topic.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/conditional_append.h"
#include "client/admin/admin.h"
#include "client/config_query.h"
#include "client/offset_query.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "protocol/messages/produce.h"
#include "record/builder.h"

namespace taffrail::registry {
namespace {

using protocol::ErrorCode;

/// The longest wait for one response. After it, another broker may lead.
constexpr Duration kResponseTimeout = 5_s;
constexpr ByteCount kFetchBytes = 4_MiB;
/// Enough for the largest schema, even if JSON needs six bytes for each of its bytes.
constexpr ByteCount kBatchBytesMax = 8_MiB;
constexpr int16_t kReplicasWanted = 3;

}  // namespace

Result<TopicLeader> TopicLeader::find(Task& task, client::Cluster& cluster,
                                      const std::string& topic, Instant deadline) {
  TopicLeader leader;
  leader.runtime_ = &cluster.runtime();
  leader.topic_ = topic;
  deadline = leader.limit(deadline);
  leader.view_ = TRY(cluster.leader(task, {topic, 0}, deadline));
  leader.partitions_ = cluster.find_topic(topic)->partitions.size();
  leader.connection_ = TRY(cluster.connect(task, leader.view_.broker, deadline));
  return leader;
}

Instant TopicLeader::limit(Instant deadline) const {
  return std::min(deadline, runtime_->now() + kResponseTimeout);
}

Result<Offset> TopicLeader::confirmed_end(Task& task, Instant deadline) const {
  return client::list_offset(task, *connection_, {topic_, 0}, view_.epoch,
                             protocol::ListOffsetsTimestamp::kLatest, false, limit(deadline));
}

Result<bool> TopicLeader::has_epoch_until(Task& task, int32_t epoch, Offset end,
                                          Instant deadline) const {
  protocol::OffsetForLeaderEpochRequest request;
  request.replica_id = kNoBroker;
  auto& topic = request.topics.emplace_back();
  topic.topic = topic_;
  topic.partitions.push_back({0, view_.epoch, epoch, {}});
  const auto response = TRY(connection_->call(task, request, limit(deadline)));
  if (response.topics.size() != 1 || response.topics[0].partitions.size() != 1)
    return client::mismatched_response("OffsetForLeaderEpoch");
  const auto& partition = response.topics[0].partitions[0];
  TRY(client::check_code(partition.error_code, "topic " + topic_));
  return partition.leader_epoch == epoch && partition.end_offset >= end;
}

Result<client::Page> TopicLeader::fetch(Task& task, Offset from, Duration wait,
                                        Instant deadline) const {
  client::FetchQuery query(
      {.max = kFetchBytes, .wait = wait, .min_bytes = 1, .committed_only = true});
  query.add({{topic_, 0}, view_.topic_id, view_.epoch, from, kFetchBytes});
  auto pages = query.pages(TRY(connection_->call(task, query.request(), limit(deadline))));
  client::Page page = TRY(std::move(pages.front()));
  if (page.state == client::Page::State::kThrottled) return client::throttled_error();
  if (page.start > from) return page;
  return client::in_range(std::move(page), {topic_, 0});
}

Result<TopicLeader::Settings> TopicLeader::settings(Task& task, Instant deadline) const {
  client::ConfigQuery query(protocol::ConfigResourceType::kTopic);
  const auto response = TRY(connection_->call(task, query.add(topic_).request(), limit(deadline)));
  const client::Configs configs = TRY(query.only(response));
  Settings settings;
  settings.least_id = response.first_schema_id;
  if (const auto& limits = response.schema_limits; limits.size() >= 3)
    settings.limits = {limits[0], limits[1], limits[2]};
  // The broker has checked that the value is "true" or "false", in any case.
  settings.checks_offsets =
      client::value_in(configs, kCheckOffsetsConfig).value_or("").find_first_of("tT") !=
      std::string::npos;
  if (const std::string policy = client::value_in(configs, "cleanup.policy").value_or("");
      policy.contains("delete"))
    settings.defect = fmt::format(
        "topic {} has cleanup.policy={}, so retention can delete schemas; set it to compact",
        topic_, policy);
  if (partitions_ != 1)
    settings.defect = fmt::format("topic {} has {} partitions, and a registry needs exactly one",
                                  topic_, partitions_);
  return settings;
}

Result<> TopicLeader::append(Task& task, Offset end, const Batch& batch, std::string_view token,
                             Instant deadline) const {
  BatchBuilder builder({.base_offset = end});
  for (const RawRecord& record : batch) {
    std::vector<RecordHeader> headers;
    if (builder.empty()) headers.push_back({as_bytes(kWriteHeader), as_bytes(token)});
    if (!record.author.empty())
      headers.push_back({as_bytes(kAuthorHeader), as_bytes(record.author)});
    builder.add(runtime_->wall_now().ms, as_bytes(record.key),
                record.value ? std::optional(as_bytes(*record.value)) : std::nullopt, headers);
  }
  protocol::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = static_cast<int32_t>((kResponseTimeout - 1_s).ms());
  auto& topic = request.topic_data.emplace_back();
  topic.name = topic_;
  topic.topic_id = view_.topic_id;
  topic.partition_data.emplace_back().records = builder.finish();
  const auto response = connection_->call(task, request, limit(deadline));
  if (!response) return fail(Errc::kUnavailable, response.error());
  if (response->responses.size() != 1 || response->responses[0].partition_responses.size() != 1)
    return client::mismatched_response("Produce");
  const auto& partition = response->responses[0].partition_responses[0];
  const std::string message = partition.error_message.value_or("");
  if (partition.error_code == ErrorCode::kInvalidRecord)
    return fail(
        client::kafka_error(partition.error_code, topic_, message).cause == Cause::kOtherEndOffset
            ? Errc::kFenced
            : Errc::kInvalid,
        message);
  const Result<> appended = client::check_code(partition.error_code, "topic " + topic_,
                                               partition.error_message.value_or(""));
  if (appended || appended.error().code == Errc::kTooLarge ||
      appended.error().code == Errc::kRefused)
    return appended;
  return fail(Errc::kUnavailable, appended.error());
}

Result<bool> topic_exists(Task& task, client::Cluster& cluster, const std::string& topic,
                          Instant deadline) {
  const auto trial = client::Admin(cluster).create_topic(
      task, {.name = topic, .partitions = 1, .replication_factor = 1, .validate_only = true},
      std::min(deadline, cluster.runtime().now() + kResponseTimeout));
  // Without the right to create the topic, the metadata is all that can be known.
  if (trial || trial.error().code == Errc::kInvalid || trial.error().code == Errc::kRefused)
    return false;
  if (trial.error().code == Errc::kExists) return true;
  return std::unexpected(trial.error());
}

Result<> create_topic(Task& task, client::Cluster& cluster, const std::string& topic,
                      Instant deadline) {
  client::Admin admin(cluster);
  deadline = std::min(deadline, cluster.runtime().now() + kResponseTimeout * 2);
  client::NewTopic wanted{.name = topic, .partitions = 1, .validate_only = true};
  wanted.configs = {{"cleanup.policy", "compact"},
                    {"max.message.bytes", std::to_string(kBatchBytesMax)},
                    {"unclean.leader.election.enable", "false"},
                    {std::string(kCheckOffsetsConfig), "true"}};
  // The cluster's default waits for founders that have not registered, but it may be below three.
  auto made = admin.create_topic(task, wanted, deadline);
  for (int16_t more = kReplicasWanted; made && more > made->replication_factor; --more) {
    wanted.replication_factor = more;
    const auto trial = admin.create_topic(task, wanted, deadline);
    if (trial || trial.error().code != Errc::kInvalid) made = trial;
  }
  if (made) {
    wanted.replication_factor = made->replication_factor;
    wanted.validate_only = false;
    made = admin.create_topic(task, wanted, deadline);
  }
  if (made || made.error().code == Errc::kExists) return {};
  return fail(made.error(), "the topic of the schemas cannot be created");
}

}  // namespace taffrail::registry
