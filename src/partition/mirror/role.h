// The role that the cluster's metadata gives to a topic. It is not a config, because AlterConfigs
// replaces a whole set, and a deployment tool would promote a topic by omission.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/units.h"

namespace taffrail {

/// What may take an offset.
enum class MirrorRole : int8_t {
  kWritable,   ///< Everything.
  kSealed,     ///< Only the markers of transactions that are open in the partition.
  kFollowing,  ///< Only the source's batches, and fillers.
};

/// Where the batches of a following topic come from.
enum class CopyOrigin : uint8_t { kNone, kMirror, kBackup, kTrash };

struct TopicMirror {
  MirrorRole role = MirrorRole::kWritable;
  /// It rises with every change of this struct. 0: the topic has never been sealed or mirrored.
  int64_t serial = 0;

  // These describe the last period of following, and stay after a promotion.
  int64_t since = 0;        ///< The serial at which it began; 0: the topic has never followed.
  std::string mirror = {};  ///< Empty for a restore or an undelete.
  std::string source_cluster = {};  ///< For a restore, its item; empty for an undelete.
  std::string source_topic = {};
  TopicId source_id = {};
  /// By partition, the offset at which copying begins. Without one, that is the source's start.
  std::vector<int64_t> first_offsets = {};
  bool has_own_retention = false;
  bool is_paused = false;
  bool is_promoting = false;  ///< A planned promotion has begun.
  int64_t resumed = 0;        ///< The serial of the last `mirror resume`.
  int64_t gap_accepted = 0;   ///< The serial of the last one with --accept-gap.
  WallTime promoted_at = {};
  bool was_forced = false;

  // These order the seals and unseals that arrive from the operators of another cluster.
  TopicId sealed_for = {};  ///< The copy in that cluster.
  int64_t seal_token = 0;   ///< The copy's serial when the request was made.

  /// That of the last period of following.
  CopyOrigin origin() const {
    if (!mirror.empty()) return CopyOrigin::kMirror;
    if (!source_cluster.empty()) return CopyOrigin::kBackup;
    return since > 0 ? CopyOrigin::kTrash : CopyOrigin::kNone;
  }
  bool follows(CopyOrigin from) const { return role == MirrorRole::kFollowing && origin() == from; }
  bool follows_since(int64_t first) const {
    return role == MirrorRole::kFollowing && since == first;
  }
  /// Whether a restore or an undelete has created the topic, which has followed no mirror since.
  bool is_recovered() const {
    return origin() == CopyOrigin::kBackup || origin() == CopyOrigin::kTrash;
  }
  bool is_being_recovered() const { return role == MirrorRole::kFollowing && is_recovered(); }

  bool operator==(const TopicMirror&) const = default;
};

}  // namespace taffrail
