#include "node/ended_brokers.h"

#include <algorithm>

#include "runtime/net.h"

namespace taffrail {
namespace {

// A link is given up only after a much longer silence (PeerOptions::stall_max).
constexpr Duration kSilenceBeforeClose = 1_s;
// A broker that runs has dialled again by then.
constexpr Duration kTimeToDialAgain = 5_s;

}  // namespace

void EndedBrokers::on_sender_gone(BrokerId node, const RaftDriver* driver) {
  const Instant now = runtime_.now();
  const std::optional<Instant> heard = driver == nullptr ? std::nullopt : driver->last_heard(node);
  if (heard && now - *heard < kSilenceBeforeClose)
    closed_[node] = {now + kTimeToDialAgain};
  else
    closed_.erase(node);
}

void EndedBrokers::run(Task& task, const ClusterView& cluster, const RaftDriver& driver) {
  for (;;) {
    std::erase_if(closed_, [&](const auto& one) {
      return driver.last_heard(one.first) || cluster.image().find_broker(one.first) == nullptr;
    });
    const Instant now = runtime_.now();
    const auto due =
        std::ranges::find_if(closed_, [&](const auto& one) { return one.second.next_dial <= now; });
    if (due == closed_.end()) {
      if (!runtime_.sleep_for(task, 1_s)) return;
      continue;
    }
    const BrokerId node = due->first;
    const Endpoint at = cluster.image().find_broker(node)->internal;
    due->second.next_dial = now + kTimeToDialAgain;
    const auto dialled = runtime_.net().connect(task, at, now + 1_s);
    if (task.cancelled()) return;
    if (const auto closed = closed_.find(node); closed != closed_.end())
      closed->second.refuses = !dialled && dialled.error().code == Errc::kRefused;
  }
}

bool EndedBrokers::contains(BrokerId node, const RaftDriver& driver) const {
  const auto closed = closed_.find(node);
  return closed != closed_.end() && closed->second.refuses && !driver.last_heard(node);
}

}  // namespace taffrail
