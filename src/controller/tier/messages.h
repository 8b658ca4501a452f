// The private request about the bucket, which clients and brokers send.
#pragma once

#include <string>
#include <vector>

#include "controller/tier/archive.h"
#include "partition/tier/state.h"
#include "protocol/errors.h"

namespace taffrail {

/// The tagged field of DescribeCluster and its response that carries it.
inline constexpr uint32_t kTierTag = 10'041;

/// A range of a bundle. It is an object of its own, with one partition's records from `base` to
/// the cut.
struct BundlePart {
  uint64_t bundle = 0;  ///< 0: there is none.
  int64_t position = 0;
  int64_t size_bytes = 0;
  Offset base = {};
};

/// A partition as its leader sees it, or as a backup has it.
struct TierPartition {
  PartitionKey key = {};
  BrokerId leader = kNoBroker;  ///< kNoBroker: none has answered.
  Term term = {};
  Offset start = {};
  Offset local_start = {};
  Offset last_stable = {};
  Offset end = {};  ///< The high watermark, or the cut.
  uint64_t line = 0;
  int64_t generation = 0;
  Offset uploaded_start = {};
  Offset compacted_end = {};
  ObjectId newest = {};
  int64_t uploaded_bytes = 0;
  int64_t waiting_bytes = 0;
  bool is_borrowing = false;
  std::string source = {};  ///< While it is borrowing, this and the folder are those of its table.
  std::string source_folder = {};
  bool is_repeated = false;  ///< A partial backup has taken it from an earlier one.
  std::string trouble = {};
  BundlePart part = {};  ///< Only for a backup, and from format level 6 on.

  bool is_bundled() const { return part.bundle != 0; }
  /// The objects of the partition's own folder hold its records below this offset.
  Offset unbundled_end() const { return is_bundled() ? part.base : end; }
};

struct TierQueueStart {
  std::string group = {};
  PartitionKey key = {};
  Offset start = {};
};

struct TierTopic {
  std::string name = {};
  TopicId id = {};
  int32_t partitions = 0;
  int16_t replicas = 0;
  bool is_uploaded = false;
  ConfigMap configs = {};  ///< The effective ones; only in a backup.
};

struct TierFinding {
  std::string name = {};  ///< As in health: "bucket unreachable".
  std::string subject = {};
  std::string text = {};  ///< The cause, and what to do.
  bool is_problem = false;
};

struct TierRequest {
  /// tier/actions.cc says who may send each, and where it runs. The numbers are released.
  enum class Action : int8_t {
    kLines = -1,  ///< Only the findings about lost lines, once the search for them has ended.
    kStatus,
    kBackups,
    kCheck,
    kVerify,  ///< One partition from its `start`. The reply's `start` is where to go on.
    kCreate,
    kKeep,
    kRemove,
    kClaim,
    kPurge,
    kRestore,
    kProbe,
    kReport,
    kStarts,
    kHold,
    kEnds,
    kRelease,
    kUpload,
    /// Without partitions, it checks all but the records of `restore`'s backup. With some, it reads
    /// each from its `start`, as kVerify does.
    kVerifyBackup,
    kLeave,   ///< Forgets the archive `name`, if the cluster still has it.
    kRoutes,  ///< The bytes that the asked broker has sent to other racks.
  };
  Action action = {};
  int32_t timeout_ms = 10'000;
  std::string name = {};  ///< A backup or a line. For kLeave and kUpload, the archive.
  bool keeps = false;
  bool is_dry_run = false;
  /// The number of a cut. Unless it is 0, kBackups chooses for `restore` up to this time.
  int64_t cut = 0;
  RestoreRecord restore = {};
  std::vector<TopicId> topics = {};  ///< Empty: all that are uploaded.
  std::vector<TierPartition> partitions = {};
};

struct TierReply {
  protocol::ErrorCode error = {};  ///< With one, no list counts.
  std::string message = {};
  ArchiveRecord archive = {};
  std::vector<BackupRecord> backups = {};
  std::vector<RestoreRecord> restores = {};
  std::vector<TierTopic> topics = {};
  std::vector<TierPartition> partitions = {};
  std::vector<TierQueueStart> queues = {};
  std::vector<TierFinding> findings = {};
  int32_t first_schema_id = 0;
  int64_t hold_ms = 0;
  int64_t link_bytes = 0;  ///< This and the next are only for kRoutes.
  int64_t bucket_bytes = 0;
};

}  // namespace taffrail
