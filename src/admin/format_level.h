// Asks a cluster for its format level, which rises when its last node has been upgraded.
#pragma once

#include "client/metadata.h"
#include "controller/configs/features.h"

namespace taffrail::admin {

/// Any broker answers, so the level may have risen since. Errors: those of the connection.
inline Result<int16_t> format_level_of(Task& task, client::Cluster& cluster, Instant deadline) {
  return TRY(cluster.connect_any(task, deadline))->feature_level(task, kFormatVersion, deadline);
}

}  // namespace taffrail::admin
