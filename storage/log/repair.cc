// Holes in a log, and how they are filled.
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crc32c.h"
#include "record/batch.h"
#include "storage/checkpointer.h"
#include "storage/log/parts.h"

namespace taffrail {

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
      entries.front().meta.base_offset != prefix_offset())
    return refuse("its first offset is not the first offset of the log");
  if (entries.back().meta.index == last_index() &&
      (entries.back().meta.id() != last() || before->next_offset() != next_offset()))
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
  TRY(home_.make_directory(task));
  const uint64_t cuts = outline_.cuts();
  std::shared_ptr<Segment> patch = TRY(Segment::create(
      task, store_.runtime().disk(), key_, home_.directory(), entries.front().meta.index,
      entries.front().meta.base_offset, Segment::Kind::kPatch));
  TRY(patch->append(task, entries, crcs));
  if (const Result<> synced = patch->sync(task); !synced) {
    // The page cache would show the next start bytes that the disk does not have.
    (void)store_.runtime().disk().remove(task, patch->path());
    return synced;
  }
  // The log may have got another beginning meanwhile: then the file is of no use, and the next
  // start drops it.
  if (outline_.cuts() != cuts || patch->next() <= first_index()) return {};
  outline_.add_patch(*patch);
  segments_.add_patch(std::move(patch));
  return {};
}

Result<> Log::save_quarantine(Task& task, LogIndex index) {
  const auto lock = TRY(store_.checkpointer().lock_files(task));
  TRY(home_.make_directory(task));
  TRY(replace_file(task, store_.runtime().disk(),
                   fmt::format("{}/{}{}", home_.directory(), kQuarantineFilePrefix, index.value),
                   {}));
  home_.set_quarantined_at(index);
  return {};
}

}  // namespace taffrail
