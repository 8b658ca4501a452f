// When a partition uploads, begins a generation, or drops local records.
#include "tier/upload/job.h"

#include <fmt/core.h>

#include "partition/mirror/mirroring.h"
#include "tier/cold/damage.h"

namespace taffrail::tier {
namespace {

const NoteKind kNoteUploadFailed("tier.upload_failed");
const NoteKind kNoteKeepsLocal("fallback.drop");

constexpr int64_t kPausesUntilBehind = 30;
/// A backup that waits asks again within this time.
constexpr Duration kCutAskedFor = 5_s;

Offset first_to_upload(const Partition& partition) {
  const auto table = partition.tiering().applied();
  return std::max(partition.view().log_start, table ? table->uploaded_end() : kNoOffset);
}

}  // namespace

int64_t local_bytes_from(const Log& log, Offset from) {
  ByteCount bytes = 0;
  log.for_pieces([&](const LogPiece& piece) {
    if (piece.next_offset > from) bytes += piece.size_bytes;
    return true;
  });
  return static_cast<int64_t>(bytes);
}

UploadJob::UploadJob(UploadContext& context, Partition& partition)
    : context_(context),
      broker_(context.shard.broker()),
      runtime_(broker_.runtime()),
      key_(partition.key()),
      term_(partition.epoch()),
      began_(runtime_.now()) {}

Result<Partition*> UploadJob::led() const {
  Partition* partition = broker_.find_partition(key_);
  if (partition == nullptr || !partition->is_leader() || partition->epoch() != term_)
    return fail(Errc::kNotLeader, "the partition's leader has changed");
  return partition;
}

void UploadJob::want(Offset start, Offset cut) {
  cut_start_ = start;
  cut_ = cut;
  cut_asked_ = runtime_.now();
}

// --- What is due.

bool UploadJob::belongs_in_bucket() const {
  const ClusterImage& image = broker_.controller().image();
  const TopicRecord* topic = image.find_topic(key_.topic);
  return topic != nullptr && is_uploaded(image, *topic);
}

// A restore may yet give the partition a borrowed table.
bool UploadJob::may_upload(const Partition& partition) const {
  const Mirroring& mirroring = partition.mirroring();
  const bool is_restoring = mirroring.role() == MirrorRole::kFollowing &&
                            mirroring.wanted().origin() != CopyOrigin::kMirror;
  return belongs_in_bucket() && !is_restoring &&
         !(partition.config().is_tiered && partition.config().is_copy_disabled);
}

bool UploadJob::is_damaged(const Partition& partition) const {
  return !damage_.empty() || context_.shard.cold().has_damage(partition);
}

bool UploadJob::has_recorded_damage() const {
  return !damage_item(broker_.controller().image(), key_).is_mended();
}

// A reader has found damage that check() cannot see, and the local log may still have the records.
bool UploadJob::needs_repair(const Partition& partition) const {
  if (!context_.shard.cold().has_damage(partition)) return false;
  const DamageItem item = damage_item(broker_.controller().image(), key_);
  return !item.is_mended() && item.start != repaired_at_ && may_upload(partition) &&
         partition.tiering().has_cold_records() && item.start >= partition.tiering().local_start();
}

// Whether a lost history may be removing objects that the table or the present cut needs.
bool UploadJob::is_passed(const Partition& partition) const {
  if (!furthest_) return false;
  const auto table = partition.tiering().applied();
  return table && !table->rows.empty() &&
         Reach(table->generation, std::min(cut_start_, partition.view().log_start)) < *furthest_;
}

bool UploadJob::may_lose_objects(const Partition& partition) const {
  return doubted_end_ > Offset(0) || (checks_from_ < late_until() && is_passed(partition));
}

bool UploadJob::doubts_cold_records() const { return cut_start_ < doubted_end_; }

// Damage keeps backups partial and records local by itself, and may make the renewal impossible.
bool UploadJob::needs_renewal(const Partition& partition) const {
  return !is_renewed_ && is_passed(partition) && damage_.empty() && may_upload(partition);
}

bool UploadJob::is_provisional(const Partition& partition) const {
  const bool may_be_passed = furthest_ ? !is_renewed_ && is_passed(partition)
                                       : !is_renewed_ || checked_in_ != context_.archive;
  if (may_be_passed && damage_.empty() && runtime_.now() < late_until()) return true;
  return may_upload(partition) &&
         (checked_in_ != context_.archive || needs_renewal(partition) ||
          (is_damaged(partition) && !partition.tiering().has_cold_records()));
}

bool UploadJob::needs_generation(const Partition& partition) const {
  const auto table = partition.tiering().applied();
  // I-O1: only the present table reaches cold records.
  if (partition.tiering().has_cold_records()) return false;
  const Log& log = partition.log();
  const Offset start = partition.view().log_start;
  if (!table || table->uploaded_end() < std::max(start, log.prefix_offset()) ||
      table->rows.front().base > start || is_damaged(partition))
    return true;
  // From here on the table is valid, and only holds records that compaction has removed.
  const bool would_pass_cut = cut_ > table->uploaded_end() || cut_ < log.prefix_offset();
  if (!log.compacted() || (would_pass_cut && runtime_.now() < cut_asked_ + kCutAskedFor))
    return false;
  if (log.prefix_offset() <= table->compacted_end && compacted_at_ms(log) <= table->began_ms)
    return false;
  return std::cmp_greater_equal(table->rows.back().bytes_through, 2 * log.size_bytes()) ||
         runtime_.wall_now().ms - table->began_ms > partition.config().max_compaction_lag_ms;
}

bool UploadJob::needs_object(const Partition& partition, Offset from, int64_t waiting_bytes) const {
  const ReadView view = partition.view();
  if (from >= view.last_stable) return false;
  const auto stable_bytes = static_cast<__int128>(waiting_bytes) * (view.last_stable - from) /
                            (view.high_watermark - from);
  return stable_bytes >= broker_.config().tier.object_bytes ||
         (from < cut_ && cut_ <= view.last_stable) || from < partition.tiering().awaited_end();
}

bool UploadJob::needs_upload(const Partition& partition) const {
  const ReadView view = partition.view();
  if (view.log_start >= view.last_stable || !may_upload(partition)) return false;
  const auto table = partition.tiering().applied();
  const Offset from = first_to_upload(partition);
  // Without the pause, records that arrive expired would get an object for each round trip.
  if (from < view.last_stable && runtime_.now() >= uploads_expired_from_ &&
      from < partition.tiering().expired_locally(runtime_.wall_now()))
    return true;
  return needs_object(partition, from, partition.tiering().waiting_bytes) ||
         (table && table->uploaded_end() > view.log_start && needs_generation(partition));
}

bool UploadJob::needs_retirement(const Partition& partition) const {
  const auto table = partition.tiering().applied();
  return table && !table->rows.empty() && !partition.tiering().has_cold_records() &&
         !belongs_in_bucket();
}

// Only one drop serves a move, because each may make the new replica begin again.
void UploadJob::notice_move(const Partition& partition) {
  const PartitionRecord* record = broker_.controller().image().find_partition(key_);
  if (record == nullptr || !record->moving() || !partition.config().is_tiered) return;
  if (std::exchange(moved_revision_, record->revision) != record->revision)
    moved_end_ = first_to_upload(partition);
}

Offset UploadJob::wanted_local_start(const Partition& partition, WallTime time) const {
  if (context_.is_disk_short) return partition.view().last_stable;
  return std::max(moved_end_, partition.tiering().expired_locally(time));
}

bool UploadJob::needs_drop(const Partition& partition) const {
  return partition.config().is_tiered && runtime_.now() >= drops_from_ && may_upload(partition) &&
         !is_damaged(partition) &&
         partition.tiering().droppable(wanted_local_start(partition, runtime_.wall_now())) &&
         !has_recorded_damage();
}

bool UploadJob::needs_check(const Partition& partition) const {
  return (checked_in_ != context_.archive || !damage_.empty() || may_lose_objects(partition)) &&
         runtime_.now() >= std::max(checks_from_, rests_until_) &&
         partition.log_start_is_current() && partition.tiering().applied();
}

bool UploadJob::is_due(Partition& partition) {
  Tiering& tiering = partition.tiering();
  if (!partition.log_start_is_current()) return false;
  if (context_.drops_for_moves) notice_move(partition);
  const Offset from = first_to_upload(partition);
  const Offset high = partition.view().high_watermark;
  if (!std::exchange(is_counted_, true))
    tiering.waiting_bytes = local_bytes_from(partition.log(), from);
  tiering.waiting_bytes = from >= high ? 0 : std::max<int64_t>(tiering.waiting_bytes, 1);
  const auto object_bytes = static_cast<int64_t>(broker_.config().tier.object_bytes);
  tiering.wake_bytes = std::max(object_bytes, tiering.waiting_bytes + object_bytes / 8);

  const bool uploads = tiering.is_unsure() || needs_renewal(partition) || needs_upload(partition);
  const bool is_held_up = may_upload(partition) && from == partition.view().last_stable &&
                          from < high && tiering.waiting_bytes >= object_bytes;
  if (!uploads && !is_held_up && !(from < std::min(cut_, high) && may_upload(partition)))
    behind_since_.reset();
  else if (!behind_since_)
    behind_since_ = runtime_.now();
  return !context_.archive.empty() && runtime_.now() >= rests_until_ &&
         (uploads || needs_retirement(partition) || needs_drop(partition) ||
          needs_repair(partition));
}

bool UploadJob::is_behind() const {
  return behind_since_ && runtime_.now() >= *behind_since_ + context_.pause() * kPausesUntilBehind;
}

std::string UploadJob::trouble(const Partition& partition) const {
  const ReadView view = partition.view();
  if (!belongs_in_bucket()) return {};
  if (!may_upload(partition))
    return partition.config().is_copy_disabled ? "remote.log.copy.disable has stopped its uploads"
                                               : "it is being restored";
  if (is_damaged(partition)) return "one of its objects is damaged or missing";
  if (!behind_since_) return {};
  if (context_.archive.empty()) return "the cluster has not yet written its marker to the bucket";
  if (!failure_.empty()) return failure_;
  if (partition.producer_table().oldest_open() && !needs_upload(partition))
    return fmt::format("a transaction is open from offset {}", view.last_stable.value);
  return is_behind() ? "the bucket has not yet taken all the records that are due" : "";
}

// --- The work.

void UploadJob::run(Task& task) {
  const Result<> done = work(task);
  failure_.clear();
  if (done || task.cancelled()) return;
  failure_ = done.error().message.empty() ? done.error().text() : done.error().message;
  rests_until_ = runtime_.now() + context_.pause();
  runtime_.note(kNoteUploadFailed, [&](Note& note) {
    note.says("interrupts the uploads of {}: {}", key_.text(), failure_)
        .about(subject::log(key_.text()));
  });
}

Result<> UploadJob::work(Task& task) {
  if (TRY(led())->tiering().is_unsure()) TRY(trim(task));
  if (needs_retirement(*TRY(led()))) return retire(task);
  if (!furthest_ && needs_check(*TRY(led()))) TRY(learn_reach(task));
  if (needs_renewal(*TRY(led()))) TRY(renew(task));
  if (needs_check(*TRY(led()))) {
    TRY(check(task));
    // Local records need not wait for a lost object. That fails if it also holds cold ones.
    const Partition* partition = TRY(led());
    if (may_upload(*partition) && partition->tiering().has_cold_records() &&
        damaged_at_ >= partition->tiering().local_start() && trim(task))
      return check(task);
  }
  if (needs_repair(*TRY(led()))) {
    const Offset at = damage_item(broker_.controller().image(), key_).start;
    const Result<> trimmed = trim(task);
    if (trimmed || means_damage(trimmed.error())) repaired_at_ = at;
    return trimmed;
  }
  // A drop frees space, and must not depend on further uploads, nor they on a clearance.
  const Result<> dropped = needs_drop(*TRY(led())) ? drop(task) : Result<>();
  if (!dropped)
    runtime_.note(kNoteKeepsLocal, [&](Note& note) {
      note.says("keeps the uploaded records of {} on its disk: {}", key_.text(),
                dropped.error().text())
          .about(subject::log(key_.text()));
    });
  if (!needs_upload(*TRY(led()))) return dropped;
  TRY(upload(task));
  uploads_expired_from_ = runtime_.now() + context_.pause() / 2;
  return {};
}

Result<> UploadJob::learn_reach(Task& task) {
  const Result<> read = context_.precedents.refresh(task, context_.shard, began_);
  // A manifest that the store keeps refusing must not stop the uploads for good.
  if (!read && runtime_.now() < late_until()) return read;
  const Partition* partition = TRY(led());
  const TierPartition own = describe_partition(*partition);
  furthest_ = context_.precedents.furthest(own);
  const Reach cold = std::min(*furthest_, Reach(own.generation, own.local_start));
  if (cold > Reach(own.generation, std::min(cut_start_, own.start))) doubted_end_ = cold.second;
  return {};
}

// I-O1: the local records get new objects. Cold records cannot, but the history that removes their
// objects has deleted them.
Result<> UploadJob::renew(Task& task) {
  const Result<> trimmed = trim(task);
  // The source of a borrowed object may stay away. All removals have landed by now.
  if (!trimmed && runtime_.now() >= late_until()) {
    furthest_ = Reach();
    checked_in_.clear();
  }
  if (trimmed || !means_damage(trimmed.error())) return trimmed;
  checks_from_ = runtime_.now() + context_.pause() * 10;
  note_damage(task, TRY(led())->tiering().local_start() - 1, trimmed.error());
  return {};
}

// I-O1: the applied table names the objects, and their footers are read now. The marker shows that
// the bucket is still that bucket, and the clearance that the topic is still tiered.
Result<> UploadJob::drop(Task& task) {
  // Each drop costs a snapshot on every replica.
  drops_from_ = runtime_.now() + context_.pause();
  const Offset chosen = wanted_local_start(*TRY(led()), runtime_.wall_now());
  const Offset wanted = TRY(find_objects(task, chosen));
  TRY(context_.shard.buckets().own(task, runtime_.now(), deadline()));
  const Clearance cleared = TRY(broker_.shard_clearances().obtain_to_delete(task));
  Partition* partition = TRY(led());
  if (checked_in_ != context_.archive || needs_renewal(*partition) || is_damaged(*partition) ||
      has_recorded_damage())
    return {};
  const Offset still = std::min(wanted, wanted_local_start(*partition, cleared.time));
  return partition->tiering().drop(task, term_, still, deadline());
}

// The empty generation lets removal delete the objects once their backups have expired.
Result<> UploadJob::retire(Task& task) {
  TRY(broker_.shard_clearances().obtain_to_delete(task));
  const Partition* partition = TRY(led());
  return needs_retirement(*partition) ? commit(task, next_generation(*partition)) : Result<>();
}

}  // namespace taffrail::tier
