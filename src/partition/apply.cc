#include "partition/apply.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>

#include "base/check.h"
#include "partition/partition_state.h"
#include "partition/stand_ins.h"
#include "record/control.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

const NoteKind kNoteApplyMarker("partition.apply_marker");
const NoteKind kNoteLastStable("partition.last_stable");
const NoteKind kNoteExpireProducer("partition.expire_producer");
const NoteKind kNoteServe("partition.serve");

constexpr Duration kReadRetry = 1_s;

// Call before the producer table applies the marker.
void note_applied_marker(const PartitionState& s, const BatchView& batch, LogIndex entry) {
  const std::optional<EndMarker> marker = read_end_marker(batch);
  if (!marker) return;
  s.runtime.note(kNoteApplyMarker, [&](Note& note) {
    const Offset open = s.producers.open_since(marker->producer);
    const Offset at = batch.base_offset();
    note.says("applies the {} marker of producer {} epoch {} at offset {} of {} (entry {}), {}",
              marker->commit ? "commit" : "abort", marker->producer.value, marker->epoch.value,
              at.value, s.key.text(), entry.value,
              open == kNoOffset
                  ? "with no transaction open"
                  : fmt::format("which ends the transaction from offset {}", open.value))
        .about(
            subject::producer(marker->producer.value, marker->epoch.value - 1, marker->epoch.value))
        .about(subject::entries(s.key.text(), entry.value, entry.value))
        .about(subject::offsets(s.key.text(), (open == kNoOffset ? at : open).value, at.value));
  });
}

// While no transaction is open, the last stable offset follows the high watermark without a note.
void note_last_stable(const PartitionState& s) {
  s.runtime.note(kNoteLastStable, [&](Note& note) {
    const ReadView view = s.owner.view();
    const std::optional<Offset> open = s.producers.oldest_open();
    note.says("has the last stable offset of {} at {}: the high watermark is {}, and {}",
              s.key.text(), view.last_stable.value, view.high_watermark.value,
              open ? fmt::format("a transaction is open from offset {}", open->value)
                   : "no transaction is open")
        .about(subject::offsets(s.key.text(), view.last_stable.value, view.last_stable.value));
  });
}

// Call before the producer table applies the expiry.
void note_expiry(const PartitionState& s, ProducerId id, EntryId newest, LogIndex entry) {
  s.runtime.note(kNoteExpireProducer, [&](Note& note) {
    const auto state = s.producers.applied().find(id);
    const bool expires = state != s.producers.applied().end() && state->second.last_entry == newest;
    note.says("{} producer {} in {}, which entry {} declares idle since entry {}",
              expires ? "forgets" : "does not expire", id.value, s.key.text(), entry.value,
              newest.index.value)
        .about(subject::producer(id.value))
        .about(subject::entries(s.key.text(), entry.value, entry.value));
  });
}

void apply_batch(PartitionState& s, const BatchView& batch, EntryId entry) {
  if (batch.is_control()) {
    // A stand-in may repeat a marker after which this state has seen the next transaction begin.
    if (s.producers.open_since(batch.producer_id()) > batch.base_offset()) return;
    note_applied_marker(s, batch, entry.index);
  }
  s.producers.apply(batch, entry);
  if (s.machine != nullptr) s.machine->apply(batch, entry);
}

// A replay would not see these transactions, whose batches so far are all lost. They leave no
// aborted range, because the log may have no marker that ends it.
void forget_transactions_from(PartitionState& s, const EntryMeta& first) {
  for (const auto& [id, state] : s.producers.applied()) {
    if (state.open < first.base_offset) continue;
    const Slice commit = make_end_marker({id, state.epoch, true, 0}, first.max_timestamp);
    const Slice abort = make_end_marker({id, state.epoch, false, 0}, 0);
    set_base_offset(commit.mutable_view(), state.open);
    s.producers.apply(BatchView::parse(commit).value(), s.applier.last());
    if (s.machine != nullptr) s.machine->apply(BatchView::parse(abort).value(), s.applier.last());
  }
}

}  // namespace

void Applier::restore(EntryId entry) {
  applied_ = entry;
  searched_ = {};
  applied_offset_ = std::max(applied_offset_, p_.log.prefix_offset());
}

