// A simulated cluster with gateways on machines of their own, and an HTTP client.
//
//   test::GatewayWorld w({.logins = true});
//   w.set_user("ann", "pw");
//   w.grant("ann", security::Operation::kWrite, "orders");
//   const test::Reply r = w.send("POST", "/subjects/orders-value/versions", body, w.basic("ann",
//   "pw")); EXPECT_EQ(r.status, 200) << r.body;
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "json/json.h"
#include "net/http/client.h"
#include "security/acl.h"
#include "sim/world/world.h"

namespace taffrail::client {
class Cluster;
struct ClusterOptions;
}  // namespace taffrail::client
namespace taffrail::gateway {
struct GatewayOptions;
}
namespace taffrail::security {
struct Credentials;
}
namespace taffrail::sim {
class SimCluster;
struct ClusterOptions;
}  // namespace taffrail::sim

namespace taffrail::test {

struct Reply : http::Response {
  /// The body as JSON; null if it is none.
  json::Value json() const;
  /// The `error_code` of an error; otherwise the status, which is 0 if there was no response.
  int code() const;
};

struct GatewaySetup {
  uint32_t brokers = 1;
  uint32_t gateways = 1;
  /// The listener has SASL, and the super user "admin" with the password "secret".
  bool logins = false;
  bool rules = logins;  ///< Access rules are enforced.
  uint64_t seed = 1;
  std::function<void(sim::ClusterOptions&, security::Credentials&)> adjust_cluster = nullptr;
  /// Called at each start of a gateway.
  std::function<void(gateway::GatewayOptions&)> adjust_gateway = nullptr;
};

class GatewayWorld {
 public:
  static constexpr uint16_t kPort = 8081;

  /// Returns when the brokers serve at the top format level, and the gateways listen.
  explicit GatewayWorld(GatewaySetup setup = {});
  /// Stops the gateways that are up, as SIGTERM does.
  ~GatewayWorld();

  // These run the world, so they are called outside fibers.

  /// One request on a new connection. A body gets the type application/json, unless the request has
  /// the header Content-Type.
  Reply send(http::Request request, uint32_t gateway = 0);
  /// `target` may have a query.
  Reply send(std::string method, std::string_view target, std::string body = {},
             std::string authorization = {}, uint32_t gateway = 0);
  Reply get(std::string_view target, std::string authorization = {}, uint32_t gateway = 0) {
    return send("GET", target, {}, std::move(authorization), gateway);
  }
  /// Runs `body` in a fiber on the clients' machine, for streams and for concurrent requests.
  void run(const std::function<void(Task&, Runtime&)>& body, Duration limit = 600_s);
  /// The same with a Kafka client, which is "admin" if there are logins.
  void with_kafka(const std::function<void(Task&, client::Cluster&)>& body);
  /// Kills it first if it is up. `world.kill(machine(i))` only kills it.
  void restart_gateway(uint32_t i);
  /// Acts as SIGTERM does, and does not wait for the end.
  void begin_stop(uint32_t i);

  // These change the cluster without a request, and wait until the brokers have applied it.

  void create_topic(const std::string& name, int32_t partitions = 1);
  /// Adds the user, or changes its password. It has a password only for SCRAM-SHA-512.
  void set_user(const std::string& name, const std::string& password);
  void remove_user(const std::string& name);
  void add_rule(const security::Rule& rule);
  /// `user` is without "User:". The cluster's name is security::kClusterName.
  void grant(const std::string& user, security::Operation operation, std::string_view name,
             security::ResourceType type = security::ResourceType::kTopic);
  void revoke_all(const std::string& user);

  // These do not run the world.

  /// The value of the header Authorization.
  static std::string basic(const std::string& user = "admin",
                           const std::string& password = "secret");
  /// For an http::Client in a fiber of run().
  http::Url url(uint32_t gateway = 0) const;
  sim::NodeId machine(uint32_t gateway) const { return machines_[gateway]; }
  sim::NodeId broker(uint32_t i) const;
  sim::SimCluster& cluster() { return *cluster_; }
  /// How "admin" reaches the brokers, or an anonymous client if there are no logins.
  client::ClusterOptions admin() const;
  /// How often the step with this name was taken.
  uint64_t noted(std::string_view name) const;

  std::string warnings;  ///< What any machine has logged as a warning.
  sim::World world;

 private:
  struct Stopping;

  const GatewaySetup setup_;
  std::vector<std::string> mechanisms_;
  std::unique_ptr<sim::SimCluster> cluster_;
  std::vector<sim::NodeId> machines_;
  std::vector<std::shared_ptr<Stopping>> stopping_;
};

}  // namespace taffrail::test
