#include "sim/kafka/themes/sizes.h"

#include <fmt/core.h>

#include <algorithm>

#include "sim/kafka/run/settings.h"
#include "sim/kafka/themes/balancing.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/compounds.h"
#include "sim/kafka/themes/controllers.h"
#include "sim/kafka/themes/fragile.h"
#include "sim/kafka/themes/placement.h"
#include "sim/kafka/themes/promises.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/themes.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kSmallOperationsMax = 60;

void draw_small_cluster(Scenario& s, Tape& tape, Stream& draws) {
  const uint64_t kind = draws.draw(40, "run kind");
  s.run = kind < 33 ? RunKind::kSurvivable : kind < 39 ? RunKind::kLiveness : RunKind::kAny;
  // If only a majority heals, moves to the other brokers could not finish.
  const bool changing = draws.hits(1, 8, "the cluster changes") && s.run != RunKind::kLiveness;
  s.brokers = draws.hits(1, 30, "five brokers") ? 5 : changing ? 4 : 3;
  s.partitions = draws.hits(1, 3, "two partitions") ? 2 : 1;
  grow_some_clusters(s, tape);
  const uint32_t brokers = s.brokers;
  add_controllers_to_some(s, tape);
  const Profile profile{.run = s.run,
                        .servers = s.brokers,
                        .replicas = s.run == RunKind::kLiveness ? s.brokers : 3,
                        .clients = s.clients,
                        .from = Instant{} + 1'500_ms,
                        .heal_at = Instant{} + s.length,
                        .faults_max = 6};
  s.faults = expand(profile, tape);
  const auto partitions = static_cast<uint32_t>(s.partitions);
  if (changing) add_changes(profile, partitions, tape, s.faults, s.brokers - brokers);
  add_aimed(profile, partitions, tape, s.faults);
  if (draws.hits(1, 10, "two data directories")) s.directories = 2;
  s.other_shards = draws.hits(1, 8, "other shards");
  if (draws.hits(1, 2, "metadata snapshots"))
    s.metadata_snapshot = static_cast<uint32_t>(draws.draw_between(2, 12, "entries between them"));
  if (draws.hits(1, 8, "little memory for clients"))
    s.client_memory = 1u << draws.draw_between(14, 20, "how little");
  if (draws.hits(1, 6, "few replicas") && s.run == RunKind::kSurvivable &&
      std::ranges::none_of(s.faults, &Profile::damages, &Fault::kind))
    s.replicas = 1 + static_cast<uint32_t>(draws.draw(2, "two of them"));
}

// Returns the setting of the audited clients that the run gets, or null.
const char* draw_small_work(Scenario& s, uint64_t work, Stream& draws) {
  s.operations = static_cast<uint32_t>(draws.draw_between(12, 32, "operations"));
  s.bursts = draws.hits(1, 2, "bursts");
  if (work < 6) return "clients.writes";
  if (work < 10) return "clients.members";
  if (work < 13) return "clients.pipeline";
  if (work < 14) {
    s.transactions = 2;
  } else if (work < 22) {
    s.members = 2;
    if (work < 20)
      s.transactions = 1;
    else if (draws.hits(2, 3, "offsets expire"))
      s.retention = Duration::from_ms(draws.draw_between(1'000, 2'000, "kept for"));
  } else if (work < 26) {
    s.compaction = true;
    s.operations = kSmallOperationsMax;
    s.transactions = work % 2;
  } else if (work < 29) {
    s.settings = s.deletes_records = true;

    s.alters_topic = draws.hits(1, 2, "the topic is altered");
    s.other_topics = draws.hits(1, 3, "other topics") && s.run == RunKind::kSurvivable;
  } else if (work < 31) {
    s.probes = draws.hits(1, 2, "probes");
    s.raw_clients = !s.probes;
  }
  return nullptr;
}