void Applier::run(Task& task) {
  CHECK(!p_.snapshots.is_state_missing(), "I-S20 entries are applied to the state before them");
  std::string reported;
  while (!task.cancelled()) {
    const LogIndex end = p_.group == nullptr ? LogIndex{} : p_.group->commit();
    // A snapshot that has replaced the log's front is about to replace the state too.
    if (applied_.index >= end || applied_.index < p_.log.prefix().index) {
      if (!wake_.wait(task)) return;
      continue;
    }
    // At a start, partitions replay their logs one at a time. That bounds the memory, and makes
    // some of them ready early.
    Result<FairTurns::Held> turn;
    if (p_.options.heavy != nullptr && applied_.index < replays_to_)
      turn = p_.options.heavy->take_long_turn(task, {});
    if (!turn) return;
    const Result<> done = apply_through(task, end);
    turn = FairTurns::Held();
    if (done) continue;
    if (done.error().code == Errc::kCancelled) return;
    std::string why =
        fmt::format("could not apply entry {}: {}", applied_.index.value + 1, done.error().text());
    if (why != reported) {
      p_.runtime.log().error("partition", "{}: {}", p_.name(), why);
      reported = std::move(why);
    }
    // Wait for another replica to repair the damaged entries. They are committed here as they are
    // there.
    (void)wake_.wait(task, p_.runtime.now() + kReadRetry);
  }
}

// A state may end in the middle of a gap, and the stand-ins for later markers may precede that
// entry. A marker that the state has applied leaves nothing open before it, so none acts twice.
Result<> Applier::apply_missed_markers(Task& task) {
  const EntryId last = applied_;
  std::vector<Entry> batches;
  for (LogIndex at = last.index; at > std::max(searched_, p_.log.prefix().index); at = at - 1) {
    const std::vector<Entry> entries = TRY(p_.log.read_entries(task, at, 1_MiB, 1));
    if (entries.empty() || !may_be_stand_in(entries.front())) break;
    if (entries.front().meta.kind == EntryKind::kBatch)
      batches.push_back({entries.front().meta, Slice(entries.front().payload.view())});
  }
  // A snapshot may have been installed during the reads.
  if (applied_ != last || last.index < p_.log.prefix().index) return {};
  for (const Entry& entry : batches | std::views::reverse) {
    const BatchView batch = TRY(BatchView::parse(entry.payload));
    if (batch.is_control() && p_.producers.open_since(batch.producer_id()) != kNoOffset)
      apply_batch(p_, batch, last);
  }
  if (!batches.empty()) forget_transactions_from(p_, batches.back().meta);
  searched_ = last.index;
  return {};
}

Result<> Applier::apply_through(Task& task, LogIndex end) {
  while (applied_.index < end && applied_.index >= p_.log.prefix().index) {
    const auto most = static_cast<size_t>(
        std::min(end - applied_.index, drawn_limit<int64_t>(p_.runtime, "log.reads", 1024, 1)));
    const std::vector<Entry> entries =
        TRY(p_.log.read_entries(task, applied_.index + 1, 1_MiB, most));
    if (entries.empty()) return fail(Errc::kOutOfRange, "the log ends before the commit index");
    const std::optional<Offset> open_before = p_.producers.oldest_open();
    if (open_before && may_be_stand_in(entries.front())) TRY(apply_missed_markers(task));
    bool concerns_readers = false;
    // A snapshot may have been installed during the read. The state is then being rebuilt, or has
    // been replaced.
    if (applied_.index < p_.log.prefix().index) return {};
    for (const Entry& entry : entries) {
      if (entry.meta.index != applied_.index + 1) break;
      CHECK(p_.group == nullptr || entry.meta.index <= p_.group->commit(),
            "I-R5 only what is committed is applied");
      p_.producers.apply_possible_loss(entry);
      bool is_of_queue = false;
      if (entry.meta.kind == EntryKind::kCommand) {
        is_of_queue = apply_command(entry);
      } else if (entry.meta.kind == EntryKind::kBatch) {
        apply_batch(p_, TRY(BatchView::parse(entry.payload)), entry.meta.id());
        p_.tiering.count_growth(entry.payload.size());
      }
      p_.snapshots.count_applied(entry);
      if (p_.owner.on_apply) p_.owner.on_apply(entry);
      concerns_readers =
          concerns_readers || !is_of_queue || applied_offset_ != entry.meta.next_offset();
      applied_ = entry.meta.id();
      applied_offset_ = entry.meta.next_offset();
      if (!is_of_queue) p_.retention.count_growth(entry.payload.size());
    }
    if (p_.producers.oldest_open() != open_before) note_last_stable(p_);
    if (p_.machine != nullptr) p_.machine->on_applied(applied_);
    moved_.notify_all();
    if (concerns_readers) p_.wake_watches(true);
    p_.transactions.report_applied_markers();
    p_.queues.on_applied();
    if (p_.is_resting || p_.snapshots.is_due() || p_.log_start.is_pending())
      p_.housekeeping_wake.notify_all();
  }
  return {};
}

