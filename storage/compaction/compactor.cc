#include "storage/compaction/compactor.h"

#include <algorithm>
#include <roaring/roaring64map.hh>
#include <set>

#include "base/check.h"
#include "record/builder.h"
#include "record/recompress.h"
#include "runtime/limit.h"
#include "storage/compaction/key_map.h"
#include "storage/notes.h"
#include "storage/store.h"

// Newer versions of CRoaring have their classes in this namespace, older ones in none.
namespace roaring {}

namespace taffrail {
namespace {

const NoteKind kNoteCompactionPass("compaction.pass");
const NoteKind kNoteCompactionDrop("compaction.drop");

using namespace roaring;  // NOLINT(google-build-using-namespace)

constexpr ByteCount kPassReadBytes = 256_KiB;
constexpr size_t kPassReadEntries = 1024;
constexpr uint32_t kRecordsPerTurn = 256;
/// A pass takes at most so many times the records that the map holds keys.
constexpr uint64_t kClassesMax = 16;

/// The keys whose hashes leave `rest` when divided by `divisor`, a power of two.
struct KeyClass {
  uint64_t divisor = 1;
  uint64_t rest = 0;
  bool holds(KeyHash key) const { return (key.low & (divisor - 1)) == rest; }
};

/// The entries after the clean point, or the compacted file before it. Its records are numbered
/// from 0 in the order of reading: offsets are sparse, and these numbers take one bit each.
struct Stretch {
  bool compacted = false;
  Roaring64Map survivors = {};
};

class Compactor {
 public:
  Compactor(Task& task, Runtime& runtime, Log& log, const CompactionPlan& plan,
            CompactedWriter& writer)
      : task_(task), runtime_(runtime), log_(log), plan_(plan), writer_(writer) {
    limits_ = plan.unpacking;
    limits_.keep_going = [this] { return pause().has_value(); };
    if (old_) state_ = old_->state();
  }

  Result<CompactionPass> run();

 private:
  /// Gets an entry, its batch if it is one, and the number of the batch's first record.
  using EntryVisitor = std::function<Result<>(const Entry&, const BatchView*, uint64_t)>;
  using KeyVisitor = std::function<Result<>(KeyHash, uint64_t)>;

  Result<> choose_end();
  Result<> end_after_records(uint64_t most);
  Result<> pause(ByteCount bytes = 0);
  Result<> spare_disk(Instant read_at);
  Result<> count_records(uint32_t count);
  Result<> for_entries(const Stretch& stretch, const EntryVisitor& visit);
  Result<> for_keys(Stretch& stretch, KeyClass keys, const KeyVisitor& visit);
  Result<RecordWalk> open_whole(const BatchView& batch);
  bool is_aborted(const BatchView& batch) const;
  Result<bool> may_repeat_keys();
  Result<> find_survivors();
  Result<> write(const Stretch& stretch);
  Result<Slice> what_stays(const Stretch& stretch, const Entry& entry, const BatchView& batch,
                           uint64_t number);
  bool forgets(Offset offset);
  void note_drop(Offset first, Offset end, const BatchView& batch, std::string_view why);

  Task& task_;
  Runtime& runtime_;
  Log& log_;
  const CompactionPlan& plan_;
  CompactedWriter& writer_;
  // The log as it was when the pass began: every reading has to number the same records.
  const std::shared_ptr<CompactedFile> old_ = log_.compacted();
  const bool is_merged_ = old_ && old_->state().is_merged();
  const EntryId prefix_ = log_.prefix();
  const Offset clean_point_ = log_.prefix_offset();
  const Offset start_ = log_.start_offset();
  const uint64_t seed_ = runtime_.random().next();
  const ByteCount began_with_ = log_.size_bytes();

