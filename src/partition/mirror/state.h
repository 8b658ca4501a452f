// What a partition's log says about its role. Each kMirror command restates all of it.
#pragma once

#include "partition/mirror/role.h"

namespace taffrail {

/// Why a partition copies no more.
enum class MirrorStop : int8_t {
  kNone,
  kOtherCluster,  ///< The source has another cluster id or generation.
  kTopicDeleted,
  kTopicRecreated,
  kDiverged,
  kOldFormat,
  kMissedTombstones,
  kMissedRecords,  ///< The topic has its own retention, and the source deleted uncopied records.
};

struct MirrorState {
  MirrorRole role = MirrorRole::kWritable;
  int64_t serial = 0;            ///< The TopicMirror::serial that is completely carried out.
  int64_t since = 0;             ///< TopicMirror::since.
  int32_t source_epoch = -1;     ///< The source's leader epoch of the batches from `epoch_start`.
  Offset epoch_start = {};       ///< The log may still end here.
  int32_t previous_epoch = -1;   ///< That of the last batch before `epoch_start`.
  Offset round_end = kNoOffset;  ///< The end of the last completed round; none in the first copy.
  WallTime round_time = {};      ///< When that round began, or else when copying did.
  Offset gap_end = {};           ///< No filler lies at or above it.
  Offset missed_end = {};        ///< The end of the last records that were skipped uncopied.
  bool is_skipping =
      false;  ///< The log has yet to be filled up to `missed_end`, or to start there.
  bool is_incomplete = false;      ///< No round that began after the last gap has completed.
  bool accepts_gap = false;        ///< The operator allows gaps until a round completes.
  bool is_forking = false;         ///< It is sealed at `fork`, and a promotion aborts what is open.
  Offset fork = kNoOffset;         ///< Where copying ended.
  Offset fork_stable = kNoOffset;  ///< The start of the oldest transaction open there, or `fork`.
  MirrorStop stop = MirrorStop::kNone;
  std::string stop_text = {};  ///< The evidence, for people.
  Offset tail_end = {};  ///< The end of the last batch that the log had before it became empty.
  int32_t tail_crc = 0;
  bool operator==(const MirrorState&) const = default;
};

/// The layout of a MirrorState, as controller/fields.h describes layouts.
inline constexpr auto kMirrorStateFields = [](auto& self, auto& walk) {
  walk.one_of("role", self.role, MirrorRole::kWritable, MirrorRole::kFollowing);
  walk("serial", self.serial);
  walk("since", self.since);
  walk("source_epoch", self.source_epoch);
  walk("epoch_start", self.epoch_start.value);
  walk("previous_epoch", self.previous_epoch);
  walk("round_end", self.round_end.value);
  walk("round_time", self.round_time);
  walk("gap_end", self.gap_end.value);
  walk("missed_end", self.missed_end.value);
  walk("is_skipping", self.is_skipping);
  walk("is_incomplete", self.is_incomplete);
  walk("accepts_gap", self.accepts_gap);
  walk("is_forking", self.is_forking);
  walk("fork", self.fork.value);
  walk("fork_stable", self.fork_stable.value);
  walk.one_of("stop", self.stop, MirrorStop::kNone, MirrorStop::kMissedRecords);
  walk("stop_text", self.stop_text);
  walk("tail_end", self.tail_end.value);
  walk("tail_crc", self.tail_crc);
};

}  // namespace taffrail
