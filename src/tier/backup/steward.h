// What the leader of group 0 does with the archive. Everything here runs on its shard 0, except
// serve_cut_step().
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "runtime/at_once.h"
#include "tier/backup/manifest.h"
#include "tier/cold/damage.h"
#include "tier/parts.h"

namespace taffrail::tier::backup {

using Action = TierRequest::Action;
using Reports = std::map<PartitionKey, TierPartition>;
/// Null if the metadata has no such partition.
inline const TierPartition* report_of(const Reports& reports, const PartitionKey& key) {
  const auto found = reports.find(key);
  return found == reports.end() ? nullptr : &found->second;
}
using Changes = std::vector<ArchiveCommand::Change>;

/// One job within one term of group 0. Once that term is over, or the cluster has left the archive
/// that it has opened, it commits nothing.
struct Steward {
  Shard& shard;
  Term term;
  Instant give_up = Instant::never();
  ArchiveRecord archive = {};  ///< open() sets this and the bucket.
  std::shared_ptr<s3::Bucket> bucket = nullptr;

  Runtime& runtime() const { return shard.broker().runtime(); }
  const ClusterImage& image() const { return shard.broker().controller().image(); }
  /// The deadline of a request that is sent now.
  Instant soon() const { return std::min(give_up, runtime().now() + 20_s); }

