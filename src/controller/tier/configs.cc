#include "controller/tier/configs.h"

#include <fmt/core.h>

#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/image/rewinds.h"
#include "controller/roles.h"
#include "controller/tier/archive.h"
#include "security/identity.h"

namespace taffrail {
namespace {

constexpr std::string_view kTieredTopicConfig = "remote.storage.enable";

bool is_turned_on(std::string_view name, const ConfigMap& before, const ConfigMap& after) {
  return is_config_true(after, name) && !is_config_true(before, name);
}

std::optional<std::string> why_no_bucket(const ClusterImage& image, std::string_view name) {
  for (const auto& [id, broker] : image.brokers())
    if (!broker.settings.contains(kBucketSetting))
      return fmt::format(
          "Tiered Storage functionality is disabled in the broker. {} needs the setting tier.url "
          "on every node, and node {} does not have it.",
          name, id.value);
  return std::nullopt;
}

TopicConfig acting_tier_config(const ClusterImage& image, const ConfigMap& topic,
                               ConfigMap defaults) {
  for (const auto& [id, broker] : image.brokers())
    defaults.insert(broker.settings.begin(), broker.settings.end());
  return TopicConfig::from(with_cluster_defaults(topic, defaults));
}

bool exceeds_total(int64_t local, int64_t total) {
  return total >= 0 && (local == -1 || local > total);
}

// Empty if there is no conflict.
std::string_view tiering_conflict(const ClusterImage& image, const ConfigMap& topic,
                                  const ConfigMap& cluster) {
  if (!is_config_true(topic, kTieredTopicConfig)) return {};
  const TopicConfig config = acting_tier_config(image, topic, cluster);
  if (config.compacted)
    return "its cleanup.policy cannot include compact; taffrail.backup uploads compacted topics";
  if (exceeds_total(config.local_retention_ms, config.retention_ms))
    return "its local.retention.ms cannot exceed its retention.ms";
  if (exceeds_total(config.local_retention_bytes, config.retention_bytes))
    return "its local.retention.bytes cannot exceed its retention.bytes";
  if (config.is_copy_disabled && config.is_backed_up)
    return "remote.log.copy.disable needs taffrail.backup=false, because it stops uploads";
  return {};
}

std::optional<std::string> new_tiering_conflict(std::string_view topic, std::string_view before,
                                                std::string_view after) {
  if (after.empty() || after == before) return std::nullopt;
  return fmt::format("Topic {} has {}=true, so {}.", topic, kTieredTopicConfig, after);
}

}  // namespace

std::optional<std::string> unserved_tier_config(const ClusterImage& image, std::string_view topic,
                                                const ConfigMap& before, const ConfigMap& after) {
  const bool is_own = is_internal_topic(topic) || topic == security::kSchemasTopic;
  for (const std::string_view name : {kTieredTopicConfig, kBackupConfig}) {
    if (!is_turned_on(name, before, after)) continue;
    if (auto why = why_no_bucket(image, name)) return why;
    if (name == kBackupConfig ? topic == kTransactionsTopic : is_own)
      return fmt::format("{} cannot be enabled for the topic {}.", name, topic);
  }
  // An earlier release would refuse every later change of a topic with a key that it does not know.
  if (feature_level(image, kFormatVersion) < kOperationsFormatLevel)
    for (const std::string_view name : {kTieredTopicConfig, kBackupConfig, kRetentionPausedConfig})
      if (name == kTieredTopicConfig ? is_turned_on(name, before, after) : after.contains(name))
        return fmt::format("{} can be set once every broker runs version 0.5 or later.", name);
  if (is_turned_on(kTieredTopicConfig, after, before) && !image.archive_items().empty() &&
      !is_config_true(after, "remote.log.delete.on.disable"))
    return "Disabling tiered storage deletes the records that are only in the bucket. To accept "
           "that, also set remote.log.delete.on.disable=true. To keep them and only stop uploads, "
           "set remote.log.copy.disable=true instead.";
  return new_tiering_conflict(topic, tiering_conflict(image, before, image.cluster_configs()),
                              tiering_conflict(image, after, image.cluster_configs()));
}

std::optional<std::string> why_relay_is_unfit(const ClusterImage& image) {
  for (const auto& [id, broker] : image.brokers()) {
    // A controller removes the objects that brokers have left.
    if (!broker.settings.contains(kBucketSetting))
      return fmt::format(
          "{} needs the setting tier.url on every node, and node {} does not have it.",
          kRelayConfig, id.value);
    if (!is_controller_only(image, id) && broker.rack.value_or("").empty())
      return fmt::format(
          "{} needs the setting node.rack on every broker, and broker {} does not have it.",
          kRelayConfig, id.value);
  }
  return std::nullopt;
}

std::optional<std::string> why_not_relayed(const ClusterImage& image, std::string_view topic,
                                           const ConfigMap& before, const ConfigMap& after) {
  if (!is_config_true(after, kRelayConfig)) return std::nullopt;
  if (is_internal_topic(topic) || topic == security::kSchemasTopic)
    return fmt::format("{} cannot be enabled for the topic {}.", kRelayConfig, topic);
  if (is_config_true(after, kWriteCachingConfig))
    return fmt::format(
        "{} cannot be enabled together with {}, because it delays the copies that "
        "such an acknowledgement relies on.",
        kRelayConfig, kWriteCachingConfig);
  return is_config_true(before, kRelayConfig) ? std::nullopt : why_relay_is_unfit(image);
}

ConfigMap with_fitting_local_retention(const ClusterImage& image, const ConfigMap& before,
                                       ConfigMap changes) {
  if (!is_config_true(before, kTieredTopicConfig)) return changes;
  ConfigMap after = changes;
  after.insert(before.begin(), before.end());
  const TopicConfig config = acting_tier_config(image, after, image.cluster_configs());
  if (exceeds_total(config.local_retention_ms, config.retention_ms))
    changes["local.retention.ms"] = std::to_string(config.retention_ms);
  if (exceeds_total(config.local_retention_bytes, config.retention_bytes))
    changes["local.retention.bytes"] = std::to_string(config.retention_bytes);
  return changes;
}

Result<> check_tier_defaults(const ClusterImage& image, const ConfigMap& after) {
  const ConfigMap& before = image.cluster_configs();
  if (is_turned_on(kBackupConfig, before, after))
    if (const auto why = why_no_bucket(image, kBackupConfig)) return fail(Errc::kInvalid, *why);
  const auto number = [&](std::string_view name) {
    const auto set = after.find(name);
    return config_number(set != after.end()
                             ? std::string_view(set->second)
                             : find_setting(broker_config_keys(), name)->default_value);
  };
  if (number(kBackupRetentionConfig) / 4 < number(kBackupIntervalConfig))
    return fail(Errc::kInvalid, fmt::format("{} must be at least four times {}, which is {}.",
                                            kBackupRetentionConfig, kBackupIntervalConfig,
                                            number(kBackupIntervalConfig)));
  for (const auto& [id, topic] : image.topics())
    if (const auto why =
            new_tiering_conflict(topic.name, tiering_conflict(image, topic.configs, before),
                                 tiering_conflict(image, topic.configs, after)))
      return fail(Errc::kInvalid, *why);
  return {};
}

}  // namespace taffrail
