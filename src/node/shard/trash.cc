#include "node/shard/trash.h"

#include <algorithm>
#include <cstdlib>

#include "consensus/driver/intact.h"
#include "consensus/raft/configuration.h"
#include "controller/configs/topic_limits.h"
#include "node/balance/balancer_status.h"
#include "node/shard/log_members.h"
#include "node/shard/trash_order.h"
#include "storage/checkpointer.h"
#include "storage/compaction/compacted_file.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteRemove("node.remove_replica");
const NoteKind kNoteKeepClosed("node.keep_closed");
const NoteKind kNoteLeaveTrash("node.leave_trash");

constexpr size_t kTrashLogsMax = 10'000;
constexpr ByteCount kTrashReadBytes = 1_MiB;
constexpr Duration kUndeleteHold = 5_min;
constexpr Duration kListedWithin = 2_min;
constexpr const char* kStraysFinding = "stray logs";

std::string_view why_closed(Fate fate) {
  if (fate == Fate::kStray) return "the metadata neither assigns it nor records its removal";
  return fate == Fate::kDeleted ? "its topic was deleted" : "it has moved to other brokers";
}

// Where to go on after a failed read: after that batch, or after its chunk if the header is lost.
Result<Offset> end_of_damage(Task& task, Log& log, Offset from) {
  if (const auto file = log.compacted(); file && from < log.prefix_offset()) {
    const IntactRun run = TRY(read_intact_run(task, *file, from));
    return run.first > from ? run.first : run.end;
  }
  Offset next = from + 1;
  LogIndex low = log.first_needed(from);
  LogIndex high = low;
  log.for_pieces([&](const LogPiece& piece) {
    if (piece.base_offset <= from) {
      next = std::max(next, piece.next_offset);
      high = piece.next_index;
    }
    return piece.next_offset <= from;
  });
  while (low < high) {
    const LogIndex middle = low + (high - low) / 2;
    const Result<EntryMeta> meta = log.read_meta(task, middle);
    if (!meta) break;
    if (meta->next_offset() <= from) {
      low = middle + 1;
    } else {
      next = meta->next_offset();
      high = middle;
    }
  }
  return next;
}

}  // namespace

bool ShardTrash::has_store() const {
  return shard_.store() != nullptr && shard_.directory_failure().empty();
}

LogFate ShardTrash::fate_of_log(const Log& log) const {
  const Configuration members = newest_members(log).value_or(Configuration{});
  return fate_of(shard_.controller().image(), {log.key(), self_, log.promise().joined(),
                                               members.is_member(self_) ? members.revision : 0,
                                               members.revision, log.last().term});
}

std::optional<ShardTrash::Item> ShardTrash::judge(const PartitionKey& key) const {
  const Log* log = has_store() ? shard_.store()->find_log(key) : nullptr;
  if (log == nullptr || shard_.find_partition(key) != nullptr || is_removing(key))
    return std::nullopt;
  const ClusterImage& image = shard_.controller().image();
  const LogFate found = fate_of_log(*log);
  if (found.fate == Fate::kAssigned) return std::nullopt;
  // Until the registration, the image may be older than the log. Only a deletion is final, and a
  // broker with a full disk may need its space in order to register.
  if (!is_registered_ && found.fate != Fate::kDeleted) return std::nullopt;
  Item item;
  item.fate = found.fate;
  item.since = found.since;
  item.size_bytes = log->payload_bytes();
  item.is_empty = log->next_offset() <= log->start_offset();
  const ConfigMap* configs = nullptr;
  if (found.topic != nullptr) {
    item.name = found.topic->name;
    item.number = found.topic->number;
    item.must_erase = found.topic->is_purged;
    configs = &found.topic->configs;
  } else if (const TopicRecord* topic = image.find_topic(key.topic)) {
    item.name = topic->name;
    configs = &topic->configs;
  }
  if (!item.is_trash() || configs == nullptr) return item;
  const std::optional<int64_t> kept_ms = trash_retention_ms(*configs, broker_configs_);
  item.must_erase = item.must_erase || !kept_ms;
  if (kept_ms && item.since) {
    const int64_t since_ms = std::max<int64_t>(item.since->ms, 0);
    item.until = WallTime{since_ms + std::min(*kept_ms, INT64_MAX - since_ms)};
  }
  return item;
}

