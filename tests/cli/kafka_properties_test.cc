// Goal: a broker that was configured for Apache Kafka is configured the same here, and what cannot
// be is named. Method: the files and variables that people have, read into a NodeConfig.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/kafka/image_variables.h"
#include "cli/kafka/properties.h"
#include "cli/kafka/settings.h"
#include "cli/node/node_file.h"

namespace taffrail::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

// As Kafka 4.3 ships it, without its comments.
constexpr std::string_view kShipped = R"(# The role of this server.
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL
num.network.threads=3
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
offsets.topic.replication.factor=1
log.retention.hours=168
log.segment.bytes=1073741824
)";

using Pairs = std::vector<std::pair<std::string, std::string>>;

NodeConfig config_of(const KafkaSettings& settings) {
  const auto config = parse_node_file("", "kafka", {}, nullptr, settings.settings);
  EXPECT_TRUE(config) << config.error().text();
  return config ? *config : NodeConfig();
}

Result<KafkaSettings> translated(const KafkaProperties& properties) {
  return settings_of_kafka(properties, [] { return "here"; });
}

/// The pairs as the lines of a file "f", with a data directory.
Result<KafkaSettings> translated_lines(const Pairs& pairs) {
  KafkaProperties properties{{"log.dir", {"/data", "f:0"}}};
  for (size_t i = 0; i < pairs.size(); ++i)
    properties[pairs[i].first] = {pairs[i].second, "f:" + std::to_string(i + 1)};
  return translated(properties);
}

KafkaSettings accepted(const Result<KafkaSettings>& settings) {
  EXPECT_TRUE(settings) << settings.error().text();
  if (!settings) return {};
  EXPECT_THAT(settings->objections, testing::IsEmpty());
  return *settings;
}

KafkaSettings settings_of(const Pairs& pairs) { return accepted(translated_lines(pairs)); }

/// Why a new node is refused; empty if it is not.
std::string objection_to(const Pairs& pairs) {
  const auto settings = translated_lines(pairs);
  if (!settings) return settings.error().message;
  return settings->objections.empty() ? "" : settings->objections.front();
}

