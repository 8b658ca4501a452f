#include "storage/recovery/recovery.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "base/text/numbers.h"
#include "runtime/at_once.h"
#include "storage/checkpointer.h"
#include "storage/compaction/compacted_file.h"
#include "storage/notes.h"
#include "storage/read_damaged.h"
#include "storage/wal/files.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

const NoteKind kNoteVerdict("recovery.verdict");
const NoteKind kNoteDamage("recovery.damage");
const NoteKind kNoteRecovered("recovery.log");
const NoteKind kNoteSetAside("recovery.set_aside");
const NoteKind kNoteDropSegment("recovery.delete");

std::optional<LogIndex> parse_quarantine_file(std::string_view name) {
  if (!name.starts_with(kQuarantineFilePrefix)) return std::nullopt;
  name.remove_prefix(kQuarantineFilePrefix.size());
  const int64_t index = parse_number(name).value_or(-1);
  if (index < 0 || index == INT64_MAX) return std::nullopt;
  return LogIndex(index);
}

}  // namespace

// "<topic id>-<partition>", as PartitionKey::text() writes it.
std::optional<PartitionKey> parse_log_directory(std::string_view name) {
  const size_t dash = name.rfind('-');
  if (dash != 22) return std::nullopt;
  PartitionKey key;
  key.topic = Uuid::parse(name.substr(0, dash));
  for (const char c : name.substr(dash + 1)) {
    if (c < '0' || c > '9' || key.partition > 100'000'000) return std::nullopt;
    key.partition = key.partition * 10 + (c - '0');
  }
  return key.text() == name ? std::optional(key) : std::nullopt;
}

namespace {

[[gnu::cold]] void describe_verdict(Note& note, const std::string& directory, const WalScan& scan) {
  note.says("reads {} frames from {} files of {}/wal, drops {} bytes of a torn write, and finds {}",
            scan.frames.size(), scan.files.size(), directory, scan.torn_bytes,
            scan.damage.empty() && !scan.all_damaged ? "no damage" : "damage");
  if (scan.all_damaged || scan.all_possibly_longer) note.text += "; every log is in doubt";
  for (const std::string& file : scan.files) note.about(subject::file(file));
}

[[gnu::cold]] void describe_recovered(Note& note, const Log& log) {
  const std::string key = log.key().text();
  const LogHardState hard = log.promise().hard_state();
  note.says("recovers {} from entry {} to {}, with next offset {}, term {} and {}", key,
            log.first_index().value, entry_text(log.last()), log.next_offset().value,
            hard.term.value,
            hard.vote ? fmt::format("a vote for n{}", hard.vote->node.value) : "no vote");
  for (const auto& [first, end] : log.holes())
    note.text += "; it cannot read " + entries_text(first, end - 1);
  if (log.promise().possibly_longer()) note.text += "; the log may have been longer";
  // The note also concerns the entries that the log no longer has.
  note.about(subject::log(key))
      .about(subject::entries(key, log.first_index().value, INT64_MAX))
      .value("role", 0)
      .value("term", hard.term.value)
      .value("last", log.last_index().value)
      .value("commit", log.committed().value)
      .value("start", log.start_offset().value)
      .value("end", log.next_offset().value);
}

[[gnu::cold]] void describe_damage(Note& note, const Damage& damage) {
  note.says("finds damage: {}", damage.text())
      .about(subject::file(damage.file, static_cast<int64_t>(damage.position)));
  if (damage.log) note.about(subject::log(damage.log->text()));
}

bool is_unnamed_compacted(std::string_view name, const LogState& state) {
  const auto number =
      Segment::parse_file_name(name.substr(0, name.find(".idx")), Segment::Kind::kCompacted);
  return number && (!state.compacted || number->value != state.compacted->number);
}

// Twice: what took the logs may take one of them as well.
std::vector<std::string> logs_lost_files(const std::string& directory) {
  return {fmt::format("{}/damaged/{}", directory, kLogsLostFile),
          fmt::format("{}/wal/{}", directory, kLogsLostFile)};
}

}  // namespace