  /// Reads the marker anew.
  Result<> open(Task& task);
  /// Errors: kNotLeader, as far as this node knows.
  Result<> check_current() const;
  /// Without changes, it confirms the leadership and brings the image up to date.
  Result<> commit(Task& task, Changes changes) const;
  /// The answers of the leaders, and kNoBroker for each other partition of the request's topics.
  Reports ask(Task& task, const TierRequest& request, TierReply* rest = nullptr) const;
  /// The same, from leaders that a majority has confirmed.
  Reports ask_confirmed(Task& task, const std::set<TopicId>& topics) const;
  /// Makes a few requests at a time. A store that is away does not delay the node's stop.
  template <class Items, class Work>
  Result<> each(Task& task, Items& items, Work work) const {
    constexpr size_t kRequestsAtOnce = 8;
    return for_each_at_once(task, runtime(), "tier/archive", std::span(items), kRequestsAtOnce,
                            work, BegunWork::kIsCancelled);
  }
  Result<> list(Task& task, const std::string& prefix, bool by_folder,
                const std::function<Result<>(s3::Page&)>& visit) const;
  /// The ids of backups that name the objects of a folder, with their dates.
  Result<std::map<std::string, WallTime>> list_ids(Task& task, const std::string& folder) const;
  /// Visits the id of each backup of which a line was purged.
  Result<> list_purged(Task& task, const std::string& archive_name,
                       const std::function<Result<>(const std::string&)>& visit) const;
  /// The recorded damage of existing partitions that is not mended.
  std::vector<TierFinding> recorded_damage() const;
  /// That, and the damage that brokers know.
  std::vector<TierFinding> find_damage(Task& task) const;
  /// Errors: kCorrupt if there is any.
  Result<> check_undamaged(Task& task) const;
  /// "orders-0", or with the id of a topic that is gone.
  std::string place_of(const PartitionKey& key) const;
};

/// The metadata's item that a claim sets to a random text when it writes a lost marker.
inline constexpr std::string_view kEditionItem = "edition";
/// The name of the marked archive, with that text. A check of objects holds for one edition.
std::string edition_of(const ClusterImage& image);
Duration backup_interval(const ClusterImage& image);
Duration backup_retention(const ClusterImage& image);
/// The oldest comes first.
std::vector<BackupRecord> backups_of(const ClusterImage& image);
/// Those that are written and have not expired.
std::vector<BackupRecord> usable_backups(const ClusterImage& image);
Result<BackupRecord> find_usable(const ClusterImage& image, const std::string& id);
inline std::string item_key(const std::string& id) { return "backup/" + id; }
ArchiveCommand::Change setting(BackupRecord backup, bool BackupRecord::* flag);
/// Without its configs.
TierTopic outline_of(const ClusterImage& image, const TopicRecord& topic);
/// Whether reading the object again would not help.
inline bool is_lost(const Error& error) {
  return error.code == Errc::kNotFound || error.code == Errc::kCorrupt;
}
/// Whether no retry can read the manifest, because it is lost or has a later format.
inline bool is_unreadable_manifest(const Error& error) {
  return is_lost(error) || error.code == Errc::kUnsupported;
}

/// Each has the folder of its partition, and its number.
using PurgedLines = std::set<std::pair<std::string, uint64_t>>;
/// What keeps the changes of the set of backups apart.
struct Decisions {
  Mutex turn;  ///< It is held from the reading of manifests to the commit that rests on them.
  PurgedLines purged;  ///< Since the last backup began.
};

// catalog.cc
/// What a listing has read. Its next attempt continues with that.
struct Listing {
  std::map<std::string, BackupRecord> heads;
  std::string pattern;
  std::set<std::string> partial;  ///< The ids of backups that are partial for that pattern.
  Mutex reading;                  ///< It is held while a whole manifest is in memory.
};
/// A backup that cannot be read is partial, and has no time.
Result<> read_heads(Task& task, const Steward& steward, std::span<BackupRecord> backups,
                    Listing& known);
/// Answers kBackups, the oldest first. For a restore it lists only those between which that
/// chooses.
Result<std::vector<BackupRecord>> list_backups(Task& task, Steward& steward,
                                               const TierRequest& request, Listing& known);

// cut_steps.cc
/// kStarts, kHold, kEnds and kRelease, for the partitions that this shard leads.
TierReply serve_cut_step(Task& task, BrokerContext& broker, const TierRequest& request,
                         Instant deadline);

// cut.cc
struct CutFigures {
  uint32_t begun = 0;
  int64_t hold_ms = -1;
};
/// Writes the backup "TIME-`name`". It holds the turn from the end of the uploads, so that no entry
/// which it repeats is purged or removed meanwhile.
Result<Manifest> take_backup(Task& task, const Steward& steward, const std::string& name,
                             bool keeps, Decisions& decisions, CutFigures& figures);

// removal_steps.cc
/// Why this cluster may remove nothing; empty if the archive is its own.
std::string why_shared(const ClusterImage& image, const std::map<std::string, WallTime>& listed);

// removal.cc
/// Records it in the bucket too, because the metadata may go back in time.
Result<> keep_backup(Task& task, Steward& steward, const std::string& id);
/// Callers of these two take turns, because each relies on the backups that it leaves.
Result<> expire_old(Task& task, const Steward& steward);
Result<> expire_one(Task& task, const Steward& steward, const std::string& id);
struct ObjectOutline {
  Offset first = {};  ///< No batch ends at or below it.
  ByteCount batch_bytes = 0;
};
/// By the random number and the remainder of an object.
using ObjectOutlines = std::map<std::pair<uint64_t, Offset>, ObjectOutline>;
struct RemovalFigures {
  uint64_t removed_objects = 0;
  std::vector<TierFinding> kept_lines = {};
  bool may_lack_lines = true;    ///< A partition was silent, or lines may have changed since.
  bool is_complete = true;       ///< The last pass has tried every object.
  ObjectOutlines outlines = {};  ///< What the last pass has read of the first objects of each line.
};
/// Updates `kept_lines` as remove_expired() does. It only reads, so it needs no permission.
Result<> find_kept_lines(Task& task, const Steward& steward, RemovalFigures& figures);
/// One pass over the archive. It calls `pause` before each page of the listing.
Result<> remove_expired(Task& task, const Steward& steward, RemovalFigures& figures,
                        const std::function<void()>& pause);

// ownership.cc
Result<> claim_archive(Task& task, Steward& steward);
/// Erases all that the metadata says about the archive, and touches no bucket. It does nothing if
/// the cluster has another archive, or none.
Result<> leave_archive(Task& task, const Steward& steward, const std::string& name);

// purge.cc
/// `id` is a line_id().
Result<> purge_line(Task& task, const Steward& steward, uint64_t id, Decisions& decisions);

}  // namespace taffrail::tier::backup
