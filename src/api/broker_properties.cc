#include "api/broker_properties.h"

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "controller/configs/setting_keys.h"
#include "settings/node_settings.h"

namespace taffrail {
namespace {

/// cli/kafka/placement.cc reads these by name.
constexpr auto kPlacingProperties = std::to_array<std::string_view>({
    "advertised.host.name",
    "advertised.listeners",
    "advertised.port",
    "broker.id",
    "cluster.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "host.name",
    "inter.broker.listener.name",
    "listener.security.protocol.map",
    "listeners",
    "log.dir",
    "log.dirs",
    "node.id",
    "port",
    "process.roles",
    "zookeeper.connect",
});

/// cli/kafka/settings.cc reads these by name.
constexpr auto kTranslatedProperties = std::to_array<std::string_view>({
    "create.topics",
    "create.topics.separator",
    "group.coordinator.rebalance.protocols",
    "log.cleaner.enable",
    "log.retention.hours",
    "log.retention.minutes",
    "log.roll.hours",
    "log.roll.minutes",
});

/// cli/kafka/security.cc reads these. A name that ends with a dot stands for all that begin with
/// it.
constexpr auto kSecuringProperties = std::to_array<std::string_view>({
    "allow.everyone.if.no.acl.found",
    "authorizer.class.name",
    "connections.max.reauth.ms",
    "delegation.token.",
    "listener.name.",
    "principal.builder.class",
    "sasl.",
    "security.inter.broker.protocol",
    "security.providers",
    "ssl.",
    "super.users",
    // Kafka does not have these.
    "internal.plaintext",
    "internal.secret",
    "internal.secret.file",
    "oauth.any.audience",
    "oauth.any.issuer",
    "oauth.groups.claim",
    "oauth.keys.token.file",
    "oauth.plaintext",
    "oauth.proxy",
    "oauth.trusted",
    "security.acls",
    "security.users.file",
});

struct RefusedProperty {
  std::string_view name;
  std::string_view accepted;  ///< The one value beside the empty one that asks for nothing.
  std::string_view why;
};
constexpr std::string_view kNoPlugins = "Java plugins are not loaded, so its rules would not apply";
constexpr std::string_view kNoPolicies =
    "Java plugins are not loaded; state its rules in the cluster config taffrail.topic.limits";
constexpr auto kRefusedProperties = std::to_array<RefusedProperty>({
    {"alter.config.policy.class.name", "", kNoPolicies},
    {"client.quota.callback.class", "", kNoPlugins},
    {"cordoned.log.dirs", "", "every data directory takes new partitions"},
    {"create.topic.policy.class.name", "", kNoPolicies},
    {"group.consumer.assignors", "uniform,range", "the assignors are always uniform and range"},
    {"group.streams.assignors", "sticky", "the assignor is always sticky"},
    {"remote.log.storage.system.enable", "false",
     "Java plugins are not loaded; name the bucket in the setting tier.url"},
    {"transaction.two.phase.commit.enable", "false", "two-phase commit is not supported"},
    // Kafka 3 has it. Its successors log.message.timestamp.{before,after}.max.ms act.
    {"log.message.timestamp.difference.max.ms", "9223372036854775807",
     "Kafka 4 has replaced it by log.message.timestamp.before.max.ms and .after.max.ms"},
});

/// The details of features that are not there, or are built differently. Where a property or a
/// listener turns an absent feature on, that is refused.
constexpr auto kTuningFamilies = std::to_array<std::string_view>({
    "config.providers.",
    "group.share.",
    "group.streams.",
    "internal.metadata.",
    "remote.",
    "share.",
    "zookeeper.",
});

/// Threads, buffers, retries and timers of parts that are built differently here.
constexpr auto kTuningProperties = std::to_array<std::string_view>({
    "add.partitions.to.txn.retry.backoff.max.ms",
    "add.partitions.to.txn.retry.backoff.ms",
    "alter.log.dirs.replication.quota.window.num",
    "alter.log.dirs.replication.quota.window.size.seconds",
    "broker.heartbeat.interval.ms",
    "broker.session.timeout.ms",
    "connection.failed.authentication.delay.ms",
    "controller.performance.always.log.threshold.ms",
    "controller.performance.sample.period.ms",
    "controller.quorum.append.linger.ms",
    "controller.quorum.auto.join.enable",
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.max.bytes",
    "controller.quorum.fetch.snapshot.max.bytes",
    "controller.quorum.fetch.timeout.ms",
    "controller.quorum.request.timeout.ms",
    "controller.quorum.retry.backoff.ms",
    "controller.quota.window.num",
    "controller.quota.window.size.seconds",
    "controller.socket.timeout.ms",
    "delete.records.purgatory.purge.interval.requests",
    "early.start.listeners",
    "fetch.purgatory.purge.interval.requests",
    "group.consumer.assignor.offload.enable",
    "group.consumer.max.assignment.interval.ms",
    "group.consumer.max.heartbeat.interval.ms",
    "group.consumer.max.session.timeout.ms",
    "group.consumer.min.assignment.interval.ms",
    "group.consumer.min.heartbeat.interval.ms",
    "group.consumer.min.session.timeout.ms",
    "group.consumer.regex.refresh.interval.ms",
    "group.coordinator.append.linger.ms",
    "group.coordinator.background.threads",
    "group.coordinator.threads",
    "initial.broker.registration.timeout.ms",
    "kafka.metrics.polling.interval.secs",
    "kafka.metrics.reporters",
    "log.dir.failure.timeout.ms",
    "log.flush.offset.checkpoint.interval.ms",
    "log.flush.scheduler.interval.ms",
    "log.flush.start.offset.checkpoint.interval.ms",
    "log.initial.task.delay.ms",
    "log.roll.jitter.hours",
    "max.incremental.fetch.session.cache.slots",
    "metadata.log.dir",
    "metadata.log.max.record.bytes.between.snapshots",
    "metadata.log.max.snapshot.interval.ms",
    "metadata.log.segment.bytes",
    "metadata.log.segment.ms",
    "metadata.max.idle.interval.ms",
    "metadata.max.retention.bytes",
    "metadata.max.retention.ms",
    "metrics.num.samples",
    "metrics.recording.level",
    "metrics.sample.window.ms",
    "num.replica.alter.log.dirs.threads",
    "offsets.load.buffer.size",
    "offsets.topic.compression.codec",
    "producer.id.expiration.check.interval.ms",
    "producer.purgatory.purge.interval.requests",
    "queued.max.requests",
    "quota.window.num",
    "quota.window.size.seconds",
    "replica.fetch.backoff.ms",
    "replica.fetch.max.bytes",
    "replica.fetch.min.bytes",
    "replica.fetch.response.max.bytes",
    "replica.fetch.wait.max.ms",
    "replica.high.watermark.checkpoint.interval.ms",
    "replica.socket.receive.buffer.bytes",
    "replica.socket.timeout.ms",
    "replication.quota.window.num",
    "replication.quota.window.size.seconds",
    "request.timeout.ms",
    "server.max.startup.time.ms",
    "socket.connection.setup.timeout.max.ms",
    "socket.connection.setup.timeout.ms",
    "socket.listen.backlog.size",
    "socket.receive.buffer.bytes",
    "socket.send.buffer.bytes",
    "telemetry.max.bytes",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    "transaction.state.log.load.buffer.size",
    "unclean.leader.election.interval.ms",
    "unstable.api.versions.enable",
    "unstable.feature.versions.enable",
    // Versions of Kafka before 4 have these.
    "broker.id.generation.enable",
    "reserved.broker.max.id",
    "inter.broker.protocol.version",
    "log.message.format.version",
    "log.message.downconversion.enable",
    "leader.imbalance.per.broker.percentage",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "offsets.commit.required.acks",
});

const RefusedProperty* find_refused_property(std::string_view name) {
  // "listener.name.external.max.connection.creation.rate" is that property for one listener.
  constexpr std::string_view kOfListener = "listener.name.";
  static constexpr RefusedProperty kListenerLimit{
      "", "2147483647",
      "a listener cannot have its own limit, so set it without the listener's name"};
  static constexpr RefusedProperty kOfCluster{
      "", "", "it is set for the whole cluster, with `taffrail cluster config`"};
  if (is_cluster_restriction(name)) return &kOfCluster;
  if (name.starts_with(kOfListener)) {
    name.remove_prefix(name.find('.', kOfListener.size()) + 1);
    if (name.starts_with("max.connection")) return &kListenerLimit;
  }
  const auto it = std::ranges::find(kRefusedProperties, name, &RefusedProperty::name);
  return it == kRefusedProperties.end() ? nullptr : &*it;
}

}  // namespace

PropertyClass classify_broker_property(std::string_view name) {
  using enum PropertyClass;
  if (name.empty() || name == kRetireConfig || name.starts_with("taffrail.balance") ||
      name.starts_with("taffrail.backup"))
    return kUnknown;
  // As in Kafka, these act only as dynamic configs.
  if (name == "leader.replication.throttled.rate" || name == "follower.replication.throttled.rate")
    return kTuning;
  if (std::ranges::count(kPlacingProperties, name) > 0) return kPlaces;
  if (find_refused_property(name) != nullptr) return kRefused;
  if (std::ranges::any_of(kSecuringProperties, [&](std::string_view each) {
        return each.ends_with('.') ? name.starts_with(each) : name == each;
      }))
    return kSecures;
  const TopicConfigKey* config = find_topic_config_by_synonym(name);
  if (config == nullptr) config = find_setting(broker_config_keys(), name);
  if ((config != nullptr && config->acts) || std::ranges::count(kTranslatedProperties, name) > 0 ||
      std::ranges::count(node_settings(), name, &NodeSetting::kafka) > 0)
    return kActs;
  if (config != nullptr || std::ranges::count(kTuningProperties, name) > 0 ||
      std::ranges::any_of(kTuningFamilies, [&](auto family) { return name.starts_with(family); }))
    return kTuning;
  return kUnknown;
}

std::string_view why_refused(std::string_view name, std::string_view value) {
  const RefusedProperty* refused = find_refused_property(name);
  const std::string lowered = lower_case(value);
  std::vector<std::string_view> given = config_list(lowered);
  std::erase(given, "");
  if (refused == nullptr || given.empty() || given == config_list(refused->accepted)) return {};
  return refused->why;
}

std::vector<std::string> broker_property_names() {
  std::vector<std::string> names(kPlacingProperties.begin(), kPlacingProperties.end());
  names.insert(names.end(), kTranslatedProperties.begin(), kTranslatedProperties.end());
  names.insert(names.end(), kTuningProperties.begin(), kTuningProperties.end());
  for (const std::string_view name : kSecuringProperties)
    if (!name.ends_with('.')) names.emplace_back(name);
  for (const RefusedProperty& refused : kRefusedProperties) names.emplace_back(refused.name);
  for (const NodeSetting& setting : node_settings()) names.push_back(setting.kafka);
  for (const TopicConfigKey& key : topic_config_keys()) names.emplace_back(key.broker_synonym);
  for (const TopicConfigKey& key : broker_config_keys()) names.emplace_back(key.name);
  std::erase(names, "");
  return names;
}

}  // namespace taffrail
