// The work of one leadership of one partition in one archive: checking its table, uploading, and
// dropping local records. Everything is derived from the partition's log, so a new leader simply
// goes on.
#pragma once

#include <deque>

#include "tier/object/writer.h"
#include "tier/parts.h"
#include "tier/upload/precedents.h"
#include "tier/upload/step.h"

namespace taffrail::tier {

/// The partitions of a shard whose uploads the store has refused take turns: one of them offers it
/// an object after each pause. The pause doubles up to 64 times its first length.
class RefusedTurns {
 public:
  /// Each asks again after `first_pause`, with the time of its last refusal. The oldest goes first.
  bool admit(Instant now, Duration first_pause, Instant refused_at) {
    oldest_ = std::min(oldest_, refused_at);
    if (now < next_ || (refused_at > oldest_ && now < next_ + first_pause * 2)) return false;
    next_ = now + first_pause * (int64_t{1} << std::min(attempts_++, uint64_t{6}));
    oldest_ = Instant::never();
    return true;
  }

 private:
  Instant next_;
  Instant oldest_ = Instant::never();  ///< Among those that have asked since the last turn.
  uint64_t attempts_ = 0;
};

/// What the jobs of one shard share.
struct UploadContext {
  Shard& shard;
  std::string archive = {};  ///< Empty until it has its marker.
  std::string edition = {};
  int64_t bytes_per_second = INT64_MAX;
  Instant sends_from = {};
  Duration erases_within = {};  ///< The longest life of a generation that compaction has outdated.
  bool may_bundle = false;      ///< Every broker can read bundles.
  bool drops_for_moves = false;
  bool is_disk_short = false;
  uint64_t uploaded_bytes = 0;
  /// Full objects reuse these, because fresh pages cost more than the copy into them.
  std::vector<Slice> buffers = {};
  Precedents precedents = {};
  RefusedTurns refused = {};

  /// Waits for the turn of so many bytes within the rate.
  Result<> pace(Task& task, ByteCount size_bytes);
  /// The deadline of a PUT that begins now.
  Instant deadline_of_put(ByteCount size_bytes) const;
  void free_idle_buffers() { std::erase_if(buffers, std::mem_fn(&Slice::unique)); }
  /// The time between two looks at a partition, two drops, or two attempts.
  Duration pause() const { return std::min(1_s, shard.broker().config().housekeeping_interval); }
};

/// It holds its partition only while it reads the log, so a slow bucket delays no stop.
class UploadJob {
 public:
  UploadJob(UploadContext& context, Partition& partition);

  /// Errors: kNotLeader once the leadership has ended, or that edition of the archive.
  Result<Partition*> led() const;
  /// The backup's cut `number` needs the records from the start to the end of `cut`.
  void want(Partition& partition, int64_t number, const TierPartition& cut);
  /// Lets `report` name the tail, if only that reaches the cut.
  void offer_tail(const Partition& partition, TierPartition& report) const;

  // bundling.cc
  /// A partition's records for the present cut, as an object for a bundle.
  struct Part {
    int64_t cut = 0;  ///< Its number.
    Offset end = {};
    int64_t generation = 0;
    Slice bytes = {};
    BundlePart place = {};
  };
  /// Whether the present cut waits for a bundle with read_part().
  bool needs_bundle(const Partition& partition) const;
  int64_t cut_number() const { return cut_number_; }
  /// Errors: kBusy if the records are too many after all, and those of the log.
  Result<Part> read_part(Task& task);
  /// Without a part, the partition gets an object of its own for that cut.
  void set_part(int64_t cut, std::optional<Part> part);
  /// Lets `report` name the part, if only that reaches the cut.
  void offer_part(const Partition& partition, TierPartition& report) const;
  /// Lets `report` count the records of the last part as uploaded.
  void count_part(TierPartition& report) const;

  /// Whether run() has something to do. A check alone counts only if `may_only_check`.
  bool is_due(Partition& partition, bool may_only_check);
  /// Does a part of the work. After a failure, nothing is due for a while.
  void run(Task& task);
  void cancel() { puts_.cancel(); }

  /// Why the wanted records are not uploaded; empty if nothing is known to hinder them.
  std::string trouble(const Partition& partition) const;
  bool is_behind() const;
  bool belongs_in_bucket() const;
  /// The table has yet to be checked in this leadership, or to be replaced.
  bool is_provisional(const Partition& partition) const;
  /// The present cut needs cold records whose objects a lost history may still be removing.
  bool doubts_cold_records() const;
  /// Empty unless the last check has found an object damaged or missing.
  const std::string& damage() const { return damage_; }

  bool is_queued = false;    ///< For the scheduler.
  bool is_bundling = false;  ///< For the Bundler.

 private:
  struct Put {
    TierState table;  ///< It ends with this object.
    int64_t size_bytes = 0;
    Event done;
    Result<> result = fail(Errc::kCancelled);
  };

  /// Objects that carry the partition's table on into open transactions, for backups alone. They
  /// begin at or after the cut's last stable offset, so a restore copies them and never borrows
  /// them.
  struct Tail {
    int64_t generation = 0;  ///< That of the partition's table.
    Offset from;
    TierState table;
    Offset end() const { return std::max(from, table.uploaded_end()); }
  };

