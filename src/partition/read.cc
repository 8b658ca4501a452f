// Consuming: batches by offset, offsets by time, epochs by number.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "partition/partition_state.h"
#include "partition/tier/cold.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail {
namespace {

constexpr Duration kColdReadWait = 5_s;

Fault storage_fault(const Error& error) {
  if (error.code == Errc::kOutOfRange) return {PartitionFault::kOutOfRange, error.message, {}};
  return {PartitionFault::kStorage, "this broker could not read the stored records", {}};
}

// The aborted transactions come from the object, because the producer table has forgotten them.
Faulty<std::vector<Slice>> read_cold(Task& task, PartitionState& s, Offset from, Offset end,
                                     ByteCount max, bool at_least_one,
                                     std::vector<AbortedTransaction>* aborted) {
  if (from >= end || (max == 0 && !at_least_one)) return std::vector<Slice>{};
  if (s.tiering.cold == nullptr) return std::unexpected(bucket_fault());
  const PartitionState::Use use(s);
  auto read = s.tiering.cold->read(task, s.owner, from, max, s.runtime.now() + kColdReadWait);
  if (!read)
    return std::unexpected(read.error().what == PartitionFault::kOutOfRange ? read.error()
                                                                            : bucket_fault());
  // After an unclean election the table may reach past the local start, with another history.
  end = std::min(end, s.tiering.local_start());
  std::erase_if(read->batches, [&](const Slice& batch) {
    return BatchView::of(batch)->next_offset() > end || (!at_least_one && batch.size() > max);
  });
  if (aborted != nullptr && !read->batches.empty()) *aborted = std::move(read->aborted);
  return std::move(read->batches);
}

/// The first batch of [`from`, `end`) whose maximum timestamp is at least `least`, and its term.
Faulty<std::optional<std::pair<Slice, Term>>> batch_by_time(Task& task, const PartitionState& s,
                                                            int64_t least, Offset from,
                                                            Offset end) {
  // Both starts may move during each wait.
  for (;;) {
    if (const Offset start = std::max(from, s.log_start.visible()); is_cold(s.owner, start)) {
      if (start >= end) return std::nullopt;
      if (s.tiering.cold == nullptr) return std::unexpected(bucket_fault());
      const Offset local = std::min(end, s.tiering.local_start());
      const Faulty<Slice> cold = s.tiering.cold->find_by_time(task, s.owner, least, start, local);
      if (!cold && s.log_start.visible() <= start) return std::unexpected(bucket_fault());
      if (cold && !cold->empty())
        return std::pair(*cold, Term(BatchView::of(*cold)->leader_epoch()));
      if (cold) from = local;
      continue;
    }
    const auto found = s.log.find_batch_by_time(task, least, end, from);
    if (is_cold(s.owner, std::max(from, s.log_start.visible()))) continue;
    if (!found) return std::unexpected(storage_fault(found.error()));
    if (!found->has_value()) return std::nullopt;
    return std::pair((*found)->batch, (*found)->meta.term);
  }
}

/// What a search by time found in one batch.
struct TimedBatch {
  Offset next;  ///< Where the search goes on.
  Partition::TimedOffset record;
};

/// Runs `find` on the first batch of [`from`, `end`) whose maximum timestamp is at least `least`;
/// nothing if there is none.
template <typename Find>
Faulty<std::optional<TimedBatch>> search_by_time(Task& task, const PartitionState& s,
                                                 std::string_view principal, int64_t least,
                                                 Offset from, Offset end, Find find) {
  const auto found = TRY(batch_by_time(task, s, least, from, end));
  if (!found) return std::nullopt;
  const Result<BatchView> batch = BatchView::parse(found->first);
  if (!batch) return std::unexpected(storage_fault(batch.error()));
  const LowPriority low_priority(task);
  const auto record = s.unpack(task, principal, *batch, [&](CodecLimits limits) {
    limits.max_bytes = INT32_MAX;  // A topic whose configs need no records accepts such a batch.
    return find(*batch, limits);
  });
  if (!record) return std::unexpected(storage_fault(record.error()));
  TimedBatch seen{.next = batch->next_offset(), .record = {}};
  if (record->has_value()) seen.record = {(*record)->offset, (*record)->timestamp, found->second};
  return seen;
}

}  // namespace

