// Goal: `taffrail serve` starts with what Apache Kafka was started with, and never on its data.
// Method: files and variables of a host that a test makes, and real brokers in a simulated world.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/kafka/node.h"
#include "cli/node/node_file.h"
#include "cli/node/serve.h"
#include "cli/support/typed.h"
#include "client/admin/admin_calls.h"
#include "node/shard/shard.h"
#include "node/startup/identity.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;

/// What `taffrail serve` would run, or why it would not.
struct Plan {
  std::optional<NodePlan> plan;
  std::string error;
};

Plan plan_of(Terminal& t, const Serve& options) {
  Plan out;
  t.world.run_fiber(t.cluster.client(0), [&](Task& task, Runtime& runtime) {
    Event stop;
    Out printed(t.host, Format::kTable);
    const GlobalOptions global;
    Session session{runtime, t.host, stop, printed, global};
    auto plan = serve_config(task, session, options);
    if (plan)
      out.plan = *std::move(plan);
    else
      out.error = plan.error().message;
  });
  return out;
}

TEST(ServeConfig, MarksAReplicationFactorThatTheFileStates) {
  Terminal t(1);
  std::string& file = t.host.files["/etc/taffrail/node.toml"];
  file =
      "[node]\nid = 7\ndata = \"data\"\n[cluster]\nseeds = [\"a:1\"]\n[internal]\nbind = \"a:1\"\n"
      "[listen.PLAINTEXT]\nbind = \"a:2\"\n";
  const auto is_stated = [&] {
    return plan_of(t, {}).plan.value().config.static_configs.contains("default.replication.factor");
  };
  EXPECT_FALSE(is_stated());
  file += "[topics]\nreplicas = 3\n";
  EXPECT_TRUE(is_stated());
}

TEST(ServeConfig, IsTakenFromWhereItIs) {
  Terminal t(1);
  EXPECT_THAT(plan_of(t, {}).error, HasSubstr("no configuration found"));
  t.host.files["/etc/taffrail/node.toml"] =
      "[node]\nid = 7\ndata = \"data\"\n[cluster]\nseeds = [\"a:1\"]\n[internal]\nbind = \"a:1\"\n"
      "[listen.PLAINTEXT]\nbind = \"a:2\"\n";
  const Plan installed = plan_of(t, {});
  ASSERT_TRUE(installed.plan) << installed.error;
  EXPECT_EQ(installed.plan->config.id, BrokerId(7));
  EXPECT_EQ(installed.plan->config.data_dirs.front(), "/etc/taffrail/data") << "beside the file";
  // The variables of somebody who only uses Kafka's tools.
  t.host.set_variables["KAFKA_LOG_DIRS"] = "/x";
  EXPECT_EQ(plan_of(t, {}).plan->config.id, BrokerId(7));
  t.host.set_variables["KAFKA_NODE_ID"] = "3";
  EXPECT_EQ(plan_of(t, {}).plan->config.id, BrokerId(3));
  EXPECT_EQ(plan_of(t, {.config_file = "/etc/taffrail/node.toml"}).plan->config.id, BrokerId(7));
  t.host.files["server.properties"] = "node.id=4\r\nlog.dirs=logs\r\n";
  t.host.set_variables.clear();
  const Plan file =
      plan_of(t, {.config_file = "server.properties", .set = {"topics.partitions=2"}});
  ASSERT_TRUE(file.plan) << file.error;
  EXPECT_EQ(file.plan->config.id, BrokerId(4));
  EXPECT_EQ(file.plan->config.default_partitions, 2);
}

TEST(ServeConfig, KeepsItsDataWhereTheVolumeIs) {
  Terminal t(2);
  t.host.set_variables["KAFKA_NODE_ID"] = "1";
  EXPECT_EQ(plan_of(t, {}).plan->config.data_dirs.front(), "/tmp/kafka-logs");
  t.host.files["/proc/self/mountinfo"] =
      "1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 /v /bitnami/kafka rw - ext4 /dev/sda1 rw\n";
  EXPECT_EQ(plan_of(t, {}).plan->config.data_dirs.front(), "/bitnami/kafka/data");
  t.host.set_variables["KAFKA_LOG_DIRS"] = "/mine";
  EXPECT_EQ(plan_of(t, {}).plan->config.data_dirs.front(), "/mine");
}

