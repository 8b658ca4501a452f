// The oracles I-O1 to I-O5. The judge keeps all that partitions have committed, and compares the
// store's objects, the backups and the clients' answers with that. A violation ends the run.
#pragma once

#include <array>
#include <list>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/kafka/mirror/judge.h"
#include "tier/backup/manifest.h"
#include "tier/object/object.h"

namespace taffrail {
class Partition;
}

namespace taffrail::sim::tiers {

using mirrors::Item;
using mirrors::kGroup;
using mirrors::kOrders;  // It is tiered.
using mirrors::kSchemas;
using mirrors::kTable;                        // It is backed up.
inline constexpr const char* kJobs = "jobs";  ///< A queue of kOrders.

inline constexpr std::string_view kReadable = "I-O1 stays readable";
inline constexpr std::string_view kSameAnswers = "I-O2 same answers";
inline constexpr std::string_view kWholeBackup = "I-O3 whole backups";
inline constexpr std::string_view kOwnCopy = "I-O4 outlives its source";
inline constexpr std::string_view kCatchesUp = "I-O5 catches up";

/// One history of a partition. A loss of committed entries begins another.
struct Branch : mirrors::LogHistory {
  std::map<LogIndex, Entry> entries;
  std::map<Offset, Offset> markers;  ///< By each record whose transaction has ended.
  TierState table;
  Offset dropped;  ///< The highest start of a replica's own log.
  Offset revived;  ///< An earlier history has deleted the records below it.
  std::set<Offset> delivered;
  bool is_unsure = false;  ///< It may have lost its end. The next leader will show where.

  Offset owed_from() const { return std::max(start, revived); }
  void append(Offset offset, Item item);
  /// The item as it was written, before any marker.
  Item as_written(Offset offset) const;
  mirrors::LogHistory as_of(Offset cut) const;
  /// The first committed record from `from` on that no worker has got; else the end.
  Offset first_job(Offset from) const;
};

struct Backup {
  Site site = kEast;
  BackupRecord record;                     ///< As the metadata last had it.
  std::optional<tier::Manifest> manifest;  ///< Once it is in the store.
  std::map<PartitionKey, const Branch*> branches;
  bool has_expired = false;    ///< In any history of the metadata.
  bool is_promised = false;    ///< A request to keep it was acknowledged.
  bool is_unwanted = false;    ///< The operator has asked for its removal.
  bool predates_loss = false;  ///< The metadata had its item before Deeds::has_lost.
  bool has_item = false;       ///< In the newest metadata.

  bool counts() const { return manifest && !has_expired; }
  const TierPartition* find(const PartitionKey& key) const;
};

struct Topic {
  Site site = kEast;
  TopicId id;
  std::string name;
  int32_t partitions = 0;
  bool exists = false;
  bool is_doomed = false;  ///< The operator has asked for its deletion.
  bool is_compacted = false;
  const Backup* origin = nullptr;  ///< For a restored topic, with its id there.
  TopicId source;
};

/// Outputs, and then an offset of kGroup in partition 0 of `input`, whose metadata is `name`.
struct Commit {
  std::string name;
  TopicId input;
  Offset offset;
  std::vector<std::string> outputs;
  bool is_atomic = false;
  Instant acknowledged = Instant::never();
};

/// What the operator and the faults have done, as far as the oracles depend on it.
struct Deeds {
  std::map<client::TopicPartition, Offset> trims;
  std::set<uint64_t> purged;    ///< By tier::line_id().
  int64_t retention_bytes = 0;  ///< The limits of kOrders; 0: none.
  int64_t retention_ms = 0;
  int64_t backup_retention_ms = 0;
  std::optional<int64_t> clock_error_ms;  ///< Nothing if a fault changes a clock.
  bool has_disabled = false;
  bool has_lost = false;
  bool is_misdirected = false;  ///< East's address leads to another bucket.
};

class Judge {
 public:
  explicit Judge(World& world) : world_(world) {}

