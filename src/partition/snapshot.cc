// The snapshot of a replica: its producer table, queues, requested log start and state machine.
// This file saves and loads it, replaces a damaged one, and exchanges it with other replicas.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "partition/partition_state.h"
#include "partition/saved_state.h"
#include "storage/compaction/compacted_file.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteSaveProducers("partition.save_producers");
const NoteKind kNoteCutState("partition.cut_state");
const NoteKind kNoteLoadProducers("partition.load_producers");

void note_table(const NoteKind& kind, const PartitionState& s, const char* verb) {
  s.runtime.note(kind, [&](Note& note) {
    const std::optional<Offset> open = s.producers.oldest_open();
    const int64_t entry = s.applied.index.value;
    note.says("{} a snapshot of {} up to entry {}: {} producers, {} aborted transactions, {}", verb,
              s.key.text(), entry, s.producers.size(), s.producers.aborted().size(),
              open ? fmt::format("a transaction open from offset {}", open->value) : "none open")
        .about(subject::entries(s.key.text(), entry, entry));
    for (const auto& [id, producer] : s.producers.applied())
      note.about(subject::producer(id.value));
  });
}

LogFront front_of(const Log& log) {
  return {log.prefix(), log.prefix_offset(), log.start_offset()};
}

// A hole hides the terms of its entries. A later term that begins by then still rules one out.
bool holds_entry(const Log& log, EntryId entry) {
  if (const std::optional<Term> term = log.term_at(entry.index)) return *term == entry.term;
  return log.prefix().index < entry.index && entry.index <= log.committed() &&
         std::ranges::none_of(
             log.term_runs(),
             [&](const Log::TermRun& run) {
               return run.first <= entry.index && run.term > entry.term;
             });
}

// Whether the replica can go on from `state` without a cut. A replica that had compacted further
// has dropped aborted ranges that this log still needs.
bool fits_log(const PartitionState& s, const SavedState& state) {
  return holds_entry(s.log, state.last) && (s.machine == nullptr || state.machine) &&
         state.aborted_from <= std::max(s.log.prefix_offset(), s.log.start_offset());
}

Result<> load_machine(PartitionState& s, const SavedState& state) {
  if (s.machine == nullptr) return {};
  TRY(s.machine->load(state.machine.value_or(s.empty_machine)));
  for (const Entry& entry : state.machine_batches)
    s.machine->apply(TRY(BatchView::parse(entry.payload)), entry.meta.id());
  return {};
}

// Only one chunk of the file is in memory at a time.
Result<> rebuild_machine(Task& task, PartitionState& s) {
  const std::shared_ptr<CompactedFile> file = s.log.compacted();
  TRY(s.machine->load(s.empty_machine));
  for (LogIndex next; file != nullptr;) {
    const std::vector<Entry> entries = TRY(file->read_entries(task, next));
    if (entries.empty()) break;
    for (const Entry& entry : entries)
      if (entry.meta.kind == EntryKind::kBatch)
        s.machine->apply(TRY(BatchView::parse(entry.payload)), entry.meta.id());
    next = entries.back().meta.index + 1;
  }
  return {};
}

// Cuts `state`, and rebuilds the state machine from the compacted records. If some of those are
// deleted or unreadable, the machine takes the state's table, and replayed records replace its
// rows. Nothing uses the machine meanwhile, because the replica has no state that reaches its log.
Result<> cut_and_rebuild(Task& task, PartitionState& s, SavedState& state, const LogFront& front) {
  s.runtime.note(kNoteCutState, [&](Note& note) {
    note.says("takes a state of {} back from entry {} of term {} to entry {}", s.key.text(),
              state.last.index.value, state.last.term.value, front.prefix.index.value)
        .about(subject::entries(s.key.text(), front.prefix.index.value, state.last.index.value));
  });
  cut(state, front);
  if (s.machine == nullptr || (state.machine && front.start > Offset(0)))
    return load_machine(s, state);
  s.installing = true;
  const Result<> rebuilt = rebuild_machine(task, s);
  s.installing = false;
  return rebuilt || !state.machine ? rebuilt : load_machine(s, state);
}

// Takes all of `state` but the state machine's table.
void adopt_tables(PartitionState& s, SavedState state) {
  CHECK(holds_entry(s.log, state.last), "I-S20 a state ends at an entry of its log");
  s.producers = std::move(state.producers);
  s.queues.restore(std::move(state.queues), std::move(state.openings));
  s.compaction.restore(state.forget_below, state.aborted_from);
  s.log_start.restore(state.requested_start);
  s.applied = state.last;
  s.applied_offset = std::max(s.applied_offset, s.log.prefix_offset());
  s.log.set_committed(state.last.index);
  s.table_missing = false;
  s.apply_wake.notify_all();
  note_table(kNoteLoadProducers, s, "loads");
}

Result<> adopt_state(PartitionState& s, SavedState state) {
  TRY(load_machine(s, state));
  adopt_tables(s, std::move(state));
  return {};
}