TEST(ServeConfig, RefusesADirectoryWithKafkasData) {
  Terminal t(3);
  t.host.set_variables = {{"KAFKA_NODE_ID", "1"}, {"KAFKA_LOG_DIRS", "/old"}};
  t.host.files["/old/meta.properties"] = "version=1\nnode.id=1\ncluster.id=theirs\n";
  t.host.files["/old/bootstrap.checkpoint"] = "";
  t.host.files["/old/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"] = "";
  const Plan formatted = plan_of(t, {});
  ASSERT_TRUE(formatted.plan) << formatted.error;
  EXPECT_EQ(formatted.plan->config.cluster_alias, "theirs");
  t.host.set_variables["KAFKA_NODE_ID"] = "2";
  EXPECT_THAT(plan_of(t, {}).error, HasSubstr("has node.id=1, and this node has 2"));
  t.host.files["/old/orders-0/00000000000000000000.log"] = "";
  EXPECT_THAT(plan_of(t, {}).error, HasSubstr("/old holds data of Apache Kafka"));
}

TEST(ServeConfig, AdvertisesTheCanonicalNameOfItsMachine) {
  Terminal t(10);
  t.host.files["/etc/hostname"] = "here\n";
  t.host.set_variables = {{"KAFKA_NODE_ID", "1"}, {"KAFKA_LISTENERS", "PLAINTEXT://:9092"}};
  EXPECT_EQ(plan_of(t, {}).plan->config.listeners.at("PLAINTEXT").advertised.host,
            "here.example.org");
}

void give_node_to(Terminal& t, const std::string& directory, ClusterId cluster = {7, 7}) {
  NodeIdentity identity;
  identity.replica = {BrokerId(1), {1, 1}};
  identity.cluster = cluster;
  t.host.files[directory + "/node.identity"] = identity.encode();
}

TEST(ServeConfig, RefusesANewNodeForWhatAnOldOneOnlyReports) {
  Terminal t(11);
  for (const std::string line :
       {"authorizer.class.name=Strict", "log.retention.hours=7d", "zookeeper.connect=a:2181,b:2181",
        "advertised.host.name=0.0.0.0", "advertised.port=${PORT}", "port=x"}) {
    const std::string place = "s.properties:2: " + line.substr(0, line.find('='));
    t.host.files = {{"s.properties", "log.dirs=/d\n" + line}};
    EXPECT_THAT(plan_of(t, {.config_file = "s.properties"}).error, testing::StartsWith(place));
    give_node_to(t, "/d", {});
    EXPECT_FALSE(plan_of(t, {.config_file = "s.properties"}).plan) << "it was never in a cluster";
    give_node_to(t, "/d");
    const Plan old = plan_of(t, {.config_file = "s.properties"});
    ASSERT_TRUE(old.plan) << old.error;
    EXPECT_THAT(old.plan->config.config_errors, testing::ElementsAre(testing::StartsWith(place)));
    const Said checked = t.type({"serve", "--check", "--config", "s.properties"});
    EXPECT_EQ(checked.code, ExitCode::kOk);
    EXPECT_THAT(checked.error, HasSubstr(place));
  }
}

TEST(ServeConfig, FindsDataWhereAnEarlierReadingOfTheFilePutIt) {
  Terminal t(12);
  t.host.files["s.properties"] = "log.dirs=/caf\\u00e9\n";
  EXPECT_EQ(plan_of(t, {.config_file = "s.properties"}).plan->config.data_dirs.front(), "/café");
  give_node_to(t, "/cafu00e9");
  const NodeConfig old = plan_of(t, {.config_file = "s.properties"}).plan->config;
  EXPECT_EQ(old.data_dirs.front(), "/cafu00e9");
  EXPECT_THAT(old.config_errors, testing::ElementsAre(HasSubstr("differently from Java")));
}

