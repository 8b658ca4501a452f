#include "sim/kafka/themes/compounds.h"

#include <algorithm>

#include "sim/kafka/operator/operator.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/delays.h"
#include "sim/kafka/themes/fallbacks.h"
#include "sim/kafka/themes/fault_draws.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

bool has_length(Errand errand) {
  return errand != Errand::kBackup && errand != Errand::kSurvey && errand != Errand::kRoll;
}
bool sends_orders(Errand errand) { return has_length(errand) && errand <= Errand::kVoters; }

class CompoundDraws : public FaultDraws {
 public:
  using FaultDraws::FaultDraws;

  bool one_in(uint64_t cases) { return draws_.hits(1, cases, "a turn of the plan"); }
  void add_compounds();
  void add_repetitions();
  void add_settings();
  void add_errands();

 private:
  template <class T>
  T one_of(std::initializer_list<T> choices) {
    return choices.begin()[draws_.draw(choices.size(), "which of them")];
  }
  Duration within(Duration most) { return 1_us * draws_.draw_between(0, most.ns / 1'000, "when"); }
  Instant some_time() { return Instant{} + 1'500_ms + within(s_.length - 2'000_ms); }
  Trigger any_step();
  int64_t any_log();
  bool prepare_restore();
  void add(FaultKind kind, Instant at, Duration length, const Trigger& when, uint32_t spared);
};

Trigger CompoundDraws::any_step() {
  std::vector<const char*> parts{"*", "*", "raft.*", "partition.*", "wal.*", "log.*"};
  if (s_.compaction) parts.insert(parts.end(), 3, "compaction.*");
  if (s_.members > 0 || has_drawn_groups(s_))
    parts.insert(parts.end(), {"group.*", "coordinator.*"});
  if (s_.transactions > 0 || has_drawn_transactions(s_)) parts.insert(parts.end(), 2, "txn.*");
  if (has_queues(s_)) parts.insert(parts.end(), 3, "queue.*");
  if (s_.brokers > 3)
    parts.insert(parts.end(), {"controller.*", "node.*", "raft.members", "raft.members"});
  const std::string part = parts[draws_.draw(parts.size(), "which part")];
  const int64_t most = one_of({2, 4, 8}) * (part == "*" ? 5 : 1);
  return {part, static_cast<uint32_t>(draws_.draw_between(1, most, "which step"))};
}

int64_t CompoundDraws::any_log() {
  std::vector<int64_t> logs{0, kOfMetadata, kOfAnyClient, kOfAnyClient};
  if (s_.members > 0 || has_drawn_groups(s_)) logs.push_back(kOfCoordinator);
  if (s_.transactions > 0 || has_drawn_transactions(s_)) logs.push_back(kOfTransactions);
  if (has_queues(s_)) logs.push_back(kOfJobs);
  return logs[draws_.draw(logs.size(), "which log")];
}

// Faults with the same trigger strike the same broker: any broker but `spared`, which is the other
// end of a link.
void CompoundDraws::add(FaultKind kind, Instant at, Duration length, const Trigger& when,
                        uint32_t spared) {
  Fault fault{next_id_++, kind, at, length, {}, 0, when};
  for (uint32_t i = 0; i < s_.brokers && nodes_needed(kind) > 0; ++i)
    if ((i == spared) == (nodes_needed(kind) == 2)) fault.nodes.push_back(i);
  if (kind == FaultKind::kIsolate) fault.amount = one_of({0, 1, 1});
  if (kind == FaultKind::kDiskSlow || kind == FaultKind::kLinkSlow)
    fault.amount = one_of({20, 100});
  if (kind == KafkaFault::kLend || kind == KafkaFault::kDepose) fault.amount = any_log();
  if (kind == KafkaFault::kDepose || kind == KafkaFault::kCutController)
    fault.words[0] = one_in(2) ? 1 : 0;
  s_.faults.push_back(std::move(fault));
}

void CompoundDraws::add_compounds() {
  using enum FaultKind;
  // Other faults would keep the clients from making the steps that these wait for.
  if (!one_in(3))
    std::erase_if(s_.faults, [](const Fault& f) {
      return f.at > Instant{} + 1_s && !is_of_model(f.kind) && !Profile::damages(f.kind) &&
             !f.heals();
    });
  const RunSettings set(s_);
  const FaultKind window =
      one_of({kStuckSync, kStuckSync, kIsolate, kIsolate, kOneWay, kOneWay, kHold, kHold, kPause,
              kDiskSlow, kLinkSlow, kDiskFull, KafkaFault::kDepose, KafkaFault::kCutController});
  const FaultKind blow =
      one_of({kPowerCut, kPowerCut, kPowerCutAll, kKill, kIsolate, kIsolate, kConnReset, kPause,
              kStuckSync, KafkaFault::kLend, KafkaFault::kLend, KafkaFault::kStop});
  const bool has_link = nodes_needed(window) == 2 || nodes_needed(blow) == 2;
  Trigger step = any_step();
  const int64_t rounds = one_of({1, 2, 3, 5});
  const Duration apart = (s_.length - 2_s) / rounds;
  for (int64_t round = 0; round < rounds; ++round) {
    const Instant at = Instant{} + 1'500_ms + apart * round + within(apart / 2);
    const auto spared =
        static_cast<uint32_t>(has_link ? draws_.draw(s_.brokers, "the other end") : s_.brokers);
    if (one_in(2)) step = any_step();
    const Duration open = near_a_timeout(set, draws_);
    add(window, at, open, step, spared);
    Trigger later = step;
    const int64_t fraction = one_of({1, 1, 10});
    later.delay = within(open / fraction);
    const Duration down = near_a_timeout(set, draws_);
    add(blow, at, down, later, spared);
    if (!one_in(3)) continue;
    const Duration recovery = near_a_timeout(set, draws_);
    later.delay = later.delay + down + within(recovery);
    add(one_of({kPowerCut, kPowerCutAll, kKill}), at, 10_ms, later, spared);
  }
}

void CompoundDraws::add_repetitions() {
  using enum FaultKind;
  const Instant from = Instant{} + 1_s;
  // A producer's next batch then arrives between the decision to forget it and the commit of that.
  for (uint32_t count = 1; count <= 3 && s_.stated.contains("clients.timers") &&
                           RunSettings(s_).on("limits.producer_ms");
       ++count)
    s_.faults.push_back({next_id_++,
                         kStuckSync,
                         from,
                         20_ms + within(300_ms),
                         {},
                         0,
                         Trigger{"partition.propose_expiry", count * count}});
  if (one_in(6)) {
    const int64_t log = any_log();
    for (Instant at = from; at < Instant{} + s_.length; at = at + 50_ms + within(s_.length / 12))
      s_.faults.push_back({next_id_++, KafkaFault::kLend, at, 1_ms + within(100_ms), {}, log});
  }
  // A start is interrupted at one of its steps, and so is the next.
  if (one_in(s_.other_shards ? 2 : 12)) {
    const auto victim = static_cast<uint32_t>(draws_.draw(s_.brokers, "which broker"));
    const Duration sync = RunSettings(s_).time("disk.sync");
    for (int left = 3; left > 0; --left) {
      const Instant at = some_time();
      Trigger step{s_.other_shards ? "reshard.*" : "*"};
      step.count =
          static_cast<uint32_t>(draws_.draw_between(1, s_.other_shards ? 4 : 12, "which step"));
      step.delay = within(sync * one_of({0, 1, 4}));
      s_.faults.push_back({next_id_++, one_of({kKill, kPowerCut}), at, 1_ms, {victim}});
      s_.faults.push_back({next_id_++, one_of({kKill, kPowerCut}), at, 1_ms, {victim}, 0, step});
    }
  }
}

bool CompoundDraws::prepare_restore() {
  Scenario unaudited = s_;
  for (const char* name : {"audit", "clients.reads", "clients.versions"})
    unaudited.stated.erase(name);
  if (has_drawn_transactions(s_) || has_clients(s_, "clients.members") || !may_restore(unaudited))
    return false;
  s_ = std::move(unaudited);
  return true;
}

// Errands that begin together race, and some are struck at one of their own steps.
void CompoundDraws::add_errands() {
  using enum Errand;
  Instant at = some_time();
  for (int left = one_of({1, 2, 2, 3}); left > 0; --left) {
    if (one_in(2)) at = some_time();
    Errand errand = s_.brokers > 3 && !one_in(3)
                        ? one_of({kMoves, kMoves, kMoves, kVoters})
                        : one_of({kConfigs, kConfigs, kRights, kTopics, kTopics, kTopics, kBackup,
                                  kSurvey, kSurvey, kMoves, kVoters, kDrain, kRoll});
    if (errand >= kMoves && !may_reshape(s_)) errand = kConfigs;
    if (has_logins(s_) && one_in(2)) errand = kRights;
    if (one_in(6) && prepare_restore()) errand = kRestore;
    Fault fault{next_id_++, KafkaFault::kAdminister, at};
    if (has_length(errand)) fault.duration = one_of({1_ms, 200_ms, 1'500_ms});
    if (sends_orders(errand))
      fault.amount = draws_.draw_between(2, errand <= kTopics ? 16 : 5, "requests");
    fault.words[0] = std::to_underlying(errand);
    s_.faults.push_back(fault);
    fault.id = next_id_++;
    if (errand <= kTopics && one_in(2)) s_.faults.push_back(fault);
    if (one_in(2)) continue;
    const FaultKind kind =
        one_of({FaultKind::kPowerCut, FaultKind::kIsolate, FaultKind::kHold, FaultKind::kStuckSync,
                FaultKind::kConnReset, FaultKind::kPause, FaultKind::kOneWay, KafkaFault::kDepose});
    Trigger step{errand >= kMoves && one_in(2)
                     ? "raft.members"
                     : one_of({"controller.decide", "controller.*", "node.*"})};
    step.count = one_of({1U, 2U, 3U});
    const Duration length = 1_ms + within(1'500_ms);
    add(kind, at, length, step, static_cast<uint32_t>(draws_.draw(s_.brokers, "the other end")));
  }
}

void CompoundDraws::add_settings() {
  const auto set = [this](const char* name, uint64_t cases, int64_t least, int64_t most) {
    if (one_in(cases)) s_.stated[name] = draws_.draw_between(least, most, "value");
  };
  s_.stated["states"] = s_.stated["clients.stuck"] = s_.stated["streams.commits"] = 1;
  set("end.rotation", 8, 1, 1);
  set("end.health", 6, 1, 1);
  set("fault_points", 2, 1, 1);
  set("clients.habits", 2, 1, 1);
  set("raft.snapshot_entries", 3, 2, 6);
  if (is_small(s_) && has_clients(s_, "clients.writes"))
    set("clients.pace", 1, 2, 5), set("clients.reads", 1, 1, 1);
  // A short log reaches its segments, and is read from them, only if all of these are small.
  if (one_in(s_.compaction || has_clients(s_, "clients.writes") ? 2 : 5)) {
    s_.stated["storage.memory_bytes"] = s_.stated["storage.segment_bytes"] = 4'096;
    s_.stated["storage.flush_bytes"] = 512;
    set("disk.read_jitter", 2, (5_ms).ns, (30_ms).ns);
  }
  set("clients.timers", 2, 1, 1);
  set("limits.producer_ms", s_.stated.contains("clients.timers") ? 2 : 4, 40, one_of({300, 2'000}));
  s_.stated["group.no_counter"] = one_in(3) ? 0 : 1;
  set("limits.slow_disk_ms", 6, 400, 1'000);
  set("limits.idle_ms", 12, 1'500, 4'000);
  set("limits.queue_memory_bytes", 8, 2'000, 12'000);
  if (std::ranges::any_of(s_.faults, &Profile::damages, &Fault::kind)) return;
  if (s_.run == RunKind::kSurvivable) set("topic.min_insync_replicas", 10, 3, 3);
  // Work stays stuck only where a broker goes for good.
  for (Fault& heal : s_.faults)
    if (heal.kind == FaultKind::kHealCore && one_in(2)) heal.amount = 1;
}

}  // namespace

void add_cooperation(Scenario& scenario) {
  CompoundDraws plan(scenario, 9'500);
  plan.add_settings();
  if (plan.one_in(2)) plan.add_compounds();
  plan.add_repetitions();
  add_delays(scenario, Instant{} + 1_s);
  add_fallback(scenario, Instant{} + 1'500_ms);
}

// Beyond the promise, the metadata may lose what the operator was told.
void add_operations(Scenario& scenario) {
  const bool is_scripted = !scenario.stated.contains("states");
  if (!is_scripted && scenario.run != RunKind::kAny) CompoundDraws(scenario, 9'000).add_errands();
}

bool may_reshape(const Scenario& s) {
  return s.run == RunKind::kSurvivable && !s.has(KafkaFault::kRetire);
}

// A copy hides which pages a fault has damaged, and the audit takes no fence for granted.
bool may_restore(const Scenario& s) {
  const RunSettings set(s);
  const auto harms = [](FaultKind kind) {
    return Profile::damages(kind) || kind == KafkaFault::kHarm || kind == KafkaFault::kAmbush ||
           kind == KafkaFault::kRuin;
  };
  return may_reshape(s) && !set.on("audit") && !has_logins(s) &&
         set.get("upgrade.from_level") < 0 && std::ranges::none_of(s.faults, harms, &Fault::kind);
}

std::string why_errand_is_limited(const Fault& fault, const Scenario& s) {
  using enum Errand;
  const auto errand = Errand{fault.words[0]};
  if (s.brokers > kOperatorBrokersMax)
    return fmt::format("administer does nothing in a cluster of more than {} brokers",
                       kOperatorBrokersMax);
  if (errand >= kMoves && !may_reshape(s) && errand != kRoll)
    return "this errand needs `run survivable` and a scenario without the fault retire";
  if (errand == kRestore && !may_restore(s))
    return "the operator does not restore beside the audit, logins, an upgrade or damage to disks";
  if (fault.amount < 0) return "amount= is negative, so the operator sends one request";
  if (fault.amount != 0 && !sends_orders(errand)) return "amount= has no effect on this errand";
  if (fault.duration != Duration{} && !has_length(errand))
    return "for= has no effect on this errand";
  return {};
}

}  // namespace taffrail::sim
