// Counts the records that a change of retention.ms, retention.bytes or cleanup.policy would delete.
//
// It counts offsets beyond the new limits, so transaction markers and records that compaction has
// removed count too. A record goes only with its whole segment, which may be later.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/metadata.h"

namespace taffrail::admin {

/// Values by name. A name without a value goes back to what it inherits.
using RetentionChanges = std::map<std::string, std::optional<std::string>>;

// Both return a sentence without its full stop, or an empty text if the change deletes nothing or
// has an invalid value. The sentence also says what could not be counted. Errors: those of Inquiry.

Result<std::string> preview_topic_change(Task& task, client::Cluster& cluster,
                                         const std::string& topic, const RetentionChanges& changes);
/// For a change of the configs of one broker, or of all. It covers the topics that inherit them.
/// The end of a pause of retention covers all topics.
Result<std::string> preview_broker_change(Task& task, client::Cluster& cluster,
                                          std::optional<BrokerId> broker,
                                          const RetentionChanges& changes);

}  // namespace taffrail::admin
