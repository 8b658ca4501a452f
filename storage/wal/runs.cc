// Writes the long runs of a group to a data file. Their frames keep their order, and are written
// once the batches are durable.
#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/notes.h"
#include "storage/segment/data_files.h"
#include "storage/wal/files.h"

namespace taffrail {
namespace {

const NoteKind kNoteDataWrite("data.write");

// Leaves the frames of long runs, log by log. Returns the bytes by which references would shorten
// the group.
ByteCount keep_long_runs(std::vector<WalFrame*>& frames, ByteCount run_min) {
  std::ranges::sort(frames, {}, [](const WalFrame* f) { return std::pair(f->slot, f->sequence); });
  ByteCount all = 0;
  for (auto begin = frames.begin(), end = begin; begin != frames.end(); begin = end) {
    ByteCount run = 0;
    for (; end != frames.end() && (*end)->slot == (*begin)->slot; ++end)
      run += (*end)->payload.size();
    if (run >= run_min)
      all += run - std::min<ByteCount>(
                       run, PlacedBatch::kEncodedBytes * static_cast<ByteCount>(end - begin));
    else
      std::fill(begin, end, nullptr);
  }
  std::erase(frames, nullptr);
  return all;
}

}  // namespace

void WalFrame::refer_to(const DataPlace& place) {
  CHECK(kind == FrameKind::kEntry && meta.kind == EntryKind::kBatch, "only batches have places");
  kind = FrameKind::kPlacedEntry;
  payload = PlacedBatch{place, payload_crc}.encode();
  payload_crc = crc32c(payload);
}

Result<> Wal::write_runs(Task& task, ByteCount taken_bytes) {
  const ByteCount least = std::max<ByteCount>(options_.runs_bytes_min, 1);
  if (taken_bytes < least || data_ == nullptr || !data_->takes_runs()) return {};
  std::vector<WalFrame*> frames;
  frames.reserve(taken_.size());
  for (WalFrame& frame : taken_)
    if (frame.kind == FrameKind::kEntry && frame.meta.kind == EntryKind::kBatch &&
        frame.original == frame.sequence && !frame.payload.empty() &&
        !erasable_.contains(frame.key))
      frames.push_back(&frame);
  if (keep_long_runs(frames, options_.run_bytes_min) < least) return {};

  std::vector<ByteView> batches;
  batches.reserve(frames.size());  // `runs` points into it.
  std::vector<DataFiles::Run> runs;
  for (const WalFrame* frame : frames) {
    const LogIndex index = frame->meta.index;
    if (runs.empty() || runs.back().header.key != frame->key)
      runs.push_back({{{}, frame->key, index, index}, {}});
    RunHeader& header = runs.back().header;
    header.lowest = std::min(header.lowest, index);
    header.highest = std::max(header.highest, index);
    batches.push_back(frame->payload);
    runs.back().batches = std::span(batches).last(runs.back().batches.size() + 1);
  }
  files_->set_in_flight(true);
  began_ = runtime_.now();
  const Result<> written = data_->write(task, runs);
  note_time(runtime_.now() - std::exchange(began_, Instant::never()));
  files_->set_in_flight(false);
  // After any other error the batches stay in their frames.
  if (!written) return written.error().code == Errc::kIo ? written : Result<>();
  auto next = frames.begin();
  for (const DataFiles::Run& run : runs) {
    DataPlace place = run.header.batches;
    runtime_.note(kNoteDataWrite, [&](Note& note) {
      const RunHeader& header = run.header;
      const std::string path = data_->path_of(place.file);
      note.says("has synced {} of {} to {} at byte {}", entries_text(header.lowest, header.highest),
                header.key.text(), path, place.position)
          .about(subject::entries(header.key.text(), header.lowest.value, header.highest.value))
          .about(subject::file(path, place.position, static_cast<int64_t>(place.end()) - 1));
    });
    for (const ByteView batch : run.batches) {
      WalFrame& frame = **next++;
      place.size = static_cast<uint32_t>(batch.size());
      frame.refer_to(place);
      queued_bytes_ = queued_bytes_ - place.size + frame.payload.size();
      place.position += place.size;
    }
    CHECK(place.position == run.header.batches.end(), "I-S14 the places of a run fill it");
  }
  return {};
}

}  // namespace taffrail
