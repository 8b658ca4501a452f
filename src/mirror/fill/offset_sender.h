// Takes the positions of groups in a mirrored or restored topic to their coordinators, which decide
// by group/mirror_mark.h. It runs at the leader of the metadata.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "controller/mirror/messages.h"
#include "mirror/service.h"

namespace taffrail::mirror {

/// What has become of the offsets of one call.
struct SentOffsets {
  std::vector<MirrorOffset> stored;
  std::set<std::string> unanswered;    ///< The groups whose coordinators have not answered in time.
  std::vector<MirrorRemark> refusals;  ///< One for each group and kind. The subject is the group.
};

struct OffsetSender {
  Service& service;
  std::string mirror;  ///< Empty for a restore.
  int64_t round = 0;   ///< A mirror's, or group::round_of_restore().
  bool is_final_round = false;
  Instant retries_until = {};
  Instant deadline = Instant::never();  ///< No request lasts longer.
  /// No attempt begins once this returns false.
  std::function<bool()> is_current = [] { return true; };

  /// Stores `offsets`, and deletes those that are kNoOffset. It leaves out those whose topic has
  /// stopped following since they were read. A cancelled call leaves its groups unanswered.
  SentOffsets commit(Task& task, std::vector<MirrorOffset> offsets) const;

  /// Finds those of `groups` that are queues in use in this cluster, which are refused. They must
  /// keep their configs, because configs belong to a name, and the filter of a copied queue would
  /// skip their jobs. The same holds for a group that is unanswered.
  SentOffsets find_local_queues(Task& task, const std::vector<SetGroupConfigs>& groups) const;
};

}  // namespace taffrail::mirror
