// Where a log meets its compacted file: taking a new one, letting the old one go, and reading
// across the clean point.
#include <algorithm>

#include "base/check.h"
#include "storage/compaction/compacted_file.h"
#include "storage/log/parts.h"
#include "storage/notes.h"

namespace taffrail {
namespace {

const NoteKind kNoteCompactionSwap("compaction.swap");

}  // namespace

WalSequence Log::install_compacted(EntryId last, std::shared_ptr<CompactedFile> file,
                                   Offset start) {
  CHECK(last.index >= prefix().index, "the clean point never falls");
  const Offset next_offset = file->state().next_offset;
  store_.runtime().note(kNoteCompactionSwap, [&](Note& note) {
    note.says("replaces the records of {} below offset {}, up to {}, with compacted file {}",
              key_.text(), next_offset.value, entry_text(last), file->state().number)
        .about(subject::entries(key_.text(), prefix().index.value, last.index.value));
    about_offsets(note, key_, start_offset(), next_offset);
    if (file->segment()) note.about(subject::file(file->segment()->path()));
  });
  segments_.set_compacted(std::move(file));
  move_beginning(start, last, next_offset);
  return state_beginning(/*reset=*/false);
}

std::vector<Log::TermRun> Log::epochs() const {
  std::vector<TermRun> runs;
  if (compacted() && compacted()->segment())
    for (const Segment::TermStart& run : compacted()->segment()->terms())
      runs.push_back({run.first, run.term, run.start});
  for (const TermRun& run : term_runs())
    if (runs.empty() || runs.back().term < run.term) runs.push_back(run);
  return runs;
}

Result<std::vector<Slice>> Log::read_compacted(Task& task, Offset from, Offset end, ByteCount max) {
  const std::shared_ptr<CompactedFile> file = compacted();
  std::vector<Entry> entries = TRY(file->read_batches(task, {from, end}, max));
  std::vector<Slice> batches;
  ByteCount bytes = 0;
  for (Entry& entry : entries) {
    bytes += entry.payload.size();
    from = entry.meta.next_offset();
    batches.push_back(std::move(entry.payload));
  }
  if (compacted() != file || from < prefix_offset() || bytes >= max) return batches;
  // The next read meets whatever goes wrong here.
  const Result<std::vector<Slice>> more = read_batches(task, from, end, max - bytes);
  if (more && !more->empty() && more->front().size() <= max - bytes)
    batches.insert(batches.end(), more->begin(), more->end());
  return batches;
}

// Goes on from `progress.next` until `bytes` are read or the file ends.
Result<> Log::scrub_compacted(Task& task, Scrubbed& progress, ByteCount bytes) {
  const std::shared_ptr<CompactedFile> file = compacted();
  const std::span<const ChunkRef> chunks = file->chunks();
  auto chunk = std::ranges::lower_bound(chunks, progress.next, {}, &ChunkRef::first_index);
  for (; chunk != chunks.end() && progress.bytes < bytes && !file->damaged(); ++chunk) {
    const Result<> good = file->check_chunk(task, *chunk);
    if (!good && good.error().code != Errc::kCorrupt) return good;
    if (!good) ++progress.bad;
    progress.bytes += chunk->end() - chunk->position;
    progress.payload_bytes += chunk->data_bytes;
    progress.next = chunk->first_index + 1;
  }
  return {};
}

}  // namespace taffrail
