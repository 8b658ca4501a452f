// Goal: a broker keeps to its limits of connections on all its shards, topics that are created on
// first use obey limits and quotas, and a property that cannot be altered is refused for its true
// reason. Method: clients of a simulated broker with logins.
#include <gmock/gmock.h>

#include "access/support/login_world.h"
#include "api/access/audit.h"
#include "api/context.h"
#include "protocol/messages/alter_configs.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/messages/metadata.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;

class TenantWorld : public LoginWorld {
 public:
  explicit TenantWorld(security::Protocol protocol = security::Protocol::kSaslPlaintext)
      : LoginWorld(protocol) {
    options.config.security.super_users = {"User:admin"};
    for (const char* user : {"ann", "bob"}) {
      keys.common.passwords[user] = "secret";
      keys.common.users[user] = keys.common.users["admin"];
    }
    start();
  }
  BrokerContext& broker() { return cluster->node(0)->context(); }
  /// Needs no connection. Returns the refusal, if any.
  std::string submit(const ControllerCommand& command) {
    std::string refusal;
    world.run_fiber(cluster->broker(0), [&](Task& task, Runtime& runtime) {
      refusal = broker().controller().submit(task, command, runtime.now() + 10_s)->items[0].message;
    });
    world.run_for(1_s);
    return refusal;
  }
  std::string set(const std::string& name, const std::string& value) {
    return submit(AlterConfigsCommand{{{4, "", {{name, AlterConfigsCommand::Op::kSet, value}}}}});
  }
  void reload() {
    world.run_fiber(cluster->broker(0), [&](Task&, Runtime&) {
      cluster->node(0)->set_credentials(keys.credentials("n1"));
    });
    world.run_for(1_s);
  }
  /// As a client would alter broker 1. Returns the refusal, if any.
  std::string alter(const ConfigMap& configs) {
    protocol::IncrementalAlterConfigsRequest request{
        {{protocol::ConfigResourceType::kBroker, "1"}}};
    for (const auto& [name, value] : configs)
      request.resources[0].configs.push_back({name, protocol::AlterConfigOp::kSet, value});
    std::string refusal = "no response";
    with(as(), [&](Task& task, client::KafkaConnection& c) {
      refusal = c.call(task, request, Instant::never())->responses[0].error_message.value_or("");
    });
    return refusal;
  }
  /// Opens connections until one is refused, at most 12, and then closes them.
  int crowd(Task& task, const Security& who, int open = 0) {
    int most = open;
    if (open < 12)
      connect(task, who, [&](Task& t, client::KafkaConnection& c) {
        most = crowd(t, who, open + 1);
        EXPECT_TRUE(is_served(t, c));
      });
    return most;
  }
  int crowd(const Security& who) {
    int most = 0;
    run([&](Task& task, Runtime&) { most = crowd(task, who); });
    world.run_for(1_s);
    return most;
  }
  /// How many of these topics exist after a user has asked for them.
  size_t use_topics(char first, char last) {
    protocol::MetadataRequest request;
    request.allow_auto_topic_creation = true;
    request.topics.emplace();
    for (; first <= last; ++first) request.topics->emplace_back().name = std::string(1, first);
    with(as("ann"), [&](Task& task, client::KafkaConnection& c) {
      EXPECT_TRUE(c.call(task, request, Instant::never()));
    });
    world.run_for(2_s);
    return broker().controller().image().topics().size();
  }
};

TEST(Tenants, KafkasLimitsOfConnectionsHoldAndFreeTheirPlaces) {
  for (const std::string name : {"max.connections.per.ip", "max.connections"}) {
    TenantWorld w;
    EXPECT_EQ(w.set(name, "3"), "");
    for (int round = 0; round < 3; ++round) EXPECT_EQ(w.crowd(w.as()), 3) << name;
    EXPECT_THAT(w.warnings, HasSubstr("it would exceed " + name + " (3)"));
  }
}

