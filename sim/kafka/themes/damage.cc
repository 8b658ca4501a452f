// Themes in which disks are damaged, replaced or copied.
#include <algorithm>

#include "sim/kafka/themes/script.h"

namespace taffrail::sim::themes {
namespace {

void harm_repeatedly(Script& play, int times) {
  play.s.settings = true;  // Group 0 has entries to acknowledge then.
  for (int i = 0; i < times; ++i) {
    play.add_harm();
    play.wait(play.ms(800, 2'000));
  }
}

// The time is what the plan takes in most worlds.
void ambush(Script& play, Plan plan, int64_t partition, Duration time) {
  Fault& fault = play.add(KafkaFault::kAmbush);
  set_plan(fault, plan);
  fault.amount = partition;
  play.wait(time);
}

void harm_a_vote(Script& play, In in) {
  const Aim::Then then = play.one_of({Aim::Then::kNothing, Aim::Then::kLeaderDies});
  set_aim(play.add_harm(), {After::kVote, in, How::kFlip, then});
  play.wait(play.ms(1'500, 2'500));
}

}  // namespace

void damage_theme(Script& play) {
  if (play.is_first_variant()) {
    harm_repeatedly(play, 2);
    set_aim(play.s.faults.front(), {After::kAck, In::kEnd, How::kZero});
    for (int i = 0; i < 2; ++i) harm_a_vote(play, In::kVote);
    Fault& last = play.add_harm();
    set_aim(last, {After::kAck, In::kEnd, How::kRevert, aim_of(last).then});
    return play.wait(4500_ms);
  }
  if (play.variant(4) == 1)
    ambush(play, Plan::kLoneAck, 0, 4_s);
  else
    ambush(play, Plan::kUncleanStart, 0, 14_s);
  harm_repeatedly(play, 2);
  if (!play.one_in(4)) return harm_a_vote(play, In::kVotes);
  Fault& last = play.add_harm();
  set_aim(last, In::kAnywhere);
  set_aim(last, How::kZero);
  play.wait(2_s);
}

void group_sizes_theme(Script& play) {
  Scenario& s = play.s;
  s.partitions = 1;
  if (play.variant(3) == 0) {
    // Group 0 votes without waiting for anything else, so that held links act on it alone.
    s.brokers = s.replicas = 5;
    s.settings = true;
    s.operations = 10;  // Little else pushes its entries out of the write-ahead log.
    s.metadata_snapshot = 0;
    return ambush(play, Plan::kRelay, kOfMetadata, 8_s);
  }
  s.replicas = play.variant(3) == 1 ? 2u : play.one_of({1u, 4u, 5u, 5u});
  s.brokers = std::max(3u, s.replicas);
  s.deletes_records = s.replicas <= 2;  // A snapshot is needed once the log's start has moved.
  if (s.replicas == 2) ambush(play, Plan::kLostSnapshot, 0, 5_s);
  harm_repeatedly(play, s.replicas == 2 ? 2 : 4);
  if (s.replicas == 1) {
    // The only replica survives nothing else.
    for (Fault& harm : s.faults) set_aim(harm, {After::kNothing, In::kJournal, aim_of(harm).how});
    return;
  }
  if (!s.deletes_records) return;
  Fault& last = play.add_harm();
  last.amount = 0;
  set_aim(last, In::kSnapshot);
  set_aim(last, After::kNothing);
  play.wait(1500_ms);
}

void growth_theme(Script& play) {
  Scenario& s = play.s;
  s.partitions = 1;
  const uint64_t variant = play.variant(7);
  if (variant == 1 || variant == 4 || variant == 6) {
    s.replicas = 1;
    s.operations = 1;  // The first entry stays in the write-ahead log.
    const Plan plan = variant == 1   ? Plan::kLostArrival
                      : variant == 4 ? Plan::kSingleDamaged
                                     : Plan::kSingleReplaced;
    return ambush(play, plan, 0, 6_s);
  }
  if (variant == 2 || variant == 5) {
    s.replicas = 2;
    s.operations = 300;  // Records have to arrive while the leader's disk is stuck.
    return ambush(play, Plan::kFurthestLearner, 0, 3_s);
  }
  s.seeds = 1;
  s.replicas = 1;
  play.wait(kLoneSeedWaits);
  s.operations = 40;  // The first entries stay in the write-ahead log.
  if (!play.one_in(4)) s.metadata_snapshot = 0;
  if (play.one_in(2)) {
    Fault& harm = play.add_harm();
    harm.amount = 0;
    set_aim(harm, After::kMembership);
  }
  play.add(KafkaFault::kMove, play.brokers(3), {});
  for (int i = 0; i < 4; ++i) {
    play.wait(play.ms(800, 1'500));
    Fault& harm = play.add_harm();
    if (i == 3) continue;
    set_aim(harm, After::kNothing);
    set_aim(harm, In::kEarly);
    // The first broker has founded the cluster, and any may have founded the topic.
    harm.amount = i == 0 ? kOfMetadata : 0;
    if (i == 0) harm.nodes = {0};
  }
  play.wait(2_s);
  ambush(play, Plan::kLostShard, kOfMetadata, 3_s);
}

void replacement_theme(Script& play) {
  Scenario& s = play.s;
  s.partitions = 1;
  if (play.variant(4) == 2) {
    s.brokers = 5;
    return ambush(play, Plan::kDepartingLeader, 0, 4_s);
  }
  if (play.variant(4) == 0) {
    for (const uint32_t broker : play.brokers(2)) {
      play.add(KafkaFault::kHarm, {broker}, play.ms(1, 500));
      set_aim(s.faults.back(), In::kDisk);
      play.wait(2500_ms);
    }
    return harm_repeatedly(play, 3);
  }
  s.brokers = 4;
  if (play.variant(4) == 3) return ambush(play, Plan::kMissedMove, 0, 12_s);
  ambush(play, Plan::kLostDeletion, 0, 3_s);
  std::vector<uint32_t> target = play.brokers(3);
  for (int i = 0; i < 2; ++i) {
    Fault& harm = play.add_harm();
    harm.amount = 0;
    const bool misses_the_move = play.one_in(2);
    set_aim(harm, misses_the_move ? After::kNothing : After::kMembership);
    if (misses_the_move) harm.duration = play.ms(1'500, 2'500);
    play.wait(100_ms);
    play.add(KafkaFault::kMove, target, {});
    for (uint32_t& broker : target) broker = (broker + 1) % s.brokers;
    play.wait(3500_ms);
  }
}

void maintenance_theme(Script& play) {
  Scenario& s = play.s;
  s.partitions = 4;
  if (play.is_first_variant()) {
    for (const uint32_t broker : play.brokers(3)) {
      play.add(KafkaFault::kStop, {broker}, play.ms(1, 500));
      play.wait(2_s);
    }
    if (play.variant(4) == 2) s.leader_return = 1;
    return;
  }
  // Shards share data files by hard links, and give up each other's ranges in a copy.
  s.other_shards = true;
  s.operations = 400;
  play.wait(1_s);
  if (play.variant(4) == 1) play.add(KafkaFault::kOutsize);
  for (int round = 0; round < 6; ++round) {
    for (uint32_t i = 0; i < s.brokers; ++i) play.add(KafkaFault::kRestore, {i}, play.ms(1, 50));
    play.wait(play.ms(2'000, 3'000));  // Holes are punched meanwhile.
  }
}

}  // namespace taffrail::sim::themes
