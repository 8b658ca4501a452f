#include "sim/kafka/themes/promises.h"

#include <algorithm>

#include "sim/kafka/run/settings.h"
#include "sim/kafka/themes/script.h"

namespace taffrail::sim {
namespace {

using themes::Script;

// A record is at risk while it waits behind the requests that are in flight to the successor. So
// the brokers are far apart, and the writers are near and busy.
void put_records_at_risk(Script& play) {
  Scenario& s = play.s;
  s.stated["clients.acks_one"] = 1;
  s.stated["end.power_cut"] = 0;
  s.stated["raft.election_timeout"] = (1_s).ns;
  s.stated["net.latency"] = (1_ms).ns;
  s.stated["net.latency_jitter"] = 0;
  // A leader behind a congested link is cut off.
  s.stated["net.window_bytes"] = 1_MiB;
  s.stated["net.bytes_per_second"] = 1'000'000'000;
  s.stated["disk.sync"] = (200_us).ns;
  s.stated["disk.sync_jitter"] = 0;
  s.stated["topic.write_caching"] = 0;
  for (uint32_t a = 0; a < s.brokers; ++a)
    for (uint32_t b = 0; b < a; ++b) play.add(FaultKind::kLinkSlow, {a, b}, 4_s, 70);
}

void change_leaders_by_plan(Script& play) {
  Scenario& s = play.s;
  s.brokers = 4;
  s.replicas = play.one_of({1U, 1U, 3U});
  put_records_at_risk(play);
  for (int i = 0; i < 3; ++i) {
    const FaultKind kind = play.one_of({KafkaFault::kMove, KafkaFault::kMove, KafkaFault::kMove,
                                        KafkaFault::kElect, KafkaFault::kLend});
    if (kind == KafkaFault::kMove)
      play.add(kind, play.brokers(s.replicas), {});
    else
      play.add(kind, kind == KafkaFault::kLend ? play.ms(1, 300) : Duration{});
    play.wait(play.ms(900, 1'300));
  }
  if (play.one_in(2)) {
    const Duration down = play.ms(1, 300);
    play.add(KafkaFault::kStop, {play.broker()}, down);
  }
  play.wait(1_s);
}

// What a follower has not even received is lost if the leader leaves, so few entries are in flight.
void stop_beside_stalled_followers(Script& play) {
  play.s.brokers = play.s.replicas = play.one_of({3U, 5U});
  play.s.partitions = 3;
  put_records_at_risk(play);
  play.s.stated["raft.append_entries"] = 1;
  const std::vector<uint32_t> all = play.brokers(play.s.brokers);
  const uint32_t stopped = all.front();
  const Duration stall = play.ms(4'000, 25'000);
  // Just a majority stalls, so with five replicas a successor is ready.
  for (size_t i = all.size() / 2; i < all.size(); ++i)
    play.add(FaultKind::kStuckSync, {all[i]}, stall);
  play.wait(play.ms(500, 3'000));
  if (play.one_in(3)) {
    const std::ptrdiff_t kept = play.one_of({1, 2});
    play.add(KafkaFault::kMove, {all.begin(), all.begin() + kept}, {}, play.partition());
    play.wait(1_s);
  }
  play.add(KafkaFault::kStop, {stopped}, 3_s);
  play.wait(stall + 3_s);
}

void separate_controllers(Script& play) {
  play.s.brokers = 6;
  play.s.seeds = 3;
  play.s.stated["controllers"] = 3;
  play.wait(500_ms);
}

void put_a_directory_back(Script& play) {
  if (play.one_in(3))
    separate_controllers(play);
  else
    play.s.directories = play.one_of({1U, 2U, 2U});
  set_plan(play.add(KafkaFault::kAmbush), Plan::kPutBack);
  play.wait(13_s);
}

void put_a_single_replica_back(Script& play) {
  set_plan(play.add(KafkaFault::kAmbush), Plan::kPutBackAlone);
  play.wait(14_s);
}

void start_without_controllers(Script& play) {
  separate_controllers(play);
  set_plan(play.add(KafkaFault::kAmbush), Plan::kUnregistered);
  play.wait(13_s);
}

// The old leader notices nothing until its election timeout has passed.
void depose_leaders(Script& play) {
  for (const char* name : {"audit", "clients.reads", "clients.writes"}) play.s.stated[name] = 1;
  play.s.operations = 20;
  for (int i = 0; i < 2; ++i) {
    play.add(KafkaFault::kDepose, 1_s);
    play.wait(1'500_ms);
  }
}

void delete_transactions(Script& play) {
  play.add(KafkaFault::kOrphan);
  play.wait(2_s);
}

}  // namespace

bool has_only_planned_changes(const Scenario& scenario) {
  return std::ranges::all_of(scenario.faults, [](const Fault& f) {
    return f.kind == KafkaFault::kMove || f.kind == KafkaFault::kElect ||
           f.kind == KafkaFault::kLend || f.kind == KafkaFault::kStop ||
           f.kind == KafkaFault::kRetire || f.kind == FaultKind::kHeal ||
           f.kind == FaultKind::kReseed || f.kind == FaultKind::kLinkSlow ||
           f.kind == FaultKind::kStuckSync;
  });
}

bool draw_promise(Scenario& scenario, Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "promise"});
  if (!draws.hits(1, 12, "a promise is aimed at")) return false;
  Script play = themes::begin_aimed(scenario, tape, 60);
  play.one_of({change_leaders_by_plan, change_leaders_by_plan, stop_beside_stalled_followers,
               put_a_directory_back, put_a_directory_back, put_a_single_replica_back,
               start_without_controllers, depose_leaders, depose_leaders,
               delete_transactions})(play);
  play.add(FaultKind::kHeal);
  scenario.length = play.now - Instant{};
  return true;
}

}  // namespace taffrail::sim
