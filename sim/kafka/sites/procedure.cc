#include "sim/kafka/sites/procedure.h"

#include <algorithm>

#include "client/admin/cluster_admin.h"
#include "controller/controller.h"
#include "protocol/messages/delete_topics.h"
#include "sim/kafka/mirror/mirroring.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/tier/backing_up.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim::sites {

Procedure::Procedure(TwoSites& sites, Programs& programs, Desk& desk, Client& c, const Fault& step)
    : sites_(sites),
      history_(sites.history),
      programs_(programs),
      desk_(desk),
      c_(c),
      step_(step),
      at_(desk.primary),
      losses_seen_(history_.losses) {}

Procedure::Procedure(const Procedure& other, Client& c)
    : Procedure(other.sites_, other.programs_, other.desk_, c, other.step_) {
  at_ = other.at_;
  losses_seen_ = other.losses_seen_;
}

bool Procedure::is_overtaken() {
  if (losses_seen_ && *losses_seen_ != history_.losses)
    return history_.excuse("a procedure during a loss");
  return !std::ranges::all_of(used_, &Topic::is_writable);
}

void Procedure::object(Violation violation) {
  if (!is_overtaken()) history_.blame(std::move(violation));
}

Duration Procedure::timeout() const {
  return sites_.nemesis().healed() ? std::max(10_s, repeated_for_) : 1'500_ms;
}

// Brokers take a minute to abort a transaction whose marker an unclean election has lost.
Duration Procedure::usual_time() const { return history_.losses > 0 ? 120_s : 60_s; }

Result<> Procedure::repeat(std::string_view what, const std::function<Result<>()>& attempt,
                           const std::function<uint64_t()>& left) {
  World& world = sites_.world;
  const Instant began = world.now();
  Wait wait(world, "operator", usual_time(), std::max(began, Instant{} + sites_.scenario.length));
  for (Duration pause = 20_ms; !is_overtaken(); pause = std::min(pause * 2, 250_ms)) {
    repeated_for_ = world.now() - began;
    Result<> done = attempt();
    repeated_for_ = {};
    if (is_overtaken()) break;
    if (done) return {};
    const std::string why = fmt::format("the operator cannot {}: {}", what, done.error().text());
    c_.runtime.log().debug("workload", "{}", why);
    Violation failed(history_.names.stuck, why);
    failed.cause = what;
    for (const Topic* topic : used_) failed.subjects.push_back(subject::topic(topic->name));
    if (auto stuck = wait.see({std::move(failed), left ? left() : 0})) {
      world.fail_run(*std::move(stuck));
      return done;
    }
    TRY(c_.sleep(pause));
  }
  ++history_.reached["procedures overtaken"];
  return fail(Errc::kCancelled, "the procedure is overtaken");
}

Result<Topic*> Procedure::use(Site site, std::string_view name) {
  Topic* topic = history_.find(site, name);
  if (topic == nullptr || !topic->is_writable()) return fail(Errc::kNotFound, std::string(name));
  used_.push_back(topic);
  return topic;
}

Result<Topic*> Procedure::choose(std::string_view usual, bool (*fits)(const Topic&)) {
  std::vector<std::string> names;
  for (const auto& [id, topic] : history_.topics)
    if (is_on_any_topic(step_) && topic.site == at_ && topic.is_writable() &&
        is_of_programs(topic.name) && topic.name != kSchemas && !topic.name.ends_with(kSingle) &&
        (fits == nullptr || fits(topic)))
      names.push_back(topic.name);
  if (names.empty()) return use(at_, usual);
  Topic* topic = TRY(use(at_, names[c_.draws.draw(names.size(), "which topic")]));
  if (topic->mirror.since > 0) ++history_.reached["procedures on restored or promoted topics"];
  return topic;
}

Configs Procedure::uploading(const std::string& name) const {
  const RunSettings& set = sites_.settings;
  if (!has_backups(sites_.scenario) || !is_of_programs(name)) return {};
  if (name == kTable) return {{"segment.ms", "100"}, {"taffrail.backup", "true"}};
  Configs configs{{"segment.ms", "100"}, {"remote.storage.enable", "true"}};
  if (set.on("tier.odd_lags"))
    configs.insert({{"max.compaction.lag.ms", "1"},
                    {"remote.copy.lag.ms", "300"},
                    {"remote.copy.lag.bytes", "2000"}});
  if (set.on("tier.local_bytes"))
    configs["local.retention.bytes"] = set.word("tier.local_bytes");
  else
    configs["local.retention.ms"] = "400";
  return configs;
}

