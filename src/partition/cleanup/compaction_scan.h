// How much of a log may be compacted, and whether that is worth a pass. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "partition/topic_config.h"
#include "storage/log/log.h"

namespace taffrail {

/// One scan of a log, from its start.
///
/// As in Kafka, the newest segment is left alone, so that a reader who is a little late gets every
/// update. A segment here is a run of pieces after the clean point, in whatever files they lie. It
/// is closed once it is full, or its oldest record is older than `segment.ms` or the longest lag.
class CompactionScan {
 public:
  /// Records without a timestamp have no age. From this many bytes of them on, none is left alone.
  static constexpr ByteCount kUntimedMax = 1_MiB;

  /// The entries of queues count as dirty from this many bytes of them on.
  static constexpr ByteCount kCommandBytesMin = 256_KiB;

  struct Bounds {
    Offset clean_point;
    LogIndex last;       ///< The last entry that is applied and durable.
    Offset stable;       ///< Where the oldest open transaction begins.
    Offset needed = {};  ///< Records below it are due, whatever their age and size.
    /// For a log with the entries of queues, the first entry after the compacted file. A pass drops
    /// those entries, and may be due for their sake alone.
    std::optional<LogIndex> commands_from = {};
  };
  /// `segment_bytes` is the limit in force.
  CompactionScan(const TopicConfig& config, const Bounds& bounds, ByteCount segment_bytes,
                 int64_t now_ms)
      : config_(config), bounds_(bounds), segment_bytes_(segment_bytes), now_ms_(now_ms) {}

  /// Takes the next piece. False: nothing from here on may be compacted.
  bool add(const LogPiece& piece);

  /// The last entry of the closed segments; 0 if there is none.
  LogIndex through() const { return closed_.through; }
  /// Bytes from the clean point on that may be compacted, with those of the newest segment.
  ByteCount dirty_bytes() const { return all_.bytes; }
  bool is_due() const;

 private:
  struct Reach {
    LogIndex through;
    ByteCount bytes = 0;
    ByteCount command_bytes = 0;
  };
  TopicConfig config_;
  Bounds bounds_;
  ByteCount segment_bytes_;
  int64_t now_ms_;
  Reach all_;
  Reach closed_;
  ByteCount segment_begins_ = 0;  ///< The dirty bytes before the newest segment.
  int64_t segment_age_ms_ = 0;    ///< The age of its oldest record.
  ByteCount clean_bytes_ = 0;
  ByteCount untimed_bytes_ = 0;
  bool overdue_ = false;
};

}  // namespace taffrail
