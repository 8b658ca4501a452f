#include "sim/kafka/drills/balancing.h"

#include <algorithm>

#include "client/admin/balance_admin.h"
#include "client/admin/cluster_admin.h"
#include "controller/controller.h"
#include "record/builder.h"
#include "sim/kafka/operator/strays.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/watches/balance_watch.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class BalancingOperator final : public ClientActivity {
 public:
  BalancingOperator(SimCluster& cluster, const Scenario& scenario)
      : ClientActivity(cluster, kFirstBalancingStream, scenario.length),
        scenario_(scenario),
        watch_(cluster) {
    watch_.manual_topic = kManualTopic;
    watch_.has_retirements = scenario.has(KafkaFault::kRetire);
  }

  void start() override {
    spawn("balancing/writer", [this](Client& c) { write(c); });
    spawn("balancing/operator", [this](Client& c) {
      while (rest(c, 1_s))
        if (c.draws.hits(1, 2, "old topics are included")) (void)include_old_topics(c);
    });
  }
  bool request(const Fault& fault) override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override;
  void count(std::map<std::string, uint64_t>& reached) const override {
    ClientActivity::count(reached);
    reached.insert(watch_.reached.begin(), watch_.reached.end());
  }

 private:
  using Configs = std::map<std::string, std::optional<std::string>>;
  static constexpr const char* kSpreadTopic = "spread";
  static constexpr const char* kManualTopic = "by-hand";
  static constexpr int32_t kSpreadPartitions = 4;

  static Configs throttles(std::optional<std::string> rate) {
    return {{"leader.replication.throttled.rate", rate},
            {"follower.replication.throttled.rate", rate}};
  }
  void write(Client& c);
  void set_for_a_while(const Configs& set, const Configs& reset, Duration duration);
  void crowd_disks(const Fault& fault);
  Result<> include_old_topics(Client& c);
  Result<> await_end(Client& c);
  bool may_stay_paused(const std::string& reason) const;

  const Scenario& scenario_;
  BalanceWatch watch_;
};