Faulty<std::vector<Slice>> Partition::read(Task& task, Offset from, const ReadView& view,
                                           ByteCount max, bool at_least_one,
                                           LocatedBatches* in_files) {
  State& s = *state_;
  if (from < view.log_start || from > view.log_end)
    return std::unexpected(Fault{PartitionFault::kOutOfRange,
                                 fmt::format("offset {} is outside [{}, {}]", from.value,
                                             view.log_start.value, view.log_end.value),
                                 {}});
  const State::Use use(s);
  if (from >= view.high_watermark || (max == 0 && !at_least_one)) return std::vector<Slice>{};
  if (is_cold(*this, from))
    return read_cold(task, s, from, view.high_watermark, max, at_least_one, nullptr);
  // I-O4: a restored log has fillers in the place of borrowed records. An entry before them says
  // so, but they may be committed before this replica has applied it.
  const bool may_hide =
      s.tiering.cold != nullptr && from >= s.applier.next_offset() && !s.tiering.applied();
  // A file is sent later, when an uncommitted batch may have been cut off.
  if (in_files != nullptr && !may_hide && from < view.held_from) {
    *in_files =
        s.log.locate_batches(task, from, std::min(view.high_watermark, view.held_from), max);
    if (!in_files->ranges.empty()) {
      CHECK(in_files->next_offset <= view.high_watermark, "I-D3 no early read");
      return std::vector<Slice>{};
    }
  }
  // Another leader may have replaced the uncommitted batches during a wait.
  const auto is_replaced = [&] {
    return view.held_from < view.high_watermark && s.term != view.epoch;
  };
  if (is_replaced()) return std::unexpected(s.not_leader());
  Result<std::vector<Slice>> batches = s.log.read_batches(task, from, view.high_watermark, max);
  if (is_replaced()) return std::unexpected(s.not_leader());
  if (is_cold(*this, from))
    return read_cold(task, s, from, view.high_watermark, max, at_least_one, nullptr);
  if (!batches) {
    s.runtime.log().error("partition", "{}: could not read at offset {}: {}", s.name(), from.value,
                          batches.error().text());
    return std::unexpected(storage_fault(batches.error()));
  }
  if (may_hide && !batches->empty())
    if (const auto first = BatchView::of(batches->front()); first && first->record_count() == 0)
      return std::vector<Slice>{};
  if (!at_least_one && batches->size() == 1 && batches->front().size() > max)
    return std::vector<Slice>{};
  return *std::move(batches);
}

ByteCount Partition::readable_bytes(Offset from, ReadLimit limit) const {
  const State& s = *state_;
  const ReadView now = view(limit);
  const Offset end = limit == ReadLimit::kStable ? now.last_stable : now.high_watermark;
  if (from >= end || from < now.log_start) return 0;
  const Offset local = s.tiering.local_start();
  // No wait for min_bytes would add to a loaded block.
  if (from < local) return ask_to_load(s.owner, from) == ColdReads::Load::kReady ? INT32_MAX : 0;
  // What is not measured exactly counts by its share of offsets: enough to decide whether a long
  // poll has waited for its min_bytes.
  const auto share = [&](ByteCount bytes, Offset first, Offset last) -> ByteCount {
    const int64_t wanted = std::min(end, last) - std::max(from, first);
    if (wanted <= 0) return 0;
    return static_cast<ByteCount>(static_cast<unsigned __int128>(bytes) *
                                  static_cast<uint64_t>(wanted) /
                                  static_cast<uint64_t>(last - first));
  };
  const Offset committed = std::min(now.high_watermark, now.held_from);
  ByteCount bytes = share(s.log.committed_size_bytes(), local, committed);
  if (end > committed) bytes += share(s.log.uncommitted_bytes(), committed, now.log_end);
  return std::max<ByteCount>(1, bytes);
}

Offset PartitionState::last_stable(Offset high_watermark) const {
  Offset stable = high_watermark;
  // A committed but unapplied entry may open a transaction (I-T2).
  if (group != nullptr && applier.last().index < group->commit())
    stable = std::min(stable, applier.next_offset());
  if (const std::optional<Offset> open = producers.oldest_open()) stable = std::min(stable, *open);
  const Offset start = log_start.visible();
  CHECK(start <= high_watermark, "I-D3 reading starts at what is committed");
  return std::max(stable, start);
}

Faulty<std::vector<Slice>> Partition::read_committed(Task& task, Offset from, const ReadView& view,
                                                     ByteCount max, bool at_least_one,
                                                     std::vector<AbortedTransaction>& aborted,
                                                     LocatedBatches* in_files) {
  ReadView stable = view;
  stable.high_watermark = view.last_stable;
  // Compaction drops aborted records and their ranges together: both are taken at one clean point.
  Faulty<std::vector<Slice>> batches;
  Offset clean_point = kNoOffset;
  while (batches && !is_cold(*this, from) && std::max(from, log().prefix_offset()) != clean_point) {
    clean_point = std::max(from, log().prefix_offset());
    batches = read(task, from, stable, max, at_least_one, in_files);
  }
  // The same holds for a local start that has moved during the read.
  if (batches && is_cold(*this, from)) {
    if (in_files != nullptr) *in_files = {};
    return read_cold(task, *state_, from, view.last_stable, max, at_least_one, &aborted);
  }
  const bool located = in_files != nullptr && !in_files->ranges.empty();
  if (!batches || (batches->empty() && !located)) return batches;
  // Aborted ranges below the log start are dropped, and the start may have moved during the read.
  const State& s = *state_;
  if (const Offset start = s.log_start.visible(); from < start)
    return std::unexpected(Fault{PartitionFault::kOutOfRange,
                                 fmt::format("the log now starts at offset {}", start.value),
                                 {}});
  if (located)
    aborted = s.producers.aborted().within(clean_point, in_files->next_offset);
  else if (const Result<BatchView> last = BatchView::parse(batches->back()); last)
    aborted = s.producers.aborted().within(clean_point, last->next_offset());
  return batches;
}

