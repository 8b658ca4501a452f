// Operations on backups and the bucket.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/metadata.h"
#include "controller/tier/messages.h"

namespace taffrail::admin {

/// Sends the request, and repeats it after retriable errors. Errors: the reply's own; kUnsupported
/// from Apache Kafka or an earlier release.
Result<TierReply> ask_tiers(Task& task, client::Cluster& cluster, const TierRequest& request,
                            Instant deadline);
/// Asks all brokers at once for the bytes that they have sent to other racks, for up to a second.
std::map<BrokerId, Result<TierReply>> ask_for_routes(Task& task, client::Cluster& cluster);
/// Returns once a backup that began after the call is written. It may be partial.
Result<BackupRecord> create_backup(Task& task, client::Cluster& cluster, bool keeps,
                                   Instant deadline);
/// Makes the cluster forget its archive, and returns the status from before.
Result<TierReply> leave_archive(Task& task, client::Cluster& cluster, Instant deadline);
/// Sets the archive and the backup of `what`. Without a backup's id it takes that of the same
/// unfinished restore, or else the newest that is whole for its topics and not after `at`. Errors:
/// kNotFound; kInvalid if several clusters have written to the source.
Result<BackupRecord> choose_backup(Task& task, client::Cluster& cluster, RestoreRecord& what,
                                   std::optional<WallTime> at, Instant deadline);
/// It is told what a restore waits for, and may move the deadline.
using RestoreWatch = std::function<void(const TierFinding&, Instant& deadline)>;
/// Begins or rejoins a restore of the backup that choose_backup() takes, and waits until its topics
/// are writable. The reply has them, and the restore with its remarks. After kTimedOut it goes on.
Result<TierReply> restore_backup(Task& task, client::Cluster& cluster, RestoreRecord what,
                                 std::optional<WallTime> at, Instant deadline,
                                 const RestoreWatch& watch = nullptr);
/// Reads all that a restore of `what` would need, after choose_backup(). The reply has the topics,
/// the partitions with records, and the findings. Its one restore is `what` with remarks, and
/// restore_backup() of that skips what is missing. `watch` hears of the progress.
Result<TierReply> verify_backup(Task& task, client::Cluster& cluster, const RestoreRecord& what,
                                Instant deadline, const RestoreWatch& watch = nullptr);
/// Reads every object that the topic needs. The findings name the bad ones.
Result<TierReply> verify_objects(Task& task, client::Cluster& cluster, const std::string& topic,
                                 Instant deadline);

}  // namespace taffrail::admin
