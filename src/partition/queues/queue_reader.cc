#include "partition/queues/queue_reader.h"

#include <algorithm>
#include <set>

#include "partition/partition_state.h"
#include "partition/tier/cold.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

constexpr ByteCount kWindowBytes = 256_KiB;
/// The guess by which a read for a retry is sized. It gives one batch at least.
constexpr ByteCount kRetryBytesPerRecord = 512;
/// Compaction may remove the records meanwhile, and an idle queue should keep no memory.
constexpr Duration kWindowLife = 1_s;

Fault unreadable_records() {
  return {PartitionFault::kStorage, "this broker could not read the stored records", {}};
}

}  // namespace

Faulty<QueueReader::Window> QueueReader::read_window(Task& task, Offset from, ByteCount max,
                                                     bool read_committed) {
  const ReadView view = p_.owner.view();
  std::vector<AbortedTransaction> aborted;
  std::vector<Slice> batches =
      TRY(read_committed ? p_.owner.read_committed(task, from, view, max, true, aborted)
                         : p_.owner.read(task, from, view, max, true));
  Window window{.span = {from, from},
                .read_committed = read_committed,
                .expires_at = p_.runtime.now() + kWindowLife};
  // A cold read has proved its own continuity.
  const Offset gaps_end = std::max(p_.log.prefix_offset(), p_.tiering.local_start());
  // The producer table has no aborted ranges of cold records, so this follows those of the read.
  auto next_aborted = aborted.begin();
  std::set<ProducerId> aborting;
  const bool is_local = from >= p_.tiering.local_start();
  for (Slice& bytes : batches) {
    const Result<BatchView> batch = BatchView::parse(bytes);
    // I-Q1: the queue takes missing offsets for finished, which only compaction may cause.
    if (!batch || batch->next_offset() <= window.span.end ||
        batch->base_offset() > std::max(window.span.end, gaps_end))
      break;
    for (; next_aborted != aborted.end() && next_aborted->first < batch->next_offset();
         ++next_aborted)
      aborting.insert(next_aborted->producer);
    bool is_aborted = batch->is_transactional() && aborting.contains(batch->producer_id());
    // The table also knows the end of a range whose marker an unclean election has given up.
    if (is_local && !aborted.empty() && batch->is_transactional())
      is_aborted = std::ranges::count(
                       p_.producers.aborted().within(batch->base_offset(), batch->next_offset()),
                       batch->producer_id(), &AbortedTransaction::producer) > 0;
    if (batch->is_control()) aborting.erase(batch->producer_id());
    window.span.end = batch->next_offset();
    window.size_bytes += bytes.size() + sizeof(Stored);
    window.batches.push_back({std::move(bytes), window.span.end, is_aborted});
  }
  if (window.batches.empty()) return std::unexpected(unreadable_records());
  return window;
}

// A queue works for all its members, so its topic takes the turns.
Result<queue::BatchFacts> QueueReader::inspect(Task& task, const BatchView& batch,
                                               const std::shared_ptr<const queue::Rules>& rules,
                                               const queue::Inspection& how) {
  const std::pair attempt(batch.base_offset(), p_.unpacked_max());
  if (rules->orders_by_key && oversized_ == attempt) return fail(Errc::kTooLarge);
  const auto inspect_within = [&](size_t max_bytes) {
    return p_.unpack(task, p_.topic_name, batch, [&](CodecLimits limits) {
      limits.max_bytes = max_bytes;
      return queue::inspect(batch, rules, how, limits);
    });
  };
  auto facts = inspect_within(kUnpackedMax);
  if (attempt.second > kUnpackedMax &&
      (facts ? facts->is_too_large : facts.error().code == Errc::kTooLarge)) {
    facts = inspect_within(attempt.second);
    if (facts)
      for (queue::Run& run : facts->runs) run.can_park = false;
  }
  if (!facts && facts.error().code == Errc::kTooLarge) {
    oversized_ = attempt;
    lacks_memory_ = facts.error().cause == Cause::kMemoryLimit;
  }
  return facts;
}

