#include "storage/wal/scan.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "storage/wal/verdict.h"

namespace taffrail {
namespace {

WalSequence sequence_of(const ScannedFrame& found) { return found.frame.sequence; }

// The newest segment with anything in it may say that there is a newer one, which was whole by
// then. Empty it may be: nothing has been written to it yet.
std::optional<BadStretch> missing_segment(const std::vector<WalFileScan>& files,
                                          const std::string& directory) {
  const auto newest = std::find_if(files.rbegin(), files.rend(),
                                   [](const WalFileScan& file) { return !file.groups.empty(); });
  if (newest == files.rend()) return std::nullopt;
  const uint64_t number = newest->groups.back().followed_by;
  if (number == 0) return std::nullopt;
  const auto next = std::ranges::find(files, number, &WalFileScan::number);
  if (next != files.end() && next->header && next->size >= next->header->capacity)
    return std::nullopt;
  const std::string what =
      next == files.end() ? "the segment is missing" : "the segment has lost its contents";
  return BadStretch{.file = wal_segment_path(directory, number),
                    .what = fmt::format("{}: {} names it as the next segment", what, newest->file)};
}

bool is_spoken_of(uint64_t segment, const std::vector<WalFileScan>& files) {
  return std::ranges::any_of(files, [&](const WalFileScan& file) {
    return !file.groups.empty() && file.groups.back().followed_by == segment;
  });
}

// Files left by a start that crashed after publishing its segment. The newest file with a group
// stays: it says where the log ends.
std::vector<std::string> dead_files(const std::vector<WalFileScan>& files, WalSequence floor) {
  std::vector<std::string> dead;
  bool later = false;
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    if (file->groups.empty()) continue;
    if (later && file->bad.empty() && file->groups.back().next <= floor) dead.push_back(file->file);
    later = true;
  }
  return dead;
}

// A log that is all another node's was copied here, and is refused. Single files of another owner
// are misdirected writes, and count as bad.
Result<> discard_foreign_files(std::vector<WalFileScan>& files, const WalOwner& owner) {
  const bool any_ours = std::ranges::any_of(
      files, [](const WalFileScan& file) { return !file.other && !file.groups.empty(); });
  const auto not_ours =
      std::ranges::count_if(files, [](const WalFileScan& file) { return file.other.has_value(); });
  for (WalFileScan& file : files) {
    if (!file.other) continue;
    if (!any_ours && (not_ours > 1 || file.other->disk != owner.disk))
      return fail(
          Errc::kCorrupt, Cause::kUnusableDirectory,
          fmt::format(
              "{} belongs to disk {}, shard {}, not to disk {}, shard {}: was it copied here?",
              file.file, file.other->disk.text(), file.other->shard, owner.disk.text(),
              owner.shard));
    file.header.reset();
    file.groups.clear();
    file.frames.clear();
    file.bad = {{.file = file.file,
                 .size_bytes = file.size,
                 .what = "the segment's header and groups belong to another shard or disk",
                 .was_whole = true}};
  }
  return {};
}

// A crash may leave the next segment half filled. No group was written to it unless the previous
// segment names it, or is damaged after its last group, where the closing mark would be.
void excuse_spares(std::vector<WalFileScan>& files) {
  const auto newest = std::find_if(files.rbegin(), files.rend(),
                                   [](const WalFileScan& file) { return !file.groups.empty(); });
  if (newest == files.rend() || !newest->groups.back().stamped) return;
  const auto may_hide_mark = [&](const BadStretch& bad) {
    return !bad.sequences && bad.position > newest->groups.back().position;
  };
  if (std::ranges::any_of(newest->bad, may_hide_mark)) return;
  for (auto file = files.rbegin(); file != newest; ++file)
    if (!is_spoken_of(file->number, files)) file->bad.clear();
}

void sum_up_headers(const std::vector<WalFileScan>& files, WalScan& scan) {
  for (const WalFileScan& file : files) {
    scan.files.push_back(file.file);
    scan.next_segment = std::max(scan.next_segment, file.number + 1);
    for (const WalGroupHeader& group : file.groups) {
      scan.floor = std::max(scan.floor, group.floor);
      scan.mark = std::max(scan.mark, group.durable);
      scan.next = std::max(scan.next, group.next);
    }
    scan.groups += file.groups.size();
    scan.corrected.insert(scan.corrected.end(), file.corrected.begin(), file.corrected.end());
    if (file.groups.empty() && file.bad.empty() && !is_spoken_of(file.number, files))
      scan.unused_files.push_back(file.file);
  }
  scan.next = std::max({scan.next, scan.mark + 1, scan.floor, WalSequence(1)});
}

// All bad stretches in order, with the last ones flagged.
std::vector<BadStretch*> bad_stretches(std::vector<WalFileScan>& files) {
  bool header_seen = false;
  for (auto file = files.rbegin(); file != files.rend(); ++file) {
    for (auto bad = file->bad.rbegin(); bad != file->bad.rend(); ++bad) {
      bad->last =
          !header_seen && std::none_of(file->groups.begin(), file->groups.end(),
                                       [&](const auto& g) { return g.position >= bad->position; });
    }
    header_seen = header_seen || !file->groups.empty();
  }
  std::vector<BadStretch*> stretches;
  for (WalFileScan& file : files)
    for (BadStretch& bad : file.bad) stretches.push_back(&bad);
  return stretches;
}

// Moves the frames from the floor on into `scan`. Returns the sequences that they stand for,
// ascending.
std::vector<WalSequence> gather_frames(std::vector<WalFileScan>& files, WalScan& scan) {
  std::vector<WalSequence> have;
  for (WalFileScan& file : files) {
    for (ScannedFrame& found : file.frames) {
      if (found.frame.sequence < scan.floor) continue;
      have.push_back(found.frame.sequence);
      // A copy stands in for what it copied.
      if (found.frame.original != found.frame.sequence) have.push_back(found.frame.original);
      scan.frames.push_back(std::move(found));
    }
    if (!file.header && !file.groups.empty() && file.groups.back().next > scan.floor)
      scan.damage.push_back({.file = file.file,
                             .position = 0,
                             .size_bytes = kWalBlock,
                             .log = std::nullopt,
                             .what = "the segment's header is damaged"});
  }
  if (!std::ranges::is_sorted(scan.frames, {}, sequence_of))
    std::ranges::sort(scan.frames, {}, sequence_of);
  std::ranges::sort(have);
  have.erase(std::unique(have.begin(), have.end()), have.end());
  return have;
}

// Sequences that were given out, are needed, and were not read. One verdict fits all of a gap.
struct WalGap {
  WalSequence begin;
  WalSequence end;
  BadStretch* stretch = nullptr;  // Null if the group's header is gone, too.
};

std::vector<WalGap> find_wal_gaps(const WalScan& scan, const std::vector<WalSequence>& have,
                                  const std::vector<BadStretch*>& stretches) {
  std::vector<WalGap> gaps;
  WalSequence at = std::max(scan.floor, WalSequence(1));
  auto held = std::ranges::lower_bound(have, at);
  while (at < scan.next) {
    if (held != have.end() && *held == at) {
      ++held;
      ++at;
      continue;
    }
    BadStretch* known = nullptr;
    for (BadStretch* bad : stretches)
      if (bad->sequences && bad->sequences->first <= at && at < bad->sequences->second) known = bad;
    WalSequence end = held == have.end() ? scan.next : *held;
    if (at <= scan.mark) end = std::min(end, scan.mark + 1);
    if (known != nullptr) {
      end = std::min(end, known->sequences->second);
    } else {
      for (const BadStretch* bad : stretches)
        if (bad->sequences && bad->sequences->first > at)
          end = std::min(end, bad->sequences->first);
    }
    CHECK(end > at, "a gap is not empty");
    gaps.push_back({at, end, known});
    at = end;
  }
  return gaps;
}

// Writes down whose logs are in doubt, and how.
void note_doubt(const WalVerdict& verdict, const BadStretch& bad, WalScan& scan) {
  const bool damage = verdict.loss == WalVerdict::kDamage;
  if (verdict.skips_sequence) ++scan.next;
  // A damaged entry whose header is intact hides nothing, so the replay of its log decides.
  if (damage && bad.entry)
    scan.frames.insert(
        std::ranges::upper_bound(scan.frames, sequence_of(*bad.entry), {}, sequence_of),
        *bad.entry);
  else if (verdict.logs == WalVerdict::kAll)
    (damage ? scan.all_damaged : scan.all_possibly_longer) = true;
  else
    (damage ? scan.damaged : scan.possibly_longer).insert(bad.logs->begin(), bad.logs->end());
  if (!damage) return;
  const bool one = bad.logs && bad.logs->size() == 1;
  scan.damage.push_back({.file = bad.file,
                         .position = bad.position,
                         .size_bytes = bad.size_bytes,
                         .log = one ? std::optional(bad.logs->front()) : std::nullopt,
                         .what = bad.what});
}

void note_bad_bytes(const WalVerdict& verdict, BadStretch& bad, WalScan& scan) {
  if (verdict.loss == WalVerdict::kDamage) scan.damaged_files.insert(bad.file);
  if (verdict.loss == WalVerdict::kTorn && !bad.counted) scan.torn_bytes += bad.size_bytes;
  bad.counted = true;
}

void judge_gap(const WalGap& gap, const std::string& directory, WalScan& scan) {
  BadStretch bad =
      gap.stretch ? *gap.stretch
                  : BadStretch{.file = directory + "/wal", .what = "a group of frames is lost"};
  if (bad.unwritten && gap.begin > scan.mark) {
    // W4: nobody was told of this group. What stands before the gap is a state that the logs had.
    note_bad_bytes({WalVerdict::kTorn}, *gap.stretch, scan);
    std::erase_if(scan.frames, [&](const ScannedFrame& f) { return f.frame.sequence > gap.begin; });
    return;
  }
  const WalVerdict verdict = judge_wal({.numbered = true,
                                        .durable = gap.begin <= scan.mark || bad.was_whole,
                                        .logs_known = bad.logs.has_value()});
  if (verdict.loss == WalVerdict::kDamage)
    bad.what += fmt::format(": frames {} to {} were durable", gap.begin.value, (gap.end - 1).value);
  note_doubt(verdict, bad, scan);
  if (gap.stretch != nullptr) note_bad_bytes(verdict, *gap.stretch, scan);
  if (verdict.loss != WalVerdict::kTorn || verdict.logs != WalVerdict::kListed) return;
  // A log keeps what came before its first bad frame of a torn group: an entry must not outlive the
  // term, or the truncation, that was queued before it.
  std::erase_if(scan.frames, [&](const ScannedFrame& f) {
    return f.frame.sequence > gap.begin && f.frame.sequence < bad.group_next &&
           std::ranges::count(*bad.logs, f.frame.key) > 0;
  });
}

}  // namespace

