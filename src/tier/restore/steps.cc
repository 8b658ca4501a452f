#include "tier/restore/steps.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "client/connection.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"
#include "controller/mirror/denials.h"
#include "controller/mirror/filters.h"
#include "controller/tier/configs.h"
#include "mirror/service.h"
#include "runtime/limit.h"
#include "runtime/log.h"
#include "security/identity.h"

namespace taffrail::tier::restore {
namespace {

const NoteKind kNoteRestoreStep("tier.restore");

constexpr size_t kRestoreRemarksMax = 100;
constexpr size_t kRestoreRemarkBytesMax = 1000;
constexpr Duration kRestoreItemTime = 3600_s;
constexpr int32_t kRestoreSkipsSchemaIds = 10'000;

ConfigMap configs_of_restored(const TierTopic& topic, bool has_bucket) {
  ConfigMap configs = topic.configs;
  std::erase_if(configs, [&](const auto& config) {
    const std::string& name = config.first;
    // The first name other brokers, and the second would keep restored records out of backups.
    if (name.ends_with(".throttled.replicas") || name == "remote.log.copy.disable") return true;
    // Whether the relay pays, and can work, depends on the racks of this cluster.
    if (name == kRelayConfig) return true;
    return !has_bucket &&
           (name == kBackupConfig || name.starts_with("remote.") || name.starts_with("local."));
  });
  // The records of an old backup would otherwise expire as they arrive.
  if (topic.is_uploaded && TopicConfig::from(configs).deleted)
    configs[std::string(kRetentionPausedConfig)] = "true";
  return configs;
}

// Two values may conflict only once an inherited one is set on the topic, or only in this cluster.
// Returns the changes, none of which deletes more.
ConfigMap fit_configs(const ClusterImage& image, ConfigMap& configs) {
  ConfigMap changes = with_fitting_local_retention(image, configs, {});
  if (const TopicConfig own = TopicConfig::from(configs);
      own.min_compaction_lag_ms > own.max_compaction_lag_ms)
    changes["max.compaction.lag.ms"] = std::to_string(own.min_compaction_lag_ms);
  for (const auto& [name, value] : changes) configs[name] = value;
  return changes;
}

std::vector<std::vector<MirrorTopic>> in_creatable_pieces(const std::vector<MirrorTopic>& topics) {
  std::vector<std::vector<MirrorTopic>> pieces;
  int64_t partitions = 0;
  for (const MirrorTopic& topic : topics) {
    partitions += topic.partitions;
    if (pieces.empty() || partitions > kNewPartitionsMax / 20) {
      pieces.emplace_back();
      partitions = topic.partitions;
    }
    pieces.back().push_back(topic);
  }
  return pieces;
}

std::vector<TopicId> ids_of_restored(const std::vector<MirrorTopic>& topics) {
  std::vector<TopicId> ids;
  ids.reserve(topics.size());
  for (const MirrorTopic& topic : topics) ids.push_back(topic.id);
  return ids;
}

}  // namespace

std::vector<MirrorTopic> topics_of_restore(const ClusterImage& image, const std::string& id) {
  const std::string key = std::string(kRestoreItemPrefix) + id;
  std::vector<MirrorTopic> topics;
  for (const auto& [topic_id, topic] : image.topics())
    if (topic.mirror.origin() == CopyOrigin::kBackup && topic.mirror.source_cluster == key)
      topics.push_back(
          {topic.name, topic_id, static_cast<int32_t>(topic.partitions.size()), topic.mirror});
  return topics;
}

Steps::Steps(Shard& shard, Term term, const RestoreRecord& record)
    : shard_(shard),
      broker_(shard.broker()),
      term_(term),
      record_(record),
      key_(std::string(kRestoreItemPrefix) + record.id),
      stored_(encode_tier(record)) {}

void Steps::remark(std::string text) {
  if (record_.remarks.size() >= kRestoreRemarksMax) {
    broker_.runtime().log().warn("tier", "restore {}: {}", record_.id, escaped(text));
    text = "the log of the metadata's leader has further warnings";
  }
  text.resize(std::min(text.size(), kRestoreRemarkBytesMax));
  if (std::ranges::count(record_.remarks, text) == 0) record_.remarks.push_back(std::move(text));
}

Result<ControllerReply> Steps::send(Task& task, const ControllerCommand& command) {
  return broker_.controller().submit_as_leader(task, command, term_, soon());
}

Result<> Steps::submit(Task& task, const ControllerCommand& command) {
  const ControllerReply reply = TRY(send(task, command));
  for (const ItemReply& item : reply.items) {
    if (item.error == protocol::ErrorCode::kInvalidUpdateVersion)
      return fail(Errc::kBusy, item.message);
    TRY(client::check_code(item.error, item.name, item.message));
  }
  return {};
}

Result<> Steps::store(Task& task, std::string_view step, std::vector<ArchiveCommand::Change> more) {
  record_.changed_at = broker_.shard_clearances().agreed_time();
  more.push_back({key_, stored_, encode_tier(record_)});
  broker_.runtime().note(kNoteRestoreStep, [&](Note& note) {
    note.says("stores that the restore of backup {} has {}", record_.backup, step);
  });
  TRY(submit(task, ArchiveCommand{term_.value, more}));
  stored_ = more.back().after;
  broker_.runtime().log().info("tier", "the restore of backup {} has {}", record_.backup, step);
  return {};
}

Result<std::vector<MirrorTopic>> Steps::plan_topics(const BackupReader& backup) {
  const std::vector<const TierTopic*> chosen =
      TRY(choose_topics(backup.manifest(), record_.topics));
  const bool has_bucket = !broker_.config().tier.url.empty();
  std::vector<MirrorTopic> topics;
  std::map<std::string, std::vector<std::string>> odd;
  for (const TierTopic* each : chosen) {
    const TierTopic& topic = *each;
    const int16_t replicas = replicas_by_default(image(), {}, topic.replicas);
    topics.push_back({record_.prefix + topic.name,
                      {},
                      topic.partitions,
                      {.source_cluster = key_, .source_topic = topic.name, .source_id = topic.id},
                      configs_of_restored(topic, has_bucket),
                      replicas});
    for (const auto& [name, value] : fit_configs(image(), topics.back().configs))
      odd[fmt::format("topics that get {}={}, to fit their other configs", name, value)].push_back(
          topic.name);
    if (replicas < topic.replicas) odd["topics that get fewer replicas"].push_back(topic.name);
    if (has_bucket && TopicConfig::from(topic.configs).is_copy_disabled)
      odd["topics that upload again, without remote.log.copy.disable"].push_back(topic.name);
    if (!topic.is_uploaded)
      odd["topics that were not backed up, and stay empty"].push_back(topic.name);
    for (int32_t p = 0;
         topic.is_uploaded && p < std::min<int64_t>(topic.partitions, kNewPartitionsMax); ++p) {
      const std::string name = fmt::format("{}-{}", topic.name, p);
      const TierPartition& entry = backup.entry({topic.id, p});
      if (!entry.source.empty())
        odd[fmt::format("partitions that may need the earlier cluster's bucket as the source {}",
                        escaped(entry.source))]
            .push_back(name);
      if (!backup.gaps(entry.key).empty())
        odd["partitions that are restored without their missing objects"].push_back(name);
      if (entry.is_borrowing)
        odd["partitions that were borrowing, and are copied to the brokers' disks"].push_back(name);
      if (!backup.has({topic.id, p}) || entry.is_repeated ||
          (backup.manifest().backup.is_whole && !entry.trouble.empty()))
        odd["partitions that the backup has in an older state, or empty"].push_back(name);
    }
  }
  if (!is_whole_for(backup.manifest(), record_.topics)) {
    remark("the backup is partial, so records may be missing and transactions incomplete");
    if (const std::string& why = backup.manifest().backup.trouble; !why.empty())
      remark("the backup reports: " + why);
  }
  remark_on_rights(backup.manifest().access, topics);
  if (!has_bucket) remark("this cluster has no bucket, so the topics are not backed up or tiered");
  for (const auto& [what, names] : odd) remark(what + ": " + joined_up_to(10, names));
  return topics;
}

std::unexpected<Error> Steps::lacks_topic() const {
  return fail(Errc::kNotFound,
              fmt::format("backup {} has no such topic; for a deleted topic, choose an earlier "
                          "backup with --at or --id",
                          record_.backup));
}

Result<> Steps::try_creation(Task& task, const std::vector<MirrorTopic>& topics) {
  CreateTopicsCommand trial{{}, /*validate_only=*/true};
  for (const MirrorTopic& topic : topics) {
    trial.topics.push_back({topic.name, topic.partitions, topic.replicas, {}, topic.configs});
    // As for a mirror, the limits of teams do not apply to the pause.
    trial.topics.back().configs.erase(std::string(kRetentionPausedConfig));
  }
  const ControllerReply reply = TRY(send(task, trial));
  const ReservedNames reserved(image());
  for (const ItemReply& item : reply.items)
    // A mirror reserves a name against the trial, which checks that late, but not against a
    // restore.
    if (item.error != protocol::ErrorCode::kPolicyViolation ||
        item.name == security::kSchemasTopic || !reserved.refusal(item.name))
      TRY(client::check_code(item.error, item.name, item.message));
  return {};
}

Result<TierReply> Steps::preview(Task& task, const BackupReader& backup) {
  // The leader of each new partition reads the manifest itself.
  if (!has_first_format(backup.manifest()))
    if (auto why = why_delivery_level_is_missing(image(), "A restore of this backup"))
      return fail(Errc::kInvalid, *std::move(why));
  const std::vector<MirrorTopic> topics = TRY(plan_topics(backup));
  if (topics.empty() && !record_.topics.empty()) return lacks_topic();
  TierReply reply{.backups = {backup.manifest().backup}, .restores = {record_}};
  for (const std::vector<MirrorTopic>& piece : in_creatable_pieces(topics))
    TRY(try_creation(task, piece));
  const std::vector<security::Rule> denials = missing_denials(backup.manifest().access, topics);
  for (const auto& [name, mirror] : image().mirrors())
    TRY(check_denials_stay(mirror, {denials.begin(), denials.end()}));
  for (const MirrorTopic& topic : topics) {
    const bool has_records = backup.has({topic.mirror.source_id, 0});
    reply.topics.push_back({topic.name, {}, topic.partitions, topic.replicas, has_records});
  }
  return reply;
}

Result<> Steps::begin(Task& task) {
  stored_.clear();
  if (archive_name(image()) != record_.archive) return store(task, "begun");
  // A backup of this archive without an item is that of a copied cluster, or predates a rewind.
  const auto item = image().archive_items().find("backup/" + record_.backup);
  if (item == image().archive_items().end()) return store(task, "begun");
  BackupRecord own = TRY(decode_tier<BackupRecord>(as_bytes(item->second)));
  if (own.is_expired) return fail(Errc::kNotFound, fmt::format("backup {} has expired", own.id));
  ++own.restores;
  return store(task, "begun", {{item->first, item->second, encode_tier(own)}});
}

Result<> Steps::create_topics(Task& task, const BackupReader& backup) {
  // A new leader may not have applied its predecessor's steps yet, and must not repeat them.
  TRY(submit(task, ArchiveCommand{term_.value, {{key_, stored_, stored_}}}));
  // Rules come first, because they may protect a topic.
  if (record_.topics.empty() && !record_.has_access) {
    TRY(add_access(task, backup.manifest().access));
    record_.has_access = true;
    TRY(store(task, "added users and rules"));
  }
  const std::vector<MirrorTopic> topics = TRY(plan_topics(backup));
  TRY(add_denials(task, backup.manifest().access, topics));
  for (std::vector<MirrorTopic>& piece : in_creatable_pieces(topics)) {
    MirrorChange change{.kind = MirrorChange::Kind::kCreate};
    // One jump is enough.
    const int64_t used = backup.manifest().floors.producer_id;
    if (used > image().next_producer_id() || (archive_name(image()) != record_.archive &&
                                              topics_of_restore(image(), record_.id).empty()))
      change = MirrorChange::creation_above_producers(record_.archive, used);
    change.topics = std::move(piece);
    TRY(submit(task, make_mirror_command(change)));
  }
  if (record_.topics.empty()) TRY(add_group_configs(task, backup.manifest().groups));
  record_.has_topics = true;
  record_.is_promoted = topics.empty();
  return store(task, "created its topics");
}

std::string Steps::missing_records(Task& task, const BackupReader& backup,
                                   const std::vector<MirrorTopic>& topics) {
  std::map<TopicId, TopicId> sources;
  for (const MirrorTopic& topic : topics) sources[topic.id] = topic.mirror.source_id;
  const MirrorReply seen =
      mirror::Service::of(broker_).survey(task, ids_of_restored(topics), soon());
  uint64_t partitions = 0;
  uint64_t offsets = 0;
  for (const MirrorPartition& here : seen.partitions) {
    const TierPartition& of = backup.entry({sources[here.key.topic], here.key.partition});
    if (here.leader != kNoBroker && here.end >= of.end && here.start >= of.start) continue;
    ++partitions;
    offsets += static_cast<uint64_t>(std::max<int64_t>(of.end - std::max(here.end, of.start), 0));
  }
  if (partitions == 0) return {};
  return fmt::format("copying {} into {}", count_of(offsets, "more offset"),
                     count_of(partitions, "partition"));
}

Result<> Steps::promote(Task& task, const BackupReader& backup, std::vector<MirrorTopic> topics) {
  if (TRY(plan_topics(backup)).size() > topics.size())
    remark("some of the topics were deleted during the restore");
  TRY(add_queues(task, backup, topics));
  TRY(store(task, "opened its queues"));
  MirrorChange change{.kind = MirrorChange::Kind::kPromote, .is_forced = true};
  // Clients may remember schemas that were registered after the backup.
  if (record_.topics.empty() ||
      std::ranges::count(topics, security::kSchemasTopic, &MirrorTopic::name) > 0) {
    const int32_t used =
        std::min(backup.manifest().floors.schema_id, INT32_MAX - kRestoreSkipsSchemaIds);
    change.first_schema_id =
        std::max(narrow_floor(record_.changed_at), used + kRestoreSkipsSchemaIds);
  }
  change.topics = std::move(topics);
  TRY(submit(task, make_mirror_command(change)));
  TRY(review(task));
  return {};
}

Result<std::string> Steps::advance(Task& task, const BackupReader& backup) {
  if (!record_.has_topics) {
    const Result<> made = create_topics(task, backup);
    if (!made && (made.error().code == Errc::kInvalid || made.error().code == Errc::kExists)) {
      record_.failure = made.error().message;
      TRY(store(task, "failed"));
    }
    TRY(made);
  }
  std::vector<MirrorTopic> topics = topics_of_restore(image(), record_.id);
  // Clients wait longer for records than for their offsets.
  if (!record_.has_offsets && !topics.empty()) {
    TRY(add_offsets(task, backup, topics));
    record_.has_offsets = true;
    TRY(store(task, "committed its offsets"));
  }
  std::string missing = missing_records(task, backup, topics);
  if (missing.empty() && !topics.empty()) TRY(promote(task, backup, std::move(topics)));
  return missing;
}

Result<bool> Steps::review(Task& task) {
  const int64_t age_ms = broker_.shard_clearances().agreed_time().ms - record_.changed_at.ms;
  if (record_.has_ended() &&
      age_ms < drawn_limit(broker_.runtime(), "tier.restore_item", kRestoreItemTime, 120_s).ms())
    return false;
  const std::vector<MirrorTopic> topics = topics_of_restore(image(), record_.id);
  if (record_.has_ended()) {
    // The item keeps a backup of this cluster, and so the objects that are borrowed from it.
    TierRequest question{.action = TierRequest::Action::kReport, .timeout_ms = 2000};
    question.topics = ids_of_restored(topics);
    std::map<PartitionKey, bool> may_borrow;
    for (const MirrorTopic& topic : topics)
      if (TopicConfig::from(image().find_topic(topic.id)->configs).is_tiered)
        for (int32_t p = 0; p < topic.partitions; ++p) may_borrow[{topic.id, p}] = true;
    if (!topics.empty())
      for (const TierPartition& one : shard_.ask_all(task, question).partitions)
        may_borrow[one.key] = one.is_borrowing;
    if (std::ranges::none_of(may_borrow, [](const auto& one) { return one.second; }))
      TRY(submit(task, ArchiveCommand{term_.value, {{key_, stored_, ""}}}));
    return false;
  }
  if (!record_.has_topics && age_ms > kRestoreItemTime.ms())
    record_.failure = "its topics could not be created within an hour";
  else if (record_.has_topics && topics.empty())
    record_.failure = "its topics were deleted";
  else if (record_.has_topics)
    record_.is_promoted = std::ranges::none_of(
        topics, [](const MirrorTopic& one) { return one.mirror.role == MirrorRole::kFollowing; });
  if (record_.has_ended()) TRY(store(task, record_.is_promoted ? "finished" : "failed"));
  return !record_.has_ended();
}

}  // namespace taffrail::tier::restore