void ShardTrash::review(const std::optional<std::set<TopicId>>& changed, bool is_registered) {
  const bool all = std::exchange(is_registered_, is_registered) != is_registered || !changed;
  if (!all && changed->empty()) return;
  for (Log* log : shard_.store()->logs()) {
    const PartitionKey key = log->key();
    if (!all && !changed->contains(key.topic)) continue;
    const std::optional<Item> item = judge(key);
    if (item && items_.insert_or_assign(key, *item).second) admit(*log, *item);
    if (!item && items_.erase(key) > 0)
      shard_.runtime().note(kNoteLeaveTrash, [&](Note& note) {
        note.says("uses its closed log of {} again", key.text()).about(subject::log(key.text()));
      });
  }
  report_strays();
  limits_due_ = true;
  if (!items_.empty()) reviewed_.notify_all();
}

void ShardTrash::admit(Log& log, const Item& item) {
  if (item.is_trash() && !item.until) return;
  Runtime& runtime = shard_.runtime();
  runtime.note(kNoteKeepClosed, [&](Note& note) {
    note.says("keeps its log of {} closed, because {}", log.key().text(), why_closed(item.fate))
        .about(subject::log(log.key().text()));
  });
  const std::string name = partition_name_in(shard_.controller().image(), log.key());
  if (item.is_trash())
    runtime.log().info("node", "{}: this broker's replica is in the trash, because {}", name,
                       why_closed(item.fate));
  else
    runtime.log().error("node", "{}: this log is kept but not served, because {}", name,
                        why_closed(item.fate));
  // A crash would otherwise put the log in doubt.
  log.set_caching(false);
  // After a restart, only the entries in synced segments count as committed.
  Store& store = log.store();
  if (item.size_bytes < store.options().quiet_bytes) return;
  store.flush_committed(log);
  sync_at_ = std::min(sync_at_, runtime.now() + 200_ms);
}

void ShardTrash::report_strays() {
  if (strays().empty()) {
    shard_.notices().erase(kStraysFinding);
    return;
  }
  shard_.notices()[kStraysFinding] = {
      "the metadata neither assigns these logs nor records their removal, so they are kept but not "
      "served, and a new replica of the same partition on this broker waits until they are purged. "
      "`taffrail trash ls` lists them, `taffrail topic undelete NAME --id ID --partial` copies "
      "their records into a new topic, and `taffrail trash purge ID --yes` deletes them"};
}

ByteCount ShardTrash::size_bytes() const {
  ByteCount all = 0;
  for (const auto& [key, item] : items_)
    if (item.is_trash()) all += item.size_bytes;
  return all;
}

std::vector<PartitionKey> ShardTrash::strays() const {
  std::vector<PartitionKey> keys;
  for (const auto& [key, item] : items_)
    if (!item.is_trash()) keys.push_back(key);
  return keys;
}

int64_t ShardTrash::retention_ms(const TopicId& deleted) const {
  const DeletedTopic* topic = shard_.controller().image().removals().find(deleted);
  if (topic == nullptr || topic->is_purged) return 0;
  return trash_retention_ms(topic->configs, broker_configs_).value_or(0);
}

// --- The gate. ---

Result<bool> ShardTrash::remove_if(Task& task, const PartitionKey& key, const Condition& condition,
                                   std::string_view why) {
  const Mutex::Lock lock = TRY(using_.lock(task));
  // Nothing waits between this verdict and the entry in removing_, so the log stays closed.
  const std::optional<Item> item = judge(key);
  if (!item || !condition(*item)) {
    item ? void(items_[key] = *item) : void(items_.erase(key));
    report_strays();
    return false;
  }
  Runtime& runtime = shard_.runtime();
  runtime.log().info("node", "{}: deleting this broker's replica, because {} and {}",
                     partition_name_in(shard_.controller().image(), key), why_closed(item->fate),
                     why);
  runtime.note(kNoteRemove, [&](Note& note) {
    note.says("deletes its log of {} {} its registration, because {} and {}", key.text(),
              is_registered_ ? "after" : "before", why_closed(item->fate), why)
        .about(subject::log(key.text()))
        .about(subject::entries(key.text(), INT64_MIN, INT64_MAX));
  });
  items_.erase(key);
  removing_.insert(key);
  if (!item->is_trash()) report_strays();
  TRY(finish_removal(task, key));
  freed_.emplace_back(runtime.now() + shard_.store()->options().spare_kept * 2, item->size_bytes);
  if (item->must_erase) shard_.store()->erase_dropped_by(runtime.now() + 1_s);
  return true;
}

bool ShardTrash::is_from_trash(const Log& log) const {
  const ClusterImage& image = shard_.controller().image();
  const PartitionRecord* record = image.find_partition(log.key());
  const Departure* left = image.removals().find(log.key(), self_.node);
  const std::optional<Configuration> members = newest_members(log);
  if (!is_registered_ || record == nullptr || left == nullptr || !members) return false;
  const int64_t returned = record->joined_at(self_);
  return record->moving() && left->joined >= log.promise().joined() && left->revision < returned &&
         members->revision < returned &&
         (!members->is_member(self_) || members->revision <= left->revision);
}

