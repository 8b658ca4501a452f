// The exit from every wait for a repair. In an unclean election the leader gives up what no replica
// can read: parts of its compacted file, its snapshot, and entries of its log. The other replicas
// then repair themselves from the leader as usual.
//
// Raft never replaces a committed entry. Doing so is safe here because every member has answered
// that it cannot read the entry, so no second version of it can spread. A member that is only
// stopped might return with the original, and is therefore waited for.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "partition/given_up.h"
#include "partition/partition_state.h"
#include "partition/saved_state.h"
#include "partition/stand_ins.h"
#include "record/control.h"
#include "storage/compaction/compacted_file.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteGiveUp("partition.give_up");

/// A response names at most so many losses. The broker's log has them all.
constexpr size_t kLossesNamed = 20;

/// A compacted file has only committed records, but a restore, an undelete or a mirror takes their
/// outcome from the next marker. Batches whose marker may be lost therefore leave their
/// transaction.
class UnmarkedBatches {
 public:
  /// Call it for each entry of the file in turn. Only a second reading changes batches.
  Result<Entry> pass(Entry entry) {
    if (entry.meta.kind != EntryKind::kBatch) return entry;
    const BatchView batch = TRY(BatchView::parse(entry.payload));
    if (batch.is_control()) open_.erase(batch.producer_id());
    if (batch.is_control() || !batch.is_transactional()) return entry;
    if (unmarked_.contains(batch.base_offset()))
      entry.payload = without_transaction(batch);
    else
      open_[batch.producer_id()].push_back(batch.base_offset());
    return entry;
  }
  void note_loss() {
    for (const auto& [producer, batches] : std::exchange(open_, {})) {
      unmarked_.insert(batches.begin(), batches.end());
      has_news_ = true;
    }
  }
  void start_over() {
    open_.clear();
    has_news_ = false;
  }
  /// Whether this reading has passed a batch unchanged that then lost its marker.
  bool has_news() const { return has_news_; }

 private:
  std::map<ProducerId, std::vector<Offset>> open_;
  std::set<Offset> unmarked_;
  bool has_news_ = false;
};

// The report precedes the change, so a failure has to qualify it.
Result<> confirm(const Result<>& changed) {
  return changed ? changed : fail(changed.error(), "that loss may not have taken effect");
}

class GivingUp {
 public:
  GivingUp(Task& task, PartitionState& replica, Salvage& salvage)
      : task_(task), p_(replica), salvage_(salvage) {}

  Result<> run();
  std::string losses() const;
  /// The last entry that was replaced, if there is one.
  std::optional<LogIndex> last_replaced() const { return last_replaced_; }

 private:
  /// Call it before the change, so that a crash cannot lose the report.
  void report(std::string loss, GivenUp part = GivenUp::kOther, std::vector<Subject> about = {});
  Subject offsets(Offset first, Offset end) const {
    return subject::offsets(p_.key.text(), first.value, end.value - 1);
  }
  Subject indexes(LogIndex first, LogIndex end) const {
    return subject::entries(p_.key.text(), first.value, end.value - 1);
  }
  Result<> replace(std::span<const Entry> by);
  void report_unconfirmed(Offset first, Offset end);
  void report_transaction(ProducerId producer, Offset open_at, bool is_aborted);
  struct Merged {
    std::vector<std::pair<Offset, Offset>> lost;
    std::vector<std::pair<Offset, Offset>> unconfirmed;
    EntryMeta last;
  };
  /// Without a writer it only reads.
  Result<Merged> merge(const CompactedFile& old, UnmarkedBatches& unmarked,
                       CompactedWriter* writer);
  Result<> rewrite_compacted_file(CompactedWriter& writer);
  Result<> prepare_hand_over();
  Result<> fill_holes();
  /// Returns false if no replica can read the first entry of the first hole.
  Result<bool> copy_into_first_hole();
  Result<> fill_first_hole();
  Result<bool> take_unconfirmed(const LogGap& gap, const LostMarkers& markers);
  Result<> for_batches(LogIndex from, LogIndex end,
                       const std::function<bool(const BatchView&, EntryId)>& visit,
                       const std::function<void(const PartitionCommand&)>& on_command);
  Result<const SavedState*> find_witness(const LogGap& gap);
  Result<LostMarkers> find_lost_markers(const LogGap& gap);
  void rank_by_later_batches(const LogGap& gap, LostMarkers& lost);

