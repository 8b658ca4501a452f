// Topic configs: one table of keys, from which defaults, checks, DescribeConfigs and the docs all
// come. Names, defaults and ranges are Kafka's (topic configs of Kafka 4.x, KIP-1030
// floors).
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "record/batch.h"

namespace taffrail {

enum class ConfigType : uint8_t {  // Kafka's numbers (DescribeConfigs v3+).
  kBoolean = 1,
  kString = 2,
  kInt = 3,
  kShort = 4,
  kLong = 5,
  kDouble = 6,
  kList = 7,
};

inline constexpr std::string_view kWriteCachingConfig = "write.caching";
inline constexpr std::string_view kDeliverCachedConfig = "taffrail.deliver.cached";
inline constexpr std::string_view kRelayConfig = "taffrail.relay";
inline constexpr std::string_view kRecordBytesConfig = "max.decompressed.message.bytes";
/// The default of kRecordBytesConfig, which is the size of Java's largest array.
inline constexpr int32_t kAnyRecordBytes = 2'147'483'639;

struct TopicConfigKey {
  std::string_view name;
  ConfigType type;
  std::string_view default_value;
  /// The cluster-wide key that supplies the default ("log.retention.ms").
  std::string_view broker_synonym;
  bool acts;             ///< False: checked, kept and described, but nothing follows from it yet.
  std::string_view doc;  ///< One sentence.
  int64_t min = INT64_MIN;  ///< Least number; both ends are allowed.
  int64_t max = INT64_MAX;
  /// What a string, or each element of a list, may be: "a,b"; empty: anything.
  std::string_view choices = {};
  /// "at least -1", "delete, compact"; empty if any value of the type is valid. For people.
  std::string range() const;
};

/// "boolean", "int", ...: as Kafka's documentation names them.
std::string_view config_type_name(ConfigType type);

/// Floors that a test world sets lower than Kafka has them, to see many small segments.
struct TopicConfigLimits {
  int64_t segment_bytes_min = 1'048'576;
};

/// Checks one key, by itself. Errors: as check_topic_config.
Result<> check_config(const TopicConfigKey& key, std::string_view value);
/// Parses a number that check_config accepted.
int64_t config_number(std::string_view value);

/// Every key that CreateTopics and IncrementalAlterConfigs accept, sorted by name.
std::span<const TopicConfigKey> topic_config_keys();
const TopicConfigKey* find_topic_config_key(std::string_view name);
/// Keys that Kafka no longer defines but tools still send; accepted and dropped.
bool is_retired_topic_config(std::string_view name);
/// Errors: kInvalid with the reason, as a person may read it ("retention.ms: \"x\" is not a whole
/// number").
Result<> check_topic_config(std::string_view name, std::string_view value,
                            const TopicConfigLimits& limits = {});

/// What was set on a topic, by key; absent keys have their default.
using ConfigMap = std::map<std::string, std::string, std::less<>>;

/// Checks each value and the constraints between values. Errors: as check_topic_config.
Result<> check_topic_configs(const ConfigMap& set, const TopicConfigLimits& limits = {});

/// The topic key whose cluster-wide default is the broker config `name` ("log.retention.ms"); null
/// if none.
const TopicConfigKey* find_topic_config_by_synonym(std::string_view name);
/// What acts on a topic: its own values, and under them the cluster's, by topic key. `cluster` is
/// by broker key ("log.retention.ms"), as the cluster's image has it.
ConfigMap with_cluster_defaults(const ConfigMap& topic, const ConfigMap& cluster);

/// The elements of a list value, blanks around them dropped; none for an empty value.
std::vector<std::string_view> config_list(std::string_view value);

/// Whether the boolean config `name` is set to true.
bool is_config_true(const ConfigMap& set, std::string_view name);
/// TopicConfig::from(set).validates(), at less cost.
bool validates_schema_ids(const ConfigMap& set);

/// The effective values, typed. A value that check_topic_config would reject counts as absent. A
/// negative retention is "for ever", as Kafka has it.
struct TopicConfig {
  int64_t retention_ms = 604'800'000;  ///< -1: for ever.
  int64_t retention_bytes = -1;
  int64_t segment_bytes = 1'073'741'824;
  int64_t segment_ms = 604'800'000;
  int32_t max_message_bytes = 1'048'588;
  int32_t max_record_bytes = kAnyRecordBytes;  ///< kRecordBytesConfig.
  int32_t min_insync_replicas = 1;
  TimestampType timestamp_type = TimestampType::kCreateTime;
  int64_t timestamp_before_max_ms = INT64_MAX;
  int64_t timestamp_after_max_ms = 3'600'000;
  int8_t compression = -1;  ///< -1: producer; else a codec number (0 uncompressed ... 4 zstd).
  bool compacted = false;   ///< cleanup.policy names compact: keyless records are refused.
  bool deleted = true;      ///< cleanup.policy names delete: retention acts.
  uint32_t dirty_permille = 500;  ///< min.cleanable.dirty.ratio.
  int64_t min_compaction_lag_ms = 0;
  int64_t max_compaction_lag_ms = INT64_MAX;
  int64_t delete_retention_ms = 86'400'000;
  bool check_offsets = false;     ///< taffrail.check.offsets.
  bool validates_keys = false;    ///< confluent.key.schema.validation.
  bool validates_values = false;  ///< confluent.value.schema.validation.
  bool write_caching = false;
  bool delivers_cached = false;  ///< taffrail.deliver.cached.
  bool is_relayed = false;       ///< taffrail.relay.
  int64_t flush_ms = INT64_MAX;
  bool keeps_unfinished = false;       ///< taffrail.share.retain.
  bool obeys_share_headers = false;    ///< taffrail.share.headers.
  bool is_backed_up = false;           ///< taffrail.backup.
  bool is_tiered = false;              ///< remote.storage.enable.
  bool is_copy_disabled = false;       ///< remote.log.copy.disable.
  bool deletes_on_disable = false;     ///< remote.log.delete.on.disable.
  bool is_retention_paused = false;    ///< The topic's own taffrail.retention.paused.
  int64_t local_retention_ms = -2;     ///< -2: as `retention_ms`.
  int64_t local_retention_bytes = -2;  ///< -2: as `retention_bytes`.
  int64_t copy_lag_ms = 0;             ///< -1: as the local retention.
  int64_t copy_lag_bytes = -1;         ///< Likewise.

  // The broker's own, by allow_compaction().
  bool compaction_allowed = false;  ///< Also false while the topic is paused.
  int64_t cleaner_backoff_ms = 15'000;
  int64_t cleaner_bytes_per_second = 0;  ///< 0: no limit.

  /// Call it once every broker reads compacted logs. `broker` holds the log.cleaner configs.
  void allow_compaction(const ConfigMap& broker);
  bool validates() const { return validates_keys || validates_values; }
  /// A replica is counted from memory while its oldest unsynced entry is younger than this. Zero
  /// if the topic acknowledges only synced records.
  Duration caching_age_max() const;
  /// Whether batches outside transactions may wait for others before their sync.
  bool defers_syncs() const;
  bool compacts() const { return compacted && compaction_allowed; }

  static TopicConfig from(const ConfigMap& set);
  bool operator==(const TopicConfig&) const = default;
};

}  // namespace taffrail
