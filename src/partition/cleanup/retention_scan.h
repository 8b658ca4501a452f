// Which records a topic's retention deletes: Kafka's rule, by whole segments. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "partition/topic_config.h"
#include "storage/log/log.h"

namespace taffrail {

/// One retention pass over a log, from its start. A segment here is the data that arrived within
/// `segment.ms` of its first record and fits into `segment.bytes`, in whatever files it lies, or in
/// none yet. It is deleted as a whole, when its newest record is older than `retention.ms`, or when
/// `retention.bytes` are kept without it.
class RetentionScan {
 public:
  /// `segment_bytes` is the limit in force; `log_bytes` is the size of all that the log holds.
  RetentionScan(const TopicConfig& config, ByteCount segment_bytes, ByteCount log_bytes,
                int64_t now_ms);

  /// Age deletes no segment that holds this offset or a later one. Call before add().
  void keep_from(Offset offset) { keep_from_ = offset; }

  /// Takes the next piece, whose newest record is of `time_ms`. Returns false if nothing more can
  /// be deleted.
  bool add(const LogPiece& piece, int64_t time_ms);
  /// Call after the last piece, if add() returned true. The active segment is deleted like any
  /// other.
  void end();

  struct Cut {
    Offset start;    ///< The first offset that stays,
    LogIndex first;  ///< and the entry from which the log is kept.
  };
  const std::optional<Cut>& cut() const { return cut_; }
  /// The timestamp of the newest record below the cut.
  int64_t newest_deleted_ms() const { return newest_deleted_ms_; }
  /// The time at which the next segment expires; INT64_MAX means never.
  int64_t due_ms() const { return due_ms_; }
  /// Bytes that may arrive before retention by size deletes more. At least 1.
  ByteCount space_bytes() const;

 private:
  bool is_too_old() const;
  bool close();
  bool stay();

  int64_t retention_ms_;
  int64_t retention_bytes_;
  int64_t segment_ms_;
  ByteCount segment_bytes_;
  int64_t horizon_ms_;  ///< Records with an earlier timestamp have expired.
  Offset keep_from_{INT64_MAX};
  ByteCount left_;  ///< The log's size after the deletions.

  struct Segment {
    bool has_records = false;
    int64_t first_ms = 0;
    int64_t newest_ms = 0;
    ByteCount size_bytes = 0;
    Cut end;
  } segment_;
  std::optional<Cut> cut_;
  int64_t newest_deleted_ms_ = -1;
  int64_t due_ms_ = INT64_MAX;
};

/// Arrival times of entries without a timestamp, for retention. Bounded in size.
class Arrivals {
 public:
  /// All entries up to `last` were there at `time_ms`.
  void note(LogIndex last, int64_t time_ms);
  /// An upper bound on the entry's arrival time; `now_ms` if unknown.
  int64_t of(LogIndex entry, int64_t now_ms) const;

 private:
  static constexpr size_t kMost = 512;
  std::map<LogIndex, int64_t> noted_;
};

}  // namespace taffrail
