// Readers wait for a topic that is being restored. They would take its present end for the last,
// or find no offset of their group, and then skip or repeat records (I-O3).
#pragma once

#include "controller/image/cluster_image.h"

namespace taffrail::handlers {

inline bool is_being_restored(const TopicRecord* topic) {
  return topic != nullptr && topic->mirror.follows(CopyOrigin::kBackup);
}

/// Whether a restore may have created topics that `image` lacks.
bool awaits_restored_topics(const ClusterImage& image);
/// Whether a restore has yet to store the offsets of groups in this topic.
bool awaits_restored_offsets(const ClusterImage& image, const TopicRecord& topic);

}  // namespace taffrail::handlers