// The trash could have deleted the log before its return, and the replica has not voted since.
Result<> ShardTrash::discard_returned(Task& task, const PartitionKey& key) {
  const Mutex::Lock lock = TRY(using_.lock(task));
  const Log* log = has_store() ? shard_.store()->find_log(key) : nullptr;
  if (log == nullptr || shard_.find_partition(key) != nullptr || !is_from_trash(*log)) {
    reopen_(key.topic);
    return {};
  }
  shard_.runtime().log().warn(
      "node",
      "{}: deleting the log that has returned from the trash, because it contradicts the other "
      "replicas; the move copies the partition again",
      log->name());
  shard_.runtime().note(kNoteRemove, [&](Note& note) {
    note.says("deletes its log of {}, which has returned with another history", key.text())
        .about(subject::log(key.text()))
        .about(subject::entries(key.text(), INT64_MIN, INT64_MAX));
  });
  items_.erase(key);
  removing_.insert(key);
  return finish_removal(task, key);
}

// After an error the log may be half deleted. It stays in removing_, and run() tries again.
Result<> ShardTrash::finish_removal(Task& task, PartitionKey key) {
  const Result<> removed = shard_.store()->remove_log(task, key);
  if (!removed) reviewed_.notify_all();
  TRY(removed);
  removing_.erase(key);
  if (fate_of(shard_.controller().image(), {key, self_}).fate == Fate::kAssigned)
    reopen_(key.topic);
  return {};
}

// --- The exits of the trash. ---

std::vector<std::pair<PartitionKey, ShardTrash::Item>> ShardTrash::select(
    const Condition& condition) const {
  std::vector<std::pair<PartitionKey, Item>> chosen;
  for (const auto& [key, item] : items_)
    if (item.is_trash() && condition(item)) chosen.emplace_back(key, item);
  return chosen;
}

Result<> ShardTrash::remove_all(Task& task, const Condition& condition, std::string_view why) {
  const Condition still = [&](const Item& item) { return item.is_trash() && condition(item); };
  for (const auto& [key, item] : select(condition)) TRY(remove_if(task, key, still, why));
  return {};
}

// Expiry has a fiber of its own, because a full disk cannot wait for a clearance.
void ShardTrash::run(Task& task) {
  started_at_ = shard_.runtime().now();
  shard_.run("node/trash-expiry", [this](Task& t) { repeat(t, 1_s, &ShardTrash::expire); });
  repeat(task, 250_ms, &ShardTrash::keep_limits);
}

void ShardTrash::repeat(Task& task, Duration pause, Result<> (ShardTrash::*round)(Task&)) {
  Runtime& runtime = shard_.runtime();
  while (!task.cancelled() && has_store()) {
    if (items_.empty() && removing_.empty()) {
      (void)reviewed_.wait(task);
    } else if (const Result<> done = (this->*round)(task); done) {
      (void)reviewed_.wait(task, runtime.now() + pause);
    } else if (!task.cancelled()) {
      runtime.log().error("node", "cannot delete a log in the trash: {}; retrying",
                          done.error().text());
      limits_due_ = true;
      (void)runtime.sleep_for(task, 1_s);
    }
  }
}

Result<> ShardTrash::keep_limits(Task& task) {
  if (!removing_.empty()) {
    const Mutex::Lock lock = TRY(using_.lock(task));
    while (!removing_.empty()) TRY(finish_removal(task, *removing_.begin()));
  }
  const Instant now = shard_.runtime().now();
  while (!freed_.empty() && freed_.front().first <= now) freed_.pop_front();
  find_sources();
  TRY(make_space(task));
  // An older image may have configs that were changed since.
  if (!is_registered_ || !std::exchange(limits_due_, false)) return {};
  TRY(remove_all(task, [](const Item& item) { return !item.until; }, "it bypasses the trash"));
  const auto is_displaced = [this](const Item& item) {
    return item.number > 0 && !shard_.controller().image().removals().is_recent(item.number);
  };
  TRY(remove_all(task, is_displaced, "too many topics were deleted after it"));
  const auto count = static_cast<size_t>(
      std::ranges::count_if(items_, [](const auto& one) { return one.second.is_trash(); }));
  if (count > kTrashLogsMax) TRY(evict(task, Scarce::kLogs, count - kTrashLogsMax, false));
  return limit_uncommitted(task);
}

