// Goal: commands about topics and groups do all of what was asked or nothing, under the names that
// people type. Method: as records_sim.cc.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(TopicTrim, RemovesWhatWasAskedForOrNothing) {
  Terminal t(1);
  t.ok({"topic", "create", "tr", "-p", "2"});
  t.ok({"produce", "tr", "-p", "0"}, "1\n2\n3\n4\n5\n6\n");
  // No partition reaches to 9: nothing goes.
  const Said beyond = t.type({"topic", "trim", "tr", "--before", "9", "--yes"});
  EXPECT_EQ(beyond.code, ExitCode::kFailed);
  EXPECT_THAT(beyond.error, HasSubstr("ends at offset 6, so offset 9 does not exist"));
  EXPECT_EQ(t.ok({"consume", "tr", "-e"}), "1\n2\n3\n4\n5\n6\n");
  // One does: the other, which is empty, has nothing before 5.
  EXPECT_EQ(t.ok({"topic", "trim", "tr", "--before", "5", "--yes"}),
            "PARTITION  BEGIN\n        0      5\n        1      0\n");
  EXPECT_EQ(t.ok({"consume", "tr", "-e"}), "6\n");
}

TEST(TopicTrim, NamesThePolicyThatACompactedTopicNeeds) {
  Terminal t(6);
  t.ok({"topic", "create", "users", "-p", "1", "-C", "cleanup.policy=compact"});
  t.ok({"produce", "users", "-k", "a", "-v", "1"});
  const std::vector<std::string> trim{"topic", "trim", "users", "--before", "end", "--yes"};
  EXPECT_THAT(t.type(trim).error, HasSubstr("needs cleanup.policy=compact,delete"));
  t.ok({"topic", "alter", "users", "-C", "cleanup.policy=compact,delete"});
  t.ok(trim);
  EXPECT_EQ(t.ok({"consume", "users", "-e"}), "");
}

TEST(TopicAlter, SaysThatARetentionBelowASegmentFreesNothingAndWhatDoes) {
  Terminal t(7);
  const std::string below = "retention.bytes (1000000) is below segment.bytes (1073741824)";
  EXPECT_THAT(t.type({"topic", "create", "b", "-C", "retention.bytes=1MB"}).error,
              HasSubstr(below));
  t.ok({"topic", "create", "a", "-p", "1"});
  for (int i = 0; i < 12; ++i) t.ok({"produce", "a", "-v", std::string(900'000, 'x')});
  const auto first_offset = [&] {
    t.world.run_for(90_s);
    return t.ok({"consume", "a", "-n", "1", "-f", "%o"});
  };
  EXPECT_THAT(t.type({"topic", "alter", "a", "-C", "retention.bytes=1MB"}).error, HasSubstr(below));
  EXPECT_EQ(first_offset(), "0");
  EXPECT_THAT(t.type({"topic", "alter", "a", "-C", "segment.bytes=1MiB"}).error,
              HasSubstr("(1000000) is below segment.bytes (1048576)"));
  EXPECT_NE(first_offset(), "0");
  for (const char* pair : {"retention.bytes=1MiB", "retention.bytes=-1", "retention.ms=1d"})
    EXPECT_EQ(t.type({"topic", "alter", "a", "-C", pair}).error, "") << pair;

  const std::vector<std::string> for_all{"cluster", "config", "-C", "log.retention.bytes=1GB"};
  EXPECT_THAT(t.type(for_all).error, HasSubstr("is below log.segment.bytes (1073741824)"));
  t.ok({"cluster", "config", "-C", "log.segment.bytes=100MB"});
  EXPECT_EQ(t.type(for_all).error, "");
}

TEST(TopicAlter, SaysWhenThereIsNothingToDo) {
  Terminal t(2);
  t.ok({"topic", "create", "a"});
  EXPECT_THAT(t.type({"topic", "alter", "a"}).error, HasSubstr("nothing to change"));
  EXPECT_THAT(t.type({"topic", "alter", "a", "--default", "retention"}).error,
              HasSubstr("there is no config retention; did you mean retention.ms?"));
  EXPECT_THAT(t.type({"topic", "alter", "a", "-C", "retention.sm=1"}).error,
              HasSubstr("did you mean retention.ms?"));
  EXPECT_THAT(t.type({"topic", "create", "b", "-C", "nix=1"}).error,
              HasSubstr("there is no config nix"));
  EXPECT_EQ(t.ok({"topic", "ls", "--names"}), "a\n");
}

TEST(TopicNames, ThatPeopleTypeAllWork) {
  Terminal t(3);
  t.ok({"topic", "create", "a"});
  EXPECT_EQ(t.ok({"topic", "list"}), t.ok({"topic", "ls"}));
  EXPECT_EQ(t.ok({"topic", "describe", "a"}), t.ok({"topic", "show", "a"}));
  t.ok({"topic", "alter", "a", "-C", "retention.ms=5000"});
  EXPECT_THAT(t.ok({"topic", "show", "a", "-o", "json"}),
              HasSubstr("\"configs\":{\"retention.ms\":\"5000\"}"));
  EXPECT_THAT(t.ok({"topic", "delete", "a", "--yes"}), HasSubstr("removed"));
  EXPECT_EQ(t.ok({"group", "list", "--names"}), "");
}

TEST(GroupSeek, TakesTheSamePlacesAsConsume) {
  Terminal t(4);
  t.ok({"topic", "create", "s"});
  t.ok({"produce", "s"}, "1\n2\n3\n");
  EXPECT_THAT(t.ok({"group", "seek", "g", "--to", "-1", "-t", "s"}), HasSubstr("s  "));
  EXPECT_THAT(t.ok({"group", "lag", "g"}), HasSubstr("total lag: 1 record"));
  t.ok({"group", "seek", "g", "--to", "-1h"});
  EXPECT_THAT(t.ok({"group", "lag", "g"}), HasSubstr("total lag: 3 records"));
  EXPECT_EQ(t.ok({"group", "ls", "--names"}), "g\n");
  t.ok({"group", "seek", "g", "--to", "2"});
  t.ok({"group", "seek", "h", "--to-group", "g"});
  EXPECT_THAT(t.ok({"group", "lag", "h"}), HasSubstr("total lag: 1 record"));
  EXPECT_EQ(t.type({"group", "seek", "h", "--to-group", "nobody"}).code, ExitCode::kNotFound);
}

TEST(ClusterHealth, IsWatchedUntilItIsWell) {
  Terminal t(5, 3);
  t.ok({"topic", "create", "w", "-r", "3"});
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(60_s);
  t.world.after(30_s, [&] { t.world.restart(t.cluster.broker(2)); });
  const Said said = t.type({"cluster", "health", "--exit-when-healthy"}, "", 300_s);
  EXPECT_EQ(said.code, ExitCode::kOk);
  EXPECT_THAT(said.out, HasSubstr("broker away"));
  EXPECT_THAT(said.out, HasSubstr("healthy: 3 brokers"));
  const Said watched = t.type({"cluster", "health", "--watch"}, "", 20_s);
  EXPECT_EQ(watched.code, ExitCode::kInterrupted);
  EXPECT_EQ(watched.out.find("healthy"), watched.out.rfind("healthy")) << "told once";
}

}  // namespace
}  // namespace taffrail::cli::test
