// Themes in which a broker is tempted to delete, or to acknowledge, the wrong records.
#include "sim/kafka/themes/script.h"

namespace taffrail::sim::themes {
namespace {

constexpr int64_t kMonthMs = int64_t{30} * 86'400'000;

// A new leader dates the records that have no timestamps. The entry that opened the first term has
// expired by then, so nothing in the log shows that the date is wrong.
void fail_over_to_a_slow_clock(Script& play) {
  play.s.fleeting = play.ms(500, 800);
  play.wait(1500_ms);
  play.add(KafkaFault::kRetain).amount = 60'000;
  play.wait(1500_ms);
  const std::vector<uint32_t> brokers = play.brokers(3);
  play.add(FaultKind::kClockJump, {brokers[0]}, {}, -kMonthMs);
  for (const uint32_t away : {brokers[1], brokers[2]}) {
    const Duration absence = play.ms(1'300, 2'000);
    play.add(FaultKind::kKill, {away}, absence);
    play.wait(absence + 1_s);
  }
  play.add(FaultKind::kClockJump, {brokers[0]}, {}, kMonthMs);
  play.wait(2_s);
}

// Only two clocks answer the broker that starts, and one of them is its own. What it stamps must
// not look old once the third is back.
void start_with_a_slow_clock(Script& play) {
  play.s.fleeting = play.ms(3'000, 4'000);
  const std::vector<uint32_t> brokers = play.brokers(2);
  const Duration absence = play.s.fleeting + 2_s;
  play.add(FaultKind::kKill, {brokers[1]}, absence);
  play.wait(play.ms(1, 500));
  play.add(FaultKind::kKill, {brokers[0]}, play.ms(100, 500));
  play.wait(10_ms);
  play.add(FaultKind::kClockJump, {brokers[0]}, {}, -kMonthMs);
  play.wait(absence);
  play.add(FaultKind::kClockJump, {brokers[0]}, {}, kMonthMs);
  play.wait(2_s);
}

// The disk has space for a snapshot, but not for the chunk that is due.
void retain_on_a_full_disk(Script& play) {
  constexpr int64_t kChunkBytes = 32'768;
  Scenario& s = play.s;
  s.partitions = 1;
  s.operations = 400;
  s.stated["storage.flush_bytes"] = s.stated["storage.segment_bytes"] = kChunkBytes;
  s.stated["storage.wal_segment_bytes"] = 1 << 20;
  s.stated["storage.scale_down"] = 1;
  s.stated["topic.retention_bytes"] = kChunkBytes * 5 / 4;
  play.wait(play.ms(1'000, 2'000));
  play.add(FaultKind::kDiskFull, {play.broker()}, 6_s, kChunkBytes - 1);
  play.wait(6_s);
}

// Not a block is free, and more records arrive than the write-ahead log has space for. With a long
// retention, the leader's log start does not reach the end of the full replica.
void follow_on_a_full_disk(Script& play) {
  Scenario& s = play.s;
  s.partitions = 1;
  s.operations = 600;
  s.stated["raft.election_timeout"] = (300_ms).ns;
  s.stated["storage.wal_segment_bytes"] = 1 << 20;
  s.stated["storage.scale_down"] = play.one_of({128, 512});
  s.stated["topic.retention_bytes"] = play.one_of({20'000, 60'000, 150'000});
  play.wait(play.ms(1'000, 4'000));
  play.add(FaultKind::kDiskFull, {play.broker()}, 14_s, 0);
  play.wait(14_s);
}

}  // namespace

// The leaders of the partitions miss the change, or all brokers start with older metadata.
void retention_theme(Script& play) {
  if (play.variant(4) == 3) return retain_on_a_full_disk(play);
  if (play.variant(8) == 1) return follow_on_a_full_disk(play);
  Scenario& s = play.s;
  s.fleeting = play.ms(800, 1'500);
  s.replicas = play.one_of({3u, 3u, 1u});
  // A start takes its first metadata from the last snapshot.
  s.metadata_snapshot = play.one_of({0u, 2u, 2u, 3u});
  play.wait(s.fleeting);  // Some records expire, as they should.
  for (int round = 0; round < 2; ++round) {
    const bool compacted = play.one_in(3);
    play.add(compacted ? KafkaFault::kCompact : KafkaFault::kRetain).amount =
        compacted ? 0 : s.fleeting.ms();
    play.wait(play.ms(400, 800));
    const bool cut = play.one_in(2);
    const Duration watched = s.fleeting + (compacted ? 2_s : 1_s);
    if (cut) play.add(KafkaFault::kCutController, watched + 500_ms);
    play.wait(50_ms);
    if (!compacted && play.one_in(3))
      play.add(KafkaFault::kCompact);
    else
      play.add(KafkaFault::kRetain).amount = play.one_of({-1, 60'000});
    play.wait(watched);
    if (!cut) play.restart_all();
    play.wait(cut ? 700_ms : 2_s);
  }
}

void recreation_theme(Script& play) {
  play.s.recreation = true;
  if (play.variant(4) == 1) play.add(KafkaFault::kOrphan);
  play.wait(1_s);
  for (int round = 0; round < 3; ++round) {
    const uint32_t through = play.broker();
    Duration timeout;
    switch (play.draws.draw(5, "what goes wrong")) {
      case 0:
        // The request times out after the broker has given up on its leader.
        timeout = 1700_ms;
        play.add(KafkaFault::kLoseAnswers, {through}, 2_s);
        break;
      case 1:
        play.add(KafkaFault::kLoseAnswers, {through}, play.ms(500, 1'500));
        break;
      case 2:
        play.add(KafkaFault::kPauseLeader, play.ms(1'000, 2'000)).amount = kOfCoordinator;
        break;
      case 3:
        play.add(KafkaFault::kCutController, play.ms(1'500, 2'200));
        break;
      default:
        play.add(KafkaFault::kDepose, play.ms(500, 1'500)).amount = kOfCoordinator;
    }
    play.wait(play.ms(1, 20));
    play.add(KafkaFault::kRecreate, {through}, timeout);
    play.wait(play.ms(2'200, 3'000));
  }
  if (play.is_first_variant()) play.add(KafkaFault::kWiden).amount = 5;
  play.wait(300_ms);
  play.restart_all();
  play.wait(1500_ms);
}

void clocks_theme(Script& play) {
  Scenario& s = play.s;
  if (play.variant(3) == 1) return fail_over_to_a_slow_clock(play);
  if (play.variant(6) == 2) return start_with_a_slow_clock(play);
  s.fleeting = 60_s;
  s.recreation = s.idle_ids = true;
  if (play.one_in(2)) play.add(KafkaFault::kCompact);
  play.wait(500_ms);
  for (const uint32_t broker : play.brokers(3)) {
    const int64_t by = play.one_in(3) ? -kMonthMs : kMonthMs;
    play.add(FaultKind::kClockJump, {broker}, {}, by);
    if (play.one_in(4)) play.add(FaultKind::kKill, {broker}, play.ms(1, 100));
    play.wait(play.ms(1'200, 2'200));
    play.add(FaultKind::kClockJump, {broker}, {}, -by);
    // What the wrong clock has told the others is out of date before the next one is wrong.
    play.wait(1_s);
  }
}

void batches_theme(Script& play) {
  play.s.odd_batches = true;
  for (int round = 0; round < 4; ++round) {
    const uint32_t receiver = play.broker();
    if (round % 2 == 0) play.add(KafkaFault::kGarble, {receiver}, play.ms(500, 2'000));
    const int64_t partition = play.partition();
    play.add(KafkaFault::kDepose, play.ms(800, 1'200)).amount = partition;
    play.wait(play.ms(1'500, 2'000));
  }
}

}  // namespace taffrail::sim::themes