TEST(ServeConfig, ReadsTheVariablesOfASeparateController) {
  Terminal t(13);
  t.host.set_variables = {{"KAFKA_NODE_ID", "2"},
                          {"KAFKA_PROCESS_ROLES", "controller"},
                          {"KAFKA_LISTENERS", "CONTROLLER://:9093"},
                          {"KAFKA_INTER_BROKER_LISTENER_NAME", "PLAINTEXT"},
                          {"KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"},
                          {"KAFKA_CONTROLLER_QUORUM_VOTERS", "1@a:9093,2@b:9093,3@c:9093"}};
  const auto read = plan_of(t, {});
  ASSERT_EQ(read.error, "");
  EXPECT_TRUE(read.plan->config.controller_only);
  EXPECT_EQ(read.plan->config.internal.advertised.text(), "b:9093");
  t.host.set_variables["KAFKA_DEFAULT_REPLICATION_FACTOR"] = "3";
  EXPECT_TRUE(plan_of(t, {}).plan->config.static_configs.contains("default.replication.factor"));
  t.host.set_variables["KAFKA_METADATA_LOG_DIR"] = "/meta";
  EXPECT_THAT(plan_of(t, {}).plan->config.data_dirs, testing::ElementsAre("/meta"));
  t.host.set_variables["KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"] = "CONTROLLER:SSL";
  EXPECT_THAT(plan_of(t, {}).error, HasSubstr("KAFKA_INTERNAL_SECRET"));
}

TEST(ServeConfig, SaysWhichNameAFileOfKafkaNeeds) {
  Terminal t(13);
  t.host.files["kafka.conf"] = "process.roles=broker,controller\nnode.id=1\n";
  EXPECT_THAT(plan_of(t, {.config_file = "kafka.conf"}).error, HasSubstr("\".properties\""));
  t.host.files["node.toml"] = "node.id = 1\n";
  EXPECT_EQ(plan_of(t, {.config_file = "node.toml"}).error, "node.toml: node.data is missing");
  t.host.set_variables = {{"KAFKA_LOG_RETENTION_MS", "-1"}, {"KAFKA_BROKERS", "a:1"}};
  EXPECT_THAT(note_on_unread_variables(t.host), testing::EndsWith(": KAFKA_LOG_RETENTION_MS"));
}

TEST(ServeConfig, NamesAVariableForTheDataDirectoryThatItIgnores) {
  Terminal t(20);
  t.host.files["s.properties"] = "node.id=4\nlog.dirs=/d\n";
  t.host.set_variables = {{"KAFKA_LOG_DIRS", "/other"}};
  EXPECT_TRUE(t.world.run_fiber(t.cluster.client(0), [&](Task& task, Runtime&) {
    EXPECT_THAT(
        node_of_kafka(task, t.host, "s.properties", std::nullopt, {}).value().settings.notes,
        testing::ElementsAre(HasSubstr("KAFKA_LOG_DIRS is ignored")));
  }));
}

TEST(ServeConfig, NamesAVariableThatOverridesTheFile) {
  Terminal t(19);
  t.host.files["s.properties"] = "log.dirs=/d\nlog.retention.hours=168\n";
  t.host.set_variables = {{"KAFKA_LOG_RETENTION_HOURS", "1"}};
  EXPECT_TRUE(t.world.run_fiber(t.cluster.client(0), [&](Task& task, Runtime&) {
    EXPECT_THAT(
        node_of_kafka(task, t.host, "s.properties", std::nullopt, {}).value().settings.notes,
        testing::ElementsAre("s.properties:2: log.retention.hours: it is overridden by "
                             "KAFKA_LOG_RETENTION_HOURS"));
  }));
  EXPECT_THAT(t.ok({"serve", "--check", "--config", "s.properties"}),
              testing::ContainsRegex("log.retention.ms +3600000\n"));
  EXPECT_THAT(
      plan_of(t, {.config_file = "s.properties", .set = {R"(node.data=["/a","/b"])"}}).error,
      HasSubstr("without brackets"));
}

