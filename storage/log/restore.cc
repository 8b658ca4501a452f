// Fills a new log with the state, files and entries that recovery found.
#include "storage/checkpointer.h"
#include "storage/log/log.h"
#include "storage/promise_format.h"
#include "storage/store.h"
#include "storage/wal/files.h"
#include "storage/wal/format.h"

namespace taffrail {

void Log::restore_files(const LogState& state, RecoveredFiles files) {
  prefix_ = last_ = state.prefix;
  prefix_offset_ = next_offset_ = state.prefix_offset;
  start_offset_ = state.start_offset;
  snapshot_id_ = state.snapshot;
  configs_ = state.configs;
  flushed_ = synced_ = {.last = state.flushed,
                        .next_offset = state.flushed_offset,
                        .segment = state.last_segment,
                        .segment_end = state.last_segment_end};
  committed_ = state.flushed.index;
  segments_ = std::move(files.segments);
  lost_ = std::move(files.lost);
  quarantined_at_ = files.quarantined_at;
  for (const auto& segment : segments_) {
    for (const Segment::TermStart& run : segment->terms())
      if (terms_.empty() || terms_.back().term != run.term)
        terms_.push_back({run.first, run.term, run.start});
    for (const Entry& config : segment->configs()) add_config(config);
  }
  for (auto& patch : files.patches) adopt_patch(std::move(patch));
  if (state.flushed.index > state.prefix.index) {
    last_ = state.flushed;
    next_offset_ = state.flushed_offset;
    // A hole at the end hides where its terms began, but the last term is still known.
    if (terms_.empty() || terms_.back().term != last_.term)
      terms_.push_back({last_.index, last_.term, next_offset_});
  }
  set_compacted(std::move(files.compacted));
}

void Log::restore_entry(Entry entry, WalSequence original, uint32_t crc, const DataPlace& place) {
  push_tail(std::move(entry), original, crc, place);
}

Result<> Log::restore_to_segments(Task& task, bool damaged) {
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  set_committed(last_.index);
  while (flushed_index() < last_.index) {
    const Result<> flushed = flush_chunk(task, last_.index);
    // The reserve is kept for rewriting these entries, which a chunk makes needless.
    if (!flushed && flushed.error().code == Errc::kNoSpace &&
        TRY(store_.wal().files().give_up_reserve(task, 64_KiB)))
      continue;
    TRY(flushed);
    if (damaged) segments_.back()->add_hole_at(flushed_.last.index);
  }
  while (!tail_.empty()) pop_front_tail();
  return sync_segments(task);
}

void Log::restore_gap(LogIndex next, Offset next_offset) {
  lost_.emplace_back(last_.index + 1, next);
  committed_ = last_.index = next - 1;
  next_offset_ = next_offset;
  flushed_.last = last_;
  flushed_.next_offset = next_offset;
  synced_ = flushed_;
}

void Log::restore_promise(const Promise& promise, bool possibly_longer,
                          std::optional<WalSequence> journaled) {
  prune_below_prefix();
  // Damage may have cut the log below its start, and new records must not count as deleted (I-D5).
  start_offset_ = std::min(start_offset_, next_offset_);
  hard_ = promise.hard;
  joined_ = promise.joined;
  hard_state_doubtful_ = promise.doubtful;
  promised_ = promise.config;
  possibly_longer_ = possibly_longer;
  // The journal has seen the log's end, unless a crash came between the two writes.
  const bool end_is_news = !journaled || (!tail_.empty() && tail_.back().sequence > *journaled);
  if (!possibly_longer_ || (end_is_news && reaches_promised_config())) promise_newest_config();
}

void Log::queue_rewrite() {
  push_state(false);
  std::vector<WalFrame> frames;
  for (const Tail& t : tail_) frames.push_back(frame_again(t, t.payload));
  if (!frames.empty()) last_sequence_ = store_.wal().append(frames);
}

}  // namespace taffrail