Result<> write_logs_lost(Task& task, Disk& disk, const std::string& directory) {
  constexpr std::string_view kText =
      "Logs may have been lost in this directory. If such a log is created again, its replica "
      "compares it with the other replicas before it votes.\n";
  for (const std::string& file : logs_lost_files(directory))
    if (!TRY(disk.exists(task, file))) TRY(replace_file(task, disk, file, as_bytes(kText)));
  return {};
}

Result<bool> logs_were_lost(Task& task, Disk& disk, const std::string& directory) {
  for (const std::string& file : logs_lost_files(directory))
    if (TRY(disk.exists(task, file))) return true;
  return false;
}

Result<> Recovery::read_wal(Task& task) {
  Disk& disk = runtime_.disk();
  const std::string& directory = options_.directory;
  TRY(make_space_for_start(task, disk, options_));
  journal_ = TRY(read_promises(task, disk, options_));
  scan_ = TRY(scan_wal(task, runtime_, directory, options_.owner, journal_.covered));
  // Sync what was scanned, so that another crash leaves the same state. Otherwise the last group,
  // now whole in the page cache, could be torn after files it refers to are removed.
  for (const std::string& file : scan_.files)
    TRY(TRY(disk.open(task, file, OpenMode::kWrite))->sync(task));
  report_.wal_segments = scan_.files.size();
  report_.groups = scan_.groups;
  report_.frames = scan_.frames.size();
  report_.torn_bytes = scan_.torn_bytes;
  report_.damage = scan_.damage;
  // Even a new store begins with a mark. Files without a single one are not new: they lost it all.
  const bool used_before = options_.used_before || journal_.expected;
  report_.fresh = scan_.files.empty() && !used_before;
  if (scan_.groups == 0 && used_before) {
    scan_.all_damaged = true;
    report_.damage.push_back({.file = directory + "/wal",
                              .position = 0,
                              .log = std::nullopt,
                              .what = "the whole write-ahead log is missing or damaged, so the "
                                      "logs of this shard are lost"});
  }
  return {};
}

Result<> Recovery::remove_needless(Task& task) {
  Disk& disk = runtime_.disk();
  const std::string& directory = options_.directory;
  // Earlier releases leave half a segment of zeros on a full disk. If nothing else was read, keep
  // that file, because it proves that a write-ahead log existed.
  std::vector<std::string> needless = scan_.dead_files;
  if (scan_.groups > 0)
    needless.insert(needless.end(), scan_.unused_files.begin(), scan_.unused_files.end());
  if (!needless.empty()) {
    // The name of the segment that replaced them has to last first.
    TRY(disk.sync_directory(task, directory + "/wal"));
    for (const std::string& file : needless) {
      TRY(disk.remove(task, file));
      std::erase(scan_.files, file);
    }
    // This start may need their space, which is free only once the removals are durable.
    TRY(disk.sync_directory(task, directory + "/wal"));
  }
  return {};
}

