// Goal: drawn runs with security are reproducible, try every API, and have oracles that can fail.
// Method: scenarios are drawn and run, and the oracles are given evidence that is false on purpose.
#include <gtest/gtest.h>

#include <algorithm>

#include "api/table.h"
#include "sim/kafka/access/probes.h"
#include "sim/kafka/access/secret_watch.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

Scenario secure_scenario(uint64_t seed) {
  Scenario scenario = ordinary_scenario(seed);
  add_all_security(scenario);
  return scenario;
}

TEST(SecureRuns, EveryServedApiHasAProbe) {
  std::vector<protocol::ApiKey> probed;
  for (const AccessProbe& probe : all_access_probes())
    probed.insert(probed.end(), probe.apis.begin(), probe.apis.end());
  for (const auto& api : handlers::served_apis())
    EXPECT_GT(std::ranges::count(probed, api.key), 0) << protocol::api_of(api.key).name;
}

TEST(SecureRuns, TokensAndFilesGiveTheSameScenario) {
  for (uint64_t seed = 0; seed < 200; ++seed)
    for (const Scenario& drawn : {Scenario::from_seed(seed), secure_scenario(seed)}) {
      const Result<Scenario> again = Scenario::from_token(drawn.token());
      ASSERT_TRUE(again.has_value()) << drawn.token();
      EXPECT_EQ(again->print(), drawn.print()) << drawn.token();
      const Result<Scenario> read = Scenario::parse(drawn.print());
      ASSERT_TRUE(read.has_value()) << drawn.token();
      EXPECT_EQ(read->print(), drawn.print()) << drawn.token();
      EXPECT_EQ(drawn.replay_command().contains("# with OpenSSL 3."), has_tls(drawn));
    }
}

TEST(SecureRuns, AFileWithoutTheSettingsHasNoSecurity) {
  for (uint64_t seed = 0; seed < 200; ++seed)
    for (const int format : {1, 2}) {
      const auto read =
          Scenario::parse(fmt::format("taffrail scenario, format {}\nseed {}\n", format, seed));
      EXPECT_FALSE(read.value().print().contains("security.")) << seed;
    }
}

TEST(SecureRuns, ARunWithTlsDoesNotDependOnEarlierRuns) {
  uint64_t seed = 0;
  while (!has_access_clients(secure_scenario(seed))) ++seed;
  const RunReport first = run_scenario(secure_scenario(seed));
  EXPECT_EQ(line_of(first.violation), "");
  EXPECT_GT(first.reached.at("requests refused"), 0u);
  run_scenario(secure_scenario(seed + 1));
  EXPECT_EQ(run_scenario(Scenario::parse(secure_scenario(seed).print()).value()).hash, first.hash);
}

struct AccessOracles : testing::Test {
  World world{1};
  SimCluster cluster{world, {.brokers = 1, .config = {}}};
  AccessLog log{cluster, false};
  AccessJudge judge{world, log};
  const AccessCall call{{"User:ann", "n2"}, "Produce v9", {}};
  const Need write = needs::topic(security::Operation::kWrite, "t");
  const ReplyPart refusal{{}, {}, {protocol::ErrorCode::kTopicAuthorizationFailed}, {}};
};

TEST_F(AccessOracles, AnAnswerWithoutTheRightIsReportedWithTwoFacts) {
  judge.answered(call, {{"t", {write}}}, refusal);
  EXPECT_EQ(line_of(judge.violation()), "");
  judge.answered(call, {{"t", {write}}}, {});
  EXPECT_EQ(judge.violation().value().invariant, "I-A1");
  EXPECT_EQ(judge.violation()->facts.size(), 2u);
  EXPECT_EQ(std::ranges::count(judge.violation()->subjects, subject::topic("t")), 1);
}

TEST_F(AccessOracles, ARefusalOfTheSuperUserIsNotDue) {
  AccessCall of_root = call;
  of_root.asker.is_super_user = true;
  judge.answered(of_root, {{"t", {write}}}, refusal);
  EXPECT_EQ(judge.violation().value().invariant, "I-A2");
}

TEST_F(AccessOracles, ARefusedRecordMustBeInNoLog) {
  const std::string mark = judge.new_mark();
  judge.answered(call, {{"t", {write}, mark}}, refusal);
  AppliedLogs logs;
  logs[{}][LogIndex(1)].payload = Slice("before " + mark + " after");
  judge.check_effects(logs);
  EXPECT_EQ(judge.violation().value().invariant, "I-A2");
}

TEST_F(AccessOracles, APasswordInALogMessageIsFound) {
  SecretWatch watch(cluster, {});
  ASSERT_TRUE(cluster.await_serving(30_s));
  EXPECT_TRUE(watch.judge().empty());
  world.runtime(cluster.broker(0)).log().debug("test", "{}", Keyring::password_of("ann"));
  EXPECT_EQ(watch.look().value().invariant, "I-A4");
}

TEST_F(AccessOracles, ASecretOnADiskIsFound) {
  SecretWatch watch(cluster, {});
  ASSERT_TRUE(cluster.await_serving(30_s));
  watch.watch_for("taffrail.version");
  EXPECT_EQ(watch.judge().at(0).invariant, "I-A4");
}

TEST_F(AccessOracles, PlainTextOnAProtectedWireIsFound) {
  SecretWatch watch(cluster, {.tls = true});
  ASSERT_TRUE(cluster.await_serving(30_s));
  world.run_fiber(cluster.client(0), [&](Task& task, Runtime& runtime) {
    auto socket = runtime.net().connect(task, cluster.bootstrap().bootstrap[0], Instant::never());
    (void)socket.value()->write(task, Slice(std::string(100, 'x')));
    (void)runtime.sleep_for(task, 1_s);
  });
  EXPECT_EQ(watch.look().value().invariant, "I-A4");
}

}  // namespace
}  // namespace taffrail::sim
