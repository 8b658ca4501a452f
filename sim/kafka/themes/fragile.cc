#include "sim/kafka/themes/fragile.h"

#include <algorithm>

#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/delays.h"
#include "sim/kafka/themes/script.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

void add_ruin(themes::Script& play) {
  const Scenario& s = play.s;
  int64_t log = play.one_of<int64_t>(
      {0, kOfBooks, kOfBooks, kOfCoordinator, kOfTransactions, kOfMetadata, kOfMetadata});
  if (s.stated.at("clients.clerk") != 0 && !play.one_in(3)) log = kOfJobs;
  if (has_clients(s, "clients.writes") && play.one_in(3)) log = kOfAnyClient;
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

// One replica misses a change of term. The others then get a wide hole around the end of its log.
void add_ruin_beside_laggard(themes::Script& play) {
  const uint32_t laggard = play.broker();
  const Duration alone = play.ms(900, 1'500);
  const int64_t log = play.s.stated.at("clients.clerk") != 0 && play.one_in(2) ? kOfJobs : kOfBooks;
  const auto ruin = [&](const std::vector<uint32_t>& victims, int64_t times) {
    for (; times > 0; --times, play.wait(30_ms)) {
      play.add(KafkaFault::kRuin, victims, 10_ms, log);
      play.s.faults.back().words[0] = std::to_underlying(RuinIn::kSegment);
    }
  };
  play.add(FaultKind::kKill, {laggard}, alone + 400_ms);
  const std::vector<uint32_t> others{(laggard + 1) % 3, (laggard + 2) % 3};
  for (const uint32_t broker : others) play.add(FaultKind::kKill, {broker}, 20_ms);
  play.wait(alone);
  ruin(others, play.draws.draw_between(2, 12, "how often"));
  ruin({laggard}, play.draws.draw_between(0, 4, "how often"));
}

// An operator's errand begins just before a loss, or during its repair.
void add_errand(themes::Script& play) {
  using enum Errand;
  const Errand errand = play.one_of({kConfigs, kTopics, kTopics, kMoves, kSurvey});
  Fault& fault = play.add(KafkaFault::kAdminister, errand == kSurvey ? Duration{} : 1'500_ms);
  fault.at = fault.at - 200_ms + play.ms(0, 600);
  if (errand != kSurvey) fault.amount = play.draws.draw_between(2, 8, "requests");
  fault.words[0] = std::to_underlying(errand);
}

void play_losses(themes::Script& play) {
  Scenario& s = play.s;
  s.brokers = play.one_of({1u, 1u, 1u, 2u, 2u, 2u, 3u});
  s.replicas = std::min(s.brokers, play.one_of({1u, 2u, 3u}));
  if (s.brokers == 3 && play.one_in(2)) s.replicas = 3;
  // In a cluster that grew from one node to two, the metadata has one voter and a learner.
  if (s.brokers == 2 && !play.one_in(3)) s.seeds = 1;
  if (s.brokers == 1 || s.seeds == 1) play.wait(themes::kLoneSeedWaits - 500_ms);
  s.stated["clients.books"] = 1;
  s.stated["clients.clerk"] = play.one_of({0, 0, 0, 1, 2});
  s.stated["group.offsets_partitions"] = s.stated["txn.partitions"] = 1;
  s.stated["txn.first_epoch"] = s.stated["txn.ids_expire"] = 0;
  s.stated["raft.snapshot_entries"] = play.one_of({2, 5, 60});
  add_audited_clients(s, play.one_of<const char*>({nullptr, nullptr, nullptr, "clients.writes",
                                                   "clients.writes", "clients.members"}));
  s.stated["end.rotation"] = s.brokers > 1 && play.one_in(3) ? 1 : 0;
  const int rounds = play.one_of({1, 1, 2, 3});
  // A later round then strikes a repaired cluster, or one that is being repaired.
  const bool repairs = !play.one_in(4);
  s.stated["operator.repairs_early"] = repairs ? 1 : 0;
  for (int round = 0; round < rounds; ++round) {
    play.wait(play.ms(300, 1'000));
    if (repairs && round > 0) play.wait(play.ms(0, 2'500));
    if (play.one_in(6)) add_errand(play);
    if (round > 0 && play.one_in(4))
      play.restart_all();
    else if (s.replicas == 3 && play.one_in(2))
      add_ruin_beside_laggard(play);
    else
      add_ruin(play);
  }
  const auto is_in_segment = [](const Fault& fault) {
    return fault.kind == KafkaFault::kRuin && RuinIn{fault.words[0]} == RuinIn::kSegment;
  };
  if (std::ranges::any_of(s.faults, is_in_segment)) {
    s.stated["storage.flush_bytes"] = 512;
    s.stated["storage.wal_segment_bytes"] = 1 << 14;
  }
  // Faults then strike the last repair too.
  play.wait(500_ms + (repairs && play.one_in(3) ? play.ms(1'000, 4'000) : Duration{}));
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

bool is_fragile(uint64_t seed) { return is_small(seed) && mix64(seed, 63) % 10 < 3; }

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
  if (has_bookkeeper(scenario) && play.one_in(2))
    add_delays(scenario, std::ranges::find(scenario.faults, KafkaFault::kRuin, &Fault::kind)->at,
               {"partition.give_up", "raft.unclean", "raft.repair", "raft.end_doubt",
                "raft.install_snapshot", "recovery.", "log.hole"});
  sort_by_time(scenario.faults);
}

}  // namespace taffrail::sim