TEST(Tenants, ANewLimitCountsOlderConnections) {
  TenantWorld w;
  w.with(w.as(), [&](Task& task, client::KafkaConnection& c) {
    const protocol::IncrementalAlterConfigsRequest request{
        {{protocol::ConfigResourceType::kBroker,
          "",
          {{"max.connections.per.ip", protocol::AlterConfigOp::kSet, "3"}}}}};
    EXPECT_TRUE(c.call(task, request, Instant::never()));
    w.pause(task, 1_s);
    EXPECT_EQ(w.crowd(task, w.as()), 2);
  });
}

TEST(Tenants, TheBrokersRateOfNewConnectionsHolds) {
  TenantWorld w;
  EXPECT_EQ(w.set("max.connection.creation.rate", "1"), "");
  EXPECT_EQ(w.crowd(w.as()), 10) << "ten seconds' worth may come at once";
}

TEST(Tenants, AnUpgradedClusterOnlyWarnsUntilItIsStrict) {
  TenantWorld w;
  EXPECT_EQ(w.set("taffrail.strict", "false"), "");
  EXPECT_EQ(w.set("max.connections.per.ip", "2"), "");
  EXPECT_EQ(w.crowd(w.as()), 12);
  EXPECT_THAT(w.broker().audit().warnings().example, HasSubstr("max.connections.per.ip (2)"));
  EXPECT_EQ(w.set("taffrail.strict", "true"), "");
  EXPECT_EQ(w.crowd(w.as()), 2);
}

TEST(Tenants, EachUserHasItsOwnLimitOfConnections) {
  TenantWorld w;
  EXPECT_EQ(w.set("taffrail.max.connections.per.user", "2"), "");
  w.with(w.as("ann"), [&](Task& task, client::KafkaConnection&) {
    EXPECT_EQ(w.crowd(task, w.as("ann")), 1);
    EXPECT_EQ(w.crowd(task, w.as("bob")), 2);
    EXPECT_EQ(w.crowd(task, w.as("admin")), 12);
  });
  EXPECT_THAT(w.warnings, HasSubstr("taffrail.max.connections.per.user (2) for User:ann"));
  EXPECT_EQ(w.set("taffrail.max.connections.per.user.overrides", "ann:4"), "");
  EXPECT_EQ(w.crowd(w.as("ann")), 4);
}

TEST(Tenants, ACertificateCountsAsItsUser) {
  TenantWorld w(security::Protocol::kSsl);
  EXPECT_EQ(w.set("taffrail.max.connections.per.user.overrides", "CN=a,O=b:1, CN=ann:2"), "");
  EXPECT_EQ(w.crowd(w.keys.client("ann")), 2);
}

TEST(Tenants, ALimitOfConnectionsThatCannotActOrBeLiftedIsRefused) {
  TenantWorld w;
  const std::string overrides = "max.connections.per.ip.overrides";
  for (const char* value : {"host:1", "192.0.2.1", "192.0.2.1:-1", ":1", "7", "192.0.2.1:1:"})
    EXPECT_THAT(w.set(overrides, value), HasSubstr(overrides)) << value;
  EXPECT_EQ(w.set(overrides, "192.0.2.1:0"), "");
  EXPECT_EQ(w.set("taffrail.max.connections.per.user.overrides", "ann:0"), "");
  for (const char* name :
       {"max.connections", "max.connections.per.ip", "taffrail.max.connections.per.user"})
    EXPECT_THAT(w.set(name, "0"), HasSubstr("every client"));
  EXPECT_EQ(w.set(overrides, "192.0.2.1:1, [::1]:2,2001:db8::1:3,localhost:4"), "");
  EXPECT_EQ(w.set("max.connections.per.ip", "0"), "");
  EXPECT_EQ(w.crowd(w.as()), 0);
}

