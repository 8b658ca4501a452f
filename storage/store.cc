#include "storage/store.h"

#include <fmt/core.h>

#include "base/check.h"
#include "storage/checkpointer.h"
#include "storage/log/parts.h"
#include "storage/log/tail_cache.h"
#include "storage/promises.h"
#include "storage/recovery/recovery.h"
#include "storage/segment/reclaimer.h"
#include "storage/wal/files.h"

namespace taffrail {
namespace {

Result<> mark_for_removal(Task& task, Disk& disk, const std::string& directory) {
  TRY(disk.open(task, directory + "/" + kRemovalMarker, OpenMode::kOpenOrCreate));
  return disk.sync_directory(task, directory);
}

}  // namespace

Result<> remove_log_directory(Task& task, Disk& disk, const std::string& directory) {
  std::vector<std::string> names = TRY(disk.list(task, directory));
  const bool is_marked = std::erase(names, kRemovalMarker) > 0;
  for (const std::string& name : names) TRY(disk.remove(task, directory + "/" + name));
  if (is_marked) {
    TRY(disk.sync_directory(task, directory));
    TRY(disk.remove(task, directory + "/" + kRemovalMarker));
  }
  return disk.remove_directory(task, directory);
}

Store::Store(Runtime& runtime, StoreOptions options)
    : runtime_(runtime),
      options_(std::move(options)),
      cache_(std::make_unique<TailCache>(options_.arena_bytes)) {}

Store::~Store() = default;

Result<std::unique_ptr<Store>> Store::open(Task& task, Runtime& runtime, StoreOptions options,
                                           std::move_only_function<void(const Error&)> on_failed) {
  options.wal_segments_kept = std::max(options.wal_segments_kept, 1u);
  auto store = std::unique_ptr<Store>(new Store(runtime, std::move(options)));
  store->failed_hook_ = std::move(on_failed);
  store->checkpointer_ = std::make_unique<Checkpointer>(*store, runtime);
  Recovery recovery(*store, store->options_, store->recovery_);
  if (const Result<> recovered = recovery.run(task); !recovered) {
    // The fibers of a half-open store end before it goes.
    if (store->wal_) store->wal_->close(task);
    if (store->promises_) store->promises_->close(task);
    return std::unexpected(recovered.error());
  }
  store->logs_lost_ = recovery.logs_lost();
  store->checkpointer_->start();
  store->reclaimer_ = std::make_unique<Reclaimer>(*store, runtime);
  store->reclaimer_->start();
  return store;
}

constexpr Duration kLateCompaction = 10_s;

Result<Mutex::Lock> Store::lock_compaction(Task& task) {
  const Instant asked = runtime().now();
  const auto waiting = compactions_waiting_since_.insert(asked);
  Result<Mutex::Lock> turn = compaction_.lock(task);
  compactions_waiting_since_.erase(waiting);
  if (turn) was_compaction_late_ = runtime().now() > asked + kLateCompaction;
  return turn;
}

bool Store::is_compaction_late() const {
  return was_compaction_late_ ||
         (!compactions_waiting_since_.empty() &&
          runtime_.now() > *compactions_waiting_since_.begin() + kLateCompaction);
}

void Store::allow_data_files() {
  if (data_.allowed() || options_.data_file_bytes == 0) return;
  data_.allow();
  for (Log* log : logs()) parts_of(*log).frames.queue_state();
}

void Store::create_writers(WalSequence next, uint64_t next_segment) {
  CHECK(!wal_, "a store has one write-ahead log");
  wal_ = std::make_unique<Wal>(runtime_, options_, static_cast<Wal::Listener&>(*this), next,
                               next_segment, &data_);
  promises_ = std::make_unique<Promises>(runtime_, options_, *wal_);
}

LogParts& Store::add_log(const PartitionKey& key) {
  CHECK(!logs_.contains(key), "a partition has one log");
  const auto slot = static_cast<uint32_t>(slots_.size());
  auto log = std::make_unique<LogParts>(*this, key, slot);
  slots_.push_back(log.get());
  cache_->attach(log->tail);
  return *logs_.emplace(key, std::move(log)).first->second;
}

Result<Log*> Store::create_log(const PartitionKey& key, Past past, int64_t joined) {
  if (logs_.contains(key)) return fail(Errc::kExists, fmt::format("log {}", key.text()));
  LogParts& parts = add_log(key);
  const bool in_doubt = past == Past::kPossible && (logs_lost_ || lacks_logs_);
  parts.promise.begin({{}, joined, in_doubt, {}, {}}, in_doubt, /*end_is_news=*/false);
  parts.frames.queue_creation();
  return &parts.log;
}

void Store::doubt_all() {
  for (const auto& [key, parts] : logs_) doubt(parts->log);
}

void Store::doubt(const Log& log) {
  LogParts& parts = parts_of(log);
  parts.promise.doubt_all();
  parts.frames.queue_state();
  parts.frames.record_promise();
}

Log* Store::find_log(const PartitionKey& key) {
  const auto found = logs_.find(key);
  return found == logs_.end() ? nullptr : &found->second->log;
}

std::vector<Log*> Store::logs() {
  std::vector<Log*> all;
  all.reserve(logs_.size());
  for (const auto& [key, parts] : logs_) all.push_back(&parts->log);
  return all;
}

Result<> Store::remove_log(Task& task, const PartitionKey& key) {
  // Held to the end: a new log of this name could otherwise lose its files to the old one's
  // removal.
  const auto lock = TRY(checkpointer_->lock_files(task));
  const auto found = logs_.find(key);
  if (found == logs_.end()) return fail(Errc::kNotFound, fmt::format("log {}", key.text()));
  LogParts& log = *found->second;
  const Result<> marked = mark_for_removal(task, runtime_.disk(), log.home.directory());
  // A short log has no directory. A full disk must not prevent the removal, and without the marker
  // a crash at worst leaves files in damaged/.
  if (!marked && marked.error().code != Errc::kNotFound && marked.error().code != Errc::kNoSpace)
    return marked;
  TRY(wal_->wait_durable(task, log.frames.queue_deletion()));
  log.tail.drop_through(log.outline.last().index);
  log.outline.forget_entries();
  // Some file systems keep a removed file under another name while it is open.
  log.segments.close();
  TRY(log.home.remove_directory(task));
  slots_[log.home.slot()] = nullptr;
  cache_->detach(log.home.slot());
  logs_.erase(key);
  return {};
}

void Store::report_hole(const PartitionKey& key) {
  if (hole_hook_) hole_hook_(key);
}

void Store::flush_committed(const Log& log) {
  checkpointer_->want_flush_through(parts_of(log).home.slot(), log.committed());
}

void Store::erase_dropped_by(Instant time) { checkpointer_->want_erasure(time); }

Result<> Store::checkpoint(Task& task) { return checkpointer_->checkpoint(task); }

void Store::close(Task& task) {
  reclaimer_->stop(task);
  checkpointer_->stop(task);
  std::vector<Log*> cached = logs();
  std::erase_if(cached, [](const Log* log) { return !log->promise().caching(); });
  for (Log* log : cached) log->set_caching(false);
  wal_->close(task);
  promises_->close(task);
  // The disk is full or has failed. The flag is still on it, so the next start doubts the log.
  for (const Log* log : cached)
    if (log->durable_index() < log->last_index())
      runtime().log().error("storage",
                            "{}: the broker stops although the end of this log could not be "
                            "synced. Records that it acknowledged with write.caching are lost "
                            "unless another replica has them",
                            log->name());
}

// --- Callbacks from the write-ahead log. ---

void Store::on_placed(const WalFrame& frame, WalPosition at) {
  LogParts* log = frame.slot < slots_.size() ? slots_[frame.slot] : nullptr;
  if (log == nullptr || log->home.key() != frame.key) return;
  log->frames.on_placed(frame, at);
  log->tail.on_placed(frame, at);
}

void Store::on_synced() { promises_->on_synced(); }

void Store::on_durable(WalSequence sequence) {
  cache_->evict();
  // References wait for a bulk write only while more of them arrive.
  if (wal_->is_idle())
    for (const LogParts* log : slots_)
      if (log != nullptr && log->tail.fills_chunk(options_.chunk_bytes)) flush_committed(log->log);
  if (checkpointer_->wants_unlink() || checkpointer_->holds_too_many() ||
      checkpointer_->is_start_long() || wal_->files().discarded() > 0)
    checkpointer_->poke();
  if (durable_hook_) durable_hook_(sequence);
}

// A term or a vote may be in a group, so it never waits for long.
Wal::Listener::Pace Store::pace() const {
  if (!checkpointer_->is_running()) return {};
  // Throttle, so that the write-ahead backlog cannot fill the disk. Allow one extra segment for a
  // release in progress.
  constexpr Duration kWaitWhileLong = 200_ms;
  if (wal_->files().held().size() > checkpointer_->segments_max() + 1)
    return {kWaitWhileLong, options_.wal_segment_bytes / 8};
  constexpr Duration kWaitForFlush = 20_ms;
  // A start verifies all that went to data files since the last checkpoint.
  if (checkpointer_->is_far_behind()) return {kWaitForFlush};
  // Entries evicted before they reach a segment must be read back for the flush.
  return cache_->awaits_flush() ? Pace{kWaitForFlush} : Pace{};
}

ByteCount Store::unflushed_bytes() const {
  ByteCount all = 0;
  for (const LogParts* log : slots_)
    if (log != nullptr) all += log->tail.rewrite_bytes();
  return all;
}

bool Store::releases_soon() const {
  return checkpointer_->is_running() && checkpointer_->holds_too_many();
}

void Store::on_failed(const Error& error) {
  runtime_.log().error("storage", "{} has failed: {}", options_.directory, error.text());
  if (failed_hook_) {
    failed_hook_(error);
  } else {
    runtime_.stop_node_for(Cause::kStorageFailed, fmt::format("storage of {} has failed: {}",
                                                              options_.directory, error.text()));
  }
}

}  // namespace taffrail
