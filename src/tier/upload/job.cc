// The facts by which step.h decides, and the steps that do not write objects.
#include "tier/upload/job.h"

#include <fmt/core.h>

#include "partition/mirror/mirroring.h"
#include "tier/cold/damage.h"

namespace taffrail::tier {
namespace {

const NoteKind kNoteUploadFailed("tier.upload_failed");
const NoteKind kNoteKeepsLocal("fallback.drop");

constexpr int64_t kPausesUntilBehind = 30;
constexpr Duration kOldRecordsWaitMax = 5_min;

}  // namespace

Offset first_to_upload(const Partition& partition) {
  const auto table = partition.tiering().applied();
  return std::max(partition.view().log_start, table ? table->uploaded_end() : kNoOffset);
}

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
      archive_(context.archive),
      edition_(context.edition),
      began_(runtime_.now()) {}

Result<Partition*> UploadJob::led() const {
  Partition* partition = broker_.find_partition(key_);
  if (partition == nullptr || !partition->is_leader() || partition->epoch() != term_)
    return fail(Errc::kNotLeader, "the partition's leader has changed");
  if (edition_ != context_.edition) return fail(Errc::kNotLeader, "the archive has changed");
  return partition;
}

void UploadJob::want(Partition& partition, int64_t number, const TierPartition& cut) {
  if (std::exchange(cut_number_, number) != number || cut_ != cut.end) {
    // Only the backup of its own cut keeps a bundle from being removed.
    choose_bundle(partition);
    // I-O3: damage counts as mended once the table's objects are read, but it may lie in the tail.
    doubts_tail_ |= damage_item(broker_.controller().image(), key_) != DamageItem{};
  }
  if (std::exchange(cut_, cut.end) != cut.end) cut_since_ = runtime_.now();
  cut_start_ = cut.start;
  cut_stable_ = cut.last_stable;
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
  // Later backups must not lack the records that a bundle already had when the uploads stopped.
  const bool is_stopped =
      is_copy_stopped(partition) &&
      first_to_upload(partition) >= std::min(bundled_end_, partition.view().last_stable);
  return belongs_in_bucket() && !is_restoring && !is_stopped;
}

bool UploadJob::is_damaged(const Partition& partition) const {
  return !damage_.empty() || context_.shard.cold().has_damage(partition);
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

bool UploadJob::is_provisional(const Partition& partition) const {
  const bool may_be_passed =
      furthest_ ? !is_renewed_ && is_passed(partition) : !is_renewed_ || !is_checked_;
  if (may_be_passed && damage_.empty() && runtime_.now() < late_until()) return true;
  const UploadFacts facts = facts_of(partition);
  // Even a table that no longer grows may stem from an archive that the cluster has left.
  if (is_copy_stopped(partition) && facts.has_objects && !facts.is_checked) return true;
  return facts.may_upload && (!facts.is_checked || facts.needs_renewal() ||
                              (facts.is_damaged() && !facts.has_cold_records));
}

bool UploadJob::is_outdated(const Partition& partition) const {
  const auto table = partition.tiering().applied();
  const Log& log = partition.log();
  return table && log.compacted() && !partition.tiering().has_cold_records() &&
         (log.prefix_offset() > table->compacted_end || compacted_at_ms(log) > table->began_ms);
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
  const bool would_pass_cut =
      (cut_ > table->uploaded_end() && !part_) || cut_ < log.prefix_offset();
  if (!is_outdated(partition) || (would_pass_cut && runtime_.now() < cut_asked_ + kCutAskedFor))
    return false;
  // The readers of a tiered topic are going to get the objects.
  const TopicConfig& config = partition.config();
  return config.is_tiered ||
         std::cmp_greater_equal(table->rows.back().bytes_through, 2 * log.size_bytes()) ||
         runtime_.wall_now().ms - table->began_ms >
             std::min(config.max_compaction_lag_ms, context_.erases_within.ms());
}

bool UploadJob::needs_object(const Partition& partition, Offset from, int64_t waiting_bytes) const {
  const ReadView view = partition.view();
  if (from >= view.last_stable) return false;
  if (is_copy_stopped(partition)) return from < bundled_end_;
  const bool is_in_cut =
      (from < cut_ && cut_ <= view.last_stable) || (from < cut_stable_ && is_cut_overdue());
  const auto stable_bytes = static_cast<__int128>(waiting_bytes) * (view.last_stable - from) /
                            (view.high_watermark - from);
  return (stable_bytes >= broker_.config().tier.object_bytes &&
          from < partition.tiering().end_of_lag(runtime_.wall_now())) ||
         (is_in_cut && !uses_bundle(partition)) || from < partition.tiering().awaited_end();
}

// Records that arrive expired would otherwise get an object for each round trip. They wait as long
// as new ones would, up to a limit. Only the limit by size is urgent.
Offset UploadJob::expired_for_upload(const Partition& partition) const {
  const TopicConfig& config = partition.config();
  const int64_t local_ms =
      config.local_retention_ms == -2 ? config.retention_ms : config.local_retention_ms;
  const Duration rested = uploaded_at_ ? runtime_.now() - *uploaded_at_ : kOldRecordsWaitMax;
  if (rested < context_.pause() / 2) return {};
  const bool goes_by_age = rested.ms() >= std::min(local_ms, kOldRecordsWaitMax.ms());
  return partition.tiering().expired_locally(goes_by_age ? runtime_.wall_now() : WallTime{});
}

bool UploadJob::has_waiting_records(const Partition& partition) const {
  const ReadView view = partition.view();
  if (view.log_start >= view.last_stable) return false;
  const auto table = partition.tiering().applied();
  const Offset from = first_to_upload(partition);
  if (from < view.last_stable && from < expired_for_upload(partition)) return true;
  return needs_object(partition, from, partition.tiering().waiting_bytes) ||
         (table && table->uploaded_end() > view.log_start && needs_generation(partition));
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

UploadFacts UploadJob::facts_of(const Partition& partition) const {
  const Tiering& tiering = partition.tiering();
  const auto table = tiering.applied();
  const Instant now = runtime_.now();
  UploadFacts facts{.belongs_in_bucket = belongs_in_bucket(),
                    .may_upload = may_upload(partition),
                    .is_tiered = partition.config().is_tiered,
                    .has_objects = table && !table->rows.empty(),
                    .has_cold_records = tiering.has_cold_records(),
                    .is_unsure = tiering.is_unsure(),
                    .is_checked = is_checked_,
                    .may_check = table && partition.log_start_is_current() &&
                                 now >= std::max(checks_from_, rests_until_),
                    .may_lose_objects = may_lose_objects(partition),
                    .knows_reach = furthest_.has_value(),
                    .is_passed = is_passed(partition),
                    .is_renewed = is_renewed_,
                    .has_failed_check = !damage_.empty(),
                    .has_failed_read = context_.shard.cold().has_damage(partition)};
  // The remaining facts cost more, and each decides something only under its condition.
  if (facts.is_tiered || facts.has_failed_read) {
    const DamageItem item = damage_item(broker_.controller().image(), key_);
    facts.has_recorded_damage = !item.is_mended();
    facts.can_repair =
        !item.is_mended() && item.start != repaired_at_ && item.start >= tiering.local_start();
  }
  if (!facts.may_upload) return facts;
  facts.has_expired_records = facts.is_tiered && now >= drops_from_ && !is_outdated(partition) &&
                              tiering.droppable(wanted_local_start(partition, runtime_.wall_now()));
  facts.has_waiting_records = has_waiting_records(partition) || needs_tail(partition);
  return facts;
}

bool UploadJob::is_due(Partition& partition, bool may_only_check) {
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

  const UploadFacts facts = facts_of(partition);
  const bool uploads = facts.is_unsure || facts.needs_renewal() || facts.needs_upload();
  const bool is_held_up = facts.may_upload && from == partition.view().last_stable && from < high &&
                          tiering.waiting_bytes >= object_bytes;
  const bool lacks_cut = facts.may_upload && from < std::min(cut_, high) &&
                         !has_tail_to_cut(partition) && !(part_ && uses_bundle(partition));
  if (!uploads && !is_held_up && !lacks_cut)
    behind_since_.reset();
  else if (!behind_since_)
    behind_since_ = runtime_.now();
  const UploadStep step = next_step(facts);
  if (step == UploadStep::kNone || (archive_.empty() && step != UploadStep::kRetire)) return false;
  return runtime_.now() >= rests_until_ && (may_only_check || !only_checks(facts));
}

bool UploadJob::is_behind() const {
  return behind_since_ && runtime_.now() >= *behind_since_ + context_.pause() * kPausesUntilBehind;
}

std::string UploadJob::trouble(const Partition& partition) const {
  const ReadView view = partition.view();
  if (!belongs_in_bucket()) return {};
  if (!may_upload(partition) && is_copy_stopped(partition) && is_provisional(partition))
    return "its leader has not yet confirmed that the bucket keeps its objects";
  if (!may_upload(partition))
    return partition.config().is_copy_disabled ? kFrozenText : "it is being restored";
  if (is_damaged(partition)) return "one of its objects is damaged or missing";
  if (!behind_since_) return {};
  if (archive_.empty()) return "the cluster has not yet written its marker to the bucket";
  if (!failure_.empty()) return failure_;
  if (partition.producer_table().oldest_open() && !has_waiting_records(partition))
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
  Result<> done;
  for (UploadStep step = UploadStep::kNone;;) {
    step = next_step(facts_of(*TRY(led())), step);
    if (step == UploadStep::kNone) return done;
    done = take(task, step);
    if (done) continue;
    // A drop frees space, and must not depend on further uploads, nor they on a clearance.
    if (step != UploadStep::kDrop) return done;
    runtime_.note(kNoteKeepsLocal, [&](Note& note) {
      note.says("keeps the uploaded records of {} on its disk: {}", key_.text(),
                done.error().text())
          .about(subject::log(key_.text()));
    });
  }
}

Result<> UploadJob::take(Task& task, UploadStep step) {
  switch (step) {
    case UploadStep::kNone:
      break;
    case UploadStep::kTrim:
      return trim(task);
    case UploadStep::kRetire:
      return retire(task);
    case UploadStep::kLearnReach:
      return learn_reach(task);
    case UploadStep::kRenew:
      return renew(task);
    case UploadStep::kCheck:
      return check_and_trim(task);
    case UploadStep::kRepair:
      return repair(task);
    case UploadStep::kDrop:
      return drop(task);
    case UploadStep::kUpload:
      TRY(upload(task));
      uploaded_at_ = runtime_.now();
  }
  return {};
}

// Local records need not wait for a lost object. The trim fails if that also holds cold ones.
Result<> UploadJob::check_and_trim(Task& task) {
  TRY(check(task));
  const Partition* partition = TRY(led());
  if (may_upload(*partition) && partition->tiering().has_cold_records() &&
      damaged_at_ >= partition->tiering().local_start() && trim(task))
    return check(task);
  return {};
}

Result<> UploadJob::repair(Task& task) {
  const Offset at = damage_item(broker_.controller().image(), key_).start;
  const Result<> trimmed = trim(task);
  if (trimmed || means_damage(trimmed.error())) repaired_at_ = at;
  return trimmed;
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
    is_checked_ = false;
  }
  if (trimmed || !means_damage(trimmed.error())) return trimmed;
  postpone_checks();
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
  const UploadFacts facts = facts_of(*partition);
  if (!facts.is_tiered || !facts.trusts_objects() || is_outdated(*partition)) return {};
  const Offset still = std::min(wanted, wanted_local_start(*partition, cleared.time));
  return partition->tiering().drop(task, term_, still, deadline());
}

// The empty generation lets removal delete the objects once their backups have expired.
Result<> UploadJob::retire(Task& task) {
  TRY(broker_.shard_clearances().obtain_to_delete(task));
  const Partition* partition = TRY(led());
  if (next_step(facts_of(*partition), UploadStep::kTrim) != UploadStep::kRetire) return {};
  return commit(task, next_generation(*partition));
}

}  // namespace taffrail::tier
