#include "mirror/copy/comparison.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/crc32c.h"
#include "partition/heavy_work.h"
#include "queue/table.h"
#include "record/control.h"

namespace taffrail::mirror {
namespace {

Comparison::Finding other_records_at(Offset offset) {
  return {MirrorStop::kDiverged,
          fmt::format("The source has other records at offset {}.", offset.value)};
}

}  // namespace

Result<> Comparison::Cursor::open_batch(Task& task) {
  bytes = std::move(excerpt->batches.back());
  excerpt->batches.pop_back();
  batch = TRY(BatchView::parse(bytes));
  if (!batch->check_crc() || batch->next_offset() <= next)
    return fail(Errc::kCorrupt, fmt::format("the batch at offset {} is damaged", next.value));
  for (auto& aborted = excerpt->aborted;
       !aborted.empty() && aborted.back().first < batch->next_offset(); aborted.pop_back())
    aborting.insert(aborted.back().producer);
  auto opened = RecordWalk::open(*batch, while_others_run(task, {.whole_bytes_max = 1_MiB}));
  if (opened) walk = *std::move(opened);
  return {};
}

Comparison::Item Comparison::Cursor::item_of(const RecordView& record) {
  Item made{record.offset, queue::group_hash(as_text(record.key.value_or(ByteView()))),
            crc32c(record.value.value_or(ByteView()), static_cast<uint32_t>(record.timestamp)),
            batch->is_transactional() ? batch->producer_id() : kNoProducer};
  if (const auto marker = read_end_marker(*batch)) {
    made.kind = marker->commit ? Item::Kind::kCommit : Item::Kind::kAbort;
    aborting.erase(made.producer);
  } else if (record.key && !batch->is_control() && !aborting.contains(made.producer)) {
    made.kind = record.value ? Item::Kind::kValue : Item::Kind::kTombstone;
  }
  return made;
}

// Records that cannot be decoded under a valid CRC are the same on both sides, and are passed over.
Result<bool> Comparison::Cursor::fill(Task& task, const Read& read, bool& may_read) {
  while (!item) {
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (walk) {
      const auto record = walk->next();
      if (!record || !*record)
        walk.reset();
      else if ((*record)->offset >= next)
        next = item.emplace(item_of(**record)).offset + 1;
    } else if (batch) {
      next = std::exchange(batch, std::nullopt)->next_offset();
    } else if (excerpt && !excerpt->batches.empty()) {
      TRY(open_batch(task));
    } else if (excerpt && next >= excerpt->end) {
      break;
    } else {
      if (!std::exchange(may_read, false)) return false;
      excerpt = TRY(read(task, next));
      if (excerpt->batches.empty()) next = std::max(next, excerpt->end);
      std::ranges::reverse(excerpt->batches);
      std::ranges::sort(excerpt->aborted, std::greater(), &AbortedTransaction::first);
      aborting.clear();
    }
  }
  return true;
}

Comparison::Comparison(Plan plan, Read copy, Read source)
    : plan_(std::move(plan)), read_copy_(std::move(copy)), read_source_(std::move(source)) {
  begin_pass(std::max(plan_.start, plan_.tail.value_or(plan_.start)));
}

void Comparison::suspend() {
  read_copy_ = read_source_ = nullptr;
  for (Cursor* cursor : {&ours_, &theirs_}) {
    cursor->walk.reset();
    cursor->batch.reset();
    cursor->bytes = {};
    if (cursor->excerpt) cursor->excerpt->batches.clear();
  }
}

void Comparison::resume(Read copy, Read source) {
  read_copy_ = std::move(copy);
  read_source_ = std::move(source);
}

void Comparison::begin_pass(Offset from) {
  ours_ = {from};
  theirs_ = {from};
  only_ours_.clear();
  only_theirs_.clear();
  undeleted_.clear();
  ended_.clear();
  awaited_.reset();
  covered_ = plan_.end;
}

void Comparison::note_unmatched(Unmatched& all, const Item& item, ProducerId open) {
  if (plan_.tail || item.offset >= covered_) return;
  all[{item.key, open}] = item.offset;
  if (only_ours_.size() + only_theirs_.size() >= plan_.keys_max) covered_ = item.offset + 1;
}

void Comparison::replace_ours(uint64_t key) {
  only_ours_.erase(only_ours_.lower_bound({key, ProducerId(INT64_MIN)}),
                   only_ours_.upper_bound({key, ProducerId(INT64_MAX)}));
}

bool Comparison::is_open(const Item& item) const {
  const auto open = plan_.open.find(item.producer);
  return open != plan_.open.end() && item.offset >= open->second;
}

// If the abort marker of an open transaction is gone, its producer's next commit would apply its
// tombstones too.
void Comparison::take_ours(const Item& item, bool is_common) {
  if (item.kind > Item::Kind::kTombstone) return;
  if (is_open(item)) {
    if (!is_common) note_unmatched(only_ours_, item, item.producer);
    return;
  }
  replace_ours(item.key);
  if ((!is_common || deleted_.contains(item.key)) && item.kind == Item::Kind::kValue &&
      !plan_.accepts_gap)
    note_unmatched(only_ours_, item, kNoProducer);
  if (!is_common && item.kind == Item::Kind::kTombstone && our_tombstones_.size() < plan_.keys_max)
    our_tombstones_.insert(item.key);
}

void Comparison::take_theirs(const Item& item, bool is_common) {
  using enum Item::Kind;
  if (is_common) {  // The histories are the same up to here.
    only_theirs_.clear();
    tombstones_.clear();
    our_tombstones_.clear();
  }
  const bool is_uncopied = item.offset >= plan_.end;
  if ((item.kind == kCommit || item.kind == kAbort) && is_uncopied &&
      plan_.open.contains(item.producer) && ended_.insert(item.producer).second &&
      item.kind == kAbort)
    std::erase_if(only_ours_, [&](const auto& one) { return one.first.second == item.producer; });
  if (item.kind > kTombstone) return;
  only_theirs_.erase({item.key, kNoProducer});
  undeleted_.erase({item.key, kNoProducer});
  if (is_common && item.kind == kValue && deleted_here_.contains(item.key))
    note_unmatched(undeleted_, item, kNoProducer);
  // A record that the copy will never have replaces nothing here.
  if (is_common || is_uncopied)
    replace_ours(item.key);
  else if (item.kind == kValue)
    note_unmatched(only_theirs_, item, kNoProducer);
  else if (tombstones_.size() < plan_.keys_max)
    tombstones_.insert(item.key);
}

// The source may have removed an aborted record whose marker another transaction still hides.
bool Comparison::awaits_marker() {
  if (!awaited_) awaited_ = theirs_.excerpt->high_watermark;
  const auto lacks_marker = [this](const auto& one) {
    const ProducerId producer = one.first.second;
    return producer != kNoProducer && !ended_.contains(producer);
  };
  if (theirs_.excerpt->end >= *awaited_) return false;
  return std::ranges::any_of(only_ours_, lacks_marker);
}

// Both logs are compacted during a pass, so a record may have gone with its tombstone after it was
// read. It counts only if the next pass finds it again.
std::optional<Comparison::Finding> Comparison::end_pass() {
  const Offset start = std::max({plan_.start, ours_.excerpt->start, theirs_.excerpt->start});
  const auto first_of = [&](const Unmatched& all) {
    Offset first = covered_;
    for (const auto& [key, offset] : all)
      if (offset >= start) first = std::min(first, offset);
    return first;
  };
  const Offset foreign = std::min(first_of(only_theirs_), first_of(undeleted_));
  const Offset first = std::min(foreign, first_of(only_ours_));
  if (first == suspect_ && foreign == first) return other_records_at(first);
  if (first == suspect_)
    return Finding{MirrorStop::kMissedTombstones,
                   fmt::format("the source has neither the record at offset {} nor a later one of "
                               "its key, so it has removed a tombstone or an abort marker before "
                               "that was copied, or has lost records",
                               first.value)};
  suspect_ = first < covered_ ? first : kNoOffset;
  Offset from = std::exchange(plan_.tail, std::nullopt) ? start : std::max(start, first);
  if (from >= plan_.end && deleted_.empty() && deleted_here_.empty() &&
      !(tombstones_.empty() && our_tombstones_.empty())) {
    deleted_.swap(tombstones_);
    deleted_here_.swap(our_tombstones_);
    from = start;
  }
  if (from >= plan_.end) return Finding{};
  begin_pass(from);
  return std::nullopt;
}

Result<std::optional<Comparison::Finding>> Comparison::step(Task& task) {
  bool may_read_copy = true;
  bool may_read_source = true;
  for (size_t count = 1;; ++count) {
    if (count % 1024 == 0) give_way(task);
    if (!TRY(ours_.fill(task, read_copy_, may_read_copy))) return std::nullopt;
    if (!TRY(theirs_.fill(task, read_source_, may_read_source))) return std::nullopt;
    constexpr Offset kEnded(INT64_MAX);
    const Offset there = theirs_.item ? theirs_.item->offset : kEnded;
    // The source shows nothing from its last stable offset on, and has compacted nothing there.
    const Offset here =
        ours_.item && ours_.item->offset < theirs_.excerpt->end ? ours_.item->offset : kEnded;
    const Offset at = std::min(here, there);
    if (at == kEnded && awaits_marker()) {
      theirs_.excerpt.reset();
      return fail(Errc::kBusy);
    }
    if (at == kEnded ||
        (at >= covered_ && only_ours_.empty() && only_theirs_.empty() && undeleted_.empty()))
      return end_pass();
    if (here == there) {
      if (ours_.item->key != theirs_.item->key || ours_.item->content != theirs_.item->content)
        return other_records_at(at);
      // The source has given up the marker that the copy waits for.
      if (is_open(*ours_.item) && theirs_.item->producer == kNoProducer)
        return other_records_at(at);
      if (plan_.tail) return Finding{};
    }
    if (there == at) take_theirs(*std::exchange(theirs_.item, std::nullopt), here == there);
    if (here == at) take_ours(*std::exchange(ours_.item, std::nullopt), here == there);
  }
}

}  // namespace taffrail::mirror
