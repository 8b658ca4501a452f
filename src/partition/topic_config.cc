#include "partition/topic_config.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <limits>

#include "base/check.h"
#include "base/conditional_append.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail {
namespace {

constexpr int64_t kIntMax = INT32_MAX;
constexpr std::string_view kLongMaxText = "9223372036854775807";
constexpr std::string_view kCodecs = "uncompressed,zstd,lz4,snappy,gzip,producer";
constexpr std::string_view kValidateKeys = "confluent.key.schema.validation";
constexpr std::string_view kValidateValues = "confluent.value.schema.validation";
constexpr std::string_view kShareHeadersConfig = "taffrail.share.headers";
constexpr std::string_view kShareRetainConfig = "taffrail.share.retain";
// The other strategies name a subject after the record's type, which only a parsed schema shows.
constexpr std::string_view kTopicNameStrategy =
    "io.confluent.kafka.serializers.subject.TopicNameStrategy";

using enum ConfigType;

// Sorted by name: find_topic_config_key() searches it, and people read it in
// docs/reference/settings.md. Defaults and ranges as Kafka 4.x has them (LogConfig,
// ServerTopicConfigSynonyms; floors: KIP-1030).
constexpr std::array kKeys = {
    TopicConfigKey{
        "cleanup.policy", kList, "delete", "log.cleanup.policy", true,
        "How old records are removed: delete removes whole segments, and compact keeps the last "
        "record of each key. Both may be listed. An empty list keeps everything.",
        INT64_MIN, INT64_MAX, "compact,delete"},
    TopicConfigKey{"compression.gzip.level", kInt, "-1", "compression.gzip.level", false,
                   "Compression level for gzip; -1 is the library's default.", -1, 9},
    TopicConfigKey{"compression.lz4.level", kInt, "9", "compression.lz4.level", false,
                   "Compression level for lz4.", 1, 17},
    TopicConfigKey{
        "compression.type", kString, "producer", "compression.type", true,
        "The codec with which batches are stored. By default the producer's codec is kept.",
        INT64_MIN, INT64_MAX, kCodecs},
    TopicConfigKey{"compression.zstd.level", kInt, "3", "compression.zstd.level", false,
                   "Compression level for zstd.", -131072, 22},
    TopicConfigKey{kValidateKeys, kBoolean, "false", "", true,
                   "Whether each key that is not null must begin with the id of a schema of the "
                   "subject TOPIC-key."},
    TopicConfigKey{"confluent.key.subject.name.strategy", kString, kTopicNameStrategy, "", true,
                   "How the subject of keys is named. Only the default is supported.", INT64_MIN,
                   INT64_MAX, kTopicNameStrategy},
    TopicConfigKey{kValidateValues, kBoolean, "false", "", true,
                   "Whether each value that is not null must begin with the id of a schema of the "
                   "subject TOPIC-value."},
    TopicConfigKey{"confluent.value.subject.name.strategy", kString, kTopicNameStrategy, "", true,
                   "How the subject of values is named. Only the default is supported.", INT64_MIN,
                   INT64_MAX, kTopicNameStrategy},
    TopicConfigKey{"delete.retention.ms", kLong, "86400000", "log.cleaner.delete.retention.ms",
                   true, "How long a tombstone stays readable after compaction.", 0},
    TopicConfigKey{"errors.deadletterqueue.group.enable", kBoolean, "false", "", true,
                   "Whether share groups may write dead letters to this topic."},
    TopicConfigKey{"file.delete.delay.ms", kLong, "60000", "log.segment.delete.delay.ms", true,
                   "Maximum time that the topic's deleted logs stay in the trash, from which they "
                   "can be undeleted. It applies only if you set it.",
                   0},
    TopicConfigKey{"flush.messages", kLong, kLongMaxText, "log.flush.interval.messages", false,
                   "Records between two syncs; every record is synced at once regardless.", 1},
    TopicConfigKey{
        "flush.ms", kLong, kLongMaxText, "log.flush.interval.ms", true,
        "With write.caching, the longest time for which an acknowledged record may stay unsynced. "
        "After that time, new acknowledgements wait for the sync. Values above 100 count as 100.",
        0},
    TopicConfigKey{
        "follower.replication.throttled.replicas", kList, "", "", true,
        "Replicas whose replication is throttled on the follower: PARTITION:BROKER, or * for all."},
    TopicConfigKey{"index.interval.bytes", kInt, "4096", "log.index.interval.bytes", false,
                   "Bytes between two entries of the offset index.", 0},
    TopicConfigKey{
        "leader.replication.throttled.replicas", kList, "", "", true,
        "Replicas whose replication is throttled on the leader: PARTITION:BROKER, or * for all."},
    TopicConfigKey{
        "local.retention.bytes", kLong, "-2", "log.local.retention.bytes", true,
        "With tiered storage, the bytes that are kept locally; -2 means retention.bytes.", -2},
    TopicConfigKey{"local.retention.ms", kLong, "-2", "log.local.retention.ms", true,
                   "With tiered storage, how long records are kept locally; -2 means retention.ms.",
                   -2},
    TopicConfigKey{"max.compaction.lag.ms", kLong, kLongMaxText,
                   "log.cleaner.max.compaction.lag.ms", true,
                   "Maximum time that a record stays uncompacted.", 1},
    TopicConfigKey{kRecordBytesConfig, kInt, "2147483639", kRecordBytesConfig, true,
                   "Maximum size of one record of a compressed batch, after decompression.", 1,
                   kAnyRecordBytes},
    TopicConfigKey{"max.message.bytes", kInt, "1048588", "message.max.bytes", true,
                   "Maximum size of a record batch, after compression.", 0},
    TopicConfigKey{"message.timestamp.after.max.ms", kLong, "3600000",
                   "log.message.timestamp.after.max.ms", true,
                   "How much later than the broker's clock a record's timestamp may be.", 0},
    TopicConfigKey{"message.timestamp.before.max.ms", kLong, kLongMaxText,
                   "log.message.timestamp.before.max.ms", true,
                   "How much earlier than the broker's clock a record's timestamp may be.", 0},
    TopicConfigKey{"message.timestamp.type", kString, "CreateTime", "log.message.timestamp.type",
                   true,
                   "Whether a record's timestamp is set by the producer (CreateTime) or by the "
                   "broker (LogAppendTime).",
                   INT64_MIN, INT64_MAX, "CreateTime,LogAppendTime"},
    TopicConfigKey{"min.cleanable.dirty.ratio", kDouble, "0.5", "log.cleaner.min.cleanable.ratio",
                   true, "The fraction of a log that must be uncompacted before compaction starts.",
                   0, 1},
    TopicConfigKey{"min.compaction.lag.ms", kLong, "0", "log.cleaner.min.compaction.lag.ms", true,
                   "Minimum time that a record stays uncompacted.", 0},
    TopicConfigKey{"min.insync.replicas", kInt, "1", "min.insync.replicas", true,
                   "How many replicas must store a record before it is acknowledged with acks=all. "
                   "A majority is always required.",
                   1},
    TopicConfigKey{"preallocate", kBoolean, "false", "log.preallocate", false,
                   "Whether a segment's file is allocated when it is created."},
    TopicConfigKey{
        "remote.copy.lag.bytes", kLong, "-1", "log.remote.copy.lag.bytes", true,
        "With tiered storage, a segment is uploaded once this many newer bytes follow it, unless "
        "remote.copy.lag.ms or a backup uploads it earlier. -1 means local.retention.bytes.",
        -1},
    TopicConfigKey{
        "remote.copy.lag.ms", kLong, "0", "log.remote.copy.lag.ms", true,
        "With tiered storage, a segment is uploaded once it is this old, unless "
        "remote.copy.lag.bytes or a backup uploads it earlier. -1 means local.retention.ms.",
        -1},
    TopicConfigKey{
        "remote.log.copy.disable", kBoolean, "false", "", true,
        "If true, a tiered topic stops uploading, and its local retention no longer applies."},
    TopicConfigKey{"remote.log.delete.on.disable", kBoolean, "false", "", true,
                   "Whether tiered storage may be switched off, which deletes the records that are "
                   "only in the bucket."},
    TopicConfigKey{"remote.storage.enable", kBoolean, "false", "", true,
                   "Whether records are uploaded to the bucket, and leave the brokers' disks after "
                   "the local retention."},
    TopicConfigKey{"retention.bytes", kLong, "-1", "log.retention.bytes", true,
                   "Size of a partition above which its oldest segments are deleted. A negative "
                   "value means no limit."},
    TopicConfigKey{"retention.ms", kLong, "604800000", "log.retention.ms", true,
                   "How long records are kept. A segment is deleted when all its records are older "
                   "than this. -1 means no limit.",
                   -1},
    TopicConfigKey{"segment.bytes", kInt, "1073741824", "log.segment.bytes", true,
                   "Size at which a segment is closed and the next begins.", 1'048'576},
    TopicConfigKey{"segment.index.bytes", kInt, "10485760", "log.index.size.max.bytes", false,
                   "The size of an index file.", 4},
    TopicConfigKey{"segment.jitter.ms", kLong, "0", "log.roll.jitter.ms", false,
                   "Maximum random time that is subtracted from segment.ms.", 0},
    TopicConfigKey{
        "segment.ms", kLong, "604800000", "log.roll.ms", true,
        "Time after its first record at which a segment is closed, even if it is not full.", 1},
    TopicConfigKey{"taffrail.backup", kBoolean, "false", "taffrail.backup", true,
                   "Whether records are uploaded to the bucket for backups. A tiered topic is "
                   "always uploaded."},
    TopicConfigKey{kCheckOffsetsConfig, kBoolean, "false", "", true,
                   "Whether a batch is appended only if its base offset equals the log's end "
                   "offset. The schema registry sets it on its topic. Ordinary producers and "
                   "transactions cannot write to such a topic."},
    TopicConfigKey{kDeliverCachedConfig, kBoolean, "false", "", true,
                   "Whether consumers with read_uncommitted get a record as soon as a majority of "
                   "the replicas has it in memory. A crash can then lose a record that was already "
                   "read. This config needs write.caching, and delays syncs by up to 5 ms."},
    TopicConfigKey{kRelayConfig, kBoolean, "false", "", true,
                   "Whether replication to other racks passes through the bucket, which is cheaper "
                   "and slower. Acknowledgements then wait for a majority, also with acks=1."},
    TopicConfigKey{"taffrail.retention.paused", kBoolean, "false", "", true,
                   "If true, retention and compaction delete no records of this topic. "
                   "`backup restore` sets it."},
    TopicConfigKey{
        kShareHeadersConfig, kBoolean, "false", "", true,
        "Whether share groups obey the record headers taffrail-deliver-at (when to deliver) and "
        "taffrail-group (to which group). The leader then has to decompress each batch."},
    TopicConfigKey{
        kShareRetainConfig, kBoolean, "false", "", true,
        "Whether records that a share group has not finished are kept beyond retention.ms. "
        "retention.bytes still deletes them."},
    TopicConfigKey{"unclean.leader.election.enable", kBoolean, "false",
                   "unclean.leader.election.enable", false,
                   "Whether a replica that may lack acknowledged records can be made the leader."},
    TopicConfigKey{kWriteCachingConfig, kBoolean, "false", "", true,
                   "Whether a record is acknowledged when a majority of the replicas has it in "
                   "memory, before it is on disk. The record is lost if all those replicas crash "
                   "before they sync it."},
};
static_assert(std::ranges::is_sorted(kKeys, {}, &TopicConfigKey::name));

std::optional<int64_t> parse_long(std::string_view value) {
  return parse_java_number(without_blanks(value));
}

std::optional<double> parse_double(std::string_view value) {
  return parse_java_number<double>(without_blanks(value));
}

// The value comes from a client, so it is shown truncated and on one line.
std::string shown(std::string_view value) {
  constexpr size_t kShownMax = 64;
  std::string out(value.substr(0, kShownMax));
  for (char& c : out)
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) c = '?';
  return value.size() > kShownMax ? out + "..." : out;
}

