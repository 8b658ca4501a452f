// Goal: a scenario file means what it says, or is refused with its line; and a failing scenario is
// cut down to what it needs. Method: files as people save them, and a judge that knows the cause.
#include "sim/kafka/scenario.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <fstream>
#include <iterator>

#include "sim/kafka/run/settings.h"
#include "sim/support/shrink_scenario.h"
#include "support/tree_paths.h"

namespace taffrail::sim {
namespace {

using testing::HasSubstr;

constexpr const char* kFile =
    "taffrail scenario, format 1\nseed 7\nbrokers 3\nclients 2\n"
    "fault 1 kill nodes=2 at=3s for=1s\nfault 2 heal at=10s\n";

std::string with(std::string_view old_line, std::string_view new_line) {
  std::string text = kFile;
  return text.replace(text.find(old_line), old_line.size(), new_line);
}

TEST(ScenarioFile, MayHaveAHundredBrokers) {
  std::ifstream in(tests::source_dir() + "/sim/kafka/scenarios/hundred_brokers.scenario");
  const std::string text{std::istreambuf_iterator<char>(in), {}};
  std::vector<std::string> warnings;
  EXPECT_EQ(Scenario::parse(text, &warnings).value().brokers, 100u);
  EXPECT_EQ(warnings, std::vector<std::string>());
  EXPECT_FALSE(Scenario::parse(text + "run liveness\n").has_value());
}

TEST(ScenarioFile, ADrawnScenarioPrintsAndParsesBack) {
  size_t few = 0;
  for (uint64_t seed = 0; seed < 2'000; ++seed) {
    const Scenario drawn = Scenario::with_group(seed);
    const auto read = Scenario::parse(drawn.print());
    ASSERT_TRUE(read.has_value()) << seed << ": " << read.error().text();
    EXPECT_EQ(read->print(), drawn.print());
    few += drawn.replicas < 3 ? 1 : 0;
  }
  EXPECT_GT(few, 40u) << "topics of one replica, or two";
}

TEST(ScenarioFile, EditorsMaySaveItTheirWay) {
  const std::string plain = Scenario::parse(kFile)->print();
  std::string dos = "\xef\xbb\xbf";
  for (const char c : std::string_view(kFile))
    dos += c == '\n' ? std::string(" \r\n") : std::string(1, c);
  const auto read = Scenario::parse(dos);
  ASSERT_TRUE(read.has_value()) << read.error().text();
  EXPECT_EQ(read->print(), plain);
  const auto wide = Scenario::parse(std::string_view("\xff\xfet\0a\0", 6));
  ASSERT_FALSE(wide.has_value());
  EXPECT_THAT(wide.error().message, HasSubstr("UTF-8"));
}

TEST(ScenarioFile, AnImpossibleScenarioIsRefusedWithItsLine) {
  const std::pair<std::string, const char*> kWrong[] = {
      {"", "empty"},
      {"# nothing\n", "empty"},
      {with("format 1", "format 3"), "line 1, "},
      {with("seed 7", "seed"), "line 2, \"seed\": a number is missing"},
      {with("seed 7", "sead 7"), "line 2, \"sead 7\": there is no such line"},
      {with("kill", "sneeze"), "line 5: there is no fault \"sneeze\""},
      {with("seed 7", "set disk.snyc 4"), "no such setting; did you mean disk.sync?"},
      {with("seed 7", "set disk.sync 4s"), "disk.sync takes a value from 1us to 500ms"},
      {with("seed 7", "set shards.n1 0"), "shards.n1 takes a value from 1 to 8"},
      {with("seed 7", "set group.protocol new"), "takes one of: classic, consumer, mixed"},
      {with("seed 7", "expect repairs"), "line 2, \"expect repairs\": an expectation is written"},
      {with("1\nseed 7", "2\ndrawn_world 1"), "format 2 draws no settings"},
  };
  for (const auto& [text, why] : kWrong) {
    const auto read = Scenario::parse(text);
    ASSERT_FALSE(read.has_value()) << text;
    EXPECT_THAT(read.error().message, HasSubstr(why));
  }
}

TEST(ScenarioFile, DoubtfulLinesThatAReleaseAcceptedRunWithAWarning) {
  const std::tuple<std::string, const char*, const char*> kDoubtful[] = {
      {with("seed 7", "run forever"), "line 2, \"run forever\": a run is", "run survivable\n"},
      {with("brokers 3", "brokers 9"), "1 to 5 are possible; 5 is used", "brokers 5\n"},
      {with("brokers 3", "seed 8"), "line 3, \"seed 8\": seed is there twice", "seed 8\n"},
      {with("nodes=2", "nodes=7"), "there is no machine 7: there are 3 brokers, and", "nodes=7"},
      {with("nodes=2", "nodes=4"), "machine 4 is a client's, and kill is for brokers", "nodes=4"},
      {with("fault 2 heal", "fault 1 heal"), "another fault has that number", "fault 1 heal"},
      {with("seed 7", "set txn.partitions 2"), "txn.partitions has no effect", "seed 0\n"},
  };
  for (const auto& [text, warning, used] : kDoubtful) {
    std::vector<std::string> warnings;
    const auto read = Scenario::parse(text, &warnings);
    ASSERT_TRUE(read.has_value()) << read.error().text();
    EXPECT_THAT(warnings, testing::ElementsAre(HasSubstr(warning)));
    EXPECT_THAT(read->print(), HasSubstr(used));
  }
}

TEST(ScenarioFile, WhereNothingHealsEverythingDoesInTheEnd) {
  const auto read =
      Scenario::parse("taffrail scenario, format 1\nlength_ms 5000\nfault 7 kill nodes=2 at=3s\n");
  ASSERT_TRUE(read.has_value()) << read.error().text();
  ASSERT_EQ(read->faults.size(), 2u);
  EXPECT_EQ(read->faults.back().text(), "fault 8 heal at=5s");
}

TEST(ScenarioFile, Format1DrawsTheSettingsThatItDoesNotState) {
  const Scenario old = Scenario::parse(with("clients 2", "set disk.sync 4ms")).value();
  EXPECT_THAT(old.print(), HasSubstr("set disk.sync 4ms\n"));
  EXPECT_GT(RunSettings(old).changed().size(), 30u);
  const Scenario plain = Scenario::parse(with("1\nseed 7", "2\nset disk.sync 4ms")).value();
  EXPECT_EQ(RunSettings(plain).changed(), (SettingValues{{"disk.sync", (4_ms).ns}}));
  EXPECT_EQ(RunSettings(plain).knobs().disk.sync.base, 4_ms);
}

TEST(ScenarioFile, APrintedFileGivesTheSameRunAsItsSeed) {
  for (uint64_t seed = 0; seed < 4; ++seed) {
    const Scenario drawn = Scenario::from_seed(seed);
    EXPECT_EQ(run_scenario(Scenario::parse(drawn.print()).value()).hash, run_scenario(drawn).hash);
  }
}

RunReport run_short(const std::string& lines) {
  return run_scenario(
      Scenario::parse("taffrail scenario, format 2\nlength_ms 3000\noperations 20\n" + lines)
          .value());
}

TEST(ScenarioFile, TheFaultsAtTheEndOfARunHappenOnlyIfStated) {
  EXPECT_EQ(run_short("").recoveries, 0u);
  EXPECT_EQ(run_short("set end.power_cut 1\n").recoveries, 3u);
  EXPECT_GT(run_short("set end.lost_majority 2\n").reached.at("operator's word"), 0u);
}

TEST(ScenarioFile, MayBeShorterThanTheStartOfTheCluster) {
  const auto scenario = Scenario::parse("taffrail scenario, format 2\nlength_ms 100\n");
  EXPECT_EQ(line_of(run_scenario(scenario.value()).violation), "");
}

TEST(ScenarioFile, ARunThatMissesAnExpectationFails) {
  EXPECT_EQ(line_of(run_short("set end.power_cut 1\nexpect recoveries>2\n").violation), "");
  EXPECT_THAT(line_of(run_short("set end.power_cut 1\nexpect recoveries>3\n").violation),
              HasSubstr("expects recoveries>3, and the run counted 3"));
}

TEST(ScenarioFile, AReseedChangesTheRunOnlyFromItsTimeOn) {
  const RunReport plain = run_short("");
  const RunReport reseeded = run_short("fault 1 reseed at=1s salt=0\n");
  EXPECT_NE(reseeded.hash, plain.hash);
  EXPECT_NE(reseeded.events, run_short("fault 1 reseed at=1s salt=1\n").events);
  size_t same = 0;
  for (; plain.checkpoints.at(same).at_ns < (1_s).ns; ++same)
    EXPECT_EQ(reseeded.checkpoints.at(same).hash, plain.checkpoints[same].hash);
  EXPECT_GT(same, 3u);
}

TEST(Shrink, CutsSizesAndReturnsSettingsToTheirDefaults) {
  Scenario scenario = Scenario::parse(
                          "taffrail scenario, format 1\nbrokers 5\nset disk.sync 4ms\n"
                          "fault 1 kill nodes=5 at=6s for=1s\n")
                          .value();
  const auto fails = [](const Scenario& s) -> Result<bool> {
    return s.has(FaultKind::kKill) && RunSettings(s).time("disk.sync") == 4_ms;
  };
  ASSERT_TRUE(shrink_scenario(scenario, fails).has_value());
  EXPECT_EQ(RunSettings(scenario).changed(), (SettingValues{{"disk.sync", (4_ms).ns}}));
  EXPECT_EQ(scenario.brokers, 3u);
  EXPECT_EQ(scenario.faults.front().nodes, std::vector{2u});
  EXPECT_EQ(scenario.clients, 1u);
  EXPECT_LE(scenario.operations, 100u);
  EXPECT_LE(scenario.length, 6_s);
  EXPECT_EQ(scenario.faults.back().at, Instant{} + scenario.length);
}

TEST(ScenarioFile, OneBrokerAloneIsACluster) {
  Scenario scenario;
  scenario.seed = 3;
  scenario.brokers = 1;
  scenario.faults = *parse_faults("fault 1 power_cut nodes=1 at=4s for=500ms\nfault 2 heal at=10s");
  const RunReport report = run_scenario(scenario);
  EXPECT_EQ(line_of(report.violation), "");
  EXPECT_GT(report.acked, 100u);
}

// It fails while a kill of broker 2 meets a slow disk, if somebody administers the cluster.
TEST(Shrink, LeavesTheFaultsThatMatterAndWhatHeals) {
  Scenario scenario;
  scenario.settings = scenario.raw_clients = true;
  scenario.members = 3;
  for (uint32_t id = 1; id <= 45; ++id)
    scenario.faults.push_back({.id = id, .kind = FaultKind::kPause, .nodes = {0}});
  scenario.faults[17].kind = FaultKind::kKill;
  scenario.faults[40].kind = FaultKind::kDiskSlow;
  scenario.faults.push_back({.id = 46, .kind = FaultKind::kHeal});
  const auto has = [](const Scenario& s, FaultKind kind) {
    return std::ranges::count(s.faults, kind, &Fault::kind) > 0;
  };
  size_t runs = 0;
  const auto fails = [&](const Scenario& s) -> Result<bool> {
    ++runs;
    EXPECT_TRUE(has(s, FaultKind::kHeal)) << "without it every run fails";
    return has(s, FaultKind::kKill) && has(s, FaultKind::kDiskSlow) && s.settings;
  };
  ASSERT_TRUE(shrink_scenario(scenario, fails).has_value());
  ASSERT_EQ(scenario.faults.size(), 3u) << scenario.print();
  EXPECT_EQ(scenario.faults[0].id, 18u);
  EXPECT_EQ(scenario.faults[1].id, 41u);
  EXPECT_TRUE(scenario.settings);
  EXPECT_FALSE(scenario.raw_clients);
  EXPECT_EQ(scenario.members, 0u);
  EXPECT_LT(runs, 60u);
}

TEST(Shrink, ProgressSurvivesAnError) {
  Scenario scenario;
  for (uint32_t id = 1; id <= 8; ++id) scenario.faults.push_back({.id = id, .nodes = {0}});
  size_t runs = 0;
  const auto fails = [&](const Scenario&) -> Result<bool> {
    if (++runs == 2) return fail(Errc::kCancelled);
    return true;
  };
  EXPECT_EQ(shrink_scenario(scenario, fails).error().code, Errc::kCancelled);
  EXPECT_EQ(scenario.faults.size(), 4u);
}

}  // namespace
}  // namespace taffrail::sim