Result<> Recovery::run(Task& task) {
  const Instant began = runtime_.now();
  Disk& disk = runtime_.disk();
  const std::string& directory = options_.directory;
  TRY(disk.make_directory(task, directory));
  const size_t slash = directory.rfind('/');
  TRY(disk.sync_directory(task, slash == std::string::npos ? "" : directory.substr(0, slash)));
  TRY(disk.make_directory(task, directory + "/wal"));
  TRY(disk.make_directory(task, directory + "/logs"));
  TRY(disk.make_directory(task, directory + "/damaged"));
  TRY(disk.sync_directory(task, directory));

  TRY(read_wal(task));
  if (!report_.fresh)
    runtime_.note(kNoteVerdict, [&](Note& note) { describe_verdict(note, directory, scan_); });
  TRY(check_promises());
  report_.damage.insert(report_.damage.end(), scan_.corrected.begin(), scan_.corrected.end());
  TRY(remove_needless(task));

  const Instant scanned = runtime_.now();
  std::map<PartitionKey, std::vector<ScannedFrame*>> by_log;
  for (ScannedFrame& found : scan_.frames)
    if (!is_of_a_deleted_log(found.frame)) by_log[found.frame.key].push_back(&found);
  std::map<PartitionKey, Replay> replays;
  for (auto& [key, frames] : by_log) replays.emplace(key, TRY(replay(key, frames)));
  list_logs(replays);
  // An earlier start may have been killed after it set a file aside. If a power cut undid that, a
  // start that no longer finds the damage would remove the file.
  if (doubtful() && !report_.fresh) TRY(disk.sync_directory(task, directory + "/damaged"));

  store_.create_writers(scan_.next, scan_.next_segment);
  TRY(store_.data_files().load(task, scan_.next_segment));
  TRY(restore_all(task, replays));
  TRY(judge_directories(task));
  TRY(keep_damaged(task));
  TRY(keep_unnamed_data(task));
  for (const Damage& damage : report_.damage)
    runtime_.note(kNoteDamage, [&](Note& note) { describe_damage(note, damage); });

  const Instant restored = runtime_.now();
  // Everything that was read is written again, into files that this process made: what the page
  // cache shows after a failed sync, or a mere kill, need not be on the disk. Only when all of it
  // is durable can the next start see it, and do the old segments go.
  TRY(store_.wal().start(task));
  const WalSequence first = scan_.next;
  rewrite();
  TRY(store_.wal().wait_durable(task, store_.wal().last()));
  TRY(store_.wal().publish(task, first));
  TRY(remove_old(task));
  // The journal comes last. Until the new segment has its name, the old journal is the only proof
  // of some losses. From then on the segment holds every promise and every doubt.
  TRY(start_journal(task));
  TRY(remove_unnamed_compacted(task));
  for (const LogParts* log : store_.slots())
    if (log->segments.has_unlinkable()) store_.checkpointer().want_unlink(log->home.slot());
  scan_ = {};
  const auto ms = [](Instant from, Instant to) { return (to - from).ms(); };
  if (!report_.fresh)
    runtime_.log().info("storage",
                        "{}: {} logs recovered in {} ms: {} ms to read {} files of the write-ahead "
                        "log, {} ms to open the logs, {} ms to rewrite the write-ahead log",
                        directory, report_.logs.size(), ms(began, runtime_.now()),
                        ms(began, scanned), report_.wal_segments, ms(scanned, restored),
                        ms(restored, runtime_.now()));
  return {};
}

