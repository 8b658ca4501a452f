#include "sim/kafka/mirror/operator.h"

#include <algorithm>

#include "admin/access/every_broker.h"
#include "api/mirrors.h"
#include "base/internal_topics.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "protocol/messages/delete_topics.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/mirror/trials.h"

namespace taffrail::sim::mirrors {
namespace {

constexpr const char* kLeaver = "leaver";
constexpr const char* kQueueGroup = "jobs";
constexpr const char* kQueueConfig = "share.isolation.level";

}  // namespace

Result<> Operator::repeat(Client& c, std::string_view what,
                          const std::function<Result<>()>& attempt) {
  return sites_.repeat(c, {what, "I-F7 catches up"}, [&](Duration) { return attempt(); });
}

Result<> Operator::run(Client& c) {
  TRY(set_up(c));
  while (!steps_.empty() || sites_.world.now() <= Instant{} + sites_.scenario.length) {
    if (steps_.empty()) {
      TRY(c.sleep(20_ms));
      continue;
    }
    const Fault step = steps_.front();
    steps_.pop_front();
    c.runtime.log().debug("workload", "the operator begins {}", step.text());
    note_fault(sites_.world, std::nullopt, step, "carries out " + step.text());
    TRY(take(c, step));
    // The programs get some time between the steps of an operator who is late.
    if (!steps_.empty()) TRY(c.sleep(std::min(steps_.front().at - step.at, 200_ms)));
  }
  return finish(c);
}

Result<> Operator::set_up(Client& c) {
  const std::map<std::string, std::optional<std::string>> pace = {
      {std::string(kMirrorIntervalConfig),
       std::to_string(sites_.settings.time("mirror.interval").ms())}};
  // A mirror that copies passwords has to wait for that node by itself.
  const bool starts_early =
      has_late_founder(sites_.scenario) && has_logins(sites_.scenario) && has_tls(sites_.scenario);
  for (const Site site : {0u, 1u}) {
    const size_t awaited = site == 1 && starts_early ? 1 : sites_.cluster(site).broker_count();
    TRY(insist(c, "set the interval", [&]() -> Result<> {
      const Controller* newest = sites_.cluster(site).newest_controller();
      if (newest == nullptr || newest->image().brokers().size() < awaited)
        return fail(Errc::kUnavailable, "the cluster is not founded");
      return client::ClusterAdmin(c.at(site)).alter_configs(c.task, {}, pace, c.in(2_s));
    }));
    if (site == 0) TRY(move_to(c, 0, Link::kNone));
  }
  if (starts_early) TRY(replace_user(c));
  return change_access(c);
}

Result<> Operator::take(Client& c, const Fault& step) {
  using enum MirrorStep;
  const MirrorStep what{step.words[0]};
  const Link needed = what == kAdd ? Link::kNone : what == kRejoin ? Link::kForked : Link::kFollows;
  if (judge_.deeds.rewound || (link_ != needed && what != kTrim && what != kTier)) return {};
  sites_.nemesis().took(step.kind);
  client::Cluster& target = c.at(standby());
  switch (what) {
    case kAdd:
      link_ = Link::kFollows;
      return insist(c, "add",
                    [&] { return admin::add_mirror(c.task, target, spec(), c.in(timeout())); });
    case kPause:
      has_paused_ = true;
      (void)admin::pause_mirror(c.task, target, {whole().mirror, step.amount == 1 ? kTable : ""},
                                c.in(2_s));
      TRY(c.sleep(step.duration));
      return insist(c, "resume", [&] { return mend(c, standby(), whole().mirror, false); });
    case kMisdirect:
      sites_.is_misdirected = judge_.deeds.has_misdirected = true;
      // A file is read when a connection is made.
      sites_.world.after({}, [this] { sites_.restart(primary_); });
      TRY(c.sleep(step.duration));
      sites_.is_misdirected = false;
      return {};
    case kAccess:
      return administer(c, step.amount);
    case kQueue:
      return set_queue(c);
    case kMoveGroup:
      return insist(c, "move a group", [&] { return programs_.commit(c, standby(), {}); });
    case kSwitch:
      return switch_over(c, step.duration);
    case kCancel:
      return cancel(c, step);
    case kPromote:
      return migrate(c, step);
    case kForce:
      return force(c, step);
    case kRejoin:
      return rejoin(c);
    case kRewind:
      return rewind(c, step);
    case kUnclean:
      return elect_unclean(c);
    case kDemote:
      return demote(c, step.duration);
    case kMove:
      return move_replicas(c, step.amount == 0 ? 0 : 1);
    case kTier:
    case kUntier:
      return change_tiering(c, step.amount == 0 ? primary_ : standby(), what == kTier);
    case kStray:
      if (programs_.transact_at_copy(c, standby())) ++judge_.reached["transactions at a copy"];
      return {};
    default:
      if (what >= kTombstone) return Trial(*this, sites_, programs_, c).run(what, step.amount);
      return change_topics(c, what, step.amount);
  }
}

Result<> Operator::create(Client& c, const std::string& name,
                          const std::map<std::string, std::string>& configs) {
  client::NewTopic topic{name, name == kOrders ? sites_.scenario.partitions : 1,
                         sites_.replicas(primary_), configs};
  if (sites_.settings.on("topic.write_caching")) topic.configs["write.caching"] = "true";
  if (primary_ == 1) topic.configs["retention.ms"] = "-1";
  if (name == kTable && sites_.scenario.compaction)
    topic.configs.insert({{"cleanup.policy", "compact"},
                          {"segment.ms", "100"},
                          {"min.cleanable.dirty.ratio", "0.1"}});
  if (name == kTable && sites_.settings.on("mirror.tombstone_ms"))
    topic.configs["delete.retention.ms"] = sites_.settings.word("mirror.tombstone_ms");
  return insist(c, "create a topic", [&]() -> Result<> {
    if (judge_.find(primary_, name) == nullptr)
      TRY(client::Admin(c.at(primary_)).create_topic(c.task, topic, c.in(2_s)));
    return {};
  });
}

// The request names the id, so that a delayed attempt cannot delete the topic's successor.
Result<> Operator::remove(Client& c, const TopicHistory& topic) {
  const protocol::DeleteTopicsRequest request{.topics = {{.topic_id = topic.id}},
                                              .timeout_ms = 1'000};
  return insist(c, "delete a topic", [&]() -> Result<> {
    if (topic.is_deleted) return {};
    const auto answer = TRY(c.at(topic.site).call_any(c.task, request, c.in(2_s)));
    return client::check_code(answer.responses.at(0).error_code, topic.name);
  });
}

Result<> Operator::change_topics(Client& c, MirrorStep what, int64_t amount) {
  client::Admin admin(c.at(primary_));
  const TopicHistory& orders = *judge_.find(primary_, kOrders);
  TopicHistory* table = judge_.find(primary_, kTable);
  if (what == MirrorStep::kTrim) {
    const client::TopicPartition of{kOrders, 0};
    TRY(insist(c, "write", [&] { return programs_.write(c, primary_, of, 3); }));
    // The write may not be applied yet, and -1 would mean the high watermark.
    const Offset start =
        std::max(Offset(0), judge_.log({orders.id, 0}).end - c.draws.draw_between(0, 3, "kept"));
    Offset& trimmed = judge_.deeds.trims[{primary_, of}];
    trimmed = std::max(trimmed, start);
    (void)client::ClusterAdmin(c.at(primary_)).trim(c.task, of, start, c.in(2_s));
  } else if (what == MirrorStep::kGrow) {
    const int32_t added = orders.partitions;
    return insist(c, "add a partition", [&]() -> Result<> {
      if (orders.partitions == added) TRY(admin.grow_topic(c.task, kOrders, added + 1, c.in(2_s)));
      return programs_.write(c, primary_, {kOrders, added});
    });
  } else if (what == MirrorStep::kCreate) {
    const std::string name = fmt::format("news-{}", judge_.topics().size());
    TRY(create(c, name));
    return insist(c, "write", [&] { return programs_.write(c, primary_, {name, 0}); });
  } else if (what == MirrorStep::kRecreate && table != nullptr) {
    TRY(remove(c, *table));
    if (amount == 0) return create(c, kTable);
  } else if (table != nullptr) {
    TRY(insist(c, "alter a topic", [&] {
      return admin.alter_topic(c.task, kTable, {{"cleanup.policy", "delete"}}, c.in(2_s));
    }));
    table->keeps_all = true;
    (void)programs_.write(c, primary_, {kTable, 0}, 8);
  }
  return {};
}

Result<> Operator::set_tiered(Client& c, Site site, const std::string& topic, bool is_tiered) {
  return client::Admin(c.at(site))
      .alter_topic(c.task, topic,
                   {{"remote.storage.enable", is_tiered ? "true" : "false"},
                    {"remote.log.delete.on.disable", "true"},
                    {"local.retention.ms", "100"},
                    {"segment.ms", "100"}},
                   c.in(1_s));
}

// A forced promotion may bring compaction back, which a tiered copy of the table would refuse.
Result<> Operator::change_tiering(Client& c, Site site, bool is_tiered) {
  (void)set_tiered(c, site, kOrders, is_tiered);
  if (!sites_.scenario.compaction) (void)set_tiered(c, site, kTable, is_tiered);
  return c.sleep(400_ms);
}

Result<> Operator::change_access(Client& c) {
  if (!has_logins(sites_.scenario)) return {};
  const std::string before = fmt::format("User:u{}", access_changes_);
  const std::string user = fmt::format("u{}", ++access_changes_);
  client::AccessAdmin admin(c.at(primary_));
  return insist(c, "change the rules", [&]() -> Result<> {
    TRY(admin.add_rules(c.task,
                        {{.name = "kept", .principal = "User:" + user},
                         {.name = "brief", .principal = "User:" + user}},
                        c.in(2_s)));
    TRY(admin.remove_rules(c.task, {{.name = "brief", .principal = before}}, c.in(2_s)));
    if (has_tls(sites_.scenario))
      TRY(admin.change_passwords(c.task, user, {{.password = user}}, c.in(2_s)));
    const client::ConfigAdmin::QuotaChange quota{{{"user", user}}, {{"producer_byte_rate", 1'000}}};
    return client::ConfigAdmin(c.at(primary_)).alter_quotas(c.task, quota, c.in(2_s));
  });
}

// After the rules, amount 1 replaces a user, 2 logs one out, 3 directs dead letters, and 4 lists
// the brokers of an older Kafka, as the commands for users and rules do.
Result<> Operator::administer(Client& c, int64_t amount) {
  TRY(change_access(c));
  if (!has_logins(sites_.scenario) || amount == 0) return {};
  if (amount == 1) return replace_user(c);
  if (amount == 2) {
    has_logged_out_ = true;
    return insist(c, "log a user out", [&] {
      return client::AccessAdmin(c.at(primary_)).log_out(c.task, kLeaver, c.in(2_s));
    });
  }
  client::ClusterOptions options = sites_.login(primary_, kAppUser);
  if (amount != 3)
    options = TRY(sites_.cluster(primary_).mirror_sources(
        0, fmt::format("{}{}", name_of(standby()), kAsKafka)));
  client::Cluster cluster(c.runtime, options);
  const auto list = [&] { return admin::registered_brokers(c.task, cluster, c.in(2_s)); };
  Result<> done = amount == 3 ? direct_letters(c, cluster) : insist(c, "list the brokers", list);
  cluster.close(c.task);
  return done;
}

// The name is usually taken again before a round has seen it free.
Result<> Operator::replace_user(Client& c) {
  if (!has_tls(sites_.scenario)) return {};
  const auto change = [&](const char* user, std::optional<std::string> password) {
    return insist(c, "change a user", [&] {
      const Result<> done =
          client::AccessAdmin(c.at(primary_))
              .change_passwords(c.task, user, {{.password = password}}, c.in(2_s));
      return !password && !done &&
                     client::kafka_code(done.error()) == protocol::ErrorCode::kResourceNotFound
                 ? Result<>()
                 : done;
    });
  };
  if (primary_ == 0) TRY(change(kLoneSuperUser, "of east"));
  TRY(change(kLeaver, "first"));
  TRY(c.sleep(sites_.settings.time("mirror.interval") * 2));
  if (const Controller* copy = sites_.cluster(standby()).newest_controller())
    if (const auto incarnation = copy->image().accounts().incarnation_of(kLeaver))
      removed_incarnations_.push_back(*incarnation);
  TRY(change(kLeaver, std::nullopt));
  return change(kLeaver, "second");
}

// The tenant's broker has not heard that the letters are to have copies.
Result<> Operator::direct_letters(Client& c, client::Cluster& tenant) {
  using enum security::Operation;
  const client::ConfigResource queue{protocol::ConfigResourceType::kGroup,
                                     fmt::format("mail{}", access_changes_)};
  const std::string app = fmt::format("User:{}", kAppUser);
  const std::vector<security::Rule> rules{
      {.type = security::ResourceType::kGroup,
       .name = queue.name,
       .principal = app,
       .operation = kAlterConfigs},
      {.name = "mail", .principal = app, .operation = kRead},
      {.name = "dlq.mail", .principal = app, .operation = kWrite}};
  const auto name_topic = [&](bool validate_only) {
    return client::ConfigAdmin(tenant).alter(c.task, queue,
                                             {{std::string(kDeadLetterTopicConfig), "dlq.mail"}},
                                             c.in(2_s), validate_only);
  };
  TRY(insist(c, "admit a tenant", [&]() -> Result<> {
    TRY(client::AccessAdmin(c.at(primary_)).add_rules(c.task, rules, c.in(2_s)));
    return name_topic(/*validate_only=*/true);
  }));
  if (const auto used = tenant.connect_any(c.task, c.in(1_s)))
    sites_.world.after(
        {}, [this, host = (*used)->peer().host] { sites_.seclude(primary_, host, 100_ms); });
  const std::map<std::string, std::optional<std::string>> copies{
      {std::string(kDeadLetterCopyConfig), "true"}, {std::string(kCopiedTopicsConfig), "mail"}};
  TRY(insist(c, "ask for copies", [&] {
    return client::ConfigAdmin(c.at(primary_)).alter(c.task, queue, copies, c.in(2_s));
  }));
  (void)name_topic(/*validate_only=*/false);
  return insist(c, "see that letters have copies", [&]() -> Result<> {
    const Controller* newest = sites_.cluster(primary_).newest_controller();
    if (newest != nullptr &&
        newest->image().settings().configs_of_group(queue.name).contains(kDeadLetterCopyConfig))
      return {};
    return fail(Errc::kNotFound, "the acknowledged config is gone");
  });
}

// A session lasts as long as its user's incarnation does.
Result<> Operator::check_accounts() {
  if (!spec().copies_access) return {};
  const Controller* copy = sites_.cluster(standby()).newest_controller();
  if (copy == nullptr) return fail(Errc::kUnavailable);
  const security::Accounts& accounts = copy->image().accounts();
  if (primary_ == 0 && accounts.users.contains(kLoneSuperUser))
    return fail(Errc::kExists, "a super user of the copy has the source's password");
  if (const auto now = accounts.incarnation_of(kLeaver);
      now && std::ranges::count(removed_incarnations_, *now) > 0)
    return fail(Errc::kExists, "the copy keeps the sessions of a removed user");
  if (has_logged_out_ && accounts.logouts.empty())
    return fail(Errc::kNotFound, "the copy lacks a logout");
  return {};
}

Result<> Operator::set_queue(Client& c) {
  has_queue_ = true;
  const Offset start = judge_.log({judge_.find(primary_, kOrders)->id, 0}).end;
  return insist(c, "set a queue's start", [&]() -> Result<> {
    TRY(client::ConfigAdmin(c.at(primary_))
            .alter(c.task, {protocol::ConfigResourceType::kGroup, kQueueGroup},
                   {{kQueueConfig, "read_committed"}}, c.in(2_s)));
    return client::QueueAdmin(c.at(primary_))
        .set_offsets(c.task, kQueueGroup, {{{kOrders, 0}, start}}, c.in(2_s));
  });
}

// The login may describe topics and nothing else. What it cannot see must stay at the standby.
Result<> Operator::demote(Client& c, Duration time) {
  if (!has_logins(sites_.scenario)) return {};
  const security::Rule rule{.name = "*",
                            .principal = fmt::format("User:{}", kFileUser),
                            .operation = security::Operation::kDescribe};
  TRY(insist(c, "grant a right", [&] {
    return client::AccessAdmin(c.at(primary_)).add_rules(c.task, {rule}, c.in(2_s));
  }));
  const auto edit_file = [this](bool is_demoted) {
    sites_.is_demoted = is_demoted;
    sites_.world.after({}, [this] { sites_.restart(standby()); });
  };
  edit_file(true);
  TRY(change_topics(c, MirrorStep::kCreate, 0));
  TRY(c.sleep(time));
  edit_file(false);
  return {};
}

Result<> Operator::move_replicas(Client& c, Site site) {
  const uint32_t count = sites_.cluster(site).broker_count();
  client::Admin admin(c.at(site));
  for (const char* topic : {kOrders, kTable}) {
    std::vector<BrokerId> to;
    for (auto i = c.draws.draw(count, "broker"); std::ssize(to) < sites_.replicas(site); ++i)
      to.push_back(id_of_broker(static_cast<uint32_t>(i % count)));
    if (admin.move_partition(c.task, {topic, 0}, to, c.in(1_s)))
      ++judge_.reached["moves beside a mirror"];
  }
  return {};
}

// One replica misses records that are copied, and is elected after the other two lose their disks.
// The metadata keeps its majority only with five brokers.
Result<> Operator::elect_unclean(Client& c) {
  const Controller* newest = sites_.cluster(primary_).newest_controller();
  const PartitionKey key{judge_.find(primary_, kOrders)->id, 0};
  const auto* partition = newest == nullptr ? nullptr : newest->image().find_partition(key);
  if (partition == nullptr || sites_.cluster(primary_).broker_count() < 5) return {};
  const std::vector<ReplicaId> replicas = partition->replicas;
  TRY(programs_.drain(c));
  sites_.world.after(
      {}, [=, this] { sites_.take_down(FaultKind::kKill, primary_, replicas[2].node, 1'500_ms); });
  TRY(insist(c, "write", [&] { return programs_.write(c, primary_, {kOrders, 0}, 2); }));
  TRY(c.sleep(200_ms));
  sites_.world.after({}, [=, this] {
    judge_.expect_loss(primary_);
    for (const size_t i : {0u, 1u})
      sites_.take_down(FaultKind::kWipe, primary_, replicas[i].node, 1_ms);
    sites_.restart(primary_);
  });
  TRY(c.sleep(1'500_ms));
  for (const auto& [id, topic] : judge_.topics())
    for (int32_t p = 0; p < topic.partitions && topic.site == primary_ && !topic.is_deleted; ++p)
      TRY(insist(c, "elect a leader", [&]() -> Result<> {
        if (sites_.cluster(primary_).leader_of({id, p})) return {};
        TRY(client::Admin(c.at(primary_)).elect_unclean(c.task, {topic.name, p}, c.in(2_s)));
        ++judge_.reached["unclean elections at a source"];
        return {};
      }));
  return apart(c, [this](Client& fresh) { (void)overwrite(fresh); }, [] {});
}

// The disks are put back without `taffrail restore`, so the source keeps its generation. A start
// after the backup takes the same epochs as the start after the restore.
Result<> Operator::rewind(Client& c, const Fault& step) {
  sites_.world.after({}, [this, step] {
    if (step.amount >= 1) sites_.restart(primary_);
    sites_.copy_disks(primary_);
  });
  TRY(c.sleep(step.duration + 1_ms));
  for (const char* topic : {kOrders, kTable})
    if (judge_.find(primary_, topic) != nullptr)
      TRY(insist(c, "write", [&] { return programs_.write(c, primary_, {topic, 0}); }));
  TRY(programs_.drain(c));
  if (step.amount >= 1) TRY(catch_up(c, /*may_stop=*/true));
  if (step.amount == 3) {
    const Offset end = judge_.log({judge_.find(primary_, kOrders)->id, 0}).end;
    judge_.deeds.trims[{primary_, {kOrders, 0}}] = end;
    (void)client::ClusterAdmin(c.at(primary_)).trim(c.task, {kOrders, 0}, end, c.in(2_s));
    TRY(catch_up(c, /*may_stop=*/true));
  }
  // Otherwise the mirror finds the source's log too short before it has grown again.
  if (step.amount >= 2) {
    has_paused_ = true;
    TRY(insist(c, "pause",
               [&] { return admin::pause_mirror(c.task, c.at(standby()), whole(), c.in(2_s)); }));
  }
  TRY(sites_.outside(c, [this] {
    judge_.expect_loss(primary_);
    sites_.put_disks_back(primary_);
  }));
  ++judge_.reached["sources rewound"];
  // A new client knows no epoch that the cluster has lost.
  return apart(c, [this](Client& fresh) { (void)overwrite(fresh); }, [] {});
}

Result<> Operator::apart(Client& c, const std::function<void(Client&)>& other_work,
                         const std::function<void()>& own_work) {
  bool is_done = false;
  sites_.spawn("sites/colleague", [&](Client& colleague) {
    other_work(colleague);
    is_done = true;
  });
  own_work();
  while (!is_done) TRY(c.sleep(20_ms));
  return {};
}

Result<> Operator::overwrite(Client& c) {
  for (const auto& [id, topic] : judge_.topics()) {
    if (topic.site != primary_ || topic.is_deleted) continue;
    for (int32_t p = 0; p < topic.partitions && (topic.name == kOrders || topic.name == kTable);
         ++p)
      for (const LogHistory& log = judge_.log({id, p}); !log.present().items.contains(log.end);)
        TRY(insist(c, "write", [&] { return programs_.write(c, primary_, {topic.name, p}); }));
  }
  // Compaction may remove the batch by which a paused copy would see the divergence.
  for (int turn = 0; turn < 3 && has_paused_ && sites_.scenario.compaction; ++turn) {
    (void)programs_.write(c, primary_, {kTable, 0}, 2);
    TRY(c.sleep(300_ms));
  }
  return {};
}

Result<> Operator::catch_up(Client& c, bool may_stop) {
  return insist(c, "see the mirror catch up", [&]() -> Result<> {
    const std::string why = judge_.what_lags(standby(), may_stop);
    if (why.empty()) return {};
    const auto may_wait = [](const auto& topic) { return topic.second.was_outside; };
    if (has_paused_ || std::ranges::any_of(judge_.topics(), may_wait))
      TRY(mend(c, standby(), whole().mirror, !may_stop));
    return fail(Errc::kTimedOut, why);
  });
}

// What a client sees of the things that rounds copy, apart from the pipeline's offset.
Result<std::string> Operator::copied_state(Client& c, Site site) {
  client::ConfigAdmin configs(c.at(site));
  std::string state;
  const auto add = [&](const client::ConfigResource& of, std::string_view name) -> Result<> {
    const auto all = TRY(configs.describe(c.task, of, c.in(2_s)));
    for (const auto& config : all)
      if (config.name == name) state += fmt::format(" {}={}", name, config.value.value_or(""));
    return {};
  };
  TRY(add({.name = kOrders}, "retention.ms"));
  if (judge_.find(primary_, kTable) != nullptr) TRY(add({.name = kTable}, "cleanup.policy"));
  if (has_queue_) {
    TRY(add({protocol::ConfigResourceType::kGroup, kQueueGroup}, kQueueConfig));
    const auto queues = TRY(client::QueueAdmin(c.at(site)).states(c.task, kQueueGroup, c.in(2_s)));
    const Offset start = judge_.log({judge_.find(standby(), kOrders)->id, 0}).start;
    if (const auto queue = queues.find({kOrders, 0}); queue != queues.end() && queue->second)
      state += fmt::format(" start={}", std::max(queue->second->start, start).value);
  }
  if (!spec().copies_access) return state;
  client::AccessAdmin access(c.at(site));
  const auto rules = TRY(access.rules(c.task, {}, c.in(2_s)));
  for (const security::Rule& rule : rules)
    state += fmt::format(" {}/{}", rule.principal, rule.name);
  auto users = TRY(access.users(c.task, {}, c.in(2_s)));
  users.erase(kLoneSuperUser);
  const auto quotas = TRY(configs.quotas(c.task, {}, c.in(2_s)));
  return fmt::format("{} users={} quotas={}", state, users.size(), quotas.size());
}

// The metrics of a mirror that has caught up count each partition once, and show no lag.
Result<> Operator::check_figures() {
  int64_t uncounted = 0;
  for (const auto& [id, topic] : judge_.topics())
    if (topic.follows() && topic.mirror.mirror == whole().mirror) uncounted += topic.partitions;
  const SimCluster& cluster = sites_.cluster(standby());
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    for (BrokerContext* shard : cluster.node(i)->shards()) {
      const MirrorFigures figures = shard->mirrors().figures()[whole().mirror];
      if (figures.stopped == 0 && figures.lag_records == 0) uncounted -= figures.partitions;
    }
  }
  if (uncounted == 0) return {};
  return fail(Errc::kTimedOut, fmt::format("the metrics are wrong for {} partitions", uncounted));
}

Result<> Operator::finish(Client& c) {
  TRY(programs_.drain(c));
  if (link_ == Link::kFollows) TRY(catch_up(c, /*may_stop=*/true));
  // A copy of a source that has lost records may stay stopped.
  const bool must_follow = link_ == Link::kFollows && !judge_.deeds.rewound;
  if (must_follow) {
    TRY(insist(c, "see the same settings", [&]() -> Result<> {
      TRY(catch_up(c, /*may_stop=*/false));
      TRY(check_accounts());
      const std::string wanted = TRY(copied_state(c, primary_));
      const std::string copied = TRY(copied_state(c, standby()));
      if (copied == wanted) return check_figures();
      return fail(Errc::kTimedOut, fmt::format("the source has{}, the copy{}", wanted, copied));
    }));
  }
  for (const auto& [id, topic] : judge_.topics())
    for (int32_t p = 0; p < topic.partitions && topic.mirror.serial > 0; ++p)
      TRY(insist(c, "read", [&]() -> Result<> {
        if (must_follow) TRY(catch_up(c, /*may_stop=*/false));
        if (topic.is_deleted) return {};
        TRY(programs_.read_all(c, {id, p}, /*committed=*/true));
        return programs_.read_all(c, {id, p}, /*committed=*/false);
      }));
  return {};
}

}  // namespace taffrail::sim::mirrors