  // judge.cc: what brokers commit and drop, and what clients are told.
  void see_metadata(Site site, LogIndex index, const ClusterImage& image);
  void see_entry(const Partition& replica, const Entry& entry);
  void see_replica(const Partition& replica);
  /// These two are called once the history has reached the offsets in question.
  void check_read(const PartitionKey& key, Offset from, const client::Fetched& read,
                  bool committed);
  /// `end` is where the log ended before the lookup.
  void check_lookup(const PartitionKey& key, int64_t time, Offset found, Offset end);
  /// Null if the site has no such topic now.
  Topic* find(Site site, std::string_view name);
  /// The partitions of the topics that the site has now, without the coordinators' topics.
  std::vector<PartitionKey> partitions(Site site) const;
  Branch& log(const PartitionKey& key);
  void blame(Violation violation, const PartitionKey* key = nullptr);

  // judge_bucket.cc. A path is "BUCKET/KEY".
  void see_put(const std::string& path, const std::string& bytes);
  void see_delete(const std::string& path);
  bool holds(const std::string& path) const { return objects_.contains(path); }
  /// Checks that the records which a replica has dropped are in the store.
  void check_cold(const PartitionKey& key, std::string_view oracle, std::string_view when);
  /// The objects that hold the partition's records.
  std::vector<std::string> paths_of(const PartitionKey& key);
  /// The objects of east that hold only deleted or replaced records.
  std::set<std::string> garbage();
  /// The lines that a backup of east lists, and that their partitions have lost.
  std::set<uint64_t> lost_lines();
  bool is_restorable(const Backup& backup);
  /// It must also hold the commits that were acknowledged before `asked`.
  void check_commits(const Backup& backup, Instant asked = {});
  /// Null if the backup has no offset of kGroup in that topic.
  const Commit* last_commit(const Backup& backup, const TopicId& input);
  void check_restored(const PartitionKey& key);

  std::map<TopicId, Topic> topics;
  std::map<std::string, Backup> backups;
  std::list<Commit> commits;
  std::array<LogIndex, 2> metadata_seen{};
  std::array<ArchiveRecord, 2> archives;
  Deeds deeds;
  std::map<std::string, uint64_t> reached;

 private:
  struct Object {
    uint32_t crc = 0;
    std::shared_ptr<const tier::Footer> footer;  ///< Null unless it is an intact object of records.
    mirrors::Items items;
  };

  // judge.cc
  void see_topic(Site site, const TopicRecord& record, const ClusterImage& image);
  void begin_branch(const PartitionKey& key, LogIndex at);
  void apply(const PartitionKey& key, const Entry& entry);
  void check_start(const PartitionKey& key, Offset start);
  /// An unclean election has replaced the record by a filler. An older object may still hold it.
  bool is_given_up(const PartitionKey& key, Offset offset);
  bool may_be_older(int64_t time_ms, int64_t age_ms) const;

  // judge_bucket.cc
  void see_backups(Site site, const ClusterImage& image);
  void see_manifest(Site site, tier::Manifest manifest);
  void check_expiry(const Backup& backup);
  bool is_purged(const PartitionKey& key, uint64_t line) const {
    return deeds.purged.contains(tier::line_id(key, line));
  }
  bool is_lost(const TierPartition& entry);
  std::string path_of(const PartitionKey& key, const TierState& table, const ObjectId& id);
  Result<TierRow> row_of(const PartitionKey& key, const TierState& table, Offset offset);
  /// These three name the first difference from `truth` in [from, end).
  Result<> compare(const PartitionKey& key, const mirrors::Items& copy,
                   const mirrors::LogHistory& truth, Offset from, Offset end);
  Result<> compare(const PartitionKey& key, const TierState& table,
                   const mirrors::LogHistory& truth, Offset from, Offset end);
  Result<> compare(const TierPartition& entry, const Branch& truth, Offset from);
  /// Whether the value is committed in the backup; nothing if that lacks its partition.
  std::optional<bool> includes(const Backup& backup, const std::string& value);

  World& world_;
  std::map<PartitionKey, std::list<Branch>> logs_;  ///< The present history comes first.
  std::map<std::string, std::pair<PartitionKey, Offset>> written_;  ///< By value.
  std::map<std::string, Object> objects_;
  std::set<std::pair<PartitionKey, Offset>> given_up_;
};

}  // namespace taffrail::sim::tiers
