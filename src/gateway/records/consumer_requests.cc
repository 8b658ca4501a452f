// The requests below /consumers. They check what was sent, and leave the work to the instance.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "gateway/consumers.h"
#include "gateway/records/brokers.h"
#include "gateway/records/consumer_instance.h"
#include "gateway/records/handlers.h"
#include "net/http/client.h"

namespace taffrail::gateway::records {
namespace {

constexpr size_t kConsumerNameSizeMax = 255;
constexpr size_t kListedPartitionsMax = 10'000;
constexpr size_t kCommitMetadataSizeMax = 32'767;

using InstancePtr = std::shared_ptr<ConsumerInstance>;

http::Response no_content() { return {.status = 204}; }

Outcome<InstancePtr> instance_of(Task& task, Call& call) {
  return call.services.consumers.find(task, call.caller, call.part("group"), call.part("instance"));
}

// Clients send the settings of a consumer both as strings and as JSON's own values.
std::optional<std::string> consumer_setting(const Call& call, std::string_view name) {
  const json::Value* value = call.body.find(name);
  if (value == nullptr || value->is_null()) return std::nullopt;
  return value->string() != nullptr ? *value->string() : value->text();
}

Outcome<int64_t> consumer_number(const Call& call, std::string_view name, int64_t otherwise,
                                 int64_t min, int64_t max) {
  const auto text = consumer_setting(call, name);
  const std::optional<int64_t> number = text ? parse_number(*text) : otherwise;
  if (number && *number >= min && *number <= max) return *number;
  return refuse(rest::kInvalidConsumerConfig,
                fmt::format("{} must be a number from {} to {}", name, min, max));
}

Outcome<ConsumerSettings> settings_of(Call& call) {
  ConsumerSettings settings{call.part("group"), {}};
  auto name = consumer_setting(call, "id");
  if (!name) name = consumer_setting(call, "name");
  settings.name =
      name ? *name : fmt::format("rest-consumer-{:016x}", call.services.runtime.random().next());
  for (const std::string& text : {settings.group, settings.name})
    if (text.empty() || text.size() > kConsumerNameSizeMax || text == "." || text == "..")
      return refuse(rest::kInvalidConsumerConfig,
                    fmt::format("the names of a group and of a consumer have 1 to {} bytes, "
                                "and are not \".\" or \"..\"",
                                kConsumerNameSizeMax));
  const auto format = format_named(consumer_setting(call, "format").value_or("binary"));
  if (!format || *format == Format::kString)
    return refuse(422, "format must be binary, json, avro, protobuf or jsonschema");
  settings.format = *format;
  const std::string reset = consumer_setting(call, "auto.offset.reset").value_or("latest");
  settings.from_start = reset == "earliest";
  if (!settings.from_start && reset != "latest")
    return refuse(rest::kInvalidConsumerConfig, "auto.offset.reset must be earliest or latest");
  const std::string commits = consumer_setting(call, "auto.commit.enable").value_or("true");
  settings.auto_commit = equal_ignoring_case(commits, "true");
  if (!settings.auto_commit && !equal_ignoring_case(commits, "false"))
    return refuse(rest::kInvalidConsumerConfig, "auto.commit.enable must be true or false");
  const std::string isolation =
      consumer_setting(call, "isolation.level").value_or("read_uncommitted");
  settings.committed_only = isolation == "read_committed";
  if (!settings.committed_only && isolation != "read_uncommitted")
    return refuse(rest::kInvalidConsumerConfig,
                  "isolation.level must be read_committed or read_uncommitted");
  const int64_t min_bytes = TRY(consumer_number(call, "fetch.min.bytes", -1, -1, 10'000'000));
  settings.fetch_min_bytes = static_cast<int32_t>(std::max<int64_t>(min_bytes, 1));
  settings.read_timeout = Duration::from_ms(
      TRY(consumer_number(call, "consumer.request.timeout.ms", 1000, 0, INT32_MAX)));
  return settings;
}

Outcome<std::span<const json::Value>> listed_in(const Call& call, std::string_view name) {
  const json::Value* list = call.body.find(name);
  if (list == nullptr) return std::span<const json::Value>();
  if (list->array()->size() > kListedPartitionsMax)
    return refuse(422,
                  fmt::format("{} may list at most {} partitions", name, kListedPartitionsMax));
  return *list->array();
}

Outcome<client::TopicPartition> partition_named_by(const json::Value& item) {
  const std::string& topic = *item.find("topic")->string();
  TRY(check_topic_name(topic));
  const int64_t index = *item.find("partition")->integer();
  if (index < 0 || index > INT32_MAX)
    return refuse(422, fmt::format("partition must be from 0 to {}", INT32_MAX));
  return client::TopicPartition{topic, static_cast<int32_t>(index)};
}

Outcome<ConsumerInstance::Partitions> partitions_of_body(const Call& call) {
  ConsumerInstance::Partitions all;
  for (const json::Value& item : TRY(listed_in(call, "partitions")))
    all.insert(TRY(partition_named_by(item)));
  return all;
}

// `step` is added to each offset.
Outcome<CommittedMap> offsets_of_body(const Call& call, int64_t step) {
  CommittedMap all;
  for (const json::Value& item : TRY(listed_in(call, "offsets"))) {
    const int64_t offset = *item.find("offset")->integer();
    if (offset < -step || offset == INT64_MAX)
      return refuse(422, fmt::format("offset must be from {} to {}", -step, INT64_MAX - 1));
    const json::Value* metadata = item.find("metadata");
    if (metadata != nullptr && metadata->string()->size() > kCommitMetadataSizeMax)
      return refuse(422, fmt::format("metadata may have at most {} bytes", kCommitMetadataSizeMax));
    all[TRY(partition_named_by(item))] = {Offset(offset + step),
                                          metadata ? *metadata->string() : ""};
  }
  return all;
}

std::set<std::string> topics_among(const auto& by_partition) {
  std::set<std::string> topics;
  for (const auto& [at, value] : by_partition) topics.insert(at.topic);
  return topics;
}

// Adds the offsets that `timestamp` gives for `partitions` to `to`.
Outcome<> resolve_seek(Task& task, Call& call, const ConsumerSettings& settings,
                       const ConsumerInstance::Partitions& partitions, int64_t timestamp,
                       std::map<client::TopicPartition, Offset>& to) {
  std::map<std::string, std::vector<int32_t>> by_topic;
  for (const auto& at : partitions) by_topic[at.topic].push_back(at.partition);
  client::Cluster& cluster = call.caller->cluster();
  for (const auto& [topic, indexes] : by_topic) {
    const auto view = TRY(current_topic(task, cluster, topic, call.deadline));
    TRY(partition_in(topic, view.partitions.size(), indexes.back()));
    const auto found = TRY(find_offsets(
        task, cluster, {topic, indexes, timestamp, settings.committed_only}, call.deadline));
    for (const auto& [index, offset] : found) to[{topic, index}] = offset;
  }
  return {};
}

Outcome<http::Response> seek_to_edge(Task& task, Call& call, int64_t edge) {
  const InstancePtr instance = TRY(instance_of(task, call));
  ConsumerInstance::Partitions partitions = TRY(partitions_of_body(call));
  if (partitions.empty()) partitions = instance->assignment();  // As in Kafka's Java client.
  std::map<client::TopicPartition, Offset> to;
  TRY(resolve_seek(task, call, instance->settings(), partitions, edge, to));
  TRY(check_reader(task, *call.caller, topics_among(to)));
  TRY(instance->seek(task, to, call.deadline));
  return no_content();
}

}  // namespace

Outcome<http::Response> create_consumer(Task& task, Call& call) {
  const ConsumerSettings settings = TRY(settings_of(call));
  // A caller who may not describe the group does not get to use up the instances.
  TRY(from_brokers(
      client::find_coordinator(task, call.caller->cluster(), settings.group, call.deadline)));
  TRY(call.services.consumers.create(call.services.registry, call.caller, settings));
  return call.reply(json::Object{
      {"instance_id", settings.name},
      {"base_uri",
       fmt::format("{}/consumers/{}/instances/{}", call.base_uri(),
                   http::percent_encoded(settings.group), http::percent_encoded(settings.name))}});
}

Outcome<http::Response> delete_consumer(Task& task, Call& call) {
  TRY(call.services.consumers.remove(task, call.caller, call.part("group"), call.part("instance")));
  return no_content();
}

Outcome<http::Response> subscribe(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  const json::Value* names = call.body.find("topics");
  const json::Value* expression = call.body.find("topic_pattern");
  if (names != nullptr && expression != nullptr)
    return refuse(rest::kIllegalState, "give either topics or topic_pattern, not both");
  if (names == nullptr && expression == nullptr) return refuse(422, "give topics or topic_pattern");
  if (expression != nullptr) {
    std::optional<Regex> pattern = Regex::compile(*expression->string());
    if (!pattern) return refuse(422, "topic_pattern is not in RE2's syntax, or is too large");
    TRY(instance->subscribe(task, {}, std::move(pattern), call.deadline));
    return no_content();
  }
  if (names->array()->size() > kSubscribedTopicsMax)
    return refuse(422, fmt::format("topics may list at most {} topics", kSubscribedTopicsMax));
  std::set<std::string> topics;
  for (const json::Value& name : *names->array()) {
    if (name.string() == nullptr) return refuse(422, "topics must be an array of strings");
    TRY(check_topic_name(*name.string()));
    topics.insert(*name.string());
  }
  if (topics.empty()) return unsubscribe(task, call);
  TRY(instance->subscribe(task, {topics.begin(), topics.end()}, std::nullopt, call.deadline));
  return no_content();
}

Outcome<http::Response> get_subscription(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  return call.reply(
      json::Object{{"topics", json::Array(instance->topics().begin(), instance->topics().end())}});
}

Outcome<http::Response> unsubscribe(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  TRY(instance->unsubscribe(task, call.deadline));
  return no_content();
}

Outcome<http::Response> assign(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  const auto partitions = TRY(partitions_of_body(call));
  TRY(instance->assign(task, partitions, call.deadline));
  return no_content();
}

Outcome<http::Response> get_assignments(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  json::Array all;
  for (const auto& at : instance->assignment())
    all.emplace_back(json::Object{{"topic", at.topic}, {"partition", at.partition}});
  return call.reply(json::Object{{"partitions", std::move(all)}});
}

Outcome<http::Response> seek(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  std::map<client::TopicPartition, Offset> to;
  const CommittedMap given = TRY(offsets_of_body(call, 0));
  for (const auto& [at, place] : given) to[at] = place.offset;
  std::map<int64_t, ConsumerInstance::Partitions> by_time;
  for (const json::Value& item : TRY(listed_in(call, "timestamps"))) {
    const std::optional<WallTime> time = parse_rfc3339(*item.find("timestamp")->string());
    if (!time)
      return refuse(422, "timestamp must be a time since 1970, such as 2026-12-18T10:30:00Z");
    by_time[time->ms].insert(TRY(partition_named_by(item)));
  }
  for (const auto& [time, partitions] : by_time)
    TRY(resolve_seek(task, call, instance->settings(), partitions, time, to));
  TRY(check_reader(task, *call.caller, topics_among(to)));
  TRY(instance->seek(task, to, call.deadline));
  return no_content();
}

Outcome<http::Response> seek_to_beginning(Task& task, Call& call) {
  return seek_to_edge(task, call, kEarliestOffset);
}

Outcome<http::Response> seek_to_end(Task& task, Call& call) {
  return seek_to_edge(task, call, kLatestOffset);
}

Outcome<http::Response> consume(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  const ConsumerSettings& settings = instance->settings();
  const std::string_view accept = call.request.header("accept").value_or("");
  const std::string type = v2_media_type(settings.format);
  if (v2_format_in(accept) && !lists_media_type(accept, type))
    return refuse(rest::kFormatMismatch,
                  fmt::format("the consumer has the format {}, so Accept must be {}",
                              name_of(settings.format), type));
  const int64_t timeout_ms = call.integer("timeout").value_or(-1);
  const Duration timeout = timeout_ms < 0 ? settings.read_timeout : Duration::from_ms(timeout_ms);
  const Instant until = std::min(call.deadline, call.services.runtime.now() + timeout);
  const int64_t size_max = call.integer("max_bytes").value_or(0);
  auto offer =
      TRY(instance->offer(task, size_max > 0 ? static_cast<size_t>(size_max) : SIZE_MAX, until));
  if (offer.counts.empty()) return http::Response{.body = offer.json, .type = type};
  TRY(check_reader(task, *call.caller, topics_among(offer.counts)));

  // Only a streamed response learns whether it was sent. The offer's lock ends before the instance.
  const auto held =
      std::make_shared<std::pair<InstancePtr, ConsumerInstance::Offer>>(instance, std::move(offer));
  http::Response response{.type = type};
  response.stream = [held, &runtime = call.services.runtime](Task& t,
                                                             http::BodyWriter& out) -> Result<> {
    ConsumerInstance::Offer sent = std::move(held->second);
    // A write succeeds even if the client has given up during the wait for records. In this pause
    // the server notices the closed connection, and cancels the response.
    TRY(runtime.sleep_for(t, 1_ms));
    TRY(send_charged(t, runtime, out, sent.json));
    held->first->delivered(std::move(sent));
    return {};
  };
  return response;
}

Outcome<http::Response> commit(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  std::optional<CommittedMap> offsets;
  // A client names the last record that it has processed, and Kafka stores the next offset.
  if (call.body.find("offsets") != nullptr) offsets = TRY(offsets_of_body(call, 1));
  if (offsets) TRY(check_reader(task, *call.caller, topics_among(*offsets)));
  TRY(instance->commit(task, std::move(offsets), call.deadline));
  return call.reply(json::Array());
}

Outcome<http::Response> get_committed(Task& task, Call& call) {
  const InstancePtr instance = TRY(instance_of(task, call));
  const auto partitions = TRY(partitions_of_body(call));
  const CommittedMap found = TRY(instance->committed(task, partitions, call.deadline));
  json::Array all;
  for (const auto& [at, committed] : found)
    all.emplace_back(json::Object{{"topic", at.topic},
                                  {"partition", at.partition},
                                  {"offset", committed.offset.value},
                                  {"metadata", committed.metadata}});
  return call.reply(json::Object{{"offsets", std::move(all)}});
}

}  // namespace taffrail::gateway::records