bool Applier::apply_command(const Entry& entry) {
  CHECK(entry.meta.index == applied_.index + 1, "I-R5 entries are applied in order");
  const Result<PartitionCommand> command = PartitionCommand::decode(entry.payload);
  if (!command) {
    // It may have changed any queue. To stop here would also stop producers and other consumers.
    const bool loses = !p_.queues.table().queues().empty();
    p_.runtime.log().error(
        "partition", "{}: skipping entry {}, which holds an unreadable command: {}{}", p_.name(),
        entry.meta.index.value, command.error().text(),
        loses ? "; this replica serves no share group of the partition until that is reset" : "");
    if (loses) p_.queues.lose_all();
    p_.mirroring.lose(entry.meta.index);
    return false;
  }
  switch (command->kind) {
    case PartitionCommand::Kind::kSetLogStart:
      p_.log_start.apply(*command);
      break;
    case PartitionCommand::Kind::kExpireProducers:
      for (const auto& [id, newest] : command->producers) {
        note_expiry(p_, id, newest, entry.meta.index);
        p_.producers.apply_expiry(id, newest);
        p_.transactions.on_producer_expired(id);
      }
      break;
    case PartitionCommand::Kind::kForget:
      p_.compaction.allow_forgetting(command->start);
      break;
    case PartitionCommand::Kind::kQueue:
      p_.queues.apply(command->change, entry.meta.index);
      return true;
    case PartitionCommand::Kind::kGiveUp:
      p_.queues.lose_all();
      p_.mirroring.lose(entry.meta.index);
      break;
    case PartitionCommand::Kind::kMirror:
      p_.mirroring.apply(*command, entry.meta.index);
      break;
    case PartitionCommand::Kind::kTier:
      p_.tiering.apply(command->tier, entry.meta.index);
      break;
    case PartitionCommand::Kind::kBeginTransaction:
      p_.producers.apply_begin(command->producer, {command->transaction, entry.meta.index});
      break;
  }
  return false;
}

// A new leader replays its uncommitted tail into the speculative state before its first decision
// (docs/internals/decisions.md, "Decide, append, apply, reply"): a batch that an earlier leader
// appended and did not commit is a duplicate too.
void PartitionState::run_opener(Task& task, Term opened) {
  const auto current = [&] {
    return role == Role::kLeader && term == opened && !stopping && group != nullptr;
  };
  // Applied state first: what is committed by now. The rest of the log, to its end, is speculation.
  // That rest may hold the table of the cold records, without which they would seem deleted.
  while (current() && (snapshots.is_state_missing() || snapshots.is_installing() ||
                       applier.last().index < group->commit() ||
                       (log_start.has_gap() && !owner.log_start_is_current())))
    if (!applier.wait(task, runtime.now() + 100_ms) && task.cancelled()) return;
  const uint64_t installs_before = snapshots.installs();
  LogIndex next = applier.last().index + 1;
  while (current() && next <= log.last_index()) {
    // What was applied during a wait may be compacted already.
    next = std::max(next, log.first_index());
    const Result<std::vector<Entry>> entries =
        log.read_entries(task, next, 1_MiB, drawn_limit(runtime, "log.reads", 1024, 1));
    if (!entries) {
      if (entries.error().code == Errc::kCancelled) return;
      runtime.log().error("partition", "{}: cannot lead until the end of the log is readable: {}",
                          name(), entries.error().text());
      if (!runtime.sleep_for(task, 1_s)) return;
      continue;
    }
    if (!current()) return;
    for (const Entry& entry : *entries) {
      next = entry.meta.index + 1;
      // Applied meanwhile: then it is not speculation any more.
      if (entry.meta.index > owner.applied().index) producers.speculate(entry);
      if (entry.meta.index > owner.applied().index) mirroring.speculate(entry);
    }
  }
  if (!current()) return;
  if (snapshots.installs() != installs_before) {
    // A snapshot may have replaced the state under the speculation.
    producers.drop_speculation();
    runtime.spawn(scope, "partition/opener", [this, opened](Task& t) { run_opener(t, opened); });
    return;
  }
  CHECK(next > log.last_index(), "I-T5 a leader decides on its whole log");
  serving = opened;
  runtime.note(kNoteServe, [&](Note& note) {
    note.says(
            "begins to serve {} in term {} from offset {}; entries up to {} are applied, and the "
            "log ends at entry {}",
            key.text(), opened.value, log.next_offset().value, applier.last().index.value,
            log.last_index().value)
        .about(subject::log(key.text()))
        .value("term", opened.value)
        .value("end", log.next_offset().value);
  });
  retention.check_soon();
  runtime.log().debug("partition", "{}: leads in epoch {} from offset {}", name(), opened.value,
                      log.next_offset().value);
  mirroring.wake();
  queues.on_applied();
  leadership_changed();
}

}  // namespace taffrail