// Every checkpoint copies the entries that are not known to be committed. No leader will ever
// truncate the log of a deleted topic, so its whole tail may go to its segments. A moved replica
// may return and be truncated. It is deleted instead, because other brokers have its records.
Result<> ShardTrash::limit_uncommitted(Task& task) {
  Store& store = *shard_.store();
  const ByteCount most = store.options().wal_segment_bytes / 4;
  std::vector<std::tuple<bool, ByteCount, PartitionKey>> tails;
  ByteCount all = 0;
  for (const auto& [key, item] : items_)
    if (const Log* log = store.find_log(key); log != nullptr && item.is_trash()) {
      tails.emplace_back(item.fate == Fate::kDeleted, log->uncommitted_wal_bytes(), key);
      all += log->uncommitted_wal_bytes();
    }
  std::ranges::sort(tails, std::greater());
  for (const auto& [is_deleted, bytes, key] : tails) {
    if (all <= most) break;
    if (bytes == 0) continue;
    all -= bytes;
    if (!is_deleted) {
      const Condition has_moved = [](const Item& item) { return item.fate == Fate::kMoved; };
      TRY(remove_if(task, key, has_moved, "the trash is full"));
    } else if (const auto item = judge(key); item && item->fate == Fate::kDeleted) {
      Log& log = *store.find_log(key);
      log.set_committed(log.last_index());
      store.flush_committed(log);
      sync_at_ = std::min(sync_at_, shard_.runtime().now() + 200_ms);
    }
  }
  return {};
}

Result<> ShardTrash::evict(Task& task, Scarce scarce, uint64_t excess, bool is_urgent) {
  const bool for_bytes = scarce == Scarce::kBytes;
  const TopicLimits limits(shard_.controller().image(), broker_configs_);
  std::vector<Evictable> logs;
  for (const auto& [key, item] : items_)
    if (item.is_trash())
      logs.push_back({key, item.since.value_or(WallTime{}), limits.team_of(item.name),
                      for_bytes ? item.size_bytes : 1, item.fate == Fate::kMoved,
                      item.is_empty && !for_bytes});
  // The image may change during a removal, but the order refers to nothing in it.
  for (const PartitionKey& key : eviction_order(logs)) {
    uint64_t freed = 0;
    const Condition may_go = [&](const Item& item) {
      freed = for_bytes ? item.size_bytes : 1;
      return item.is_trash() && (is_urgent || !is_held(key.topic)) && !sources_.contains(key.topic);
    };
    if (!TRY(
            remove_if(task, key, may_go, for_bytes ? "the disk needs space" : "the trash is full")))
      continue;
    if (freed >= excess) break;
    excess -= freed;
  }
  return {};
}

Result<> ShardTrash::make_space(Task& task) {
  Runtime& runtime = shard_.runtime();
  Store& store = *shard_.store();
  ByteCount excess = store.missing_bytes();
  bool is_urgent = store.wal().disk_full();
  if (const Result<DiskSpace> space = runtime.disk().space(task)) {
    const ByteCount quarter = (space->total - space->reserved) / 4;
    excess = std::max(excess, quarter - std::min(quarter, space->free));
    is_urgent = is_urgent || space->free < quarter / 2;
  }
  // The space of a removal shows only after a while. Only a write that lacks space cannot wait.
  for (const auto& [shows_at, bytes] : freed_) excess -= std::min(excess, bytes);
  if (store.wal().disk_full()) excess = UINT64_MAX;
  return excess == 0 ? Result<>() : evict(task, Scarce::kBytes, excess, is_urgent);
}

Result<> ShardTrash::expire(Task& task) {
  if (sync_at_ <= shard_.runtime().now()) {
    sync_at_ = Instant::never();
    const Result<> synced = shard_.store()->checkpointer().save_states(task);
    if (!synced && synced.error().code == Errc::kIo)
      shard_.store()->wal().fail_for_good(synced.error());
  }
  const WallTime now = shard_.runtime().wall_now();
  const auto due = select([now](const Item& item) { return item.has_expired(now); });
  if (due.empty()) return {};
  const Result<Clearance> cleared = clearances_.obtain_to_delete(task);
  if (!cleared) return {};
  const Condition has_expired = [&](const Item& item) { return item.has_expired(cleared->time); };
  for (const auto& [key, item] : due)
    if (has_expired(item) && !is_held(key.topic))
      TRY(remove_if(task, key, has_expired, "its time in the trash is over"));
  return {};
}

// --- The operator's requests. ---

void ShardTrash::hold(const TopicId& topic) {
  std::erase_if(held_at_, [this](const auto& held) { return !is_held(held.first); });
  held_at_[topic] = shard_.runtime().wall_now();
}