std::unexpected<Error> wrong(std::string_view name, std::string_view value, std::string_view why) {
  return fail({Errc::kInvalid, fmt::format("\"{}\" {}", shown(value), why)}, shown(name));
}

bool in_list(std::string_view element, std::string_view choices) {
  const std::vector<std::string_view> all = config_list(choices);
  return std::ranges::find(all, element) != all.end();
}

bool is_throttled_replica(std::string_view text) {
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos || colon == 0 || colon + 1 == text.size()) return false;
  for (size_t i = 0; i < text.size(); ++i)
    if (i != colon && (text[i] < '0' || text[i] > '9')) return false;
  return true;
}

Result<> check_list(const TopicConfigKey& key, std::string_view value) {
  const std::vector<std::string_view> elements = config_list(value);
  for (size_t i = 0; i < elements.size(); ++i) {
    const std::string_view element = elements[i];
    if (!key.choices.empty() && !in_list(element, key.choices))
      return wrong(key.name, element, fmt::format("is not one of {}", key.range()));
    if (key.choices.empty() && element == "*" && elements.size() > 1)
      return wrong(key.name, element, "cannot be combined with other entries");
    if (key.choices.empty() && element != "*" && !is_throttled_replica(element))
      return wrong(key.name, element, "must be PARTITION:BROKER, or a single *");
  }
  // Sorted, because a throttle list may be long.
  std::vector<std::string_view> sorted = elements;
  std::ranges::sort(sorted);
  const auto twice = std::ranges::adjacent_find(sorted);
  if (twice != sorted.end()) return wrong(key.name, *twice, "is named twice");
  return {};
}

