#include "storage/notes.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "storage/segment/segment.h"
#include "storage/wal/wal.h"

namespace taffrail {
namespace {

constexpr size_t kFrameRunsListed = 4;

// One frame, or consecutive entries of one log.
struct FrameRun {
  const WalFrame* first;
  const WalFrame* last;
};

bool holds_entry(const WalFrame& frame) {
  return frame.kind == FrameKind::kEntry || frame.kind == FrameKind::kPlacedEntry;
}

std::vector<FrameRun> frame_runs(std::span<const WalFrame> frames) {
  std::vector<FrameRun> runs;
  for (const WalFrame& frame : frames) {
    const auto run = std::find_if(runs.rbegin(), runs.rend(),
                                  [&](const FrameRun& r) { return r.last->key == frame.key; });
    if (run != runs.rend() && holds_entry(frame) && holds_entry(*run->last) &&
        run->last->meta.index + 1 == frame.meta.index)
      run->last = &frame;
    else
      runs.push_back({&frame, &frame});
  }
  return runs;
}

// Adds the run's subjects, and returns its description.
std::string add_frame_run(Note& note, const FrameRun& run) {
  const WalFrame& frame = *run.first;
  const std::string log = frame.key.text();
  if (holds_entry(frame)) {
    note.about(subject::entries(log, frame.meta.index.value, run.last->meta.index.value));
    return fmt::format("{}{} of {}", frame.original == frame.sequence ? "" : "a copy of ",
                       entries_text(frame.meta.index, run.last->meta.index), log);
  }
  if (frame.kind == FrameKind::kTruncate) {
    note.about(subject::entries(log, frame.meta.index.value, INT64_MAX));
    return fmt::format("the truncation of {} from entry {}", log, frame.meta.index.value);
  }
  note.about(subject::log(log));
  if (frame.kind == FrameKind::kHardState) return "the term and vote of " + log;
  return (frame.kind == FrameKind::kDelete ? "the deletion of " : "the state of ") + log;
}

}  // namespace

std::string entry_text(EntryId entry) {
  return fmt::format("entry {} of term {}", entry.index.value, entry.term.value);
}

std::string entries_text(LogIndex first, LogIndex last) {
  return first == last ? fmt::format("entry {}", first.value)
                       : fmt::format("entries {}..{}", first.value, last.value);
}

std::string entries_text(const EntryMeta& first, const EntryMeta& last) {
  std::string text = entries_text(first.index, last.index);
  if (last.next_offset() > first.base_offset)
    text += fmt::format(" (offsets {}..{})", first.base_offset.value, last.next_offset().value - 1);
  return text;
}

void about_offsets(Note& note, const PartitionKey& key, Offset first, Offset end) {
  if (first < end) note.about(subject::offsets(key.text(), first.value, end.value - 1));
}

void about_entries(Note& note, const PartitionKey& key, const EntryMeta& first,
                   const EntryMeta& last) {
  note.about(subject::entries(key.text(), first.index.value, last.index.value));
  about_offsets(note, key, first.base_offset, last.next_offset());
}

void about_segment(Note& note, const PartitionKey& key, const Segment& segment) {
  note.about(subject::file(segment.path()));
  if (segment.first() < segment.next())
    note.about(subject::entries(key.text(), segment.first().value, segment.next().value - 1));
  about_offsets(note, key, segment.base(), segment.next_offset());
}

void add_frames(Note& note, std::span<const WalFrame> frames) {
  const std::vector<FrameRun> runs = frame_runs(frames);
  for (size_t i = 0; i < runs.size(); ++i) {
    const std::string text = add_frame_run(note, runs[i]);
    if (i < kFrameRunsListed) note.text += (i == 0 ? ": " : ", ") + text;
  }
  if (runs.size() > kFrameRunsListed)
    note.text += fmt::format(", and {} more", runs.size() - kFrameRunsListed);
}

}  // namespace taffrail