  Task& task_;
  PartitionState& p_;
  Salvage& salvage_;
  std::vector<std::string> losses_;
  std::set<std::string> doubts_;        ///< Each is reported once, so that it displaces no loss.
  bool has_thinned_ = false;            ///< A compacted copy has been reported.
  std::optional<SavedState> furthest_;  ///< The latest state that another replica has sent.
  bool others_are_plain_ = true;        ///< None of their states has a trace of a transaction.
  /// Transactions that were open where unconfirmed entries may have taken the place of a marker.
  std::map<ProducerId, Offset> unreported_;
  std::optional<LogIndex> last_replaced_;
};

Result<> GivingUp::run() {
  if (p_.log.compacted() && p_.log.compacted()->damaged()) {
    TRY(salvage_.check_no_compacted_file(task_));
    TRY(prepare_hand_over());
    const Mutex::Lock turn = TRY(p_.log.store().lock_compaction(task_));
    CompactedWriter writer(p_.log);
    const Result<> done = rewrite_compacted_file(writer);
    writer.close(task_);
    TRY(done);
  }
  if (p_.snapshots.is_state_missing()) {
    TRY(salvage_.check_no_snapshot(task_));
    TRY(prepare_hand_over());
    report(fmt::format("the state of producers, groups and queues before offset {} is lost",
                       p_.log.prefix_offset().value),
           GivenUp::kState, {indexes(LogIndex(1), p_.log.first_index())});
    if (p_.config.is_tiered)
      report("records that were only in the bucket may now be only in backups");
    TRY(confirm(p_.snapshots.restart_from(task_, {})));
  }
  return fill_holes();
}

// Stand-ins need the state. Without one, a hole that no replica can fill rules the hand-over out.
Result<> GivingUp::prepare_hand_over() {
  if (!salvage_.do_holes_delay_hand_over()) return {};
  if (!p_.snapshots.is_state_missing()) TRY(fill_holes());
  while (!p_.log.holes().empty())
    if (!TRY(copy_into_first_hole())) return {};
  return fail(Errc::kBusy, "another damaged replica is catching up; order the election again");
}

// The applier may meet further damage, which the same election covers.
Result<> GivingUp::fill_holes() {
  const Instant end = p_.runtime.now() + 5_s;
  while (!p_.stopping) {
    if (!p_.log.holes().empty())
      TRY(fill_first_hole());
    else if (p_.applier.last().index < p_.applier.replays_to() && p_.runtime.now() < end)
      TRY(p_.runtime.sleep_for(task_, 20_ms));
    else
      break;
  }
  return {};
}

std::string GivingUp::losses() const {
  const std::span named = std::span(losses_).first(std::min(losses_.size(), kLossesNamed));
  return fmt::format("{}{}", fmt::join(named, "; "),
                     named.size() < losses_.size() ? "; the broker's log lists more" : "");
}

void GivingUp::report(std::string loss, GivenUp part, std::vector<Subject> about) {
  p_.runtime.log().warn("partition", "{}: unclean election: {}", p_.name(), loss);
  note_given_up(p_.runtime, p_.key, loss, part, std::move(about));
  losses_.push_back(std::move(loss));
}

void GivingUp::report_unconfirmed(Offset first, Offset end) {
  report(fmt::format(
             "the records at offsets {} to {} are kept from a replica that cannot confirm their "
             "commit",
             first.value, end.value - 1),
         GivenUp::kUnconfirmed, {offsets(first, end)});
}

