// Takes long runs of batches out of the write-ahead log's queue, to a data file. Their frames keep
// their order, and are written once the batches are durable.
//
//     queue:  | diverted (being written to a data file), then ready for a group | not looked at |
#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/notes.h"
#include "storage/segment/data_files.h"
#include "storage/wal/wal.h"

namespace taffrail {
namespace {

const NoteKind kNoteDataWrite("data.write");

// Leaves the frames of long runs, log by log. Returns their bytes.
ByteCount keep_long_runs(std::vector<WalFrame*>& frames, ByteCount run_min) {
  std::ranges::sort(frames, {}, [](const WalFrame* f) { return std::pair(f->slot, f->sequence); });
  ByteCount all = 0;
  for (auto begin = frames.begin(), end = begin; begin != frames.end(); begin = end) {
    ByteCount run = 0;
    for (; end != frames.end() && (*end)->slot == (*begin)->slot; ++end)
      run += (*end)->payload.size();
    if (run >= run_min)
      all += run;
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

void Wal::divert_runs() {
  // A group that is ready goes first. Its sync is short, but would also wait for the next runs if
  // the disk had received them.
  if (diverted_ > 0 || ready_ > 0) return;
  const ByteCount least = options_.runs_bytes_min;
  if (queued_bytes_ < least || data_ == nullptr || !data_->takes_runs()) {
    ready_ = queue_.size();
    return;
  }
  std::vector<WalFrame*> frames;  // A deque moves nothing when its ends change.
  size_t end = 0;
  for (ByteCount bytes = 0; end < queue_.size() && bytes < options_.wal_group_bytes_max; ++end) {
    WalFrame& frame = queue_[end];
    bytes += frame.payload.size();
    if (frame.kind == FrameKind::kEntry && frame.meta.kind == EntryKind::kBatch &&
        frame.original == frame.sequence && !frame.payload.empty() &&
        !erasable_.contains(frame.key))
      frames.push_back(&frame);
  }
  if (keep_long_runs(frames, options_.run_bytes_min) < least) {
    ready_ = end;
    return;
  }
  diverted_ = end;
  runtime_.spawn(scope_, "storage/runs",
                 [this, frames = std::move(frames)](Task& task) { write_runs(task, frames); });
}

void Wal::write_runs(Task& task, const std::vector<WalFrame*>& frames) {
  std::vector<DataFiles::Run> runs;
  for (const WalFrame* frame : frames) {
    const LogIndex index = frame->meta.index;
    if (runs.empty() || runs.back().header.key != frame->key)
      runs.push_back({{{}, frame->key, index, index}, {}});
    RunHeader& header = runs.back().header;
    header.lowest = std::min(header.lowest, index);
    header.highest = std::max(header.highest, index);
    runs.back().batches.push_back(frame->payload);
  }
  runs_began_ = runtime_.now();
  const Result<> written = data_->write(task, runs);
  note_time(runtime_.now() - std::exchange(runs_began_, Instant::never()));
  if (!written) {
    if (written.error().code == Errc::kIo) return fail_for_good(written.error());
    runs.clear();  // The batches stay in their frames.
  }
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
  CHECK(ready_ + diverted_ <= queue_.size(), "I-S14 no frame has left before its batch");
  ready_ += std::exchange(diverted_, 0);
  work_.notify_one();
}

}  // namespace taffrail
