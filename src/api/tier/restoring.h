// Readers wait for a topic that is being restored. They would take its present end for the last,
// or find no offset of their group, and then skip or repeat records (I-O3).
#pragma once

#include "controller/image/cluster_image.h"

namespace taffrail::handlers {

inline bool is_being_restored(const TopicRecord* topic) {
  return topic != nullptr && topic->mirror.role == MirrorRole::kFollowing &&
         topic->mirror.mirror.empty() && !topic->mirror.source_cluster.empty();
}

/// Whether a restore may have created topics that `image` lacks.
bool awaits_restored_topics(const ClusterImage& image);

}  // namespace taffrail::handlers
