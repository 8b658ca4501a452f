// Goal: a broker that was configured for Apache Kafka is configured the same here, and what cannot
// be is named. Method: the files and variables that people have, read into a NodeConfig.
#include "cli/kafka_properties.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/node_file.h"

namespace taffrail::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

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

NodeConfig config_of(const KafkaSettings& settings) {
  const auto config = parse_node_file(settings.node_file, "kafka");
  EXPECT_TRUE(config) << config.error().text();
  return config ? *config : NodeConfig();
}

KafkaSettings settings_of(const KafkaProperties& properties) {
  const auto settings = settings_of_kafka(properties, "here");
  EXPECT_TRUE(settings) << settings.error().text();
  return settings ? *settings : KafkaSettings();
}

TEST(KafkaPropertiesFile, ThatIsShippedMeansTheSameHere) {
  const auto properties = parse_kafka_properties(kShipped, "server.properties");
  ASSERT_TRUE(properties);
  const KafkaSettings settings = settings_of(*properties);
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
  EXPECT_THAT(settings.notes,
              ElementsAre("these have no counterpart here and do nothing: num.network.threads"));
}

TEST(KafkaPropertiesFile, IsReadAsJavaReadsIt) {
  const auto read =
      parse_kafka_properties("! comment\r\n a = 1 \r\nb:x=y\nlist=one,\\\n   two\nempty=\n", "f");
  ASSERT_TRUE(read);
  EXPECT_EQ(*read, (KafkaProperties{{"a", "1"}, {"b", "x=y"}, {"list", "one,two"}, {"empty", ""}}));
  // As Notepad saves it, with escapes, and without a last line end.
  const auto saved = parse_kafka_properties(
      "\xef\xbb\xbfnode.id=1\r\nlog.dirs=C\\:\\\\data\\\\\r\nnum.partitions 3", "f");
  ASSERT_TRUE(saved);
  EXPECT_EQ(*saved, (KafkaProperties{
                        {"node.id", "1"}, {"log.dirs", "C:\\data\\"}, {"num.partitions", "3"}}));
  const auto wrong = parse_kafka_properties("a=1\n\nnonsense\n", "f");
  ASSERT_FALSE(wrong);
  EXPECT_THAT(wrong.error().message, HasSubstr("f:3: \"nonsense\" is not KEY=VALUE"));
}

TEST(KafkaVariables, ContainerVariablesBecomeProperties) {
  const KafkaProperties read = kafka_properties_of({{"KAFKA_NODE_ID", "2"},
                                                    {"KAFKA_CFG_NODE_ID", "3"},
                                                    {"KAFKA_LOG_DIRS", "/data"},
                                                    {"KAFKA_A__B___C", "x"},
                                                    {"KAFKA_HEAP_OPTS", "-Xmx1g"},
                                                    {"KAFKA_PORT", "tcp://10.0.0.1:9092"},
                                                    {"PATH", "/bin"}});
  EXPECT_EQ(read, (KafkaProperties{{"node.id", "3"}, {"log.dirs", "/data"}, {"a_b-c", "x"}}));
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
  EXPECT_EQ(config.groups.initial_rebalance_delay, 1_ms);
  EXPECT_EQ(config.rack, "7");
  EXPECT_EQ(settings.static_configs,
            (ConfigMap{{"log.retention.ms", "86400000"}, {"min.insync.replicas", "2"}}));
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
  EXPECT_THAT(most.notes, ElementsAre(HasSubstr("is taken as")));
}

TEST(KafkaSettings, RetentionIsTakenWholeOrRefused) {
  const auto retention = [](const KafkaProperties& properties) {
    const auto settings = settings_of_kafka(properties, "here");
    return settings ? settings->static_configs.at("log.retention.ms") : "refused";
  };
  EXPECT_EQ(retention({{"log.retention.hours", "168"}}), "604800000") << "Kafka's default";
  EXPECT_EQ(retention({{"log.retention.hours", " +1 "}}), "3600000");
  EXPECT_EQ(retention({{"log.retention.hours", "-2"}}), "-1");
  EXPECT_EQ(retention({{"log.retention.hours", "-1"}, {"log.retention.ms", ""}}), "-1");
  EXPECT_EQ(retention({{"log.retention.hours", "1"}, {"log.retention.minutes", "90"}}), "5400000");
  EXPECT_EQ(retention({{"log.retention.hours", "9999999999999"}}), "9223372036854775807");
  EXPECT_EQ(retention({{"log.retention.hours", "30d"}}), "refused");
  EXPECT_FALSE(settings_of_kafka({{"offsets.retention.minutes", "0"}}, "here"));
  EXPECT_EQ(
      settings_of({{"log.cleaner.enable", "false"}, {"log.cleaner.threads", "2"}}).static_configs,
      (ConfigMap{{"log.cleaner.threads", "0"}}));
}

TEST(KafkaSettings, ANodeAloneNeedsNothingButItsId) {
  const NodeConfig config = config_of(settings_of({{"node.id", "1"}}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT").bind, (Endpoint{"0.0.0.0", 9092}));
  EXPECT_EQ(config.listeners.at("PLAINTEXT").advertised, (Endpoint{"here", 9092}));
  EXPECT_EQ(config.internal.bind, (Endpoint{"127.0.0.1", 19092})) << "for nobody else";
  EXPECT_THAT(config.seeds, ElementsAre(Endpoint{"127.0.0.1", 19092}));
}

using Variables = std::vector<std::pair<std::string, std::string>>;

KafkaSettings settings_of_image(const Variables& variables) {
  KafkaProperties properties = kafka_properties_of(variables);
  listen_where_advertised(properties);
  return settings_of(properties);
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
  EXPECT_THAT(settings.notes, ElementsAre(HasSubstr("transaction.state.log.min.isr")));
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
  EXPECT_THAT(settings.notes, ElementsAre(HasSubstr("there is no ZooKeeper here")));
}

TEST(KafkaSettings, UnsupportedRolesAndSecurityAreRefused) {
  const auto refused = [](const KafkaProperties& properties) {
    const auto settings = settings_of_kafka(properties, "here");
    return settings ? std::string("taken") : settings.error().message;
  };
  EXPECT_THAT(refused({{"process.roles", "controller"}}), HasSubstr("every node is a broker"));
  EXPECT_THAT(refused({{"listeners", "SSL://:9093"}}), HasSubstr("SSL is SSL"));
  EXPECT_THAT(
      refused({{"listeners", "OUT://:9093"}, {"listener.security.protocol.map", "OUT:SSL"}}),
      HasSubstr("OUT is SSL"));
  EXPECT_THAT(refused({{"listeners", "localhost:9092"}}), HasSubstr("NAME://HOST:PORT"));
  EXPECT_THAT(refused({{"advertised.listeners", "PLAINTEXT://0.0.0.0:9092"}}),
              HasSubstr("nobody can dial 0.0.0.0:9092"));
  EXPECT_THAT(refused({{"controller.quorum.voters", "kafka-1:9093"}}), HasSubstr("ID@HOST:PORT"));
}

}  // namespace
}  // namespace taffrail::cli
