#include "storage/log/outline.h"

#include <utility>

#include "base/check.h"
#include "storage/log/segment_set.h"
#include "storage/wal/format.h"

namespace taffrail {

void LogOutline::append(const EntryMeta& meta, const Slice& payload) {
  CHECK(meta.index == last_.index + 1, "I-S2 entries continue the log");
  CHECK(meta.base_offset == next_offset_, "I-S2 offsets continue the log");
  CHECK(meta.term >= last_.term, "terms never fall along a log");
  CHECK(meta.kind == EntryKind::kBatch || meta.offset_count == 0, "only batches take offsets");
  if (terms_.empty() || terms_.back().term != meta.term)
    terms_.push_back({meta.index, meta.term, meta.base_offset});
  if (meta.kind == EntryKind::kConfig) add_config({meta, payload});
  last_ = meta.id();
  next_offset_ = meta.next_offset();
}

void LogOutline::truncate_from(const EntryMeta& from) {
  CHECK(from.index > committed_, "I-R4 committed stays");
  next_offset_ = from.base_offset;
  while (!terms_.empty() && terms_.back().first >= from.index) terms_.pop_back();
  while (!configs_.empty() && configs_.back().meta.index >= from.index) configs_.pop_back();
  last_ = {from.index - 1, from.index - 1 == prefix_.index ? prefix_.term : terms_.back().term};
  ++cuts_;
}

void LogOutline::commit_next() {
  CHECK(committed_ < last_.index, "only an entry of the log is committed");
  ++committed_;
}

void LogOutline::move_prefix(EntryId before, Offset offset) {
  CHECK(before.index > prefix_.index, "the prefix never falls");
  prefix_ = before;
  prefix_offset_ = offset;
  prune_below_prefix();
}

void LogOutline::prune_below_prefix() {
  size_t keep = 0;
  while (keep + 1 < terms_.size() && terms_[keep + 1].first <= first_index()) ++keep;
  if (!terms_.empty() && last_.index <= prefix_.index) keep = terms_.size();
  terms_.erase(terms_.begin(), terms_.begin() + static_cast<std::ptrdiff_t>(keep));
  keep = 0;
  while (keep + 1 < configs_.size() && configs_[keep + 1].meta.index <= prefix_.index) ++keep;
  configs_.erase(configs_.begin(), configs_.begin() + static_cast<std::ptrdiff_t>(keep));
}

void LogOutline::forget_entries() {
  terms_.clear();
  configs_.clear();
  ++cuts_;
}

void LogOutline::reset(EntryId before, Offset offset, Offset start,
                       const std::vector<Entry>& configs) {
  forget_entries();
  prefix_ = last_ = before;
  prefix_offset_ = next_offset_ = offset;
  start_offset_ = start;
  committed_ = before.index;
  for (const Entry& config : configs) add_config(config);
}

void LogOutline::add_config(const Entry& config) {
  const auto at = std::lower_bound(configs_.begin(), configs_.end(), config.meta.index,
                                   [](const Entry& c, LogIndex i) { return c.meta.index < i; });
  if (at != configs_.end() && at->meta.index == config.meta.index) return;
  // I-N4: the payload is copied, because it would keep the whole buffer in which it arrived.
  configs_.insert(at, {config.meta, Slice(config.payload.view())});
}

// The patch decides the terms of its entries, because an unclean election may have changed them.
void LogOutline::add_patch(const Segment& patch) {
  const auto add = [this](const TermRun& run) {
    if (terms_.empty() || terms_.back().term < run.term) terms_.push_back(run);
  };
  const std::vector<TermRun> old = std::exchange(terms_, {});
  auto run = old.begin();
  for (; run != old.end() && run->first < patch.first(); ++run) add(*run);
  for (const Segment::TermStart& start : patch.terms()) add({start.first, start.term, start.start});
  const auto later = std::ranges::upper_bound(run, old.end(), patch.next(), {}, &TermRun::first);
  if (later != run) add({patch.next(), std::prev(later)->term, patch.next_offset()});
  std::for_each(later, old.end(), add);
  for (const Entry& config : patch.configs()) add_config(config);
}

void LogOutline::restore(const LogState& state, const RecoveredFiles& files) {
  reset(state.prefix, state.prefix_offset, state.start_offset, state.configs);
  committed_ = state.flushed.index;
  for (const auto& segment : files.segments) {
    for (const Segment::TermStart& run : segment->terms())
      if (terms_.empty() || terms_.back().term != run.term)
        terms_.push_back({run.first, run.term, run.start});
    for (const Entry& config : segment->configs()) add_config(config);
  }
  for (const auto& patch : files.patches) add_patch(*patch);
  if (state.flushed.index > state.prefix.index) {
    last_ = state.flushed;
    next_offset_ = state.flushed_offset;
    // A patch may have given that entry a later term since the checkpoint.
    for (const auto& patch : files.patches)
      if (!patch->terms().empty()) last_.term = std::max(last_.term, patch->terms().back().term);
    // A hole at the end hides where its terms began, but the last term is still known.
    if (terms_.empty() || terms_.back().term != last_.term)
      terms_.push_back({last_.index, last_.term, next_offset_});
  }
}

void LogOutline::append_gap(const EntryMeta& next) {
  committed_ = last_.index = next.index - 1;
  next_offset_ = next.base_offset;
}

void LogOutline::end_restore() {
  prune_below_prefix();
  // Damage may have cut the log below its start, and new records must not count as deleted (I-D5).
  start_offset_ = std::min(start_offset_, next_offset_);
}

}  // namespace taffrail
