#include "partition/snapshot.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "partition/given_up.h"
#include "partition/partition_state.h"
#include "partition/saved_state.h"
#include "record/control.h"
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
    const int64_t entry = s.applier.last().index.value;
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

Result<SavedState> read_own_snapshot(Task& task, Log& log) {
  if (!log.snapshot().id()) return SavedState{};
  return SavedState::decode(TRY(log.snapshot().read(task)).state);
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

Result<> Snapshots::load_machine(const SavedState& state) {
  if (p_.machine == nullptr) return {};
  TRY(p_.machine->load(state.machine.value_or(empty_machine_)));
  for (const Entry& entry : state.machine_batches)
    p_.machine->apply(TRY(BatchView::parse(entry.payload)), entry.meta.id());
  return {};
}

// Only one chunk of the file is in memory at a time.
Result<> Snapshots::rebuild_machine(Task& task) {
  const std::shared_ptr<CompactedFile> file = p_.log.compacted();
  TRY(p_.machine->load(empty_machine_));
  for (LogIndex next; file != nullptr;) {
    const std::vector<Entry> entries = TRY(file->read_entries(task, next));
    if (entries.empty()) break;
    for (const Entry& entry : entries) {
      if (entry.meta.kind != EntryKind::kBatch) continue;
      const BatchView batch = TRY(BatchView::parse(entry.payload));
      p_.machine->apply(batch, entry.meta.id());
      if (!batch.is_transactional() || batch.is_control()) continue;
      // Compaction keeps only committed records, but older versions may have given up their marker.
      const Slice marker = make_end_marker({batch.producer_id(), batch.producer_epoch(), true}, 0);
      p_.machine->apply(TRY(BatchView::parse(marker)), entry.meta.id());
    }
    next = entries.back().meta.index + 1;
  }
  return {};
}

// Cuts `state`, and rebuilds the state machine from the compacted records. If some of those are
// deleted or unreadable, the machine takes the state's table, and replayed records replace its
// rows. Nothing uses the machine meanwhile, because the replica has no state that reaches its log.
Result<> Snapshots::cut_and_rebuild(Task& task, SavedState& state, const LogFront& front) {
  CHECK(!installing_, "only one replacement of the state runs at a time");
  p_.runtime.note(kNoteCutState, [&](Note& note) {
    note.says("takes a state of {} back from entry {} of term {} to entry {}", p_.key.text(),
              state.last.index.value, state.last.term.value, front.prefix.index.value)
        .about(subject::entries(p_.key.text(), front.prefix.index.value, state.last.index.value));
  });
  cut(state, front);
  if (p_.machine == nullptr || (state.machine && front.start > Offset(0)))
    return load_machine(state);
  installing_ = true;
  const Result<> rebuilt = rebuild_machine(task);
  installing_ = false;
  return rebuilt || !state.machine ? rebuilt : load_machine(state);
}

// Takes all of `state` but the state machine's table.
void Snapshots::adopt_tables(SavedState state) {
  CHECK(holds_entry(p_.log, state.last), "I-S20 a state ends at an entry of its log");
  p_.producers = std::move(state.producers);
  p_.queues.restore(std::move(state.queues), std::move(state.openings));
  p_.compaction.restore(state.forget_below, state.aborted_from);
  p_.tiering.restore(state.tiers);
  p_.log_start.restore(state.requested_start);
  p_.mirroring.restore(std::move(state.mirror));
  p_.applier.restore(state.last);
  p_.log.set_committed(state.last.index);
  state_missing_ = false;
  p_.applier.wake();
  p_.wake_watches();
  note_table(kNoteLoadProducers, p_, "loads");
}

Result<> Snapshots::adopt_state(SavedState state) {
  TRY(load_machine(state));
  adopt_tables(std::move(state));
  return {};
}

// The next snapshot replaces the file whatever its index, and the log start cannot move before.
void Snapshots::outdate_snapshot() {
  p_.log.snapshot().outdate();
  outdated_ = true;
}

Result<> Snapshots::load(Task& task, const Configuration& bootstrap) {
  CHECK(p_.group == nullptr, "the state is loaded before Raft can commit or install anything");
  if (p_.machine != nullptr) empty_machine_ = p_.machine->save();
  Result<SavedState> saved = read_own_snapshot(task, p_.log);
  if (!saved && saved.error().code != Errc::kCorrupt) return std::unexpected(saved.error());
  std::optional<SavedState> noted = TRY(read_fitting_note(task, p_));
  const bool fits = saved && fits_log(p_, *saved);
  if (!fits && p_.log.snapshot().id()) outdate_snapshot();
  // I-O1: if the log has lost its end, only the snapshot may have the table of dropped records.
  if (noted && saved && !saved->tiers.empty() && noted->last.index < saved->last.index &&
      saved->tiers.back().second->local_start > Offset(0))
    noted.reset();
  std::string remedy = "the log is replayed from its start";
  if (noted && (!fits || saved->last.index <= noted->last.index)) {
    TRY(adopt_state(*std::move(noted)));
    remedy = "the state stored with the newest segment is used instead";
  } else if (fits) {
    return adopt_state(*std::move(saved));
  } else if (saved && p_.log.snapshot().id()) {
    state_missing_ = true;
    return restart_from(task, *std::move(saved));
  } else if (!saved && p_.log.prefix().index > LogIndex(0)) {
    // Only the snapshot covered the deleted entries here, so another replica must supply it.
    state_missing_ = true;
    const Result<> fetched = fetch(task, bootstrap);
    if (task.cancelled()) return fail(Errc::kCancelled);
    // An only replica's compacted records give a machine its state back.
    if (fetched) {
      remedy = "the snapshot was replaced by a copy from the leader";
    } else if (fetched.error().code != Errc::kNotFound || !p_.log.compacted() ||
               !restart_from(task, {})) {
      remedy = fmt::format(
          "this replica stands by until another replica sends a snapshot, or until an unclean "
          "election: {}",
          fetched.error().text());
    } else {
      remedy += fmt::format(", and the state of producers and queues before offset {} is lost",
                            p_.log.prefix_offset().value);
      note_given_up(p_.runtime, p_.key, remedy, GivenUp::kState,
                    {subject::entries(p_.key.text(), 1, p_.log.prefix().index.value)});
    }
  }
  if (!saved)
    p_.runtime.log().error("partition", "{}: {}; {}", p_.name(), saved.error().text(), remedy);
  return {};
}

Result<> Snapshots::restart_from(Task& task, SavedState state) {
  if (!state_missing_ || installing_)
    return fail(Errc::kBusy, "another replica has sent its snapshot");
  const bool is_lost = state.last.index < p_.log.prefix().index;
  TRY(cut_and_rebuild(task, state, front_of(p_.log)));
  adopt_tables(std::move(state));
  if (is_lost) p_.mirroring.lose(p_.log.prefix().index);
  return {};
}

Result<> Snapshots::fetch(Task& task, const Configuration& bootstrap) {
  const auto [prefix, bytes] = TRY(p_.driver.ask_for_snapshot(task, p_.key, p_.log, bootstrap));
  SavedState theirs = TRY(SavedState::decode(bytes));
  // A replica that an unclean election left out may have another history. If its log begins before
  // this one, the state's last entry proves the same history (I-R3).
  if (!holds_entry(p_.log, prefix.index < p_.log.prefix().index ? theirs.last : prefix))
    return fail(Errc::kUnavailable,
                fmt::format("the other replica's log begins after entry {} of term {}, which this "
                            "replica does not have",
                            prefix.index.value, prefix.term.value));
  return restart_from(task, std::move(theirs));
}

void Snapshots::run_standby(Task& task, const Configuration& bootstrap) {
  constexpr Duration kOthersElectWithin = 10_s;
  Instant campaigns_at = p_.runtime.now() + kOthersElectWithin;
  // Raft may install a snapshot meanwhile, which serves as well.
  while (state_missing_) {
    if (fetch(task, bootstrap))
      p_.runtime.log().info("partition",
                            "{}: the damaged snapshot was replaced by a copy from the leader",
                            p_.name());
    else if (!p_.runtime.sleep_for(task, 200_ms))
      return;
    if (p_.group->raft().leader()) campaigns_at = p_.runtime.now() + kOthersElectWithin;
    if (p_.runtime.now() < campaigns_at || p_.stopping) continue;
    // The others may have nothing to give until a leader commits, and this log may be the only one
    // that can win. As the leader it serves no client before it has the table.
    p_.group->stand_by(false);
    campaigns_at = Instant::never();
  }
  if (p_.stopping) return;
  p_.group->stand_by(false);
  p_.begin_applying();
}

// I-S5: the producers cannot be replayed once the entries are gone, so a snapshot must cover
// them.
Result<> Snapshots::save_through(Task& task, LogIndex last) {
  CHECK(last <= p_.applier.last().index, "only what is applied is compacted");
  const std::optional<EntryId> saved = p_.log.snapshot().id();
  if (saved && saved->index >= last && !p_.log.snapshot().damaged()) return {};
  return save(task);
}

// A snapshot costs as much as the table is large. So a large table is saved only after as many
// bytes were written, and the share of each write does not grow with it.
bool Snapshots::is_due() const {
  constexpr ByteCount kSmallTable = 64_KiB;
  const bool due = entries_unsaved_ >= p_.options.snapshot_entries ||
                   bytes_unsaved_ >= p_.options.snapshot_bytes;
  return outdated_ || (due && snapshot_bytes_min() <= bytes_unsaved_ + kSmallTable);
}

ByteCount Snapshots::snapshot_bytes_min() const {
  return p_.producers.encoded_bytes() + p_.queues.table().encoded_bytes_min();
}

Result<> Snapshots::save(Task& task) {
  CHECK(!state_missing_, "a missing state is never saved as an empty one");
  outdated_ = false;
  entries_unsaved_ = 0;
  bytes_unsaved_ = 0;
  note_table(kNoteSaveProducers, p_, "saves");
  Snapshot snapshot{p_.applier.last(), p_.log.start_offset(),
                    encode_state(p_, p_.log.start_offset())};
  // A power cut would otherwise leave a snapshot without its entry, and cause a full replay.
  if (p_.log.durable_index() < p_.applier.last().index)
    TRY(p_.log.store().wal().wait_durable(task, p_.log.last_sequence()));
  return p_.log.save_snapshot(task, std::move(snapshot));
}

Slice Snapshots::make_note(size_t max) const {
  if (snapshot_bytes_min() > max) return {};
  Slice now = encode_state(p_, p_.log.start_offset());
  return now.size() <= max ? now : Slice();
}

// A member whose log ends before this log's start needs that start and the state, which it cuts.
// The remaining entries are replicated as usual.
Result<std::pair<EntryId, Slice>> Snapshots::make_for_member(Task& task) {
  if (state_missing_) return fail(Errc::kNotLeader, std::string(wire_phrase::kDamagedSnapshot));
  for (;;) {
    const EntryId prefix = p_.log.prefix();
    if (p_.applier.last().index < prefix.index)
      return fail(Errc::kUnavailable, "this replica is installing a snapshot");
    if (p_.log.compacted()) return std::pair{prefix, encode_state(p_, p_.log.prefix_offset())};
    // The start that clients see may lie further on, in the middle of what is still here:
    // DeleteRecords names any offset.
    Offset begins = p_.log.next_offset();
    if (p_.log.first_index() <= p_.log.last_index()) {
      // The entry is preferred, because versions before 0.4 could store too high a prefix offset.
      const Result<EntryMeta> first = p_.log.read_meta(task, p_.log.first_index());
      if (!first && first.error().code != Errc::kCorrupt) return std::unexpected(first.error());
      begins = first ? first->base_offset : p_.log.prefix_offset();
    }
    if (p_.log.prefix() == prefix) return std::pair{prefix, encode_state(p_, begins)};
  }
}

Result<> Snapshots::install(Task& task, EntryId last, const Configuration& members, Slice state,
                            CompactedCopy records) {
  SavedState theirs = TRY(SavedState::decode(state));
  const Offset begins = theirs.begins;
  if (records.file && records.file->state().next_offset != begins)
    return fail(Errc::kCorrupt,
                "a partition's snapshot does not end where its compacted file does");
  const Offset start = records.file ? records.start : begins;
  const auto needs_state = [&] { return state_missing_ || p_.applier.last().index < last.index; };
  if (installing_) return fail(Errc::kBusy, "this replica is rebuilding its state");
  if (!needs_state()) {
    // I-O1: the log is about to lose records by a drop that may not be applied here yet.
    Tiering::cut(theirs.tiers, last.index, start);
    if (!theirs.tiers.empty() && theirs.tiers.back().second->local_start > p_.tiering.local_start())
      p_.tiering.restore(theirs.tiers);
    // A repair needs the records only, and a leader has decided on top of its own table.
    state = encode_state(p_, begins);
  } else if (p_.owner.is_leader()) {
    p_.appender.hand_over("holds damaged records");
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
  installing_ = true;
  ++installs_;
  Result<> installed = p_.log.install_snapshot(task, Snapshot{last, begins, std::move(state)},
                                               start, membership, std::move(records.file));
  installing_ = false;
  // The state follows the log, which may have its new beginning even after an error.
  if (needs_state() && p_.log.prefix() == last) {
    TRY(cut_and_rebuild(task, theirs, {last, begins, start}));
    adopt_tables(std::move(theirs));
    outdate_snapshot();
    p_.compaction.wake();
  }
  p_.compaction.erase_dropped();
  p_.log_start.resume();
  p_.housekeeping_wake.notify_all();
  return installed;
}

}  // namespace taffrail