Result<> Procedure::create(const std::string& name, Configs configs) {
  const RunSettings& set = sites_.settings;
  configs.merge(uploading(name));
  if (set.on("topic.write_caching")) configs["write.caching"] = "true";
  Deletions::Limits& limits = history_.deletions.retention[name];
  for (const auto& [unit, lowest] : {std::pair("ms", &limits.ms), {"bytes", &limits.bytes}})
    if (const std::string setting = fmt::format("tier.retention_{}", unit);
        name == kOrders && set.on(setting)) {
      configs[fmt::format("retention.{}", unit)] = set.word(setting);
      *lowest = std::min(*lowest, set.get(setting));
    }
  if (at_ == kWest) configs.emplace("retention.ms", "-1");
  if (name == kTable && sites_.scenario.compaction)
    configs.insert({{"cleanup.policy", "compact"},
                    {"segment.ms", "100"},
                    {"min.cleanable.dirty.ratio", "0.1"}});
  if (name == kTable && set.on("mirror.tombstone_ms"))
    configs["delete.retention.ms"] = set.word("mirror.tombstone_ms");
  const client::NewTopic topic{name, name == kOrders ? sites_.scenario.partitions : 1,
                               name == kSingle ? int16_t{1} : sites_.replicas(at_), configs};
  bool is_reserved = false;
  TRY(insist("create a topic", [&]() -> Result<> {
    if (history_.find(at_, name) != nullptr) return {};
    const auto created = client::Admin(c_.at(at_)).create_topic(c_.task, topic, soon());
    // The other operator has made this site the standby, whose mirror owns the name.
    is_reserved = !created && desk_.primary != at_ &&
                  client::kafka_code(created.error()) == protocol::ErrorCode::kPolicyViolation;
    if (!created && !is_reserved) return std::unexpected(created.error());
    return require(is_reserved || history_.find(at_, name) != nullptr);
  }));
  return is_reserved ? fail(Errc::kCancelled, "the site has become the standby") : Result<>();
}

