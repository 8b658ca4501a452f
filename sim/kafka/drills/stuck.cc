#include "sim/kafka/drills/stuck.h"

#include <algorithm>

#include "client/producer/transactional_producer.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class StuckItems final : public ClientActivity {
 public:
  StuckItems(SimCluster& cluster, const Scenario& scenario)
      : ClientActivity(cluster, kFirstStuckStream, scenario.length), scenario_(scenario) {}
  void start() override {
    spawn("stuck", [this](Client& c) { work(c); });
  }

 private:
  void work(Client& c) {
    const BrokerId gone = id_of_broker(*broker_that_goes(scenario_));
    if (!create(c, {.name = kStuckName, .replicas = {{gone}}})) return;
    client::TransactionalProducer producer(c.view, {kStuckName, 60_s});
    const bool transacts = scenario_.transactions > 0 || has_drawn_transactions(scenario_);
    while (rest(c, 100_ms))
      if (transacts && !producer.in_transaction() && producer.init(c.task, c.in(1_s)) &&
          producer.begin())
        (void)producer.send(c.task, kStuckName, 0, {"key", "value"}, 0, c.in(1_s));
    if (producer.in_transaction()) (void)producer.commit(c.task, c.in(2_s));
    producer.close(c.task);
    const std::vector target{BrokerId(gone.value == 1 ? 2 : 1)};
    if (client::Admin(c.view).move_partition(c.task, {kStuckName, 0}, target, c.in(2_s)))
      ++reached_["items left stuck"];
  }

  const Scenario& scenario_;
};

}  // namespace

std::optional<uint32_t> broker_that_goes(const Scenario& scenario) {
  for (const Fault& heal : scenario.faults)
    for (uint32_t i = 0;
         heal.kind == FaultKind::kHealCore && heal.amount == 1 && i < scenario.brokers; ++i)
      if (std::ranges::count(heal.nodes, i) == 0) return i;
  return std::nullopt;
}

std::unique_ptr<Activity> make_stuck(SimCluster& cluster, const Scenario& scenario) {
  return std::make_unique<StuckItems>(cluster, scenario);
}

}  // namespace taffrail::sim