Result<Recovery::Replay> Recovery::replay(const PartitionKey& key,
                                          std::vector<ScannedFrame*>& frames) {
  // An entry copied forward keeps its first sequence: replay in that order. The newest intact copy
  // counts, because it proves that no earlier frame, lost or not, has cut the entry.
  std::sort(frames.begin(), frames.end(), [](const ScannedFrame* a, const ScannedFrame* b) {
    return std::tie(a->frame.original, a->damaged, b->frame.sequence) <
           std::tie(b->frame.original, b->damaged, a->frame.sequence);
  });
  const bool lossy = scan_.all_damaged || scan_.all_possibly_longer ||
                     scan_.damaged.contains(key) || scan_.possibly_longer.contains(key);
  Replay r;
  WalSequence before;
  for (ScannedFrame* found : frames) {
    const WalFrame& frame = found->frame;
    if (frame.original == before) continue;  // A second copy of the entry.
    before = frame.original;
    switch (frame.kind) {
      case FrameKind::kPlacedEntry:
      case FrameKind::kEntry: {
        // Only a lost truncation frame explains a repeated index or a falling term.
        const auto at = std::partition_point(
            r.entries.begin(), r.entries.end(),
            [&](const ScannedFrame* e) { return e->frame.meta.index < frame.meta.index; });
        if (at != r.entries.end()) r.damaged = true;
        r.entries.erase(at, r.entries.end());
        r.entries.push_back(found);
        break;
      }
      case FrameKind::kTruncate:
        std::erase_if(r.entries, [&](const ScannedFrame* e) {
          return e->frame.meta.index >= frame.meta.index;
        });
        break;
      case FrameKind::kHardState: {
        const Result<LogHardState> hard = decode_hard_state(frame.payload.view());
        if (hard) {
          r.state.hard = *hard;
        } else {
          r.damaged = true;
        }
        break;
      }
      case FrameKind::kState: {
        Result<LogState> state = decode_log_state(frame.payload.view());
        if (!state && state.error().code == Errc::kUnsupported)
          return fail(state.error(), key.text());
        if (!state) {
          r.damaged = true;
          break;
        }
        if (state->reset) r.entries.clear();
        if (state->with_data_files) store_.data_files().allow();
        r.state = *std::move(state);
        r.alive = true;
        break;
      }
      case FrameKind::kDelete:
        r = Replay{};
        r.deleted = true;
        break;
    }
  }
  if (!r.alive && !r.entries.empty()) {
    // The log's state was lost, so it is rebuilt from entry 1 on, as far as its files reach.
    r.alive = true;
    r.damaged = true;
  }
  if (r.damaged && !lossy)
    report_.damage.push_back(
        {.file = options_.directory + "/wal",
         .position = 0,
         .log = key,
         .what = "the write-ahead log holds contradictory frames for this log"});
  return r;
}

Result<> Recovery::restore_all(Task& task, std::map<PartitionKey, Replay>& replays) {
  constexpr size_t kAtOnce = 64;
  std::vector<std::pair<Log*, Replay*>> logs;
  for (auto& [key, replay] : replays) logs.emplace_back(&store_.add_log(key).log, &replay);
  TRY(for_each_at_once(
      task, runtime_, "storage/recovery", std::span(logs), kAtOnce,
      [this](Task& one, auto& log) { return restore(one, *log.first, *log.second); }));
  std::sort(report_.logs.begin(), report_.logs.end(),
            [](const auto& a, const auto& b) { return a.key < b.key; });
  return {};
}

Result<> Recovery::restore(Task& task, Log& log, Replay& r) {
  const PartitionKey& key = log.key();
  const bool damaged = r.damaged || scan_.all_damaged || scan_.damaged.contains(key);
  const bool torn = scan_.all_possibly_longer || scan_.possibly_longer.contains(key);
  const bool has_bad_entry = std::ranges::any_of(r.entries, &ScannedFrame::damaged);
  bool salvaged = false;
  if (damaged || torn || has_bad_entry) salvaged = TRY(salvage_chunks(task, log, r.state));
  const LogState& state = r.state;
  RecoveredFiles files = TRY(open_files(task, log, state));
  // An earlier start may have been killed between its cut of the last segment and the sync.
  if ((damaged || torn || has_bad_entry) && !files.segments.empty())
    TRY(files.segments.back()->make_end_durable(task));
  LogParts& parts = store_.parts_of(log);
  parts.home.set_quarantined_at(files.quarantined_at);
  parts.snapshot.restore(state.snapshot);
  parts.outline.restore(state, files);
  parts.segments.restore(state, std::move(files));

  LogRecovery found{.key = key, .last = {}, .known_last = std::nullopt};
  found.known_last = TRY(restore_entries(task, log, r, damaged, salvaged));
  if (found.known_last && !damaged && !torn && !has_bad_entry)
    report_.damage.push_back(
        {.file = options_.directory + "/wal",
         .position = 0,
         .log = key,
         .what = fmt::format("entries after entry {} are missing", log.last().index.value)});
  parts.outline.end_restore();
  const bool harmed = damaged || torn || found.known_last.has_value();
  restore_promise(log, state, damaged || torn, state.possibly_longer || harmed);
  // I-S19. The membership is restored first: a log without damage has the one that was promised.
  if (!harmed && (state.possibly_longer ? state.doubts_only_unsynced : state.caching))
    parts.promise.doubt_unsynced();
  found.last = log.last();
  found.possibly_longer = log.promise().possibly_longer();
  found.hard_state_doubtful = log.promise().hard_state_doubtful();
  report_.logs.push_back(found);
  runtime_.note(kNoteRecovered, [&](Note& note) { describe_recovered(note, log); });
  return {};
}