// The request names the id, so that a delayed attempt cannot delete the topic's successor.
Result<> Procedure::remove(Topic& topic) {
  std::erase(used_, &topic);
  topic.is_doomed = true;
  const protocol::DeleteTopicsRequest request{.topics = {{.topic_id = topic.id}},
                                              .timeout_ms = 1'000};
  return insist("delete a topic", [&]() -> Result<> {
    if (!topic.exists) return {};
    const auto answer = TRY(c_.at(topic.site).call_any(c_.task, request, soon()));
    return client::check_code(answer.responses.at(0).error_code, topic.name);
  });
}

Result<> Procedure::alter(Site site, const std::string& topic, const Changes& changes) {
  return client::Admin(c_.at(site)).alter_topic(c_.task, topic, changes, soon());
}

Result<> Procedure::toggle(const Topic& topic, const Changes& changes, const Changes& back) {
  Changes& in_the_end = desk_.toggled[{at_, topic.name}];
  for (const auto& [config, value] : changes) in_the_end.erase(config);
  in_the_end.insert(back.begin(), back.end());
  TRY(insist("change a config", [&] { return alter(at_, topic.name, changes); }));
  TRY(c_.sleep(step_.duration));
  if (back.empty()) return {};
  return insist("change a config back", [&] { return alter(at_, topic.name, back); });
}

Result<> Procedure::restore_configs() {
  for (const auto& [of, changes] : std::map(desk_.toggled))
    if (const Topic* topic = history_.find(of.first, of.second);
        !changes.empty() && topic != nullptr && topic->is_writable() && sites_.gone != of.first)
      TRY(alter(of.first, of.second, changes));
  return {};
}

Result<> Procedure::write(const PartitionKey& key, int64_t records) {
  return insist("write", [&] { return programs_.write(c_, key, records); });
}

Result<> Procedure::trim_to(const PartitionKey& key, Offset start) {
  const Topic& topic = history_.topics[key.topic];
  const client::TopicPartition of{topic.name, key.partition};
  Offset& trimmed = history_.deletions.trims[{topic.site, of}];
  trimmed = std::max(trimmed, start);
  TRY(client::ClusterAdmin(c_.at(topic.site)).trim(c_.task, of, start, soon()));
  if (const Offset now = history_.log(key).start; now < start)
    object(history_.at(
        violated(history_.names.false_read,
                 "a deletion up to {} succeeds, but the log starts at {}", start.value, now.value),
        key));
  return {};
}

// All this precedes the first uploaded topic, so every backup has it.
Result<> Procedure::set_up() {
  if (has_backups(sites_.scenario)) TRY(BackingUp(*this).prepare());
  if (sites_.mirrors) return Mirroring(*this).prepare();
  TRY(create(kOrders));
  TRY(create(kTable));
  programs_.start(at_);
  return {};
}

Result<> Procedure::trim() {
  const PartitionKey key{TRY(choose(step_.amount == 2 && !is_of_mirror() ? kTable : kOrders))->id};
  if (is_of_mirror()) TRY(write(key, 3));
  const int64_t end = history_.log(key).end.value;
  const int64_t least = is_of_mirror()      ? std::max<int64_t>(0, end - 3)
                        : step_.amount == 1 ? end
                                            : 0;
  return trim_to(key, Offset(c_.draws.draw_between(least, end, "start")));
}

Result<> Procedure::grow() {
  const Topic& topic = *TRY(choose(step_.amount == 2 && !is_of_mirror() ? kTable : kOrders));
  const int32_t added = topic.partitions;
  return insist("add a partition", [&]() -> Result<> {
    if (topic.partitions == added)
      TRY(client::Admin(c_.at(at_)).grow_topic(c_.task, topic.name, added + 1, soon()));
    return is_of_mirror() ? programs_.write(c_, {topic.id, added}) : Result<>();
  });
}

Result<> Procedure::add_topic() {
  const std::string name = fmt::format("news-{}", ++desk_.names);
  TRY(create(name));
  return write({TRY(use(at_, name))->id, 0});
}

Result<> Procedure::recreate() {
  Topic& topic = *TRY(choose(is_of_mirror() || step_.amount == 2 ? kTable : kOrders));
  TRY(remove(topic));
  if (is_of_mirror() && step_.amount != 0 && topic.name != kOrders) return {};
  return topic.origin == nullptr ? create(topic.name) : Result<>();
}

// Both limits are above the local ones of a tiered topic.
Result<> Procedure::retain() {
  const Topic& topic = *TRY(choose(kOrders));
  const bool is_by_time = step_.amount == 1;
  const int64_t limit = is_by_time ? 500 : 1'500;
  Deletions::Limits& limits = history_.deletions.retention[topic.name];
  int64_t& lowest = is_by_time ? limits.ms : limits.bytes;
  lowest = std::min(lowest, limit);
  const char* config = is_by_time ? "retention.ms" : "retention.bytes";
  ++history_.reached["retentions lowered"];
  return toggle(topic, {{config, std::to_string(limit)}, {"segment.ms", "100"}}, {{config, "-1"}});
}

Result<> Procedure::move() {
  const Site site = !is_of_mirror() ? at_ : step_.amount == 0 ? kEast : kWest;
  if (!is_of_mirror() && step_.amount == 1)
    (void)client::ClusterAdmin(c_.at(site))
        .alter_configs(c_.task, {}, {{"follower.fetch.last.tiered.offset.enable", "true"}}, soon());
  const uint32_t count = sites_.cluster(site).broker_count();
  for (const char* topic : {kOrders, kTable}) {
    std::vector<BrokerId> to;
    for (auto i = c_.draws.draw(count, "broker"); std::ssize(to) < sites_.replicas(site); ++i)
      to.push_back(id_of_broker(static_cast<uint32_t>(i % count)));
    if (client::Admin(c_.at(site)).move_partition(c_.task, {topic, 0}, to, c_.in(1_s)))
      ++history_.reached[is_of_mirror() ? "moves beside a mirror" : "moves beside a bucket"];
  }
  return {};
}

Result<> Procedure::crowd() {
  SimCluster& cluster = sites_.cluster(at_);
  const PartitionKey key{TRY(choose(kOrders))->id, 0};
  SimDisk& disk = sites_.world.disk(cluster.broker(cluster.leader_of(key).value_or(0)));
  disk.limit_space(disk.image().used_bytes() / 5);
  TRY(c_.sleep(step_.duration));
  disk.unlimit_space();
  return {};
}

Result<> Procedure::read_site(Site site) {
  for (const PartitionKey& key : history_.partitions(site)) {
    Topic& topic = history_.topics[key.topic];
    // An undelete that has failed leaves a topic that cannot be read.
    if (topic.is_doomed || topic.mirror.follows(CopyOrigin::kTrash)) continue;
    TRY(insist("read", [&]() -> Result<> {
      if (topic.follows() && is_of_programs(topic.name) && !sites_.gone)
        TRY(Mirroring(*this).catch_up(/*may_stop=*/false));
      if (!topic.exists) return {};
      TRY(programs_.read_all(c_, key, /*committed=*/true));
      return c_.draws.hits(1, 2, "again") ? programs_.read_all(c_, key, false) : Result<>();
    }));
    if (sites_.settings.on("tier.queue") && topic.name.ends_with(kOrders))
      TRY(BackingUp(*this).work_off(key));
  }
  return {};
}

Result<> Procedure::finish() {
  TRY(programs_.drain(c_));
  TRY(insist("change the configs back", [&] { return restore_configs(); }));
  if (desk_.link == Link::kFollows) TRY(Mirroring(*this).check_copies());
  if (has_backups(sites_.scenario)) TRY(BackingUp(*this).check_last_backup());
  if (sites_.mirrors && !sites_.gone) TRY(read_site(standby()));
  TRY(read_site(at_));
  if (has_tiers(sites_.scenario)) TRY(BackingUp(*this).check_costs());
  return has_backups(sites_.scenario) ? BackingUp(*this).see_garbage_go() : Result<>();
}

}  // namespace taffrail::sim::sites
