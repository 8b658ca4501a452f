// What a start does about data files. Their bytes were durable before anything named them, so bad
// ones are always damage, never a torn write.
#include <fmt/core.h>

#include <algorithm>

#include "storage/recovery/recovery.h"

namespace taffrail {

// Marks an entry as damaged if its batch should be in a data file, and is not.
Result<> Recovery::verify_placed(Task& task, const Log& log, ScannedFrame& entry) {
  const WalFrame& frame = entry.frame;
  if (frame.kind != FrameKind::kPlacedEntry) return {};
  const std::optional<PlacedBatch> batch = PlacedBatch::decode(frame.payload);
  entry.damaged = !batch || frame.meta.kind != EntryKind::kBatch;
  if (entry.damaged) return {};
  const Result<Slice> read = store_.data_files().read_verified(task, *batch);
  if (read) return {};
  if (read.error().code != Errc::kCorrupt) return std::unexpected(read.error());
  entry.damaged = true;
  cut_off_data_.insert(batch->place.file);
  // The first report about a file and log stands for those that follow it.
  const std::string file = store_.data_files().path_of(batch->place.file);
  const std::vector<Damage>& known = report_.damage;
  if (known.empty() || known.back().file != file || known.back().log != log.key())
    report_.damage.push_back(
        {.file = file,
         .position = batch->place.position,
         .size_bytes = batch->place.size,
         .log = log.key(),
         .what = fmt::format("entry {} is missing or damaged", frame.meta.index.value)});
  return {};
}

// Adds an entry to the log's tail. A damaged one keeps its checksum, so that it never reads.
Result<> Recovery::restore_entry(Task& task, LogTail& tail, ScannedFrame& entry) {
  WalFrame& frame = entry.frame;
  if (frame.kind == FrameKind::kPlacedEntry && frame.meta.kind == EntryKind::kBatch)
    if (const std::optional<PlacedBatch> batch = PlacedBatch::decode(frame.payload)) {
      tail.append({frame.meta, {}}, frame.original, batch->crc, batch->place);
      return {};
    }
  if (entry.damaged)
    frame.payload = Slice(std::string(entry.payload_size, '\0'));
  else if (entry.left_there)  // The state frame that placed this entry in a segment was lost or
                              // torn.
    frame.payload = TRY(read_scanned(task, runtime_.disk(), options_.directory, entry));
  tail.append({frame.meta, frame.payload}, frame.original, frame.payload_crc);
  return {};
}

// Chunks that name a missing file are holes at once. Other damage is found by reads and the scrub.
Result<> Recovery::find_missing_data(Task& task, const Log& log, LogIndex first,
                                     RecoveredFiles& files) {
  const DataFiles& data = store_.data_files();
  const auto is_missing = [&](uint64_t file) { return file != 0 && !data.contains(file); };
  const auto is_patched = [&](LogIndex index) {
    return std::ranges::any_of(files.patches, [index](const auto& patch) {
      return patch->first() <= index && index < patch->next();
    });
  };
  std::set<uint64_t> missing;
  for (const auto& segment : files.segments) {
    if (std::ranges::none_of(segment->places(), is_missing, &DataPlace::file)) continue;
    for (const ChunkRef& ref : segment->chunks()) {
      if (ref.placed_bytes == 0 || ref.next_index <= first) continue;
      const auto chunk = segment->read_directory(task, ref.first_index);
      if (!chunk) continue;
      for (const Envelope& e : (*chunk)->envelopes) {
        if (!is_missing(e.data_file) || e.meta.index < first) continue;
        segment->add_hole_at(e.meta.index);
        if (!is_patched(e.meta.index)) missing.insert(e.data_file);
      }
    }
  }
  for (const uint64_t file : missing)
    report_.damage.push_back({.file = data.path_of(file),
                              .position = 0,
                              .log = log.key(),
                              .what = "the file is missing"});
  return {};
}

// A segment that is set aside is of no use without its batches.
Result<> Recovery::keep_data_of(Task& task, const std::string& segment, const PartitionKey& key) {
  const auto file = TRY(runtime_.disk().open(task, segment, OpenMode::kRead));
  const SegmentScan scan = TRY(scan_segment(task, *file, key));
  std::set<uint64_t> files;
  for (const ChunkDirectory& chunk : scan.chunks)
    for (const Envelope& e : chunk.envelopes) files.insert(e.data_file);
  return keep_data(task, files);
}

// Frames that damage took may have named any file that nothing names now.
Result<> Recovery::keep_unnamed_data(Task& task) {
  std::set<uint64_t> unnamed;
  if (!scan_.damage.empty() || scan_.all_damaged) {
    for (const uint64_t file : store_.data_files().numbers()) unnamed.insert(file);
    for (const Log* log : store_.logs())
      for (const uint64_t file : store_.parts_of(*log).segments.data_files()) unnamed.erase(file);
  }
  unnamed.merge(cut_off_data_);
  return keep_data(task, unnamed);
}

// A second link keeps a file as it is, until an operator removes that link.
Result<> Recovery::keep_data(Task& task, const std::set<uint64_t>& files) {
  const std::string directory = options_.directory + "/damaged";
  bool any = false;
  for (const uint64_t file : files) {
    if (!store_.data_files().contains(file) || !kept_data_.insert(file).second) continue;
    const Result<> shared = store_.data_files().share(task, file, directory);
    if (!shared && shared.error().code != Errc::kNoSpace) return shared;
    if (shared) report_.set_aside.push_back(directory + "/" + data_file_name(file));
    any = true;
  }
  return any ? runtime_.disk().sync_directory(task, directory) : Result<>();
}

}  // namespace taffrail
