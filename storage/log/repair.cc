// Holes in a log, and how they are filled.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "record/batch.h"
#include "storage/checkpointer.h"
#include "storage/log/log.h"
#include "storage/notes.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteHole("log.hole");

}  // namespace

std::shared_ptr<Segment> Log::patch_of(LogIndex index) const {
  for (const auto& patch : patches_)
    if (patch->first() <= index && index < patch->next()) return patch;
  return nullptr;
}

void Log::record_damage(Segment& segment, LogIndex index) {
  // A patch that went bad is a hole again: it was never more than a copy.
  const auto patch = std::find_if(patches_.begin(), patches_.end(),
                                  [&](const auto& p) { return p.get() == &segment; });
  if (patch != patches_.end()) {
    patches_.erase(patch);
  } else if (!segment.add_hole_at(index)) {
    return;
  }
  store_.runtime().note(kNoteHole, [&](Note& note) {
    std::pair<LogIndex, LogIndex> hole{index, index + 1};
    for (const auto& one : holes())
      if (one.first <= index && index < one.second) hole = one;
    note.says("cannot read {} of {} from {}", entries_text(hole.first, hole.second - 1),
              key_.text(), segment.path())
        .about(subject::entries(key_.text(), hole.first.value, hole.second.value - 1))
        .about(subject::file(segment.path()));
  });
  store_.report_hole(key_);
}

// Checks repair entries against both sides of the hole. A mismatch means a diverged log.
Result<> Log::check_fits(std::span<const Entry> entries, LogIndex hole_end) const {
  const auto refuse = [&](std::string_view why) {
    return fail(Errc::kInvalid, fmt::format("{}: the replacement for entry {} was refused: {}",
                                            key_.text(), entries.front().meta.index.value, why));
  };
  if (entries.back().meta.index >= hole_end) return refuse("it extends beyond the damaged entries");
  const EntryMeta* before = nullptr;
  for (const Entry& entry : entries) {
    const EntryMeta& meta = entry.meta;
    if (before != nullptr &&
        (meta.index != before->index + 1 || meta.base_offset != before->next_offset() ||
         meta.term < before->term))
      return refuse("its entries are not consecutive");
    before = &meta;
    if (meta.kind != EntryKind::kBatch) {
      if (meta.offset_count != 0) return refuse("an entry that is not a batch has offsets");
      continue;
    }
    const Result<BatchView> batch = BatchView::parse(entry.payload);
    if (!batch || !batch->check_crc()) return refuse("the checksum of a batch does not match");
    if (batch->base_offset() != meta.base_offset)
      return refuse("the offsets of a batch do not match its entry");
  }
  if (const auto term = term_at(entries.front().meta.index - 1);
      term && entries.front().meta.term < *term)
    return refuse("its term is lower than that of the previous entry");
  if (const auto term = term_at(entries.back().meta.index + 1);
      term && *term < entries.back().meta.term)
    return refuse("its term is higher than that of the next entry");
  if (entries.front().meta.index == first_index() &&
      entries.front().meta.base_offset != prefix_offset_)
    return refuse("its first offset is not the first offset of the log");
  if (entries.back().meta.index == last_.index &&
      (entries.back().meta.id() != last_ || before->next_offset() != next_offset_))
    return refuse("its last entry is not the last entry of the log");
  return {};
}

Result<> Log::fill_hole(Task& task, std::span<const Entry> entries) {
  if (entries.empty()) return {};
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  const auto open = holes();
  const auto hole = std::find_if(open.begin(), open.end(), [&](const auto& h) {
    return h.first == entries.front().meta.index;
  });
  if (hole == open.end())
    return fail(Errc::kInvalid, fmt::format("{}: no damaged range begins at entry {}", key_.text(),
                                            entries.front().meta.index.value));
  TRY(check_fits(entries, hole->second));
  std::vector<uint32_t> crcs;
  crcs.reserve(entries.size());
  for (const Entry& entry : entries) crcs.push_back(crc32c(entry.payload.view()));
  TRY(make_own_directory(task));
  const uint64_t cuts = cuts_;
  std::shared_ptr<Segment> patch = TRY(
      Segment::create(task, store_.runtime().disk(), key_, directory_, entries.front().meta.index,
                      entries.front().meta.base_offset, Segment::Kind::kPatch));
  TRY(patch->append(task, entries, crcs));
  TRY(patch->sync(task));
  // The log may have got another beginning meanwhile: then the file is of no use, and the next
  // start drops it.
  if (cuts_ != cuts || patch->next() <= first_index()) return {};
  adopt_patch(std::move(patch));
  return {};
}

Result<> Log::save_quarantine(Task& task, LogIndex index) {
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  TRY(make_own_directory(task));
  TRY(replace_file(task, store_.runtime().disk(),
                   fmt::format("{}/{}{}", directory_, kQuarantineFilePrefix, index.value), {}));
  quarantined_at_ = index;
  return {};
}

void Log::add_config(const Entry& config) {
  const auto at = std::lower_bound(configs_.begin(), configs_.end(), config.meta.index,
                                   [](const Entry& c, LogIndex i) { return c.meta.index < i; });
  if (at == configs_.end() || at->meta.index != config.meta.index) configs_.insert(at, config);
}

// The patch decides the terms of its entries, because an unclean election may have changed them.
void Log::adopt_patch(std::shared_ptr<Segment> patch) {
  const auto add = [this](const TermRun& run) {
    if (terms_.empty() || terms_.back().term < run.term) terms_.push_back(run);
  };
  const std::vector<TermRun> old = std::exchange(terms_, {});
  auto run = old.begin();
  for (; run != old.end() && run->first < patch->first(); ++run) add(*run);
  for (const Segment::TermStart& start : patch->terms())
    add({start.first, start.term, start.start});
  const auto later = std::ranges::upper_bound(run, old.end(), patch->next(), {}, &TermRun::first);
  if (later != run) add({patch->next(), std::prev(later)->term, patch->next_offset()});
  std::for_each(later, old.end(), add);
  for (const Entry& config : patch->configs()) add_config(config);
  const auto at = std::lower_bound(patches_.begin(), patches_.end(), patch->first(),
                                   [](const auto& p, LogIndex i) { return p->first() < i; });
  patches_.insert(at, std::move(patch));
}

}  // namespace taffrail
