#include "sim/kafka/tier/operator.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "controller/controller.h"
#include "protocol/messages/delete_topics.h"
#include "sim/faults/fault_notes.h"

namespace taffrail::sim::tiers {

Result<> Operator::repeat(Client& c, std::string_view what,
                          const std::function<Result<>()>& attempt,
                          const std::function<uint64_t()>& left) {
  // Brokers take a minute to abort a transaction whose marker an unclean election has lost.
  const Duration usual = judge_.deeds.has_lost ? 120_s : 60_s;
  return sites_.repeat(c, {what, kCatchesUp, usual, left}, [&](Duration so_far) {
    repeated_for_ = so_far;
    const Result<> done = attempt();
    repeated_for_ = {};
    return done;
  });
}

Result<> Operator::run(Client& c) {
  TRY(set_up(c));
  programs_.start();
  return take_steps(c);
}

// All this precedes the first uploaded topic, so every backup has it.
Result<> Operator::set_up(Client& c) {
  const RunSettings& set = sites_.settings;
  Changes pace = {
      {std::string(kBackupIntervalConfig), std::to_string(set.time("tier.interval").ms())},
      {std::string(kBackupRetentionConfig), std::to_string(judge_.deeds.backup_retention_ms)}};
  // A team that may not pause its retention can still get a restored topic.
  pace["taffrail.topic.limits.old"] = "taffrail.retention.paused=false";
  for (const char* way : {"copy", "fetch"})
    if (set.on("tier.rate_bytes"))
      pace[fmt::format("remote.log.manager.{}.max.bytes.per.second", way)] =
          set.word("tier.rate_bytes");
  TRY(insist(c, "set the interval", [&]() -> Result<> {
    const Controller* newest = sites_.cluster(kEast).newest_controller();
    TRY(require(newest &&
                newest->image().brokers().size() == sites_.cluster(kEast).broker_count()));
    return client::ClusterAdmin(c.at(kEast)).alter_configs(c.task, {}, pace, c.in(2_s));
  }));
  TRY(insist(c, "add a schema and a user", [&]() -> Result<> {
    if (set.on("tier.schemas")) schema_id_ = TRY(programs_.register_schema(c, kEast, "old"));
    if (!has_logins(sites_.scenario)) return {};
    client::AccessAdmin access(c.at(kEast));
    client::ConfigAdmin configs(c.at(kEast));
    TRY(access.log_out(c.task, "leaver", c.in(2_s)));
    TRY(access.change_passwords(c.task, kLoneSuperUser, {{.password = "old"}}, c.in(2_s)));
    TRY(access.add_rules(c.task, {{.name = kOrders, .principal = "User:ann"}}, c.in(2_s)));
    TRY(access.change_passwords(c.task, "ann", {{.password = "ann"}}, c.in(2_s)));
    TRY(configs.alter(c.task, {protocol::ConfigResourceType::kGroup, kJobs},
                      {{"share.isolation.level", "read_committed"}}, c.in(2_s)));
    const client::ConfigAdmin::QuotaChange quota{{{"user", "ann"}},
                                                 {{"producer_byte_rate", 1'000}}};
    return configs.alter_quotas(c.task, quota, c.in(2_s));
  }));
  TRY(create(c, kOrders));
  return create(c, kTable);
}

Result<> Operator::take_steps(Client& c) {
  while (!steps_.empty() || sites_.world.now() <= Instant{} + sites_.scenario.length) {
    if (steps_.empty()) {
      TRY(c.sleep(50_ms));
      continue;
    }
    const Fault step = steps_.front();
    steps_.pop_front();
    c.runtime.log().debug("workload", "the operator begins {}", step.text());
    note_fault(sites_.world, std::nullopt, step, "carries out " + step.text());
    sites_.nemesis().took(step.kind);
    const TierStep what{step.words[0]};
    const bool loses = what >= TierStep::kRewind && what <= TierStep::kLoseLog;
    if (loses) TRY(programs_.drain(c));
    TRY(take(c, step));
    if (loses) {
      // A new client knows no epoch that the cluster has lost.
      sites_.spawn("sites/operator", [this, step](Client& fresh) {
        if (recover(fresh, step)) (void)take_steps(fresh);
      });
      return {};
    }
    // The programs get some time between the steps of an operator who is late.
    if (!steps_.empty()) TRY(c.sleep(std::min(steps_.front().at - step.at, 200_ms)));
  }
  return finish(c);
}

Result<> Operator::take(Client& c, const Fault& step) {
  using enum TierStep;
  Topic& topic = *judge_.find(kEast, step.amount == 2 ? kTable : kOrders);
  const Offset end = judge_.log({topic.id, 0}).end;
  switch (TierStep{step.words[0]}) {
    case kBackup:
      (void)back_up(c, step.amount == 1);
      return {};
    case kRemove:
      (void)remove_backup(c, draw_backup(c));
      return {};
    case kRestore:
      return restore(c, step.amount);
    case kCancel:
      return cancel_restore(c, step.duration);
    case kTrim:
      (void)trim(c, {topic.id, 0},
                 step.amount == 1 ? end : Offset(c.draws.draw_between(0, end.value, "start")));
      return {};
    case kGrow:
      return insist(c, "add a partition", [&, count = topic.partitions + 1]() -> Result<> {
        if (topic.partitions >= count) return {};
        return client::Admin(c.at(kEast)).grow_topic(c.task, topic.name, count, c.in(2_s));
      });
    case kRecreate:
      has_recreated_ |= topic.name == kOrders;
      TRY(remove(c, topic));
      return create(c, topic.name);
    case kDisable:
      judge_.deeds.has_disabled = true;
      return toggle(c, step, kOrders, "remote.storage.enable", false);
    case kFreeze:
      return toggle(c, step, kOrders, "remote.log.copy.disable", true);
    case kExclude:
      return toggle(c, step, kTable, "taffrail.backup", false);
    case kMove:
      return move(c, step.amount == 1);
    case kCrowd:
      return crowd(c, step.duration);
    case kInspect:
      return inspect(c);
    case kMistakes:
      return make_mistakes(c);
    case kDamage:
      return damage(c, step);
    case kMisdirect:
      return misdirect(c, step);
    case kCopyDisks:
      TRY(insist(c, "see the marker", [&] { return require(judge_.archives[kEast].is_marked); }));
      return sites_.outside(c, [this, delay = step.duration] { sites_.copy_east(delay); });
    case kRewind:
      if (!sites_.has_copy() || judge_.deeds.has_lost) return {};
      ++judge_.reached["rewinds beside a bucket"];
      return sites_.outside(c, [this] { sites_.rewind(); });
    case kUnclean:
      return lose_end(c, step.amount == 1);
    case kLoseLog:
      return lose_log(c, step.amount);
  }
  return {};
}

// Any topic but kOrders and kTable is tiered, and has one replica.
Result<> Operator::create(Client& c, const std::string& name) {
  const RunSettings& set = sites_.settings;
  client::NewTopic topic{name, name == kOrders ? sites_.scenario.partitions : 1,
                         name == kOrders || name == kTable ? sites_.replicas(kEast) : int16_t{1}};
  auto& configs = topic.configs;
  configs["segment.ms"] = "100";
  if (set.on("topic.write_caching")) configs["write.caching"] = "true";
  configs[name == kTable ? "taffrail.backup" : "remote.storage.enable"] = "true";
  if (name != kTable && set.on("tier.local_bytes"))
    configs["local.retention.bytes"] = set.word("tier.local_bytes");
  else if (name != kTable)
    configs["local.retention.ms"] = "400";
  for (const std::string unit : {"ms", "bytes"})
    if (name == kOrders && set.on("tier.retention_" + unit))
      configs["retention." + unit] = set.word("tier.retention_" + unit);
  if (name == kTable && sites_.scenario.compaction)
    configs.insert({{"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0.1"}});
  return insist(c, "create a topic", [&]() -> Result<> {
    if (judge_.find(kEast, name) == nullptr)
      TRY(client::Admin(c.at(kEast)).create_topic(c.task, topic, c.in(2_s)));
    return {};
  });
}

// The request names the id, so that a delayed attempt cannot delete the topic's successor.
Result<> Operator::remove(Client& c, Topic& topic) {
  topic.is_doomed = true;
  const protocol::DeleteTopicsRequest request{.topics = {{.topic_id = topic.id}},
                                              .timeout_ms = 1'000};
  return insist(c, "delete a topic", [&]() -> Result<> {
    if (!topic.exists) return {};
    const auto answer = TRY(c.at(topic.site).call_any(c.task, request, c.in(2_s)));
    return client::check_code(answer.responses.at(0).error_code, topic.name);
  });
}

Result<> Operator::alter(Client& c, const std::string& topic, const Changes& changes) {
  return client::Admin(c.at(kEast)).alter_topic(c.task, topic, changes, c.in(2_s));
}

// With amount 1 a switch that was turned off stays off.
Result<> Operator::toggle(Client& c, const Fault& step, const char* topic, const char* config,
                          bool value) {
  Changes changes = {{config, fmt::format("{}", value)}};
  if (TierStep{step.words[0]} == TierStep::kDisable)
    changes["remote.log.delete.on.disable"] = "true";
  // This remains set on a topic whose tiering has ended.
  if (TierStep{step.words[0]} == TierStep::kExclude && step.amount == 2)
    changes["remote.log.copy.disable"] = "true";
  TRY(insist(c, "change a config", [&] { return alter(c, topic, changes); }));
  TRY(c.sleep(step.duration));
  toggled_[topic].erase(config);
  if (step.amount == 1 && !value) return {};
  toggled_[topic][config] = fmt::format("{}", !value);
  return insist(c, "change a config back", [&] { return alter(c, topic, toggled_[topic]); });
}

Result<> Operator::trim(Client& c, const PartitionKey& key, Offset start) {
  const client::TopicPartition of{judge_.topics[key.topic].name, key.partition};
  judge_.deeds.trims[of] = std::max(judge_.deeds.trims[of], start);
  TRY(client::ClusterAdmin(c.at(kEast)).trim(c.task, of, start, c.in(2_s)));
  if (judge_.log(key).start < start && !has_recreated_ && !judge_.deeds.has_lost)
    judge_.blame(violated(kSameAnswers, "a deletion up to {} succeeds, but the log starts at {}",
                          start.value, judge_.log(key).start.value),
                 &key);
  return {};
}

Result<> Operator::move(Client& c, bool drops_first) {
  if (drops_first)
    (void)client::ClusterAdmin(c.at(kEast))
        .alter_configs(c.task, {}, {{"follower.fetch.last.tiered.offset.enable", "true"}},
                       c.in(2_s));
  const uint32_t count = sites_.cluster(kEast).broker_count();
  for (const char* topic : {kOrders, kTable}) {
    std::vector<BrokerId> to;
    for (auto i = c.draws.draw(count, "broker"); std::ssize(to) < sites_.replicas(kEast); ++i)
      to.push_back(id_of_broker(static_cast<uint32_t>(i % count)));
    if (client::Admin(c.at(kEast)).move_partition(c.task, {topic, 0}, to, c.in(1_s)))
      ++judge_.reached["moves beside a bucket"];
  }
  return {};
}

Result<> Operator::crowd(Client& c, Duration time) {
  SimCluster& east = sites_.cluster(kEast);
  SimDisk& disk = sites_.world.disk(east.broker(east.leader_of(first_of(kOrders)).value_or(0)));
  disk.limit_space(disk.image().used_bytes() / 5);
  TRY(c.sleep(time));
  disk.unlimit_space();
  return {};
}

Result<> Operator::tend(Client& c) {
  for (const auto& [topic, changes] : toggled_)
    if (!changes.empty()) TRY(alter(c, topic, changes));
  // Uploads wait at damage that no replica can repair, until the operator deletes it.
  if (judge_.deeds.has_lost && judge_.find(kEast, "single") != nullptr) {
    const PartitionKey key = first_of("single");
    SimCluster& east = sites_.cluster(kEast);
    if (const auto leader = east.leader_of(key);
        leader && !east.node(*leader)->find_partition(key)->log().holes().empty())
      TRY(trim(c, key, judge_.log(key).end));
  }
  const TierReply status = TRY(ask(c, {Action::kStatus}));
  // Old disks list backups that are gone.
  for (const BackupRecord& one : status.backups)
    if (Backup& backup = judge_.backups[one.id]; backup.has_expired && !backup.record.is_expired)
      (void)remove_backup(c, &backup);
  for (const TierFinding& finding : status.findings)
    if (finding.name == "bucket shared" && ask(c, {Action::kClaim}))
      ++judge_.reached["buckets claimed"];
  for (const TierFinding& finding : status.findings)
    TRY(require(!finding.is_problem,
                fmt::format("{}: {}: {}", finding.name, finding.subject, finding.text)));
  return {};
}

Result<> Operator::read_site(Client& c, Site site) {
  for (const PartitionKey& key : judge_.partitions(site)) {
    const Topic& topic = judge_.topics[key.topic];
    TRY(insist(c, "read", [&] { return programs_.read_all(c, key); }));
    if (!sites_.settings.on("tier.queue") || !topic.name.ends_with(kOrders)) continue;
    Offset from;
    for (size_t i = 0; topic.origin != nullptr && i < topic.origin->manifest->queues.size(); ++i)
      if (const TierQueueStart& queue = topic.origin->manifest->queues[i];
          queue.key == PartitionKey{topic.source, key.partition})
        from = queue.start;
    const Branch& log = judge_.log(key);
    TRY(insist(c, "get every job", [&] {
      programs_.work(c, site, topic.name, [&, limit = c.in(10_s)] {
        return log.first_job(from) < log.end && c.runtime.now() < limit;
      });
      return require(log.first_job(from) == log.end,
                     fmt::format("{}-{} at {} keeps offset {}", topic.name, key.partition,
                                 name_of(site), log.first_job(from).value));
    }));
  }
  return {};
}

Result<> Operator::purge(Client& c, std::set<std::string>& garbage) {
  std::set<uint64_t> lines = judge_.lost_lines();
  const TierReply status = TRY(ask(c, {Action::kStatus}));
  for (const TierFinding& finding : status.findings)
    if (finding.name == "line kept")
      lines.insert(parse_number<uint64_t>(finding.subject, 16).value());
  for (const uint64_t line : lines) {
    judge_.deeds.purged.insert(line);
    if (!TRY(purge_beside_restore(c, line))) continue;
    ++judge_.reached["lines purged"];
    garbage.merge(judge_.garbage());
    const std::optional<PartitionKey> copy = TRY(restore_line(c, line));
    if (copy && judge_.log(*copy).end > Offset(0))
      judge_.blame(violated(kWholeBackup, "the restore of a purged line is not empty"), &*copy);
  }
  return {};
}

Result<> Operator::finish(Client& c) {
  TRY(programs_.drain(c));
  std::set<std::string> garbage = judge_.garbage();
  if (!has_restored_) TRY(restore(c, 0));
  for (const Site site : {kEast, kWest})
    for (const PartitionKey& key : judge_.partitions(site)) {
      const TierState& table = judge_.log(key).table;
      TRY(insist(c, "see borrowed objects copied",
                 [&] { return require(table.copied_end >= table.borrowed_end); }));
      judge_.check_cold(key, site == kEast ? kReadable : kOwnCopy, "at the end");
    }
  TRY(insist(c, "make a last backup", [&]() -> Result<> {
    const Result<Backup*> made = back_up(c, false);
    TRY(tend(c));
    return made ? Result<>() : std::unexpected(made.error());
  }));
  TRY(read_site(c, kEast));
  // A backup that was made by a wrong clock may stay for years.
  if (sites_.scenario.has(FaultKind::kClockJump)) return {};
  const auto are_gone = [&]() -> Result<> {
    if (judge_.deeds.has_lost) TRY(purge(c, garbage));
    std::erase_if(garbage, [&](const std::string& path) { return !judge_.holds(path); });
    if (garbage.empty()) return {};
    for (auto& [id, backup] : judge_.backups)
      if (backup.record.is_kept && !backup.record.is_expired) (void)remove_backup(c, &backup);
    TRY(tend(c));
    return require(false, *garbage.begin() + " stays");
  };
  return repeat(c, "see deleted records go", are_gone, [&] { return garbage.size(); });
}

}  // namespace taffrail::sim::tiers