TEST(ConfigErrors, AreNotesOfHealthThatHoldUpNoRestart) {
  NodeConfig config;
  config.config_errors = {"f:1: authorizer.class.name: no", "f:2: log.retention.hours: no"};
  Terminal t(20, 3, config);
  ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
  const std::string health = t.ok({"cluster", "health"});
  EXPECT_THAT(health, testing::ContainsRegex("config error +broker 1, broker 2, broker 3 +f:1"));
  EXPECT_THAT(health, testing::ContainsRegex("broker 3 +f:2: log.retention"));
  t.ok({"cluster", "safe-to-restart", "1"});
}

TEST(FirstTopics, AreCreatedOnce) {
  Terminal t(14);
  t.ok({"topic", "create", "there", "--partitions", "2"});
  EXPECT_TRUE(t.world.run_fiber(t.cluster.broker(0), [&](Task& task, Runtime&) {
    create_first_topics(task, t.cluster.node(0)->context(),
                        {{"there", 5, 1}, {"new", 3, 1, "compact"}});
  }));
  EXPECT_THAT(t.ok({"topic", "ls"}), testing::ContainsRegex("new +3 .*\nthere +2 "));
  EXPECT_THAT(t.ok({"kafka-configs", "--describe", "--topic", "new"}), HasSubstr("policy=compact"));
}

TEST(ClusterAlias, IsWhatEveryBrokerTellsClients) {
  NodeConfig config;
  config.cluster_alias = "MkU3OEVBNTcwNTJENDM2Qk";
  config.shards = 2;
  Terminal t(15, 3, config);
  t.world.kill(t.cluster.broker(1));
  t.world.restart(t.cluster.broker(1));
  ASSERT_TRUE(t.cluster.await_serving(60_s));
  EXPECT_THAT(t.ok({"cluster", "show"}), HasSubstr("cluster MkU3OEVBNTcwNTJENDM2Qk\n"));
  for (const uint32_t i : {0, 1, 2})
    for (BrokerShard* shard : t.cluster.node(i)->shards())
      EXPECT_EQ(shard->cluster_for_clients(), config.cluster_alias);
  Terminal other(16, 1, config);
  EXPECT_NE(other.cluster.node(0)->context().cluster(), t.cluster.node(0)->context().cluster())
      << "nodes still tell the two clusters apart";
}

TEST(NodeSettings, ShapeTheInternalTopicsAndTheAnswers) {
  NodeConfig config;
  config.offsets_segment_bytes = 2_MiB;
  config.consumer_protocol = false;
  config.producer_expiration = 1_min;
  Terminal t(17, 1, config);
  t.ok({"produce", "a", "-v", "x"});
  t.ok({"consume", "a", "-e", "--group", "g"});
  EXPECT_THAT(t.ok({"kafka-configs", "--describe", "--topic", "__consumer_offsets"}),
              HasSubstr(" segment.bytes=2097152 "));
  const std::string shown = t.ok({"cluster", "config", "--broker", "1", "--all"});
  EXPECT_THAT(shown, testing::ContainsRegex("rebalance.protocols +classic,streams "));
  EXPECT_THAT(shown, testing::ContainsRegex("producer.id.expiration.ms +60000 "));
}

TEST(DynamicConfigs, SayWhatToUseAndWhatHasNoEffect) {
  Terminal t(18);
  EXPECT_THAT(t.type({"cluster", "config", "-C", "log.retention.hours=1"}).error,
              HasSubstr("Set log.retention.ms instead"));
  const std::string idle = "unclean.leader.election.enable";
  for (std::vector<std::string> words : std::vector<std::vector<std::string>>{
           {"topic", "create", "x"}, {"topic", "alter", "x"}, {"cluster", "config"}}) {
    words.insert(words.end(), {"-C", idle + "=true", "-C", "compression.type=zstd"});
    EXPECT_EQ(t.type(words).error, "note: " + idle + " is stored but has no effect\n");
  }
  EXPECT_EQ(t.type({"topic", "alter", "x", "-C", "flush.ms=5"}).error,
            "note: flush.ms affects only topics with write.caching=true\n");
}