Result<RecoveredFiles> Recovery::open_files(Task& task, Log& log, const LogState& state) {
  Disk& disk = runtime_.disk();
  std::vector<Damage>& damage = report_.damage;
  RecoveredFiles files;
  const Result<std::vector<std::string>> names = disk.list(task, log.directory());
  if (!names && names.error().code != Errc::kNotFound) return std::unexpected(names.error());
  bool removed = false;
  std::vector<LogIndex> patches;
  for (const std::string& name : names ? *names : std::vector<std::string>{}) {
    // A crash came before the deletion was durable, so the log may be opened again.
    if (name == kRemovalMarker) {
      TRY(disk.remove(task, log.directory() + "/" + name));
      removed = true;
    }
    if (const auto patch = Segment::parse_file_name(name, Segment::Kind::kPatch))
      patches.push_back(*patch);
    if (const auto index = parse_quarantine_file(name)) files.quarantined_at = index;
    if (is_unnamed_compacted(name, state)) unnamed_compacted_.emplace_back(&log, name);
    const auto first = Segment::parse_file_name(name);
    if (!first) continue;
    const std::string path = log.directory() + "/" + name;
    if (*first > state.last_segment || state.last_segment.value == 0) {
      // No state frame vouches for it: its entries are in the write-ahead log, or void. Unless that
      // frame was lost: then the file is all that is left of them.
      if (doubtful()) {
        TRY(set_aside(task, path, log.key(), name));
      } else {
        runtime_.note(kNoteDropSegment, [&](Note& note) {
          note.says("deletes {}, because the state of {} has segments only up to entry {}", path,
                    log.key().text(), state.flushed.index.value)
              .about(subject::file(path))
              .about(subject::entries(log.key().text(), first->value, INT64_MAX));
        });
        TRY(disk.remove(task, path));
      }
      removed = true;
      continue;
    }
    const uint64_t end = *first == state.last_segment ? state.last_segment_end : 0;
    Result<std::unique_ptr<Segment>> segment =
        Segment::open(task, disk, log.key(), log.directory(), *first, end, damage,
                      Segment::Kind::kLog, &store_.data_files());
    if (!segment) {
      if (segment.error().code != Errc::kCorrupt) return std::unexpected(segment.error());
      damage.push_back(
          {.file = path, .position = 0, .log = log.key(), .what = segment.error().message});
      continue;  // Kept, and a hole.
    }
    files.segments.push_back(*std::move(segment));
  }
  if (removed) TRY(disk.sync_directory(task, log.directory()));
  find_lost_segments(log, state, files);
  TRY(open_patches(task, log, state, patches, files));
  TRY(find_missing_data(task, log, state.prefix.index + 1, files));
  if (state.compacted) files.compacted = TRY(open_compacted(task, log, *state.compacted));
  return files;
}

// Records holes for known entries that are missing between segments or after the last.
void Recovery::find_lost_segments(const Log& log, const LogState& state, RecoveredFiles& files) {
  LogIndex expected = state.prefix.index + 1;
  for (size_t i = 0; i < files.segments.size(); ++i) {
    Segment& s = *files.segments[i];
    if (s.first() > expected) files.lost.emplace_back(expected, s.first());
    const bool last = s.first() == state.last_segment;
    if (last && state.flushed.index > state.prefix.index)
      s.add_hole_to(state.flushed.index + 1, state.flushed_offset);
    expected = std::max(expected, s.next());
  }
  if (expected <= state.flushed.index) files.lost.emplace_back(expected, state.flushed.index + 1);
  for (const auto& hole : files.lost)
    report_.damage.push_back({.file = log.directory(),
                              .position = 0,
                              .log = log.key(),
                              .what = fmt::format("entries {} to {} are missing", hole.first.value,
                                                  hole.second.value - 1)});
}

