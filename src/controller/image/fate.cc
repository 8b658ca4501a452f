#include "controller/image/fate.h"

#include <algorithm>

#include "consensus/raft/configuration.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/image/rewinds.h"

namespace taffrail {
namespace {

// Whether the log is that of a replica which has moved away. The replica may have come back since,
// by a record that the metadata has lost. Its log then shows that: a new log by `joined`, and a
// reopened one by its membership. A log from before the first arrival belongs to no departure.
bool has_departed(const Removals& removals, const LogToJudge& log) {
  const Departure* left = removals.find(log.key, log.replica.node);
  return left != nullptr && left->joined >= log.joined && left->revision >= log.member_at &&
         (log.last_term == Term{} || left->first_joined <= std::max(log.joined, log.revision));
}

// Whether a move is bringing the replica to a broker whose log no record accounts for. Below level
// 5, a broker that missed the end of a move has such a log without any loss.
bool is_in_the_way(const ClusterImage& image, const PartitionRecord& record,
                   const LogToJudge& log) {
  if (!record.moving() || holds(record.original, log.replica) || log.last_term == Term{})
    return false;
  const int64_t joined = record.joined_at(log.replica);
  if (log.joined == joined || (joined <= log.revision && log.revision <= record.revision))
    return false;
  return !has_departed(image.removals(), log) && !has_departed(image.unsaved_removals(), log) &&
         (feature_level(image, kFormatVersion) >= kOperationsFormatLevel ||
          find_registered_loss(image) != nullptr);
}

}  // namespace

LogFate fate_of(const ClusterImage& image, const LogToJudge& log) {
  if (log.key == kMetadataPartition) return {Fate::kAssigned};
  if (const PartitionRecord* record = image.find_partition(log.key)) {
    if (record->is_newer_than(log.last_term)) return {.fate = Fate::kStray};
    if (holds(record->everywhere(), log.replica))
      return {is_in_the_way(image, *record, log) ? Fate::kStray : Fate::kAssigned};
  }
  for (const Removals* removals : {&image.removals(), &image.unsaved_removals()}) {
    const bool has_trash = removals == &image.removals();
    if (const DeletedTopic* topic = removals->find(log.key.topic))
      return {Fate::kDeleted,
              has_trash && !topic->is_purged ? std::optional(topic->time) : std::nullopt, topic};
    if (has_departed(*removals, log)) {
      const WallTime since = removals->find(log.key, log.replica.node)->time;
      return {Fate::kMoved, has_trash ? std::optional(since) : std::nullopt};
    }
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