TEST(ServeCheck, RefusesWhatANewNodeWouldNotStartWith) {
  Terminal t(5);
  t.host.files["n/node.toml"] =
      "[node]\nid = 1\ndata = [\"data\", \"data2\"]\n[cluster]\nseeds = [\"a:1\"]\n"
      "[internal]\nbind = \"a:1\"\n[listen.SSL]\nbind = \"0.0.0.0:2\"\n";
  const std::vector<std::string> check{"serve", "--check", "--config", "n/node.toml"};
  const Said said = t.type(check);
  EXPECT_EQ(said.code, ExitCode::kConfig);
  EXPECT_THAT(said.error, HasSubstr("set listen.SSL.advertise"));
  EXPECT_THAT(said.error, HasSubstr("the listener SSL has no encryption"));
  // It has run with that: it would start again, with a new second disk, too.
  t.host.files["n/data/node.identity"] = "";
  const Said later = t.type(check);
  EXPECT_EQ(later.code, ExitCode::kOk);
  EXPECT_THAT(later.error, HasSubstr("set listen.SSL.advertise"));
  EXPECT_THAT(later.out, HasSubstr("clients dial"));
  EXPECT_THAT(later.out, testing::ContainsRegex("without data yet +n/data2\n"));
}

TEST(ServeCheck, RefusesTheDirectoryOfAnotherNode) {
  Terminal t(21);
  t.host.files["s.properties"] = "node.id=2\nlog.dirs=/d\n";
  const std::vector<std::string> check{"serve", "--check", "--config", "s.properties"};
  give_node_to(t, "/d", {});
  EXPECT_EQ(t.type(check).code, ExitCode::kOk) << "it was never in a cluster";
  give_node_to(t, "/d");
  const Said said = t.type(check);
  EXPECT_EQ(said.code, ExitCode::kConfig);
  EXPECT_THAT(said.error, HasSubstr("/d belongs to node 1, and this is node 2"));
}

TEST(ServeCheck, SaysThatNothingIsDeletedOnlyIfTheNodeStarts) {
  Terminal t(22);
  t.host.files["s.properties"] = "node.id=1\nlog.dirs=/d\nlog.retention.hours=7d\n";
  const std::vector<std::string> check{"serve", "--check", "--config", "s.properties"};
  EXPECT_THAT(t.type(check).error,
              testing::AllOf(HasSubstr("7d"), testing::Not(HasSubstr("meanwhile"))));
  give_node_to(t, "/d");
  EXPECT_THAT(t.type(check).error, HasSubstr("this setting deletes nothing"));
}

TEST(ServeCheck, ReportsSeedsOfAnotherCluster) {
  Terminal t(5);
  t.host.files["n/node.toml"] =
      "[node]\nid = 7\ndata = \"data\"\n[cluster]\nseeds = [\"a:1\", \"n1:9093\"]\n"
      "[internal]\nbind = \"a:1\"\n[listen.PLAINTEXT]\nbind = \"a:2\"\n";
  const std::vector<std::string> check{"serve", "--check", "--config", "n/node.toml"};
  NodeIdentity identity;
  identity.replica = {BrokerId(7), {1, 1}};
  identity.cluster = t.cluster.node(0)->context().cluster();
  t.host.files["n/data/node.identity"] = identity.encode();
  EXPECT_EQ(t.type(check).error, "");
  identity.cluster = {2, 2};
  t.host.files["n/data/node.identity"] = identity.encode();
  const Said said = t.type(check);
  EXPECT_EQ(said.code, ExitCode::kOk);
  EXPECT_THAT(said.error, HasSubstr("warning: the seeds belong to different clusters"));
  EXPECT_THAT(said.error, HasSubstr("node 1 at n1:9093"));
  EXPECT_THAT(said.error, HasSubstr("empty their data directories"));
}

