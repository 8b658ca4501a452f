#include "controller/fate.h"

#include <algorithm>

#include "consensus/configuration.h"
#include "controller/setting_keys.h"

namespace taffrail {

LogFate fate_of(const ClusterImage& image, const LogToJudge& log) {
  const PartitionRecord* record = image.find_partition(log.key);
  if (log.key == kMetadataPartition ||
      (record != nullptr && holds(record->everywhere(), log.replica)))
    return {Fate::kAssigned};
  for (const Removals* removals : {&image.removals(), &image.unsaved_removals()}) {
    const bool has_trash = removals == &image.removals();
    if (const DeletedTopic* topic = removals->find(log.key.topic))
      return {Fate::kDeleted,
              has_trash && !topic->is_purged ? std::optional(topic->time) : std::nullopt, topic};
    // The replica may have come back after its departure, by a record that the metadata has lost.
    // Its log then shows that: a new log by `joined`, and a reopened one by its membership.
    const Departure* left = removals->find(log.key, log.replica.node);
    if (left != nullptr && left->joined >= log.joined && left->revision >= log.member_at)
      return {Fate::kMoved, has_trash ? std::optional(left->time) : std::nullopt};
  }
  return {Fate::kStray};
}

std::optional<int64_t> trash_retention_ms(const ConfigMap& topic, const ConfigMap& broker) {
  const ConfigMap set = with_cluster_defaults(topic, broker);
  const TopicConfig config = TopicConfig::from(set);
  if (config.compacted && config.max_compaction_lag_ms < INT64_MAX) return std::nullopt;
  const auto own = broker.find(kTrashRetentionConfig);
  int64_t kept_ms =
      config_number(own != broker.end()
                        ? std::string_view(own->second)
                        : find_setting(broker_config_keys(), kTrashRetentionConfig)->default_value);
  if (config.deleted && config.retention_ms >= 0) kept_ms = std::min(kept_ms, config.retention_ms);
  if (const auto delay = set.find("file.delete.delay.ms"); delay != set.end())
    kept_ms = std::min(kept_ms, config_number(delay->second));
  return kept_ms;
}

}  // namespace taffrail
