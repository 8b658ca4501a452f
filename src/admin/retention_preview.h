// Counts the records that a change of retention.ms, retention.bytes or cleanup.policy would delete.
//
// It counts offsets beyond the new limits, so transaction markers and records that compaction has
// removed count too. A record goes only with its whole segment, which may be later.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "client/metadata.h"

namespace taffrail::admin {

/// Values by name. A name without a value goes back to what it inherits.
using RetentionChanges = std::map<std::string, std::optional<std::string>>;

/// What a change would delete.
struct PreviewedLoss {
  std::string text;          ///< A sentence without its full stop. It is empty without a loss.
  std::set<TopicId> topics;  ///< Those that lose records, or that the change names.
};

// A change with an invalid value deletes nothing. The sentence also says what could not be counted.
// Errors: those of Inquiry.

Result<PreviewedLoss> preview_topic_change(Task& task, client::Cluster& cluster,
                                           const std::string& topic,
                                           const RetentionChanges& changes);
/// For a change of the configs of one broker, or of all. It covers the topics that inherit them.
/// The end of a pause of retention covers all topics, and a shorter retention of backups counts
/// those.
Result<PreviewedLoss> preview_broker_change(Task& task, client::Cluster& cluster,
                                            std::optional<BrokerId> broker,
                                            const RetentionChanges& changes);

}  // namespace taffrail::admin
