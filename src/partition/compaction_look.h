// How much of a log may be compacted, and whether that is worth a pass. Pure.
#pragma once

#include <cstdint>

#include "partition/topic_config.h"
#include "storage/log.h"

namespace taffrail {

/// One look along a log, from its start on.
class CompactionLook {
 public:
  /// Less than this is not worth the syncs of a pass, unless it is old or fills a segment.
  static constexpr ByteCount kWorthAPass = 1_MiB;

  struct Bounds {
    Offset clean_point;
    LogIndex last;  ///< The last entry that is applied and durable.
    Offset stable;  ///< Where the oldest open transaction begins.
  };
  CompactionLook(const TopicConfig& config, const Bounds& bounds, int64_t now_ms)
      : config_(config), bounds_(bounds), now_ms_(now_ms) {}

  /// Takes the next piece. False: nothing from here on may be compacted.
  bool add(const LogPiece& piece);

  /// The last entry that may be compacted; 0 if no record may.
  LogIndex through() const { return through_; }
  /// Bytes from the clean point up to there.
  ByteCount dirty_bytes() const { return dirty_bytes_; }
  /// `segment_bytes` is the limit in force.
  bool is_due(ByteCount segment_bytes) const;

 private:
  TopicConfig config_;
  Bounds bounds_;
  int64_t now_ms_;
  LogIndex through_;
  ByteCount clean_bytes_ = 0;
  ByteCount dirty_bytes_ = 0;
  int64_t oldest_age_ms_ = 0;
};

}  // namespace taffrail