void BalancingOperator::write(Client& c) {
  const uint32_t founders = cluster_.seed_count();
  const auto copies = static_cast<int16_t>(std::min(scenario_.replicas, founders));
  client::NewTopic manual{kManualTopic};
  manual.replicas.resize(2);
  for (std::vector<BrokerId>& brokers : manual.replicas)
    for (int32_t id = 1; id <= copies; ++id) brokers.push_back(BrokerId(id));
  if (!create(c, {kSpreadTopic, kSpreadPartitions, copies}) || !create(c, manual)) return;
  for (int32_t written = 0; written < 40 && rest(c, written < 16 ? 20_ms : 200_ms); ++written) {
    const client::TopicPartition to{kSpreadTopic, written % kSpreadPartitions};
    BatchBuilder builder;
    builder.add(c.runtime.wall_now().ms, "key", std::string(1'500, 'x'));
    if (const auto connection = connect(c, to))
      (void)(*connection)->call(c.task, produce_request(to, builder.finish()), c.in(1_s), 12);
  }
}

// The reset is retried beyond the heal, because no move ends under a throttle of zero.
void BalancingOperator::set_for_a_while(const Configs& set, const Configs& reset,
                                        Duration duration) {
  spawn("balancing/configs", [=, this, until = world_.now() + duration](Client& c) {
    const auto apply = [&](const Configs& configs) {
      return client::ClusterAdmin(c.view).alter_configs(c.task, std::nullopt, configs, c.in(1_s));
    };
    while (rest(c, 10_ms) && !apply(set)) continue;
    while (world_.now() < until && rest(c, 100_ms)) continue;
    const Instant give_up = Instant{} + scenario_.length + 60_s;
    while (!apply(reset) && world_.now() < give_up && c.runtime.sleep_for(c.task, 100_ms)) continue;
  });
}

void BalancingOperator::crowd_disks(const Fault& fault) {
  const NodeId node = cluster_.broker(fault.nodes[0]);
  const uint64_t reserve = world_.knobs().disk.capacity_bytes / 100 * 20;
  for (uint32_t i = 0; i < world_.disk_count(node); ++i)
    world_.disk(node, i).limit_space(reserve - 1 + static_cast<uint64_t>(fault.amount) * 1024);
  // Another fault could lift the limit, and a later one could meet a move that is decided already.
  const auto sets_space = [&](const Fault& other) {
    return other.id != fault.id &&
           (other.kind == FaultKind::kDiskFull || other.kind == FaultKind::kFullStart ||
            other.kind == KafkaFault::kCrowdDisk ||
            (other.kind == FaultKind::kWipe && (other.when || other.nodes == fault.nodes)) ||
            (other.kind == FaultKind::kHeal && other.at < Instant{} + scenario_.length));
  };
  if (fault.amount == 0 && world_.disk(node).image().used_bytes() == 0 &&
      std::ranges::none_of(scenario_.faults, sets_space))
    watch_.broker_without_space = fault.nodes[0];
  const Instant end = std::min(world_.now() + fault.duration, Instant{} + scenario_.length - 1_ms);
  world_.after(std::max(end - world_.now(), Duration{}), [this, node] {
    watch_.broker_without_space.reset();
    for (uint32_t i = 0; i < world_.disk_count(node); ++i) world_.disk(node, i).unlimit_space();
  });
}

bool BalancingOperator::request(const Fault& fault) {
  if (fault.kind == KafkaFault::kStopBalancer)
    set_for_a_while({{"taffrail.balance", "false"}}, {{"taffrail.balance", "true"}},
                    fault.duration);
  else if (fault.kind == KafkaFault::kThrottle)
    set_for_a_while(throttles(std::to_string(fault.amount * 1024)), throttles(std::nullopt),
                    fault.duration);
  else if (fault.kind == KafkaFault::kCrowdDisk)
    crowd_disks(fault);
  else
    return false;
  return true;
}

std::optional<Violation> BalancingOperator::look() {
  blame(watch_.check_now());
  return ClientActivity::look();
}

Result<> BalancingOperator::include_old_topics(Client& c) {
  client::BalanceAdmin admin(c.view);
  std::vector<std::string> topics = TRY(admin.excluded_topics(c.task, c.in(1_s))).unrecorded_topics;
  std::erase(topics, kManualTopic);
  for (const std::string& topic : topics) watch_.allow(topic);
  TRY(admin.set_included(c.task, topics, true, c.in(1_s)));
  if (!topics.empty()) ++reached_["old topics included"];
  return {};
}

// A drain lasts, and so may the damage of a replica that has no other to be repaired from.
bool BalancingOperator::may_stay_paused(const std::string& reason) const {
  return reason.ends_with(" is drained") || (scenario_.replicas < 3 && reason.ends_with("damaged"));
}

Result<> BalancingOperator::await_end(Client& c) {
  client::BalanceAdmin admin(c.view);
  Configs normal = throttles(std::nullopt);
  normal["taffrail.balance"] = "true";
  TRY(client::ClusterAdmin(c.view).alter_configs(c.task, std::nullopt, normal, c.in(5_s)));
  TRY(include_old_topics(c));
  // The balancer keeps out of an operator's way for ten intervals of housekeeping.
  Duration housekeeping;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.serving(i))
      housekeeping = cluster_.node(i)->context().config().housekeeping_interval;
  for (Wait wait(world_, "balancer", 40_s + housekeeping * 10);;) {
    const protocol::BalancingStatus status = TRY(admin.describe(c.task, c.in(5_s)));
    if (status.state == "balanced") blame(find_imbalance(cluster_.newest_controller()->image()));
    if (status.state == "balanced" || may_stay_paused(status.reason)) return {};
    const Violation endless = violated(
        "balance-endless", "the balancer is still {} with {} moves running and {} waiting. {}",
        status.state, status.running_moves, status.waiting_moves, status.reason);
    if (auto stuck = wait.see(endless)) {
      blame(std::move(stuck));
      return {};
    }
    // Below level 5, a broker that misses the end of a move keeps a stray.
    if (scenario_.stated.contains("upgrade.from_level") && status.state == "blocked")
      purge_strays(c.task, c.view);
    TRY(c.runtime.sleep_for(c.task, 200_ms));
  }
}

std::optional<Violation> BalancingOperator::finish() {
  if (auto late = await_clients()) return late;
  spawn("balancing/end", [this](Client& c) {
    repeat(
        c, {world_, "balancer", 120_s}, 500_ms, [&] { return await_end(c); },
        "the balancer does not answer");
    for (int i = 0; i < 10; ++i)
      if (client::BalanceAdmin(c.view).set_enabled(c.task, false, c.in(2_s))) break;
  });
  if (auto stuck = await_clients(300_s)) return stuck;
  if (auto wrong = look()) return wrong;
  return cluster_.settle("balancer");
}

}  // namespace

std::unique_ptr<Activity> make_balancing(SimCluster& cluster, const Scenario& scenario) {
  return std::make_unique<BalancingOperator>(cluster, scenario);
}

}  // namespace taffrail::sim
