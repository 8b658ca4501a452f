// The operator's mistakes, and the losses that leave the cluster's promise.
#include "api/tiers.h"
#include "client/admin/admin.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "sim/kafka/aimed/ruin.h"
#include "sim/kafka/tier/operator.h"

namespace taffrail::sim::tiers {

// None of this may change anything, whatever state it meets.
Result<> Operator::inspect(Client& c) {
  for (const Site site : {kEast, kWest}) {
    for (const Action action : {Action::kStatus, Action::kCheck, Action::kBackups, Action::kLines})
      (void)admin::ask_tiers(c.task, c.at(site), {action}, c.in(500_ms));
    (void)client::Admin(c.at(site)).describe_cluster(c.task, c.in(500_ms));
    const SimCluster& cluster = sites_.cluster(site);
    for (uint32_t i = 0; i < cluster.broker_count() && cluster.serving(i); ++i)
      for (BrokerContext* shard : cluster.node(i)->shards())
        if (const auto figures = shard->tiers().figures();
            figures && std::min(figures->memory_bytes, figures->waiting_bytes) < 0)
          judge_.blame(violated(kCatchesUp, "a metric of broker {} is negative", i + 1));
  }
  return {};
}

Result<> Operator::make_mistakes(Client& c) {
  const Backup* backup = draw_backup(c);
  if (backup == nullptr) return {};
  const PartitionKey key = first_of(kOrders);
  const std::string line = fmt::format("{:016x}", tier::line_id(key, judge_.log(key).table.line));
  const auto restoring = [&](auto RestoreRecord::* field, const char* value) {
    TierRequest request{.action = Action::kRestore,
                        .restore = {"ffffffffffffffff", "", backup->record.archive,
                                    backup->record.id, kOrders, "wrong."}};
    request.restore.*field = value;
    return request;
  };
  TierRequest dry = restoring(&RestoreRecord::source, name_of(kEast));
  dry.is_dry_run = true;
  (void)ask(c, dry, kWest);
  // A late request must stay wrong even if the name is free by then.
  dry.restore.prefix.clear();
  const std::pair<const char*, TierRequest> mistakes[] = {
      {"keeps an unknown backup", {.action = Action::kKeep, .name = "unknown"}},
      {"removes an unknown backup", {.action = Action::kRemove, .name = "unknown"}},
      {"names a backup badly", {.action = Action::kCreate, .name = "../x"}},
      {"purges a line in use", {.action = Action::kPurge, .name = line}},
      {"purges a malformed line", {.action = Action::kPurge, .name = "unknown"}},
      {"sends a brokers' action", {.action = Action::kHold}},
      {"verifies no partition", {.action = Action::kVerify}},
      {"restores over a topic", dry},
      {"restores without an id", restoring(&RestoreRecord::id, "")},
      {"restores an unknown backup", restoring(&RestoreRecord::backup, "unknown")},
      {"restores from an unknown source", restoring(&RestoreRecord::source, "nowhere")},
      {"restores an unknown topic", restoring(&RestoreRecord::topics, "unknown")},
      {"restores by a malformed pattern", restoring(&RestoreRecord::topics, "(")},
      {"restores to an illegal name", restoring(&RestoreRecord::prefix, "a b")}};
  for (const auto& [what, request] : mistakes)
    if (c.draws.hits(1, 2, "this mistake") &&
        admin::ask_tiers(c.task, c.at(kEast), request, c.in(300_ms)))
      judge_.blame(violated(kReadable, "the operator {}, and is not refused", what));
  for (const Changes& wrong :
       {Changes{{"cleanup.policy", "compact"}},
        {{"retention.ms", "1"}, {"local.retention.ms", "2"}},
        {{"taffrail.backup", "true"}, {"remote.log.copy.disable", "true"}}}) {
    Changes changes = wrong;
    changes["remote.storage.enable"] = "true";
    if (alter(c, kOrders, changes))
      judge_.blame(violated(kReadable, "a tiered topic takes {}", wrong.begin()->first));
  }
  ++judge_.reached["mistakes with a bucket"];
  return {};
}

// The judge's copy stays intact, as the object is put back. Amount 0 changes a byte of an object, 1
// hides an object, and 2 changes a byte of a backup.
Result<> Operator::damage(Client& c, const Fault& step) {
  const char* topic = c.draws.hits(1, 4, "the table") ? kTable : kOrders;
  auto& objects = sites_.store().objects;
  std::vector<std::string> paths;
  if (step.amount != 2) paths = judge_.paths_of(first_of(topic));
  for (const auto& [path, object] : objects)
    if (step.amount == 2 && path.contains("/backups/")) paths.push_back(path);
  if (paths.empty()) return {};
  const std::string path = paths[c.draws.draw(paths.size(), "which object")];
  const ObjectStore::Object intact = objects.at(path);
  objects[path].bytes[c.draws.draw(intact.bytes.size(), "which byte")] ^= 1;
  if (step.amount == 1) objects.erase(path);
  if (c.draws.hits(1, 2, "a restart")) TRY(sites_.outside(c, [this] { sites_.restart(kEast); }));
  TRY(c.sleep(step.duration));
  (void)programs_.read_all(c, first_of(topic));
  const auto verified = admin::verify_objects(c.task, c.at(kEast), topic, c.in(2_s));
  // A repeated PUT may have arrived late.
  const bool is_mended = objects.contains(path) && objects[path].bytes == intact.bytes;
  if (verified && !is_mended && std::ranges::count(judge_.paths_of(first_of(topic)), path) > 0) {
    ++judge_.reached["damaged objects found"];
    if (verified->findings.empty())
      judge_.blame(violated(kSameAnswers, "a verification misses the damage of {}", path));
  }
  TRY(inspect(c));
  if (judge_.holds(path)) objects[path] = intact;
  return insist(c, "verify", [&]() -> Result<> {
    const TierReply again = TRY(admin::verify_objects(c.task, c.at(kEast), topic, c.in(timeout())));
    return again.findings.empty() ? Result<>() : require(false, again.findings[0].text);
  });
}

// Amount 0 keeps the address, 1 changes it, and with 2 the store enforces no checksum.
Result<> Operator::misdirect(Client& c, const Fault& step) {
  if (!judge_.archives[kEast].is_marked) return {};
  ObjectStore::Checks checks = ObjectStore::Checks::kNothing;
  const auto turn = [&] {
    if (step.amount == 1) sites_.has_other_url = !sites_.has_other_url;
    if (step.amount == 2 && restores_ == 0) std::swap(sites_.store().checks, checks);
    sites_.swap_bucket();
  };
  TRY(sites_.outside(c, turn));
  TRY(c.sleep(step.duration));
  TRY(inspect(c));
  if (admin::ask_tiers(c.task, c.at(kEast), {Action::kClaim}, c.in(300_ms)))
    judge_.blame(violated(kReadable, "a bucket without the marker is claimed"));
  ++judge_.reached["wrong buckets"];
  return sites_.outside(c, turn);
}

std::vector<ReplicaId> Operator::replicas_of(const PartitionKey& key) {
  const Controller* newest = sites_.cluster(kEast).newest_controller();
  const auto* partition = newest == nullptr ? nullptr : newest->image().find_partition(key);
  return partition == nullptr ? std::vector<ReplicaId>() : partition->replicas;
}

Result<> Operator::elect(Client& c, const PartitionKey& key) {
  const client::TopicPartition of{judge_.topics[key.topic].name, key.partition};
  return insist(c, "elect a leader", [&]() -> Result<> {
    if (judge_.log(key).is_unsure)
      TRY(client::Admin(c.at(kEast)).elect_unclean(c.task, of, c.in(2_s)));
    return require(!judge_.log(key).is_unsure);
  });
}

// One replica misses uploads, and the other two lose their disks. The metadata keeps its majority
// only with five brokers.
Result<> Operator::lose_end(Client& c, bool trims) {
  const PartitionKey key = first_of(kOrders);
  while (sites_.world.now() <= Instant{} + sites_.scenario.length) TRY(c.sleep(100_ms));
  SimCluster& east = sites_.cluster(kEast);
  TRY(insist(c, "see east settle", [&] { return require(!east.await_settled({})); }));
  const std::vector<ReplicaId> replicas = replicas_of(key);
  if (replicas.size() != 3 || east.broker_count() < 5) return {};
  sites_.world.kill(east.broker(static_cast<uint32_t>(replicas[2].node.value) - 1));
  TRY(insist(c, "write", [&] { return programs_.write(c, key, 12); }));
  if (trims) (void)trim(c, key, std::max(Offset(0), judge_.log(key).end - 1));
  (void)back_up(c, false);
  TRY(sites_.outside(c, [&] {
    for (const size_t i : {0u, 1u})
      sites_.take_down(FaultKind::kWipe, kEast, replicas[i].node, 1_ms);
    sites_.expect_loss();
    sites_.restart(kEast);
  }));
  TRY(c.sleep(1_s));
  ++judge_.reached["unclean elections beside a bucket"];
  for (const auto& [id, topic] : judge_.topics)
    for (int32_t p = 0; p < topic.partitions && topic.site == kEast && topic.exists; ++p)
      TRY(elect(c, {id, p}));
  return {};
}

Result<PartitionKey> Operator::replace_by_copy(Client& c, const PartitionKey& key) {
  Backup* source = nullptr;
  TRY(insist(c, "keep a backup", [&]() -> Result<> {
    source = TRY(back_up(c, /*keeps=*/true));
    return {};
  }));
  TRY(remove(c, judge_.topics[key.topic]));
  const PartitionKey copy = TRY(restore_one(c, *source, key));
  if (c.draws.hits(1, 2, "new records"))
    TRY(insist(c, "write", [&] { return programs_.write(c, copy, 2); }));
  if (c.draws.hits(1, 3, "a deletion during a cut")) {
    const Offset start = judge_.log(copy).table.borrowed_end;
    TRY(insist(c, "write", [&] { return programs_.write(c, copy, 2); }));
    const Duration head_start = Duration::from_ms(c.draws.draw_between(5, 40, "head start"));
    (void)admin::create_backup(c.task, c.at(kEast), /*keeps=*/false, c.in(head_start));
    TRY(insist(c, "delete records", [&] { return trim(c, copy, start); }));
  }
  TRY(insist(c, "back the copy up", [&] {
    (void)back_up(c, false);
    return require(std::ranges::any_of(judge_.backups, [&](const auto& one) {
      const Backup& backup = one.second;
      return backup.counts() && backup.record.is_written && backup.branches.contains(copy) &&
             backup.find(copy)->end == judge_.log(copy).end;
    }));
  }));
  return copy;
}

// Amount 1 only cuts the log, so that a snapshot reaches past its end. With 2 a restored copy is
// lost.
Result<> Operator::lose_log(Client& c, int64_t amount) {
  const bool only_cuts = amount == 1;
  if (sites_.cluster(kEast).broker_count() < 3) return {};
  TRY(create(c, "single"));
  PartitionKey key = first_of("single");
  const Offset dropped(c.draws.draw_between(1, 10, "dropped before the loss"));
  for (int left = 40; left > 0 && judge_.log(key).dropped < dropped; --left) {
    TRY(insist(c, "write", [&] { return programs_.write(c, key, 2); }));
    TRY(c.sleep(50_ms));
  }
  if (amount == 2)
    key = TRY(replace_by_copy(c, key));
  else if (!only_cuts || c.draws.hits(1, 3, "a backup"))
    TRY(insist(c, "back up", [&] { return back_up(c, false); }));
  const uint64_t line = judge_.log(key).table.line;
  Fault loss{.kind = KafkaFault::kRuin, .duration = 1_ms};
  loss.words[0] = std::to_underlying(only_cuts ? RuinIn::kWal : RuinIn::kDisk);
  for (const ReplicaId& replica : replicas_of(key))
    loss.nodes.push_back(static_cast<uint32_t>(replica.node.value) - 1);
  if (loss.nodes.empty()) return {};
  TRY(sites_.outside(c, [&] {
    judge_.deeds.has_lost = judge_.log(key).is_unsure = true;
    ruin(sites_.cluster(kEast), sites_.nemesis(), sites_.losses(kEast), loss, key);
  }));
  TRY(elect(c, key));
  TRY(insist(c, "write", [&] { return programs_.write(c, key, 5); }));
  if (amount != 2) return {};
  if (c.draws.hits(1, 2, "the source's backup goes")) {
    (void)back_up(c, false);
    (void)remove_backup(c, &judge_.backups.at(judge_.topics[key.topic].origin->record.id));
    TRY(c.sleep(Duration::from_ms(judge_.deeds.backup_retention_ms * 2)));
  }
  return restore_lost(c, key, line);
}

Result<> Operator::recover(Client& c, const Fault& loss) {
  const auto has_leaders = [&]() -> Result<> {
    TRY(ask(c, {Action::kStatus}));
    return require(std::ranges::none_of(judge_.partitions(kEast), [&](const PartitionKey& key) {
      return judge_.log(key).is_unsure;
    }));
  };
  TRY(insist(c, "see leaders", has_leaders));
  // Around a repeated rewind, backups see the old disks before the operator has corrected anything.
  if (TierStep{loss.words[0]} == TierStep::kRewind && loss.amount == 1 && sites_.has_copy()) {
    TRY(c.sleep(loss.duration));
    ++judge_.reached["second rewinds"];
    TRY(sites_.outside(c, [this] { sites_.rewind(); }));
    TRY(insist(c, "see leaders again", has_leaders));
    TRY(c.sleep(loss.duration));
  }
  for (const char* name : {kOrders, kTable}) {
    if (Topic* topic = judge_.find(kEast, name); topic && topic->is_doomed) TRY(remove(c, *topic));
    TRY(create(c, name));
  }
  for (const PartitionKey& key : judge_.partitions(kEast))
    if (const Branch& log = judge_.log(key); log.revived > log.start)
      TRY(insist(c, "delete records again", [&] { return trim(c, key, log.revived); }));
  programs_.start();
  return c.sleep(loss.duration);
}

}  // namespace taffrail::sim::tiers
