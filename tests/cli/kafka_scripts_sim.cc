// Goal: kafka-storage, kafka-server-start and kafka-server-stop do what Kafka's do, or refuse.
// Method: the files and processes of a host that the test makes. quickstart_test.cc has real ones.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/app.h"
#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

constexpr const char* kDynamicQuorum =
    "process.roles=broker,controller\nnode.id=1\nlisteners=A://a:1,C://a:2\n"
    "controller.listener.names=C\ncontroller.quorum.bootstrap.servers=a:2,b:2\nlog.dirs=/d,/e\n";

Said format_with(Terminal& t, std::vector<std::string> options) {
  t.host.files["s.conf"] = kDynamicQuorum;
  options.insert(options.begin(), {"kafka-storage.sh", "format", "-c", "s.conf"});
  return t.type(options);
}

/// The node that kafka-server-start would run.
NodeConfig started_with(Terminal& t, std::vector<std::string> words) {
  words.insert(words.begin(), "kafka-server-start.sh");
  const auto invocation = std::get<Invocation>(parse_command_line(words));
  NodeConfig config;
  t.world.run_fiber(t.cluster.client(0), [&](Task& task, Runtime& runtime) {
    Event stop;
    Out out(t.host, Format::kTable);
    Session session{runtime, t.host, stop, out, invocation.global};
    const Result<NodePlan> plan = invocation.configure_node(task, session);
    ASSERT_TRUE(plan) << plan.error().text();
    config = plan->config;
  });
  return config;
}

TEST(KafkaStorage, PrintsIdsThatAreNoOptions) {
  Terminal t(1);
  for (int i = 0; i < 200; ++i)
    EXPECT_THAT(t.ok({"kafka-storage.sh", "random-uuid"}),
                testing::MatchesRegex("[A-Za-z0-9_][-A-Za-z0-9_]{21}\n"));
}

TEST(KafkaStorage, FormatsOnce) {
  Terminal t(2);
  EXPECT_THAT(format_with(t, {"-t", "one"}).error, HasSubstr("must specify one of the following"));
  EXPECT_EQ(t.type({"kafka-storage", "info", "-c", "s.conf"}).code, ExitCode::kFailed);
  EXPECT_EQ(format_with(t, {"--standalone", "--cluster-id=one"}).out,
            "Formatting metadata directory /d.\nFormatting data directory /e.\n");
  EXPECT_THAT(t.ok({"kafka-storage", "info", "-c", "s.conf"}), HasSubstr("cluster.id=one"));
  const Said again = format_with(t, {"-s", "-tone"});
  EXPECT_EQ(again.code, ExitCode::kFailed);
  EXPECT_THAT(again.error, HasSubstr("Log directory /d is already formatted"));
  EXPECT_EQ(format_with(t, {"-s", "-t", "one", "--ignore"}).code, ExitCode::kOk);
  EXPECT_THAT(format_with(t, {"-s", "-t", "two", "-g"}).error, HasSubstr("Invalid cluster.id"));
  const NodeConfig node = started_with(t, {"s.conf"});
  EXPECT_EQ(node.cluster_alias, "one");
  EXPECT_THAT(node.seeds, ElementsAre(Endpoint{"a", 2}, testing::_)) << "b may hold the cluster";
}

TEST(KafkaStorage, AcceptsTheFeaturesOfANewCluster) {
  Terminal t(2);
  const Said said = format_with(
      t, {"-s", "-t", "x", "--feature", "share.version=1", "--feature=transaction.version=2", "-f",
          "eligible.leader.replicas.version=0"});
  EXPECT_EQ(said.code, ExitCode::kOk) << said.error;
  EXPECT_TRUE(t.host.files.contains("/d/meta.properties"));
}

TEST(KafkaStorage, RefusesWhatItWouldNotDo) {
  Terminal t(3);
  for (const auto& [options, why] : std::vector<std::pair<std::vector<std::string>, std::string>>{
           {{"-s"}, "--cluster-id/-t is required"},
           {{"-s", "-t", ""}, "expected one argument"},
           {{"-t", "-s"}, "expected one argument"},
           {{"-s", "-t", "x", "--add-scram", "y"}, "--add-scram: write it as"},
           {{"-s", "-t", "x", "-f", "share.version=0", "-f", "group.version=1"},
            "--feature share.version=0: a new cluster has share.version=1; remove"},
           {{"-s", "-t", "x", "-f", "shar.version=0"}, "no such feature"},
           {{"-s", "-t", "x", "-f", "share.version"}, "NAME=LEVEL"},
           {{"-s", "-N", "-t", "x"}, "Only one of"},
           {{"-t", "x", "-I", "1@a:2:d1,2@c:2:d2"}, "the same addresses"}}) {
    const Said said = format_with(t, options);
    EXPECT_EQ(said.code, ExitCode::kFailed) << why;
    EXPECT_THAT(said.error, HasSubstr(why));
  }
  EXPECT_FALSE(t.host.files.contains("/d/meta.properties"));
  EXPECT_EQ(format_with(t, {"-t", "x", "-I", "2@b:2:d2,1@a:2:d1"}).code, ExitCode::kOk);
  EXPECT_THAT(started_with(t, {"s.conf"}).seeds, testing::SizeIs(2));
}

TEST(KafkaServerStart, TakesOverridesAndNoVariables) {
  Terminal t(4);
  t.host.files["s.conf"] = kDynamicQuorum;
  t.host.set_variables = {{"KAFKA_NODE_ID", "9"}};
  const NodeConfig node =
      started_with(t, {"s.conf", "--override", "num.partitions=4", "--override=log.dirs=/x"});
  EXPECT_EQ(node.id, BrokerId(1));
  EXPECT_EQ(node.default_partitions, 4);
  EXPECT_THAT(node.data_dirs, ElementsAre("/x"));
  EXPECT_THAT(t.type({"kafka-server-start.sh"}).error, HasSubstr("USAGE"));
  EXPECT_EQ(t.type({"kafka-server-start.sh", "s.conf", "more"}).code, ExitCode::kFailed);
}

TEST(KafkaServerStop, StopsOnlyWhatKafkaServerStartHasStarted) {
  Terminal t(5);
  t.host.files["/k/s.conf"] = kDynamicQuorum;
  t.host.instances = {{10, {"taffrail", "serve", "--config", "s.conf"}, "/k"},
                      {11, {"bin/kafka-console-consumer.sh"}, "/k"}};
  const Said none = t.type({"kafka-server-stop.sh"});
  EXPECT_EQ(none.code, ExitCode::kFailed);
  EXPECT_EQ(none.out, "No kafka server to stop\n");
  t.host.instances.push_back({12, {"bin/kafka-server-start.sh", "s.conf"}, "/k"});
  t.host.instances.push_back(
      {13, {"/bin/taffrail", "kafka-server-start", "/k/s.conf", "--override=node.id=2"}, "/"});
  EXPECT_EQ(t.type({"kafka-server-stop.sh", "--node-id="}).code, ExitCode::kFailed);
  t.ok({"kafka-server-stop.sh", "--node-id=2"});
  t.ok({"kafka-server-stop.sh", "--node-id=1"});
  t.ok({"kafka-server-stop.sh"});
  EXPECT_THAT(t.host.terminated, ElementsAre(13, 12, 12, 13));
}

}  // namespace
}  // namespace taffrail::cli::test
