// What follows from committed entries, the same on every replica, and what the leader proposes on
// its own.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/plant.h"
#include "partition/partition_state.h"
#include "storage/compacted_file.h"

namespace taffrail {
namespace {
constexpr uint16_t kFormat = 1;
constexpr Duration kReadRetry = 1_s;
constexpr uint16_t kSnapshotFormat = 2;
/// The format with a state machine's data. Partitions without one do not use it.
constexpr uint16_t kSnapshotFormatOfMachine = 3;
/// With what compaction has to remember; written only once there is something.
constexpr uint16_t kSnapshotFormatOfCompaction = 4;
}  // namespace

Slice PartitionCommand::encode() const {
  ByteWriter out;
  out.u16(kFormat);
  out.u8(static_cast<uint8_t>(kind));
  if (kind == Kind::kSetLogStart) {
    out.i64(start.value);
    out.i64(first.value);
  } else if (kind == Kind::kForget) {
    out.i64(start.value);
  } else {
    out.u32(static_cast<uint32_t>(producers.size()));
    for (const auto& [id, entry] : producers) {
      out.i64(id.value);
      out.i64(entry.index.value);
      out.i64(entry.term.value);
    }
  }
  return Slice(out.view());
}

Result<PartitionCommand> PartitionCommand::decode(ByteView bytes) {
  ByteReader in(bytes);
  if (const uint16_t format = in.u16(); format != kFormat)
    return fail(Errc::kUnsupported,
                fmt::format("a command in format {}, this version reads {}", format, kFormat));
  PartitionCommand command;
  command.kind = static_cast<Kind>(in.u8());
  if (command.kind == Kind::kSetLogStart) {
    command.start = Offset(in.i64());
    command.first = LogIndex(in.i64());
  } else if (command.kind == Kind::kForget) {
    command.start = Offset(in.i64());
  } else if (command.kind == Kind::kExpireProducers) {
    for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
      const ProducerId id(in.i64());
      EntryId entry;
      entry.index = LogIndex(in.i64());
      entry.term = Term(in.i64());
      command.producers.push_back({id, entry});
    }
  } else {
    return fail(Errc::kUnsupported,
                fmt::format("a command of kind {}", static_cast<int>(command.kind)));
  }
  if (!in.done()) return fail(Errc::kCorrupt, "a command cut short or too long");
  return command;
}

// Applies what is committed, in order, on leader and follower alike: the only code that changes
// state.
void Partition::State::run_applier(Task& task) {
  std::string told;
  while (!task.cancelled()) {
    const LogIndex end = group == nullptr ? LogIndex{} : group->commit();
    if (applied.index >= end) {
      if (!apply_wake.wait(task)) return;
      continue;
    }
    // A partition that reads much at a start does so alone, from its beginning to its end: for the
    // memory that it takes, and so that some are ready soon.
    Result<Mutex::Lock> turn;
    if (options.heavy != nullptr && applied.index < replays_to) turn = options.heavy->lock(task);
    if (!turn) return;
    const Result<> done = apply_through(task, end);
    turn = Mutex::Lock();
    if (done) continue;
    if (done.error().code == Errc::kCancelled) return;
    std::string why =
        fmt::format("cannot apply entry {}: {}", applied.index.value + 1, done.error().text());
    if (why != told) {
      runtime.log().error("partition", "{}-{}: {}", topic_name, key.partition, why);
      told = std::move(why);
    }
    // Wait for another replica to repair the damaged entries. They are committed here as they are
    // there.
    (void)apply_wake.wait(task, runtime.now() + kReadRetry);
  }
}

Result<> Partition::State::apply_through(Task& task, LogIndex end) {
  while (applied.index < end) {
    // Below the log's start there is nothing left to apply: a snapshot or retention covers it.
    if (applied.index + 1 < log.first_index()) {
      applied = log.prefix();
      continue;
    }
    const std::vector<Entry> entries = TRY(log.read_entries(task, applied.index + 1, 1_MiB, 1024));
    if (entries.empty()) return fail(Errc::kOutOfRange, "the log ends before what is committed");
    for (const Entry& entry : entries) {
      if (entry.meta.index > end) break;
      // A snapshot may have been installed during the read.
      if (entry.meta.index != applied.index + 1) break;
      // After a snapshot the table may already cover this entry. Moving the start twice does no
      // harm.
      const bool beyond_table = entry.meta.index > table_reaches.index;
      CHECK(group == nullptr || entry.meta.index <= group->commit(),
            "I-R5 only what is committed is applied");
      if (entry.meta.kind == EntryKind::kCommand) {
        apply_command(entry, beyond_table);
      } else if (entry.meta.kind == EntryKind::kBatch && beyond_table) {
        const BatchView batch = TRY(BatchView::parse(entry.payload));
        producers.apply(batch, entry.meta.id());
        if (machine != nullptr) machine->apply(batch, entry.meta.id());
      }
      if (beyond_table) {
        table_reaches = entry.meta.id();
        ++entries_unsaved;
        bytes_unsaved += entry.payload.size();
      }
      if (owner.on_apply) owner.on_apply(entry);
      applied = entry.meta.id();
      applied_offset = entry.meta.next_offset();
      note_growth(entry.payload.size());
    }
    if (machine != nullptr) machine->on_applied(applied);
    applied_moved.notify_all();
    wake_watches(true);
    tell_marked();
    if (wants_snapshot() || pending_start) start_wake.notify_all();
  }
  return {};
}

