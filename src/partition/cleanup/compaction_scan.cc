#include "partition/cleanup/compaction_scan.h"

#include <algorithm>

namespace taffrail {

bool CompactionScan::add(const LogPiece& piece) {
  const bool has_commands = bounds_.commands_from && piece.next_index > *bounds_.commands_from;
  const ByteCount command_bytes = has_commands ? piece.other_bytes : 0;
  if (piece.next_offset <= bounds_.clean_point) {
    clean_bytes_ += piece.size_bytes;
    // No reader needs the entries directly after the compacted file, so they wait for no segment.
    if (has_commands && piece.next_index - 1 <= bounds_.last)
      closed_ = all_ = {piece.next_index - 1, 0, all_.command_bytes + command_bytes};
    return true;
  }
  if (piece.next_index - 1 > bounds_.last || piece.next_offset > bounds_.stable) return false;
  if (piece.max_timestamp >= 0) {
    const int64_t age_ms = std::max<int64_t>(now_ms_ - piece.max_timestamp, 0);
    if (age_ms < config_.min_compaction_lag_ms) return false;
    segment_age_ms_ = std::max(segment_age_ms_, age_ms);
  } else if (piece.next_offset > piece.base_offset) {
    untimed_bytes_ += piece.size_bytes;
  }
  all_ = {piece.next_index - 1, all_.bytes + piece.size_bytes, all_.command_bytes + command_bytes};
  const bool overdue =
      segment_age_ms_ > config_.max_compaction_lag_ms || piece.base_offset < bounds_.needed;
  const bool full = all_.bytes - segment_begins_ >= segment_bytes_;
  if (overdue || full || segment_age_ms_ > config_.segment_ms || untimed_bytes_ >= kUntimedMax)
    closed_ = all_;
  overdue_ = overdue_ || overdue;
  if (full) {
    segment_begins_ = all_.bytes;
    segment_age_ms_ = 0;
  }
  return true;
}

bool CompactionScan::is_due() const {
  const ByteCount dirty =
      closed_.bytes + (closed_.command_bytes >= kCommandBytesMin ? closed_.command_bytes : 0);
  if (dirty == 0) return false;
  // In thousandths, so that the products of any real log fit in 64 bits.
  return overdue_ || dirty * 1000 >= (clean_bytes_ + dirty) * config_.dirty_permille;
}

}  // namespace taffrail
