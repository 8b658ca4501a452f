#include "sim/kafka/registry/gateways.h"

#include <algorithm>

#include "base/base64.h"
#include "sim/kafka/access/keyring.h"

namespace taffrail::sim::schemas {
namespace {

constexpr uint16_t kGatewayPort = 8081;

}  // namespace

// The simulator's stacks are smaller than a gateway's, and suffice for the schemas of shape.h.
struct Gateways::Process {
  Process(Runtime& runtime, gateway::GatewayOptions options)
      : server(runtime, std::move(options)) {}
  gateway::Gateway server;
  Event stopping;
  bool has_stopped = false;
  Scope beside;
  Scope scope;
};

Gateways::Gateways(SimCluster& cluster, std::vector<NodeId> machines, Keyring* keyring)
    : world_(cluster.world()), machines_(std::move(machines)), processes_(machines_.size()) {
  client::ClusterOptions callers;
  callers.bootstrap = cluster.bootstrap().bootstrap;
  client::ClusterOptions own = callers;
  if (keyring != nullptr) {
    for (Endpoint& broker : callers.bootstrap) broker.port = keyring->sasl_port();
    own = callers;
    client::ClientSecurity security{.tls = keyring->client_tls()};
    callers.connection.security = std::make_shared<client::ClientSecurity>(security);
    security.gateway_key = [keyring] { return keyring->gateway_key(); };
    own.connection.security = std::make_shared<client::ClientSecurity>(security);
    client_options_.tls = keyring->client_tls();
    if (client_options_.tls) options_.tls = [tls = keyring->gateway_tls()] { return tls; };
  }
  if (keyring != nullptr && keyring->options().has_logins()) {
    // The super user's keys have too few iterations for SCRAM.
    options_.mechanisms = {"PLAIN", "OAUTHBEARER"};
    client_options_.authorization =
        keyring->options().login == ClientLogin::kOauth
            ? "Bearer " + Keyring::bearer(kIssuedRootUser, keyring->never().ms / 1000)
            : "Basic " +
                  to_base64(fmt::format("{}:{}", kRootUser, Keyring::password_of(kRootUser)));
  }
  options_.bind = {"0.0.0.0", kGatewayPort};
  options_.own = [own] { return own; };
  options_.callers = [callers] { return callers; };
}

void Gateways::start() {
  for (uint32_t i = 0; i < size(); ++i)
    world_.start(machines_[i], [this, i](Runtime& runtime) -> std::shared_ptr<void> {
      auto process = std::make_shared<Process>(runtime, options_);
      processes_[i] = process;
      if (on_start) on_start();
      if (beside)
        runtime.spawn(process->beside, "beside",
                      [this, i, &runtime](Task& task) { beside(task, runtime, i); });
      runtime.spawn(process->scope, "main", [p = process.get(), &runtime](Task& task) {
        if (const Result<> started = p->server.start(task); !started)
          runtime.stop_node("the gateway did not start: " + started.error().text());
        (void)p->stopping.wait(task);
        p->server.stop(task);
        p->beside.cancel();
        p->beside.join(task);
        p->has_stopped = true;
      });
      return process;
    });
}

void Gateways::stop() {
  for (uint32_t i = 0; i < size(); ++i)
    if (Process* process = processes_[i].lock().get())
      world_.spawn(machines_[i], "stop", [process](Task&, Runtime&) { process->stopping.set(); });
}

bool Gateways::stopped() const {
  return std::ranges::all_of(processes_, [](const std::weak_ptr<Process>& process) {
    return process.expired() || process.lock()->has_stopped;
  });
}

std::unique_ptr<http::Client> Gateways::connect(Runtime& runtime, uint32_t i) const {
  const http::Url url{
      client_options_.tls != nullptr, {world_.name(machines_[i]), kGatewayPort}, "/"};
  return std::make_unique<http::Client>(runtime, url, client_options_);
}

}  // namespace taffrail::sim::schemas