void Partition::State::apply_command(const Entry& entry, bool beyond_table) {
  CHECK(entry.meta.index == applied.index + 1, "I-R5 entries are applied in order");
  const Result<PartitionCommand> command = PartitionCommand::decode(entry.payload);
  if (!command) {
    runtime.log().error("partition", "{}-{}: entry {} is not understood: {}", topic_name,
                        key.partition, entry.meta.index.value, command.error().text());
    return;
  }
  if (command->kind == PartitionCommand::Kind::kExpireProducers) {
    for (const auto& [id, newest] : command->producers) {
      if (beyond_table) producers.apply_expiry(id, newest);
      ended.erase(id);
    }
    return;
  }
  if (command->kind == PartitionCommand::Kind::kForget) {
    compaction.forget_below = std::max(compaction.forget_below, command->start);
    return;
  }
  // Two of them may be on their way, proposed on the same start: the log keeps what both keep.
  PartitionCommand start = *command;
  if (asked_start) {
    start.start = std::max(start.start, asked_start->start);
    start.first = std::max(start.first, asked_start->first);
  }
  pending_start = asked_start = start;
  producers.apply_start(start.start);
  start_wake.notify_all();
}

// A new leader replays its uncommitted tail into the speculative state before its first decision
// (docs/decisions.md, "Decide, append, apply, reply"): a batch that an earlier leader appended and
// did not commit is a duplicate too.
void Partition::State::run_opener(Task& task, Term opened) {
  const auto current = [&] {
    return role == Role::kLeader && term == opened && !stopping && group != nullptr;
  };
  // Applied state first: what is committed by now. The rest of the log, to its end, is speculation.
  while (current() && (table_missing || applied.index < group->commit()))
    if (!applied_moved.wait(task, runtime.now() + 100_ms) && task.cancelled()) return;
  LogIndex next = applied.index + 1;
  while (current() && next <= log.last_index()) {
    // What was applied during a wait may be compacted already.
    next = std::max(next, log.first_index());
    const Result<std::vector<Entry>> entries = log.read_entries(task, next, 1_MiB, 1024);
    if (!entries) {
      if (entries.error().code == Errc::kCancelled) return;
      runtime.log().error("partition", "{}-{}: cannot lead: {}", topic_name, key.partition,
                          entries.error().text());
      if (!runtime.sleep_for(task, 1_s)) return;
      continue;
    }
    if (!current()) return;
    for (const Entry& entry : *entries) {
      next = entry.meta.index + 1;
      // Applied meanwhile: then it is not speculation any more.
      if (entry.meta.index <= owner.applied().index || entry.meta.kind != EntryKind::kBatch)
        continue;
      if (const Result<BatchView> batch = BatchView::parse(entry.payload); batch)
        producers.speculate(*batch, entry.meta.id());
    }
  }
  if (!current()) return;
  CHECK(next > log.last_index(), "I-T5 a leader decides on its whole log");
  serving = opened;
  look_at_retention_soon();
  runtime.log().debug("partition", "{}-{}: leads in epoch {} from offset {}", topic_name,
                      key.partition, opened.value, log.next_offset().value);
  leadership_changed();
}

