// The operator's mistakes, and the losses that leave the cluster's promise.
#include "api/tiers.h"
#include "client/admin/admin.h"
#include "node/shard/shard.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/aimed/ruin.h"
#include "sim/kafka/tier/backing_up.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim::sites {

// None of this may change anything, whatever state it meets.
Result<> BackingUp::inspect() {
  for (const Site site : {kEast, kWest}) {
    if (sites_.gone == site) continue;
    for (const Action action : {Action::kStatus, Action::kCheck, Action::kBackups, Action::kLines})
      (void)admin::ask_tiers(c_.task, c_.at(site), {action}, c_.in(500_ms));
    (void)client::Admin(c_.at(site)).describe_cluster(c_.task, c_.in(500_ms));
    const SimCluster& cluster = sites_.cluster(site);
    for (uint32_t i = 0; i < cluster.broker_count() && cluster.serving(i); ++i)
      for (BrokerContext* shard : cluster.node(i)->shards())
        if (const auto figures = shard->tiers().figures();
            figures && std::min(figures->memory_bytes, figures->waiting_bytes) < 0)
          object(violated(history_.names.stuck, "a metric of broker {} is negative", i + 1));
  }
  return {};
}

Result<> BackingUp::make_mistakes() {
  const Backup* backup = draw_backup(at_, /*may_be_lent=*/true);
  if (backup == nullptr) return {};
  const PartitionKey key = {TRY(use(at_, kOrders))->id, 0};
  const std::string line = fmt::format("{:016x}", tier::line_id(key, history_.log(key).table.line));
  const auto restoring = [&](auto RestoreRecord::* field, const char* value) {
    TierRequest request{.action = Action::kRestore,
                        .restore = {"ffffffffffffffff", "", backup->record.archive,
                                    backup->record.id, kOrders, "wrong."}};
    request.restore.*field = value;
    return request;
  };
  TierRequest dry = restoring(&RestoreRecord::source, name_of(at_));
  dry.is_dry_run = true;
  (void)admin::ask_tiers(c_.task, c_.at(standby()), dry, soon());
  // A late request must stay wrong even if the name is free by then.
  dry.restore.prefix.clear();
  if (const Topic* copy = history_.find(standby(), kOrders);
      copy != nullptr && admin::ask_tiers(c_.task, c_.at(standby()), dry, soon()) && copy->exists)
    object(violated(kReadable, "a dry run lets a restore replace a topic of the other site"));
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
    if (c_.draws.hits(1, 2, "this mistake") &&
        admin::ask_tiers(c_.task, c_.at(at_), request, c_.in(300_ms)))
      object(violated(kReadable, "the operator {}, and is not refused", what));
  for (const Changes& wrong :
       {Changes{{"cleanup.policy", "compact"}},
        {{"retention.ms", "1"}, {"local.retention.ms", "2"}},
        {{"taffrail.backup", "true"}, {"remote.log.copy.disable", "true"}}}) {
    Changes changes = wrong;
    changes["remote.storage.enable"] = "true";
    if (alter(at_, kOrders, changes))
      object(violated(kReadable, "a tiered topic takes {}", wrong.begin()->first));
  }
  ++history_.reached["mistakes with a bucket"];
  return {};
}

std::optional<BackingUp::Spoiled> BackingUp::spoil(std::vector<std::string> paths, bool hides) {
  auto& objects = sites_.store().objects;
  std::erase_if(paths, [&](const std::string& path) { return !objects.contains(path); });
  if (paths.empty()) return std::nullopt;
  const std::string path = paths[c_.draws.draw(paths.size(), "which object")];
  const ObjectStore::Object intact = objects.at(path);
  const size_t position = c_.draws.draw(intact.bytes.size(), "which byte");
  objects[path].bytes[position] ^= 1;
  Offset harmed_end(INT64_MAX);
  if (const auto footer = tier::parse_object(as_bytes(intact.bytes)); footer && !hides)
    for (const tier::Block& block : footer->blocks)
      if (block.position <= position && position < block.position + block.size_bytes)
        harmed_end = block.end;
  if (hides) objects.erase(path);
  note_fault(sites_.world, sites_.store().machine(), step_,
             (hides ? "loses the object " : "damages the object ") + path);
  return Spoiled{path, intact, harmed_end};
}

