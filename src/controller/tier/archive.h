// What the metadata says about the bucket: the values of ClusterImage::archive_items().
#pragma once

#include <optional>
#include <ranges>
#include <string>
#include <vector>

#include "controller/image/cluster_image.h"

namespace taffrail {

inline constexpr std::string_view kBackupConfig = "taffrail.backup";
inline constexpr std::string_view kBackupIntervalConfig = "taffrail.backup.interval.ms";
inline constexpr std::string_view kBackupRetentionConfig = "taffrail.backup.retention.ms";
inline constexpr std::string_view kRelayIntervalConfig = "taffrail.relay.interval.ms";
/// The entry of BrokerRecord::settings by which a node tells that it has a bucket.
inline constexpr std::string_view kBucketSetting = "tier.bucket";

/// The item "archive".
struct ArchiveRecord {
  std::string name = {};  ///< Random; the first part of every key.
  std::string url = {};
  std::string endpoint = {};
  bool is_marked = false;        ///< The marker was written. Only a claim writes it again.
  int64_t claimed_revision = 0;  ///< Rewound::revision_base at the creation or the last claim.
};

/// The item "backup/ID".
struct BackupRecord {
  std::string id = {};  ///< "TIME-RANDOM".
  std::string archive = {};
  WallTime time = {};  ///< When its cut began.
  bool is_written = false;
  bool is_whole = false;
  bool is_kept = false;
  bool is_claimed = false;
  bool is_expired = false;   ///< It is only evidence for removal.
  int64_t restores = 0;      ///< Each restore raises it, so that a concurrent expiry fails.
  WallTime claimed_at = {};  ///< Its retention counts from here, if that is later.
  std::string trouble = {};  ///< What it lacks, and why.
};

/// The item "restore/ID". That key is the TopicMirror::source_cluster of its topics.
struct RestoreRecord {
  std::string id = {};      ///< The client draws it, so that a repeated request begins nothing.
  std::string source = {};  ///< The file SOURCE.toml; empty for this cluster's bucket.
  std::string archive = {};
  std::string backup = {};
  std::string topics = {};  ///< A pattern. Empty: all, with users and rules.
  std::string prefix = {};
  bool has_access = false;   ///< Users and rules are restored.
  bool has_topics = false;   ///< All its topics are created.
  bool has_offsets = false;  ///< Groups have their offsets in them.
  bool is_promoted = false;  ///< Only borrowed objects remain to be copied.
  std::string failure = {};  ///< Why it has ended without a promotion.
  WallTime changed_at = {};
  std::vector<std::string> remarks = {};  ///< What was not restored as the backup has it.
  /// What it leaves out: the gaps that the operator has accepted (tier/restore/backup_reader.h),
  /// and the ids of the lines that were purged when it began. A later mark must not split its
  /// readers.
  std::vector<std::string> purged = {};

  bool has_ended() const { return is_promoted || !failure.empty(); }
};

/// Offsets that a restore leaves out. An empty range says that the partition's table is lost.
struct SkippedRange {
  std::string topic;  ///< The text of the id that it had.
  int32_t partition = 0;
  Offset from;
  Offset end;
};
/// "/TOPIC_ID/PARTITION/FROM-END", as it stands in RestoreRecord::purged.
std::string text_of_gap(const PartitionKey& key, Offset from, Offset end);
std::vector<SkippedRange> skipped_ranges(const RestoreRecord& restore);
/// For an element of RestoreRecord::purged.
inline bool names_gap(const std::string& text) { return text.starts_with('/'); }

std::optional<ArchiveRecord> archive_of(const ClusterImage& image);
/// Empty if the cluster has no archive.
std::string archive_name(const ClusterImage& image);
/// Why the cluster cannot leave its archive; nothing if it can.
std::optional<std::string> why_archive_is_needed(const ClusterImage& image);
inline constexpr std::string_view kRestoreItemPrefix = "restore/";
std::ranges::subrange<ConfigMap::const_iterator> restore_items(const ClusterImage& image);
std::vector<RestoreRecord> restores_in(const ClusterImage& image);

/// For the three records above, TierRequest and TierReply.
template <class T>
std::string encode_tier(const T& value);
/// Errors: kCorrupt, kUnsupported.
template <class T>
Result<T> decode_tier(ByteView bytes);

}  // namespace taffrail