void Partition::State::run_housekeeping(Task& task) {
  Instant next_look = runtime.now() + options.housekeeping_interval;
  while (!task.cancelled()) {
    // After a restart a snapshot may know of a start that this log does not know to be committed
    // yet.
    if (pending_start && pending_start->first <= log.committed() + 1 &&
        start_retry <= runtime.now()) {
      const Result<> moved = move_start(task);
      if (moved) continue;
      if (moved.error().code == Errc::kCancelled) return;
      // Retry: a full disk may get space again.
      if (!start_retry)
        runtime.log().error("partition", "{}-{}: the log start stays at {}: {}", topic_name,
                            key.partition, log.start_offset().value, moved.error().text());
      start_retry = runtime.now() + 1_s;
    }
    if (wants_snapshot()) {
      const Result<> saved = save_table(task);
      if (saved) continue;
      if (saved.error().code == Errc::kCancelled) return;
      // The previous snapshot is still valid; a restart only replays more.
      runtime.log().warn("partition", "{}-{}: its producers were not saved: {}", topic_name,
                         key.partition, saved.error().text());
      if (!runtime.sleep_for(task, 1_s)) return;
    }
    Instant wake = next_look;
    if (pending_start && start_retry > runtime.now()) wake = std::min(wake, *start_retry);
    if (owner.is_leader()) {
      if (retention_at <= runtime.now()) {
        look_at_retention(task);
        continue;  // It may have waited, and missed a wake-up.
      }
      wake = std::min(wake, retention_at);
    }
    const Result<> woken = start_wake.wait(task, wake);
    if (!woken && woken.error().code == Errc::kCancelled) return;
    if (runtime.now() < next_look) continue;
    next_look = runtime.now() + options.housekeeping_interval;
    if (role == Role::kLeader && in_sync != compute_in_sync()) on_progress();
    first_batches.forget_before(runtime.now() - 10_min);
    note_applied_time();
    if (owner.is_leader()) {
      retention_at = runtime.now();
      propose_expiry(task);
    }
    scrub_some(task);
  }
}

// All that lies in segments is read once in each round, a piece at a time, at the pace that this
// takes.
void Partition::State::scrub_some(Task& task) {
  if (scrub_due == Instant::never()) {
    // A broker that restarts often still comes to the end, now and then.
    const auto entries = static_cast<uint64_t>(log.last_index() - log.first_stored()) + 1;
    scrub_at = log.first_stored() +
               static_cast<int64_t>(runtime.random().next() % std::max<uint64_t>(entries, 1));
    scrub_due = scrub_round_ends = runtime.now();
  }
  while (scrub_due <= runtime.now() && !task.cancelled()) {
    const auto done = log.scrub(task, scrub_at, 1);
    if (!done) return;  // Retry from this position next time.
    if (done->bad > 0)
      runtime.log().error(
          "partition",
          "{}-{}: damage found in stored records around entry {}; it is not served, and repaired "
          "from the other replicas",
          topic_name, key.partition, done->next.value - 1);
    const bool round_over = done->next <= scrub_at;
    scrub_at = done->next;
    scrub_due = std::max(scrub_due, runtime.now() - options.housekeeping_interval);
    if (round_over) {
      scrub_snapshot(task);
      scrub_due = std::max(scrub_due, scrub_round_ends);
      scrub_round_ends = scrub_due + options.scrub_round;
      continue;
    }
    const auto all = static_cast<int64_t>(std::max<ByteCount>(log.size_bytes(), 1));
    const auto read = std::min(static_cast<int64_t>(done->batch_bytes), all);
    scrub_due = scrub_due + Duration::from_ms(options.scrub_round.ms() * read / all + 1);
  }
}

// A damaged snapshot can be rewritten from memory.
void Partition::State::scrub_snapshot(Task& task) {
  const Result<> good = log.check_snapshot(task);
  if (good || good.error().code != Errc::kCorrupt) return;
  const Result<> saved = save_table(task);
  runtime.log().error("partition", "{}-{}: {}; {}", topic_name, key.partition, good.error().text(),
                      saved ? std::string("it is written again")
                            : fmt::format("nor is it written again: {}", saved.error().text()));
}

// A snapshot costs as much as the table is large. So a large table is saved only after as many
// bytes were written, and the share of each write does not grow with it.
bool Partition::State::wants_snapshot() const {
  constexpr ByteCount kSmallTable = 64_KiB;
  const bool due =
      entries_unsaved >= options.snapshot_entries || bytes_unsaved >= options.snapshot_bytes;
  return snapshot_damaged || (due && producers.encoded_bytes() <= bytes_unsaved + kSmallTable);
}

Result<> Partition::State::save_table(Task& task) {
  snapshot_damaged = false;
  entries_unsaved = 0;
  bytes_unsaved = 0;
  return log.save_snapshot(
      task, {table_reaches, log.start_offset(), encode_snapshot(log.start_offset())});
}

Slice Partition::State::encode_snapshot(Offset begins) const {
  ByteWriter out;
  const bool of_compaction = std::max(compaction.forget_below, compaction.aborted_from) > Offset(0);
  const uint16_t plain = machine == nullptr ? kSnapshotFormat : kSnapshotFormatOfMachine;
  out.u16(of_compaction ? kSnapshotFormatOfCompaction : plain);
  out.i64(table_reaches.index.value);
  out.i64(table_reaches.term.value);
  out.i64(begins.value);
  // The table may be large, and is copied only once.
  const Slice table = producers.encode();
  out.u32(static_cast<uint32_t>(table.size()));
  const size_t table_at = out.size();
  const PartitionCommand asked = asked_start.value_or(PartitionCommand{});
  out.i64(asked.start.value);
  out.i64(asked.first.value);
  if (of_compaction) {
    out.i64(compaction.forget_below.value);
    out.i64(compaction.aborted_from.value);
    out.u8(machine != nullptr);
  }
  if (machine != nullptr) out.sized(machine->save().view());
  return Slice::make(out.size() + table.size(), [&](MutableBytes into) {
    auto at = into.begin();
    for (const ByteView part :
         {out.view().first(table_at), table.view(), out.view().subspan(table_at)})
      at = std::copy(part.begin(), part.end(), at);
  });
}

