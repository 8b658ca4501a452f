#include "storage/store.h"

#include <fmt/core.h>

#include "base/check.h"
#include "base/plant.h"
#include "storage/checkpointer.h"
#include "storage/promises.h"
#include "storage/reclaimer.h"
#include "storage/recovery.h"
#include "storage/wal_format.h"

namespace taffrail {

namespace {
// What an entry costs in memory besides its payload.
constexpr ByteCount kTailOverhead = 128;
}  // namespace

Store::Store(Runtime& runtime, StoreOptions options)
    : runtime_(runtime), options_(std::move(options)) {}

Store::~Store() = default;

Result<std::unique_ptr<Store>> Store::open(Task& task, Runtime& runtime, StoreOptions options,
                                           std::move_only_function<void(const Error&)> on_failed) {
  options.wal_segments_kept = std::max(options.wal_segments_kept, 1u);
  auto store = std::unique_ptr<Store>(new Store(runtime, std::move(options)));
  store->failed_hook_ = std::move(on_failed);
  store->checkpointer_ = std::make_unique<Checkpointer>(*store, runtime);
  Recovery recovery(*store, runtime);
  if (const Result<> recovered = recovery.run(task); !recovered) {
    // The fibers of a half-open store end before it goes.
    if (store->wal_) store->wal_->close(task);
    if (store->promises_) store->promises_->close(task);
    return std::unexpected(recovered.error());
  }
  store->checkpointer_->start();
  store->reclaimer_ = std::make_unique<Reclaimer>(*store, runtime);
  store->reclaimer_->start();
  return store;
}

void Store::allow_data_files() {
  if (data_.allowed() || options_.data_file_bytes == 0) return;
  data_.allow();
  for (Log* log : logs()) log->push_state(false);
}

Log& Store::add_log(const PartitionKey& key) {
  CHECK(!logs_.contains(key), "a partition has one log");
  const auto slot = static_cast<uint32_t>(slots_.size());
  auto log = std::make_unique<Log>(*this, key, slot);
  slots_.push_back(log.get());
  return *logs_.emplace(key, std::move(log)).first->second;
}

Result<Log*> Store::create_log(const PartitionKey& key, Past past, int64_t joined) {
  if (logs_.contains(key)) return fail(Errc::kExists, fmt::format("log {}", key.text()));
  Log& log = add_log(key);
  log.possibly_longer_ = log.hard_state_doubtful_ = past == Past::kPossible && logs_lost_;
  log.joined_ = joined;
  log.born_ = log.push_state(true);
  log.record_promise();
  return &log;
}

Log* Store::find_log(const PartitionKey& key) {
  const auto found = logs_.find(key);
  return found == logs_.end() ? nullptr : found->second.get();
}

std::vector<Log*> Store::logs() {
  std::vector<Log*> all;
  all.reserve(logs_.size());
  for (const auto& [key, log] : logs_) all.push_back(log.get());
  return all;
}

Result<> Store::remove_log(Task& task, const PartitionKey& key) {
  // Held to the end: a new log of this name could otherwise lose its files to the old one's
  // removal.
  const auto lock = TRY(checkpointer_->lock_files(task));
  const auto found = logs_.find(key);
  if (found == logs_.end()) return fail(Errc::kNotFound, fmt::format("log {}", key.text()));
  const WalSequence gone = wal_->append(WalFrame::deletion(key));
  found->second->removed_ = true;
  promises_->record({key, std::nullopt});
  TRY(wal_->wait_durable(task, gone));
  Log& log = *found->second;
  log.reset_memory();
  // Close before removing: some file systems keep an open file under another name, which keeps its
  // directory.
  log.segments_.clear();
  log.patches_.clear();
  log.compacted_.reset();
  log.replaced_.clear();
  TRY(log.remove_files(task));
  slots_[log.slot_] = nullptr;
  logs_.erase(key);
  return {};
}

void Store::erase_dropped_by(Instant time) { checkpointer_->want_erasure(time); }

Result<> Store::checkpoint(Task& task) { return checkpointer_->checkpoint(task); }

void Store::close(Task& task) {
  reclaimer_->stop(task);
  checkpointer_->stop(task);
  wal_->close(task);
  promises_->close(task);
}

// --- Callbacks from the write-ahead log. ---

void Store::on_placed(const WalFrame& frame, WalPosition at) {
  Log* log = frame.slot < slots_.size() ? slots_[frame.slot] : nullptr;
  if (log == nullptr || log->key_ != frame.key) return;
  if (frame.kind == FrameKind::kHardState && frame.sequence == log->hard_sequence_)
    log->hard_at_ = at;
  if (frame.kind == FrameKind::kState) {
    log->state_at_ = at;
  }
  if (frame.kind != FrameKind::kEntry && frame.kind != FrameKind::kPlacedEntry) return;
  const LogIndex index = frame.meta.index;
  Log::Tail* t = log->tail_at(index);
  // The entry may have been truncated and replaced meanwhile.
  const bool gone = t == nullptr || t->sequence != frame.original;
  if (frame.kind == FrameKind::kPlacedEntry && frame.sequence == frame.original) {
    const DataPlace place = PlacedBatch::decode(frame.payload)->place;
    if (gone || index <= log->flushed_.last.index) {
      data_.release_after_checkpoint(place.file);
    } else {
      CHECK(log->placed_.empty() || log->placed_.back().index < index, "places ascend by entry");
      log->placed_.push_back({index, place});
    }
  }
  if (gone) return;
  if (index <= log->committed_ && log->committed_unflushed_bytes_ >= options_.chunk_bytes)
    want_flush(*log);
  t->at = at;
  t->copied = frame.sequence != frame.original;
}

void Store::on_synced() { promises_->on_synced(); }

void Store::on_durable(WalSequence sequence) {
  evict();
  if (checkpointer_->wants_unlink() || wal_->segments_held() > options_.wal_segments_kept ||
      checkpointer_->is_start_long() || wal_->discarded_segments() > 0)
    checkpointer_->poke();
  if (durable_hook_) durable_hook_(sequence);
}

// A term or a vote may be in a group, so it never waits for long.
Wal::Listener::Pace Store::pace() const {
  const bool bug_s81 = PLANT("S81 the write-ahead log does not wait for lagging segments");
  if (!checkpointer_->is_running() || bug_s81) return {};
  // Throttle, so that the write-ahead backlog cannot fill the disk. Allow one extra segment for a
  // release in progress.
  constexpr Duration kOfALongLog = 200_ms;
  const bool bug_s87 = PLANT("S87 an overlong write-ahead log keeps its normal pace");
  if (wal_->segments_held() > checkpointer_->segments_max() + 1)
    return {kOfALongLog, bug_s87 ? UINT64_MAX : options_.wal_segment_bytes / 8};
  constexpr Duration kOfALateFlush = 20_ms;
  // A start verifies all that went to data files since the last checkpoint.
  if (checkpointer_->is_far_behind()) return {kOfALateFlush};
  // Entries evicted before they reach a segment must be read back for the flush.
  if (cached_.empty() || cached_bytes_ < options_.arena_bytes / 8 * 7) return {};
  const Cached& next = cached_.front();
  const Log* log = slots_[next.slot];
  const bool waits = log != nullptr && next.index > log->flushed_.last.index &&
                     next.index <= log->committed_ && log->data_place(next.index).file == 0;
  return waits && log->committed_unflushed_bytes_ >= options_.chunk_bytes ? Pace{kOfALateFlush}
                                                                          : Pace{};
}

ByteCount Store::unflushed_bytes() const {
  constexpr ByteCount kOfAState = 512;
  ByteCount all = 0;
  for (const Log* log : slots_) {
    if (log == nullptr) continue;
    const LogIndex flushed = std::max(log->flushed_.last, log->prefix_).index;
    const auto entries = static_cast<ByteCount>(log->last_.index.value - flushed.value);
    all += kOfAState + entries * kWalFrameHeaderSize + log->uncommitted_bytes_ +
           log->committed_unflushed_bytes_;
    for (const Log::Placed& placed : log->placed_) all = all + kPlaceSize + 4 - placed.place.size;
  }
  return all;
}

void Store::on_failed(const Error& error) {
  runtime_.log().error("storage", "{} has failed: {}", options_.directory, error.text());
  if (failed_hook_) {
    failed_hook_(error);
  } else {
    runtime_.stop_node(
        fmt::format("storage of {} has failed: {}", options_.directory, error.text()));
  }
}

// --- The arena. ---

void Store::cache(const Log& log, LogIndex index, WalSequence sequence, ByteCount size) {
  cached_bytes_ += size + kTailOverhead;
  ++cached_live_;
  cached_.push_back({log.slot_, index, sequence});
}

void Store::uncache(ByteCount size) {
  CHECK(cached_live_ > 0 && cached_bytes_ >= size + kTailOverhead, "every cached entry is counted");
  cached_bytes_ -= size + kTailOverhead;
  --cached_live_;
}

void Store::evict() {
  const auto live = [this](const Cached& c) -> Log::Tail* {
    Log* log = slots_[c.slot];
    Log::Tail* t = log == nullptr ? nullptr : log->tail_at(c.index);
    return t != nullptr && t->sequence == c.sequence && t->in_memory ? t : nullptr;
  };
  while (!cached_.empty() && cached_bytes_ > options_.arena_bytes) {
    const Cached oldest = cached_.front();
    if (Log::Tail* t = live(oldest)) {
      if (t->at.segment == 0) break;  // Not written yet: nowhere else to read it.
      t->in_memory = false;
      t->payload = Slice();
      uncache(t->size);
      slots_[oldest.slot]->drop_flushed_front();
    }
    cached_.pop_front();
  }
  // Drop stale items before they outgrow the live ones.
  if (cached_.size() > 2 * cached_live_ + 1024)
    std::erase_if(cached_, [&](const Cached& c) { return !live(c); });
}

void Store::want_flush(const Log& log) { checkpointer_->want_flush(log.slot_); }
void Store::want_unlink(const Log& log) { checkpointer_->want_unlink(log.slot_); }

}  // namespace taffrail
