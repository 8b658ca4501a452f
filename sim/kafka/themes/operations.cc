// Themes in which operators start and stop nodes, and replicas catch up.
#include "sim/kafka/themes/script.h"

namespace taffrail::sim::themes {
namespace {

void start_a_copy(Script& play) {
  play.add(KafkaFault::kCopy, {play.broker()}, 2_s);
  play.wait(3_s);
}

void start_without_first_directories(Script& play) {
  Scenario& s = play.s;
  s.brokers = s.replicas = play.one_of({1u, 3u, 3u});
  s.directories = 2;
  play.wait(s.brokers == 1 ? kLoneSeedWaits + 2_s : 3_s);
  play.add(KafkaFault::kUnmount, play.ms(2'500, 4'000));
  play.wait(8_s);
  if (s.brokers > 1) start_a_copy(play);
  play.add(KafkaFault::kReaddress, {0}, play.ms(1, 500), 1);
  play.wait(3_s);
}

void replace_disk_of_lone_seed(Script& play) {
  play.s.seeds = 1;
  play.wait(kLoneSeedWaits + 1_s);
  play.add(KafkaFault::kHarm, {0}, play.ms(1, 2'000), kOfMetadata);
  set_aim(play.s.faults.back(), In::kDisk);
  play.wait(8_s);
  start_a_copy(play);
}

// One trouble after another. Only the last one stops the cluster. The operator has to be told.
void inspect_troubles(Script& play) {
  play.s.operations = 760;
  const std::vector<uint32_t> brokers = play.brokers(3);
  play.wait(1500_ms);
  play.add(FaultKind::kStuckSync, {brokers[0]}, 1800_ms);
  for (int i = 0; i < 3; ++i) {
    play.wait(play.ms(150, 300));
    play.add(KafkaFault::kInspect, {brokers[1]}, {});
  }
  play.wait(3_s);
  play.add(KafkaFault::kConfuse, {brokers[1]}, {});
  play.wait(play.ms(1, 300));
  play.add(KafkaFault::kInspect, {brokers[2]}, {});
  play.wait(2500_ms);
  play.add(FaultKind::kKill, {brokers[1]}, play.ms(1, 300));
  play.add(KafkaFault::kForeign, {brokers[2]}, 3_s);
  play.wait(play.ms(1'000, 1'500));
  play.add(KafkaFault::kInspect, {brokers[0]}, {});
  play.wait(2500_ms);
  // The operator sits at the first machine behind the brokers.
  play.add(FaultKind::kOneWay, {play.s.brokers, brokers[0]}, 16_s);
  play.wait(play.ms(100, 500));
  play.add(KafkaFault::kInspect, {brokers[1]}, {});
  play.wait(16_s);
  // One link fails, in one direction or in both.
  play.add(FaultKind::kOneWay, {brokers[0], brokers[1]}, 12_s);
  if (play.one_in(2)) play.add(FaultKind::kOneWay, {brokers[1], brokers[0]}, 12_s);
  play.wait(5_s);
  for (const uint32_t broker : brokers) play.add(KafkaFault::kInspect, {broker}, {});
  play.wait(10_s);
  // Clients still reach the isolated broker, so the operator may ask that one first.
  play.add(FaultKind::kIsolate, {brokers[2]}, 12_s, 1);
  play.wait(5_s);
  for (const uint32_t broker : brokers) play.add(KafkaFault::kInspect, {broker}, {});
  play.wait(10_s);
  for (const uint32_t broker : {brokers[0], brokers[1]}) play.add(FaultKind::kKill, {broker}, 9_s);
  play.wait(5_s);
  play.add(KafkaFault::kInspect, {brokers[2]}, {});
  play.wait(4_s);
  // Health must also name the topics that one failure would stop.
  if (play.one_in(3)) play.s.replicas = 2;
}

// Moves to a broker that is away cannot end, and there are more of them than a decommission makes
// at a time.
void decommission_beside_stuck_moves(Script& play) {
  Scenario& s = play.s;
  s.brokers = 4;
  s.replicas = 1;
  s.partitions = 20;
  s.operations = 30;
  const std::vector<uint32_t> brokers = play.brokers(4);
  play.wait(1500_ms);
  play.add(FaultKind::kKill, {brokers[0]}, {});
  play.wait(1500_ms);
  for (int64_t p = 0; p < 14; ++p) {
    // A move to the brokers that have the partition would end at once.
    play.add(KafkaFault::kMove, {brokers[0]}, {}, p);
    play.wait(play.ms(1, 50));
  }
  play.wait(2_s);
  play.add(KafkaFault::kRetire, {play.one_of({brokers[1], brokers[2], brokers[3]})}, {}, 2);
  play.wait(7_s);
}

// An earlier release has stored a retention. One broker is upgraded, and then all, with files that
// keep less, more, and all records.
void upgrade_and_edit_files(Script& play) {
  play.s.operations = 40;
  const Duration stored = play.ms(2'000, 2'500);
  play.wait(1_s);
  play.add(KafkaFault::kStoreRetention).amount = stored.ms();
  play.wait(1_s);
  play.add(KafkaFault::kUpgradeOne, {play.broker()}, {});
  play.wait(stored + 3_s);
  play.add(KafkaFault::kFileRetention).amount = play.ms(100, 500).ms();
  play.wait(play.ms(5'000, 6'000));
  play.add(KafkaFault::kFileRetention).amount = 60'000;
  play.wait(stored + 3_s);
  play.add(KafkaFault::kFileCompact);
  play.wait(play.ms(500, 2'000));
  play.add(KafkaFault::kAppendCompact);
  play.wait(4_s);
}

void return_over_small_links(Script& play) {
  Scenario& s = play.s;
  s.small_links = true;
  s.metadata_snapshot = 20;
  s.operations = 20;
  const uint32_t away = play.broker();
  const Duration absence = play.ms(2'000, 3'000);
  play.add(play.one_of({FaultKind::kKill, KafkaFault::kStop}), {away}, absence);
  play.wait(500_ms);
  play.add(KafkaFault::kSwell).amount = play.one_of({160, 400});
  play.wait(absence - 600_ms);
  const int64_t factor = play.one_of({2, 20, 100});
  for (uint32_t other = 0; other < s.brokers; ++other)
    if (other != away) play.add(FaultKind::kLinkSlow, {away, other}, 3_s, factor);
  if (play.one_in(2)) play.add(FaultKind::kDiskSlow, {away}, 3_s, 100);
  // A new leader knows nothing yet of how far the replica has come.
  play.wait(play.ms(300, 1'000));
  if (play.one_in(2)) play.add(KafkaFault::kElect).amount = 0;
  play.wait(500_ms);
  play.add(KafkaFault::kInspect, {(away + 1) % s.brokers}, {});
  play.wait(2_s);
}

// The links have their real limits, and the backlog is several times their windows.
void return_to_a_flood(Script& play) {
  Scenario& s = play.s;
  s.link_rate = play.one_of({8'000'000u, 16'000'000u});
  s.shards = play.one_of({1u, 3u, 4u, 4u});
  s.operations = 20;
  const std::vector<uint32_t> brokers = play.brokers(2);
  play.wait(1_s);
  play.add(FaultKind::kKill, {brokers[0]}, 7_s);
  play.wait(1_s);
  play.add(KafkaFault::kFlood, {brokers[1]}, {}, 1'536);
  play.wait(9_s);
}

// The batch is longer on its way than an election timeout, and nothing else happens.
void replicate_a_big_batch(Script& play) {
  play.s.link_rate = 3'000'000;
  play.s.operations = 20;
  play.wait(2_s);
  const uint32_t leader = play.broker();
  play.add(KafkaFault::kBigBatch, {leader}, {}, play.draws.draw_between(5'500, 7'000, "KiB"));
  play.wait(7_s);
}

// The snapshot of the metadata is longer on its way than a call for it waits.
void return_over_a_very_slow_link(Script& play) {
  Scenario& s = play.s;
  s.small_links = true;
  s.link_rate = 2'000'000;
  s.metadata_snapshot = 4;
  s.partitions = 1;
  s.operations = 10;
  s.clients = 1;
  const uint32_t away = play.broker();
  play.wait(2_s);
  play.add(FaultKind::kKill, {away}, 9_s);
  play.wait(2500_ms);
  play.add(KafkaFault::kBloat).amount = 400;
  play.wait(6_s);
  for (uint32_t other = 0; other < s.brokers; ++other)
    if (other != away) play.add(FaultKind::kLinkSlow, {away, other}, 106_s, 180);
  play.wait(106_s);
}

}  // namespace

void operator_theme(Script& play) {
  constexpr void (*kVariants[])(Script&) = {
      start_without_first_directories, replace_disk_of_lone_seed, inspect_troubles,
      decommission_beside_stuck_moves, upgrade_and_edit_files};
  kVariants[play.variant(std::size(kVariants))](play);
}

void catch_up_theme(Script& play) {
  constexpr void (*kVariants[])(Script&) = {return_over_small_links, return_to_a_flood,
                                            replicate_a_big_batch, return_over_small_links,
                                            return_over_a_very_slow_link};
  kVariants[play.variant(std::size(kVariants))](play);
}

}  // namespace taffrail::sim::themes