Term Partition::epoch_at(Offset offset) const {
  Term found;
  if (const auto tiers = state_->tiering.applied(); tiers && offset < tiers->borrowed_end)
    return found;
  for (const Log::TermRun& run : state_->log.epochs()) {
    if (run.start > offset) break;
    found = run.term;
  }
  return found;
}

Partition::EpochEnd Partition::epoch_end(int32_t epoch) const {
  const State& s = *state_;
  if (epoch < 0 || epoch > s.term.value) return {};
  const auto end = s.log.epoch_end_offset(Term(epoch));
  // If all records of that epoch are deleted, the remaining ones begin at its end or later. With
  // this answer, a reader at the end of the deleted records continues (KIP-320).
  EpochEnd answer{epoch, s.log.next_offset()};
  if (end)
    answer = {static_cast<int32_t>(end->first.value), std::max(end->second, s.log.start_offset())};
  else if (const auto runs = s.log.epochs(); !runs.empty())
    answer.end = std::max(runs.front().start, s.log.start_offset());
  // Borrowed records have epoch 0, although their fillers may still be in the log.
  if (const auto tiers = s.tiering.applied())
    answer.end = std::max(answer.end, std::min(tiers->borrowed_end, s.log.next_offset()));
  // Only a partition with several replicas has repairs, and histories that diverge.
  if (epoch < s.term.value && s.group != nullptr && s.group->members().size() > 1 &&
      (!s.log.holes().empty() || (s.log.compacted() && s.log.compacted()->damaged())))
    s.log.for_pieces([&](const LogPiece& piece) {
      answer.awaits_repair = piece.lost && piece.next_offset == answer.end;
      return !answer.awaits_repair;
    });
  return answer;
}

Faulty<Partition::TimedOffset> Partition::find_by_time(Task& task, int64_t timestamp,
                                                       std::string_view principal) {
  State& s = *state_;
  const State::Use use(s);
  const ReadView now = view();
  for (Offset from = now.log_start;;) {
    const auto seen =
        search_by_time(task, s, principal, timestamp, from, now.high_watermark,
                       [&](const BatchView& batch, const CodecLimits& limits) {
                         return find_by_timestamp(batch, timestamp, now.log_start, limits);
                       });
    if (!seen) return std::unexpected(seen.error());
    if (!seen->has_value() || (*seen)->record.offset != kNoOffset)
      return seen->has_value() ? (*seen)->record : TimedOffset{};
    // The record with the header's timestamp was deleted or never existed.
    from = (*seen)->next;
  }
}

Faulty<Partition::TimedOffset> Partition::find_max_timestamp(Task& task,
                                                             std::string_view principal) {
  State& s = *state_;
  const State::Use use(s);
  const ReadView now = view();
  int64_t newest = 0;
  s.log.for_pieces([&](const LogPiece& piece) {
    if (piece.base_offset >= now.log_start) newest = std::max(newest, piece.max_timestamp);
    return true;
  });
  // The first row may owe its timestamp to a deleted record.
  int64_t possible = 0;
  if (const auto tiers = s.tiering.applied(); tiers && is_cold(*this, now.log_start))
    for (const TierRow& row : tiers->rows) {
      if (row.base >= now.log_start) newest = std::max(newest, row.newest_ms);
      if (row.end > now.log_start) possible = std::max(possible, row.newest_ms);
    }
  std::vector<int64_t> guesses{newest, 0};
  if (possible > newest) guesses.insert(guesses.begin(), possible);
  // Nearly always there is a record as new as the newest header says, and the second search finds
  // no batch to look into.
  TimedOffset best;
  for (int64_t least : guesses) {
    least = std::max(least, best.timestamp + 1);
    for (Offset from = now.log_start;;) {
      const auto seen = search_by_time(task, s, principal, least, from, now.high_watermark,
                                       [](const BatchView& batch, const CodecLimits& limits) {
                                         return taffrail::find_max_timestamp(batch, limits);
                                       });
      if (!seen) return std::unexpected(seen.error());
      if (!seen->has_value()) break;
      if ((*seen)->record.timestamp >= least) {
        best = (*seen)->record;
        if (best.timestamp == INT64_MAX) return best;
        least = best.timestamp + 1;
      }
      from = (*seen)->next;
    }
  }
  return best;
}

std::vector<Partition::ProducerView> Partition::producers() const {
  std::vector<ProducerView> out;
  for (const auto& [id, state] : state_->producers.applied()) {
    const ProducerBatch newest = state.count() == 0 ? ProducerBatch{} : *state.newest();
    // An epoch that has only a marker has no sequence yet.
    const bool has_none = newest.first == kNoSequence && newest.last == Sequence(INT32_MAX);
    out.push_back({id, state.epoch, has_none ? kNoSequence : newest.last, newest.timestamp,
                   state.open, state.coordinator});
  }
  return out;
}

}  // namespace taffrail
