#include "sim/kafka/themes/steps.h"

#include <algorithm>
#include <utility>

#include "runtime/note.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/themes/balancing.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/fault_draws.h"
#include "sim/kafka/themes/queues.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kFirstStepFault = 6000;  // Above the ids of add_to_general().
constexpr uint32_t kStepFaultsOfPart = 100;
constexpr uint32_t kFirstDeathAfterDamage = 6500;
constexpr uint32_t kFirstUpgrade = 6600;
constexpr uint32_t kFirstLaneFault = 6800;
constexpr uint32_t kFirstQueueFault = 6900;

class StepDraws : public FaultDraws {
 public:
  using FaultDraws::FaultDraws;

  Stream& draws() { return draws_; }
  /// The fault begins after the cluster has started, and leaves it time for the awaited step.
  Fault& add(FaultKind kind) {
    const int64_t length = s_.length.ms();
    const int64_t at =
        draws_.draw_between(std::min<int64_t>(2'000, length / 2), length * 3 / 4, "when");
    return s_.faults.emplace_back(Fault{next_id_++, kind, Instant{} + Duration::from_ms(at)});
  }
  /// About as long as a sync, a heartbeat or an election.
  Duration length() {
    constexpr int64_t kMilliseconds[] = {10, 150, 1'200};
    const int64_t least = kMilliseconds[draws_.draw(3, "how long, roughly")];
    return Duration::from_ms(draws_.draw_between(least, 2 * least, "how long"));
  }
  uint32_t broker() { return static_cast<uint32_t>(draws_.draw(s_.brokers, "which broker")); }
};

// Whether the note is a step of that part, and the scenario has the work that leads to it.
bool is_step_of(std::string_view note, StepsOf part, const Scenario& s) {
  const auto has_any = [note](std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words,
                               [note](std::string_view word) { return note.contains(word); });
  };
  if (has_any({"world.", "client.", "test.", "fallback.", "pipe.", "mirror.", "tier."}) ||
      is_step_of_registry(note))
    return false;
  if (is_step_of_queues(note) || part == StepsOf::kQueues)
    return is_step_of_queues(note) && part == StepsOf::kQueues;
  if (has_any({"login.", "api.refuse", "net.handshake", "node.credentials"}))
    return part == StepsOf::kSecurity;
  if (has_any({"plain_link"})) return false;
  if (part == StepsOf::kSecurity) return has_any({"controller."});
  if (has_any({"coordinator."})) return part != StepsOf::kCluster;
  if (has_any({"group.", "offset."})) return part == StepsOf::kGroups;
  if (has_any({"txn.", "marker", "join", "last_stable"})) return part == StepsOf::kTransactions;
  if (part != StepsOf::kCluster) return false;
  if (has_any({"compact", "tombstones"})) return s.compaction || has_drawn_transactions(s);
  if (note.starts_with("lane.")) return s.has(KafkaFault::kBreakLane);
  if (is_step_of_caching(note)) return has_caching(s);
  if (has_any({"balance.", "raft.throttle"})) return balances(s);
  if (has_any({"reshard"})) return s.other_shards;
  if (has_any({"delete_records"})) return s.deletes_records;
  if (has_any({"leader_return"})) return s.leader_return > 0;
  if (has_any({"directory_failed"})) return s.directories > 1;
  return true;
}

// Every kind of note is awaited equally often, however often its step is taken.
void add_waiting_faults(Scenario& s, StepsOf part, StepDraws& plan) {
  constexpr FaultKind kStrikes[] = {
      FaultKind::kKill,  FaultKind::kPowerCut,  FaultKind::kIsolate,
      FaultKind::kPause, FaultKind::kStuckSync, FaultKind::kPowerCutAll,
      FaultKind::kHold,  FaultKind::kHold,      FaultKind::kHold};
  std::vector<std::string_view> notes;
  for (const NoteKind* kind : NoteKind::all())
    if (is_step_of(kind->name(), part, s)) notes.push_back(kind->name());
  if (notes.empty()) return;
  const Knobs world = RunSettings(s).knobs();
  const Duration windows[] = {world.disk.sync.base + world.disk.sync.jitter,
                              (world.net.latency.base + world.net.latency.jitter) * 2};
  Stream& draws = plan.draws();
  for (int64_t left = draws.draw_between(2, part == StepsOf::kCluster ? 8 : 4, "how many");
       left > 0; --left) {
    Fault& fault = plan.add(kStrikes[draws.draw(std::size(kStrikes), "which fault")]);
    fault.duration = plan.length();
    Trigger& when = fault.when.emplace();
    when.note = notes[draws.draw(notes.size(), "which step")];
    if (draws.hits(1, 4, "not the first note"))
      when.count = 2 + static_cast<uint32_t>(draws.draw(4, "which note"));
    if (fault.kind == FaultKind::kIsolate)
      fault.amount = draws.draw_between(0, 1, "clients still reach it");
    if (fault.kind == FaultKind::kHold || draws.hits(1, 2, "at the end of the turn")) continue;
    const Duration window = windows[draws.draw(2, "within a sync or a round trip")];
    when.delay = 1_us * draws.draw_between(1, window.ns / 1'000, "how much later");
  }
}

void add_loans(Scenario& s, StepsOf part, StepDraws& plan) {
  for (int64_t left = plan.draws().draw_between(1, 3, "how many loans"); left > 0; --left) {
    Fault& loan = plan.add(KafkaFault::kLend);
    loan.duration = plan.length();
    if (part == StepsOf::kSecurity)
      loan.amount = kOfMetadata;
    else if (part == StepsOf::kQueues)
      loan.amount = kOfJobs;
    else if (plan.draws().hits(1, 3, "of another topic"))
      loan.amount = kOfAnyClient;
    else if (part != StepsOf::kCluster)
      loan.amount = part == StepsOf::kGroups ? kOfCoordinator : kOfTransactions;
    else if (plan.draws().hits(1, 4, "of the metadata"))
      loan.amount = kOfMetadata;
    else
      loan.amount = plan.draws().draw_between(0, s.partitions - 1, "of which partition");
  }
}

}  // namespace

bool is_step_of_registry(std::string_view note) {
  return note.starts_with("registry.") || note.starts_with("gateway.") || note.contains("schema");
}

void add_step_faults(Scenario& scenario, StepsOf part) {
  const uint32_t first = kFirstStepFault + kStepFaultsOfPart * std::to_underlying(part);
  const auto is_of_part = [first](uint32_t id) {
    return id >= first && id < first + kStepFaultsOfPart;
  };
  if (std::ranges::any_of(scenario.faults, is_of_part, &Fault::id)) return;
  StepDraws plan(scenario, first);
  const bool lends =
      plan.draws().hits(1, part == StepsOf::kCluster ? 4 : 2, "leaderships are lent");
  const bool waits = plan.draws().hits(4, 5, "faults wait for steps");
  if (lends) add_loans(scenario, part, plan);
  if (!waits) return;
  // These come last, because their draws change whenever the product gets a new kind of note.
  add_waiting_faults(scenario, part, plan);
}

void add_death_after_damage(Scenario& scenario) {
  StepDraws plan(scenario, kFirstDeathAfterDamage);
  std::vector<Instant> damages;
  for (const Fault& fault : scenario.faults)
    if (Profile::damages(fault.kind)) damages.push_back(fault.at);
  if (damages.empty() || !plan.draws().hits(1, 2, "the leader dies after damage")) return;
  Fault& death = plan.add(FaultKind::kPowerCut);
  death.at = damages[plan.draws().draw(damages.size(), "after which damage")];
  death.duration =
      Duration::from_ms(plan.draws().draw_between(2'000, 6'000, "longer than an election"));
  death.when = Trigger{"partition.acknowledge"};
}

void add_lane_faults(Scenario& scenario) {
  StepDraws plan(scenario, kFirstLaneFault);
  Stream& draws = plan.draws();
  if (scenario.brokers < 2 || scenario.brokers > 5 || scenario.shards > 0 ||
      !draws.hits(1, 9, "lanes break"))
    return;
  for (uint32_t broker = 1; broker <= scenario.brokers; ++broker)
    scenario.stated[fmt::format("shards.n{}", broker)] =
        draws.hits(1, 8, "one shard") ? 1 : draws.draw_between(2, 4, "shards");
  for (int64_t left = draws.draw_between(2, 6, "how many"); left > 0; --left) {
    Fault& first = plan.add(KafkaFault::kBreakLane);
    const uint32_t from = plan.broker();
    const auto further = static_cast<uint32_t>(draws.draw(scenario.brokers - 1, "to which broker"));
    first.nodes = {from, (from + 1 + further) % scenario.brokers};
    first.amount = draws.hits(1, 3, "the link") ? 1 : 0;
    first.duration = plan.length();
    first.words[0] = static_cast<uint8_t>(draws.draw(4, "how it breaks"));
    if (!draws.hits(2, 3, "a reset during a stall")) continue;
    // The messages that wait on one connection are then late for those on its successor.
    first.words[0] = std::to_underlying(LaneBreak::kStall);
    first.duration = Duration::from_ms(draws.draw_between(300, 1'000, "how long"));
    const Fault stall = first;
    Fault& reset = plan.add(KafkaFault::kBreakLane);
    reset.nodes = stall.nodes;
    reset.at = stall.at + stall.duration / 2;
    reset.amount = stall.amount == 0 && draws.hits(1, 2, "the link") ? 1 : 0;
  }
}

void add_queue_faults(Scenario& scenario) {
  StepDraws plan(scenario, kFirstQueueFault);
  Stream& draws = plan.draws();
  if (draws.hits(1, 2, "a leader is deposed")) {
    Fault& depose = plan.add(KafkaFault::kDepose);
    depose.at = Instant{};
    depose.amount = kOfJobs;
    depose.duration = Duration::from_ms(draws.draw_between(700, 1'200, "how long"));
    depose.when = Trigger{"queue.renew", 2 + static_cast<uint32_t>(draws.draw(4, "which note"))};
  }
  if (draws.hits(1, 4, "an order is repeated")) {
    Fault& loan = plan.add(KafkaFault::kLend);
    loan.at = Instant{};
    loan.amount = kOfJobs;
    loan.duration = plan.length();
    loan.when = Trigger{"queue.order"};
  }
  const bool grows = scenario.stated.contains("queues.growth");
  if (grows && scenario.stated.contains("queues.cleanup") && scenario.brokers > 2) {
    // One coordinator's orders then miss an added partition, while another's reach it.
    Fault& link = plan.add(FaultKind::kOneWay);
    const uint32_t from = plan.broker();
    link.nodes = {from, (from + 1) % scenario.brokers};
    link.at = Instant{} + scenario.length / 4;
    link.duration = scenario.length * 2 / 3;
  } else if (grows) {
    // With one group and one partition, the coordinator's third record of queues is for the growth.
    Fault& cut = plan.add(FaultKind::kIsolate);
    cut.at = Instant{};
    cut.amount = 1;
    cut.duration = 500_ms;
    cut.when = Trigger{"group.queues", 3};
  }
  if (!changes_queue_configs(scenario)) return;
  for (int64_t left = draws.draw_between(0, 2, "how many stale leaders"); left > 0; --left) {
    Fault& stale = plan.add(KafkaFault::kStaleLeader);
    stale.amount = kOfJobs;
    stale.duration = Duration::from_ms(draws.draw_between(1'000, 2'000, "how long"));
  }
}

void add_upgrades(Scenario& scenario) {
  StepDraws plan(scenario, kFirstUpgrade);
  // In a liveness run a broker may be gone for good, and then the level cannot rise.
  if (scenario.run == RunKind::kLiveness || !plan.draws().hits(1, 8, "an upgrade")) return;
  scenario.stated["upgrade.from_level"] = plan.draws().draw_between(0, 2, "which level");
  for (uint32_t broker = 0; broker < scenario.brokers; ++broker) {
    if (plan.draws().hits(1, 8, "only at the heal")) continue;
    Fault& upgrade = plan.add(KafkaFault::kUpgrade);
    upgrade.duration = plan.length();
    upgrade.nodes = {broker};
  }
  if (plan.draws().hits(1, 4, "from version 0.3")) scenario.stated["upgrade.from_level"] = 3;
  if (plan.draws().hits(1, 4, "from version 0.4")) scenario.stated["upgrade.from_level"] = 4;
  if (plan.draws().hits(1, 6, "from version 0.5")) scenario.stated["upgrade.from_level"] = 5;
}

}  // namespace taffrail::sim
