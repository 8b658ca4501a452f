#include "consensus/driver/intact.h"

#include <algorithm>

#include "base/key_bytes.h"
#include "consensus/driver/state.h"
#include "record/batch.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

// Adds the chunk's entries to an empty run, up to the first damage that follows an intact batch.
Result<> extend_intact_run(Task& task, Segment& segment, const ChunkRef& ref, IntactRun& run) {
  auto directory = segment.read_directory(task, ref.first_index);
  if (!directory && directory.error().code == Errc::kCorrupt) {
    run.first = run.end = ref.next_offset;
    return {};
  }
  const auto chunk = TRY(std::move(directory));
  for (size_t at = 0; at < chunk->envelopes.size(); ++at) {
    const EntryMeta& meta = chunk->envelopes[at].meta;
    if (meta.base_offset < run.first && meta.next_offset() <= run.first) continue;
    auto read = segment.read_payloads(task, *chunk, at, at + 1);
    if (!read && read.error().code == Errc::kCorrupt) {
      if (run.first < run.end) return {};
      run.first = run.end = meta.next_offset();
      continue;
    }
    run.entries.push_back(TRY(std::move(read)).front());
    run.end = meta.next_offset();
  }
  return {};
}

// The run ends at a transaction, whose outcome the caller may have compacted away.
Result<IntactRun> read_uncompacted_run(Task& task, const RaftGroupState& g, Offset from,
                                       Term term) {
  LogIndex index = g.log.first_index();
  g.log.for_pieces([&](const LogPiece& piece) {
    if (piece.next_offset <= from) index = std::max(index, piece.next_index);
    return piece.next_offset <= from;
  });
  const bool has_term = std::ranges::count(g.log.term_runs(), term, &Log::TermRun::term) > 0;
  const auto most = drawn_limit<ByteCount>(g.driver.runtime, "log.reads", 256_KiB, 1);
  IntactRun run;
  for (ByteCount bytes = 0; index <= g.log.last_index() && bytes < most; ++index) {
    task.scheduler().yield(task);
    const bool is_committed = index <= g.raft.commit();
    auto read = g.log.read_entries(task, index, 1, 1);
    if (!read && read.error().code != Errc::kCorrupt) return std::unexpected(read.error());
    if (!read && run.entries.empty()) continue;
    if (!read || read->empty()) break;
    const Entry& entry = read->front();
    if (entry.meta.kind != EntryKind::kBatch || entry.meta.base_offset < from) continue;
    const BatchView batch = TRY(BatchView::parse(entry.payload));
    if (!is_committed && term != kWithoutProof && !(has_term && entry.meta.term <= term)) break;
    bytes += entry.payload.size();
    if (batch.is_transactional() || batch.is_control()) {
      if (!run.entries.empty()) break;
      run.first = run.end = entry.meta.next_offset();
      continue;
    }
    if (run.entries.empty()) run.clean_point = run.first = entry.meta.base_offset;
    run.end = entry.meta.next_offset();
    run.entries.push_back(entry);
  }
  return run;
}

bool is_entry_of_run(const Entry& entry, const IntactRun& run) {
  const EntryMeta& meta = entry.meta;
  if (meta.base_offset < Offset(0) || meta.base_offset > run.end ||
      meta.offset_count > run.end - meta.base_offset)
    return false;
  if (meta.kind != EntryKind::kBatch)
    return meta.kind == EntryKind::kNoop && meta.offset_count == 0 && entry.payload.empty();
  const Result<BatchView> batch = BatchView::parse(entry.payload);
  return batch && batch->check_crc() && batch->base_offset() == meta.base_offset &&
         batch->next_offset() == meta.next_offset();
}

}  // namespace

Result<IntactRun> read_intact_run(Task& task, const CompactedFile& file, Offset from) {
  IntactRun run{file.state().next_offset, from, from};
  const std::span<const ChunkRef> all = file.chunks();
  for (size_t i = all.size() - file.chunks(from).size(); i < all.size(); ++i) {
    if (!file.check_nothing_lost_before(i))
      run.first = run.end = std::max(run.first, all[i].base_offset);
    TRY(extend_intact_run(task, *file.segment(), all[i], run));
    if (run.first < run.end) return run;
  }
  return IntactRun{run.clean_point, run.clean_point, run.clean_point};
}

Result<Chain> serve_intact_run(Task& task, DriverState& driver, const Slice& body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const Offset from(in.i64());
  const bool wants_entries = in.left() > 0;
  const Term term(wants_entries ? in.i64() : 0);
  if (!in.done()) return fail(Errc::kCorrupt, "the request for intact records is malformed");
  const RaftGroupState* g = driver.find(key);
  if (g == nullptr || !g->quarantine.empty())
    return fail(Errc::kUnavailable, "the replica is not open, or is in quarantine");
  const GroupUse use(g->uses);
  IntactRun run;
  if (wants_entries) {
    run = TRY(read_uncompacted_run(task, *g, from, term));
  } else if (const std::shared_ptr<CompactedFile> file = g->log.compacted()) {
    run = TRY(read_intact_run(task, *file, from));
    // A merged file may hold a value beside its tombstone.
    if (file->state().is_merged()) run.clean_point = file->state().forgotten_below;
    run.forgotten_below = file->state().forgotten_below;
  }
  ByteWriter head;
  for (const Offset offset : {run.clean_point, run.first, run.end, run.forgotten_below})
    head.i64(offset.value);
  Chain parts = encode_entries(run.entries);
  parts.insert(parts.begin(), Slice(head.view()));
  return parts;
}

Result<IntactRun> call_for_intact_run(Task& task, DriverState& driver, BrokerId node,
                                      const PartitionKey& key, Offset from,
                                      std::optional<Term> term) {
  ByteWriter question;
  write_key(question, key);
  question.i64(from.value);
  if (term) question.i64(term->value);
  const Slice answer = TRY(driver.peers.call(task, node, "intact", {Slice(question.view())},
                                             driver.runtime.now() + 10_s));
  ByteReader in(answer);
  IntactRun run{Offset(in.i64()), Offset(in.i64()), Offset(in.i64()), Offset(in.i64())};
  if (in.ok()) run.entries = TRY(decode_entries(answer.sub(answer.size() - in.left(), in.left())));
  run.is_unconfirmed = term == kWithoutProof;
  const auto belongs = [&](const Entry& entry) { return is_entry_of_run(entry, run); };
  if (!in.ok() || run.end < run.first || (run.first < run.end && run.first < from) ||
      !std::ranges::all_of(run.entries, belongs))
    return fail(Errc::kCorrupt, "the response with intact records is malformed");
  return run;
}

}  // namespace taffrail
