// Goal: an aimed fault reads and prints as it is written, strikes where it is meant to, and stays
// within the promise; every theme reaches its edge. Method: short scenarios, and their reports.
#include <gmock/gmock.h>

#include "sim/kafka/aimed/damage.h"
#include "sim/kafka/themes/sizes.h"
#include "sim/kafka/themes/themes.h"
#include "sim/support/shrink_scenario.h"
#include "sim/world/world.h"

namespace taffrail::sim {
namespace {

Scenario written(std::string_view lines) {
  return Scenario::parse(fmt::format("taffrail scenario, format 1\ndrawn_world 0\npartitions 1\n"
                                     "operations 40\nlength_ms 6000\nwithin_promise 1\n{}",
                                     lines))
      .value();
}

uint64_t harms_in(std::string_view lines) {
  RunReport report = run_scenario(written(lines));
  EXPECT_EQ(line_of(report.violation), "") << lines;
  return report.faults["harm"];
}

TEST(AimedFault, PrintsAsItWasWritten) {
  const std::string line =
      "fault 1 harm nodes=2 at=3s for=5ms amount=-2 after=vote in=journals how=zero "
      "then=leader_dies";
  EXPECT_EQ(parse_faults(line).value().at(0).text(), line);
  EXPECT_FALSE(parse_faults("fault 1 harm at=3s in=heart").has_value());
  EXPECT_FALSE(parse_faults("fault 1 kill nodes=1 at=3s in=end").has_value());
}

TEST(AimedFault, ARequestWithoutItsTopicIsWarnedOf) {
  std::vector<std::string> warnings;
  ASSERT_TRUE(
      Scenario::parse("taffrail scenario, format 1\nfault 1 retain at=3s amount=-1\n", &warnings)
          .has_value());
  EXPECT_THAT(warnings, testing::ElementsAre(testing::HasSubstr("fleeting_ms")));
}

TEST(AimedFault, ShrinksToWhatMatters) {
  Scenario scenario = written(
      "fleeting_ms 900\nrecreation 1\nfault 1 harm at=3s after=ack then=power_fails\n"
      "fault 2 retain at=3s amount=-1\n");
  const auto fails = [](const Scenario& s) -> Result<bool> {
    return s.has(KafkaFault::kHarm) && aim_of(s.faults.front()).after == Aim::After::kAck;
  };
  ASSERT_TRUE(shrink_scenario(scenario, fails).has_value());
  EXPECT_EQ(aim_of(scenario.faults.front()), Aim{.after = Aim::After::kAck});
  EXPECT_EQ(scenario.fleeting, Duration{});
  EXPECT_FALSE(scenario.recreation);
}

TEST(Harm, WaitsWhileAnotherReplicaIsHarmed) {
  const std::string second = "fault 2 harm nodes=2 at=2500ms for=1ms\n";
  EXPECT_EQ(harms_in("fault 1 harm nodes=1 at=2s for=60s\n" + second), 1u);
  EXPECT_EQ(harms_in("fault 1 harm nodes=1 at=2s for=1s\n" + second), 2u);
}

TEST(Harm, StrikesOneOfTwoAndTwoOfFiveAndNeverTheOnlyReplica) {
  const std::string three =
      "fault 1 harm at=2s for=60s\nfault 2 harm at=2100ms for=60s\nfault 3 harm at=2200ms "
      "for=60s\n";
  EXPECT_EQ(harms_in("replicas 1\n" + three), 0u);
  EXPECT_EQ(harms_in("replicas 2\n" + three), 1u);
  EXPECT_EQ(harms_in("brokers 5\nreplicas 5\n" + three), 2u);
}

TEST(Lend, ALeaderGetsItsGroupBack) {
  const uint64_t before = run_scenario(written("")).elections;
  RunReport report = run_scenario(
      written("fault 1 lend at=3s for=500ms\nfault 2 lend at=3s for=500ms amount=-2\n"));
  EXPECT_EQ(line_of(report.violation), "");
  EXPECT_EQ(report.faults["lend"], 2u);
  EXPECT_EQ(report.elections, before + 4);
}

TEST(Damage, ZeroesAPageOrPutsAFileBack) {
  World world(1);
  SimDisk& disk = world.disk(world.add_node());
  Stream& draws = world.stream(StreamKind::kTest);
  const InodeRef file = disk.image().create("file", /*directory=*/false).value();
  const auto store = [&](char letter) {
    file->write(0, as_bytes(std::string(2 * kPageBytes, letter)), draws, 0);
    disk.image().commit(disk.image().begin_sync(file), [](uint64_t) { return Landing::kRight; });
  };
  store('a');
  const DiskPast past = remember(disk);
  store('b');
  ASSERT_TRUE(damage(disk, {"file", kPageBytes + 5}, Aim::How::kZero, past, draws));
  EXPECT_EQ(file->read_durable(kPageBytes - 1, 2), std::string("b\0", 2));
  ASSERT_TRUE(damage(disk, {"file", 0}, Aim::How::kRevert, past, draws));
  EXPECT_EQ(file->read_durable(kPageBytes - 1, 2), "aa");
  EXPECT_FALSE(damage(disk, {"file", 0}, Aim::How::kRevert, past, draws));
}

TEST(Themes, EachPrintsAndParsesBackWithoutAWarning) {
  for (uint64_t seed = 0; seed < 1'200; ++seed) {
    const Scenario drawn = large_scenario(seed);
    std::vector<std::string> warnings;
    EXPECT_EQ(Scenario::parse(drawn.print(), &warnings).value().faults, drawn.faults) << seed;
    EXPECT_EQ(Scenario::parse(drawn.print()).value().print(), drawn.print());
    EXPECT_THAT(warnings, testing::IsEmpty()) << seed;
    EXPECT_EQ(Scenario::from_token(drawn.token()).value().print(), drawn.print());
  }
}

TEST(Themes, TogetherTheyLetEveryAimedFaultAndRequestAct) {
  std::map<std::string, uint64_t> acted;
  for (uint64_t seed = 0; seed < 1'200; ++seed) {
    if (!theme_of(seed)) continue;
    // Only padded records are garbled, and few runs have them.
    if (seed >= 165 && (theme_of(seed) != Theme::kBatches || acted.contains("garble"))) continue;
    RunReport report = run_scenario(large_scenario(seed));
    EXPECT_EQ(line_of(report.violation), "") << seed;
    acted.merge(report.faults);
  }
  for (const FaultSyntax& row : fault_kinds()) {
    const bool is_general = row.kind == KafkaFault::kLend || row.kind == KafkaFault::kUpgrade;
    // Secure runs draw the faults from kExpireCertificate on, and themes do not.
    if (row.kind < KafkaFault::kHarm || row.kind >= KafkaFault::kExpireCertificate || is_general)
      continue;
    EXPECT_GT(acted[std::string(row.name)], 0u) << row.name;
  }
}

}  // namespace
}  // namespace taffrail::sim
