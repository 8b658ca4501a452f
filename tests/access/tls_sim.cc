// Goal: brokers serve clients over TLS on every shard, link only with holders of the secret, take
// new credentials while they run, and report what is not protected. Method: simulated clusters of
// real nodes, with keys from the seed.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "access/support/keys.h"
#include "admin/health/health.h"
#include "client/admin/admin.h"
#include "client/consumer/consumer.h"
#include "client/producer/producer.h"

namespace taffrail {
namespace {

using security::Protocol;

struct TlsCluster : testing::Test {
  void start() {
    cluster.emplace(world, options);
    ASSERT_TRUE(cluster->await_serving(60_s));
  }
  void as_client(const std::function<void(Task&, client::Cluster&, Instant)>& body) {
    ASSERT_TRUE(world.run_fiber(cluster->client(0), [&](Task& task, Runtime& runtime) {
      client::Cluster brokers(runtime, cluster->bootstrap());
      body(task, brokers, runtime.now() + 50_s);
      brokers.close(task);
    }));
  }
  /// The names of health's findings about broker 1, with "!" after a problem.
  std::vector<std::string> findings() {
    world.run_for(5_s);
    std::vector<std::string> names;
    as_client([&](Task& task, client::Cluster& brokers, Instant deadline) {
      const admin::Health health = admin::check_health(task, brokers, deadline).value();
      for (const admin::Finding& one : health.findings.all)
        if (one.where == "broker 1") names.push_back(one.what + (one.wrong ? "!" : ""));
    });
    return names;
  }
  void give(uint32_t i, security::CredentialsPtr credentials) {
    ASSERT_TRUE(world.run_fiber(cluster->broker(i), [&](Task&, Runtime&) {
      cluster->node(i)->set_credentials(credentials);
    }));
  }

  sim::World world{5};
  test::Keys keys{world};
  sim::ClusterOptions options = keys.cluster(Protocol::kSsl);
  std::optional<sim::SimCluster> cluster;
};

TEST_F(TlsCluster, RecordsAreNeverOnTheWireInPlainText) {
  options.shards = {3};
  options.config.server.move_after = 2;
  options.config.storage.memory = 1_MiB;
  const std::string mark = "a record in plain text";
  size_t seen = 0;
  world.net().on_the_way = [&](uint32_t, uint32_t, Slice& bytes) {
    seen += as_text(bytes).contains(mark) ? 1 : 0;
  };
  start();
  std::string value;
  while (value.size() < 200_KiB) value += mark;
  constexpr size_t kRecords = 24;
  as_client([&](Task& task, client::Cluster& brokers, Instant deadline) {
    ASSERT_TRUE(client::Admin(brokers).create_topic(task, {"t", 2, 3}, deadline));
    client::Producer producer(brokers, {});
    for (size_t i = 0; i < kRecords; ++i) {
      const auto sent = producer.send(task, "t", i < kRecords / 2 ? 0 : 1, {{}, value});
      EXPECT_TRUE(sent && sent->wait(task, deadline));
    }
    producer.close(task);
  });
  // By now the records are in files, which a plain listener would send with sendfile.
  world.run_for(60_s);
  as_client([&](Task& task, client::Cluster& brokers, Instant deadline) {
    client::Consumer consumer(brokers, {});
    for (const int32_t partition : {0, 1}) consumer.assign({"t", partition}, {});
    size_t read = 0;
    while (read < kRecords && brokers.runtime().now() < deadline)
      for (const client::Polled& polled :
           consumer.poll(task, deadline).value_or(std::vector<client::Polled>()))
        read += polled.records.size();
    EXPECT_EQ(read, kRecords);
    consumer.close(task);
  });
  EXPECT_EQ(seen, 0u);
  EXPECT_THAT(findings(), testing::IsEmpty());
}

TEST_F(TlsCluster, ANodeWithoutItsCertificateDoesNotStart) {
  options.brokers = 1;
  options.credentials = nullptr;
  cluster.emplace(world, options);
  world.run_for(1_s);
  ASSERT_THAT(world.stops(), testing::SizeIs(1));
  EXPECT_THAT(world.stops()[0].why,
              testing::HasSubstr("PLAINTEXT uses TLS, but has no certificate"));
}

TEST_F(TlsCluster, ANodeWithAnotherSecretDoesNotJoin) {
  options.brokers = 2;
  options.seeds = 1;
  options.credentials = [&](uint32_t i, const std::string& host) {
    test::Keys own = keys;
    if (i == 1) own.secret.assign(32, 'x');
    return own.credentials(host);
  };
  cluster.emplace(world, options);
  world.run_for(20_s);
  EXPECT_TRUE(cluster->serving(0));
  EXPECT_FALSE(cluster->serving(1));
  give(1, keys.credentials("n2"));
  EXPECT_TRUE(cluster->await_serving(20_s));
}

TEST_F(TlsCluster, EveryShardTakesANewCertificateAndKeepsItIfTheNextSetLacksOne) {
  options.brokers = 1;
  options.shards = {3};
  start();
  const test::Keys renewed(world);
  const auto dials = [&](const test::Keys& trusting) {
    int accepted = 0;
    const client::ConnectionOptions with{.security = trusting.client()};
    as_client([&](Task& task, client::Cluster& brokers, Instant deadline) {
      for (int i = 0; i < 12; ++i) {
        const auto connection =
            client::KafkaConnection::dial(task, brokers.runtime(), {"n1", 9092}, with, deadline);
        if (connection) (*connection)->close(task);
        accepted += connection ? 1 : 0;
      }
    });
    return accepted;
  };
  give(0, renewed.credentials("n1"));
  world.run_for(1_s);
  EXPECT_EQ(dials(keys), 0);
  EXPECT_EQ(dials(renewed), 12);
  give(0, std::make_shared<security::Credentials>());
  world.run_for(1_s);
  EXPECT_EQ(dials(renewed), 12);
}

TEST_F(TlsCluster, HealthReportsCertificatesAndFilesThatCannotBeLoaded) {
  options.brokers = 1;
  start();
  const int64_t now = world.runtime(cluster->broker(0)).wall_now().ms;
  constexpr int64_t kDay = 86'400'000;
  keys.common.expiries = {
      {"old", {now - kDay}}, {"soon", {now + kDay}}, {"new", {now + 15 * kDay}}};
  keys.common.trouble = "node.pem: no private key was found";
  give(0, keys.credentials("n1"));
  EXPECT_THAT(findings(), testing::ElementsAre("credentials not reloaded!", "certificate expired!",
                                               "certificate expires"));
}

TEST_F(TlsCluster, HealthNotesAnInternalPortWithoutASecret) {
  options.brokers = 1;
  keys.secret.clear();
  start();
  EXPECT_THAT(findings(), testing::ElementsAre("no secret"));
}

TEST_F(TlsCluster, HealthFollowsTheMoveToASecret) {
  options.config.security.internal_plaintext = true;
  const std::string secret = std::exchange(keys.secret, {});
  start();
  EXPECT_THAT(findings(), testing::IsEmpty());
  keys.secret = secret;
  for (const uint32_t i : {0, 1}) give(i, keys.credentials(world.name(cluster->broker(i))));
  EXPECT_THAT(findings(), testing::ElementsAre("plain link"));
  give(2, keys.credentials("n3"));
  EXPECT_THAT(findings(), testing::ElementsAre("plain links allowed"));
}

}  // namespace
}  // namespace taffrail
