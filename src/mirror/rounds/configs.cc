#include "mirror/rounds/configs.h"

#include <fmt/core.h>

#include "base/conditional_append.h"
#include "controller/image/rewinds.h"
#include "security/identity.h"

namespace taffrail::mirror::rounds {
namespace {

// tests/mirror/configs_test.cc gives the reason for each config that is not here.
constexpr std::string_view kCopiedConfigs[] = {"cleanup.policy",
                                               "compression.type",
                                               "confluent.key.schema.validation",
                                               "confluent.key.subject.name.strategy",
                                               "confluent.value.schema.validation",
                                               "confluent.value.subject.name.strategy",
                                               "delete.retention.ms",
                                               "errors.deadletterqueue.group.enable",
                                               "max.compaction.lag.ms",
                                               kRecordBytesConfig,
                                               "max.message.bytes",
                                               "message.timestamp.after.max.ms",
                                               "message.timestamp.before.max.ms",
                                               "message.timestamp.type",
                                               "min.cleanable.dirty.ratio",
                                               "min.compaction.lag.ms",
                                               "retention.bytes",
                                               "retention.ms",
                                               "segment.bytes",
                                               "segment.ms",
                                               kCheckOffsetsConfig,
                                               kRetentionPausedConfig,
                                               "taffrail.share.headers",
                                               "taffrail.share.retain"};
constexpr std::string_view kTimestampDifference = "message.timestamp.difference.max.ms";

bool has_small_segments(const ConfigMap& source) {
  const auto size = source.find("segment.bytes");
  return size != source.end() &&
         config_number(size->second) < TopicConfigLimits().segment_bytes_min;
}

// Kafka 3 allows smaller segments, and has one limit for timestamps unless a newer one is set.
void translate_kafka_3(ConfigMap& source) {
  if (const auto both = source.find(kTimestampDifference); both != source.end())
    for (const char* name : {"message.timestamp.after.max.ms", "message.timestamp.before.max.ms"})
      if (!source.contains(name) || config_number(source[name]) == INT64_MAX)
        source[name] = both->second;
  if (has_small_segments(source))
    source["segment.bytes"] = std::to_string(TopicConfigLimits().segment_bytes_min);
}

}  // namespace

std::vector<std::string> configs_to_read() {
  std::vector<std::string> names(std::begin(kCopiedConfigs), std::end(kCopiedConfigs));
  names.emplace_back(kTimestampDifference);
  names.insert(names.end(), std::begin(kBucketConfigs), std::end(kBucketConfigs));
  return names;
}

bool states_retention(const ConfigMap& source) {
  return source.contains("cleanup.policy") && source.contains("retention.ms") &&
         source.contains("retention.bytes");
}

std::optional<std::string> remark_on_segments(std::string_view name, const ConfigMap& source) {
  if (!has_small_segments(source)) return std::nullopt;
  return fmt::format("Topic {} gets the minimum segment.bytes of {}, not the source's {}.", name,
                     TopicConfigLimits().segment_bytes_min,
                     config_number(source.at("segment.bytes")));
}

ConfigMap configs_to_set(const MirrorRecord& mirror, std::string_view name, ConfigMap source,
                         const TopicRecord* copy) {
  translate_kafka_3(source);
  const ConfigMap none;
  const ConfigMap& present = copy == nullptr ? none : copy->configs;
  ConfigMap changes;
  for (const std::string_view config : kCopiedConfigs) {
    // Without this config, gateways serve the schemas and register none.
    if (config == kCheckOffsetsConfig && name == security::kSchemasTopic) continue;
    const TopicConfigKey& key = *find_topic_config_key(config);
    const bool is_inherited = !key.broker_synonym.empty();
    // Taffrail reports its own configs only where they are set.
    const auto stated = source.find(config);
    if (stated == source.end() && (is_inherited || !mirror.source.is_taffrail)) continue;
    std::string_view value = stated == source.end() ? key.default_value : stated->second;
    // It may protect a queue that exists only here.
    if (config == "taffrail.share.retain" && value == key.default_value) continue;
    if (mirror.spec.has_own_retention && config.starts_with("retention.")) {
      if (copy != nullptr) continue;
      if (mirror.spec.from == MirrorFrom::kFork) value = "-1";
    }
    // Such a copy ends its own pause, but it still compacts by the source's policy.
    if (mirror.spec.has_own_retention && config == kRetentionPausedConfig && copy != nullptr &&
        (!is_config_true(source, config) || !TopicConfig::from(source).compacted))
      continue;
    const auto set = present.find(config);
    // A copy can lack this limit, because a cluster that is being upgraded would refuse it.
    if (config == kRecordBytesConfig && set == present.end() && value == key.default_value)
      continue;
    if (set != present.end() ? set->second != value : is_inherited || value != key.default_value)
      changes.emplace(config, value);
  }
  return changes;
}

}  // namespace taffrail::mirror::rounds