TEST(Tenants, TopicsThatAreCreatedOnFirstUseObeyTheLimits) {
  TenantWorld w;
  EXPECT_EQ(w.set("taffrail.topic.limits", "total.partitions=..2"), "");
  EXPECT_EQ(w.use_topics('a', 'e'), 2u);
  EXPECT_THAT(w.warnings, HasSubstr("taffrail.topic.limits allows only total.partitions=..2"));
}

TEST(Tenants, TopicsThatAreCreatedOnFirstUseObeyTheQuota) {
  TenantWorld w;
  AlterQuotasCommand::Entry quota;
  quota.entity.emplace_back("user", "ann");
  quota.changes.push_back({"controller_mutation_rate", 1});
  EXPECT_EQ(w.submit(AlterQuotasCommand{{quota}}), "");
  EXPECT_EQ(w.use_topics('a', 'z'), 12u) << "the last one overdraws a bucket of eleven";
}

TEST(FixedProperties, AreRefusedForTheirTrueReason) {
  TenantWorld w;
  for (const auto& [name, reason] :
       ConfigMap{{"listener.name.plaintext.ssl.keystore.password", "and restart the node"},
                 {"sasl.enabled.mechanisms", "and restart the node"},
                 {"num.partitions", " in node.toml), and restart the node"},
                 {"socket.send.buffer.bytes", "no effect"},
                 {"create.topic.policy.class.name", "taffrail.topic.limits"},
                 {"listener.name.plaintext.max.connections", "without the listener's name"},
                 {"retention.ms", "Set log.retention.ms instead"},
                 {"write.caching", "set it on each topic"},
                 {"no.such.thing", "no such property"}})
    EXPECT_THAT(w.alter({{name, "hunter2"}, {"num.io.threads", "3"}}),
                testing::AllOf(HasSubstr(reason), testing::Not(HasSubstr("hunter2"))));
  EXPECT_TRUE(w.broker().controller().image().settings().brokers.empty());
  EXPECT_EQ(w.alter({{"sasl.kerberos.min.time.before.relogin", "58000"},
                     {"listener.name.ssl.sasl.kerberos.service.name", "kafka"}}),
            "");
}

TEST(FixedProperties, AReplacementOfAllConfigsActsOnlyIfItIsAccepted) {
  TenantWorld w;
  const std::string store = "listener.name.plaintext.ssl.keystore.location";
  w.keys.common.store_properties[store] = "/k.jks";
  w.reload();
  EXPECT_EQ(w.alter({{"log.retention.ms", "-1"}}), "");
  const auto replace = [&](const char* path) {
    constexpr auto kBroker = protocol::ConfigResourceType::kBroker;
    const protocol::AlterConfigsRequest request{{{kBroker, "1", {{store, path}}}, {kBroker, ""}}};
    w.with(w.as(), [&](Task& task, client::KafkaConnection& c) {
      EXPECT_TRUE(c.call(task, request, Instant::never()));
    });
    return w.broker().controller().image().settings().configs_of(BrokerId(1)).size();
  };
  EXPECT_EQ(replace("/other.jks"), 1u);
  EXPECT_EQ(replace("/k.jks"), 0u) << "as in Kafka, this request removes what it does not name";
}

TEST(FixedProperties, NamingTheCurrentStoreReportsItsRenewal) {
  TenantWorld w;
  const std::string store = "listener.name.plaintext.ssl.keystore.";
  w.keys.common.store_properties = {{store + "location", "/k.jks"}, {store + "password", "pw"}};
  w.reload();
  ConfigMap renewal = w.keys.common.store_properties;
  renewal[store + "type"] = "JKS";
  EXPECT_EQ(w.alter(renewal), "");
  EXPECT_TRUE(w.broker().controller().image().settings().brokers.empty());
  EXPECT_THAT(w.alter({{store + "location", "/other.jks"}}), HasSubstr("replaced at its path"));
  w.keys.common.trouble = "the store is damaged";
  w.reload();
  EXPECT_THAT(w.alter(renewal), HasSubstr("the store is damaged"));
}

}  // namespace
}  // namespace taffrail::test