// Patches are copies of peers' data, so damaged or unneeded ones are simply removed.
Result<> Recovery::open_patches(Task& task, const Log& log, const LogState& state,
                                const std::vector<LogIndex>& patches, RecoveredFiles& files) {
  for (const LogIndex first : patches) {
    std::vector<Damage> damage;
    Result<std::unique_ptr<Segment>> patch = Segment::open(
        task, runtime_.disk(), log.key(), log.directory(), first, 0, damage, Segment::Kind::kPatch);
    if (!patch && patch.error().code == Errc::kCancelled) return std::unexpected(patch.error());
    const bool useful =
        patch && damage.empty() && (*patch)->next() > std::max(first, state.prefix.index + 1) &&
        (*patch)->next() <= state.flushed.index + 1 && TRY((*patch)->scrub(task)).empty();
    if (useful) {
      // The process that wrote the patch may have been killed before it synced it.
      TRY((*patch)->file()->sync(task));
      files.patches.push_back(*std::move(patch));
      continue;
    }
    TRY(runtime_.disk().remove(
        task, log.directory() + "/" + Segment::file_name(first, Segment::Kind::kPatch)));
  }
  if (!patches.empty()) TRY(runtime_.disk().sync_directory(task, log.directory()));
  return {};
}

Result<std::shared_ptr<CompactedFile>> Recovery::open_compacted(Task& task, const Log& log,
                                                                const CompactionState& state) {
  constexpr auto kKind = Segment::Kind::kCompacted;
  std::vector<Damage>& damage = report_.damage;
  const LogIndex number(state.number);
  Result<std::unique_ptr<Segment>> segment = Segment::open(
      task, runtime_.disk(), log.key(), log.directory(), number, state.file_bytes, damage, kKind);
  if (!segment) {
    const Error& error = segment.error();
    if (error.code != Errc::kCorrupt && error.code != Errc::kNotFound)
      return std::unexpected(error);
    damage.push_back({.file = log.directory() + "/" + Segment::file_name(number, kKind),
                      .position = 0,
                      .log = log.key(),
                      .what = error.text()});
  }
  return std::make_shared<CompactedFile>(state, segment ? *std::move(segment) : nullptr);
}

// Such a file was replaced, or never installed. It goes only now that the state which says so is
// durable. Where records are missing, the frame that named it may be lost, and it is all there is.
Result<> Recovery::remove_unnamed_compacted(Task& task) {
  for (const auto& [log, name] : unnamed_compacted_) {
    const std::string path = log->directory() + "/" + name;
    const bool incomplete =
        !log->holes().empty() || (log->compacted() && log->compacted()->damaged());
    if (incomplete || !scan_.damage.empty() || scan_.all_damaged)
      TRY(set_aside(task, path, log->key(), name));
    else
      TRY(runtime_.disk().remove(task, path));
    TRY(runtime_.disk().sync_directory(task, log->directory()));
  }
  return {};
}

