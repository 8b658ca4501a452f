#include "sim/kafka/mirror/mirroring.h"

#include <algorithm>

#include "api/mirrors.h"
#include "client/admin/access_admin.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "client/admin/queue_admin.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "sim/kafka/sites/theme.h"

namespace taffrail::sim::sites {
namespace {

constexpr const char* kIdleQueue = "idle";
constexpr const char* kQueueConfig = "share.isolation.level";

}  // namespace

Result<> Mirroring::prepare() {
  const Changes pace = {{std::string(kMirrorIntervalConfig),
                         std::to_string(sites_.settings.time("mirror.interval").ms())}};
  // A mirror that copies passwords has to wait for that node by itself.
  const bool starts_early =
      has_late_founder(sites_.scenario) && has_logins(sites_.scenario) && has_tls(sites_.scenario);
  for (const Site site : {kEast, kWest}) {
    const size_t awaited = site == kWest && starts_early ? 1 : sites_.cluster(site).broker_count();
    TRY(insist("set the interval", [&]() -> Result<> {
      const Controller* newest = sites_.cluster(site).newest_controller();
      TRY(require(newest && newest->image().brokers().size() >= awaited, "it is not founded"));
      return client::ClusterAdmin(c_.at(site)).alter_configs(c_.task, {}, pace, soon());
    }));
    if (site == kEast) TRY(move_to(kEast, Link::kNone));
  }
  if (starts_early) TRY(replace_user());
  return change_access();
}

Result<> Mirroring::add() {
  if (desk_.link != Link::kNone) return {};
  TRY(insist("add", [&] {
    return admin::add_mirror(c_.task, c_.at(standby()), spec(), c_.in(timeout()));
  }));
  desk_.link = Link::kFollows;
  return {};
}

Result<> Mirroring::pause() {
  desk_.has_paused = true;
  (void)admin::pause_mirror(c_.task, c_.at(standby()),
                            {whole().mirror, step_.amount == 1 ? kTable : ""}, soon());
  TRY(c_.sleep(step_.duration));
  return insist("resume", [&] {
    const bool is_needed = desk_.primary == at_ && desk_.link == Link::kFollows;
    return is_needed ? mend(standby(), whole().mirror, /*ends_stops=*/false) : Result<>();
  });
}

Result<> Mirroring::uncompact() {
  Topic& table = *TRY(use(at_, kTable));
  TRY(insist("alter a topic", [&] { return alter(at_, kTable, {{"cleanup.policy", "delete"}}); }));
  // The history sees a record when it is applied, and an earlier one may still replace others.
  TRY(insist("see all commits applied", [&] { return require(sites_.has_applied_all(at_)); }));
  table.keeps_all = true;
  return programs_.write(c_, {table.id, 0}, 8);
}

Result<> Mirroring::set_queue() {
  const Offset start = history_.log({TRY(use(at_, kOrders))->id, 0}).end;
  desk_.owed.queue = true;
  return insist("set a queue's start", [&]() -> Result<> {
    TRY(client::ConfigAdmin(c_.at(at_))
            .alter(c_.task, {protocol::ConfigResourceType::kGroup, kIdleQueue},
                   {{kQueueConfig, "read_committed"}}, soon()));
    return client::QueueAdmin(c_.at(at_))
        .set_offsets(c_.task, kIdleQueue, {{{kOrders, 0}, start}}, soon());
  });
}

Result<> Mirroring::move_group() {
  return insist("move a group", [&] {
    return history_.find(standby(), kOrders) ? programs_.commit(c_, standby(), {}) : Result<>();
  });
}

// By the older protocol, a partition joins the transaction before it can refuse the batch. So the
// coordinator orders a marker there.
Result<> Mirroring::stray() {
  TRY(programs_.transact_key(c_, standby(), kOrders, "0", /*commits=*/false));
  ++history_.reached["transactions at a copy"];
  return {};
}

// A file is read when a connection is made.
Result<> Mirroring::misdirect() {
  sites_.is_misdirected = judge_.has_misdirected = true;
  TRY(sites_.outside(c_, [this] { sites_.restart(at_); }));
  TRY(c_.sleep(step_.duration));
  sites_.is_misdirected = false;
  return {};
}

// A consumer that has moved early subscribes to a topic before that is copied.
Result<> Mirroring::take_name() {
  const std::string name = fmt::format("news-{}", desk_.names + 1);
  (void)c_.at(standby()).topic(c_.task, name, soon(), /*create=*/true);
  return add_topic();
}

Result<> Mirroring::set_tiered(Site site, const std::string& topic, bool is_tiered) {
  return alter(site, topic,
               {{"remote.storage.enable", is_tiered ? "true" : "false"},
                {"remote.log.delete.on.disable", "true"},
                {"local.retention.ms", "100"},
                {"segment.ms", "100"}});
}

// A forced promotion may bring compaction back, which a tiered copy of the table would refuse.
Result<> Mirroring::change_tiering(bool is_tiered) {
  const Site site = step_.amount == 0 ? at_ : standby();
  (void)set_tiered(site, kOrders, is_tiered);
  if (!sites_.scenario.compaction && !has_backups(sites_.scenario))
    (void)set_tiered(site, kTable, is_tiered);
  return c_.sleep(400_ms);
}

Result<> Mirroring::prepare_for_rewind() {
  TRY(programs_.drain(c_));
  TRY(catch_up(/*may_stop=*/true));
  if (step_.amount == 3) {
    const PartitionKey key{history_.find(at_, kOrders)->id, 0};
    (void)trim_to(key, history_.log(key).end);
    TRY(catch_up(/*may_stop=*/true));
  }
  if (step_.amount < 2) return {};
  // Otherwise the mirror finds the source's log too short before it has grown again.
  desk_.has_paused = true;
  return insist("pause",
                [&] { return admin::pause_mirror(c_.task, c_.at(standby()), whole(), soon()); });
}

Result<> Mirroring::catch_up(bool may_stop) {
  return insist("see the mirror catch up", [&]() -> Result<> {
    const std::string why = judge_.what_lags(standby(), may_stop);
    if (why.empty()) return {};
    const auto has_stopped = [](const auto& topic) { return topic.second.was_outside; };
    if (desk_.has_paused || history_.losses > 0 ||
        std::ranges::any_of(history_.topics, has_stopped))
      TRY(mend(standby(), whole().mirror, !may_stop));
    return fail(Errc::kTimedOut, why);
  });
}

// What a client sees of the things that rounds copy, apart from the pipeline's offset.
Result<std::string> Mirroring::copied_state(Site site) {
  client::ConfigAdmin configs(c_.at(site));
  std::string state;
  const auto add = [&](const client::ConfigResource& of, std::string_view name) -> Result<> {
    const auto all = TRY(configs.describe(c_.task, of, soon()));
    for (const auto& config : all)
      if (config.name == name) state += fmt::format(" {}={}", name, config.value.value_or(""));
    return {};
  };
  if (!spec().has_own_retention) TRY(add({.name = kOrders}, "retention.ms"));
  if (history_.find(at_, kTable) != nullptr) TRY(add({.name = kTable}, "cleanup.policy"));
  if (const Topic* copy = history_.find(standby(), kOrders); copy && desk_.owed.queue) {
    // A queue that a restore has opened in further topics keeps its own configs.
    const auto held = TRY(client::QueueAdmin(c_.at(standby())).states(c_.task, kIdleQueue, soon()));
    if (std::ranges::all_of(held, [](const auto& one) { return one.first.topic == kOrders; }))
      TRY(add({protocol::ConfigResourceType::kGroup, kIdleQueue}, kQueueConfig));
    const auto queues = TRY(client::QueueAdmin(c_.at(site)).states(c_.task, kIdleQueue, soon()));
    const Offset start = std::max(history_.log({copy->id, 0}).start,
                                  history_.log({copy->mirror.source_id, 0}).start);
    if (const auto queue = queues.find({kOrders, 0}); queue != queues.end() && queue->second)
      state += fmt::format(" start={}", std::max(queue->second->start, start).value);
  }
  if (!spec().copies_access) return state;
  client::AccessAdmin access(c_.at(site));
  const auto rules = TRY(access.rules(c_.task, {}, soon()));
  for (const security::Rule& rule : rules)
    state += fmt::format(" {}/{}", rule.principal, rule.name);
  auto users = TRY(access.users(c_.task, {}, soon()));
  users.erase(kLoneSuperUser);
  const auto quotas = TRY(configs.quotas(c_.task, {}, soon()));
  return fmt::format("{} users={} quotas={}", state, users.size(), quotas.size());
}

// The metrics of a mirror that has caught up count each partition once, and show no lag.
Result<> Mirroring::check_figures() {
  int64_t uncounted = 0;
  for (const auto& [id, topic] : history_.topics)
    if (topic.follows() && topic.mirror.mirror == whole().mirror) uncounted += topic.partitions;
  const SimCluster& cluster = sites_.cluster(standby());
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    if (!cluster.serving(i)) continue;
    for (BrokerContext* shard : cluster.node(i)->shards()) {
      const MirrorFigures figures = shard->mirrors().figures()[whole().mirror];
      if (figures.stopped == 0 && figures.lag_records == 0) uncounted -= figures.partitions;
    }
  }
  return require(uncounted == 0, fmt::format("the metrics are wrong for {} partitions", uncounted));
}

Result<> Mirroring::check_copies() {
  TRY(catch_up(/*may_stop=*/true));
  return insist("see the same settings", [&]() -> Result<> {
    TRY(catch_up(/*may_stop=*/false));
    TRY(check_accounts());
    const std::string wanted = TRY(copied_state(at_));
    const std::string copied = TRY(copied_state(standby()));
    TRY(require(copied == wanted, fmt::format("the source has{}, the copy{}", wanted, copied)));
    return check_figures();
  });
}

}  // namespace taffrail::sim::sites
