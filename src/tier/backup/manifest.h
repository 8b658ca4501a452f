// The object ARCHIVE/backups/ID, which names a consistent state of all uploads.
#pragma once

#include <string>
#include <vector>

#include "controller/mirror/messages.h"
#include "controller/tier/messages.h"
#include "net/s3/bucket.h"

namespace taffrail::tier {

struct Manifest {
  BackupRecord backup = {};
  std::string cluster = {};
  std::vector<TierTopic> topics = {};
  /// In the order of their keys. Those of a topic that is not uploaded serve only for removal.
  std::vector<TierPartition> partitions = {};
  std::vector<TierQueueStart> queues = {};
  std::vector<TopicId> deleted = {};
  std::vector<SetGroupConfigs> groups = {};
  MirrorAccess access = {};
  MirrorFloors floors = {};  ///< The next producer id, and the floor of schema ids.
  /// The backup is partial only in the partitions that are repeated, or have a `trouble`.
  bool is_whole_elsewhere = false;

  /// Even a whole backup lacks the newest records of a topic whose uploads are disabled.
  bool is_whole_in(const TierPartition& entry) const {
    return entry.trouble.empty() && (backup.is_whole || (is_whole_elsewhere && !entry.is_repeated));
  }
};

/// Whether a broker of version 0.5 can decode it.
bool has_first_format(const Manifest& manifest);

/// The users' topics that `pattern` names or matches; all for an empty one. Errors: kInvalid.
Result<std::vector<const TierTopic*>> choose_topics(const Manifest& manifest,
                                                    const std::string& pattern);
/// Whether a restore of those topics gets what it would get from a whole backup. Without a pattern
/// it also needs the users and rules.
bool is_whole_for(const Manifest& manifest, const std::string& pattern);
/// The beginning of the ids of that millisecond. Ids sort by time.
std::string id_of_time(WallTime time);

Slice encode_manifest(const Manifest& manifest);
/// Errors: kCorrupt, kUnsupported.
Result<Manifest> decode_manifest(ByteView bytes);
Result<Manifest> read_manifest(Task& task, s3::Bucket& bucket, const std::string& archive,
                               const std::string& id, Instant deadline);
/// Reads only Manifest::backup.
Result<BackupRecord> read_manifest_head(Task& task, s3::Bucket& bucket, const std::string& archive,
                                        const std::string& id, Instant deadline);
/// "ARCHIVE/backups/".
std::string backups_folder(const std::string& archive);

/// The number by which an operator names a line. A restored topic has the lines of its source, so
/// the topic is a part of it.
uint64_t line_id(const PartitionKey& key, uint64_t line);
/// That number as messages and the marks of purges spell it: 16 hexadecimal digits.
std::string text_of_line_id(uint64_t id);
/// "ARCHIVE/purged/". A manifest never changes, so an object there records each purge of an entry.
std::string purged_folder(const std::string& archive);
/// The name of such an object within the folder: "BACKUP/LINE_ID".
std::string purge_mark(const std::string& backup, uint64_t line_id);
/// The ids of the backup's purged lines, as the marks spell them.
Result<std::vector<std::string>> read_purged(Task& task, s3::Bucket& bucket,
                                             const std::string& archive, const std::string& backup,
                                             Instant deadline);
/// Empties the entries of those lines. The backup is then partial.
void leave_out_purged(Manifest& manifest, const std::vector<std::string>& purged);

}  // namespace taffrail::tier