// The next snapshot replaces the file whatever its index, and the log start cannot move before.
void outdate_snapshot(PartitionState& s) {
  s.log.outdate_snapshot();
  s.snapshot_damaged = true;
}

Result<SavedState> read_own_snapshot(Task& task, Log& log) {
  if (!log.snapshot_id()) return SavedState{};
  return SavedState::decode(TRY(log.read_snapshot(task)).state);
}

// Producers and queues are saved with segment chunks, so a restart replays only later entries. A
// state machine's data is too large for that.
Result<std::optional<SavedState>> read_fitting_note(Task& task, PartitionState& s) {
  if (s.machine != nullptr) return std::nullopt;
  const Slice note = TRY(s.log.read_note(task));
  if (note.empty()) return std::nullopt;
  Result<SavedState> state = SavedState::decode(note);
  if (!state)
    s.runtime.log().warn("partition",
                         "{}: could not load the producer state stored with the newest segment: "
                         "{}; replaying more of the log instead",
                         s.name(), state.error().text());
  if (!state || !fits_log(s, *state)) return std::nullopt;
  return *std::move(state);
}

}  // namespace

Result<> PartitionState::load_table(Task& task, const Configuration& bootstrap) {
  if (machine != nullptr) empty_machine = machine->save();
  Result<SavedState> saved = read_own_snapshot(task, log);
  if (!saved && saved.error().code != Errc::kCorrupt) return std::unexpected(saved.error());
  std::optional<SavedState> noted = TRY(read_fitting_note(task, *this));
  const bool fits = saved && fits_log(*this, *saved);
  if (!fits && log.snapshot_id()) outdate_snapshot(*this);
  std::string remedy = "the log is replayed from its start";
  if (noted && (!fits || saved->last.index <= noted->last.index)) {
    TRY(adopt_state(*this, *std::move(noted)));
    remedy = "the state stored with the newest segment is used instead";
  } else if (fits) {
    return adopt_state(*this, *std::move(saved));
  } else if (saved && log.snapshot_id()) {
    table_missing = true;
    return restart_from(task, *std::move(saved));
  } else if (!saved && log.prefix().index > LogIndex(0)) {
    // Only the snapshot covered the deleted entries here, so another replica must supply it.
    table_missing = true;
    const Result<> fetched = fetch_table(task, bootstrap);
    if (task.cancelled()) return fail(Errc::kCancelled);
    // An only replica's compacted records give a machine its state back. Producers that wrote
    // nothing since count as expired, and queues are lost.
    if (fetched)
      remedy = "the snapshot was replaced by a copy from the leader";
    else if (fetched.error().code != Errc::kNotFound || !log.compacted() || !restart_from(task, {}))
      remedy = fmt::format(
          "this replica stands by until another replica sends a snapshot, or until an unclean "
          "election: {}",
          fetched.error().text());
  }
  if (!saved) runtime.log().error("partition", "{}: {}; {}", name(), saved.error().text(), remedy);
  return {};
}

Result<> PartitionState::restart_from(Task& task, SavedState state) {
  if (!table_missing || installing)
    return fail(Errc::kBusy, "another replica has sent its snapshot");
  TRY(cut_and_rebuild(task, *this, state, front_of(log)));
  adopt_tables(*this, std::move(state));
  return {};
}

Result<> PartitionState::fetch_table(Task& task, const Configuration& bootstrap) {
  const auto [prefix, bytes] = TRY(driver.ask_for_snapshot(task, key, log, bootstrap));
  SavedState theirs = TRY(SavedState::decode(bytes));
  // A replica that an unclean election left out may have another history. If its log begins before
  // this one, the state's last entry proves the same history (I-R3).
  if (!holds_entry(log, prefix.index < log.prefix().index ? theirs.last : prefix))
    return fail(Errc::kUnavailable,
                fmt::format("the other replica's log begins after entry {} of term {}, which this "
                            "replica does not have",
                            prefix.index.value, prefix.term.value));
  return restart_from(task, std::move(theirs));
}

void PartitionState::run_standby(Task& task, const Configuration& bootstrap) {
  constexpr Duration kOthersElectWithin = 10_s;
  Instant campaigns_at = runtime.now() + kOthersElectWithin;
  // Raft may install a snapshot meanwhile, which serves as well.
  while (table_missing) {
    if (fetch_table(task, bootstrap))
      runtime.log().info("partition",
                         "{}: the damaged snapshot was replaced by a copy from the leader", name());
    else if (!runtime.sleep_for(task, 200_ms))
      return;
    if (group->raft().leader()) campaigns_at = runtime.now() + kOthersElectWithin;
    if (runtime.now() < campaigns_at || stopping) continue;
    // The others may have nothing to give until a leader commits, and this log may be the only one
    // that can win. As the leader it serves no client before it has the table.
    group->stand_by(false);
    campaigns_at = Instant::never();
  }
  if (stopping) return;
  group->stand_by(false);
  begin_applying();
}