// A directory without a log is deleted only if a marker or a frame shows that its removal had
// begun, and no damage may have taken its state (I-M20).
Result<> Recovery::judge_directories(Task& task) {
  Disk& disk = runtime_.disk();
  const std::string logs = options_.directory + "/logs";
  const std::vector<std::string> names = TRY(disk.list(task, logs));
  bool removed = false;
  for (const std::string& name : names) {
    const auto key = parse_log_directory(name);
    if (!key || store_.find_log(*key) != nullptr) continue;
    const std::string path = logs + "/" + name;
    // A crash during a removal is no damage. The files are kept, should the log have been made
    // again.
    const auto deletes_it = [&](const ScannedFrame& found) {
      return found.frame.kind == FrameKind::kDelete && found.frame.key == *key;
    };
    std::vector<std::string> files = TRY(disk.list(task, path));
    const bool was_deleted =
        std::erase(files, kRemovalMarker) > 0 || std::ranges::any_of(scan_.frames, deletes_it);
    if (!was_deleted && !files.empty())
      runtime_.log().warn("storage",
                          "{} belongs to no known log; its files are moved to {}/damaged", path,
                          options_.directory);
    if (doubtful() && !journal_.complete && !was_deleted)
      report_.damage.push_back({.file = path,
                                .position = 0,
                                .log = *key,
                                .what = "the state of this log is lost; its files are set aside"});
    if (doubtful() || !was_deleted)
      for (const std::string& file : files) TRY(set_aside(task, path + "/" + file, *key, file));
    TRY(remove_log_directory(task, disk, path));
    removed = true;
  }
  if (removed) TRY(disk.sync_directory(task, logs));
  return {};
}

// Whether frames may be missing that made a log, or recorded how far its segments reach. A single
// mark proves that there are none: a shard may be without logs.
bool Recovery::doubtful() const {
  return !scan_.damage.empty() || scan_.all_damaged || scan_.all_possibly_longer ||
         scan_.groups == 0;
}

Result<> Recovery::set_aside(Task& task, const std::string& file, const PartitionKey& key,
                             const std::string& name) {
  const std::string kept = fmt::format("{}/damaged/{}.{}", options_.directory, key.text(), name);
  if (Segment::parse_file_name(name)) TRY(keep_data_of(task, file, key));
  runtime_.note(kNoteSetAside, [&](Note& note) {
    note.says("sets {} aside as {}", file, kept)
        .about(subject::file(file))
        .about(subject::log(key.text()));
  });
  TRY(runtime_.disk().rename(task, file, kept));
  TRY(runtime_.disk().sync_directory(task, options_.directory + "/damaged"));
  report_.set_aside.push_back(kept);
  return {};
}

// Saves damaged files before the floor passes them, or a crash would erase the evidence.
Result<> Recovery::keep_damaged(Task& task) {
  Disk& disk = runtime_.disk();
  const std::string directory = options_.directory + "/damaged";
  // Without a journal, a log may have been lost without a trace. If it is created again, it starts
  // in doubt.
  logs_lost_ = TRY(logs_were_lost(task, disk, options_.directory)) ||
               (!journal_.expected && !report_.fresh && doubtful());
  if (logs_lost_) TRY(write_logs_lost(task, disk, options_.directory));
  for (const std::string& file : scan_.damaged_files) {
    const std::string copy = directory + file.substr(file.rfind('/'));
    const auto opened = TRY(disk.open(task, file, OpenMode::kRead));
    const Slice bytes = TRY(read_damaged(task, *opened, 0, TRY(opened->size(task))));
    const Result<> copied = replace_file(task, disk, copy, bytes.view());
    if (!copied && copied.error().code != Errc::kNoSpace) return copied;
    if (!copied) to_move_.insert(file);
    report_.set_aside.push_back(copy);
  }
  return {};
}

// Nothing reads the old segments any more.
Result<> Recovery::remove_old(Task& task) {
  if (scan_.files.empty()) return {};
  Disk& disk = runtime_.disk();
  const std::string& directory = options_.directory;
  for (const std::string& file : scan_.files) {
    if (to_move_.contains(file))
      TRY(disk.rename(task, file, directory + "/damaged" + file.substr(file.rfind('/'))));
    else
      TRY(disk.remove(task, file));
  }
  if (!to_move_.empty()) TRY(disk.sync_directory(task, directory + "/damaged"));
  return disk.sync_directory(task, directory + "/wal");
}

void Recovery::rewrite() {
  // The journal lists these until this start ends, and would bring them back after a crash.
  for (const PartitionKey& key : deleted_) store_.wal().append(WalFrame::deletion(key));
  for (LogParts* log : store_.slots()) log->frames.queue_rewrite(log->tail);
}

}  // namespace taffrail