int64_t minimum(const TopicConfigKey& key, const TopicConfigLimits& limits) {
  return key.name == "segment.bytes" ? limits.segment_bytes_min : key.min;
}

std::string range_text(int64_t min, int64_t max) {
  if (min == INT64_MIN && max == INT64_MAX) return {};
  if (max == INT64_MAX) return fmt::format("at least {}", min);
  return fmt::format("{} to {}", min, max);
}

std::optional<int64_t> long_of(const ConfigMap& set, std::string_view name) {
  const auto it = set.find(name);
  return it == set.end() ? std::nullopt : parse_long(it->second);
}

std::optional<double> double_of(const ConfigMap& set, std::string_view name) {
  const auto it = set.find(name);
  return it == set.end() ? std::nullopt : parse_double(it->second);
}

int64_t default_long(std::string_view name) {
  const TopicConfigKey* key = find_topic_config_key(name);
  CHECK(key != nullptr);
  return parse_long(key->default_value).value();
}

}  // namespace

std::string_view config_type_name(ConfigType type) {
  switch (type) {
    case kBoolean:
      return "boolean";
    case kString:
      return "string";
    case kInt:
      return "int";
    case kShort:
      return "short";
    case kLong:
      return "long";
    case kDouble:
      return "double";
    case kList:
      return "list";
  }
  return "unknown";
}

