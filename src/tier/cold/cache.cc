#include "tier/cold/cache.h"

#include <fmt/core.h>

#include <algorithm>

#include "partition/tier/cold.h"
#include "record/batch.h"

namespace taffrail::tier {
namespace {

const NoteKind kNoteLoadBlock("tier.load");

constexpr size_t kBlockLoadersMax = 32;
/// A request may name one partition with any number of offsets.
constexpr size_t kUnlocatedBlocksMax = 16;
constexpr int kBlocksAhead = 16;
constexpr Duration kBlockLoadTime = 10_s;
constexpr Duration kBlockRetry = 500_ms;
/// A block waits so long for its reader before another reader may take its memory.
constexpr Duration kBlockTurn = 1_s;
/// After this time without a use, reading ahead may take it too.
constexpr Duration kBlockAbandoned = 5_s;
constexpr Duration kBlockLife = 30_s;
/// A partition that stops waits for its readers, and does not tell them.
constexpr Duration kBlockPoll = 100_ms;

Offset end_of_cold_batch(const Slice& batch) { return BatchView::of(batch)->next_offset(); }

}  // namespace

std::optional<BlockCache::Key> BlockCache::key_of(const ColdTable& table, Offset offset) {
  if (!table.state) return std::nullopt;
  const auto row = std::ranges::upper_bound(table.state->rows, offset, {}, &TierRow::end);
  if (row == table.state->rows.end() || row->base > offset) return std::nullopt;
  return Key{table.key, false, row->object.random, offset};
}

BlockCache::Piece* BlockCache::find(const Key& key) {
  auto found = pieces_.lower_bound({key.partition, true, key.row, key.last});
  if (found == pieces_.end() || found->first.partition != key.partition ||
      found->first.row != key.row || found->second.base > key.last)
    found = pieces_.find(key);
  if (found == pieces_.end()) return nullptr;
  found->second.used_at = runtime_.now();
  return &found->second;
}

void BlockCache::shelve(Piece& piece, Shelf* shelf, ByteCount size_bytes) {
  if (Shelf* old = std::exchange(piece.shelf, shelf)) {
    old->pieces.erase(piece.place);
    old->bytes -= piece.size_bytes;
    changed_.notify_all();
  }
  if (shelf == nullptr) return;
  piece.place = shelf->pieces.insert(shelf->pieces.end(), &piece);
  piece.shelved_at = runtime_.now();
  piece.size_bytes = size_bytes;
  shelf->bytes += size_bytes;
}

void BlockCache::remove(Piece& piece) {
  shelve(piece, nullptr, 0);
  pieces_.erase(pieces_.find(piece.key));
}

void BlockCache::expire() {
  for (auto it = pieces_.begin(); it != pieces_.end();) {
    Piece& piece = (it++)->second;
    const Duration unused = runtime_.now() - std::max(piece.used_at, piece.shelved_at);
    if (piece.shelf == &unread_ && unused >= kBlockAbandoned)
      shelve(piece, &read_, piece.size_bytes);
    else if (piece.shelf != &loading_ && unused >= kBlockLife)
      remove(piece);
  }
}

void BlockCache::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

ColdReads::Load BlockCache::ask(Partition& partition, Offset from) {
  using enum ColdReads::Load;
  const std::optional<Key> key = key_of(cold_table_of(partition), from);
  if (!key || scope_.cancelled()) return kFailed;
  Piece* piece = find(*key);
  if (piece == nullptr) {
    size_t unlocated = 0;
    const auto end = pieces_.lower_bound({key->partition, true});
    for (auto it = pieces_.lower_bound({key->partition, false}); it != end; ++it)
      if (it->second.shelf == &loading_ && it->second.is_awaited) ++unlocated;
    if (unlocated >= kUnlocatedBlocksMax) return kPending;
    piece = &begin_load(*key);
  }
  if (!piece->batches.empty()) return kReady;
  if (const Duration age = runtime_.now() - piece->shelved_at;
      piece->shelf == &failed_ && age >= kBlockRetry) {
    // An old failure says nothing about the bucket any more.
    piece->has_failed = age < kBlockAbandoned;
    begin_load(piece->key);
  }
  piece->is_awaited = true;
  return piece->has_failed ? kFailed : kPending;
}

Faulty<ColdReads::Batches> BlockCache::read(Task& task, Partition& partition, Offset from,
                                            ByteCount max, Instant deadline) {
  for (;;) {
    if (const Offset start = partition.view().log_start; from < start)
      return std::unexpected(Fault{PartitionFault::kOutOfRange,
                                   fmt::format("the log now starts at offset {}", start.value)});
    const ColdTable table = cold_table_of(partition);
    const ColdReads::Load load = ask(partition, from);
    if (load == ColdReads::Load::kReady) return take(table, from, max);
    const std::optional<Fault> role = partition.check_leader(-1);
    if (load == ColdReads::Load::kFailed || task.cancelled() ||
        (role && role->what == PartitionFault::kDeleted))
      return std::unexpected(bucket_fault());
    if (runtime_.now() >= deadline)
      return std::unexpected(Fault{PartitionFault::kTimedOut, "the bucket has not answered yet"});
    (void)changed_.wait(task, std::min(deadline, runtime_.now() + kBlockPoll));
  }
}

// The block that holds `from` is loaded.
ColdReads::Batches BlockCache::take(const ColdTable& table, Offset from, ByteCount max) {
  ColdReads::Batches out;
  Piece* piece = find(*key_of(table, from));
  // A reader that reaches a second block will probably go on.
  const int ahead = max <= 1 ? 0 : (piece->was_ahead ? kBlocksAhead : 2);
  for (ByteCount bytes = 0; piece != nullptr && !piece->batches.empty();) {
    const auto first = std::ranges::upper_bound(piece->batches, from, {}, end_of_cold_batch);
    const ByteCount before = bytes;
    auto last = first;
    while (last != piece->batches.end() && (bytes == 0 || bytes + last->size() <= max))
      bytes += (last++)->size();
    if (last == first) break;
    // A response is charged for its size, and not for the block that it would keep alive.
    const bool copies = (bytes - before) * 4 < first->pinned_size();
    for (auto it = first; it != last; ++it) out.batches.push_back(copies ? Slice(it->view()) : *it);
    const Offset end = end_of_cold_batch(out.batches.back());
    for (const AbortedTransaction& one : piece->aborted.within(from, end))
      if (before == 0 || one.first >= from) out.aborted.push_back(one);
    from = end;
    const bool is_finished = last == piece->batches.end();
    if (is_finished || piece->shelf == &read_) shelve(*piece, &read_, piece->size_bytes);
    if (!is_finished || from >= piece->object.end) break;
    piece = find({table.key, false, piece->key.row, from});
  }
  read_ahead(table.key, from, ahead);
  return out;
}

// It begins one load, which calls it again as soon as the end of its block is known.
void BlockCache::read_ahead(const PartitionKey& of, Offset from, int blocks) {
  const Partition* partition = broker_.find_partition(of);
  if (partition == nullptr || scope_.cancelled()) return;
  const ColdTable table = cold_table_of(*partition);
  for (; blocks > 0 && from < partition->tiering().local_start(); --blocks) {
    const std::optional<Key> key = key_of(table, from);
    if (!key) return;
    Piece* piece = find(*key);
    if (piece == nullptr) {
      if (loading_.pieces.size() >= kBlockLoadersMax * 3 / 4) return;
      piece = &begin_load(*key);
    }
    piece->was_ahead = true;
    piece->ahead = blocks - 1;
    if (!piece->key.is_located || piece->has_failed) return;
    from = piece->key.last + 1;
  }
}

BlockCache::Piece& BlockCache::begin_load(const Key& key) {
  Piece& piece = pieces_.try_emplace(key, Piece{key, key.last}).first->second;
  piece.used_at = runtime_.now();
  shelve(piece, &loading_, 0);
  queue_.push_back(&piece);
  if (loaders_ < kBlockLoadersMax) {
    ++loaders_;
    runtime_.spawn(scope_, "tier/load", [this](Task& task) { run_loader(task); });
  }
  return piece;
}

void BlockCache::run_loader(Task& task) {
  const Background background(task);
  while (!queue_.empty() && !task.cancelled()) {
    Piece& piece = *queue_.front();
    queue_.pop_front();
    const Result<bool> loaded = load(task, piece);
    if (Partition* partition = broker_.find_partition(piece.key.partition);
        partition != nullptr && piece.is_awaited)
      partition->tiering().wake_readers();
    piece.has_failed = !loaded;
    if (!loaded) {
      piece.aborted = {};
      shelve(piece, &failed_, 0);
    } else if (*loaded) {
      shelve(piece, &unread_, piece.size_bytes + piece.batches.capacity() * sizeof(Slice));
    } else {
      remove(piece);
    }
  }
  --loaders_;
}

// Returns false if the piece is not needed. Its readers then ask again.
Result<bool> BlockCache::load(Task& task, Piece& piece) {
  const Partition* partition = broker_.find_partition(piece.key.partition);
  if (partition == nullptr || runtime_.now() - piece.used_at >= kBlockLife) return false;
  const ColdTable table = cold_table_of(*partition);
  const std::optional<Key> current = key_of(table, piece.key.last);
  if (!current || current->row != piece.key.row) return false;
  const Block block = TRY(locate(task, table, piece));
  if (const Key located{table.key, true, piece.key.row, block.end - 1}; piece.key != located) {
    if (pieces_.contains(located)) return false;
    auto node = pieces_.extract(piece.key);
    node.key() = located;
    pieces_.insert(std::move(node));
    piece.key = located;
    piece.base = block.base;
  }
  if (!TRY(admit(task, piece, block.size_bytes))) return false;
  read_ahead(table.key, block.end, piece.ahead);
  runtime_.note(kNoteLoadBlock, [&](Note& note) {
    note.says("loads offsets {}..{} of {} from the bucket", block.base.value, block.end.value - 1,
              table.key.text())
        .about(subject::offsets(table.key.text(), block.base.value, block.end.value - 1));
  });
  piece.batches =
      TRY(objects_.block(task, table, piece.object, block, runtime_.now() + kBlockLoadTime));
  return true;
}

// The piece gets all that it needs of the footer, so that it can be read without one.
Result<Block> BlockCache::locate(Task& task, const ColdTable& table, Piece& piece) {
  const Offset offset = piece.key.last;
  const FooterSource footers = objects_.footers(task, table, runtime_.now() + kBlockLoadTime);
  const TierRow row = TRY(find_row(table.state->rows, offset, footers));
  const std::shared_ptr<const Footer> footer = TRY(footers(row.object));
  const auto block = std::ranges::upper_bound(footer->blocks, offset, {}, &Block::end);
  if (block == footer->blocks.end() || block->base > offset)
    return fail(Errc::kCorrupt, "an object lacks an offset of its row");
  piece.object = row.object;
  for (const AbortedRange& range : footer->aborted.all())
    if (range.first < block->end && range.marker >= block->base) piece.aborted.add(range);
  return *block;
}

// A block that exceeds the whole memory is admitted alone.
Result<bool> BlockCache::admit(Task& task, Piece& piece, ByteCount block_bytes) {
  const ByteCount size_bytes = block_bytes + 1_KiB + piece.aborted.size() * sizeof(AbortedRange);
  if (!piece.is_awaited &&
      (admitting_.is_held() || loading_.bytes + unread_.bytes + size_bytes > bytes_max() / 4 * 3))
    return false;
  const Mutex::Lock turn = TRY(admitting_.lock(task));
  for (Duration pause; (pause = throttle_.charge(runtime_.now(), rate_, 0)) > Duration{};)
    TRY(runtime_.sleep_for(task, pause));
  while (used_bytes() > 0 && used_bytes() + size_bytes > bytes_max()) {
    const Instant due =
        unread_.pieces.empty() ? Instant::never() : unread_.pieces.front()->shelved_at + kBlockTurn;
    if (!read_.pieces.empty())
      remove(*read_.pieces.front());
    else if (due <= runtime_.now())
      remove(*unread_.pieces.front());
    else if (!changed_.wait(task, due) && task.cancelled())
      return fail(Errc::kCancelled);
  }
  throttle_.charge(runtime_.now(), rate_, static_cast<uint32_t>(block_bytes));
  shelve(piece, &loading_, size_bytes);
  return true;
}

}  // namespace taffrail::tier
