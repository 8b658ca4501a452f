#include "controller/configs/setting_keys.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/conditional_append.h"
#include "base/internal_topics.h"
#include "base/schema_limits.h"
#include "controller/configs/features.h"
#include "controller/configs/strictness.h"
#include "controller/configs/topic_limits.h"
#include "controller/roles.h"
#include "controller/tier/archive.h"
#include "controller/tier/configs.h"
#include "security/identity.h"

namespace taffrail {
namespace {

using enum ConfigType;

constexpr int64_t kLongMax = INT64_MAX;
constexpr std::string_view kTunesKerberos = "Tunes Kerberos.";
constexpr std::string_view kTunesOwnLogin = "Tunes the refresh of a broker's own token.";
constexpr std::string_view kTunesJava = "Chooses an implementation in Java's TLS.";

// Kafka's dynamic broker configs, except for the defaults of topic configs, which are in
// partition/topic_config.cc, and for those that listeners would obey. Defaults and ranges are
// Kafka's.
constexpr std::array kBrokerKeys = std::to_array<TopicConfigKey>({
    {"background.threads", kInt, "10", "", false, "Number of threads for background tasks.", 1},
    {"config.providers", kList, "", "", false, "Plugins that supply the values of other configs."},
    {kDeadLetterCreationConfig, kBoolean, "false", "", true,
     "Whether a missing dead-letter topic is created, with unlimited retention, for its first dead "
     "letter."},
    {kDeadLetterPrefixConfig, kString, "dlq.", "", true,
     "The prefix that the name of a group's dead-letter topic must have. It may be empty."},
    {"follower.fetch.last.tiered.offset.enable", kBoolean, "false", "", true,
     "Whether a tiered partition drops the local copies of uploaded records when a reassignment "
     "begins, so that the new replica copies only the rest."},
    {"follower.replication.throttled.rate", kLong, "9223372036854775807", "", true,
     "Maximum bytes per second that this broker receives for throttled replicas and for the "
     "balancer's moves. If it is not set, the balancer's moves get 100 MB a second.",
     0, kLongMax},
    {"group.coordinator.cached.buffer.max.bytes", kInt, "1048588", "", false,
     "Maximum size of a buffer that the group coordinator keeps for reuse.", 524'288},
    {"group.share.assignment.interval.ms", kInt, "1000", "", true,
     "Minimum time between two assignments of a share group.", 0},
    {"group.share.max.assignment.interval.ms", kInt, "15000", "", true,
     "The highest share.assignment.interval.ms that can be set for a group.", 0},
    {"group.share.max.delivery.count.limit", kInt, "10", "", true,
     "The highest share.delivery.count.limit that can be set for a group.", 5, 25},
    {"group.share.max.heartbeat.interval.ms", kInt, "15000", "", true,
     "The highest share.heartbeat.interval.ms that can be set for a group.", 1},
    {"group.share.max.partition.max.record.locks", kInt, "4000", "", true,
     "The highest share.partition.max.record.locks that can be set for a group.", 2000, 10'000},
    {"group.share.max.record.lock.duration.ms", kInt, "60000", "", true,
     "The highest share.record.lock.duration.ms that can be set for a group.", 30'000, 3'600'000},
    {"group.share.max.session.timeout.ms", kInt, "60000", "", true,
     "The highest share.session.timeout.ms that can be set for a group.", 1},
    {"group.share.min.assignment.interval.ms", kInt, "0", "", true,
     "The lowest share.assignment.interval.ms that can be set for a group.", 0},
    {"group.share.min.delivery.count.limit", kInt, "2", "", true,
     "The lowest share.delivery.count.limit that can be set for a group.", 2, 5},
    {"group.share.min.heartbeat.interval.ms", kInt, "5000", "", true,
     "The lowest share.heartbeat.interval.ms that can be set for a group.", 1},
    {"group.share.min.partition.max.record.locks", kInt, "100", "", true,
     "The lowest share.partition.max.record.locks that can be set for a group.", 100, 2000},
    {"group.share.min.record.lock.duration.ms", kInt, "15000", "", true,
     "The lowest share.record.lock.duration.ms that can be set for a group.", 1000, 30'000},
    {"group.share.min.session.timeout.ms", kInt, "45000", "", true,
     "The lowest share.session.timeout.ms that can be set for a group.", 1},
    {"group.streams.assignment.interval.ms", kInt, "1000", "", true,
     "Minimum time between two assignments of a streams group.", 0},
    {"group.streams.max.assignment.interval.ms", kInt, "15000", "", true,
     "The highest streams.assignment.interval.ms that can be set for a group.", 0},
    {"group.streams.max.heartbeat.interval.ms", kInt, "15000", "", true,
     "The highest streams.heartbeat.interval.ms that can be set for a group.", 1},
    {"group.streams.max.session.timeout.ms", kInt, "60000", "", true,
     "The highest streams.session.timeout.ms that can be set for a group.", 1},
    {"group.streams.max.standby.replicas", kInt, "2", "", true,
     "The highest streams.num.standby.replicas that can be set for a group.", 0},
    {"group.streams.min.assignment.interval.ms", kInt, "0", "", true,
     "The lowest streams.assignment.interval.ms that can be set for a group.", 0},
    {"group.streams.min.heartbeat.interval.ms", kInt, "5000", "", true,
     "The lowest streams.heartbeat.interval.ms that can be set for a group.", 1},
    {"group.streams.min.session.timeout.ms", kInt, "45000", "", true,
     "The lowest streams.session.timeout.ms that can be set for a group.", 1},
    {"leader.replication.throttled.rate", kLong, "9223372036854775807", "", true,
     "Like follower.replication.throttled.rate, but for the bytes that this broker sends.", 0,
     kLongMax},
    {"log.cleaner.backoff.ms", kLong, "15000", "", true,
     "Interval between checks for logs to compact. If topics.retention_check_ms is shorter, that "
     "interval applies.",
     0},
    {"log.cleaner.dedupe.buffer.size", kLong, "134217728", "", false,
     "Memory for the key maps of compaction. Set storage.compaction_memory_bytes instead."},
    {"log.cleaner.io.buffer.load.factor", kDouble, "0.9", "", false,
     "Maximum load factor of the key maps of compaction."},
    {"log.cleaner.io.buffer.size", kInt, "524288", "", false,
     "Memory for the read and write buffers of compaction.", 0},
    {"log.cleaner.io.max.bytes.per.second", kDouble, "1.7976931348623157E308", "", true,
     "Maximum bytes per second that compaction reads and writes on each shard."},
    {"log.cleaner.threads", kInt, "1", "", true,
     "0 turns compaction off. With any other value, each shard compacts one log at a time.", 0},
    {"max.connection.creation.rate", kInt, "2147483647", "", true,
     "Maximum number of new connections per second.", 0},
    {"max.connections", kInt, "2147483647", "", true,
     "Maximum number of client connections on all listeners. limits.connections also applies.", 0},
    {"max.connections.per.ip", kInt, "2147483647", "", true,
     "Maximum number of connections from one address.", 0},
    {"max.connections.per.ip.overrides", kString, "", "", true,
     "The limits of particular addresses, as a list of ADDRESS:COUNT."},
    {"metric.reporters", kList, "", "", false, "Plugins that receive metrics."},
    {"num.io.threads", kInt, "8", "", false,
     "Number of threads that handle requests. Set node.shards instead.", 1},
    {"num.network.threads", kInt, "3", "", false, "Threads that read and write sockets.", 1},
    {"num.recovery.threads.per.data.dir", kInt, "2", "", false, "Threads that recover logs.", 1},
    {"num.replica.fetchers", kInt, "1", "", false, "Threads that fetch from one leader.", 1},
    {"producer.id.expiration.ms", kInt, "86400000", "", false,
     "How long the state of an idle producer is kept. Set topics.producer_expiration_ms instead.",
     1},
    {"remote.fetch.max.wait.ms", kInt, "500", "", false,
     "Maximum wait for a read from tiered storage.", 1},
    {"remote.list.offsets.request.timeout.ms", kLong, "30000", "", false,
     "Timeout of an offset lookup in tiered storage.", 1},
    {"remote.log.index.file.cache.total.size.bytes", kLong, "1073741824", "", false,
     "Size of the local cache for the indexes of tiered storage.", 1},
    {"remote.log.manager.copier.thread.pool.size", kInt, "10", "", false,
     "Threads that copy to tiered storage.", 1},
    {"remote.log.manager.copy.max.bytes.per.second", kLong, "9223372036854775807", "", true,
     "Maximum bytes per second that a broker uploads. Each shard gets an equal part.", 1},
    {"remote.log.manager.expiration.thread.pool.size", kInt, "10", "", false,
     "Threads that delete expired segments from tiered storage.", 1},
    {"remote.log.manager.fetch.max.bytes.per.second", kLong, "9223372036854775807", "", true,
     "Maximum bytes per second that a broker reads from tiered storage. Each shard gets an equal "
     "part.",
     1},
    {"remote.log.manager.follower.thread.pool.size", kInt, "2", "", false,
     "Threads with which followers track tiered storage.", 1},
    {"remote.log.reader.threads", kInt, "10", "", false, "Threads that read tiered storage.", 1},
    {"replica.alter.log.dirs.io.max.bytes.per.second", kLong, "9223372036854775807", "", false,
     "Maximum bytes per second that are moved between two directories of a broker.", 0, kLongMax},
    {"replica.selector.class", kString, "", "", true,
     "If set, consumers are directed to a replica in their own rack (KIP-392).", INT64_MIN,
     kLongMax, "org.apache.kafka.common.replica.RackAwareReplicaSelector"},
    {"sasl.kerberos.kinit.cmd", kString, "/usr/bin/kinit", "", false, kTunesKerberos},
    {"sasl.kerberos.min.time.before.relogin", kLong, "60000", "", false, kTunesKerberos},
    {"sasl.kerberos.principal.to.local.rules", kList, "DEFAULT", "", false, kTunesKerberos},
    {"sasl.kerberos.service.name", kString, "", "", false, kTunesKerberos},
    {"sasl.kerberos.ticket.renew.jitter", kDouble, "0.05", "", false, kTunesKerberos},
    {"sasl.kerberos.ticket.renew.window.factor", kDouble, "0.8", "", false, kTunesKerberos},
    {"sasl.login.refresh.buffer.seconds", kShort, "300", "", false, kTunesOwnLogin},
    {"sasl.login.refresh.min.period.seconds", kShort, "60", "", false, kTunesOwnLogin},
    {"sasl.login.refresh.window.factor", kDouble, "0.8", "", false, kTunesOwnLogin},
    {"sasl.login.refresh.window.jitter", kDouble, "0.05", "", false, kTunesOwnLogin},
    {"share.coordinator.cached.buffer.max.bytes", kInt, "1048588", "", false,
     "Maximum size of a buffer that the share coordinator keeps for reuse.", 524'288},
    {"ssl.keymanager.algorithm", kString, "SunX509", "", false, kTunesJava},
    {"ssl.secure.random.implementation", kString, "", "", false, kTunesJava},
    {"ssl.trustmanager.algorithm", kString, "PKIX", "", false, kTunesJava},
    {kBackupIntervalConfig, kLong, "300000", "", true,
     "Interval between two backups in the bucket.", 10, 31'536'000'000},
    {kBackupRetentionConfig, kLong, "86400000", "", true,
     "How long a backup is kept. It must be at least four times taffrail.backup.interval.ms.", 40},
    {"taffrail.balance", kBoolean, "true", "", true,
     "Whether the cluster spreads replicas and leaders over its brokers by itself."},
    {"taffrail.balance.disk.percent", kInt, "80", "", true,
     "The balancer fills no disk beyond this percentage. It moves replicas off a disk that exceeds "
     "the limit by more than five points.",
     1, 90},
    {kTelemetryConfig, kBoolean, "false", "", true,
     "Whether clients are offered the telemetry requests, which give them an instance id."},
    {"taffrail.max.connections.per.user", kInt, "2147483647", "", true,
     "Maximum number of connections of one user. Super users are exempt.", 0},
    {"taffrail.max.connections.per.user.overrides", kString, "", "", true,
     "The limits of particular users, as a list of NAME:COUNT."},
    {kMirrorIntervalConfig, kInt, "5000", "", true,
     "Interval at which mirrors copy everything except records.", 10, 3'600'000},
    {kRelayIntervalConfig, kInt, "250", "", true,
     "How long a broker collects records of topics with taffrail.relay before uploading them as "
     "one object.",
     10, 1000},
    {"taffrail.retention.paused", kBoolean, "false", "", true,
     "If true, retention and compaction delete no records, and group offsets and transactional ids "
     "do not expire. The cluster sets it after an offline restore, and after a recovery that may "
     "have lost metadata."},
    {"taffrail.retire", kString, "none", "", true,
     "What to move off this broker: leaders (set by `cluster drain`) or replicas (set by `cluster "
     "decommission`). A decommissioned broker is unregistered once it is empty.",
     INT64_MIN, kLongMax, "none,leaders,replicas"},
    {kSchemasBytesConfig, kLong, "268435456", "", true,
     "Maximum size of all stored schemas, which every gateway holds in memory.", 0, kLongMax},
    {kSubjectBytesConfig, kLong, "33554432", "", true,
     "Maximum size of the stored schemas of one subject.", 0, kLongMax},
    {kUserSchemasBytesConfig, kLong, "134217728", "", true,
     "Maximum size of the stored schemas that one user has registered.", 0, kLongMax},
    {kStrictConfig, kBoolean, "true", "", true,
     "Whether brokers enforce the security checks and connection limits that came with Taffrail "
     "0.5. If false, brokers only warn."},
    {kTopicLimitsConfig, kString, "", "", true,
     "Limits on the partitions, replicas and configs of topics, such as "
     "partitions=..24,retention.ms=1h..30d. The config taffrail.topic.limits.PREFIX limits only "
     "topics whose names begin with PREFIX."},
    {"taffrail.trash.retention.ms", kLong, "86400000", "", true,
     "Maximum time that the logs of deleted topics and moved replicas stay in the trash.", 0,
     kLongMax},
    {"transaction.partition.verification.enable", kBoolean, "true", "", false,
     "Whether the broker verifies that a transactional batch belongs to an open transaction."},
});
static_assert(std::ranges::is_sorted(kBrokerKeys, {}, &TopicConfigKey::name));
static_assert(std::ranges::count(kBrokerKeys, kRetireConfig, &TopicConfigKey::name) == 1);

// A range is the one that applies while the brokers' bounds have their defaults
// (controller/configs/group_configs.cc).
constexpr std::array kGroupKeys = std::to_array<TopicConfigKey>({
    {"consumer.assignment.interval.ms", kInt, "1000", "group.consumer.assignment.interval.ms", true,
     "Minimum time between two assignments of this group.", 0, 15'000},
    {"consumer.heartbeat.interval.ms", kInt, "5000", "group.consumer.heartbeat.interval.ms", true,
     "Interval at which the members of this group send heartbeats.", 5'000, 15'000},
    {"consumer.session.timeout.ms", kInt, "45000", "group.consumer.session.timeout.ms", true,
     "A member that sends no heartbeat for this long is removed from the group.", 45'000, 60'000},
    {kDeadLetterCopyConfig, kBoolean, "false", "", true,
     "Whether a dead letter has the key and the value of its record. If false, the letter has only "
     "headers that say where the record is and why it failed."},
    {kDeadLetterTopicConfig, kString, "", "", true,
     "The topic that gets a dead letter for each record that is rejected or reaches the delivery "
     "limit. That topic must have errors.deadletterqueue.group.enable=true. If no topic is named, "
     "such records are skipped."},
    {"share.assignment.interval.ms", kInt, "1000", "group.share.assignment.interval.ms", true,
     "Minimum time between two assignments of this group.", 0, 15'000},
    {"share.auto.offset.reset", kString, "latest", "", true,
     "Where the group starts in a topic that is new to it: latest, earliest, or an ISO 8601 "
     "duration before now, such as by_duration:PT1H."},
    {"share.delivery.count.limit", kInt, "5", "group.share.delivery.count.limit", true,
     "How many deliveries of a record may fail before the group gives the record up.", 2, 10},
    {"share.heartbeat.interval.ms", kInt, "5000", "group.share.heartbeat.interval.ms", true,
     "Interval at which the members of this group send heartbeats.", 5'000, 15'000},
    {"share.isolation.level", kString, "read_uncommitted", "", true,
     "With read_committed, records of a transaction are delivered only if it commits.", INT64_MIN,
     kLongMax, "read_committed,read_uncommitted"},
    {"share.partition.max.record.locks", kInt, "2000", "group.share.partition.max.record.locks",
     true, "Maximum number of locked records in one partition.", 100, 4000},
    {"share.record.lock.duration.ms", kInt, "30000", "group.share.record.lock.duration.ms", true,
     "How long a member may hold a record before the record is delivered again.", 15'000, 60'000},
    {"share.renew.acknowledge.enable", kBoolean, "true", "", true,
     "Whether a member may renew the lock of a record."},
    {"share.session.timeout.ms", kInt, "45000", "group.share.session.timeout.ms", true,
     "A member that sends no heartbeat for this long is removed from the group.", 45'000, 60'000},
    {"streams.assignment.interval.ms", kInt, "1000", "group.streams.assignment.interval.ms", true,
     "Minimum time between two assignments of this group.", 0, 15'000},
    {"streams.assignor.name", kString, "sticky", "", false,
     "The assignor of this group's tasks. There is only one.", INT64_MIN, kLongMax, "sticky"},
    {"streams.heartbeat.interval.ms", kInt, "5000", "group.streams.heartbeat.interval.ms", true,
     "Interval at which the members of this group send heartbeats.", 5'000, 15'000},
    {"streams.initial.rebalance.delay.ms", kInt, "3000", "group.streams.initial.rebalance.delay.ms",
     true, "How long a new group waits for more members before its first assignment.", 0},
    {"streams.num.standby.replicas", kInt, "0", "group.streams.num.standby.replicas", true,
     "Number of standby copies of each task that has a store.", 0, 2},
    {"streams.rack.aware.assignment.tags", kList, "", "", false,
     "The client tags by which a custom assignor would spread standby tasks."},
    {"streams.session.timeout.ms", kInt, "45000", "group.streams.session.timeout.ms", true,
     "A member that sends no heartbeat for this long is removed from the group.", 45'000, 60'000},
    {"taffrail.share.acquire.mode", kString, "client", "", true,
     "With record_limit, a fetch never locks more records than it asks for. With client, the "
     "consumer may choose to lock whole batches.",
     INT64_MIN, kLongMax, "client,record_limit"},
    {"taffrail.share.backoff.max.ms", kInt, "900000", "", true,
     "The longest wait before a failed record is delivered again.", 0},
    {"taffrail.share.backoff.ms", kInt, "0", "", true,
     "The wait before a failed record is delivered again. It doubles with each further failure.",
     0},
    {kCopiedTopicsConfig, kString, "", "", true,
     "The topics whose keys and values may be copied into dead letters, separated by commas. While "
     "copying is on, a dead letter from another topic is not written until you list that topic. "
     "With an empty list, only a user who may read every topic can turn copying on."},
    {"taffrail.share.delay.ms", kLong, "0", "", true,
     "Delay before a record's first delivery, counted from the timestamp of its batch.", 0,
     31'536'000'000},
    {"taffrail.share.delivery.count.limit", kInt, "5", "", true,
     "Replaces share.delivery.count.limit, with a wider range. The bounds below apply to it only "
     "if you set them.",
     1, 100},
    {kShareFilterConfig, kString, "", "", true,
     "The group skips records that do not match this filter: key=REGEX or header.NAME=REGEX, in "
     "RE2 syntax. A filter is not access control, because the batches sent to a worker "
     "may still contain skipped records."},
    {"taffrail.share.free.closes", kInt, "0", "", true,
     "How many times a record may be returned by a member's clean shutdown without counting as a "
     "failed delivery.",
     0, 100},
    {"taffrail.share.max.waiting", kInt, "10000", "", true,
     "Maximum number of pending retries and blocked keys in one partition. At the limit no new "
     "records are delivered. With taffrail.share.order=key, records scheduled for later count too. "
     "Consecutive records with the same due time and delivery count are counted once.",
     1, 100'000},
    {"taffrail.share.order", kString, "none", "", true,
     "With the value key, a record is delivered only when all earlier records with the same key "
     "are finished.",
     INT64_MIN, kLongMax, "none,key"},
    {"taffrail.share.record.lock.duration.ms", kInt, "30000", "", true,
     "Replaces share.record.lock.duration.ms, with a wider range. The bounds below apply to it "
     "only if you set them.",
     1000, 43'200'000},
});
static_assert(std::ranges::is_sorted(kGroupKeys, {}, &TopicConfigKey::name));

}  // namespace

std::span<const TopicConfigKey> broker_config_keys() { return kBrokerKeys; }
std::span<const TopicConfigKey> group_config_keys() { return kGroupKeys; }

bool is_topic_limits_config(std::string_view name) {
  return name.substr(0, name.find('.', kTopicLimitsConfig.size())) == kTopicLimitsConfig;
}

bool is_cluster_restriction(std::string_view name) {
  return is_topic_limits_config(name) || name == kStrictConfig || name == kSchemasBytesConfig ||
         name == kSubjectBytesConfig || name == kUserSchemasBytesConfig;
}

const TopicConfigKey* find_setting(std::span<const TopicConfigKey> keys, std::string_view name) {
  if (is_topic_limits_config(name)) name = kTopicLimitsConfig;
  // A listener may itself be named SSL or SASL. A search that fails removes nothing.
  if (name.starts_with("listener.name."))
    name.remove_prefix(std::max(name.rfind(".ssl.") + 1, name.rfind(".sasl.") + 1));
  const auto it = std::ranges::find(keys, name, &TopicConfigKey::name);
  return it == keys.end() ? nullptr : &*it;
}

Result<> check_broker_configs(const ConfigMap& set) {
  for (const auto& [name, value] : set) {
    const TopicConfigKey* key = find_setting(kBrokerKeys, name);
    if (key == nullptr) continue;
    // A list that nobody reads may be anything.
    if (key->type == kList && !key->acts) continue;
    TRY(is_topic_limits_config(name) ? check_topic_limits(name, value) : check_config(*key, value));
  }
  return {};
}

std::optional<std::string> unserved_topic_config(const ClusterImage& image, std::string_view topic,
                                                 const ConfigMap& before, const ConfigMap& after) {
  if (auto why = unserved_tier_config(image, topic, before, after)) return why;
  // A leader of an earlier release would ignore these configs. As the leader of group 0 it would
  // refuse every later change of the topic, whatever their values.
  if (const int16_t level = feature_level(image, kFormatVersion); level < 3)
    for (const auto& [name, value] : after)
      if (name == kCheckOffsetsConfig || name == kWriteCachingConfig ||
          name.starts_with("confluent."))
        return fmt::format(
            "{} needs {} 3, and the cluster is at {}. The level rises by itself once every broker "
            "runs version 0.3 or later.",
            name, kFormatVersion, level);
  for (const std::string_view name : {kDeliverCachedConfig, kRecordBytesConfig, kRelayConfig})
    if (after.contains(name))
      if (auto why = why_delivery_level_is_missing(image, name)) return why;
  if (auto why = why_not_relayed(image, topic, before, after)) return why;
  for (const auto& [name, value] : after)
    if (name.starts_with("taffrail.share."))
      if (auto why = why_queue_level_is_missing(image, name)) return why;
  // Coordinators and the registry write records that neither check would accept.
  if (is_internal_topic(topic) && is_config_true(after, kCheckOffsetsConfig))
    return fmt::format("{} cannot be enabled for the topic {}.", kCheckOffsetsConfig, topic);
  if ((is_internal_topic(topic) || topic == security::kSchemasTopic) && validates_schema_ids(after))
    return fmt::format("Schema validation cannot be enabled for the topic {}.", topic);
  if (!is_config_true(after, kWriteCachingConfig)) {
    if (!is_config_true(after, kDeliverCachedConfig)) return std::nullopt;
    return fmt::format("{}=true needs {}=true. Turn both on, or both off.", kDeliverCachedConfig,
                       kWriteCachingConfig);
  }
  if (is_internal_topic(topic) || topic == security::kSchemasTopic)
    return fmt::format("{} cannot be enabled for the topic {}.", kWriteCachingConfig, topic);
  if (is_config_true(after, kCheckOffsetsConfig))
    return fmt::format(
        "{} cannot be enabled together with {}, because two writers could then be acknowledged "
        "for the same offset.",
        kWriteCachingConfig, kCheckOffsetsConfig);
  return std::nullopt;
}

Retirement retirement_of(const ClusterImage& image, BrokerId broker) {
  const ConfigMap& configs = image.settings().configs_of(broker);
  const auto it = configs.find(kRetireConfig);
  if (it == configs.end()) return Retirement::kNone;
  const std::vector<std::string_view> value =
      config_list(it->second);  // Blanks around it count for nothing.
  if (value.size() != 1 || value[0] == "none") return Retirement::kNone;
  return value[0] == "replicas" ? Retirement::kReplicas : Retirement::kLeaders;
}

bool takes_replicas(const ClusterImage& image, BrokerId broker) {
  return retirement_of(image, broker) == Retirement::kNone && !is_controller_only(image, broker);
}

}  // namespace taffrail