std::string TopicConfigKey::range() const {
  if (!choices.empty()) {
    return joined(config_list(choices));
  }
  return range_text(min, max);
}

std::span<const TopicConfigKey> topic_config_keys() { return kKeys; }

const TopicConfigKey* find_topic_config_key(std::string_view name) {
  const auto it = std::ranges::lower_bound(kKeys, name, {}, &TopicConfigKey::name);
  return it != kKeys.end() && it->name == name ? &*it : nullptr;
}

const TopicConfigKey* find_topic_config_by_synonym(std::string_view name) {
  if (name.empty()) return nullptr;
  const auto it = std::ranges::find(kKeys, name, &TopicConfigKey::broker_synonym);
  return it == kKeys.end() ? nullptr : &*it;
}

bool is_retired_topic_config(std::string_view name) {
  return name == "message.format.version" || name == "message.downconversion.enable" ||
         name == "message.timestamp.difference.max.ms";
}

std::vector<std::string_view> config_list(std::string_view value) {
  if (without_blanks(value).empty()) return {};
  std::vector<std::string_view> elements = split_at(value, ",");
  for (std::string_view& element : elements) element = without_blanks(element);
  return elements;
}

int64_t config_number(std::string_view value) { return parse_long(value).value_or(0); }

Result<> check_topic_config(std::string_view name, std::string_view value,
                            const TopicConfigLimits& limits) {
  const TopicConfigKey* known = find_topic_config_key(name);
  if (known == nullptr)
    return fail(Errc::kInvalid, fmt::format("{}: no such topic config", shown(name)));
  TopicConfigKey key = *known;
  key.min = minimum(key, limits);
  return check_config(key, value);
}