// Idle time costs events too, so a small run seldom waits for late brokers, slow scrubs or an
// operator.
void shorten_waits(Scenario& s, Stream& draws) {
  s.stated["raft.heartbeats_per_timeout"] = 3;
  s.stated["broker.housekeeping"] = (1_ms * draws.draw_between(200, 600, "housekeeping")).ns;
  s.stated["storage.scrub_round"] = (draws.hits(1, 6, "a quick scrub") ? 1_s : 30_s).ns;
  if (!draws.hits(1, 16, "a majority may be lost")) s.stated["end.lost_majority"] = 0;
  if (!draws.hits(1, 3, "the power may fail at the end")) s.stated["end.power_cut"] = 0;
  if (draws.hits(1, 8, "brokers may start late")) return;
  for (uint32_t broker = 1; broker <= std::min(s.brokers, kSmallClusterMax); ++broker)
    s.stated[fmt::format("start.n{}", broker)] = 0;
}

// Founding a cluster and creating a topic take some fifty syncs and thirty messages in a row. In a
// slow world the faults of a small run would be over before its first write.
void limit_latencies(Scenario& s, Stream& draws) {
  if (draws.hits(1, 16, "the world may be slow")) return;
  const Knobs world = RunSettings(s).knobs();
  const auto limit = [&s](const std::string& name, Delay delay, Duration mean_max) {
    while (delay.base + delay.jitter / 2 > mean_max) delay = {delay.base / 4, delay.jitter / 4};
    s.stated[name] = delay.base.ns;
    s.stated[name + "_jitter"] = delay.jitter.ns;
  };
  limit("disk.sync", world.disk.sync, 12_ms);
  limit("net.latency", world.net.latency, 8_ms);
}

}  // namespace

void quicken(Scenario& scenario, Stream& draws) {
  shorten_waits(scenario, draws);
  limit_latencies(scenario, draws);
}

// The seed is hashed, so that every shard of a campaign gets its share of the large scenarios.
bool is_small(uint64_t seed) { return mix64(seed, 0) % (theme_of(seed) ? 10 : 50) != 0; }

// Only themes stay within the promise, and the general profile has more operations.
bool is_small(const Scenario& scenario) {
  return !scenario.within_promise && scenario.operations <= kSmallOperationsMax;
}

Scenario small_scenario(uint64_t seed) {
  Scenario s{.seed = seed, .length = 4'500_ms, .unstated = Scenario::Unstated::kDrawn};
  Trace unused;
  Tape tape(seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "small scenario"});
  if (draw_placement(s, tape) || draw_promise(s, tape)) {
    quicken(s, draws);
    return s;
  }
  draw_small_cluster(s, tape, draws);
  const uint64_t work = draws.draw(40, "which clients");
  const char* clients = draw_small_work(s, work, draws);
  quicken(s, draws);
  add_audited_clients(s, clients);
  if (has_clients(s, "clients.members") && draws.hits(1, 2, "more to assign")) s.partitions = 3;
  // Housekeeping has little to do in the other runs.
  if (work >= 6 && work < 22) s.stated["broker.housekeeping"] *= 3;
  add_to_general(s, tape);
  add_security_to_some(s);
  if (work >= 35) add_queues(s);
  add_cooperation(s);
  return s;
}

Scenario fragile_scenario(uint64_t seed) {
  Scenario s{.seed = seed, .unstated = Scenario::Unstated::kDrawn};
  Trace unused;
  Tape tape(seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "small scenario"});
  draw_fragile(s, tape);
  quicken(s, draws);
  return s;
}

Scenario ordinary_scenario(uint64_t seed) {
  return is_small(seed) ? small_scenario(seed) : large_scenario(seed);
}

Scenario large_scenario(uint64_t seed) {
  const std::optional<Theme> theme = theme_of(seed);
  return theme ? themed_scenario(*theme, seed) : Scenario::general(seed);
}

}  // namespace taffrail::sim
