// The oracles I-O1 to I-O5. The judge compares the store's objects and the backups with all that
// the partitions have committed.
#pragma once

#include <array>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/kafka/sites/history.h"
#include "tier/backup/manifest.h"
#include "tier/object/object.h"

namespace taffrail {
class Partition;
}

namespace taffrail::sim::sites {

inline constexpr std::string_view kReadable = "I-O1 stays readable";
inline constexpr std::string_view kSameAnswers = "I-O2 same answers";
inline constexpr std::string_view kWholeBackup = "I-O3 whole backups";
inline constexpr std::string_view kOwnCopy = "I-O4 outlives its source";

struct Backup {
  Site site = kEast;
  BackupRecord record;                     ///< As the metadata last had it.
  std::optional<tier::Manifest> manifest;  ///< Once it is in the store.
  Instant stored;
  std::map<PartitionKey, const Branch*> branches;
  /// Each partition's branch when the item was listed. The manifest may land after a later loss.
  std::map<PartitionKey, const Branch*> listed_in;
  bool has_expired = false;  ///< In any branch of the metadata.
  bool is_unwanted = false;  ///< An operator has asked for its removal.
  bool is_lent = false;      ///< An operator restores it at the other site.
  /// An entry of the metadata by which a request to keep it was acknowledged.
  std::optional<LogIndex> promised;
  LogIndex listed;           ///< The entry that first had its item.
  bool is_unlisted = false;  ///< The metadata has lost that entry.

  bool counts() const { return manifest && !has_expired; }
  const TierPartition* find(const PartitionKey& key) const;
  /// Whether it claims to be.
  bool is_whole_in(const PartitionKey& key) const {
    return find(key) == nullptr ? manifest->backup.is_whole : manifest->is_whole_in(*find(key));
  }
};

class BucketJudge final : public HistoryReader {
 public:
  /// The history outlives it. Backups expire after `retention`.
  BucketJudge(History& history, Duration retention) : history_(history), retention_(retention) {}

  // judge.cc: objects. A path is "BUCKET/KEY".
  void see_table(const PartitionKey& key, const TierState& before) override;
  void see_replica(const Partition& replica);
  void see_put(const std::string& path, const std::string& bytes);
  void see_delete(const std::string& path);
  bool holds(const std::string& path) const { return objects_.contains(path); }
  /// The row of an object of records that it holds.
  TierRow row_at(const std::string& path) const { return objects_.at(path).footer->rows.back(); }
  /// Checks that the records which a replica has dropped are in the store.
  void check_cold(const PartitionKey& key, std::string_view oracle, std::string_view when);
  /// The objects that hold the partition's records.
  std::vector<std::string> paths_of(const PartitionKey& key);
  /// Whether the backup needs records of that object below `end`, for a partition in which it is
  /// whole.
  bool is_named(const Backup& backup, const std::string& path, Offset end);
  /// The path, and for an object of records its offsets beside the start of its partition.
  std::string describe(const std::string& path);
  /// Whether the store has a remainder of that object too.
  bool has_remainder(const std::string& path) const;
  /// The bundles of the site's archive, and its objects that hold a deleted or replaced batch.
  std::set<std::string> garbage(Site site);
  /// Its objects with values that a compaction has removed which has come as far as `clean_end`.
  std::set<std::string> outdated(const PartitionKey& key, Offset clean_end);
  /// The site's backups, and all that are still to be written to its archive, count no more.
  void give_up_archive(Site site, bool loses_objects);

  // judge_backups.cc
  void see_topic(Topic& topic, const TopicMirror& before, const ClusterImage& image) override;
  void see_metadata(Site site, const ClusterImage& image) override;
  void see_rewind(Site site) override;
  /// The lines that a backup of the site lists, and that their partitions have lost.
  std::set<uint64_t> lost_lines(Site site);
  Result<> check_restorable(const Backup& backup);
  /// It must also hold the commits that were acknowledged before `asked`.
  void check_commits(const Backup& backup, Instant asked = {});
  /// The offset of kGroup in that topic; kNoOffset if the backup has none.
  Offset offset_in(const Backup& backup, const TopicId& input);
  /// The operator was told that the offsets `missing` are lost.
  void check_restored(const PartitionKey& key, const std::set<Offset>& missing = {});
  /// What a restore promises if the table is lost and the original had several histories.
  void check_once_written(const PartitionKey& key);

  std::map<std::string, Backup> backups;
  std::array<ArchiveRecord, 2> archives;
  // What the operators have done, as far as the oracles depend on it.
  std::set<uint64_t> purged;        ///< By tier::line_id().
  std::optional<Site> misdirected;  ///< Its address leads to another bucket.

 private:
  struct Object {
    uint32_t crc = 0;
    std::shared_ptr<const tier::Footer> footer;  ///< Null unless it is an intact object of records.
    Items items;
    Offset first_batch_end;
    Slice bundle;  ///< All bytes, if it is one.
  };

  // judge.cc
  static Object parsed(const Slice& bytes);
  /// The path of the object, or of its first remainder once it is gone.
  std::string stored_path(const std::string& path) const;
  void check_bundle_removal(const std::string& path, const Backup& backup);
  Result<> compare_part(const TierPartition& entry, const Branch& truth, Offset from);
  void check_removal(const std::string& path, const tier::ObjectKey& object, const Backup& backup);
  std::string path_of(const PartitionKey& key, const TierState& table, const ObjectId& id);
  Result<TierRow> row_of(const PartitionKey& key, const TierState& table, Offset offset);
  /// These three name the first difference from `truth` in [from, end).
  Result<> compare(const PartitionKey& key, const Items& copy, const Branch& truth, Offset from,
                   Offset end);
  Result<> compare(const PartitionKey& key, const TierState& table, const Branch& truth,
                   Offset from, Offset end);
  Result<> compare(const TierPartition& entry, const Branch& all, Offset from);
  bool is_purged(const PartitionKey& key, uint64_t line) const {
    return purged.contains(tier::line_id(key, line));
  }

  // judge_backups.cc
  void see_manifest(Site site, tier::Manifest manifest);
  void find_branch(Backup& backup, const TierPartition& entry);
  void check_expiry(const Backup& backup);
  bool is_lost(const TierPartition& entry);
  /// Whether the record is committed in the backup; nothing if that lacks its partition.
  std::optional<bool> includes(const Backup& backup, const Place* place);
  /// Whether a loss before the backup has taken the record, or has hit its transaction.
  bool is_broken(const Backup& backup, const Place* place);

  History& history_;
  const Duration retention_;
  std::map<std::string, Object> objects_;
  std::set<std::string> given_up_;  ///< The names of archives.
};

}  // namespace taffrail::sim::sites