void GivingUp::report_transaction(ProducerId producer, Offset open_at, bool is_aborted) {
  report(fmt::format("the transaction that producer {} had open at offset {} {}", producer.value,
                     open_at.value,
                     is_aborted ? "is aborted, with its earlier records in this partition"
                                : "ends with the producer's next marker"),
         is_aborted ? GivenUp::kAbortedTransaction : GivenUp::kUndecidedTransaction,
         {subject::producer(producer.value), offsets(open_at, open_at + 1)});
}

Result<> GivingUp::replace(std::span<const Entry> by) {
  last_replaced_ = std::max(last_replaced_, std::optional(by.back().meta.index));
  return confirm(salvage_.fill(task_, by));
}

// Offsets have gaps in this file anyway, so batches that no replica can read are simply left out.
Result<GivingUp::Merged> GivingUp::merge(const CompactedFile& old, UnmarkedBatches& unmarked,
                                         CompactedWriter* writer) {
  const EntryId prefix = p_.log.prefix();
  std::vector<std::pair<Offset, Offset>> lost;
  const auto lose = [&](Offset first, Offset after) {
    lost.emplace_back(first, after);
    unmarked.note_loss();
  };
  std::vector<std::pair<Offset, Offset>> unconfirmed;
  const Offset end = old.state().next_offset;
  EntryMeta before;
  for (Offset at = p_.log.start_offset(); at < end;) {
    const IntactRun run = TRY(salvage_.read_compacted(task_, old, before.id(), at));
    if (at < run.first) lose(at, run.first);
    if (run.is_unconfirmed) {
      if (unconfirmed.empty() || unconfirmed.back().second < run.first)
        unconfirmed.emplace_back(run.first, run.end);
      unconfirmed.back().second = run.end;
    }
    for (const Entry& entry : run.entries) {
      const EntryMeta& meta = entry.meta;
      // Two runs may share a no-op. One at the end could take the index of an empty last batch.
      if (meta.index <= before.index || meta.index > prefix.index || meta.term < before.term ||
          meta.base_offset < before.next_offset() ||
          (meta.base_offset == end && before.next_offset() < end)) {
        if (meta.offset_count > 0 && meta.base_offset >= before.next_offset())
          lose(meta.base_offset, meta.next_offset());
        continue;
      }
      before = meta;
      Entry kept = TRY(unmarked.pass(entry));
      if (writer != nullptr) TRY(writer->add(task_, std::move(kept)));
    }
    at = run.end;
  }
  return Merged{std::move(lost), std::move(unconfirmed), before};
}

Result<> GivingUp::rewrite_compacted_file(CompactedWriter& writer) {
  const std::shared_ptr<CompactedFile> old = p_.log.compacted();
  if (!old || !old->damaged()) return {};
  const EntryId prefix = p_.log.prefix();
  const Offset end = old->state().next_offset;
  TRY(writer.open(task_));
  UnmarkedBatches unmarked;
  TRY(merge(*old, unmarked, nullptr));
  unmarked.start_over();
  const auto [lost, unconfirmed, before] = TRY(merge(*old, unmarked, &writer));
  if (unmarked.has_news()) return fail(Errc::kBusy, "further damage has appeared");
  if (before.next_offset() < end) {
    const LogGap last{prefix.index, prefix.index + 1, end - 1, end, prefix.term};
    const StandIns empty = TRY(make_stand_ins(last, {}));
    TRY(writer.add(task_, empty.entries.front()));
  }
  CompactionState state = old->state();
  state.first_forgettable = CompactionState::kMerged;
  state.forgotten_below = salvage_.forgotten_below(*old);
  std::shared_ptr<CompactedFile> file = TRY(writer.finish(task_, state));
  if (p_.log.compacted() != old) return fail(Errc::kBusy, "the damage is being repaired");
  const WalSequence installed = p_.log.install_compacted(prefix, std::move(file));
  for (const auto& [first, after] : lost)
    report(fmt::format("the compacted records at offsets {} to {} are lost", first.value,
                       after.value - 1),
           GivenUp::kRecords, {offsets(first, after)});
  for (const auto& [first, after] : unconfirmed) report_unconfirmed(first, after);
  // This file may have held a value whose tombstone was in the part that another replica gave.
  if (old->state().is_merged() && old->state().forgotten_below < state.forgotten_below)
    report(fmt::format("keys that were deleted before offset {} may return",
                       state.forgotten_below.value));
  return p_.log.store().wal().wait_durable(task_, installed);
}