TEST(ServeConfig, TakesVariablesThatNameNoBroker) {
  Terminal t(4);
  t.host.files["/etc/taffrail/node.toml"] = example_node_file();
  t.host.files["server.properties"] = "node.id=4\nlog.retention.hours=1\n";
  t.host.set_variables = {{"KAFKA_LOG_RETENTION_MS", "-1"},
                          {"KAFKA_OFFSETS_RETENTION_MINUTES", "525600"}};
  for (const char* file : {"", "server.properties"}) {
    const Plan made = plan_of(t, {.config_file = file});
    ASSERT_TRUE(made.plan) << made.error;
    EXPECT_EQ(made.plan->config.static_configs, (ConfigMap{{"log.retention.ms", "-1"}}));
    EXPECT_EQ(made.plan->config.groups.offsets_retention, 525'600_min);
  }
}

NodeConfig retaining(const std::string& ms, int16_t format_limit = INT16_MAX) {
  NodeConfig config;
  config.static_configs["log.retention.ms"] = ms;
  config.format_limit = format_limit;
  return config;
}

/// Whether a record is still there after five minutes.
bool keeps_a_record(Terminal& t, const std::string& topic) {
  t.ok({"topic", "create", topic, "-C", "segment.ms=1000"});
  t.ok({"produce", topic, "-v", "old"});
  t.world.run_for(300_s);
  return t.ok({"consume", topic, "-e"}) == "old\n";
}

std::vector<std::string> warnings_of(Terminal& t) {
  BrokerContext& broker = t.cluster.node(0)->context();
  return find_overridden_configs(broker.controller().image(), broker.config());
}

TEST(StaticConfigs, LieBelowDynamicOnes) {
  Terminal t(6, 1, retaining("5000"));
  EXPECT_FALSE(keeps_a_record(t, "a"));
  EXPECT_THAT(t.ok({"cluster", "config"}), testing::Not(HasSubstr("5000")));
  EXPECT_THAT(warnings_of(t), testing::IsEmpty());
  t.ok({"cluster", "config", "-C", "log.retention.ms=-1"});
  EXPECT_TRUE(keeps_a_record(t, "b"));
  EXPECT_THAT(t.ok({"kafka-configs", "--describe", "--all", "--topic", "b"}),
              HasSubstr("{DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=-1, "
                        "STATIC_BROKER_CONFIG:log.retention.ms=5000, DEFAULT_CONFIG:"));
}

TEST(StaticConfigs, AreTheBaseOfAnAppend) {
  NodeConfig config;
  config.static_configs["log.cleanup.policy"] = "compact";
  Terminal t(9, 1, config);
  t.ok({"topic", "create", "inherits"});
  t.ok({"topic", "create", "own", "-C", "cleanup.policy=delete"});
  t.world.run_fiber(t.cluster.client(0), [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    for (const char* topic : {"inherits", "own"}) {
      auto request = client::calls::alteration(protocol::ConfigResourceType::kTopic, topic,
                                               {{"cleanup.policy", "compact"}});
      request.resources[0].configs[0].config_operation = protocol::AlterConfigOp::kAppend;
      const auto connection = cluster.connect_any(task, runtime.now() + 10_s);
      EXPECT_TRUE(connection && (*connection)->call(task, request, runtime.now() + 10_s));
    }
    cluster.close(task);
  });
  EXPECT_THAT(t.ok({"kafka-configs", "--describe", "--topic", "inherits"}),
              HasSubstr(" cleanup.policy=compact "));
  EXPECT_THAT(t.ok({"kafka-configs", "--describe", "--topic", "own"}),
              HasSubstr(" cleanup.policy=delete,compact "));
}

// Format level 2 stands for the version that stored its file's value for all brokers.
TEST(StaticConfigs, ALongerRetentionOverridesWhatAnEarlierVersionStored) {
  Terminal t(7, 1, retaining("604800000", 2));
  t.ok({"cluster", "config", "-C", "log.retention.ms=5000"});
  t.cluster.set_format_limit(0, INT16_MAX);
  t.world.kill(t.cluster.broker(0));
  t.world.restart(t.cluster.broker(0));
  ASSERT_TRUE(t.cluster.await_serving(60_s));
  EXPECT_TRUE(keeps_a_record(t, "a"));
  EXPECT_THAT(warnings_of(t), testing::ElementsAre(HasSubstr("keeps more data than 5000")));
  t.ok({"cluster", "config", "-C", "log.retention.ms=5000"});
  EXPECT_FALSE(keeps_a_record(t, "b")) << "an operator has confirmed the value";
}

/// What broker `i` answers when it is asked to remove the values for all brokers: the retention
/// alone, or all of them as AlterConfigs does.
protocol::ErrorCode remove_through(Terminal& t, uint32_t i, AlterConfigsCommand::Op op) {
  protocol::ErrorCode error = protocol::ErrorCode::kUnknownServerError;
  t.world.run_fiber(t.cluster.broker(i), [&](Task& task, Runtime& runtime) {
    const bool all = op == AlterConfigsCommand::Op::kDeleteAll;
    const AlterConfigsCommand command{{{4, "", {{all ? "" : "log.retention.ms", op, {}}}}}, false};
    ClusterView& view = t.cluster.node(i)->context().controller();
    if (const auto reply = view.submit(task, command, runtime.now() + 10_s))
      error = reply->items.at(0).error;
  });
  return error;
}

TEST(StaticConfigs, TakeThePlaceOfAStoredRetentionOnlyOnceAllBrokersAreUpgraded) {
  using Op = AlterConfigsCommand::Op;
  using protocol::ErrorCode;
  NodeConfig config;
  config.format_limit = 2;
  Terminal t(10, 3, config);
  const auto restart = [&](uint32_t i) {
    t.world.kill(t.cluster.broker(i));
    t.world.restart(t.cluster.broker(i));
    t.world.run_for(10_s);
  };
  const auto controller = [&] { return *t.cluster.leader_of(kMetadataPartition); };
  t.ok({"cluster", "config", "-C", "log.retention.ms=-1"});
  t.ok({"cluster", "config", "--default", "log.retention.ms"});  // No static value has it.
  t.ok({"cluster", "config", "-C", "log.retention.ms=-1"});

  // Only the broker that receives the request has the static value.
  t.cluster.set_static_configs({{"log.retention.ms", "2592000000"}});
  const uint32_t follower = (controller() + 1) % 3;
  restart(follower);
  ASSERT_NE(controller(), follower);
  EXPECT_EQ(remove_through(t, follower, Op::kDelete), ErrorCode::kInvalidRequest);
  EXPECT_EQ(remove_through(t, follower, Op::kDeleteAll), ErrorCode::kInvalidRequest);

  // The controller has it, and the broker that receives the request has not.
  for (uint32_t i = 0; i < 3; ++i) restart(i);
  t.cluster.set_static_configs({});
  const uint32_t plain = (controller() + 1) % 3;
  restart(plain);
  ASSERT_NE(controller(), plain);
  EXPECT_EQ(remove_through(t, plain, Op::kDelete), ErrorCode::kInvalidRequest);
  EXPECT_THAT(t.ok({"cluster", "config"}), HasSubstr("log.retention.ms"));

  t.cluster.set_static_configs({{"log.retention.ms", "2592000000"}});
  for (uint32_t i = 0; i < 3; ++i) {
    t.cluster.set_format_limit(i, INT16_MAX);
    restart(i);
  }
  t.world.run_for(60_s);
  EXPECT_THAT(warnings_of(t), testing::ElementsAre(HasSubstr("Once all brokers are upgraded")));
  EXPECT_EQ(remove_through(t, 0, Op::kDelete), ErrorCode::kNone);
}

TEST(StaticConfigs, ThatEqualTheDefaultHoldNoRemovalBack) {
  Terminal t(11, 1, retaining("604800000", 2));
  t.ok({"cluster", "config", "-C", "log.retention.ms=-1"});
  t.ok({"cluster", "config", "--default", "log.retention.ms"});
}

TEST(StaticConfigs, AShorterRetentionLeavesWhatAnEarlierVersionStored) {
  Terminal t(8, 1, retaining("5000", 2));
  t.ok({"cluster", "config", "-C", "log.retention.ms=-1"});
  EXPECT_TRUE(keeps_a_record(t, "a"));
  EXPECT_THAT(warnings_of(t), testing::ElementsAre(HasSubstr("overrides 5000")));
}

}  // namespace
}  // namespace taffrail::cli::test
