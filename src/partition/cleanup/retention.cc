#include "partition/cleanup/retention.h"

#include <algorithm>

#include "base/check.h"
#include "partition/partition_state.h"

namespace taffrail {
namespace {

const NoteKind kNoteRetention("partition.retention");
const NoteKind kNoteDropCommands("partition.drop_commands");
const NoteKind kNoteNoCensus("fallback.census");

/// The minimum pause between two checks outside housekeeping.
constexpr Duration kLeastPause = 1_s;
constexpr Duration kFailedCensusPause = 10_s;
constexpr Offset kOffsetMax{INT64_MAX};

}  // namespace

void Retention::check_soon() {
  due_at_ = p_.runtime.now();
  p_.housekeeping_wake.notify_all();
}

void Retention::count_growth(ByteCount bytes) {
  if (bytes < space_bytes_) {
    space_bytes_ -= bytes;
    return;
  }
  space_bytes_ = UINT64_MAX;
  due_at_ = std::min(due_at_, std::max(p_.runtime.now(), checked_at_ + kLeastPause));
  p_.housekeeping_wake.notify_all();
}

// A term that opens before the broker has learned the cluster's time dates nothing. If every start
// opened such a term, records without a time would never expire.
void Retention::stand_by_for_time() {
  static constexpr Duration kLongestWait = 3_s;
  if (p_.options.clearances->ceiling()) return;
  bool untimed = false;
  p_.log.for_pieces([&](const LogPiece& piece) {
    untimed = piece.max_timestamp < 0 && piece.next_offset > piece.base_offset && !piece.lost;
    return !untimed;
  });
  if (!untimed) return;
  p_.group->stand_by(true);
  p_.runtime.spawn(p_.scope, "partition/await-time", [this](Task& task) {
    const Instant end = p_.runtime.now() + kLongestWait;
    while (!p_.options.clearances->ceiling() && p_.runtime.now() < end)
      if (!p_.runtime.sleep_for(task, 20_ms)) return;
    if (!p_.stopping) p_.group->stand_by(false);
  });
}

// The age of an entry without a timestamp counts from when this leader first saw it, or from the
// time in the no-op that opened a later term.
void Retention::read_arrivals(Task& task) {
  constexpr size_t kTermsMax = 64;
  arrivals_.emplace();
  untimed_came_ = true;
  const std::vector<Log::TermRun> runs = p_.log.term_runs();
  int64_t latest_ms = 0;
  for (size_t i = runs.size() - std::min(runs.size(), kTermsMax); i < runs.size(); ++i) {
    if (runs[i].first < p_.log.first_index()) continue;
    const Result<EntryMeta> opens = p_.log.read_meta(task, runs[i].first);
    if (!arrivals_) return;  // The leadership has ended.
    // That leader may have known no time. An earlier release wrote the time of its own clock, which
    // was wrong if it is before the time of an earlier term.
    if (!opens || opens->kind != EntryKind::kNoop || opens->max_timestamp < latest_ms) continue;
    latest_ms = opens->max_timestamp;
    arrivals_->note(opens->index, latest_ms);
  }
}

// A piece that is partly uploaded counts only by its row, because too large a size would delete
// too much.
void Retention::for_pieces(const std::vector<LogPiece>& rows,
                           const std::function<bool(const LogPiece&)>& visit) const {
  if (rows.empty()) return p_.log.for_pieces(visit);
  if (!std::ranges::all_of(rows, visit)) return;
  const Offset uploaded = rows.back().next_offset;
  p_.log.for_pieces([&](LogPiece piece) {
    if (piece.base_offset < uploaded) piece.size_bytes = 0;
    return piece.next_offset <= uploaded || visit(piece);
  });
}

// Entries that are not committed may yet be cut.
ByteCount Retention::committed_record_bytes(const std::vector<LogPiece>& rows) const {
  ByteCount bytes = 0;
  for_pieces(rows, [&](const LogPiece& piece) {
    bytes += piece.size_bytes;
    return true;
  });
  return bytes;
}

std::optional<RetentionScan> Retention::scan_log(Task& task, WallTime time, bool has_all_queues) {
  while (p_.owner.is_leader() && p_.config.deleted && !p_.log_start.is_pending() &&
         p_.mirroring.allows_retention() && !p_.config.is_retention_paused && !task.cancelled()) {
    const std::vector<LogPiece> rows = p_.tiering.retained_rows();
    if (!rows.empty() && p_.tiering.is_unsure()) break;
    const int64_t now_ms = p_.options.clearances->stamp().ms;
    if (const std::optional<WallTime> latest = p_.options.clearances->ceiling())
      if (arrivals_ && std::exchange(untimed_came_, false))
        arrivals_->note(p_.log.last_index(), latest->ms);
    // The exact size takes a walk along the log, and matters only above the limit.
    ByteCount size = p_.log.size_bytes();
    if (p_.config.retention_bytes >= 0 &&
        (!rows.empty() || size > static_cast<ByteCount>(p_.config.retention_bytes)))
      size = committed_record_bytes(rows);
    RetentionScan scan(p_.config, p_.log.segment_bytes(), size, time.ms);
    if (p_.config.keeps_unfinished)
      scan.keep_from(has_all_queues ? p_.queues.oldest_needed() : Offset(0));
    bool untimed = false;
    bool to_the_end = true;
    const Offset open = p_.producers.oldest_open().value_or(kOffsetMax);
    for_pieces(rows, [&](const LogPiece& piece) {
      // A new leader may not have replayed an entry yet, and then knows nothing of its transaction.
      to_the_end = piece.next_offset <= open && piece.next_index - 1 <= p_.applier.last().index;
      if (!to_the_end) return false;
      int64_t time_ms = piece.max_timestamp;
      // Lost records do not expire while another replica may have them. Otherwise they age as
      // records without a timestamp do.
      if (piece.lost && p_.group->members().size() > 1) time_ms = INT64_MAX;
      if (time_ms < 0 && piece.next_offset > piece.base_offset) {
        untimed = !arrivals_;
        if (untimed) return false;
        time_ms = arrivals_->of(piece.next_index - 1, now_ms);
      }
      to_the_end = scan.add(piece, time_ms);
      return to_the_end;
    });
    if (to_the_end && !untimed) scan.end();
    if (!untimed) return scan;
    read_arrivals(task);
  }
  return std::nullopt;
}

// The leader decides for all replicas, twice (partition/cleanup/clearance.h). Only committed
// entries are deleted.
void Retention::check(Task& task) {
  Runtime& runtime = p_.runtime;
  checked_at_ = runtime.now();
  due_at_ = Instant::never();
  space_bytes_ = UINT64_MAX;
  p_.mirroring.forget_unmarked();
  p_.mirroring.follow_source_start(task);
  p_.tiering.prepare_retention(task);
  std::optional<RetentionScan> scan = scan_log(task, runtime.wall_now(), /*has_all_queues=*/true);
  if (!scan) return;
  space_bytes_ = scan->space_bytes();
  // Each move of the start costs a snapshot and some syncs on every replica. A log that always has
  // something to delete therefore moves only a few times within retention.ms.
  Duration pause = std::clamp(Duration::from_ms(p_.config.retention_ms / 16), kLeastPause,
                              std::max(kLeastPause, p_.options.housekeeping_interval));
  if (scan->due_ms() != INT64_MAX) {
    const Duration wait = Duration::from_ms(scan->due_ms() - runtime.wall_now().ms);
    due_at_ = runtime.now() + std::max(pause, wait);
  }
  // A cut may be proposed already, and not be committed yet.
  const auto has_new_cut = [&] {
    return scan && scan->cut() && scan->cut()->start > p_.log_start.carried_out() &&
           proposed_ < std::pair(p_.term, scan->cut()->start);
  };
  if (!has_new_cut()) return;
  const Term term = p_.term;
  p_.mirroring.remember_tail(task, scan->cut()->start);
  const auto needs_census = [&] {
    const auto by_size = scan_log(task, runtime.wall_now(), /*has_all_queues=*/false);
    return !by_size || !by_size->cut() || by_size->cut()->start < scan->cut()->start;
  };
  bool has_all_queues = false;
  if (p_.config.keeps_unfinished && needs_census()) {
    has_all_queues = p_.queues.take_census(task);
    if (!has_all_queues) {
      pause = std::max(pause, kFailedCensusPause);
      runtime.note(kNoteNoCensus, [&](Note& note) {
        note.says("keeps the records of {} for queues that it may not know", p_.key.text())
            .about(subject::log(p_.key.text()));
      });
    }
    // A census can outlast the pause, and the rest of housekeeping must still get its turn.
    due_at_ = std::max(due_at_, runtime.now() + kLeastPause);
  }
  const Result<Clearance> cleared = p_.options.clearances->obtain_to_delete(task);
  const auto again =
      cleared ? scan_log(task, cleared->time, has_all_queues && p_.term == term) : std::nullopt;
  if (!again || !again->cut() || again->cut()->start < scan->cut()->start) {
    scan = again;
    due_at_ = std::min(due_at_, runtime.now() + (cleared ? pause : kLeastPause));
  }
  if (!has_new_cut()) return;
  if (p_.tiering.delays_deletion(scan->cut()->start))
    due_at_ = std::min(due_at_, runtime.now() + kLeastPause);
  else
    propose_cut(*scan, cleared->time);
}

// The entries of queues go with the records around them. Where no record is left before them,
// nothing else would ever move the log's start. No record is deleted, so this needs no clearance.
void Retention::drop_leading_commands() {
  if (p_.queues.table().empty() || p_.log.compacted() || p_.log_start.is_pending()) return;
  PartitionCommand command;
  command.start = p_.log_start.carried_out();
  command.first = p_.log.first_index();
  p_.log.for_pieces([&](const LogPiece& piece) {
    if (piece.next_offset > p_.log.start_offset()) return false;
    command.first = piece.next_index;
    return true;
  });
  // The proposal is a command too.
  const uint64_t least = std::max<uint64_t>(p_.options.snapshot_entries, 16);
  if (static_cast<uint64_t>(command.first - p_.log.first_index()) < least || !p_.propose(command))
    return;
  p_.runtime.note(kNoteDropCommands, [&](Note& note) {
    note.says("proposes to delete {} below entry {}, where it has no record", p_.key.text(),
              command.first.value)
        .about(
            subject::entries(p_.key.text(), p_.log.first_index().value, command.first.value - 1));
  });
}

void Retention::propose_cut(const RetentionScan& scan, WallTime cleared) {
  const RetentionScan::Cut cut = *scan.cut();
  // Rows may reach further than a borrowing log does yet.
  if (cut.first == LogIndex{} && cut.start > p_.log.committed_offset()) return;
  CHECK(cut.first <= p_.log.committed() + 1 && cut.start <= p_.log.committed_offset(),
        "I-R12 only what is committed leaves a log");
  PartitionCommand command;
  command.start = cut.start;
  command.first = cut.first > LogIndex{} ? cut.first : p_.log_start.entry_of(cut.start);
  if (!p_.propose(command)) return;  // The next check retries.
  proposed_ = {p_.term, cut.start};
  p_.runtime.note(kNoteRetention, [&](Note& note) {
    note.says(
            "proposes to delete {} below offset {}: retention.ms={}, retention.bytes={}, the log "
            "has {} bytes, the newest deleted record has time {}, the clock shows {}, the "
            "clearance shows {}",
            p_.key.text(), cut.start.value, p_.config.retention_ms, p_.config.retention_bytes,
            p_.log.size_bytes(), scan.newest_deleted_ms(), p_.runtime.wall_now().ms, cleared.ms)
        .about(
            subject::offsets(p_.key.text(), p_.log_start.carried_out().value, cut.start.value - 1))
        .about(subject::topic(p_.topic_name));
  });
  p_.runtime.log().info("partition", "{}: retention moves the log start to offset {}", p_.name(),
                        cut.start.value);
}

}  // namespace taffrail