// Compaction may have dropped a tombstone of such a batch, whose earlier record this log still has.
bool is_thinned(const Entry& entry) {
  if (entry.meta.kind != EntryKind::kBatch) return false;
  const Result<BatchView> batch = BatchView::parse(entry.payload);
  return batch && batch->record_count() > 0 && batch->record_count() < entry.meta.offset_count;
}

Result<bool> GivingUp::copy_into_first_hole() {
  const auto [first, end] = p_.log.holes().front();
  const std::vector<Entry> intact = TRY(salvage_.read_intact(task_, first, end));
  if (const auto thinned = std::ranges::find_if(intact, is_thinned);
      thinned != intact.end() && !std::exchange(has_thinned_, true))
    report(
        fmt::format("from offset {} on, some records survive only as a compacted copy, so a key "
                    "may return to an earlier value",
                    thinned->meta.base_offset.value));
  if (const auto doubt = salvage_.doubt_about_intact();
      doubt && !intact.empty() && doubts_.insert(*doubt).second)
    report(fmt::format("entries from {} on, which begin at offset {}, are kept, but {}",
                       first.value, intact.front().meta.base_offset.value, *doubt));
  if (intact.empty()) return false;
  TRY(salvage_.fill(task_, intact));
  return true;
}

Result<> GivingUp::fill_first_hole() {
  const LogIndex first = p_.log.holes().front().first;
  if (TRY(copy_into_first_hole())) return {};
  const Result<LogGap> gap = salvage_.find_gap(task_, first);
  const Result<LostMarkers> markers = gap ? find_lost_markers(*gap) : std::unexpected(gap.error());
  if (markers && TRY(take_unconfirmed(*gap, *markers))) return {};
  // Those reads may have found an earlier hole.
  if (p_.log.holes().empty() || p_.log.holes().front().first != first) return {};
  if (!markers) return std::unexpected(markers.error());
  const StandIns stand_ins = TRY(make_stand_ins(*gap, *markers));
  const bool loses_queues = p_.applier.last().index < first &&
                            !p_.queues.table().queues().empty() &&
                            stand_ins.entries.back().meta.kind == EntryKind::kCommand;
  report(gap->base_offset == gap->next_offset
             ? fmt::format("entries {} to {} are lost, which held no records", first.value,
                           gap->end.value - 1)
             : fmt::format("the records at offsets {} to {} are lost", gap->base_offset.value,
                           gap->next_offset.value - 1),
         GivenUp::kRecords,
         {indexes(first, gap->end), offsets(gap->base_offset, gap->next_offset)});
  if (loses_queues) report("queues may have lost their state, and then need `taffrail queue seek`");
  const bool may_hold_marker = gap->next_offset - gap->base_offset == 1 || gap->end - first > 1;
  for (size_t i = 0; may_hold_marker && i < markers->possible.size(); ++i) {
    const EndMarker& marker = markers->possible[i];
    const bool is_placed = i < stand_ins.markers_placed;
    unreported_.erase(marker.producer);
    if (!marker.commit || !is_placed)
      report_transaction(marker.producer, gap->base_offset, is_placed);
  }
  for (size_t i = 0; may_hold_marker && i < markers->doubtful.size(); ++i)
    unreported_.emplace(markers->doubtful[i], gap->base_offset);
  for (const auto& [producer, offset] : std::exchange(unreported_, {}))
    report_transaction(producer, offset, /*is_aborted=*/false);
  return replace(stand_ins.entries);
}