void BackingUp::put_back(const Spoiled& object) {
  if (judge_.holds(object.path)) sites_.store().objects[object.path] = object.intact;
}

// Amount 0 changes a byte of an object, 1 hides an object, and 2 changes a byte of a backup.
Result<> BackingUp::damage() {
  const Topic& chosen = *TRY(choose(c_.draws.hits(1, 4, "the table") ? kTable : kOrders));
  const std::string& topic = chosen.name;
  const PartitionKey key{chosen.id, 0};
  auto& objects = sites_.store().objects;
  std::vector<std::string> paths;
  if (step_.amount != 2) paths = judge_.paths_of(key);
  for (const auto& [path, object] : objects)
    if (step_.amount == 2 && path.starts_with(name_of(at_)) && path.contains("/backups/"))
      paths.push_back(path);
  const std::optional<Spoiled> spoiled = spoil(std::move(paths), /*hides=*/step_.amount == 1);
  if (!spoiled) return {};
  const auto& [path, intact, harmed_end] = *spoiled;
  if (c_.draws.hits(1, 2, "a restart")) TRY(sites_.outside(c_, [this] { sites_.restart(at_); }));
  TRY(c_.sleep(step_.duration));
  (void)programs_.read_all(c_, key, /*committed=*/true);
  const auto verified = admin::verify_objects(c_.task, c_.at(at_), topic, soon());
  // A repeated PUT may have arrived late.
  const bool is_mended =
      (objects.contains(path) && objects[path].bytes == intact.bytes) || judge_.has_remainder(path);
  if (verified && !is_mended && std::ranges::count(judge_.paths_of(key), path) > 0) {
    ++history_.reached["damaged objects found"];
    if (verified->findings.empty())
      object(violated(kSameAnswers, "a verification misses the damage of {}", path));
  }
  TRY(inspect());
  put_back(*spoiled);
  return await_sound_objects(topic);
}

Result<> BackingUp::await_self_check(const Spoiled& object) {
  const auto& objects = sites_.store().objects;
  return insist("see a lost object reported", [&]() -> Result<> {
    const TierReply status = TRY(ask({Action::kStatus}));
    for (const TierFinding& one : status.findings)
      if (one.name == "backup damaged") ++history_.reached["damage found by the cluster"];
    const auto is_back = objects.find(object.path);
    if (std::ranges::any_of(status.findings, &TierFinding::is_problem) ||
        (is_back != objects.end() && is_back->second.bytes == object.intact.bytes) ||
        judge_.has_remainder(object.path))
      return {};
    TRY(require(!status.backups.empty()));
    const Backup& newest = judge_.backups.at(status.backups.back().id);
    return require(!judge_.is_named(newest, object.path, object.harmed_end),
                   "the newest backup needs " + object.path);
  });
}

Result<> BackingUp::await_sound_objects(const std::string& topic) {
  return insist("verify", [&]() -> Result<> {
    const TierReply again =
        TRY(admin::verify_objects(c_.task, c_.at(at_), topic, c_.in(timeout())));
    return again.findings.empty() ? Result<>() : require(false, again.findings[0].text);
  });
}

