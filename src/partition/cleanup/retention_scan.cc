#include "partition/cleanup/retention_scan.h"

#include "base/check.h"

namespace taffrail {

RetentionScan::RetentionScan(const TopicConfig& config, ByteCount segment_bytes,
                             ByteCount log_bytes, int64_t now_ms)
    : retention_ms_(config.retention_ms),
      retention_bytes_(config.retention_bytes),
      segment_ms_(config.segment_ms),
      segment_bytes_(segment_bytes),
      horizon_ms_(retention_ms_ < 0 ? INT64_MIN : now_ms - retention_ms_),
      left_(log_bytes) {}

bool RetentionScan::add(const LogPiece& piece, int64_t time_ms) {
  const bool has_records = piece.next_offset > piece.base_offset;
  const bool begins_another = has_records && segment_.has_records &&
                              (segment_.size_bytes + piece.size_bytes > segment_bytes_ ||
                               time_ms - segment_.first_ms > segment_ms_);
  if (begins_another && !close()) return false;
  segment_.size_bytes += piece.size_bytes;
  segment_.end = {piece.next_offset, piece.next_index};
  if (!has_records) return true;
  if (!segment_.has_records) segment_.first_ms = segment_.newest_ms = time_ms;
  segment_.has_records = true;
  segment_.newest_ms = std::max(segment_.newest_ms, time_ms);
  // Most passes end here, at the first piece.
  const bool may_be_too_much =
      retention_bytes_ >= 0 && left_ > static_cast<ByteCount>(retention_bytes_);
  return is_too_old() || may_be_too_much || stay();
}

void RetentionScan::end() {
  if (segment_.has_records) (void)close();
}

bool RetentionScan::is_too_old() const {
  return segment_.newest_ms < horizon_ms_ && segment_.end.start <= keep_from_;
}

bool RetentionScan::close() {
  CHECK(segment_.has_records, "only records have an age");
  const bool too_much = retention_bytes_ >= 0 &&
                        left_ >= segment_.size_bytes + static_cast<ByteCount>(retention_bytes_);
  if (!is_too_old() && !too_much) return stay();
  left_ -= std::min(left_, segment_.size_bytes);
  cut_ = segment_.end;
  newest_deleted_ms_ = std::max(newest_deleted_ms_, segment_.newest_ms);
  segment_ = {};
  return true;
}

bool RetentionScan::stay() {
  // A record expires only when strictly older than retention.ms.
  int64_t last_ms = 0;
  if (retention_ms_ >= 0 && !__builtin_add_overflow(segment_.newest_ms, retention_ms_, &last_ms))
    due_ms_ = last_ms < INT64_MAX ? last_ms + 1 : last_ms;
  return false;
}

ByteCount RetentionScan::space_bytes() const {
  if (retention_bytes_ < 0) return UINT64_MAX;
  const ByteCount until = segment_.size_bytes + static_cast<ByteCount>(retention_bytes_);
  return until > left_ ? until - left_ : 1;
}

void Arrivals::note(LogIndex last, int64_t time_ms) {
  noted_.try_emplace(last, time_ms);
  if (noted_.size() <= kMost) return;
  // Drop every other sample. Its successor still gives a coarser bound.
  for (auto it = noted_.begin(); it != noted_.end() && std::next(it) != noted_.end(); ++it)
    it = noted_.erase(it);
  CHECK(noted_.size() <= kMost, "the samples take bounded memory");
}

int64_t Arrivals::of(LogIndex entry, int64_t now_ms) const {
  const auto after = noted_.lower_bound(entry);
  return after == noted_.end() ? now_ms : after->second;
}

}  // namespace taffrail
