#include "partition/compaction_look.h"

#include <algorithm>

namespace taffrail {

bool CompactionLook::add(const LogPiece& piece) {
  if (piece.next_offset <= bounds_.clean_point) {
    clean_bytes_ += piece.size_bytes;
    return true;
  }
  if (piece.next_index - 1 > bounds_.last || piece.next_offset > bounds_.stable) return false;
  if (piece.max_timestamp >= 0) {
    const int64_t age_ms = std::max<int64_t>(now_ms_ - piece.max_timestamp, 0);
    if (age_ms < config_.min_compaction_lag_ms) return false;
    oldest_age_ms_ = std::max(oldest_age_ms_, age_ms);
  }
  through_ = piece.next_index - 1;
  dirty_bytes_ += piece.size_bytes;
  return true;
}

bool CompactionLook::is_due(ByteCount segment_bytes) const {
  if (dirty_bytes_ == 0) return false;
  if (oldest_age_ms_ > config_.max_compaction_lag_ms) return true;
  const bool worth_it =
      dirty_bytes_ >= std::min(segment_bytes, kWorthAPass) || oldest_age_ms_ > config_.segment_ms;
  // In thousandths, so that the products of any real log fit in 64 bits.
  return worth_it && dirty_bytes_ * 1000 >= (clean_bytes_ + dirty_bytes_) * config_.dirty_permille;
}

}  // namespace taffrail
