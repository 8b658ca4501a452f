// Goal: `cluster show` gives true figures or none, and `cluster health --watch` follows a cluster
// for people and for programs. Method: commands as they are typed, against simulated clusters.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;

// The third broker reports no version, like a broker of an earlier release.
sim::ClusterOptions brokers_of_three_versions(sim::World&) {
  sim::ClusterOptions options;
  options.config.balances = false;
  options.adjust = [](uint32_t i, NodeConfig& config) {
    config.program_version = i == 0 ? "1.0.0" : i == 1 ? "1.1.0" : "";
  };
  return options;
}

TEST(ClusterShow, ReportsTheVersionLeadersAndDiskUseOfEachBroker) {
  Terminal t(1, brokers_of_three_versions);
  t.ok({"topic", "create", "t", "-p", "2", "-r", "1"});
  for (const char* partition : {"0", "1"}) t.ok({"topic", "move", "t", partition, "2"});
  t.ok({"produce", "t"}, std::string(3000, 'x') + "\n");
  ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
  const auto rows = nlohmann::json::parse(t.ok({"cluster", "show", "-o", "json"}));
  ASSERT_EQ(rows.size(), 3u);
  EXPECT_EQ(rows[0]["version"], "1.0.0");
  EXPECT_EQ(rows[1]["version"], "1.1.0");
  EXPECT_TRUE(rows[2]["version"].is_null());
  EXPECT_EQ(rows[0]["leaders"], 0);
  EXPECT_EQ(rows[1]["leaders"], 2);
  EXPECT_EQ(rows[0]["size_bytes"], 0);
  EXPECT_GT(rows[1]["size_bytes"], 3000);
  EXPECT_LT(rows[1]["disk_free_bytes"], rows[1]["disk_total_bytes"]);
  EXPECT_EQ(rows[1]["cluster_id"], t.cluster.node(0)->context().cluster_for_clients());
  const std::string table = t.ok({"cluster", "show"});
  EXPECT_THAT(table, ContainsRegex("1\\.1\\.0 +2 +[23]\\.[0-9] KiB +[0-9]+% of [0-9.]+ .iB\n"));
  EXPECT_THAT(table, ContainsRegex("unknown +0 +0 B"));
}

TEST(ClusterShow, TheFiguresOfASilentBrokerAreUnknown) {
  Terminal t(2, brokers_of_three_versions);
  t.ok({"topic", "create", "t", "-p", "1", "-r", "1"});
  t.ok({"topic", "move", "t", "0", "2"});
  ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
  t.world.block(t.cluster.client(0), t.cluster.broker(1));
  const Said said = t.type({"cluster", "show", "-o", "json"});
  EXPECT_EQ(said.code, ExitCode::kOk);
  EXPECT_THAT(said.error, HasSubstr("Broker 2 does not respond"));
  const auto rows = nlohmann::json::parse(said.out);
  for (const char* field : {"version", "size_bytes", "disk_total_bytes", "disk_free_bytes"}) {
    EXPECT_FALSE(rows.at(0).at(field).is_null()) << field;
    EXPECT_TRUE(rows.at(1).at(field).is_null()) << field;
  }
  EXPECT_THAT(t.ok({"cluster", "show"}), ContainsRegex("unknown +1 +unknown +unknown\n"));

  t.world.kill(t.cluster.broker(1));
  t.world.run_for(10_s);
  EXPECT_THAT(t.type({"cluster", "show"}).error, HasSubstr("Broker 2 is not listed"));
}

TEST(WatchedHealth, PrintsALineOfJsonForEachChangeWhileBrokersGoAndComeBack) {
  Terminal t(3, 3);
  t.ok({"topic", "create", "t", "-r", "3"});
  ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
  t.world.after(5_s, [&] { t.world.kill(t.cluster.broker(2)); });
  t.world.after(25_s, [&] {
    for (const uint32_t i : {0u, 1u}) t.world.kill(t.cluster.broker(i));
  });
  t.world.after(60_s, [&] {
    for (const uint32_t i : {0u, 1u, 2u}) t.world.restart(t.cluster.broker(i));
  });
  const Said said = t.type({"cluster", "health", "--watch", "-o", "json"}, "", 100_s);
  EXPECT_EQ(said.code, ExitCode::kInterrupted);
  std::vector<std::string> lines;
  std::istringstream all(said.out);
  for (std::string line; std::getline(all, line); lines.push_back(line)) {
    EXPECT_TRUE(nlohmann::json::parse(line, nullptr, false).is_array()) << line;
    EXPECT_TRUE(lines.empty() || line != lines.back());
  }
  ASSERT_GE(lines.size(), 4u);
  EXPECT_EQ(lines.front(), "[]");
  EXPECT_THAT(lines, testing::Contains(HasSubstr("broker away")));
  EXPECT_THAT(lines, testing::Contains(HasSubstr("check failed")));
  EXPECT_EQ(lines.back(), "[]");
}

// The watch is interrupted long before a check reaches its timeout of ten seconds.
TEST(WatchedHealth, ReportsADeadClusterWithinTwoSeconds) {
  for (const bool as_json : {false, true}) {
    Terminal t(5, 3);
    ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
    t.world.after(5_s, [&] {
      for (const uint32_t i : {0u, 1u, 2u}) t.world.kill(t.cluster.broker(i));
    });
    std::vector<std::string> words{"cluster", "health", "--watch"};
    if (as_json) words.insert(words.end(), {"-o", "json"});
    const std::string out = t.type(words, "", 7_s).out;
    ASSERT_THAT(out, HasSubstr("no broker can be reached"));
    if (!as_json) continue;
    const auto last = nlohmann::json::parse(out.substr(out.rfind("[{")));
    EXPECT_EQ(last.at(0).at("what"), "check failed");
    EXPECT_EQ(last.at(0).at("severity"), "problem");
    EXPECT_TRUE(last.at(0).at("timestamp").is_number_integer());
  }
}

TEST(HealthAsJson, MarksANoteAsSuch) {
  Terminal t(6, 3);
  ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
  t.ok({"cluster", "config", "--broker", "2", "-C", "log.retention.ms=5000"});
  t.world.run_for(1_s);
  const auto findings = nlohmann::json::parse(t.ok({"cluster", "health", "-o", "json"}));
  EXPECT_EQ(findings.at(0).at("what"), "configs differ");
  EXPECT_EQ(findings.at(0).at("severity"), "note");
}

TEST(WatchedHealth, EndsAtAMistakeInItsOptionsAndWhenNobodyReads) {
  Terminal t(4);
  const Said mistyped = t.type({"cluster", "health", "--watch", "-b", "PLAINTEXT://n1"});
  EXPECT_NE(mistyped.code, ExitCode::kInterrupted);
  EXPECT_THAT(mistyped.error, HasSubstr("HOST:PORT"));
  t.host.broken_output = Error{Errc::kClosed, "closed"};
  EXPECT_EQ(t.type({"cluster", "health", "--watch"}).code, ExitCode::kOk);
}

}  // namespace
}  // namespace taffrail::cli::test
