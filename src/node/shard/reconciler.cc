#include "node/shard/reconciler.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "coordinator/kinds.h"
#include "node/shard/announcer.h"
#include "node/shard/log_members.h"
#include "node/shard/trash.h"
#include "partition/mirror/mirroring.h"
#include "partition/queues/queues.h"
#include "runtime/limit.h"
#include "storage/store.h"

namespace taffrail {
namespace {

const NoteKind kNoteOpen("node.open_replica");
const NoteKind kNoteClose("node.close_replica");

// No other replica can restore the end of this log, so the partition goes on without it.
void report_cut_log(Runtime& runtime, Notices& notices, const RecoveryReport& recovery,
                    const Log& log) {
  if (!log.promise().possibly_longer() ||
      std::ranges::none_of(recovery.damage, [&](const Damage& damage) {
        return !damage.log || *damage.log == log.key();
      }))
    return;
  runtime.log().error("node",
                      "{}: the only replica was damaged. Any records from offset {} on are "
                      "lost, and new records get their offsets",
                      log.name(), log.next_offset().value);
  notices["log cut"] = {
      "damage may have cost partitions with one replica their newest records, whose offsets are "
      "used again. "
      "The broker's log names them with \"the only replica was damaged\". Restore a backup, or "
      "write the records again "
      "and check the offsets of their groups. This note ends at the next restart",
      false};
}

// Visits the `chosen` topics, or else all, in the order of their ids. A topic that is created
// between two turns may be left out, but its creation asks for another pass.
void for_each_topic_in_turns(Task& task, Runtime& runtime, const ClusterView& cluster,
                             const std::optional<std::set<TopicId>>& chosen,
                             const std::function<void(const TopicRecord&)>& visit) {
  constexpr size_t kPartitionsPerTurn = 1000;
  size_t partitions = 0;
  const auto visit_and_yield = [&](const TopicRecord& topic) {
    visit(topic);
    partitions += topic.partitions.size();
    if (partitions < drawn_limit(runtime, "turns", kPartitionsPerTurn, 0)) return;
    partitions = 0;
    const LowPriority low_priority(task);
    task.scheduler().yield(task);
  };
  if (chosen) {
    for (const TopicId& id : *chosen)
      if (const TopicRecord* topic = cluster.image().find_topic(id)) visit_and_yield(*topic);
    return;
  }
  for (auto at = cluster.image().topics().begin(); at != cluster.image().topics().end();) {
    const TopicId id = at->first;
    visit_and_yield(at->second);
    at = cluster.image().topics().upper_bound(id);
  }
}

// Another replica gets its vote only by an entry of the sole voter's log. If that log lacks the
// entry, it is an old copy, even if no node that knows its position can be reached (I-R21).
bool has_forgotten_voter(const ClusterImage& image, const PartitionRecord& record, const Log& log,
                         const ReplicaId& self) {
  if (record.joined.empty() || log.promise().possibly_longer()) return false;
  const auto members = members_if_sole_voter(log, self, record.first_members());
  const auto is_forgotten = [&](const ReplicaId& voter) {
    const BrokerRecord* broker = image.find_broker(voter.node);
    return voter != self && record.joined_at(voter) >= std::max<int64_t>(members->revision, 1) &&
           broker != nullptr && broker->replica_of(log.key()) == voter;
  };
  // A replica that is still being filled has not reached its own membership.
  return members && members->revision >= log.promise().joined() &&
         std::ranges::any_of(record.moving() ? record.original : record.replicas, is_forgotten);
}

// `record` is the partition in this broker's metadata.
std::string why_not_here(const PartitionRecord* record) {
  if (record == nullptr) return "its metadata has no such partition";
  std::string text = fmt::format("revision {} of the assignment names only", record->revision);
  for (const ReplicaId& replica : record->everywhere())
    text += fmt::format(" n{}", replica.node.value);
  return text;
}

}  // namespace

void Reconciler::join(const ClusterView& cluster, Store* store, RaftDriver* driver) {
  CHECK(directory_failed_ || (store != nullptr && driver != nullptr), "a shard opens, then joins");
  cluster_ = &cluster;
  store_ = store;
  driver_ = driver;
}

void Reconciler::stop(Task& task) {
  shard_.coordinators.stop_all(task);
  for (auto& [key, partition] : partitions_) partition->stop(task);
  partitions_.clear();
  shard_.coordinators.clear();
}

void Reconciler::set_registered() {
  registered_ = true;
  for (const auto& [id, topic] : cluster_->image().topics()) old_topics_.insert(id);
}

bool Reconciler::has_all_logs() const {
  return all_logs_at_ && store_->wal().durable() >= *all_logs_at_;
}

void Reconciler::on_applied(const std::vector<TopicId>& topics) {
  if (changed_topics_) changed_topics_->insert(topics.begin(), topics.end());
  configs_given_ = false;
  wake();
}

void Reconciler::on_quarantine(const PartitionKey& key, const std::string& invariant) {
  quarantines_.push_back({key, invariant});
  wake();
}

void Reconciler::on_directory_failed() {
  directory_failed_ = true;
  wake();
}

void Reconciler::wake() {
  pass_wanted_ = true;
  wake_.notify_all();
}

void Reconciler::give_configs() {
  if (std::exchange(configs_given_, true)) return;
  const TopicRecord* topic = nullptr;
  TopicConfig config;
  for (const auto& [key, partition] : partitions_) {
    if (topic == nullptr || topic->id != key.topic) {
      topic = cluster_->image().find_topic(key.topic);
      if (topic != nullptr) config = effective_config(*topic);
    }
    if (topic != nullptr) partition->set_config(config);
    if (topic != nullptr) partition->mirroring().set_wanted(topic->mirror);
  }
}

// Nothing more becomes durable here, so nothing more is acknowledged and other replicas lead. The
// logs stay untouched.
void Reconciler::drop_all_replicas(Task& task) {
  if (driver_) driver_->stop(task);
  while (!partitions_.empty()) {
    const auto it = partitions_.begin();
    const PartitionKey key = it->first;
    stop_replica(task, *it->second);
    shard_.on_leadership(*it->second);
    erase_replica(key);
  }
}

TopicConfig Reconciler::effective_config(const TopicRecord& topic) const {
  TopicConfig config =
      TopicConfig::from(with_cluster_defaults(topic.configs, shard_.broker_configs));
  // An entry reaches a broker of an earlier release in one message, and its link queues 64 MiB.
  if (feature_level(cluster_->image(), kFormatVersion) < 3)
    config.max_message_bytes = std::min(config.max_message_bytes, 56 << 20);
  // Before this start's registration, the image may name a cleanup.policy that was changed since.
  if (registered_ && feature_level(cluster_->image(), kFormatVersion) >= 1)
    config.allow_compaction(shard_.broker_configs);
  // It may also have write.caching, although that was switched off since.
  if (!registered_) config.write_caching = false;
  return config;
}

void Reconciler::run(Task& task) {
  while (!task.cancelled()) {
    if (!pass_wanted_) {
      if (!wake_.wait(task)) return;
      continue;
    }
    pass_wanted_ = false;
    shard_.announcer.send_leaders_to_new_brokers();
    const Result<> done = reconcile(task);
    if (done || task.cancelled()) continue;
    runtime_.log().error("node",
                         "cannot open a replica as the cluster's metadata requires: {}; retrying",
                         done.error().text());
    pass_wanted_ = true;
    changed_topics_.reset();
    if (!runtime_.sleep_for(task, 500_ms)) return;
  }
}

// The image never goes back in time, so a topic that has disappeared from it was deleted.
void Reconciler::forget_deleted_topics(const TopicSelection& changed) {
  const TopicTable& topics = cluster_->image().topics();
  if (!changed)
    for (const auto& [id, topic] : topics) topics_seen_.insert(id);
  std::vector<TopicId> deleted;
  for (const TopicId& id : changed ? *changed : topics_seen_)
    topics.contains(id) ? void(topics_seen_.insert(id)) : deleted.push_back(id);
  for (const TopicId& id : deleted) {
    topics_seen_.erase(id);
    shard_.announcer.forget_topic(id);
  }
  if (!changed || !changed->empty()) shard_.coordinators.on_topics_changed(!deleted.empty());
}

// Whether the partition's log holds a newer assignment than the image, one that brings this replica
// back. The log follows its own leader, not group 0, and that leader relies on its contents.
bool Reconciler::comes_back(const PartitionKey& key, const Partition& partition) const {
  const PartitionRecord* record = cluster_->image().find_partition(key);
  if (record == nullptr || partition.group() == nullptr) return false;
  const Configuration& members = partition.group()->configuration();
  return members.revision > record->revision && members.is_member(shard_.self);
}

// The image may change during every wait, so the work is collected first, and each item is looked
// up again before it is done.
Result<> Reconciler::open_and_close(Task& task, const TopicSelection& changed) {
  std::set<PartitionKey> wanted;
  std::vector<std::pair<TopicId, int32_t>> to_open;
  const auto plan_topic = [&](const TopicRecord& topic) {
    std::optional<TopicConfig> config;
    partitions_reconciled_ += topic.partitions.size();
    for (size_t p = 0; p < topic.partitions.size(); ++p) {
      const PartitionKey key{topic.id, static_cast<int32_t>(p)};
      if (shard_of(key, runtime_.shape()) != runtime_.shard()) continue;
      if (!is_assigned_here(topic.partitions[p])) continue;
      wanted.insert(wanted.end(), key);
      const auto open = partitions_.find(key);
      if (open == partitions_.end()) {
        // A partition without a log here may have moved away. A stale image would recreate it empty
        // under its old identity. The image is recent enough once this start's registration is
        // applied. A log that may have lost its membership needs that assignment too.
        // So does a sole voter, because no other voter would tell it of a move (I-R21).
        const Log* log = store_->find_log(key);
        if (registered_ ||
            (log != nullptr && !log->promise().hard_state_doubtful() &&
             (cluster_->image().brokers().size() <= 1 ||
              !members_if_sole_voter(*log, shard_.self, topic.partitions[p].first_members()))))
          to_open.push_back({topic.id, key.partition});
      } else if (topic.partitions[p].is_newer_than(open->second->log().last().term)) {
        wanted.erase(key);  // A snapshot has taken the image past the loss and the new partition.
      } else {
        if (!config) config = effective_config(topic);
        open->second->set_config(*config);
        open->second->mirroring().set_wanted(topic.mirror);
      }
    }
  };
  for_each_topic_in_turns(task, runtime_, *cluster_, changed, plan_topic);
  if (task.cancelled()) return fail(Errc::kCancelled);
  // A partition that cannot be opened holds up no other. The next pass tries it again.
  Result<> opened;
  for (size_t count = 0; const auto& [id, partition] : to_open) {
    if (++count % 64 == 0) runtime_.scheduler().yield(task);
    const TopicRecord* topic = cluster_->image().find_topic(id);
    if (topic == nullptr || shard_.trash.is_removing({id, partition})) continue;
    // The replica may have moved away meanwhile, and the trash may have deleted its log.
    if (!is_assigned_here(topic->partitions[static_cast<size_t>(partition)])) continue;
    if (Result<> one = open_partition(task, *topic, partition); !one) opened = std::move(one);
    if (task.cancelled()) return fail(Errc::kCancelled);
  }
  std::vector<PartitionKey> to_close;
  for (const auto& [key, partition] : partitions_)
    if ((!changed || changed->contains(key.topic)) && !wanted.contains(key) &&
        !comes_back(key, *partition))
      to_close.push_back(key);
  for (const PartitionKey& key : to_close) {
    close_partition(task, key);
    if (cluster_->image().find_topic(key.topic) == nullptr)
      shard_.announcer.forget_leaders(key.topic);
  }
  return opened;
}

Result<> Reconciler::reconcile(Task& task) {
  const TopicSelection changed = std::exchange(changed_topics_, std::set<TopicId>());
  forget_deleted_topics(changed);
  if (directory_failed_) {
    drop_all_replicas(task);
    return {};
  }
  if (feature_level(cluster_->image(), kFormatVersion) >= 2) store_->allow_data_files();
  if (feature_level(cluster_->image(), kFormatVersion) >= 3) driver_->allow_heartbeat_differences();
  driver_->peers_read_level_5 =
      feature_level(cluster_->image(), kFormatVersion) >= kOperationsFormatLevel;
  const bool is_whole = registered_ && !changed;
  const Result<> opened = open_and_close(task, changed);
  if (task.cancelled()) return fail(Errc::kCancelled);
  if (is_whole && opened && !all_logs_at_) all_logs_at_ = store_->wal().last();
  shard_.trash.review(changed, registered_);
  // An unclean election may have given up entries of a log while that was in the trash.
  for (const auto& [key, invariant] : auto(quarantines_)) {
    const Partition* partition = partitions_.contains(key) ? partitions_.at(key).get() : nullptr;
    if (partition == nullptr || partition->group() == nullptr ||
        partition->group()->quarantine().empty() || !shard_.trash.is_from_trash(partition->log()))
      continue;
    close_partition(task, key);
    TRY(shard_.trash.discard_returned(task, key));
  }
  return opened;
}

bool Reconciler::is_assigned_here(const PartitionRecord& record) const {
  const std::vector<ReplicaId> everywhere = record.everywhere();
  return std::find(everywhere.begin(), everywhere.end(), shard_.self) != everywhere.end();
}

PartitionOptions Reconciler::partition_options() {
  constexpr uint32_t kQueueScaleMax = 256;  // The queue shrinks as that of a link does.
  PartitionOptions options;
  options.replica_lag_max = config_.replica_lag_max;
  options.producer_expiration = config_.producer_expiration;
  options.housekeeping_interval = config_.housekeeping_interval;
  options.scrub_round = config_.scrub_round;
  options.lock_drain_max = config_.queues.drain_max;
  options.snapshot_entries = config_.snapshot_entries;
  options.uncommitted_max /= std::min(config_.storage.scale_down, kQueueScaleMax);
  options.compaction_bytes = config_.storage.compaction_memory / runtime_.shard_count();
  options.decompressed_bytes = config_.decompressed_bytes;
  options.heavy = &heavy_;
  options.clearances = &shard_.clearances;
  options.scans = &scans_;
  options.schema_ids = &shard_.schema_ids;
  options.check_compressed = config_.check_compressed;
  return options;
}

Result<> Reconciler::open_partition(Task& task, const TopicRecord& topic, int32_t partition) {
  const PartitionKey key{topic.id, partition};
  CHECK(!partitions_.contains(key), "a shard has one replica of a partition");
  Log* log = store_->find_log(key);
  const bool fresh = log == nullptr;
  // The trash reports it, and asks for another pass once an operator has purged it.
  if (!fresh && shard_.trash.is_stray(*log)) return {};
  // Only a topic that is older than this start can have lost its log here.
  const bool old = !registered_ || old_topics_.contains(topic.id);
  const PartitionRecord record = topic.partitions[static_cast<size_t>(partition)];
  const int64_t joined = record.joined_at(shard_.self);
  runtime_.note(kNoteOpen, [&](Note& note) {
    note.names(key.text(), fmt::format("{}-{}", topic.name, partition))
        .says("opens its replica of {} by revision {} of the assignment, with {}", key.text(),
              record.revision,
              !fresh ? "the log that it has"
              : old  ? "a new log, although it may have had one before"
                     : "a new log")
        .about(subject::log(key.text()))
        .about(subject::topic(topic.name));
  });
  if (fresh)
    log = TRY(store_->create_log(key, old ? Store::Past::kPossible : Store::Past::kNone, joined));
  if (log->promise().hard_state().term < record.first_term)
    (void)log->save_hard_state({record.first_term, {}});
  log->set_name(fmt::format("{}-{}", topic.name, partition));
  if (!fresh && registered_ && has_forgotten_voter(cluster_->image(), record, *log, shard_.self)) {
    runtime_.log().error("node",
                         "{}: the log lacks a finished move, so its data directory is an old copy",
                         log->name());
    store_->doubt(*log);
  }
  if (record.everywhere().size() == 1)
    report_cut_log(runtime_, shard_.notices, store_->recovery(), *log);
  Configuration bootstrap;
  bootstrap.voters = sorted_replicas(record.first_members());
  auto made = std::make_unique<Partition>(runtime_, *driver_, *log, key, topic.name,
                                          effective_config(topic), partition_options());
  made->on_leadership = shard_.on_leadership;
  shard_.before_start(*made);
  made->on_mirror_change = shard_.on_mirror_change;
  made->mirroring().set_wanted(topic.mirror);
  Partition& opened = *made;
  partitions_[key] = std::move(made);
  shard_.coordinators.open(opened);
  opened.set_coordinators(&shard_.transactions);
  opened.queues().set_host(shard_.queues);
  if (const Result<> started = opened.start(task, bootstrap); !started) {
    runtime_.log().error("node", "{}-{}: cannot open the replica on this broker: {}",
                         opened.topic_name(), partition, started.error().text());
    stop_replica(task, opened);
    erase_replica(key);
    return started;
  }
  // The partition had a leader before, and none is known now. Announce that, so that its leader is
  // not guessed as for a new one. The replica's own term may exist only on this disk. If that is
  // lost, the next leader has a lower epoch, and its announcements would be ignored.
  if (opened.group()->term() > Term{} && shard_.announcer.leaders().find(key) == nullptr)
    shard_.announcer.announce(key, {std::max(log->last().term, Term(1)), kNoBroker, 0, {}});
  // The preferred replica of a new partition campaigns without waiting for an election timeout.
  if (fresh && joined == 0 && record.replicas.front() == shard_.self &&
      takes_replicas(cluster_->image(), config_.id))
    opened.group()->campaign_soon();
  return {};
}

void Reconciler::close_partition(Task& task, const PartitionKey& key) {
  const auto it = partitions_.find(key);
  if (it == partitions_.end()) return;
  runtime_.note(kNoteClose, [&](Note& note) {
    note.says("closes its replica of {}, because {}", key.text(),
              why_not_here(cluster_->image().find_partition(key)))
        .about(subject::log(key.text()))
        .about(subject::topic(it->second->topic_name()));
  });
  stop_replica(task, *it->second);
  shard_.announcer.on_closed(key);
  erase_replica(key);
}

void Reconciler::stop_replica(Task& task, Partition& partition) {
  shard_.coordinators.stop(task, partition.key());
  partition.stop(task);
}

void Reconciler::erase_replica(const PartitionKey& key) {
  partitions_.erase(key);
  shard_.coordinators.erase(key);
}

}  // namespace taffrail