Result<> check_config(const TopicConfigKey& key, std::string_view value) {
  const std::string_view name = key.name;
  switch (key.type) {
    case kBoolean:
      if (!equal_ignoring_case(without_blanks(value), "true") &&
          !equal_ignoring_case(without_blanks(value), "false"))
        return wrong(name, value, "is neither true nor false");
      return {};
    case kString:
      if (!key.choices.empty() && !in_list(without_blanks(value), key.choices))
        return wrong(name, value, fmt::format("is not one of {}", key.range()));
      return {};
    case kList:
      return check_list(key, value);
    case kDouble: {
      const std::optional<double> number = parse_double(value);
      if (!number) return wrong(name, value, "is not a number");
      // Written so that NaN is refused.
      if (!(*number >= static_cast<double>(key.min) &&
            (key.max == INT64_MAX || *number <= static_cast<double>(key.max))))
        return wrong(name, value, fmt::format("is not {}", key.range()));
      return {};
    }
    case kShort:
    case kInt:
    case kLong:
      break;
  }
  const std::optional<int64_t> number = parse_long(value);
  if (!number) return wrong(name, value, "is not a whole number");
  if (*number < key.min || *number > key.max)
    return wrong(name, value, fmt::format("is not {}", range_text(key.min, key.max)));
  if (key.type == kInt && (*number > kIntMax || *number < INT32_MIN))
    return wrong(name, value, fmt::format("is more than {}", kIntMax));
  return {};
}

Result<> check_topic_configs(const ConfigMap& set, const TopicConfigLimits& limits) {
  for (const auto& [name, value] : set) TRY(check_topic_config(name, value, limits));
  const int64_t lag_min =
      long_of(set, "min.compaction.lag.ms").value_or(default_long("min.compaction.lag.ms"));
  const int64_t lag_max =
      long_of(set, "max.compaction.lag.ms").value_or(default_long("max.compaction.lag.ms"));
  if (lag_min > lag_max)
    return fail(Errc::kInvalid,
                fmt::format("min.compaction.lag.ms: {} is more than max.compaction.lag.ms, {}",
                            lag_min, lag_max));
  return {};
}

ConfigMap with_cluster_defaults(const ConfigMap& topic, const ConfigMap& cluster) {
  ConfigMap out = topic;
  for (const TopicConfigKey& key : kKeys) {
    if (key.broker_synonym.empty() || out.contains(key.name)) continue;
    const auto it = cluster.find(key.broker_synonym);
    if (it != cluster.end()) out.emplace(key.name, it->second);
  }
  return out;
}

bool is_config_true(const ConfigMap& set, std::string_view name) {
  const auto it = set.find(name);
  return it != set.end() && equal_ignoring_case(without_blanks(it->second), "true");
}

bool validates_schema_ids(const ConfigMap& set) {
  return is_config_true(set, kValidateKeys) || is_config_true(set, kValidateValues);
}

void TopicConfig::allow_compaction(const ConfigMap& broker) {
  compaction_allowed =
      long_of(broker, "log.cleaner.threads").value_or(1) > 0 && !is_retention_paused;
  cleaner_backoff_ms = long_of(broker, "log.cleaner.backoff.ms").value_or(cleaner_backoff_ms);
  // Kafka's "no limit" is the largest double.
  if (const auto rate = double_of(broker, "log.cleaner.io.max.bytes.per.second");
      rate && *rate >= 1 && *rate < 1e12)
    cleaner_bytes_per_second = static_cast<int64_t>(*rate);
}

