// A simulated cluster whose listener identifies its clients, with the user "admin" from a file.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "access/support/keys.h"
#include "protocol/messages/describe_cluster.h"
#include "security/scram.h"

namespace taffrail::test {

class LoginWorld {
 public:
  using Security = std::shared_ptr<const client::ClientSecurity>;
  using Body = std::function<void(Task&, client::KafkaConnection&)>;

  /// Tests may change `keys` and `options`, and then call start().
  explicit LoginWorld(security::Protocol protocol, uint32_t brokers = 1)
      : options(keys.cluster(protocol)), tls_(security::has_tls(protocol)) {
    options.brokers = brokers;
    options.shards = {2};
    keys.common.passwords["admin"] = "secret";
    for (const auto hash : {security::ScramHash::kSha256, security::ScramHash::kSha512})
      keys.common.users["admin"][hash] = security::make_scram_keys(hash, "secret", "salt", 4096);
    world.on_warning = [this](sim::NodeId, std::string_view line) { warnings += line; };
  }
  security::ListenerSecurity& listener() { return options.config.listeners["PLAINTEXT"].security; }
  void start() {
    cluster.emplace(world, options);
    ASSERT_TRUE(cluster->await_serving(30_s));
    world.run_for(10_s);  // The cluster raises taffrail.version.
  }

  std::shared_ptr<client::ClientSecurity> as(
      std::string user = "admin", std::string password = "secret",
      security::Mechanism mechanism = security::Mechanism::kScramSha256) const {
    auto made = tls_ ? keys.client() : std::make_shared<client::ClientSecurity>();
    made->mechanism = mechanism;
    made->user = std::move(user);
    made->password = std::move(password);
    return made;
  }
  client::ClusterOptions bootstrap(Security security) const {
    client::ClusterOptions made = cluster->bootstrap();
    made.connection.security = std::move(security);
    return made;
  }

  void run(const std::function<void(Task&, Runtime&)>& body, Duration limit = 300_s) {
    EXPECT_TRUE(world.run_fiber(cluster->client(0), body, limit)) << "the fiber did not end";
    EXPECT_FALSE(world.failure().has_value());
  }
  /// In a fiber of run(): runs `body` on a new connection. Returns the error of the dial, if any.
  std::optional<Error> connect(Task& task, Security security, const Body& body,
                               uint32_t broker = 0) {
    const client::ClusterOptions to = bootstrap(std::move(security));
    const auto connection =
        client::KafkaConnection::dial(task, world.runtime(cluster->client(0)), to.bootstrap[broker],
                                      to.connection, Instant::never());
    if (!connection) return connection.error();
    body(task, **connection);
    (*connection)->close(task);
    return std::nullopt;
  }
  /// run() and connect() together; the login must succeed.
  void with(Security security, const Body& body) {
    run([&](Task& task, Runtime&) {
      const auto error = connect(task, security, body);
      EXPECT_FALSE(error) << error->text();
    });
  }
  /// "served", or the error that a new connection and its first request meet.
  std::string outcome(Security security, uint32_t broker = 0) {
    std::string text;
    run([&](Task& task, Runtime&) {
      const auto ask = [&](Task& t, client::KafkaConnection& c) {
        text = is_served(t, c) ? "served" : "closed";
      };
      if (const auto error = connect(task, security, ask, broker)) text = error->text();
    });
    return text;
  }
  static bool is_served(Task& task, client::KafkaConnection& connection) {
    return connection.call(task, protocol::DescribeClusterRequest(), Instant::never()).has_value();
  }
  /// In simulated time.
  void pause(Task& task, Duration duration) {
    (void)world.runtime(cluster->client(0)).sleep_for(task, duration);
  }
  /// How often the step with this name was taken.
  uint64_t noted(std::string_view name) const {
    for (const NoteKind* kind : NoteKind::all())
      if (kind->name() == name) return world.noted(*kind);
    ADD_FAILURE() << "no note is named " << name;
    return 0;
  }

  std::string warnings;
  sim::World world{1};
  Keys keys{world};
  sim::ClusterOptions options;
  std::optional<sim::SimCluster> cluster;

 private:
  bool tls_;
};

}  // namespace taffrail::test
