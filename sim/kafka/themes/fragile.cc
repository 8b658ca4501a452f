#include "sim/kafka/themes/fragile.h"

#include <algorithm>

#include "sim/kafka/themes/script.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

void add_ruin(themes::Script& play) {
  const Scenario& s = play.s;
  int64_t log = play.one_of<int64_t>(
      {0, kOfBooks, kOfBooks, kOfCoordinator, kOfTransactions, kOfMetadata, kOfMetadata});
  if (s.stated.at("clients.clerk") != 0 && !play.one_in(3)) log = kOfJobs;
  RuinIn in = play.one_of(
      {RuinIn::kWal, RuinIn::kWal, RuinIn::kSegment, RuinIn::kSegment, RuinIn::kSnapshot});
  std::vector<uint32_t> victims = play.brokers(s.brokers);
  if (s.brokers == 2 && play.one_in(log == kOfMetadata ? 2 : 4)) victims = {0};
  // The first broker keeps its disk, so the cluster keeps its identity.
  if (s.brokers > 1 && !s.has(KafkaFault::kRuin) && play.one_in(8)) {
    in = RuinIn::kDisk;
    victims = s.brokers == 2 ? std::vector{1u} : std::vector{1u, 2u};
  }
  play.add(KafkaFault::kRuin, victims, play.ms(1, 200), log);
  play.s.faults.back().words[0] = std::to_underlying(in);
}

void play_losses(themes::Script& play) {
  Scenario& s = play.s;
  s.brokers = play.one_of({1u, 1u, 1u, 2u, 2u, 2u, 3u});
  s.replicas = std::min(s.brokers, play.one_of({1u, 2u, 3u}));
  // In a cluster that grew from one node to two, the metadata has one voter and a learner.
  if (s.brokers == 2 && !play.one_in(3)) s.seeds = 1;
  if (s.brokers == 1 || s.seeds == 1) play.wait(themes::kLoneSeedWaits - 500_ms);
  s.stated["clients.books"] = 1;
  s.stated["clients.clerk"] = play.one_of({0, 0, 0, 1, 2});
  s.stated["group.offsets_partitions"] = s.stated["txn.partitions"] = 1;
  s.stated["txn.first_epoch"] = s.stated["txn.ids_expire"] = 0;
  s.stated["raft.snapshot_entries"] = play.one_of({2, 5, 60});
  play.wait(play.ms(300, 1'000));
  add_ruin(play);
  if (RuinIn{s.faults.back().words[0]} == RuinIn::kSegment) {
    s.stated["storage.flush_bytes"] = 512;
    s.stated["storage.wal_segment_bytes"] = 1 << 14;
  }
  if (play.one_in(4)) {
    play.wait(play.ms(300, 1'500));
    if (play.one_in(2))
      add_ruin(play);
    else
      play.restart_all();
  }
  play.wait(500_ms);
}

// The last broker joins when the records are written, and a broker that keeps them may be down
// then.
void play_different_files(themes::Script& play) {
  Scenario& s = play.s;
  s.brokers = play.one_of({2u, 3u, 4u});
  s.seeds = s.replicas = s.brokers - 1;
  s.stated["archive.keepers"] = play.one_of({1u, s.seeds});
  s.stated["archive.differs"] = play.one_of({0, 0, 1, 2});
  if (s.seeds == 1) play.wait(themes::kLoneSeedWaits - 500_ms);
  play.add(FaultKind::kKill, {s.seeds}, play.now - Instant{});
  s.faults.back().at = Instant{} + 1_us;
  play.wait(play.ms(300, 1'500));
  if (play.one_in(2))
    play.add(FaultKind::kKill, {0}, play.ms(500, 1'500));
  else if (play.one_in(2))
    play.restart_all();
  play.wait(1500_ms);
}

}  // namespace

bool is_fragile(uint64_t seed) { return is_small(seed) && mix64(seed, 63) % 10 == 0; }

bool has_bookkeeper(const Scenario& scenario) {
  return scenario.stated.contains("clients.books") && scenario.stated.at("clients.books") != 0;
}

bool is_fragile(const Scenario& scenario) {
  return has_bookkeeper(scenario) || scenario.stated.contains("archive.keepers");
}

void draw_fragile(Scenario& scenario, Tape& tape) {
  themes::Script play(scenario, tape, 5000);  // Above the ids of expand().
  scenario.partitions = 1;
  scenario.operations = 30;
  scenario.metadata_snapshot = play.one_of({0u, 0u, 4u});
  scenario.stated["end.two_histories"] = 0;
  scenario.stated["topic.min_insync_replicas"] = 1;
  scenario.stated["topic.default_replication"] = scenario.stated["end.lost_majority"] = 0;
  if (play.one_in(6))
    play_different_files(play);
  else
    play_losses(play);
  scenario.length = play.now - Instant{};
  const Profile others{.servers = scenario.brokers,
                       .clients = scenario.clients,
                       .from = play.now - 1500_ms,
                       .heal_at = play.now,
                       .faults_max = play.one_of({0u, 3u}),
                       .damage = false};
  std::ranges::copy(expand(others, tape), std::back_inserter(scenario.faults));
  sort_by_time(scenario.faults);
}

}  // namespace taffrail::sim