WalVerdict judge_wal(const WalFinding& finding) {
  const WalRule* rule =
      std::ranges::find_if(kWalRules, [&](const WalRule& r) { return r.matches(finding); });
  CHECK(rule != std::end(kWalRules), "the table is complete");
  return rule->verdict;
}

Result<WalScan> scan_wal(Task& task, Runtime& runtime, const std::string& directory,
                         const WalOwner& owner, WalSequence synced) {
  std::vector<WalFileScan> files = TRY(scan_wal_files(task, runtime, directory, owner));
  TRY(discard_foreign_files(files, owner));
  excuse_spares(files);
  WalScan scan;
  scan.mark = synced;
  sum_up_headers(files, scan);
  const std::vector<BadStretch*> stretches = bad_stretches(files);
  const std::vector<WalSequence> have = gather_frames(files, scan);

  for (const WalGap& gap : find_wal_gaps(scan, have, stretches)) judge_gap(gap, directory, scan);
  for (BadStretch* bad : stretches) {
    if (bad->sequences) continue;
    const WalVerdict verdict =
        judge_wal({.durable = bad->was_whole, .last = bad->last, .group_lost = scan.all_damaged});
    if (verdict.loss == WalVerdict::kNone) continue;
    note_doubt(verdict, *bad, scan);
    note_bad_bytes(verdict, *bad, scan);
  }
  if (const auto missing = missing_segment(files, directory))
    note_doubt(judge_wal({.durable = true, .last = true}), *missing, scan);
  if (scan.damage.empty()) scan.dead_files = dead_files(files, scan.floor);
  return scan;
}

}  // namespace taffrail