// A later leader may have replaced these entries. A plain batch is then only a record too many, but
// a command would act, a transactional batch could take a marker that was not meant for it, and an
// abort would be missing from the replicas' lists of aborted transactions. A transaction is
// therefore taken only together with its commit marker, which states the coordinator's decision.
size_t count_harmless(std::span<const Entry> held, const LogGap& gap, const LostMarkers& lost) {
  size_t count = 0;
  std::set<ProducerId> open;
  for (const Entry& entry : held) {
    if (entry.meta.kind == EntryKind::kCommand) {
      const Result<PartitionCommand> command = PartitionCommand::decode(entry.payload);
      if (!command || command->kind != PartitionCommand::Kind::kBeginTransaction) break;
      open.insert(command->producer);
    } else if (entry.meta.kind == EntryKind::kBatch) {
      const Result<BatchView> batch = BatchView::parse(entry.payload);
      if (!batch) break;
      const ProducerId producer = batch->producer_id();
      if (batch->is_transactional()) open.insert(producer);
      if (batch->is_control()) {
        if (!read_end_marker(*batch).value_or(EndMarker{}).commit) break;
        open.erase(producer);
      }
    }
    if (open.empty() && !displaces_marker(entry.meta, gap, lost))
      count = static_cast<size_t>(entry.meta.index - gap.first) + 1;
  }
  return count;
}

// Returns false if no replica has entries for the beginning of the gap.
Result<bool> GivingUp::take_unconfirmed(const LogGap& gap, const LostMarkers& markers) {
  std::vector<Entry> held = TRY(salvage_.read_unconfirmed(task_, gap));
  held.resize(count_harmless(held, gap, markers));
  if (held.empty()) return false;
  // Those reads may have found an earlier hole.
  if (p_.log.holes().empty() || p_.log.holes().front().first != gap.first) return true;
  if (const Offset end = held.back().meta.next_offset(); gap.base_offset < end)
    report_unconfirmed(gap.base_offset, end);
  for (const EndMarker& marker : markers.possible)
    unreported_.emplace(marker.producer, gap.base_offset);
  for (const Entry& entry : held)
    if (const auto batch = BatchView::parse(entry.payload);
        entry.meta.kind == EntryKind::kBatch && batch->is_control())
      unreported_.erase(batch->producer_id());
  TRY(replace(held));
  return true;
}

Result<> GivingUp::for_batches(LogIndex from, LogIndex end,
                               const std::function<bool(const BatchView&, EntryId)>& visit,
                               const std::function<void(const PartitionCommand&)>& on_command) {
  while (from < end) {
    const auto most = static_cast<size_t>(std::min<int64_t>(end - from, 1024));
    const std::vector<Entry> entries = TRY(p_.log.read_entries(task_, from, 1_MiB, most));
    if (entries.empty() || p_.stopping) return fail(Errc::kBusy, "the leader has changed");
    for (const Entry& entry : entries) {
      if (entry.meta.kind == EntryKind::kBatch &&
          !visit(TRY(BatchView::parse(entry.payload)), entry.meta.id()))
        return {};
      if (entry.meta.kind != EntryKind::kCommand) continue;
      if (const auto command = PartitionCommand::decode(entry.payload)) on_command(*command);
    }
    from = entries.back().meta.index + 1;
  }
  return {};
}

