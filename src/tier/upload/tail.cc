// The objects by which a backup gets past a transaction that is open at its cut.
#include "tier/upload/job.h"

namespace taffrail::tier {

// I-O3: the footers of the objects below the cut's last stable offset must know every outcome.
const UploadJob::Tail* UploadJob::usable_tail(const Partition& partition) const {
  const auto table = partition.tiering().applied();
  const bool is_usable = tail_ && !doubts_tail_ && table && tail_->table.line == table->line &&
                         tail_->generation == table->generation && tail_->from >= cut_stable_ &&
                         tail_->end() >= first_to_upload(partition);
  return is_usable ? &*tail_ : nullptr;
}

bool UploadJob::has_tail_to_cut(const Partition& partition) const {
  const Tail* tail = usable_tail(partition);
  return tail != nullptr && tail->end() > tail->from && tail->end() >= cut_;
}

// Most transactions end within this time, and their records are then uploaded only once.
bool UploadJob::is_cut_overdue() const {
  const Instant now = runtime_.now();
  return now >= cut_since_ + context_.pause() / 4 && now < cut_asked_ + kCutAskedFor;
}

bool UploadJob::needs_tail(const Partition& partition) const {
  const ReadView view = partition.view();
  if (cut_ <= view.last_stable || cut_ > view.high_watermark || !is_cut_overdue()) return false;
  if (uses_bundle(partition) || is_copy_stopped(partition)) return false;
  const Offset from = first_to_upload(partition);
  // The partition's own table has to come as far as it can first.
  if (from < cut_stable_ || from < partition.log().prefix_offset() ||
      (from > view.log_start && needs_generation(partition)))
    return false;
  return from < cut_ && !has_tail_to_cut(partition);
}

Result<> UploadJob::upload_tail(Task& task) {
  const Partition* partition = TRY(led());
  if (usable_tail(*partition) == nullptr) {
    doubts_tail_ = false;
    const TierState own = *partition->tiering().applied();
    tail_ = Tail{own.generation, first_to_upload(*partition),
                 needs_generation(*partition) ? next_generation(*partition) : own};
  }
  for (int count = 0; count < kObjectsOfTurnMax && tail_->end() < cut_; ++count) {
    TierState table = tail_->table;
    const int64_t waiting_bytes = local_bytes_from(TRY(led())->log(), tail_->end());
    const auto begun = begin_put(task, table, tail_->end(), waiting_bytes, /*is_of_tail=*/true);
    if (!begun) {
      tail_.reset();  // Compaction may have passed its end.
      return std::unexpected(begun.error());
    }
    puts_.join(task);
    TRY((*begun)->result);
    tail_->table = std::move(table);
  }
  return {};
}

void UploadJob::offer_tail(const Partition& partition, TierPartition& report) const {
  if (report.newest.end >= cut_ || !has_tail_to_cut(partition)) return;
  report.uploaded_start = tail_->table.rows.front().base;
  report.compacted_end = tail_->table.compacted_end;
  report.newest = tail_->table.rows.back().object;
}

}  // namespace taffrail::tier