  // job.cc
  UploadFacts facts_of(const Partition& partition) const;
  bool may_upload(const Partition& partition) const;
  bool is_damaged(const Partition& partition) const;
  bool is_passed(const Partition& partition) const;
  bool may_lose_objects(const Partition& partition) const;
  /// By then, the requests from before this leadership have landed.
  Instant late_until() const { return began_ + kLateRequestMax; }
  void postpone_checks() { checks_from_ = runtime_.now() + context_.pause() * 10; }
  /// Whether the table may hold records that compaction has removed from the log.
  bool is_outdated(const Partition& partition) const;
  bool needs_generation(const Partition& partition) const;
  bool needs_object(const Partition& partition, Offset from, int64_t waiting_bytes) const;
  Offset expired_for_upload(const Partition& partition) const;
  bool has_waiting_records(const Partition& partition) const;
  void notice_move(const Partition& partition);
  Offset wanted_local_start(const Partition& partition, WallTime time) const;
  Result<> work(Task& task);
  Result<> take(Task& task, UploadStep step);
  Result<> learn_reach(Task& task);
  Result<> renew(Task& task);
  Result<> check_and_trim(Task& task);
  Result<> repair(Task& task);
  Result<> drop(Task& task);
  Result<> retire(Task& task);

  // tail.cc
  /// Null unless there is one that can serve the present cut.
  const Tail* usable_tail(const Partition& partition) const;
  bool has_tail_to_cut(const Partition& partition) const;
  /// Whether the backup has waited long enough for the transactions at its cut to end.
  bool is_cut_overdue() const;
  bool needs_tail(const Partition& partition) const;
  Result<> upload_tail(Task& task);

  // bundling.cc
  void choose_bundle(Partition& partition);
  /// Whether a bundle serves the present cut, or is going to.
  bool uses_bundle(const Partition& partition) const;

  // objects.cc
  Instant deadline() const;
  uint64_t draw();
  TierState next_generation(const Partition& partition) const;
  Result<std::shared_ptr<s3::Bucket>> own_bucket(Task& task);
  Result<std::pair<std::shared_ptr<s3::Bucket>, std::string>> place_of(Task& task,
                                                                       const TierState& table,
                                                                       const ObjectId& id);
  FooterSource footers_of(Task& task, const TierState& table);
  void note_damage(Task& task, Offset at, const Error& error);
  Result<> check(Task& task);
  Result<Offset> find_objects(Task& task, Offset wanted);
  Result<> trim(Task& task);
  Result<> upload(Task& task);
  Result<> upload_stable(Task& task);
  Result<> send_objects(Task& task, TierState table, Offset commits_from);
  Result<std::shared_ptr<Put>> begin_put(Task& task, TierState& table, Offset from,
                                         int64_t waiting_bytes, bool is_of_tail = false);
  Result<> read_log(Task& task, ObjectWriter& object, Offset end, ByteCount max);
  Result<> put(Task& task, const TierState& table, Slice bytes);
  Result<> commit(Task& task, const TierState& table, bool settles = false);

  UploadContext& context_;
  BrokerContext& broker_;
  Runtime& runtime_;
  const PartitionKey key_;
  const Term term_;
  const std::string archive_;
  const std::string edition_;
  const Instant began_;
  std::optional<Reach> furthest_;  ///< By the backups from before this leadership.
  bool is_renewed_ = false;        ///< The objects of all local records stem from this leadership.
  Offset doubted_end_;             ///< A lost history has deleted the cold records below it.
  Offset cut_start_ = Offset(INT64_MAX);
  Offset cut_;
  Offset cut_stable_;
  Instant cut_since_;
  Instant cut_asked_;
  int64_t cut_number_ = 0;
  bool has_chosen_bundle_ = false;  ///< For the present cut.
  std::optional<Part> part_;        ///< Likewise, once the bundle is stored. It has no bytes.
  Offset bundled_end_;              ///< That of the last part.
  int64_t bundled_bytes_ = 0;       ///< Its size.
  ByteCount bundle_cost_ = 0;       ///< What the parts since the last object count for.
  std::optional<Tail> tail_;
  bool doubts_tail_ = false;
  int64_t moved_revision_ = 0;
  Offset moved_end_;         ///< The uploaded end when the last move began.
  bool is_counted_ = false;  ///< Tiering::waiting_bytes has been measured.
  bool is_checked_ = false;  ///< The table's objects were looked for.
  Instant checks_from_;
  std::string damage_;
  Offset damaged_at_ = kNoOffset;
  Offset repaired_at_ = kNoOffset;  ///< The last recorded damage for which the table was trimmed.
  std::string failure_;
  Instant rests_until_;
  Instant drops_from_;
  std::optional<Instant> uploaded_at_;
  std::optional<Error> refusal_;  ///< That of the last PUT that the store has answered.
  Instant refused_at_;
  std::optional<Instant> behind_since_;
  std::shared_ptr<CompactedFile> file_;  ///< The one that the present upload reads.
  Scope puts_;
};

/// Stores the parts of one shard's partitions in few objects, which only backups name.
class Bundler {
 public:
  explicit Bundler(UploadContext& context) : context_(context) {}
  /// The job needs a bundle.
  void add(std::shared_ptr<UploadJob> job);
  void stop(Task& task);

 private:
  void run(Task& task);
  Result<> fill_and_store(Task& task);
  Result<> store(Task& task, const std::string& key, Slice bytes);

  UploadContext& context_;
  std::deque<std::shared_ptr<UploadJob>> queue_;
  bool is_running_ = false;
  Scope scope_;
};

/// A backup that waits asks again within this time.
inline constexpr Duration kCutAskedFor = 5_s;
/// After so many objects, other partitions and local retention get their turn.
inline constexpr int kObjectsOfTurnMax = 16;

inline bool is_copy_stopped(const Partition& partition) {
  return partition.config().is_tiered && partition.config().is_copy_disabled;
}
Offset first_to_upload(const Partition& partition);
/// The size of the committed batches from `from` on, to within a chunk. It walks the whole log.
int64_t local_bytes_from(const Log& log, Offset from);
int64_t compacted_at_ms(const Log& log);

}  // namespace taffrail::tier
