// Reads the records that a backup names. It only ever reads its bucket.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "tier/backup/manifest.h"
#include "tier/object/object.h"
#include "tier/parts.h"

namespace taffrail::tier::restore {

/// The time for one request to the bucket, the metadata or a partition.
inline constexpr Duration kStepTime = 20_s;

/// Offsets of a partition that no sound object holds. An empty range says that the table of the
/// partition's objects is lost.
struct Gap {
  Offset from;
  Offset end;
  std::string why = {};
};

/// Errors of all functions: kCorrupt, kUnsupported, and those of the bucket.
class BackupReader {
 public:
  /// It gets whole batches, and may change them.
  using Visit = std::function<Result<>(const Slice&)>;

  static Result<std::shared_ptr<const BackupReader>> open(Task& task, Shard& shard,
                                                          const RestoreRecord& what);
  BackupReader(Shard& shard, const RestoreRecord& what, Manifest manifest);

  const Manifest& manifest() const { return manifest_; }
  /// By the key that the partition had. It is empty at offset 0 if the backup lacks the partition.
  const TierPartition& entry(const PartitionKey& key) const;
  bool has(const PartitionKey& key) const { return entries_.contains(key); }

  /// Those that the restore was told to skip.
  std::vector<Gap> gaps(const PartitionKey& key) const;

  /// Visits the batches from the one that holds `from` up to the cut, except those in gaps(). Any
  /// other gap between them is one that compaction has left, and the last one ends at the cut.
  Result<> read(Task& task, const TierPartition& of, Offset from, const Visit& visit) const;
  /// Reads as read() does, but adds what it lacks to `found`. It asks `goes_on` before each step
  /// of a few blocks. It moves `at` as it goes, so an error loses no progress.
  Result<> verify(Task& task, const TierPartition& of, Offset& at,
                  const std::function<bool()>& goes_on, std::vector<Gap>& found) const;
  /// The objects in which every transaction had ended at the cut; without rows if there are none.
  Result<TierState> borrowable(Task& task, const TierPartition& of) const;

 private:
  class Finder;

  /// Calls `get` with the bucket and the folder that have an object of the partition.
  template <class T>
  Result<T> fetch(Task& task, const TierPartition& of,
                  const std::function<Result<T>(s3::Bucket&, const std::string&)>& get) const;
  FooterSource footers(Task& task, const TierPartition& of) const;

  Shard& shard_;
  const std::string source_;
  const std::string archive_;
  const Manifest manifest_;
  std::map<PartitionKey, size_t> entries_;
  std::map<std::pair<std::string, int32_t>, std::vector<Gap>> gaps_;
  const TierPartition none_ = {};
};

/// Fills the partition `key` from `of` while it is led here, and sets its start. The log's end is
/// the only position, so any leader continues. Errors: also kBusy if it is to be called again.
Result<> fill_partition(Task& task, BrokerContext& broker, const BackupReader& backup,
                        const TierPartition& of, const PartitionKey& key);

}  // namespace taffrail::tier::restore
