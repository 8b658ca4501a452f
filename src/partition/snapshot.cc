// The snapshot of a replica: its producer table, queues, requested log start and state machine.
// This file saves and loads it, replaces a damaged one, and exchanges it with other replicas.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "partition/partition_state.h"
#include "storage/compacted_file.h"

namespace taffrail {
namespace {

const NoteKind kNoteSaveProducers("partition.save_producers");
const NoteKind kNoteLoadProducers("partition.load_producers");

constexpr uint16_t kSnapshotFormat = 2;
/// The format with a state machine's data. Partitions without one do not use it.
constexpr uint16_t kSnapshotFormatOfMachine = 3;
/// The format with compaction's two offsets. It is written only if one of them is set.
constexpr uint16_t kSnapshotFormatOfCompaction = 4;
/// The same with queues. It is written only by a partition that has had an order about one.
constexpr uint16_t kSnapshotFormatOfQueues = 5;

void note_table(const NoteKind& kind, const PartitionState& s, const char* verb) {
  s.runtime.note(kind, [&](Note& note) {
    const std::optional<Offset> open = s.producers.oldest_open();
    const int64_t entry = s.table_reaches.index.value;
    note.says("{} a snapshot of {} up to entry {}: {} producers, {} aborted transactions, {}", verb,
              s.key.text(), entry, s.producers.size(), s.producers.aborted().size(),
              open ? fmt::format("a transaction open from offset {}", open->value) : "none open")
        .about(subject::entries(s.key.text(), entry, entry));
    for (const auto& [id, producer] : s.producers.applied())
      note.about(subject::producer(id.value));
  });
}

// Checks the state that another replica sent for a repair. If an unclean election left that replica
// out, its state may include entries that were given up, although the front of its log is right.
// With `confirmed`, this log must have the very entry that the state reaches.
Result<> check_peer_state(const PartitionState& s, ByteView state, bool confirmed = false) {
  ByteReader in(state);
  (void)in.u16();
  const LogIndex reaches(in.i64());
  const Term term(in.i64());
  if (!in.ok()) return fail(Errc::kCorrupt, "a partition's snapshot is truncated");
  const LogIndex index = std::min(reaches, s.log.last_index());
  std::optional<Term> own = s.log.term_at(index);
  if (!own && s.group != nullptr) own = s.group->raft().log().term_at(index);
  if (confirmed && reaches > LogIndex(0) && (index < reaches || own != term))
    return fail(Errc::kUnavailable,
                fmt::format("the other replica's snapshot reaches entry {} of term {}, which this "
                            "replica does not have yet",
                            reaches.value, term.value));
  // An uncommitted entry of an earlier term may simply be stale.
  if (!own || *own == term || (*own < term && reaches > s.log.committed())) return {};
  return fail(Errc::kInvalid,
              fmt::format("the other replica's snapshot reaches entry {} of term {}, but entry {} "
                          "has term {} on this replica",
                          reaches.value, term.value, index.value, own->value));
}

}  // namespace

Result<> PartitionState::load_table(Task& task, const Configuration& bootstrap) {
  if (!log.snapshot_id()) return load_note(task);
  const Result<Snapshot> snapshot = log.read_snapshot(task);
  if (snapshot) {
    TRY(load_snapshot(snapshot->state));
    const bool has_queues = !queues.table().empty();
    TRY(load_note(task));
    // Another replica's snapshot has skipped entries, and could not replace this one, which claims
    // more. The next leader that has the queues restates them.
    if (has_queues && replaces_given_up(log.prefix())) queues.lose_all();
    return {};
  }
  if (snapshot.error().code != Errc::kCorrupt) return std::unexpected(snapshot.error());
  // The snapshot is optional while the log still has all its entries.
  std::string remedy = "the log is replayed from its start";
  if (log.prefix().index > LogIndex(0)) {
    // Only the snapshot covered the deleted entries here, so another replica must supply it.
    const Result<> fetched = fetch_table(task, bootstrap);
    const bool alone = !fetched && fetched.error().code == Errc::kNotFound;
    if (fetched) {
      remedy = "the snapshot was replaced by a copy from the leader";
    } else if (alone && log.compacted()) {
      TRY(replay_compacted(task));
    } else if (alone || task.cancelled()) {
      return fail(fetched.error().code,
                  fmt::format("{}; {}", snapshot.error().text(), fetched.error().text()));
    } else {
      // The others may need this replica's vote before one of them can answer.
      table_missing = true;
      remedy = fmt::format("this replica stands by until another replica sends a snapshot: {}",
                           fetched.error().text());
    }
    snapshot_damaged = true;
  }
  runtime.log().error("partition", "{}: {}; {}", name(), snapshot.error().text(), remedy);
  return table_missing ? Result<>() : load_note(task);
}

Result<> PartitionState::fetch_table(Task& task, const Configuration& bootstrap) {
  const auto theirs = TRY(driver.ask_for_snapshot(task, key, log, bootstrap));
  TRY(check_peer_state(*this, theirs.second.view(), /*confirmed=*/true));
  TRY(load_snapshot(theirs.second.view()));
  if (table_reaches.index < log.prefix().index)
    return fail(Errc::kUnavailable,
                "the leader's snapshot does not reach this replica's log start yet");
  return {};
}

void PartitionState::run_standby(Task& task, const Configuration& bootstrap) {
  constexpr Duration kOthersElectWithin = 10_s;
  Instant campaigns_at = runtime.now() + kOthersElectWithin;
  // Raft may install a snapshot meanwhile, which serves as well.
  while (table_reaches.index < log.prefix().index) {
    if (!fetch_table(task, bootstrap) && !runtime.sleep_for(task, 200_ms)) return;
    if (group->raft().leader()) campaigns_at = runtime.now() + kOthersElectWithin;
    if (runtime.now() < campaigns_at || stopping) continue;
    // The others may have nothing to give until a leader commits, and this log may be the only one
    // that can win. As the leader it serves no client before it has the table.
    group->stand_by(false);
    campaigns_at = Instant::never();
  }
  while (!load_note(task))
    if (!runtime.sleep_for(task, 1_s)) return;
  if (stopping) return log.set_note_source(nullptr);
  table_missing = false;
  runtime.log().info("partition", "{}: the damaged snapshot was replaced by a copy from the leader",
                     name());
  skip_known_entries();
  group->stand_by(false);
  begin_applying();
}

// I-S5: the producers cannot be replayed once the entries are gone, so a readable snapshot must
// cover them.
Result<> PartitionState::save_table_through(Task& task, LogIndex last) {
  CHECK(last <= table_reaches.index, "only what is applied is compacted");
  // A snapshot of an earlier term than that entry is of entries that an unclean election gave up.
  const std::optional<EntryId> saved = log.snapshot_id();
  if (saved && saved->index >= last && saved->term >= log.term_at(last).value_or(Term{}) &&
      log.check_snapshot(task))
    return {};
  TRY(save_table(task));
  return log.check_snapshot(task);
}

// The last resort of a partition's only replica, when its snapshot is damaged. The records give a
// machine its state back. Producers that wrote nothing since count as expired. Compaction has
// dropped the entries of queues, so those are lost unless a chunk's note has them.
Result<> PartitionState::replay_compacted(Task& task) {
  const std::shared_ptr<CompactedFile> file = log.compacted();
  CHECK(file != nullptr, "only a compacted log is replayed from its records");
  producers = {};
  for (LogIndex next; machine != nullptr;) {
    const std::vector<Entry> entries = TRY(file->read_entries(task, next));
    if (entries.empty()) break;
    for (const Entry& entry : entries)
      if (entry.meta.kind == EntryKind::kBatch)
        machine->apply(TRY(BatchView::parse(entry.payload)), entry.meta.id());
    next = entries.back().meta.index + 1;
  }
  table_reaches = log.prefix();
  return {};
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
  return log.save_snapshot(
      task, {table_reaches, log.start_offset(), encode_snapshot(log.start_offset())});
}

Slice PartitionState::encode_snapshot(Offset begins) const {
  ByteWriter out;
  const bool of_queues = !queues.table().empty();
  const bool of_compaction =
      of_queues || std::max(compaction.forget_below(), compaction.aborted_from()) > Offset(0);
  const uint16_t plain = machine == nullptr ? kSnapshotFormat : kSnapshotFormatOfMachine;
  out.u16(of_queues       ? kSnapshotFormatOfQueues
          : of_compaction ? kSnapshotFormatOfCompaction
                          : plain);
  out.i64(table_reaches.index.value);
  out.i64(table_reaches.term.value);
  out.i64(begins.value);
  // The table may be large, and is copied only once.
  const Slice table = producers.encode();
  out.u32(static_cast<uint32_t>(table.size()));
  const size_t table_at = out.size();
  const PartitionCommand asked = log_start.requested();
  out.i64(asked.start.value);
  out.i64(asked.first.value);
  if (of_compaction) {
    out.i64(compaction.forget_below().value);
    out.i64(compaction.aborted_from().value);
    out.u8(machine != nullptr);
  }
  if (machine != nullptr) out.sized(machine->save().view());
  if (of_queues) out.sized(queues.table().encode().view());
  return Slice::make(out.size() + table.size(), [&](MutableBytes into) {
    auto at = into.begin();
    for (const ByteView part :
         {out.view().first(table_at), table.view(), out.view().subspan(table_at)})
      at = std::copy(part.begin(), part.end(), at);
  });
}

Result<> PartitionState::load_snapshot(ByteView bytes, bool only_queues) {
  ByteReader in(bytes);
  const uint16_t format = in.u16();
  if (format < 1 || format > kSnapshotFormatOfQueues)
    return fail(
        Errc::kUnsupported,
        fmt::format(
            "the partition's snapshot has format {}, but this version reads only formats up to {}",
            format, kSnapshotFormatOfQueues));
  EntryId reaches;
  reaches.index = LogIndex(in.i64());
  reaches.term = Term(in.i64());
  (void)in.i64();
  const ByteView table = in.sized();
  PartitionCommand asked;
  if (format >= 2) {
    asked.start = Offset(in.i64());
    asked.first = LogIndex(in.i64());
  }
  const bool of_compaction = format >= kSnapshotFormatOfCompaction;
  const Offset forget_below(of_compaction ? in.i64() : 0);
  const Offset aborted_from(of_compaction ? in.i64() : 0);
  const bool has_machine = of_compaction ? in.u8() != 0 : format == kSnapshotFormatOfMachine;
  const ByteView of_machine = has_machine ? in.sized() : ByteView();
  const bool has_queues = format >= kSnapshotFormatOfQueues;
  const ByteView of_queues = has_queues ? in.sized() : ByteView();
  if (!in.done()) return fail(Errc::kCorrupt, "a partition's snapshot is truncated or too long");
  if (reaches.index < table_reaches.index && !only_queues) return {};
  // A snapshot without the state machine's data is ignored, and the log is replayed from its start.
  if (machine != nullptr && !has_machine) return {};
  queue::Table queue_table;
  if (has_queues) queue_table = TRY(queue::Table::decode(of_queues));
  if (only_queues) {
    queues.restore(std::move(queue_table));
    return {};
  }
  if (machine != nullptr) TRY(machine->load(of_machine));
  TRY(producers.decode(table));
  queues.restore(std::move(queue_table));
  table_reaches = reaches;
  compaction.restore(forget_below, aborted_from);
  log_start.restore(asked);
  note_table(kNoteLoadProducers, *this, "loads");
  return {};
}

// Producers and queues are saved with segment chunks, so a restart replays only later entries. A
// state machine's data is too large for that.
Result<> PartitionState::load_note(Task& task) {
  if (machine != nullptr) return {};
  const Slice note = TRY(log.read_note(task));
  const Result<> loaded = note.empty() ? Result<>() : load_snapshot(note);
  if (!loaded)
    runtime.log().warn("partition",
                       "{}: could not load the producer state stored with the newest segment: "
                       "{}; replaying more of the log instead",
                       name(), loaded.error().text());
  log.set_note_source([this](size_t max) {
    if (snapshot_bytes_min() > max) return Slice();
    Slice now = encode_snapshot(log.start_offset());
    return now.size() <= max ? now : Slice();
  });
  return {};
}

// A member whose log ends before this log's start needs that start and the producers. The remaining
// entries are replicated as usual, and those that the table already covers do not change it.
Result<std::pair<EntryId, Slice>> PartitionState::make_snapshot(Task& task) {
  if (table_missing) return fail(Errc::kNotLeader, "this replica's snapshot is damaged too");
  for (;;) {
    const EntryId prefix = log.prefix();
    if (log.compacted()) return std::pair{prefix, encode_snapshot(log.prefix_offset())};
    // The start that clients see may lie further on, in the middle of what is still here:
    // DeleteRecords names any offset.
    Offset begins = log.next_offset();
    if (log.first_index() <= log.last_index())
      begins = TRY(log.read_meta(task, log.first_index())).base_offset;
    if (log.prefix() == prefix) return std::pair{prefix, encode_snapshot(begins)};
  }
}

Result<> PartitionState::on_snapshot(Task& task, EntryId last, const Configuration& members,
                                     Slice state) {
  return on_compacted_snapshot(task, last, members, std::move(state), {});
}

Result<> PartitionState::on_compacted_snapshot(Task& task, EntryId last,
                                               const Configuration& members, Slice state,
                                               CompactedCopy records) {
  ByteReader in(state);
  (void)in.u16();
  (void)in.i64();
  (void)in.i64();
  const Offset begins(in.i64());
  if (!in.ok() || begins < Offset(0))
    return fail(Errc::kCorrupt, "a partition's snapshot is truncated");
  if (records.file && records.file->state().next_offset != begins)
    return fail(Errc::kCorrupt,
                "a partition's snapshot does not end where its compacted file does");
  const bool is_repair = last.index <= log.committed();
  if (is_repair) TRY(check_peer_state(*this, state));
  if (table_reaches.index >= last.index) {
    // The entries that would have corrected the queues are among those that this snapshot skips.
    if (replaces_given_up(last) && applied.index < last.index && !owner.is_leader())
      TRY(load_snapshot(state, /*only_queues=*/true));
    // A repair needs the records only, and a leader has decided on top of its own table.
    state = encode_snapshot(begins);
  } else if (owner.is_leader()) {
    hand_over("holds damaged records");
    return fail(
        Errc::kUnavailable,
        "this replica is the leader, and has not yet applied the entries that the snapshot covers");
  } else {
    TRY(load_snapshot(state));
    compaction.wake();
  }
  Entry membership;
  membership.meta.kind = EntryKind::kConfig;
  membership.meta.index = last.index;
  membership.meta.term = last.term;
  membership.meta.base_offset = begins;
  membership.payload = encode_configuration(members);
  const Offset start = records.file ? records.start : begins;
  TRY(log.install_snapshot(task, Snapshot{last, begins, std::move(state)}, start, membership,
                           std::move(records.file)));
  compaction.erase_dropped();
  // The requested start may lie in entries that are still to come. Housekeeping waits for them.
  log_start.resume();
  housekeeping_wake.notify_all();
  if (applied.index < last.index) applied = last;
  applied_offset = std::max(applied_offset, begins);
  return {};
}

}  // namespace taffrail