Faulty<QueueReader::Read> QueueReader::read(Task& task, queue::Span wanted,
                                            const queue::Decider& decider) {
  const std::shared_ptr<const queue::Rules> rules = decider.rules();
  const Stored* stored = TRY(stored_at(task, wanted, wanted.first >= decider.queue().next,
                                       rules->read_committed, /*waits=*/false));
  return facts_of(task, *stored, rules,
                  decider.inspection_of(*BatchView::parse(stored->bytes), wanted.first));
}

Faulty<QueueReader::Read> QueueReader::examine(Task& task, queue::Span wanted,
                                               std::shared_ptr<const queue::Rules> rules) {
  const Stored* stored =
      TRY(stored_at(task, wanted, /*is_new=*/false, rules->read_committed, /*waits=*/true));
  return facts_of(task, *stored, rules, {.from = wanted.first});
}

Faulty<const QueueReader::Stored*> QueueReader::stored_at(Task& task, queue::Span wanted,
                                                          bool is_new, bool read_committed,
                                                          bool waits) {
  const Offset from = wanted.first;
  failed_by_size_ = false;
  auto window = std::ranges::find_if(windows_, [&](const Window& kept) {
    return kept.span.first <= from && from < kept.span.end && kept.read_committed == read_committed;
  });
  if (window == windows_.end()) {
    if (!waits && ask_to_load(p_.owner, from) == ColdReads::Load::kPending)
      return std::unexpected(
          Fault{PartitionFault::kTimedOut, "the records are being loaded from the bucket", {}});
    const auto records = static_cast<ByteCount>(std::min<int64_t>(wanted.size(), INT32_MAX));
    const ByteCount max = is_new ? drawn_limit(p_.runtime, "log.reads", kWindowBytes, 1)
                                 : std::min(kWindowBytes, records * kRetryBytesPerRecord);
    window = windows_.begin() + (is_new ? 0 : 1);
    *window = TRY(read_window(task, from, max, read_committed));
    unpacked_.reset();
  }
  return &*std::ranges::upper_bound(window->batches, from, {}, &Stored::end);
}

Faulty<QueueReader::Read> QueueReader::facts_of(Task& task, const Stored& stored,
                                                const std::shared_ptr<const queue::Rules>& rules,
                                                queue::Inspection how) {
  const BatchView batch = *BatchView::parse(stored.bytes);
  const Offset from = how.from;
  how.aborted = stored.aborted;
  if (!queue::must_unpack(batch, *rules, how)) {
    plain_ = *queue::inspect(batch, rules, how);
    return Read{&stored.bytes, &*plain_};
  }
  const bool is_known = unpacked_ && unpacked_->rules == rules &&
                        unpacked_->base == batch.base_offset() &&
                        unpacked_examines_ == how.examines && unpacked_->span().first <= from &&
                        from < unpacked_->span().end;
  if (!is_known) {
    Result<queue::BatchFacts> facts = inspect(task, batch, rules, how);
    failed_by_size_ = !facts && facts.error().code == Errc::kTooLarge;
    if (!facts) return std::unexpected(unreadable_records());
    unpacked_ = *std::move(facts);
    unpacked_examines_ = how.examines;
  }
  return Read{&stored.bytes, &*unpacked_};
}

ByteCount QueueReader::kept_bytes() const {
  return windows_[0].size_bytes + windows_[1].size_bytes +
         (unpacked_ ? unpacked_->runs.capacity() * sizeof(queue::Run) : 0);
}

Instant QueueReader::expires_at() const {
  return std::min(windows_[0].expires_at, windows_[1].expires_at);
}

void QueueReader::expire(Instant now) {
  for (Window& window : windows_) {
    if (window.expires_at > now) continue;
    window = {};
    unpacked_.reset();
  }
}

}  // namespace taffrail