// I-S5: the producers cannot be replayed once the entries are gone, so a readable snapshot must
// cover them.
Result<> PartitionState::save_table_through(Task& task, LogIndex last) {
  CHECK(last <= applied.index, "only what is applied is compacted");
  const std::optional<EntryId> saved = log.snapshot_id();
  if (saved && saved->index >= last && !log.snapshot_damaged() && log.check_snapshot(task))
    return {};
  TRY(save_table(task));
  return log.check_snapshot(task);
}

// A snapshot costs as much as the table is large. So a large table is saved only after as many
// bytes were written, and the share of each write does not grow with it.
bool PartitionState::wants_snapshot() const {
  constexpr ByteCount kSmallTable = 64_KiB;
  const bool due =
      entries_unsaved >= options.snapshot_entries || bytes_unsaved >= options.snapshot_bytes;
  return snapshot_damaged || (due && snapshot_bytes_min() <= bytes_unsaved + kSmallTable);
}

ByteCount PartitionState::snapshot_bytes_min() const {
  return producers.encoded_bytes() + queues.table().encoded_bytes_min();
}

Result<> PartitionState::save_table(Task& task) {
  snapshot_damaged = false;
  entries_unsaved = 0;
  bytes_unsaved = 0;
  note_table(kNoteSaveProducers, *this, "saves");
  Snapshot snapshot{applied, log.start_offset(), encode_state(*this, log.start_offset())};
  // A power cut would otherwise leave a snapshot without its entry, and cause a full replay.
  if (log.durable_index() < applied.index)
    TRY(log.store().wal().wait_durable(task, log.last_sequence()));
  return log.save_snapshot(task, std::move(snapshot));
}

Slice PartitionState::make_note(size_t max) const {
  if (snapshot_bytes_min() > max) return {};
  Slice now = encode_state(*this, log.start_offset());
  return now.size() <= max ? now : Slice();
}

// A member whose log ends before this log's start needs that start and the state, which it cuts.
// The remaining entries are replicated as usual.
Result<std::pair<EntryId, Slice>> PartitionState::make_snapshot(Task& task) {
  if (table_missing) return fail(Errc::kNotLeader, "this replica's snapshot is damaged too");
  for (;;) {
    const EntryId prefix = log.prefix();
    if (applied.index < prefix.index)
      return fail(Errc::kUnavailable, "this replica is installing a snapshot");
    if (log.compacted()) return std::pair{prefix, encode_state(*this, log.prefix_offset())};
    // The start that clients see may lie further on, in the middle of what is still here:
    // DeleteRecords names any offset.
    Offset begins = log.next_offset();
    if (log.first_index() <= log.last_index())
      begins = TRY(log.read_meta(task, log.first_index())).base_offset;
    if (log.prefix() == prefix) return std::pair{prefix, encode_state(*this, begins)};
  }
}

Result<> PartitionState::on_snapshot(Task& task, EntryId last, const Configuration& members,
                                     Slice state) {
  return on_compacted_snapshot(task, last, members, std::move(state), {});
}

Result<> PartitionState::on_compacted_snapshot(Task& task, EntryId last,
                                               const Configuration& members, Slice state,
                                               CompactedCopy records) {
  SavedState theirs = TRY(SavedState::decode(state));
  const Offset begins = theirs.begins;
  if (records.file && records.file->state().next_offset != begins)
    return fail(Errc::kCorrupt,
                "a partition's snapshot does not end where its compacted file does");
  const Offset start = records.file ? records.start : begins;
  const auto needs_state = [&] { return table_missing || applied.index < last.index; };
  if (installing) return fail(Errc::kBusy, "this replica is rebuilding its state");
  if (!needs_state()) {
    // A repair needs the records only, and a leader has decided on top of its own table.
    state = encode_state(*this, begins);
  } else if (owner.is_leader()) {
    hand_over("holds damaged records");
    return fail(
        Errc::kUnavailable,
        "this replica is the leader, and has not yet applied the entries that the snapshot covers");
  }
  Entry membership;
  membership.meta.kind = EntryKind::kConfig;
  membership.meta.index = last.index;
  membership.meta.term = last.term;
  membership.meta.base_offset = begins;
  membership.payload = encode_configuration(members);
  installing = true;
  ++installs;
  Result<> installed = log.install_snapshot(task, Snapshot{last, begins, std::move(state)}, start,
                                            membership, std::move(records.file));
  installing = false;
  // The state follows the log, which may have its new beginning even after an error.
  if (needs_state() && log.prefix() == last) {
    TRY(cut_and_rebuild(task, *this, theirs, {last, begins, start}));
    adopt_tables(*this, std::move(theirs));
    outdate_snapshot(*this);
    compaction.wake();
  }
  compaction.erase_dropped();
  log_start.resume();
  housekeeping_wake.notify_all();
  return installed;
}

}  // namespace taffrail