// Amount 0 keeps the address, 1 changes it, and with 2 the store enforces no checksum.
Result<> BackingUp::misdirect() {
  if (!judge_.archives[at_].is_marked) return {};
  ObjectStore::Checks checks = ObjectStore::Checks::kNothing;
  // The checksums are those of both buckets.
  const bool is_alone = !sites_.mirrors && !desk_.has_restored;
  const auto turn = [&] {
    if (step_.amount == 1)
      sites_.has_other_url = sites_.has_other_url ? std::nullopt : std::optional(at_);
    if (step_.amount == 2 && is_alone) std::swap(sites_.store().checks, checks);
    sites_.swap_bucket(at_);
  };
  TRY(sites_.outside(c_, turn));
  TRY(c_.sleep(step_.duration));
  TRY(inspect());
  if (admin::ask_tiers(c_.task, c_.at(at_), {Action::kClaim}, c_.in(300_ms)))
    object(violated(kReadable, "a bucket without the marker is claimed"));
  ++history_.reached["wrong buckets"];
  return sites_.outside(c_, turn);
}

Result<Backup*> BackingUp::lend_backup() {
  Backup* backup = nullptr;
  TRY(insist("keep a backup", [&]() -> Result<> {
    (void)tend();
    backup = TRY(back_up(/*keeps=*/true));
    backup->is_lent = true;
    return require(!backup->is_unwanted);
  }));
  return backup;
}

Result<PartitionKey> BackingUp::replace_by_copy(const PartitionKey& key) {
  const Backup* source = TRY(lend_backup());
  TRY(remove(history_.topics[key.topic]));
  const PartitionKey copy = TRY(restore_one(*source, key));
  if (c_.draws.hits(1, 2, "new records")) TRY(write(copy, 2));
  if (c_.draws.hits(1, 3, "a deletion during a cut")) {
    const Offset start = history_.log(copy).table.borrowed_end;
    TRY(write(copy, 2));
    const Duration head_start = Duration::from_ms(c_.draws.draw_between(5, 40, "head start"));
    (void)admin::create_backup(c_.task, c_.at(at_), /*keeps=*/false, c_.in(head_start));
    TRY(insist("delete records", [&] { return trim_to(copy, start); }));
  }
  TRY(insist("back the copy up", [&] {
    (void)back_up(false);
    return require(std::ranges::any_of(judge_.backups, [&](const auto& one) {
      const Backup& backup = one.second;
      return backup.counts() && backup.record.is_written && backup.branches.contains(copy) &&
             backup.find(copy)->end == history_.log(copy).end;
    }));
  }));
  return copy;
}

// Amount 1 only cuts the log, so that a snapshot reaches past its end. With 2 a restored copy is
// lost. The broker's other replicas have to survive elsewhere.
Result<> BackingUp::lose_log() {
  const bool only_cuts = step_.amount == 1;
  if (sites_.cluster(at_).broker_count() < 3 || desk_.has_lost_log) return {};
  desk_.has_lost_log = true;
  TRY(insist("see the primary settle", [&] { return require(!sites_.cluster(at_).unsettled()); }));
  TRY(create(kSingle));
  PartitionKey key{history_.find(at_, kSingle)->id, 0};
  const Offset dropped(c_.draws.draw_between(1, 10, "dropped before the loss"));
  for (int left = 40; left > 0 && history_.log(key).dropped < dropped; --left) {
    TRY(write(key, 2));
    TRY(c_.sleep(50_ms));
  }
  if (step_.amount == 2) {
    key = TRY(replace_by_copy(key));
  } else if (!only_cuts || c_.draws.hits(1, 3, "a backup")) {
    TRY(insist("back up", [&] {
      (void)tend();
      return back_up(/*keeps=*/false);
    }));
  }
  const uint64_t line = history_.log(key).table.line;
  Fault loss{.kind = KafkaFault::kRuin, .duration = 1_ms};
  loss.words[0] = std::to_underlying(only_cuts ? RuinIn::kWal : RuinIn::kDisk);
  for (const ReplicaId& replica : replicas_of(key))
    loss.nodes.push_back(static_cast<uint32_t>(replica.node.value) - 1);
  if (loss.nodes.empty() || at_ != kEast) return {};
  return lose([&] { ruin(sites_.cluster(at_), sites_.nemesis(), sites_.losses(at_), loss, key); },
              [&](Procedure& again) { return BackingUp(again).recover_log(key, line); });
}

