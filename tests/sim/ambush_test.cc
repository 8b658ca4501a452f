// Goal: every plan of an ambush gets to its last step, and the cluster survives it; so it does
// garbled batches. Method: written scenarios in the default world, and their time lines.
#include <gmock/gmock.h>

#include "sim/explore/shrink.h"

namespace taffrail::sim {
namespace {

RunReport run_lines(std::string_view lines) {
  const std::string text = fmt::format(
      "taffrail scenario, format 1\ndrawn_world 0\npartitions 1\nlength_ms 8000\n"
      "within_promise 1\n{}\nfault 9 heal at=8s\n",
      lines);
  RunReport report = run_scenario(Scenario::parse(text).value(), {.time_line = true});
  EXPECT_EQ(line_of(report.violation), "") << lines;
  return report;
}

TEST(Ambushes, PrintAsTheyWereWritten) {
  const std::string line = "fault 1 ambush at=3s amount=-2 plan=relay";
  EXPECT_EQ(parse_faults(line).value().at(0).text(), line);
  EXPECT_FALSE(parse_faults("fault 1 ambush at=3s plan=none").has_value());
  EXPECT_FALSE(parse_faults("fault 1 harm at=3s plan=relay").has_value());
}

TEST(Ambushes, GetToTheirLastSteps) {
  constexpr std::string_view kPlans[][3] = {
      {"brokers 3", "plan=lone_ack", "the entry is lost"},
      {"brokers 3", "plan=unclean_start", "the victim's metadata is whole"},
      {"brokers 5", "plan=departing_leader", "the victim's claim has fallen"},
      {"brokers 5\nsettings 1\noperations 10", "plan=relay amount=-2",
       "the source loses the entry"},
      {"replicas 2\noperations 400", "plan=furthest_learner", "the entry is lost"},
      {"brokers 4", "plan=missed_move", "a leader is elected"},
      {"replicas 2\nsettings 1\ndeletes_records 1", "plan=lost_snapshot",
       "the snapshot is damaged"},
      {"replicas 1\noperations 1", "plan=lost_arrival", "the leader has stepped down"},
      {"replicas 1\noperations 1", "plan=single_damaged", "the entry is lost"},
      {"replicas 1\noperations 1", "plan=single_replaced", "the entry is lost"},
      {"seeds 1", "plan=lost_shard amount=-2", "the founder is damaged"},
      {"brokers 4", "plan=lost_deletion", "the store is open"}};
  for (const auto& [shape, plan, last_step] : kPlans) {
    const RunReport report = run_lines(fmt::format("{}\nfault 1 ambush at=2s {}", shape, plan));
    EXPECT_TRUE(report.time_line.contains(fmt::format("ambush: {}", last_step))) << plan;
  }
}

TEST(Garble, AFollowerStoresNoDamagedBatch) {
  uint64_t garbled = 0;
  // Only plain records are garbled, and some seeds compress them all.
  for (int seed = 1; seed <= 6; ++seed) {
    RunReport report = run_lines(fmt::format(
        "seed {}\nfault 1 garble nodes=1 at=2s for=2s\nfault 2 garble nodes=2 at=4s for=2s", seed));
    garbled += report.faults["garble"];
  }
  EXPECT_GT(garbled, 0u);
}

}  // namespace
}  // namespace taffrail::sim