// The controller refuses write.caching together with taffrail.check.offsets.
Duration TopicConfig::caching_age_max() const {
  constexpr int64_t kAgeMaxMs = 100;
  if (!write_caching || check_offsets) return {};
  return Duration::from_ms(std::clamp<int64_t>(flush_ms, 0, kAgeMaxMs));
}

// With a lower limit, the delay itself would often end the counting from memory.
bool TopicConfig::defers_syncs() const { return delivers_cached && caching_age_max() >= 50_ms; }

TopicConfig TopicConfig::from(const ConfigMap& set) {
  TopicConfig out;
  const auto number = [&](std::string_view name, auto& field) {
    using Field = std::remove_reference_t<decltype(field)>;
    const std::optional<int64_t> value = long_of(set, name);
    if (value && *value >= std::numeric_limits<Field>::min() &&
        *value <= std::numeric_limits<Field>::max())
      field = static_cast<Field>(*value);
  };
  number("retention.ms", out.retention_ms);
  number("retention.bytes", out.retention_bytes);
  number("segment.bytes", out.segment_bytes);
  number("segment.ms", out.segment_ms);
  number("max.message.bytes", out.max_message_bytes);
  number(kRecordBytesConfig, out.max_record_bytes);
  number("min.insync.replicas", out.min_insync_replicas);
  number("message.timestamp.before.max.ms", out.timestamp_before_max_ms);
  number("message.timestamp.after.max.ms", out.timestamp_after_max_ms);
  number("min.compaction.lag.ms", out.min_compaction_lag_ms);
  number("max.compaction.lag.ms", out.max_compaction_lag_ms);
  number("delete.retention.ms", out.delete_retention_ms);
  number("flush.ms", out.flush_ms);
  number("local.retention.ms", out.local_retention_ms);
  number("local.retention.bytes", out.local_retention_bytes);
  number("remote.copy.lag.ms", out.copy_lag_ms);
  number("remote.copy.lag.bytes", out.copy_lag_bytes);
  if (const auto ratio = double_of(set, "min.cleanable.dirty.ratio");
      ratio && *ratio >= 0 && *ratio <= 1)
    out.dirty_permille = static_cast<uint32_t>(*ratio * 1000);
  out.check_offsets = is_config_true(set, kCheckOffsetsConfig);
  out.write_caching = is_config_true(set, kWriteCachingConfig);
  out.delivers_cached = is_config_true(set, kDeliverCachedConfig);
  out.is_relayed = is_config_true(set, kRelayConfig);
  out.keeps_unfinished = is_config_true(set, kShareRetainConfig);
  out.obeys_share_headers = is_config_true(set, kShareHeadersConfig);
  out.is_backed_up = is_config_true(set, "taffrail.backup");
  out.is_tiered = is_config_true(set, "remote.storage.enable");
  out.is_copy_disabled = is_config_true(set, "remote.log.copy.disable");
  out.deletes_on_disable = is_config_true(set, "remote.log.delete.on.disable");
  out.is_retention_paused = is_config_true(set, "taffrail.retention.paused");
  out.validates_keys = is_config_true(set, kValidateKeys);
  out.validates_values = is_config_true(set, kValidateValues);
  out.retention_ms = std::max<int64_t>(out.retention_ms, -1);
  out.retention_bytes = std::max<int64_t>(out.retention_bytes, -1);

  if (const auto it = set.find("message.timestamp.type"); it != set.end())
    if (without_blanks(it->second) == "LogAppendTime")
      out.timestamp_type = TimestampType::kLogAppendTime;

  // Kafka's codec numbers (record batch attributes, bits 0 to 2).
  constexpr std::array<std::string_view, 5> kByNumber = {"uncompressed", "gzip", "snappy", "lz4",
                                                         "zstd"};
  if (const auto it = set.find("compression.type"); it != set.end()) {
    const auto codec = std::ranges::find(kByNumber, without_blanks(it->second));
    if (codec != kByNumber.end()) out.compression = static_cast<int8_t>(codec - kByNumber.begin());
  }
  if (const auto it = set.find("cleanup.policy"); it != set.end()) {
    out.compacted = in_list("compact", it->second);
    out.deleted = in_list("delete", it->second);
  }
  return out;
}

}  // namespace taffrail