TEST(KafkaPropertiesFile, ThatIsShippedMeansTheSameHere) {
  const auto properties = parse_kafka_properties(kShipped, "server.properties");
  ASSERT_TRUE(properties);
  const KafkaSettings settings = accepted(translated(*properties));
  const NodeConfig config = config_of(settings);
  EXPECT_EQ(config.id, BrokerId(1));
  EXPECT_EQ(config.data_dirs, std::vector<std::string>{"/tmp/kraft-combined-logs"});
  ASSERT_EQ(config.listeners.size(), 1u);
  EXPECT_EQ(config.listeners.at("PLAINTEXT").bind, (Endpoint{"0.0.0.0", 9092}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT").advertised, (Endpoint{"localhost", 9092}));
  EXPECT_EQ(config.internal.bind, (Endpoint{"0.0.0.0", 9093}));
  EXPECT_EQ(config.internal.advertised, (Endpoint{"localhost", 9093}));
  EXPECT_THAT(config.seeds, ElementsAre(Endpoint{"localhost", 9093}));
  EXPECT_EQ(config.groups.offsets_replicas, 1);
  EXPECT_THAT(
      settings.notes,
      ElementsAre("these properties are not needed and have no effect: num.network.threads"));
}

TEST(KafkaPropertiesFile, ErrorsNameTheLineAndTheKey) {
  const auto said = [](std::string_view text) {
    const auto settings = translated(parse_kafka_properties(text, "my.properties").value());
    return !settings ? settings.error().message : settings->objections.at(0);
  };
  EXPECT_EQ(said("# x\rnum.partitions=3 # three"),
            "my.properties:2: num.partitions: \"3 # three\" is not a whole number (a comment needs "
            "a line of its own)");
  EXPECT_THAT(said("\nnode.id=one"), StartsWith("my.properties:2: node.id must be a number"));
  EXPECT_THAT(said("log.dirs=a,a"), StartsWith("my.properties:1: log.dirs must be a directory"));
  EXPECT_THAT(said("listeners=A://:x"), StartsWith("my.properties:1: listeners: "));
  EXPECT_THAT(said("message.max.bytes=1k"), StartsWith("my.properties:1: message.max.bytes: \"1k"));
  EXPECT_THAT(said("group.max.session.timeout.ms=5"),
              StartsWith("my.properties:1: group.max.session.timeout.ms: "));
}

TEST(KafkaPropertiesFile, ValuesAreReadAsKafkaReadsThem) {
  const auto read = parse_kafka_properties(
      "num.partitions=+007 \ndelete.topic.enable = FALSE\t\nlog.dirs=caf\\u00e9 , b\n"
      "group.consumer.migration.policy=UPGRADE\nbroker.rack=true\nlog.cleanup.policy\n"
      "socket.request.max.bytes=2147483647",
      "f");
  const KafkaSettings settings = accepted(translated(read.value()));
  const NodeConfig config = config_of(settings);
  EXPECT_EQ(config.default_partitions, 7);
  EXPECT_FALSE(config.may_delete_topics);
  EXPECT_THAT(config.data_dirs, ElementsAre("café", "b"));
  EXPECT_EQ(config.groups.consumer_migration, group::Migration::kUpgrade);
  EXPECT_EQ(config.rack, "true");
  EXPECT_EQ(config.server.request_bytes_max, 2'147'483'647u);
  EXPECT_EQ(settings.static_configs, (ConfigMap{{"log.cleanup.policy", ""}}));
}

TEST(KafkaSettings, NothingIsDroppedOrChangedWithoutANote) {
  const auto notes = [](const Pairs& pairs) { return settings_of(pairs).notes; };
  EXPECT_THAT(notes({{"log.retention.hour", "1"}}),
              ElementsAre(HasSubstr("did you mean log.retention.hours?")));
  EXPECT_THAT(notes({{"log.retention.hours", ""}}), ElementsAre(HasSubstr("counts as not set")));
  EXPECT_THAT(notes({{"log.retention.hours", "1"}, {"log.retention.ms", "5"}}),
              ElementsAre("f:1: log.retention.hours: it is overridden by log.retention.ms"));
  EXPECT_THAT(notes({{"log.retention.check.interval.ms", "300000"}}),
              ElementsAre(HasSubstr("300000 is replaced by 30000")));
  EXPECT_THAT(notes({{"unclean.leader.election.enable", "true"}, {"ssl.key.password", "secret"}}),
              ElementsAre(testing::EndsWith(": ssl.key.password, unclean.leader.election.enable")));
  EXPECT_THAT(accepted(translated({})).notes, ElementsAre(HasSubstr("kept in /tmp/kafka-logs")));
}

TEST(KafkaVariables, ContainerVariablesBecomeProperties) {
  const KafkaProperties read = kafka_properties_of({{"KAFKA_NODE_ID", "2"},
                                                    {"KAFKA_CFG_NODE_ID", "3"},
                                                    {"KAFKA_LOG_DIRS", "/data"},
                                                    {"KAFKA_A__B___C", "x"},
                                                    {"KAFKA_HEAP_OPTS", "-Xmx1g"},
                                                    {"KAFKA_PORT", "tcp://10.0.0.1:9092"},
                                                    {"PATH", "/bin"}});
  Pairs pairs;
  for (const auto& [key, value] : read) pairs.emplace_back(key, value.text);
  EXPECT_EQ(pairs, (Pairs{{"a_b-c", "x"}, {"log.dirs", "/data"}, {"node.id", "2"}}));
  EXPECT_EQ(read.at("node.id").origin, "KAFKA_NODE_ID");
}

TEST(KafkaSettings, ThreeNodesFindEachOther) {
  const KafkaSettings settings = settings_of({
      {"node.id", "2"},
      {"process.roles", "broker,controller"},
      {"controller.quorum.voters", "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093"},
      {"listeners", "INSIDE://:9092,OUTSIDE://:29092,CONTROLLER://:9093"},
      {"advertised.listeners", "INSIDE://kafka-2:9092,OUTSIDE://localhost:29092"},
      {"controller.listener.names", "CONTROLLER"},
      {"log.dirs", "/disk1, /disk2"},
      {"broker.rack", "7"},
      {"log.retention.hours", "24"},
      {"min.insync.replicas", "2"},
      {"offsets.retention.minutes", "10080"},
      {"group.initial.rebalance.delay.ms", "0"},
  });
  const NodeConfig config = config_of(settings);
  EXPECT_THAT(config.seeds, ElementsAre(Endpoint{"kafka-1", 9093}, Endpoint{"kafka-2", 9093},
                                        Endpoint{"kafka-3", 9093}));
  EXPECT_EQ(config.internal.advertised, (Endpoint{"kafka-2", 9093}));
  EXPECT_EQ(config.listeners.at("OUTSIDE").advertised, (Endpoint{"localhost", 29092}));
  EXPECT_THAT(config.data_dirs, ElementsAre("/disk1", "/disk2"));
  EXPECT_EQ(config.groups.offsets_retention, Duration::from_ms(604'800'000));
  EXPECT_EQ(config.groups.initial_rebalance_delay, Duration{});
  EXPECT_EQ(config.rack, "7");
  EXPECT_EQ(settings.static_configs,
            (ConfigMap{{"log.retention.ms", "86400000"}, {"min.insync.replicas", "2"}}));
}

TEST(KafkaSettings, DecideWhetherAndWhenLeadershipsReturn) {
  const NodeConfig config =
      config_of(settings_of({{"node.id", "1"},
                             {"auto.leader.rebalance.enable", "false"},
                             {"leader.imbalance.check.interval.seconds", "30"}}));
  EXPECT_FALSE(config.leader_return);
  EXPECT_EQ(config.leader_return_seconds, 30);
}

TEST(KafkaSettings, ConfigureShareGroupsAndStreamsGroups) {
  const KafkaSettings settings =
      settings_of({{"node.id", "1"},
                   {"group.coordinator.rebalance.protocols", "classic,consumer,share"},
                   {"group.share.record.lock.duration.ms", "2000"},
                   {"group.share.min.record.lock.duration.ms", "1000"},
                   {"group.streams.initial.rebalance.delay.ms", "0"},
                   {"errors.deadletterqueue.topic.name.prefix", ""}});
  const NodeConfig config = config_of(settings);
  EXPECT_FALSE(config.streams_protocol);
  EXPECT_EQ(config.groups.share.queue.lock_duration, 2_s);
  EXPECT_EQ(config.groups.streams.initial_rebalance_delay, Duration{});
  EXPECT_EQ(settings.static_configs,
            (ConfigMap{{"errors.deadletterqueue.topic.name.prefix", ""},
                       {"group.share.min.record.lock.duration.ms", "1000"}}));
}

TEST(KafkaSettings, MeanWhatTheyMeanWhereKafkaHasNoLimit) {
  const NodeConfig config = config_of(settings_of({{"node.id", "1"},
                                                   {"connections.max.idle.ms", "-1"},
                                                   {"max.connections", "2147483647"},
                                                   {"queued.max.request.bytes", "-1"},
                                                   {"auto.create.topics.enable", "FALSE"}}));
  EXPECT_GT(config.server.idle_max, 86'400_s);
  EXPECT_EQ(config.server.connections_max, ServerConfig().connections_max);
  EXPECT_EQ(config.server.memory, ServerConfig().memory);
  EXPECT_FALSE(config.auto_create_topics);
}

TEST(KafkaSettings, OffsetsAreKeptAsLongAsConfigured) {
  const KafkaSettings year = settings_of({{"offsets.retention.minutes", "525600"}});
  EXPECT_EQ(config_of(year).groups.offsets_retention, 525'600_min);
  EXPECT_THAT(year.notes, testing::IsEmpty());
  const KafkaSettings most = settings_of({{"offsets.retention.minutes", "2147483647"}});
  EXPECT_GT(config_of(most).groups.offsets_retention, 525'600_min * 290);
  EXPECT_THAT(most.notes, ElementsAre(HasSubstr("is replaced by")));
}

TEST(KafkaSettings, RetentionIsTakenWholeOrRefused) {
  const auto retention = [](const Pairs& pairs) {
    return objection_to(pairs).empty() ? settings_of(pairs).static_configs.at("log.retention.ms")
                                       : "refused";
  };
  EXPECT_EQ(retention({{"log.retention.hours", "168"}}), "604800000") << "Kafka's default";
  EXPECT_EQ(retention({{"log.retention.hours", "+1"}}), "3600000");
  EXPECT_EQ(retention({{"log.retention.hours", "-2"}}), "-1");
  EXPECT_EQ(retention({{"log.retention.hours", "-1"}, {"log.retention.ms", ""}}), "-1");
  EXPECT_EQ(retention({{"log.retention.hours", "1"}, {"log.retention.minutes", "90"}}), "5400000");
  EXPECT_EQ(retention({{"log.retention.hours", "9999999999999"}}), "9223372036854775807");
  EXPECT_EQ(retention({{"log.retention.hours", "30d"}}), "refused");
  EXPECT_EQ(retention({{"log.retention.ms", "0"}}), "refused");
  EXPECT_NE(objection_to({{"offsets.retention.minutes", "0"}}), "");
  EXPECT_EQ(
      settings_of({{"log.cleaner.enable", "false"}, {"log.cleaner.threads", "2"}}).static_configs,
      (ConfigMap{{"log.cleaner.threads", "0"}}));
}

TEST(KafkaSettings, ADoubtfulValueDeletesNothing) {
  const auto settings = translated_lines({{"log.retention.hours", "7d"},
                                          {"log.retention.bytes", "1G"},
                                          {"log.cleanup.policy", "compacted"},
                                          {"log.cleaner.delete.retention.ms", "1d"},
                                          {"log.cleaner.min.compaction.lag.ms", "-1"},
                                          {"log.cleaner.enable", "no"},
                                          {"offsets.retention.minutes", "30d"},
                                          {"delete.topic.enable", "no"}});
  ASSERT_TRUE(settings);
  EXPECT_THAT(settings->objections, testing::SizeIs(8));
  EXPECT_THAT(settings->objections, testing::Each(HasSubstr("deletes nothing")));
  EXPECT_EQ(settings->static_configs,
            (ConfigMap{{"log.cleaner.delete.retention.ms", "9223372036854775807"},
                       {"log.cleaner.min.compaction.lag.ms", "9223372036854775807"},
                       {"log.cleaner.threads", "0"},
                       {"log.cleanup.policy", ""},
                       {"log.retention.bytes", "-1"},
                       {"log.retention.ms", "-1"}}));
  EXPECT_EQ(config_of(*settings).groups.offsets_retention.ms(), kExpiryMaxMs);
  EXPECT_FALSE(config_of(*settings).may_delete_topics);
}

TEST(KafkaSettings, TheCleanersLimitsAndTheReplicaSelectorBecomeStaticConfigs) {
  const char* selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
  const KafkaSettings settings = settings_of({{"log.cleaner.threads", "0"},
                                              {"log.cleaner.io.max.bytes.per.second", "1000000"},
                                              {"replica.selector.class", selector}});
  EXPECT_EQ(settings.static_configs, (ConfigMap{{"log.cleaner.threads", "0"},
                                                {"log.cleaner.io.max.bytes.per.second", "1000000"},
                                                {"replica.selector.class", selector}}));
  EXPECT_THAT(settings.notes, testing::IsEmpty());
}

TEST(KafkaSettings, TheInternalPortIsOneThatNoListenerHas) {
  const NodeConfig config =
      config_of(settings_of({{"listeners", "A://:9092,B://:19092,C://:19093"}}));
  EXPECT_EQ(config.internal.bind, (Endpoint{"127.0.0.1", 19094}));
}

TEST(KafkaSettings, BrokersOfOneZooKeeperAreNotTakenForClustersOfTheirOwn) {
  const auto objection = [](Pairs pairs) {
    pairs.insert(pairs.begin(), {"zookeeper.connect", "zookeeper:2181"});
    return objection_to(pairs);
  };
  EXPECT_EQ(objection({{"broker.id", "1"}, {"offsets.topic.replication.factor", "1"}}), "");
  EXPECT_THAT(objection({{"broker.id", "2"}}), HasSubstr("the broker id 2 suggests several"));
  EXPECT_THAT(objection({{"broker.id", "2"}}), HasSubstr("with empty data directories"));
  EXPECT_THAT(objection({{"broker.id", "1"}, {"default.replication.factor", "3"}}),
              HasSubstr("default.replication.factor=3 suggests several"));
  EXPECT_EQ(objection({{"broker.id", "2"}, {"controller.quorum.voters", "1@a:1,2@b:1"}}), "");
}

TEST(KafkaSettings, ANodeAloneNeedsNothingButItsId) {
  const NodeConfig config = config_of(settings_of({{"node.id", "1"}}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT").bind, (Endpoint{"0.0.0.0", 9092}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT").advertised, (Endpoint{"here", 9092}));
  EXPECT_EQ(config.internal.bind, (Endpoint{"127.0.0.1", 19092})) << "for nobody else";
  EXPECT_THAT(config.seeds, ElementsAre(Endpoint{"127.0.0.1", 19092}));
}

KafkaSettings settings_of_image(const Pairs& variables) {
  KafkaProperties properties = kafka_properties_of(variables);
  listen_where_advertised(properties);
  properties["log.dir"] = {"/data", "volume"};
  return accepted(translated(properties));
}

// The compose file of Kafka's documentation.
TEST(ContainerImage, ApacheVariablesAreUnderstood) {
  const KafkaSettings settings = settings_of_image({
      {"KAFKA_NODE_ID", "1"},
      {"KAFKA_PROCESS_ROLES", "broker,controller"},
      {"KAFKA_LISTENERS",
       "PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092"},
      {"KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092"},
      {"KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"},
      {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP",
       "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT"},
      {"KAFKA_INTER_BROKER_LISTENER_NAME", "PLAINTEXT"},
      {"KAFKA_CONTROLLER_QUORUM_VOTERS", "1@broker:29093"},
      {"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "1"},
      {"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR", "1"},
      {"KAFKA_TRANSACTION_STATE_LOG_MIN_ISR", "1"},
      {"KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "0"},
      {"KAFKA_NUM_PARTITIONS", "3"},
      {"KAFKA_LOG_RETENTION_HOURS", "1"},
  });
  const NodeConfig config = config_of(settings);
  EXPECT_EQ(config.listeners.at("PLAINTEXT_HOST").advertised, (Endpoint{"localhost", 9092}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT").bind, (Endpoint{"broker", 29092}));
  EXPECT_EQ(config.internal.bind, (Endpoint{"broker", 29093}));
  EXPECT_THAT(config.seeds, ElementsAre(Endpoint{"broker", 29093}));
  EXPECT_EQ(config.default_partitions, 3);
  EXPECT_EQ(settings.static_configs.at("log.retention.ms"), "3600000");
  EXPECT_THAT(settings.notes, testing::IsEmpty());
  EXPECT_EQ(config.transactions_min_in_sync, 1);
  EXPECT_EQ(config.transactions.replicas, 1);
}

TEST(ContainerImage, BitnamiVariablesAreUnderstood) {
  const NodeConfig config = config_of(settings_of_image({
      {"ALLOW_PLAINTEXT_LISTENER", "yes"},
      {"KAFKA_CFG_NODE_ID", "0"},
      {"KAFKA_CFG_PROCESS_ROLES", "controller,broker"},
      {"KAFKA_CFG_LISTENERS", "PLAINTEXT://:9092,CONTROLLER://:9093"},
      {"KAFKA_CFG_ADVERTISED_LISTENERS", "PLAINTEXT://:9092"},
      {"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"},
      {"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS", "0@kafka:9093"},
      {"KAFKA_CFG_CONTROLLER_LISTENER_NAMES", "CONTROLLER"},
  }));
  EXPECT_EQ(config.id, BrokerId(0));
  EXPECT_EQ(config.listeners.at("PLAINTEXT").advertised, (Endpoint{"here", 9092}));
  EXPECT_EQ(config.internal.advertised, (Endpoint{"kafka", 9093}));
}

// Without listeners, which its start script makes of what is advertised; with ZooKeeper beside it.
TEST(ContainerImage, ConfluentVariablesAreUnderstood) {
  const KafkaSettings settings = settings_of_image({
      {"KAFKA_BROKER_ID", "1"},
      {"KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"},
      {"KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092"},
      {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT"},
      {"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "1"},
  });
  const NodeConfig config = config_of(settings);
  EXPECT_EQ(config.listeners.at("PLAINTEXT").bind, (Endpoint{"0.0.0.0", 29092}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT_HOST").bind, (Endpoint{"0.0.0.0", 9092}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT_HOST").advertised, (Endpoint{"localhost", 9092}));
  EXPECT_THAT(settings.notes, ElementsAre(HasSubstr("does not use ZooKeeper")));
}

TEST(ContainerImage, WurstmeisterVariablesAreUnderstood) {
  const KafkaSettings settings = settings_of_image({
      {"KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"},
      {"KAFKA_ADVERTISED_HOST_NAME", "127.0.0.1"},
      {"KAFKA_PORT", "9094"},
      {"KAFKA_CREATE_TOPICS", "a:3:1, b:1:1:compact,c"},
  });
  const ListenerConfig listener = config_of(settings).listeners.at("PLAINTEXT");
  EXPECT_EQ(listener.bind, (Endpoint{"0.0.0.0", 9094}));
  EXPECT_EQ(listener.advertised, (Endpoint{"127.0.0.1", 9094}));
  EXPECT_THAT(settings.topics, ElementsAre(FirstTopic{"a", 3, 1}, FirstTopic{"b", 1, 1, "compact"},
                                           FirstTopic{"c"}));
  EXPECT_THAT(objection_to({{"create.topics", "a:many:1"}}), HasSubstr("is not NAME:PARTITIONS"));
}

TEST(KafkaSettings, UnsupportedRolesAndAddressesAreRefused) {
  const auto refused = [](const Pairs& pairs) {
    const auto settings = translated_lines(pairs);
    return settings ? std::string("taken") : settings.error().message;
  };
  EXPECT_THAT(refused({{"process.roles", "controller"}}),
              HasSubstr("a node with process.roles=controller serves no clients"));
  EXPECT_THAT(refused({{"listeners", "localhost:9092"}}), HasSubstr("NAME://HOST:PORT"));
  EXPECT_THAT(refused({{"advertised.listeners", "PLAINTEXT://0.0.0.0:9092"}}),
              HasSubstr("clients cannot connect to 0.0.0.0:9092"));
  EXPECT_THAT(refused({{"controller.quorum.voters", "kafka-1:9093"}}), HasSubstr("ID@HOST:PORT"));
}

}  // namespace
}  // namespace taffrail::cli