// Another replica may have applied more of the gap before the damage, and it keeps that state. Its
// aborted transactions need their markers, or its consumers would skip the producer's later ones.
Result<const SavedState*> GivingUp::find_witness(const LogGap& gap) {
  if (p_.applier.last().index + 1 >= gap.end) return nullptr;
  if (!furthest_) {
    SavedState furthest;
    const std::vector<Slice> states = TRY(salvage_.read_states(task_));
    for (const Slice& bytes : states) {
      SavedState state = TRY(SavedState::decode(bytes));
      others_are_plain_ = others_are_plain_ && state.producers.is_plain();
      const auto [index, term] = state.last;
      if (furthest.last.index < index && index <= p_.log.last_index() &&
          p_.log.term_at(index).value_or(term) == term)
        furthest = std::move(state);
    }
    furthest_ = std::move(furthest);
  }
  const bool knows_more = furthest_->last.index > std::max(gap.first - 1, p_.applier.last().index);
  return knows_more ? &*furthest_ : nullptr;
}

// Without its marker, a transaction would share the outcome of its producer's next one. A state
// that has applied the gap knows the outcomes. Otherwise transactions that are open there abort.
// Another replica's state proves no commit, because it may have dropped aborted ranges already.
Result<LostMarkers> GivingUp::find_lost_markers(const LogGap& gap) {
  const SavedState* witness = TRY(find_witness(gap));
  const bool is_applied = p_.applier.last().index >= gap.first;
  ProducerTable before = p_.producers;
  before.drop_speculation();
  if (is_applied) before.cut(p_.log.prefix(), p_.log.prefix_offset());
  const auto on_batch = [&](const BatchView& batch, EntryId entry) {
    before.apply(batch, entry);
    return true;
  };
  const auto on_command = [&](const PartitionCommand& command) {
    if (command.kind == PartitionCommand::Kind::kBeginTransaction)
      before.apply_begin(command.producer, {command.transaction, LogIndex{}});
    if (command.kind != PartitionCommand::Kind::kExpireProducers) return;
    for (const auto& [id, newest] : command.producers) before.apply_expiry(id, newest);
  };
  TRY(for_batches(is_applied ? p_.log.first_index() : p_.applier.last().index + 1, gap.first,
                  on_batch, on_command));
  const auto marker_of = [&](ProducerId id, bool commit) {
    const ProducerState* state = before.find(id);
    return EndMarker{id, state == nullptr ? ProducerEpoch(0) : state->epoch, commit, 0};
  };
  LostMarkers markers;
  markers.may_have_queues = p_.applier.last().index + 1 < gap.first || !p_.queues.table().empty();
  const ProducerTable& later = witness != nullptr ? witness->producers : p_.producers;
  const LogIndex seen = (witness != nullptr ? witness->last : p_.applier.last()).index;
  std::set<ProducerId> aborted;
  const auto note_begin = [&](ProducerId id, Offset first) {
    if (gap.base_offset < first && first < gap.next_offset) markers.ended_before.emplace(id, first);
  };
  for (const ProducerTable* table : {&std::as_const(p_.producers), &later}) {
    for (const AbortedRange& range : table->aborted().all()) {
      if (range.marker < gap.base_offset) continue;
      note_begin(range.producer, range.first);
      if (range.first < gap.base_offset) aborted.insert(range.producer);
      if (range.marker < gap.next_offset)
        markers.known[range.marker] = marker_of(range.producer, false);
    }
    for (const auto& [id, state] : table->applied()) note_begin(id, state.open);
  }
  const auto is_open = [&](const ProducerTable& table, ProducerId id) {
    const Offset since = table.open_since(id);
    return since != kNoOffset && since < gap.base_offset;
  };
  for (const auto& [id, state] : before.applied()) {
    if (state.open == kNoOffset || aborted.contains(id)) continue;
    if (gap.first <= seen && seen < gap.end && !is_open(later, id))
      markers.ended_before.emplace(id, gap.next_offset);
    if (seen + 1 < gap.end || !is_open(later, id))
      markers.possible.push_back(marker_of(id, is_applied && !is_open(p_.producers, id)));
  }
  // A replay does not see a transaction whose batches lay in an earlier gap.
  for (const auto& [id, state] : later.applied())
    if (seen + 1 < gap.end && gap.first <= seen && is_open(later, id) && !is_open(before, id))
      markers.possible.push_back(marker_of(id, false));
  markers.may_have_begin = !before.is_plain() || !p_.producers.is_plain() || !others_are_plain_;
  rank_by_later_batches(gap, markers);
  return markers;
}