Result<> Partition::State::load_snapshot(ByteView bytes) {
  ByteReader in(bytes);
  const uint16_t format = in.u16();
  if (format < 1 || format > kSnapshotFormatOfCompaction)
    return fail(Errc::kUnsupported,
                fmt::format("a partition's snapshot in format {}, this version reads up to {}",
                            format, kSnapshotFormatOfCompaction));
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
  if (!in.done()) return fail(Errc::kCorrupt, "a partition's snapshot is cut short or too long");
  if (reaches.index < table_reaches.index) return {};
  // One that was saved before there was a machine spares it nothing: the log is replayed from its
  // start.
  if (machine != nullptr && !has_machine) return {};
  if (machine != nullptr) TRY(machine->load(of_machine));
  if (!PLANT("T18 the producers in a snapshot are not loaded")) TRY(producers.decode(table));
  table_reaches = reaches;
  compaction.forget_below = forget_below;
  compaction.aborted_from = aborted_from;
  compaction.aborted_restored = false;
  // A crash may have come between the snapshot and the move that it was made for, and nobody reads
  // the command again.
  asked_start = asked;
  if (asked.start > log.start_offset()) pending_start = asked;
  return {};
}

// The producer table is saved with segment chunks, so a restart replays only later entries. A state
// machine's data is too large for that.
Result<> Partition::State::load_note(Task& task) {
  if (machine != nullptr) return {};
  const Slice note = TRY(log.read_note(task));
  const Result<> loaded = note.empty() ? Result<>() : load_snapshot(note);
  const bool bug_s82 = PLANT("S82 entries after the producer note are not replayed");
  if (bug_s82 && !note.empty())
    table_reaches.index = std::max(table_reaches.index, log.last_index());
  if (!loaded)
    runtime.log().warn(
        "partition",
        "{}-{}: the producers beside its newest records are not read: {}; more is replayed",
        topic_name, key.partition, loaded.error().text());
  log.set_note_source([this](size_t max) {
    if (producers.encoded_bytes() > max) return Slice();
    Slice now = encode_snapshot(log.start_offset());
    return now.size() <= max ? now : Slice();
  });
  return {};
}

// What a member behind the log start needs: where the log begins, and the producers. The entries
// that remain are replicated as they are; those that the table already knows change nothing there.
Result<std::pair<EntryId, Slice>> Partition::State::make_snapshot(Task& task) {
  if (table_missing) return fail(Errc::kNotLeader, "its own snapshot is damaged");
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

Result<> Partition::State::on_snapshot(Task& task, EntryId last, const Configuration& members,
                                       Slice state) {
  return on_compacted_snapshot(task, last, members, std::move(state), {});
}

Result<> Partition::State::on_compacted_snapshot(Task& task, EntryId last,
                                                 const Configuration& members, Slice state,
                                                 CompactedCopy records) {
  ByteReader in(state);
  (void)in.u16();
  (void)in.i64();
  (void)in.i64();
  const Offset begins(in.i64());
  if (!in.ok() || begins < Offset(0))
    return fail(Errc::kCorrupt, "a partition's snapshot is cut short");
  if (records.file && records.file->state().next_offset != begins)
    return fail(Errc::kCorrupt,
                "a partition's snapshot does not end where its compacted file does");
  if (table_reaches.index >= last.index) {
    // A repair needs the records only, and a leader has decided on top of its own table.
    state = encode_snapshot(begins);
  } else if (owner.is_leader()) {
    hand_over("is damaged");
    return fail(Errc::kUnavailable, "this replica leads, and has not applied as much yet");
  } else {
    TRY(load_snapshot(state));
    wake_compactor();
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
  erase_dropped();
  // Where reading starts may lie further on, in what is still to come: the housekeeper waits for
  // that.
  if (asked_start && asked_start->start > log.start_offset()) pending_start = asked_start;
  start_wake.notify_all();
  if (applied.index < last.index) applied = last;
  applied_offset = std::max(applied_offset, begins);
  return {};
}

Result<> Partition::State::propose(const PartitionCommand& command) {
  CHECK(group != nullptr, "only a replica in its Raft group proposes");
  Entry entry;
  entry.meta.kind = EntryKind::kCommand;
  entry.meta.base_offset = log.next_offset();
  entry.payload = command.encode();
  TRY(group->propose(std::span(&entry, 1)));
  return {};
}

}  // namespace taffrail