// A hold runs on the same clock as the deadlines. A clock that is set back must not prolong it.
bool ShardTrash::is_held(const TopicId& topic) const {
  const auto held = held_at_.find(topic);
  return held != held_at_.end() &&
         std::abs(shard_.runtime().wall_now().ms - held->second.ms) < kUndeleteHold.ms();
}

// I-M21: an undelete fills the disk with its copy, and must not push out its own source. After a
// start, only the undelete's next listing shows that it still runs. A copy that was given up keeps
// its space until its logs are closed.
void ShardTrash::find_sources() {
  constexpr Duration kCopyClosesWithin = 5_s;
  const Instant now = shard_.runtime().now();
  std::erase_if(held_at_, [this](const auto& held) { return !is_held(held.first); });
  std::erase_if(sources_, [now](const auto& source) { return source.second <= now; });
  const bool has_just_started = now < started_at_ + kListedWithin;
  if (held_at_.empty() && !has_just_started) return;
  for (const auto& [id, copy] : shard_.controller().image().topics()) {
    if (!copy.mirror.follows(CopyOrigin::kTrash)) continue;
    // The commands before version 0.6 do not name the source.
    const TopicId named = Uuid::parse(copy.mirror.source_topic);
    if (has_just_started && !named.is_zero()) sources_[named] = now + kCopyClosesWithin;
    for (const auto& [held, since] : held_at_)
      if (named.is_zero() || named == held) sources_[held] = now + kCopyClosesWithin;
  }
}

ClosedLog ShardTrash::describe(const Log& log, const Item& item) const {
  ClosedLog out{.key = log.key(),
                .replica = self_,
                .fate = item.fate,
                .name = item.name,
                .size_bytes = static_cast<int64_t>(item.size_bytes),
                .since = item.since,
                .until = item.until,
                .last = log.last(),
                .start = log.start_offset(),
                .committed = log.committed_offset(),
                .end = log.next_offset(),
                .is_founder = log.promise().joined() == 0};
  if (const auto file = log.compacted()) {
    out.clean_point = file->state().next_offset;
    out.forgotten_below = file->state().forgotten_below;
  }
  if (const std::optional<Configuration> members = newest_members(log)) {
    out.can_vote = !log.promise().possibly_longer() && members->revision >= log.promise().joined();
    out.voters = members->voters;
    out.old_voters = members->old_voters;
  }
  return out;
}

Result<TrashReply> ShardTrash::read(Task& task, const TrashRequest& request) {
  const Mutex::Lock lock = TRY(using_.lock(task));
  Log* log = judge(request.key) ? shard_.store()->find_log(request.key) : nullptr;
  if (log == nullptr ||
      (log->last() != request.last && log->term_at(request.last.index) != request.last.term))
    return fail(Errc::kNotFound, "the log is no longer in the trash");
  hold(request.key.topic);
  const auto batches = log->read_batches(task, request.from, log->next_offset(), kTrashReadBytes);
  TrashReply reply;
  if (batches || batches.error().code != Errc::kCorrupt) {
    for (const Slice& batch : TRY(batches)) reply.batches += as_text(batch.view());
    return reply;
  }
  reply.damaged_until = TRY(end_of_damage(task, *log, request.from)).value;
  return reply;
}

Result<TrashReply> ShardTrash::serve(Task& task, const TrashRequest& request) {
  if (request.action == TrashRequest::Action::kRead) return read(task, request);
  const bool purges = request.action == TrashRequest::Action::kPurge;
  const TopicId topic = request.key.topic;
  TrashReply reply;
  if (const DeletedTopic* deleted = shard_.controller().image().removals().find(topic))
    reply.topics.push_back(*deleted);
  if (!has_store()) return reply;
  if (!is_registered_) return fail(Errc::kUnavailable, "this broker is starting");
  for (const auto& [key, item] : items_)
    if (const Log* log = shard_.store()->find_log(key);
        log != nullptr && (key.topic == topic || (topic.is_zero() && !purges)))
      reply.logs.push_back(describe(*log, item));
  // An undelete lists its topic every minute, because it reads only one log at a time.
  if (!purges && !topic.is_zero() && !reply.logs.empty()) hold(topic);
  if (!purges || reply.logs.empty()) return reply;
  for (ClosedLog& log : std::exchange(reply.logs, {}))
    if (TRY(remove_if(task, log.key, [](const Item&) { return true; }, "an operator purges it")))
      reply.logs.push_back(std::move(log));
  shard_.store()->erase_dropped_by(shard_.runtime().now());
  return reply;
}

}  // namespace taffrail
