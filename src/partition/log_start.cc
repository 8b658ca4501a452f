// Where a partition's log begins: what retention and DeleteRecords propose, and how a replica
// carries it out.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/plant.h"
#include "partition/partition_state.h"
#include "storage/store.h"

namespace taffrail {
namespace {
/// The minimum pause between retention passes outside housekeeping.
constexpr Duration kLeastPause = 1_s;
constexpr Offset kOffsetMax{INT64_MAX};
}  // namespace

Offset Partition::State::reading_starts() const {
  const Offset start = log.start_offset();
  const bool bug_p41 = PLANT("P41 deleted records are readable until the log start moves");
  if (!asked_start || group == nullptr || bug_p41) return start;
  // A snapshot may know of one that this log does not know to be committed yet.
  return std::max(start, std::min(asked_start->start, group->commit_offset()));
}

// Producer state must outlive the deleted records: the table is made durable before the log start
// moves.
Result<> Partition::State::move_start(Task& task) {
  CHECK(pending_start && pending_start->first <= log.committed() + 1,
        "I-R12 only what is committed leaves a log");
  const PartitionCommand command = *pending_start;
  TRY(save_table(task));
  start_retry.reset();
  if (pending_start && pending_start->start == command.start) pending_start.reset();
  // The start offset may fall inside an entry or a run of entries. If a damaged entry hides its
  // offset or the previous term, the file stays until the start moves again.
  LogIndex first = command.first;
  // An entry may be committed but not yet durable here.
  if (group != nullptr) first = std::min(first, group->raft().durable() + 1);
  std::optional<Offset> first_offset;
  const bool bug_s84 = PLANT("S84 the log start offset may fall inside an entry");
  if (first > log.first_index() && first <= log.last_index() && !bug_s84) {
    const Result<EntryMeta> meta = log.read_meta(task, first);
    const bool bug_s86 = PLANT("S86 the log start passes an entry whose term is unreadable");
    if (meta && (log.term_at(first - 1) || bug_s86))
      first_offset = meta->base_offset;
    else if (!meta && meta.error().code == Errc::kCancelled)
      return std::unexpected(meta.error());
    else
      first = log.first_index();
  }
  const Result<WalSequence> set = log.set_log_start(command.start, first, first_offset);
  if (!set) {
    runtime.log().warn("partition", "{}-{}: log start {}: {}", topic_name, key.partition,
                       command.start.value, set.error().text());
    return {};
  }
  if (group != nullptr) driver.dropped_prefix(key, log.prefix().index);
  erase_dropped();
  wake_watches();
  return {};
}

void Partition::State::configure_log() {
  log.limit_segments(static_cast<ByteCount>(std::max<int64_t>(config.segment_bytes, 1)),
                     config.compacted ? std::min(config.segment_ms, config.max_compaction_lag_ms)
                                      : config.segment_ms);
  log.store().wal().set_erasable(key, erases());
}

void Partition::State::look_at_retention_soon() {
  retention_at = runtime.now();
  start_wake.notify_all();
}

// Runs retention early if the log outgrows its size limit.
void Partition::State::note_growth(ByteCount bytes) {
  if (bytes < space_bytes) {
    space_bytes -= bytes;
    return;
  }
  space_bytes = UINT64_MAX;
  retention_at = std::min(retention_at, std::max(runtime.now(), retention_looked + kLeastPause));
  start_wake.notify_all();
}

int64_t Partition::State::own_entry_time_ms() {
  return options.clearances->ceiling().value_or(WallTime{-1}).ms;
}

// A term that opens before the broker has learned the cluster's time dates nothing. If every start
// opened such a term, records without a time would never expire.
void Partition::State::stand_by_for_time() {
  static constexpr Duration kLongestWait = 3_s;
  if (options.clearances->ceiling()) return;
  bool untimed = false;
  log.for_pieces([&](const LogPiece& piece) {
    untimed = piece.max_timestamp < 0 && piece.next_offset > piece.base_offset;
    return !untimed;
  });
  if (!untimed) return;
  group->stand_by(true);
  runtime.spawn(scope, "partition/await-time", [this](Task& task) {
    const Instant end = runtime.now() + kLongestWait;
    while (!options.clearances->ceiling() && runtime.now() < end)
      if (!runtime.sleep_for(task, 20_ms)) return;
    if (!stopping) group->stand_by(false);
  });
}

// Entries without a time of their own count from when this leader saw them, or from when an earlier
// one opened its term behind them: no-ops tell that.
void Partition::State::read_arrivals(Task& task) {
  constexpr size_t kTermsMax = 64;
  arrivals.emplace();
  untimed_came = true;
  if (PLANT("P43 a new leader resets the age of records without a time"))
    return;  // Each new leader treats all entries as just arrived.
  const std::vector<Log::TermRun> runs = log.term_runs();
  int64_t latest_ms = 0;
  for (size_t i = runs.size() - std::min(runs.size(), kTermsMax); i < runs.size(); ++i) {
    if (runs[i].first < log.first_index()) continue;
    const Result<EntryMeta> opens = log.read_meta(task, runs[i].first);
    if (!arrivals) return;  // Another term.
    // The leader may have known no time. One of an earlier release wrote that of its own clock,
    // which was wrong if it lies before an earlier term's.
    if (!opens || opens->kind != EntryKind::kNoop || opens->max_timestamp < latest_ms) continue;
    latest_ms = opens->max_timestamp;
    arrivals->note(opens->index, latest_ms);
  }
}

// Memberships and commands hold no records, and entries that are not committed may yet be cut.
ByteCount Partition::State::committed_record_bytes() const {
  ByteCount bytes = 0;
  log.for_pieces([&](const LogPiece& piece) {
    if (piece.next_offset > piece.base_offset) bytes += piece.size_bytes;
    return true;
  });
  return bytes;
}

std::optional<RetentionLook> Partition::State::look_along(Task& task, WallTime time) {
  while (owner.is_leader() && config.deleted && !pending_start && !task.cancelled()) {
    const int64_t now_ms = options.clearances->stamp().ms;
    if (const std::optional<WallTime> latest = options.clearances->ceiling())
      if (arrivals && std::exchange(untimed_came, false))
        arrivals->note(log.last_index(), latest->ms);
    // The exact size takes a walk along the log, and matters only above the limit.
    ByteCount size = log.size_bytes();
    if (config.retention_bytes >= 0 && size > static_cast<ByteCount>(config.retention_bytes))
      if (!PLANT("E21 retention by size counts entries without records"))
        size = committed_record_bytes();
    RetentionLook look(config, log.segment_bytes(), size, time.ms);
    bool untimed = false;
    bool to_the_end = true;
    const Offset open = producers.oldest_open().value_or(kOffsetMax);
    log.for_pieces([&](const LogPiece& piece) {
      to_the_end = piece.next_offset <= open;
      if (!to_the_end) return false;
      int64_t time_ms = piece.max_timestamp;
      if (time_ms < 0 && piece.next_offset > piece.base_offset) {
        untimed = !arrivals;
        if (untimed) return false;
        time_ms = arrivals->of(piece.next_index - 1, now_ms);
      }
      to_the_end = look.add(piece, time_ms);
      return to_the_end;
    });
    if (to_the_end && !untimed) look.end();
    if (!untimed) return look;
    read_arrivals(task);
  }
  return std::nullopt;
}

// The leader decides for all replicas, twice (partition/clearance.h). Only committed entries go.
void Partition::State::look_at_retention(Task& task) {
  retention_looked = runtime.now();
  retention_at = Instant::never();
  space_bytes = UINT64_MAX;
  const std::optional<RetentionLook> look = look_along(task, runtime.wall_now());
  if (!look) return;
  space_bytes = look->space_bytes();
  // Each move of the start is a snapshot and some syncs on every replica: a log that always has
  // something to delete does so a few times within its retention.
  const Duration pause = std::clamp(Duration::from_ms(config.retention_ms / 16), kLeastPause,
                                    std::max(kLeastPause, options.housekeeping_interval));
  if (look->due_ms() != INT64_MAX) {
    const Duration wait = Duration::from_ms(look->due_ms() - runtime.wall_now().ms);
    retention_at = runtime.now() + std::max(pause, wait);
  }
  std::optional<RetentionLook::Cut> cut = look->cut();
  // A cut may be proposed already, and not be committed yet.
  const auto is_new = [&] {
    return cut && cut->start > log.start_offset() && start_proposed < std::pair(term, cut->start);
  };
  if (!is_new()) return;
  if (!PLANT("E04 retention acts without a clearance")) {
    const Result<Clearance> cleared = options.clearances->obtain(task);
    const auto again = cleared ? look_along(task, cleared->time) : std::nullopt;
    if (!again || !again->cut() || again->cut()->start < cut->start) {
      cut = again ? again->cut() : std::nullopt;
      retention_at = std::min(retention_at, runtime.now() + (cleared ? pause : kLeastPause));
    }
    if (!is_new()) return;
  }
  CHECK(cut->first <= log.committed() + 1 && cut->start <= log.committed_offset(),
        "I-R12 only what is committed leaves a log");
  PartitionCommand command;
  command.start = cut->start;
  command.first = cut->first;
  if (!propose(command)) return;  // The next pass retries.
  start_proposed = {term, cut->start};
  runtime.log().info("partition", "{}-{}: retention moves the log start to {}", topic_name,
                     key.partition, command.start.value);
}

Faulty<Offset> Partition::State::delete_records(Task& task, Offset before, Instant deadline) {
  const Use use(*this);
  if (auto fault = owner.check_leader(-1)) return std::unexpected(std::move(*fault));
  if (!owner.high_watermark_is_current())
    return std::unexpected(Fault{PartitionFault::kOffsetNotAvailable, {}, {}});
  const Offset high = owner.view().high_watermark;
  const Offset start = before == kNoOffset ? high : before;
  if (start < Offset(0) || start > high)
    return std::unexpected(
        Fault{PartitionFault::kOutOfRange,
              fmt::format("offset {} is outside [0, {}]", start.value, high.value),
              {}});
  const Term asked_in = term;
  bool asked = false;
  while (log.start_offset() < start) {
    if (!asked && !pending_start) {
      PartitionCommand command;
      command.start = start;
      command.first = log.first_needed(start);
      if (!propose(command)) return std::unexpected(not_leader());
      asked = true;
    }
    if (const Result<> moved = start_moved.wait(task, deadline); !moved)
      return std::unexpected(Fault{PartitionFault::kTimedOut, {}, {}});
    if (auto fault = owner.check_leader(-1)) return std::unexpected(std::move(*fault));
    if (term != asked_in) return std::unexpected(not_leader());
  }
  return log.start_offset();
}

}  // namespace taffrail
