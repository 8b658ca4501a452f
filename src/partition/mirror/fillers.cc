// Reading past the empty batches that fill the gaps of a mirror's source.
#include <algorithm>

#include "partition/partition_state.h"

namespace taffrail {
namespace {

bool is_filler(const Slice& bytes) {
  const std::optional<BatchView> batch = BatchView::of(bytes);
  return batch && batch->record_count() == 0;
}

}  // namespace

Faulty<std::vector<Slice>> Mirroring::read_past_fillers(Task& task, Offset from,
                                                        const ReadView& view, ByteCount max,
                                                        bool at_least_one,
                                                        std::vector<AbortedTransaction>* aborted) {
  const PartitionState::Use use(p_);
  const Offset end = aborted != nullptr ? view.last_stable : view.high_watermark;
  for (;;) {
    Faulty<std::vector<Slice>> batches =
        aborted != nullptr ? p_.owner.read_committed(task, from, view, max, at_least_one, *aborted)
                           : p_.owner.read(task, from, view, max, at_least_one);
    if (!batches || batches->empty()) return batches;
    const std::optional<BatchView> last = BatchView::of(batches->back());
    from = last ? last->next_offset() : end;
    // Without the last batch, a reader would never reach the end.
    const auto kept = batches->end() - (from >= end ? 1 : 0);
    batches->erase(std::remove_if(batches->begin(), kept, is_filler), kept);
    if (!batches->empty()) return batches;
  }
}

Faulty<std::optional<Mirroring::LastBatch>> Mirroring::last_batch(Task& task, MirrorTicket given) {
  const PartitionState::Use use(p_);
  if (auto refused = refuse_ticket(given)) return std::unexpected(*std::move(refused));
  const auto start = [this] { return std::max(p_.log_start.visible(), p_.log.prefix_offset()); };
  for (Offset end = p_.log.next_offset(); end > start();) {
    const Result<std::vector<Slice>> read = p_.log.read_batches(task, end - 1, end, 1);
    if (auto refused = refuse_ticket(given)) return std::unexpected(*std::move(refused));
    if (end <= start()) break;
    const auto batch = read && !read->empty() ? BatchView::of(read->front()) : std::nullopt;
    if (!batch)
      return std::unexpected(
          Fault{PartitionFault::kStorage, "this broker could not read its last batch", {}});
    if (batch->record_count() > 0)
      return LastBatch{batch->base_offset(), batch->next_offset(), batch->crc()};
    end = batch->base_offset();
  }
  return std::nullopt;
}

}  // namespace taffrail