Result<> BackingUp::recover_log(const PartitionKey& key, uint64_t line) {
  TRY(elect(key));
  TRY(write(key, 5));
  if (step_.amount == 2 && c_.draws.hits(1, 2, "the source's backup goes")) {
    (void)back_up(/*keeps=*/false);
    (void)remove_backup(&judge_.backups.at(history_.topics[key.topic].origin->record.id));
    TRY(c_.sleep(sites_.settings.time("tier.interval") * 8));
  }
  if (step_.amount == 2) TRY(restore_lost(key, line));
  return recover();
}

// Amount 0 loses an object of the offsets, 1 loses one of kOrders, and 2 damages a byte of that.
// The rest of kOrders has to come back. Later backups would name the object, so it returns
// afterwards.
Result<> BackingUp::lose_object() {
  const PartitionKey orders{TRY(use(at_, kOrders))->id, 0};
  const Backup* backup = TRY(lend_backup());
  const Topic* topic = history_.find(at_, step_.amount == 0 ? kOffsetsTopic : kOrders);
  if (topic == nullptr || backup->find(orders) == nullptr) return {};
  const auto spoiled = spoil(judge_.paths_of({topic->id, 0}), /*hides=*/step_.amount != 2);
  if (!spoiled) return {};
  Result<> restored = c_.draws.hits(1, 2, "nobody looks") ? await_self_check(*spoiled) : Result<>();
  if (restored) restored = restore_rest(*backup, orders, spoiled->path);
  put_back(*spoiled);
  TRY(restored);
  return await_sound_objects(topic->name);
}

// With amount 1 the bucket has lost all its objects. A copy of the disks would bring the old
// archive back, and a mirror's copies keep their tiering, so neither takes part.
Result<> BackingUp::leave() {
  const std::string archive = judge_.archives[at_].name;
  if (sites_.mirrors || sites_.copied || !judge_.archives[at_].is_marked) return {};
  TRY(await_borrowers());
  const TierRequest request{.action = Action::kLeave, .name = archive};
  const auto end_tiering = [&]() -> Result<> {
    for (const PartitionKey& key : history_.partitions(at_)) {
      const Topic& topic = history_.topics[key.topic];
      if (topic.is_tiered) {
        desk_.toggled[{at_, topic.name}]["remote.storage.enable"] = "true";
        TRY(alter(at_, topic.name,
                  {{"remote.storage.enable", "false"}, {"remote.log.delete.on.disable", "true"}}));
      }
    }
    // A drop that was proposed while the topic was tiered may still commit.
    SimCluster& cluster = sites_.cluster(at_);
    for (const PartitionKey& key : history_.partitions(at_)) {
      const auto leader = cluster.leader_of(key);
      const Partition* replica = leader ? cluster.node(*leader)->find_partition(key) : nullptr;
      TRY(require(replica != nullptr && !history_.topics[key.topic].is_tiered &&
                      !replica->config().is_tiered &&
                      replica->applied().index == replica->log().last_index() &&
                      history_.log(key).table.local_start <= history_.log(key).start,
                  history_.topics[key.topic].name + " may have records in the bucket only"));
    }
    return {};
  };
  TRY(insist("end all tiering", end_tiering));
  judge_.give_up_archive(at_, /*loses_objects=*/step_.amount == 1);
  if (step_.amount == 1) {
    note_fault(sites_.world, sites_.store().machine(), step_, "loses all objects of the primary");
    std::erase_if(sites_.store().objects,
                  [&](const auto& one) { return one.first.starts_with(name_of(at_)); });
  }
  TRY(c_.sleep(step_.duration));
  TRY(insist("leave the archive", [&]() -> Result<> {
    TRY(end_tiering());
    TRY(ask(request));
    return {};
  }));
  ++history_.reached["archives left"];
  return insist("back up into a new archive", [&]() -> Result<> {
    (void)tend();
    return require(TRY(back_up(/*keeps=*/false))->record.archive != archive);
  });
}

}  // namespace taffrail::sim::sites
