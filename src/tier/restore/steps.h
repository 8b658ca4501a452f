// The part of group 0's leader in one restore. Each step is derived from the metadata and may be
// repeated, so a new leader continues: users and rules, topics, offsets, the wait for the records,
// queues, and the promotion. The topics follow a mirror without a name until then.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "mirror/fill/offset_sender.h"
#include "tier/restore/backup_reader.h"

namespace taffrail::tier::restore {

/// The topics that the restore has created, and that still exist.
std::vector<MirrorTopic> topics_of_restore(const ClusterImage& image, const std::string& id);

TierFinding describe_gap(const std::string& topic, int32_t partition, const Gap& gap);
/// For a backup of this cluster. The partition's leader then reads those objects, and uploads the
/// records that it still has again.
Result<> record_gap(Task& task, BrokerContext& broker, const TierPartition& of, const Gap& gap);
/// Reads each of `places` from its start on, and returns before the deadline. The reply has them
/// with their new starts, and each gap both as a finding and in the `purged` of its one restore.
Result<TierReply> verify_partitions(Task& task, BrokerContext& broker, const BackupReader& backup,
                                    std::vector<TierPartition> places, Instant deadline);

/// What a backup's __consumer_offsets says about the topics of one restore.
struct SavedGroups;

/// One attempt. The arguments outlive it. Errors: kInvalid or kExists if the cluster refuses.
class Steps {
 public:
  Steps(Shard& shard, Term term, const RestoreRecord& record);

  /// Checks that the restore can begin, and lists its topics. Errors: also kNotFound.
  Result<TierReply> preview(Task& task, const BackupReader& backup);
  /// Checks the configs and rules, whether or not the names are free. The reply has the refusals as
  /// findings, and the partitions whose records a restore would read. Errors: also kNotFound.
  Result<TierReply> rehearse(Task& task, const BackupReader& backup);
  /// Stores a new restore.
  Result<> begin(Task& task);
  /// Goes as far as it can, and returns what it waits for.
  Result<std::string> advance(Task& task, const BackupReader& backup);
  /// Ends a restore that cannot go on, or forgets one that has ended. It reads no bucket.
  /// Returns whether the restore goes on.
  Result<bool> review(Task& task);

  /// advance() reads it if it is null. The caller hands it on to the next attempt.
  std::shared_ptr<const SavedGroups> saved_groups;

 private:
  const ClusterImage& image() const { return broker_.controller().image(); }
  Instant soon() const { return broker_.runtime().now() + kStepTime; }
  void remark(std::string text);
  /// Errors: also kNotLeader once the term has ended.
  Result<ControllerReply> send(Task& task, const ControllerCommand& command);
  /// Like send(), but also fails if an item of the reply has an error.
  Result<> submit(Task& task, const ControllerCommand& command);
  Result<> store(Task& task, std::string_view step, std::vector<ArchiveCommand::Change> more = {});
  Result<std::vector<MirrorTopic>> plan_topics(const BackupReader& backup);
  std::unexpected<Error> lacks_topic() const;
  Result<> try_creation(Task& task, const std::vector<MirrorTopic>& topics);
  Result<> create_topics(Task& task, const BackupReader& backup);
  std::string missing_records(Task& task, const BackupReader& backup,
                              const std::vector<MirrorTopic>& topics);
  Result<> promote(Task& task, const BackupReader& backup, std::vector<MirrorTopic> topics);

  // clients.cc
  Result<> add_access(Task& task, const MirrorAccess& access);
  /// The rules that would deny on the copies what is denied on their originals, and do not exist.
  std::vector<security::Rule> missing_denials(const MirrorAccess& access,
                                              const std::vector<MirrorTopic>& topics) const;
  void remark_on_rights(const MirrorAccess& access, const std::vector<MirrorTopic>& topics);
  Result<> add_denials(Task& task, const MirrorAccess& access,
                       const std::vector<MirrorTopic>& topics);
  Result<> read_groups(Task& task, const BackupReader& backup,
                       const std::vector<MirrorTopic>& topics);
  Result<> add_users(Task& task, const std::vector<SetCredential>& users);
  Result<> add_group_configs(Task& task, const std::vector<SetGroupConfigs>& groups);
  Result<> add_offsets(Task& task, const BackupReader& backup,
                       const std::vector<MirrorTopic>& topics);
  Result<> add_queues(Task& task, const BackupReader& backup,
                      const std::vector<MirrorTopic>& topics);
  mirror::OffsetSender offset_sender() const;
  /// A refusal becomes a remark. Errors: kUnavailable.
  Result<> commit(Task& task, std::vector<MirrorOffset> offsets);

  Shard& shard_;
  BrokerContext& broker_;
  const Term term_;
  RestoreRecord record_;
  const std::string key_;
  std::string stored_;  ///< The item as this attempt knows it.
};

}  // namespace taffrail::tier::restore
