// The real gateways of a run, each in a process on a machine of its own.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "gateway/gateway.h"
#include "net/http/client.h"
#include "sim/world/world.h"

namespace taffrail::sim {
class Keyring;
class SimCluster;
}  // namespace taffrail::sim

namespace taffrail::sim::schemas {

class Gateways {
 public:
  /// `keyring` is null in a run without security. It and `cluster` outlive the gateways.
  Gateways(SimCluster& cluster, std::vector<NodeId> machines, Keyring* keyring);

  void start();
  /// Stops them as SIGTERM does.
  void stop();
  bool stopped() const;
  uint32_t size() const { return static_cast<uint32_t>(machines_.size()); }
  NodeId machine(uint32_t i) const { return machines_[i]; }
  /// A client of gateway `i`, which logs in as the super user if the run has logins.
  std::unique_ptr<http::Client> connect(Runtime& runtime, uint32_t i) const;

  /// Called when a process of a gateway begins.
  std::function<void()> on_start;
  /// If set, it runs in each process beside gateway `i`, and is cancelled when that stops.
  std::function<void(Task&, Runtime&, uint32_t i)> beside;

 private:
  struct Process;

  World& world_;
  const std::vector<NodeId> machines_;
  gateway::GatewayOptions options_;
  http::ClientOptions client_options_;
  std::vector<std::weak_ptr<Process>> processes_;
};

}  // namespace taffrail::sim::schemas
