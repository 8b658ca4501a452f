#include "cli/kafka/client_properties.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/security/client_security.h"

namespace taffrail::cli {
namespace {

template <class Count>
Result<> set_count(Count& to, std::string_view text, int64_t least = 0) {
  const auto value = parse_java_number(text);
  if (value && *value < least)
    return fail(Errc::kInvalid, fmt::format("Value must be at least {}", least));
  if (!value || !std::in_range<Count>(*value))
    return fail(Errc::kInvalid,
                fmt::format("Not a number of type {}", sizeof(Count) == 8 ? "LONG" : "INT"));
  to = static_cast<Count>(*value);
  return {};
}

Result<> set_ms(Duration& to, std::string_view text, int64_t least = 0) {
  int64_t ms = 0;
  TRY(set_count(ms, text, least));
  // People write Java's largest number for "never". Requests carry times in 32 bits.
  to = Duration::from_ms(std::min<int64_t>(ms, INT32_MAX));
  return {};
}

Result<> set_text(std::string& to, std::string_view text) {
  to = text;
  return {};
}

Result<> set_either(bool& to, std::string_view text, std::string_view no, std::string_view yes) {
  const std::string lower = lower_case(text);
  if (lower != no && lower != yes)
    return fail(Errc::kInvalid, fmt::format("Expected value to be either {} or {}", yes, no));
  to = lower == yes;
  return {};
}

Result<> set_flag(bool& to, std::string_view text) { return set_either(to, text, "false", "true"); }

Result<> set_acks(client::ProducerOptions& to, std::string_view text) {
  const auto acks = text == "all" ? -1 : parse_java_number<int32_t>(text);
  if (!acks || *acks < -1 || *acks > 1)
    return fail(Errc::kInvalid, "String must be one of: all, -1, 0, 1");
  to.acks = static_cast<int16_t>(*acks);
  return {};
}

Result<> set_codec(client::ProducerOptions& to, std::string_view text) {
  const auto codec = codec_named(text);
  if (!codec) return fail(Errc::kInvalid, "String must be one of: none, gzip, snappy, lz4, zstd");
  to.codec = *codec;
  return {};
}

Result<> set_isolation(client::ConsumerOptions& to, std::string_view text) {
  bool committed = false;
  TRY(set_either(committed, text, "read_uncommitted", "read_committed"));
  if (committed) to.isolation = protocol::IsolationLevel::kReadCommitted;
  return {};
}

Result<> set_reset(ClientSettings& to, std::string_view text) {
  constexpr std::string_view kAgo = "by_duration:";
  const bool known = text == "earliest" || text == "latest" || text == "none" ||
                     (text.starts_with(kAgo) && iso_duration(text.substr(kAgo.size())));
  if (!known)
    return fail(Errc::kInvalid,
                "The value must be either 'earliest', 'latest', 'none' or of the format "
                "'by_duration:<PnDTnHnMn.nS>'.");
  return set_text(to.reset, text);
}

Result<> set_partitioner(ClientSettings& to, std::string_view text) {
  if (text.empty() || text.ends_with(".DefaultPartitioner")) return {};
  if (!text.ends_with(".RoundRobinPartitioner") && !text.ends_with(".UniformStickyPartitioner"))
    return fail(Errc::kInvalid, "Only Kafka's built-in partitioners are supported");
  to.round_robin = true;
  return {};
}

Result<> set_ignore_keys(ClientSettings& to, std::string_view text) {
  bool ignores = false;
  TRY(set_flag(ignores, text));
  to.round_robin = to.round_robin || ignores;
  return {};
}

Result<> set_request_timeout(ClientSettings& to, std::string_view text) {
  Duration& timeout = to.cluster.connection.request_timeout;
  TRY(set_ms(timeout, text, 1));
  to.producer.request_timeout = timeout;
  to.member.request_timeout = timeout;
  to.member.consumer.request_timeout = timeout;
  return {};
}

constexpr ClientProperty acting_property(std::string_view name, uint8_t clients,
                                         decltype(ClientProperty::apply) apply) {
  return {name, clients, Treatment::kActs, apply};
}

constexpr ClientProperty refused_property(std::string_view name, uint8_t clients,
                                          std::string_view tolerated, std::string_view why) {
  return {name, clients, Treatment::kRefused, nullptr, tolerated, why};
}

constexpr uint8_t kEveryClient = kAdminClient | kProducerClient | kConsumerClient;
constexpr std::string_view kNoJavaClasses = "Java classes cannot be loaded.";
constexpr std::string_view kNoTransactions = "The console producer does not use transactions.";

// The properties of TLS and SASL are harmless unless acts_on_security() claims them.
constexpr std::array kClientProperties{
    acting_property("acks", kProducerClient,
                    [](auto& s, auto v) { return set_acks(s.producer, v); }),
    acting_property("allow.auto.create.topics", kConsumerClient,
                    [](auto& s, auto v) { return set_flag(s.reader_creates_topics, v); }),
    acting_property("auto.commit.interval.ms", kConsumerClient,
                    [](auto& s, auto v) { return set_ms(s.commit_interval, v); }),
    acting_property("auto.offset.reset", kConsumerClient,
                    [](auto& s, auto v) { return set_reset(s, v); }),
    acting_property("batch.size", kProducerClient,
                    [](auto& s, auto v) { return set_count(s.producer.batch_bytes, v); }),
    acting_property("bootstrap.servers", kEveryClient,
                    [](auto& s, auto v) { return set_text(s.bootstrap, v); }),
    acting_property("buffer.memory", kProducerClient,
                    [](auto& s, auto v) { return set_count(s.producer.buffer_bytes, v); }),
    acting_property("client.id", kEveryClient,
                    [](auto& s, auto v) { return set_text(s.cluster.connection.client_id, v); }),
    acting_property("compression.type", kProducerClient,
                    [](auto& s, auto v) { return set_codec(s.producer, v); }),
    acting_property("default.api.timeout.ms", kAdminClient | kConsumerClient,
                    [](auto& s, auto v) { return set_ms(s.api_timeout, v); }),
    acting_property("delivery.timeout.ms", kProducerClient,
                    [](auto& s, auto v) { return set_ms(s.producer.delivery_timeout, v); }),
    acting_property("enable.auto.commit", kConsumerClient,
                    [](auto& s, auto v) { return set_flag(s.commits, v); }),
    acting_property("enable.idempotence", kProducerClient,
                    [](auto& s, auto v) { return set_flag(s.idempotence.emplace(), v); }),
    acting_property("exclude.internal.topics", kConsumerClient,
                    [](auto& s, auto v) { return set_flag(s.excludes_internal, v); }),
    acting_property("fetch.max.bytes", kConsumerClient,
                    [](auto& s, auto v) { return set_count(s.member.consumer.max_bytes, v); }),
    acting_property("fetch.max.wait.ms", kConsumerClient,
                    [](auto& s, auto v) { return set_ms(s.member.consumer.wait_max, v); }),
    acting_property("fetch.min.bytes", kConsumerClient,
                    [](auto& s, auto v) { return set_count(s.member.consumer.min_bytes, v); }),
    acting_property("group.id", kConsumerClient,
                    [](auto& s, auto v) { return set_text(s.member.group, v); }),
    acting_property("group.instance.id", kConsumerClient,
                    [](auto& s, auto v) { return set_text(s.member.instance.emplace(), v); }),
    acting_property(
        "group.protocol", kConsumerClient,
        [](auto& s, auto v) { return set_either(s.newer_protocol, v, "classic", "consumer"); }),
    acting_property(
        "group.remote.assignor", kConsumerClient,
        [](auto& s, auto v) { return set_text(s.member.server_assignor.emplace(), v); }),
    acting_property("heartbeat.interval.ms", kConsumerClient,
                    [](auto& s, auto v) { return set_ms(s.member.heartbeat_interval, v, 1); }),
    acting_property("isolation.level", kConsumerClient,
                    [](auto& s, auto v) { return set_isolation(s.member.consumer, v); }),
    acting_property("linger.ms", kProducerClient,
                    [](auto& s, auto v) { return set_ms(s.producer.linger, v); }),
    acting_property("max.block.ms", kProducerClient,
                    [](auto& s, auto v) { return set_ms(s.block_max.emplace(), v); }),
    acting_property("max.in.flight.requests.per.connection", kProducerClient,
                    [](auto& s, auto v) { return set_count(s.producer.in_flight_max, v, 1); }),
    acting_property(
        "max.partition.fetch.bytes", kConsumerClient,
        [](auto& s, auto v) { return set_count(s.member.consumer.partition_max_bytes, v); }),
    acting_property("max.poll.interval.ms", kConsumerClient,
                    [](auto& s, auto v) { return set_ms(s.member.rebalance_timeout, v, 1); }),
    acting_property("max.request.size", kProducerClient,
                    [](auto& s, auto v) { return set_count(s.record_max.emplace(), v); }),
    acting_property("metadata.broker.list", kEveryClient,  // librdkafka's name.
                    [](auto& s, auto v) { return set_text(s.bootstrap, v); }),
    acting_property("metadata.max.age.ms", kEveryClient,
                    [](auto& s, auto v) { return set_ms(s.cluster.metadata_age_max, v); }),
    acting_property("partitioner.class", kProducerClient,
                    [](auto& s, auto v) { return set_partitioner(s, v); }),
    acting_property("partitioner.ignore.keys", kProducerClient,
                    [](auto& s, auto v) { return set_ignore_keys(s, v); }),
    acting_property("request.timeout.ms", kEveryClient,
                    [](auto& s, auto v) { return set_request_timeout(s, v); }),
    acting_property("retries", kProducerClient,
                    [](auto& s, auto v) { return set_count(s.producer.retries_max, v); }),
    acting_property("retry.backoff.max.ms", kEveryClient,
                    [](auto& s, auto v) { return set_ms(s.cluster.backoff_max, v); }),
    acting_property("retry.backoff.ms", kEveryClient,
                    [](auto& s, auto v) { return set_ms(s.cluster.backoff_min, v); }),
    acting_property("session.timeout.ms", kConsumerClient,
                    [](auto& s, auto v) { return set_ms(s.member.session_timeout, v, 1); }),
    acting_property(
        "socket.connection.setup.timeout.ms", kEveryClient,
        [](auto& s, auto v) { return set_ms(s.cluster.connection.connect_timeout, v, 1); }),

    ClientProperty{"bootstrap.resolve.timeout.ms", kEveryClient, Treatment::kHarmless},
    ClientProperty{"client.dns.lookup", kEveryClient, Treatment::kHarmless},
    ClientProperty{"connections.max.idle.ms", kEveryClient, Treatment::kHarmless},
    ClientProperty{"enable.metrics.push", kEveryClient, Treatment::kHarmless},
    ClientProperty{"metadata.cluster.check.enable", kEveryClient, Treatment::kHarmless},
    ClientProperty{"metadata.recovery.", kEveryClient, Treatment::kHarmless},
    ClientProperty{"metric.reporters", kEveryClient, Treatment::kHarmless},
    ClientProperty{"metrics.", kEveryClient, Treatment::kHarmless},
    ClientProperty{"receive.buffer.bytes", kEveryClient, Treatment::kHarmless},
    ClientProperty{"reconnect.backoff.", kEveryClient, Treatment::kHarmless},
    ClientProperty{"sasl.", kEveryClient, Treatment::kHarmless},
    ClientProperty{"security.protocol", kEveryClient, Treatment::kHarmless},
    ClientProperty{"send.buffer.bytes", kEveryClient, Treatment::kHarmless},
    ClientProperty{"socket.connection.setup.timeout.max.ms", kEveryClient, Treatment::kHarmless},
    ClientProperty{"ssl.", kEveryClient, Treatment::kHarmless},
    ClientProperty{"retries", kAdminClient, Treatment::kHarmless},
    ClientProperty{"buffer.memory.allocation.strategy", kProducerClient, Treatment::kHarmless},
    ClientProperty{"compression.gzip.level", kProducerClient, Treatment::kHarmless},
    ClientProperty{"compression.lz4.level", kProducerClient, Treatment::kHarmless},
    ClientProperty{"compression.zstd.level", kProducerClient, Treatment::kHarmless},
    ClientProperty{"key.serializer", kProducerClient, Treatment::kHarmless},
    ClientProperty{"metadata.max.idle.ms", kProducerClient, Treatment::kHarmless},
    ClientProperty{"partitioner.adaptive.partitioning.enable", kProducerClient,
                   Treatment::kHarmless},
    ClientProperty{"partitioner.availability.timeout.ms", kProducerClient, Treatment::kHarmless},
    ClientProperty{"partitioner.rack.aware", kProducerClient, Treatment::kHarmless},
    ClientProperty{"transaction.timeout.ms", kProducerClient, Treatment::kHarmless},
    ClientProperty{"value.serializer", kProducerClient, Treatment::kHarmless},
    ClientProperty{"check.crcs", kConsumerClient, Treatment::kHarmless},
    ClientProperty{"client.rack", kProducerClient | kConsumerClient, Treatment::kHarmless},
    ClientProperty{"internal.throw.on.fetch.stable.offset.unsupported", kConsumerClient,
                   Treatment::kHarmless},
    ClientProperty{"key.deserializer", kConsumerClient, Treatment::kHarmless},
    ClientProperty{"max.poll.records", kConsumerClient, Treatment::kHarmless},
    ClientProperty{"partition.assignment.strategy", kConsumerClient, Treatment::kHarmless},
    ClientProperty{"share.", kConsumerClient, Treatment::kHarmless},
    ClientProperty{"value.deserializer", kConsumerClient, Treatment::kHarmless},

    // A list that is not empty has been used and removed by resolve_client_references().
    ClientProperty{"config.providers", kEveryClient, Treatment::kHarmless},

    refused_property("bootstrap.controllers", kAdminClient, "",
                     "Brokers answer for the controllers: use --bootstrap-server."),
    refused_property("interceptor.classes", kProducerClient | kConsumerClient, "", kNoJavaClasses),
    refused_property("security.providers", kEveryClient, "", kNoJavaClasses),
    refused_property("transaction.two.phase.commit.enable", kProducerClient, "false",
                     kNoTransactions),
    refused_property("transactional.id", kProducerClient, "", kNoTransactions),
};

/// Idempotence is on unless the other properties rule it out, as in Kafka's producer.
Result<> settle_idempotence(ClientSettings& settings) {
  client::ProducerOptions& producer = settings.producer;
  const char* obstacle = producer.acks != -1         ? "Must set acks to all"
                         : producer.retries_max == 0 ? "Must set retries to non-zero"
                         : producer.in_flight_max > 5
                             ? "Must set max.in.flight.requests.per.connection to at most 5"
                             : nullptr;
  producer.idempotent = settings.idempotence.value_or(obstacle == nullptr);
  if (!producer.idempotent || obstacle == nullptr) return {};
  return fail(Errc::kInvalid, fmt::format("{} in order to use the idempotent producer.", obstacle));
}

}  // namespace

std::span<const ClientProperty> client_properties() { return kClientProperties; }

const ClientProperty* find_client_property(ClientKind kind, std::string_view name) {
  for (const ClientProperty& each : kClientProperties)
    if ((each.clients & kind) != 0 &&
        (each.name == name || (each.name.ends_with('.') && name.starts_with(each.name))))
      return &each;
  return nullptr;
}

Result<ClientSettings> client_settings(ClientKind kind, const Properties& properties) {
  ClientSettings settings;
  for (const auto& [name, text] : properties) {
    const ClientProperty* property = find_client_property(kind, name);
    const std::string_view value = trimmed(text);
    if (acts_on_security(properties, name)) {
      settings.security[name] = text;
    } else if (property == nullptr || property->treatment == Treatment::kHarmless) {
      if (!is_for_registry(name)) settings.without_effect.push_back(name);
    } else if (property->treatment == Treatment::kRefused) {
      if (lower_case(value) != property->tolerated)
        return fail(Errc::kUnsupported,
                    fmt::format("{}={} is not supported. {}", name, value, property->why));
    } else if (const Result<> set = property->apply(settings, value); !set) {
      return fail(Errc::kInvalid, fmt::format("Invalid value {} for configuration {}: {}", value,
                                              name, set.error().message));
    }
  }
  // Kafka waits for the shorter time if the longest pause is set below the first one.
  client::ClusterOptions& cluster = settings.cluster;
  cluster.backoff_max = std::max(cluster.backoff_max, 1_ms);
  cluster.backoff_min = std::clamp(cluster.backoff_min, 1_ms, cluster.backoff_max);
  TRY(settle_idempotence(settings));
  client::GroupMemberOptions& member = settings.member;
  if (!properties.contains("session.timeout.ms"))
    member.session_timeout = std::max(member.session_timeout, member.heartbeat_interval * 3);
  // A join and a long poll take longer than other requests, whose deadlines the member sets.
  if (kind == kConsumerClient)
    cluster.connection.request_timeout =
        std::max(member.rebalance_timeout, member.consumer.wait_max) + member.request_timeout;
  if (member.heartbeat_interval >= member.session_timeout)
    return fail(Errc::kInvalid, "Heartbeat must be set lower than the session timeout");
  if (member.server_assignor && !settings.newer_protocol)
    return fail(Errc::kInvalid, "group.remote.assignor cannot be set when group.protocol=CLASSIC");
  if (member.instance == "") return fail(Errc::kInvalid, "group.instance.id must not be empty");
  return settings;
}

}  // namespace taffrail::cli
