#include "sim/kafka/themes/balancing.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kFirstBalancingFault = 7700;

}  // namespace

bool may_balance(const Scenario& s) { return s.run != RunKind::kLiveness && !has_logins(s); }

bool balances(const Scenario& s) {
  return s.stated.contains("balance") && s.stated.at("balance") != 0 && may_balance(s);
}

void grow_some_clusters(Scenario& s, Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "growth"});
  if (!draws.hits(1, 24, "a broker is added") || s.run == RunKind::kLiveness) return;
  s.stated["balance"] = 1;
  s.brokers = std::max<uint32_t>(s.brokers, 4);
  s.seeds = s.brokers - 1;
  s.length = 8_s;
}

void add_balancing(Scenario& s, Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "balancing"});
  const bool grows = balances(s);
  if (!is_small(s) && draws.hits(1, 4, "the balancer runs") && may_balance(s))
    s.stated["balance"] = 1;
  if (!balances(s)) return;
  const auto ms = [&](int64_t least, int64_t most) {
    return Duration::from_ms(draws.draw_between(least, most, "how long"));
  };
  uint32_t id = kFirstBalancingFault;
  const auto add = [&](FaultKind kind, Duration at, Duration duration) -> Fault& {
    return s.faults.emplace_back(Fault{id++, kind, Instant{} + at, duration});
  };
  const uint32_t last = s.brokers - 1;
  s.stated["balance.racks"] = std::max<int64_t>(draws.draw_between(-1, 2, "racks"), 0);
  if (draws.hits(1, 2, "an absence is given up on soon")) s.stated["broker.replica_lag"] = (1_s).ns;
  // The last broker goes down before it has joined. One of an old release could not join later.
  if (grows && !s.stated.contains("upgrade.from_level")) {
    s.stated[fmt::format("start.n{}", s.brokers)] = 0;
    add(FaultKind::kKill, 1_us, ms(1'500, 2'500)).nodes = {last};
  }
  if (draws.hits(1, 2, "the moves are throttled")) {
    const Duration at = ms(1'000, 3'000);
    Fault& throttle = add(KafkaFault::kThrottle, at, ms(2'000, 4'500));
    throttle.amount = draws.draw_between(0, 16, "KiB a second");
  }
  if (draws.hits(1, 4, "the balancer is stopped")) {
    const Duration at = ms(3'000, 6'000);
    add(KafkaFault::kStopBalancer, at, ms(100, 1'500));
  }
  if (draws.hits(1, 4, "a disk is nearly at its limit")) {
    Fault& crowd = add(KafkaFault::kCrowdDisk, 2_us, ms(5'000, 7'500));
    crowd.nodes = {last};
    if (draws.hits(1, 2, "some space is left")) crowd.amount = draws.draw_between(1, 4'096, "KiB");
  }
  // The new broker is struck when a move has reached it, or the controller when it starts one.
  constexpr FaultKind kStrikes[] = {FaultKind::kKill, FaultKind::kKill, FaultKind::kIsolate,
                                    FaultKind::kDiskFull};
  if (const uint64_t victim = draws.draw(3, "who is struck during a move"); victim > 0) {
    const FaultKind kind = kStrikes[draws.draw(victim == 1 ? 4 : 3, "which fault")];
    Fault& strike = add(kind, 1'500_ms, ms(300, 3'500));
    strike.when = Trigger{victim == 1 ? "node.open_replica" : "balance.start", 1, ms(1, 400)};
    if (victim == 1) strike.nodes = {last};
  }
  std::ranges::stable_sort(s.faults, {}, &Fault::at);
}

}  // namespace taffrail::sim