// A producer that begins a transaction or an epoch has surely lost a marker. One that goes on with
// a marker has likely lost none, but a transaction without batches here leaves a marker too.
void GivingUp::rank_by_later_batches(const LogGap& gap, LostMarkers& lost) {
  std::vector<EndMarker>& markers = lost.possible;
  enum class Next : uint8_t { kNewEpoch, kUnknown, kSameEpoch, kMarker };
  std::map<ProducerId, EndMarker> unseen;
  std::map<ProducerId, Next> next;
  for (const EndMarker& marker : markers) {
    unseen[marker.producer] = marker;
    next[marker.producer] = Next::kUnknown;
  }
  const auto on_command = [&](const PartitionCommand& command) {
    if (command.kind != PartitionCommand::Kind::kBeginTransaction) return;
    if (unseen.erase(command.producer) > 0) next[command.producer] = Next::kNewEpoch;
  };
  const auto on_batch = [&](const BatchView& batch, EntryId) {
    const auto found = unseen.extract(batch.producer_id());
    if (!found) return !unseen.empty();
    const int epochs_later = batch.producer_epoch().value - found.mapped().epoch.value;
    // The commit of the open transaction itself raises the epoch by at most one. An abort cannot
    // have ended a transaction that this replica has seen commit.
    if (const std::optional<EndMarker> marker = read_end_marker(batch)) {
      const bool is_of_later = marker->commit ? epochs_later > 1 : found.mapped().commit;
      next[found.key()] = is_of_later ? Next::kNewEpoch : Next::kMarker;
    } else {
      next[found.key()] = epochs_later > 0 ? Next::kNewEpoch : Next::kSameEpoch;
    }
    return !unseen.empty();
  };
  // Further damage only leaves the rest unknown.
  (void)for_batches(gap.end, p_.log.committed() + 1, on_batch, on_command);
  for (const auto& [id, first] : lost.ended_before) next[id] = Next::kNewEpoch;
  const auto rank = [&](const EndMarker& marker) { return next[marker.producer]; };
  std::ranges::stable_sort(markers, {}, [&](const EndMarker& marker) {
    return std::pair(rank(marker), lost.limit_of(marker));
  });
  lost.certain = static_cast<size_t>(std::ranges::count(markers, Next::kNewEpoch, rank));
  if (gap.end - gap.first > 1) return;
  for (const EndMarker& marker : markers)
    if (rank(marker) == Next::kMarker && !marker.commit) lost.doubtful.push_back(marker.producer);
  std::erase_if(markers, [&](const EndMarker& marker) { return rank(marker) == Next::kMarker; });
}

}  // namespace

void note_given_up(Runtime& runtime, const PartitionKey& key, std::string_view loss, GivenUp part,
                   std::vector<Subject> about) {
  runtime.note(kNoteGiveUp, [&](Note& note) {
    note.says("gives up a part of {}: {}", key.text(), loss)
        .about(subject::log(key.text()))
        .value("part", std::to_underlying(part));
    for (Subject& one : about) note.about(std::move(one));
  });
}

Result<std::string> PartitionState::give_up(Task& task, Salvage& salvage) {
  GivingUp giving_up(task, *this, salvage);
  const Result<> done = giving_up.run();
  // A replica that replays the replacements loses its queues, although they have survived here.
  if (const auto last = giving_up.last_replaced(); last && *last <= applier.last().index)
    queues.restate_all();
  if (giving_up.last_replaced()) mirroring.restate_soon();
  std::string losses = giving_up.losses();
  if (done) return losses;
  return fail(Errc::kBusy,
              fmt::format("{}{}{}", losses, losses.empty() ? "" : "; ", done.error().message));
}

}  // namespace taffrail