  Background background_{task_};
  bool is_behind_ = false;
  Duration owed_;  ///< See spare_disk().
  uint32_t pauses_ = 0;
  uint32_t records_in_turn_ = 0;
  CodecLimits limits_;
  CodecScratch scratch_;
  Offset next_offset_ = clean_point_;  ///< The offset after pass_.last.
  uint64_t dirty_records_ = 0;         ///< The entries of the pass have at most so many.
  Offset forget_below_;
  Stretch clean_{.compacted = true};
  Stretch dirty_;
  Roaring64Map unreadable_;        ///< Indexes of batches whose records cannot be unpacked.
  std::set<ProducerId> unmarked_;  ///< Producers with a record written and no marker since.
  CompactionState state_;
  CompactionPass pass_;
};

Result<CompactionPass> Compactor::run() {
  const Sweep sweep(task_);
  TRY(choose_end());
  const WallTime cleared = plan_.cleared.value_or(runtime_.wall_now());
  forget_below_ =
      std::min(plan_.forget_below, state_.expired_at(cleared.ms, plan_.delete_retention_ms));
  // A reader may have got a deleted value from a merged file, so its tombstones begin to age anew.
  if (is_merged_)
    forget_below_ = state_.expired_below = state_.waiting_below = state_.next_offset = Offset(0);
  runtime_.note(kNoteCompactionPass, [&](Note& note) {
    note.says(
            "compacts {} below offset {}, up to {}: offsets below {} are compacted already, and "
            "tombstones and markers below {} may be dropped",
            log_.key().text(), next_offset_.value, entry_text(pass_.last), clean_point_.value,
            forget_below_.value)
        .about(subject::entries(log_.key().text(), prefix_.index.value, pass_.last.index.value));
    about_offsets(note, log_.key(), start_, next_offset_);
  });
  TRY(writer_.open(task_));
  TRY(find_survivors());
  state_.first_forgettable = CompactionState::kNothingToForget;
  TRY(write(clean_));
  TRY(write(dirty_));
  const WallTime ended = plan_.stamp ? plan_.stamp() : runtime_.wall_now();
  // The time beyond the cleared one makes no tombstone older.
  const int64_t uncleared_ms = std::max<int64_t>(ended.ms - plan_.cleared.value_or(ended).ms, 0);
  state_.advance(next_offset_, ended.ms,
                 std::min(plan_.delete_retention_ms, INT64_MAX - uncleared_ms) + uncleared_ms);
  pass_.file = TRY(writer_.finish(task_, state_));
  TRY(pause());
  return std::move(pass_);
}

Result<> Compactor::choose_end() {
  CHECK(prefix_.index <= plan_.through && plan_.through <= log_.committed(),
        "I-R12 only what is committed leaves a log");
  pass_.last = prefix_;
  if (plan_.through == prefix_.index) return {};
  const auto most = static_cast<int64_t>(kClassesMax * KeyMap::capacity_of(plan_.map_bytes));
  if (plan_.is_sparse) return end_after_records(static_cast<uint64_t>(most));
  LogIndex through = plan_.through;
  log_.for_pieces([&](const LogPiece& piece) {
    if (piece.next_offset - clean_point_ < most) return true;
    through = std::min(through, piece.next_index - 1);
    return false;
  });
  const EntryMeta last = TRY(log_.read_meta(task_, through));
  pass_.last = last.id();
  next_offset_ = last.next_offset();
  dirty_records_ = static_cast<uint64_t>(next_offset_ - clean_point_);
  return {};
}

Result<> Compactor::end_after_records(uint64_t most) {
  EntryMeta last = TRY(log_.read_meta(task_, plan_.through));
  pass_.last = last.id();
  const Result<> counted =
      for_entries(dirty_, [&](const Entry& entry, const BatchView* batch, uint64_t) -> Result<> {
        if (batch != nullptr) dirty_records_ += static_cast<uint64_t>(batch->record_count());
        if (dirty_records_ < most) return {};
        last = entry.meta;
        return fail(Errc::kTooLarge);
      });
  pass_.last = last.id();
  next_offset_ = last.next_offset();
  return dirty_records_ < most ? counted : Result<>();
}

// Lets others run, for as long as `bytes` take at the plan's rate.
Result<> Compactor::pause(ByteCount bytes) {
  if (plan_.bytes_per_second > 0 && bytes > 0) {
    const int64_t ns = static_cast<int64_t>(bytes) * 1'000'000'000 / plan_.bytes_per_second;
    TRY(runtime_.sleep_for(task_, Duration{ns}));
  }
  // A pass must take less time than the producers need to write as much again.
  if (pauses_++ % 64 == 0) {
    is_behind_ =
        log_.store().is_compaction_late() || log_.size_bytes() > began_with_ + began_with_ / 2;
    background_.set_behind(is_behind_);
  }
  records_in_turn_ = 0;
  task_.scheduler().yield(task_);
  if (task_.cancelled()) return fail(Errc::kCancelled);
  if (log_.prefix() != prefix_ || log_.compacted() != old_)
    return fail(Errc::kBusy, "the start of the log moved during compaction");
  return {};
}

// A disk with a limit on its rate stalls all requests once a pass has used that up. So while
// clients write, the pass leaves the disk alone for as long as its reads took.
Result<> Compactor::spare_disk(Instant read_at) {
  constexpr Duration kSleepMin = 1_ms;
  constexpr Duration kSleepMax = 10_ms;
  const Instant now = runtime_.now();
  if (is_behind_ || !task_.scheduler().clients_write(now)) return {};
  owed_ = std::min(owed_ + (now - read_at), kSleepMax);
  return owed_ < kSleepMin ? Result<>() : runtime_.sleep_for(task_, std::exchange(owed_, {}));
}

Result<> Compactor::count_records(uint32_t count) {
  records_in_turn_ += count;
  return records_in_turn_ < kRecordsPerTurn ? Result<>() : pause();
}

Result<> Compactor::for_entries(const Stretch& stretch, const EntryVisitor& visit) {
  if (stretch.compacted && !old_) return {};
  uint64_t number = 0;
  for (LogIndex next = stretch.compacted ? LogIndex{} : prefix_.index + 1;
       next <= pass_.last.index;) {
    const size_t most = std::min(drawn_limit(runtime_, "log.reads", kPassReadEntries, 1),
                                 static_cast<size_t>(pass_.last.index - next) + 1);
    const Instant read_at = runtime_.now();
    const Result<std::vector<Entry>> entries =
        stretch.compacted ? old_->read_entries(task_, next)
                          : log_.read_entries(task_, next, kPassReadBytes, most);
    TRY(spare_disk(read_at));
    TRY(pause());
    if (!entries) return std::unexpected(entries.error());
    CHECK(stretch.compacted || !entries->empty(), "the log holds what is committed");
    if (entries->empty()) break;
    ByteCount bytes = 0;
    for (const Entry& entry : *entries) {
      next = entry.meta.index + 1;
      if (entry.meta.kind == EntryKind::kNoop && entry.meta.base_offset >= start_)
        TRY(visit(entry, nullptr, number));
      if (entry.meta.kind != EntryKind::kBatch || entry.meta.next_offset() <= start_) continue;
      const BatchView batch = TRY(BatchView::parse(entry.payload));
      TRY(visit(entry, &batch, number));
      number += static_cast<uint64_t>(batch.record_count());
      bytes += batch.size_bytes();
      if (bytes >= kCodecPiece) TRY(pause(std::exchange(bytes, 0)));
    }
    TRY(pause(bytes));
  }
  return {};
}

// No record of a batch counts before all of them are known to read.
Result<RecordWalk> Compactor::open_whole(const BatchView& batch) {
  RecordWalk records = TRY(RecordWalk::open(batch, limits_, &scratch_));
  while (TRY(records.next())) continue;
  records.rewind();
  return records;
}

bool Compactor::is_aborted(const BatchView& batch) const {
  return batch.is_transactional() && batch.base_offset() >= clean_point_ && plan_.is_aborted &&
         plan_.is_aborted(batch.producer_id(), batch.base_offset());
}

Result<> Compactor::for_keys(Stretch& stretch, KeyClass keys, const KeyVisitor& visit) {
  const auto visit_batch = [&](const Entry& entry, const BatchView* batch,
                               uint64_t number) -> Result<> {
    // Neither an aborted record nor a marker replaces the value of a key.
    if (batch == nullptr || is_aborted(*batch) || batch->is_control()) return {};
    Result<RecordWalk> records = open_whole(*batch);
    if (!records) {
      unreadable_.add(static_cast<uint64_t>(entry.meta.index.value));
      return pause();  // Ends the pass if that is why the batch was not read.
    }
    for (; const auto record = TRY(records->next()); ++number) {
      if (!record->key)
        stretch.survivors.add(number);
      else if (const KeyHash key = KeyHash::of(*record->key, seed_); keys.holds(key))
        TRY(visit(key, number));
      TRY(count_records(1));
    }
    return {};
  };
  return for_entries(stretch, visit_batch);
}

// The old file has each key once, but for those of batches that an earlier pass could not unpack.
// Their size shows which of them read under the present limit, whoever wrote the file.
Result<bool> Compactor::may_repeat_keys() {
  if (is_merged_) return true;
  if (limits_.max_bytes <= plan_.unpacked_always) return false;
  CodecLimits least = limits_;
  least.max_bytes = plan_.unpacked_always;
  bool found = false;
  TRY(for_entries(clean_, [&](const Entry&, const BatchView* batch, uint64_t) -> Result<> {
    found = found || (batch != nullptr && !RecordWalk::open(*batch, least, &scratch_));
    return {};
  }));
  return found;
}

// The map holds the keys of the old file only if that may have one twice.
Result<> Compactor::find_survivors() {
  // The map takes rising numbers, and the entries are newer than the old file.
  constexpr uint64_t kOfEntries = uint64_t{1} << 62;
  const bool maps_old = TRY(may_repeat_keys());
  const uint64_t records =
      dirty_records_ + static_cast<uint64_t>(maps_old ? clean_point_.value : 0);
  KeyMap newest(std::min(KeyMap::capacity_of(plan_.map_bytes), records + 1));
  const KeyMap::Pause between_blocks = [this] { return pause(); };
  for (std::vector<KeyClass> left(1); !left.empty();) {
    const KeyClass keys = left.back();
    left.pop_back();
    TRY(newest.clear(between_blocks));
    bool full = false;
    const auto put = [&](KeyHash key, uint64_t number) -> Result<> {
      full = !newest.put(key, number);
      return full ? fail(Errc::kTooLarge) : Result<>();
    };
    const auto put_new = [&](KeyHash key, uint64_t number) {
      return put(key, number | kOfEntries);
    };
    Result<> mapped = maps_old ? for_keys(clean_, keys, put) : Result<>();
    if (mapped) mapped = for_keys(dirty_, keys, put_new);
    if (full) {
      left.push_back({keys.divisor * 2, keys.rest});
      left.push_back({keys.divisor * 2, keys.rest + keys.divisor});
      continue;
    }
    TRY(mapped);
    ++pass_.classes;
    const auto survives = [&](uint64_t number) {
      (number >= kOfEntries ? dirty_ : clean_).survivors.add(number % kOfEntries);
    };
    TRY(newest.for_each_record(survives, between_blocks));
    if (maps_old) continue;
    TRY(for_keys(clean_, keys, [&](KeyHash key, uint64_t number) -> Result<> {
      if (!newest.contains(key)) clean_.survivors.add(number);
      return {};
    }));
  }
  pass_.memory_bytes =
      newest.size_bytes() + clean_.survivors.getSizeInBytes() + dirty_.survivors.getSizeInBytes();
  return {};
}

// Decides on a tombstone, or on a marker whose transaction has no record left.
bool Compactor::forgets(Offset offset) {
  // I-S17: an earlier batch that stays unread may hold the value that a tombstone deletes.
  if (pass_.unreadable_batches > 0) return false;
  if (offset < forget_below_)
    state_.forgotten_below = std::max(state_.forgotten_below, offset + 1);
  else
    state_.first_forgettable = std::min(state_.first_forgettable, offset);
  return offset < forget_below_;
}

void Compactor::note_drop(Offset first, Offset end, const BatchView& batch, std::string_view why) {
  runtime_.note(kNoteCompactionDrop, [&](Note& note) {
    if (end == first + 1)
      note.says("drops offset {} of {}: {}", first.value, log_.key().text(), why);
    else
      note.says("drops offsets {}..{} of {}: {}", first.value, end.value - 1, log_.key().text(),
                why);
    about_offsets(note, log_.key(), first, end);
    if (batch.is_transactional()) note.about(subject::producer(batch.producer_id().value));
  });
}

// The batch with its survivors; empty if it has none.
Result<Slice> Compactor::what_stays(const Stretch& stretch, const Entry& entry,
                                    const BatchView& batch, uint64_t number) {
  const auto drop_batch = [&](std::string_view why) {
    if (batch.record_count() > 0) note_drop(batch.base_offset(), batch.next_offset(), batch, why);
    return Slice();
  };
  if (batch.is_control()) {
    const bool has_records = unmarked_.erase(batch.producer_id()) > 0;
    if (has_records || !forgets(batch.base_offset())) return entry.payload;
    return drop_batch("the marker has expired, and its transaction has no record left");
  }
  if (unreadable_.contains(static_cast<uint64_t>(entry.meta.index.value))) {
    ++pass_.unreadable_batches;
    return entry.payload;
  }
  if (is_aborted(batch)) return drop_batch("the transaction was aborted");
  // A batch without a survivor is not unpacked again.
  const uint64_t end = number + static_cast<uint64_t>(batch.record_count());
  uint64_t first = number;
  while (first < end && !stretch.survivors.contains(first)) ++first;
  if (first == end) return drop_batch("newer records have the same keys");
  const auto stays = [&](const RecordView& record) {
    const auto drop = [&](std::string_view why) {
      note_drop(record.offset, record.offset + 1, batch, why);
      return false;
    };
    if (!stretch.survivors.contains(number++)) return drop("a newer record has the same key");
    if (!record.key) ++pass_.keyless_records;
    if (!record.key || record.value || !forgets(record.offset)) return true;
    return drop("the tombstone has expired");
  };
  Result<Slice> kept = filter_records(entry.payload, stays, limits_, &scratch_);
  if (kept || kept.error().code != Errc::kTooLarge) return kept;
  // The survivors do not fit into memory. The batch stays whole, and so do the tombstones after it.
  ++pass_.unreadable_batches;
  return entry.payload;
}

Result<> Compactor::write(const Stretch& stretch) {
  const auto write_entry = [&](const Entry& entry, const BatchView* batch,
                               uint64_t number) -> Result<> {
    if (batch == nullptr) return writer_.add(task_, entry);
    Slice kept = TRY(what_stays(stretch, entry, *batch, number));
    TRY(count_records(static_cast<uint32_t>(batch->record_count())));
    if (!kept.empty() && batch->is_transactional() && !batch->is_control())
      unmarked_.insert(batch->producer_id());
    // A reader moves on by the batches that it gets: without the last one it never reaches the end.
    const bool is_last = batch->next_offset() == next_offset_;
    if (kept.empty() && is_last)
      kept = BatchBuilder({.max_timestamp_ms = batch->max_timestamp(),
                           .base_offset = batch->base_offset(),
                           .leader_epoch = batch->leader_epoch(),
                           .last_offset_delta = batch->last_offset_delta()})
                 .finish();
    if (kept.empty()) return {};
    if (plan_.bytes_per_second > 0) TRY(pause(kept.size()));
    return writer_.add(task_, {entry.meta, std::move(kept)});
  };
  return for_entries(stretch, write_entry);
}

}  // namespace

Result<CompactionPass> compact_log(Task& task, Runtime& runtime, Log& log,
                                   const CompactionPlan& plan, CompactedWriter& writer) {
  return std::make_unique<Compactor>(task, runtime, log, plan, writer)->run();
}

}  // namespace taffrail
