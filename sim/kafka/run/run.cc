#include "sim/kafka/run/run.h"

#include <algorithm>

#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/drills/balancing.h"
#include "sim/kafka/drills/fleeting.h"
#include "sim/kafka/drills/idle_ids.h"
#include "sim/kafka/drills/inheritor.h"
#include "sim/kafka/drills/orphan.h"
#include "sim/kafka/drills/outsize.h"
#include "sim/kafka/drills/placement.h"
#include "sim/kafka/drills/recreation.h"
#include "sim/kafka/drills/stuck.h"
#include "sim/kafka/drills/upgrade.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/themes/registry.h"
#include "sim/kafka/watches/absence_watch.h"
#include "sim/kafka/watches/dispute_watch.h"
#include "sim/kafka/watches/lane_watch.h"
#include "sim/kafka/watches/leader_watch.h"
#include "sim/kafka/watches/trash_watch.h"
#include "sim/kafka/workloads/archivist.h"
#include "sim/kafka/workloads/bookkeeper.h"
#include "sim/kafka/workloads/bulk.h"
#include "sim/kafka/workloads/clerk.h"
#include "sim/kafka/workloads/inspector.h"
#include "sim/kafka/workloads/keyed_workload.h"
#include "sim/kafka/workloads/odd_batches.h"
#include "sim/kafka/workloads/probes.h"
#include "sim/kafka/workloads/raw_clients.h"
#include "sim/kafka/workloads/transfers.h"

namespace taffrail::sim {

namespace {

// The kinds that look for their victim make their notes when they strike it.
void note_kafka_fault(SimCluster& cluster, const Fault& fault) {
  World& world = cluster.world();
  const FaultKind kind = fault.kind;
  if (kind == KafkaFault::kStop)
    return note_fault(world, cluster.broker(fault.nodes[0]), fault, "is asked to stop cleanly");
  if (kind == KafkaFault::kRetire)
    return note_fault(world, cluster.broker(fault.nodes[0]), fault,
                      fault.amount == 0   ? "is asked to stay"
                      : fault.amount == 1 ? "is asked to give up its leaderships"
                                          : "is asked to leave the cluster");
  if (kind >= KafkaFault::kPauseLeader && kind <= KafkaFault::kGarble) return;
  if (kind == KafkaFault::kBreakLane || kind == KafkaFault::kStaleLeader) return;
  std::string targets;
  for (const uint32_t node : fault.nodes) append_item(targets, fmt::format("n{}", node + 1));
  note_fault(
      world, std::nullopt, fault,
      kind == KafkaFault::kMove
          ? fmt::format("asks to move partition {} to {}", fault.amount, targets)
      : kind == KafkaFault::kLend
          ? fmt::format("makes a leader hand its partition over for {} ms", fault.duration.ms())
      : kind == KafkaFault::kElect
          ? fmt::format("asks for the preferred leader of partition {}", fault.amount)
          : "carries out " + fault.text());
}

std::vector<Duration> short_timers(const NodeConfig& config) {
  std::vector<Duration> timers{config.producer_expiration,
                               config.server.idle_max,
                               config.transactions.id_expiration,
                               config.groups.offsets_retention,
                               config.groups.consumer_session_timeout,
                               config.groups.share.queue.lock_duration};
  std::erase_if(timers, [](Duration timer) { return timer > 3_s; });
  return timers;
}

std::optional<Violation> unmet_expectation(const Scenario& scenario, const RunReport& report,
                                           const World& world) {
  for (const auto& [name, above] : scenario.expected) {
    const NoteKind* kind = NoteKind::find(name);
    const auto counter = report.reached.find(name);
    const uint64_t count = kind != nullptr                   ? world.noted(*kind)
                           : counter != report.reached.end() ? counter->second
                                                             : 0;
    if (count <= above)
      return violated("unreached", "the scenario expects {}>{}, and the run counted {}", name,
                      above, count);
  }
  return std::nullopt;
}

}  // namespace

RunReport run_scenario(const Scenario& written, const RunOptions& options) {
  RunReport report;
  const RunSettings settings(written);
  RunReport drills = run_drills(written, settings, options);
  if (drills.violation) return drills;
  const auto world =
      std::make_unique<World>(written.seed, draw_knobs(written, settings), options.stacks);
  // A reseed troubles no broker, so the oracles must not see it among the faults.
  Scenario scenario = written;
  const auto reseeds = [](const Fault& fault) { return fault.kind == FaultKind::kReseed; };
  for (const Fault& fault : written.faults)
    if (reseeds(fault)) world->reseed_at(fault.at, static_cast<uint64_t>(fault.amount));
  std::erase_if(scenario.faults, reseeds);
  world->set_replay_token(scenario.replay_command());
  observe(*world, options);
  world->rehearse_notes();
  if (settings.on("clients.habits")) world->tape().form_habits();
  if (brokers_at_west(scenario) > 0) {
    run_sites(*world, scenario, settings, options, report);
  } else {
    Run run(*world, scenario, settings, report);
    run.trouble();
    run.heal();
    run.settle();
    run.judge();
    run.split_history();
    run.sum_up(options);
  }
  read_world(*world, report);
  world->on_note = nullptr;  // An activity may have taken it.
  report.events += drills.events;
  report.reached = report.faults;
  report.reached.merge(drills.reached);
  for (const Fault& fault : scenario.faults)
    if (fault.when && fault.when->note.starts_with("fallback.") &&
        std::ranges::count(report.struck, fault.id) > 0)
      ++report.reached["faults at " + fault.when->note];
  report.reached.insert(report.asides.begin(), report.asides.end());
  report.reached.insert({{"elections", report.elections},
                         {"truncations", report.truncations},
                         {"recoveries", report.recoveries},
                         {"repairs", report.repairs},
                         {"restarts with other shards", report.other_shards},
                         {"failed data directories", report.directories_failed},
                         {"groups", report.commits}});
  if (!report.violation) report.violation = unmet_expectation(scenario, report, *world);
  return report;
}

Run::Run(World& world, const Scenario& scenario, const RunSettings& settings, RunReport& report)
    : world_(world),
      scenario_(scenario),
      settings_(settings),
      report_(report),
      drawn_(draw_cluster(scenario, settings)),
      keyring_(make_keyring()),
      cluster_(world, cluster_options()),
      gateways_(add_gateway_machines()),
      nemesis_(world, all_machines(), scenario.faults, {.servers = scenario.brokers}),
      inside_(cluster_),
      repairer_(
          cluster_, losses(), cluster_.last_client(), [this] { return as_operator(); },
          drawn_.options.config.raft.election_max),
      watch_(cluster_),
      workload_(cluster_, draw_workload(scenario, settings)),
      strikes_(cluster_, nemesis_, workload_.options().topic),
      group_(cluster_, draw_group(scenario, settings, drawn_, workload_)) {
  for (const Fault& fault : scenario.faults)
    if (!fault.waits()) add_known_fault(fault);
  nemesis_.on_trigger = [this](const Fault& fault) {
    report_.struck.push_back(fault.id);
    add_known_fault(fault);
  };
  if (scenario.other_shards) nemesis_.on_start = [this](uint32_t i) { redraw_shards(i); };
  nemesis_.on_model_fault = [this](const Fault& fault) { strike(fault); };
  nemesis_.on_heal = [this] {
    strikes_.heal();
    finish_upgrade();
    restart_gateways();
  };
  strikes_.on_damage = [this](uint32_t broker) {
    losses().note_damage(broker, /*careful=*/!strikes_.beyond_promise());
  };
  nemesis_.leaves = [](const Stop& stop) { return SimCluster::left(stop); };
  inside_.calm = [this](const PartitionKey& key, Instant now) { return is_calm(key, now); };
  inside_.only_fills_a_disk = scenario.within_promise && scenario.faults.size() == 2 &&
                              scenario.has(FaultKind::kDiskFull) && scenario.has(FaultKind::kHeal);
  const auto is_plain = [](const Fault& f) {
    return f.kind == FaultKind::kKill || f.kind == KafkaFault::kMove ||
           f.kind == KafkaFault::kRetire || f.kind == FaultKind::kHeal;
  };
  if (scenario.has(KafkaFault::kRetire) && std::ranges::all_of(scenario.faults, is_plain))
    retirements_.emplace(cluster_);
  if (settings.on("clients.timers")) cluster_.client_timers = short_timers(drawn_.options.config);
  add_activities();
  add_operator();
  losses().begin();
}

void Run::add_in_full(std::unique_ptr<Activity> activity) {
  judged_in_full_.push_back(activity.get());
  activities_.push_back(std::move(activity));
}

void Run::add_activities() {
  const WorkloadOptions& load = workload_.options();
  // It comes first, so that the level has risen before the others finish.
  if (const auto level = settings_.get<int16_t>("upgrade.from_level"); level >= 0)
    activities_.push_back(
        make_upgrade(cluster_, nemesis_, inside_.applied(), level, scenario_.length));
  // It comes next, so that no replica moves while the others finish.
  if (settings_.on("balance")) activities_.push_back(make_balancing(cluster_, scenario_));
  add_in_full(make_placement(cluster_, settings_, load.topic, scenario_.length));
  const auto work = settings_.get<ClerkWork>("clients.clerk");
  Audit* audit = needs_audit() || work != ClerkWork::kNone ? &add_audit() : nullptr;
  if (settings_.on("topic.write_caching")) add_caching(audit);
  if (keyring_) add_security();
  if (!gateways_.empty()) add_gateways();
  if (scenario_.transactions > 0)
    activities_.push_back(
        std::make_unique<TxnWorkload>(cluster_, draw_transactions(scenario_, settings_, load)));
  if (scenario_.compaction)
    activities_.push_back(make_keyed_workload(
        cluster_, inside_.applied(),
        {load.replication_factor, load.operations, load.spread, scenario_.transactions > 0}));
  if (settings_.on("clients.books"))
    add_in_full(make_bookkeeper(cluster_, losses(), load.replication_factor, scenario_.length));
  if (work != ClerkWork::kNone)
    add_in_full(
        make_clerk(cluster_, losses(), *audit, work, load.replication_factor, scenario_.length));
  if (const auto keepers = settings_.get<uint32_t>("archive.keepers"))
    activities_.push_back(make_archivist(cluster_, keepers));
  if (settings_.on("clients.stuck")) activities_.push_back(make_stuck(cluster_, scenario_));
  if (scenario_.raw_clients)
    activities_.push_back(std::make_unique<RawClients>(
        cluster_, workload_.history(), RawClientsOptions{load.topic, load.partitions}));
  if (scenario_.probes)
    activities_.push_back(
        make_probes(cluster_, {load.replication_factor, load.spread,
                               scenario_.members > 0 ? GroupWorkloadOptions().group : "",
                               scenario_.run == RunKind::kSurvivable}));
  const auto copies = static_cast<int16_t>(std::min(scenario_.replicas, scenario_.brokers));
  const bool append_time = scenario_.has(FaultKind::kClockJump) &&
                           !scenario_.has(KafkaFault::kRetain) &&
                           !scenario_.has(KafkaFault::kCompact);
  if (scenario_.fleeting > Duration{})
    activities_.push_back(
        make_fleeting(cluster_, {copies, scenario_.fleeting, scenario_.length, append_time}));
  if (scenario_.recreation)
    activities_.push_back(make_recreation(cluster_, copies, scenario_.length));
  const bool takes_large =
      scenario_.client_memory == 0 &&
      time_on_link(world_.knobs(), 150_KiB) < drawn_.options.config.raft.election_min;
  if (scenario_.odd_batches)
    activities_.push_back(make_odd_batches(cluster_, copies, scenario_.length, takes_large));
  // The ids of transactional programs expire, and exhaust their epochs, on purpose.
  if (scenario_.idle_ids && scenario_.transactions == 0)
    activities_.push_back(make_idle_ids(cluster_, scenario_.length));
  if (scenario_.has(KafkaFault::kOrphan) && !scenario_.idle_ids && scenario_.transactions == 0)
    activities_.push_back(make_orphan(cluster_, copies));

  add_queues();
  add_in_full(make_absence_watch(cluster_, scenario_.faults));
  const auto has_any = [this](std::initializer_list<FaultKind> kinds) {
    return std::ranges::any_of(kinds, [this](FaultKind kind) { return scenario_.has(kind); });
  };
  if (scenario_.has(KafkaFault::kOutsize))
    activities_.push_back(make_outsize(cluster_, scenario_.length));
  if (has_any({KafkaFault::kSwell, KafkaFault::kBloat}))
    activities_.push_back(make_bulk(cluster_, copies));
  if (has_any({KafkaFault::kBloat, KafkaFault::kFlood, KafkaFault::kBigBatch}))
    activities_.push_back(make_transfers(cluster_, scenario_));
  if (has_any({KafkaFault::kInspect, KafkaFault::kConfuse, KafkaFault::kForeign}))
    activities_.push_back(make_inspector(cluster_, scenario_));
  if (std::ranges::any_of(scenario_.faults, changes_inherited, &Fault::kind))
    activities_.push_back(make_inheritor(cluster_, copies, scenario_.length));
  add_in_full(make_trash_watch(cluster_));
  add_in_full(make_dispute_watch(cluster_));
  add_in_full(make_lane_watch(cluster_, scenario_));
}

void Run::trouble() {
  if (scenario_.directories > 1) watch_directories(settings_.on("operator.replaces_disks_early"));
  nemesis_.release();
  keep_restoring_metadata();
  if (settings_.on("operator.repairs_early")) repairer_.attend();
  if (keyring_) grant_rights();
  workload_.start();
  if (scenario_.members > 0) group_.start();
  for (const auto& activity : activities_) activity->start();
  run_checked(Instant{} + scenario_.length - world_.now());
}

void Run::run_checked(Duration time) {
  const Instant end = world_.now() + time;
  while (world_.now() < end && check()) world_.run_for(50_ms);
}

// A third of the starts change nothing, so that directories are also opened as they were left.
void Run::redraw_shards(uint32_t broker) {
  const uint64_t drawn = 1 + knob(world_, Knob::kShardsAtRestart).draw(3, "how many shards");
  const uint32_t count = std::max(scenario_.directories, static_cast<uint32_t>(drawn));
  if (count == cluster_.shards_of(broker)) return;
  cluster_.set_shards(broker, count);
  ++report_.other_shards;
}

std::optional<uint32_t> Run::leader_of(int64_t partition) const {
  if (partition == kOfSchemas || partition == kOfJobs || partition == kOfAnyClient) {
    const std::optional<PartitionKey> key = strikes_.key_of(partition);
    return key ? cluster_.leader_of(*key) : std::nullopt;
  }
  const auto is_meant = [&](const Partition* p) {
    return p->is_leader() && (partition < 0 ? p->topic_name() == kOffsetsTopic
                                            : p->topic_name() == workload_.options().topic &&
                                                  p->key().partition == partition);
  };
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.serving(i) && std::ranges::any_of(cluster_.node(i)->partitions(), is_meant))
      return i;
  return std::nullopt;
}

void Run::change_cluster(const Fault& fault) {
  if (!workload_.topic_created()) return;
  const auto took = [this, kind = fault.kind] { nemesis_.took(kind); };
  if (fault.kind == KafkaFault::kRetire)
    return workload_.retire(fault.nodes[0] + 1, fault.amount, took);
  if (fault.amount < 0 || fault.amount >= scenario_.partitions) return;
  std::vector<uint32_t> brokers;
  for (const uint32_t node : fault.nodes) brokers.push_back(node + 1);
  workload_.change(static_cast<int32_t>(fault.amount), brokers, took);
}

void Run::add_known_fault(const Fault& fault) {
  // These errands excuse no delay and no election.
  if (fault.kind == KafkaFault::kAdminister && Errand{fault.words[0]} <= Errand::kSurvey) return;
  known_faults_.push_back(fault);
  if (!Profile::damages(fault.kind) || fault.nodes.front() >= scenario_.brokers) return;
  foresee_damage(fault);
}

void Run::strike(const Fault& fault) {
  if (std::ranges::any_of(fault.nodes, [&](uint32_t i) { return i >= scenario_.brokers; })) return;
  note_kafka_fault(cluster_, fault);
  const FaultKind kind = fault.kind;
  if (kind == KafkaFault::kMove || kind == KafkaFault::kElect || kind == KafkaFault::kRetire)
    return change_cluster(fault);
  if (kind == KafkaFault::kPauseLeader || kind == KafkaFault::kStallLeader)
    return strike_leader(fault);
  if (kind == KafkaFault::kRuin) return strike_ruin(fault);
  if (!is_request(kind) && kind != KafkaFault::kUpgrade) return strikes_.begin(fault);
  for (const auto& activity : activities_)
    if (activity->request(fault)) nemesis_.took(kind);
}

// The operator upgrades the remaining brokers, because some clients wait for a newer level.
void Run::finish_upgrade() {
  for (uint32_t i = 0; i < scenario_.brokers; ++i)
    for (const auto& activity : activities_)
      activity->request({.kind = KafkaFault::kUpgrade, .at = world_.now(), .nodes = {i}});
}

void Run::strike_leader(const Fault& fault) {
  const std::optional<uint32_t> leader = leader_of(fault.amount);
  if (!leader) return;
  nemesis_.took(fault.kind);
  const Instant now = world_.now();
  if (fault.kind == KafkaFault::kPauseLeader)
    return nemesis_.begin({fault.id, FaultKind::kPause, now, fault.duration, {*leader}});
  // Clients fill its tail, and the next leader overwrites that while the sync is still under way.
  const NodeId node = cluster_.broker(*leader);
  for (uint32_t i = 0; i < world_.disk_count(node); ++i)
    world_.disk(node, i).stick_syncs(now + fault.duration);
  note_fault(world_, node, fault,
             fmt::format("has a disk whose syncs hang for {} ms", fault.duration.ms()));
  nemesis_.begin({fault.id, FaultKind::kIsolate, now, fault.duration * 2 / 3, {*leader}, 1});
}

// A broker that lost one of its disks goes on without it. Its operator replaces the disk soon, or
// only when everything else has healed.
void Run::watch_directories(bool replaces_early) {
  world_.after(500_ms, [this, replaces_early] {
    const auto lost_one = [&](uint32_t i) { return cluster_.failed_directory(i).has_value(); };
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
      report_.directories_failed += lost_one(i) ? 1 : 0;
    if (replaces_early || nemesis_.healed()) nemesis_.repair_directories(lost_one);
    watch_directories(replaces_early);
  });
}

// True if no fault can explain an election now. Damage and retirement may act long after they came.
bool Run::is_calm(const PartitionKey& key, Instant now) const {
  if (now <= Instant{} + 3_s || now >= Instant{} + scenario_.length) return false;
  const bool moves = scenario_.has(KafkaFault::kMove) || scenario_.has(KafkaFault::kElect) ||
                     settings_.on("balance") || settings_.on("placement.factors") ||
                     settings_.on("queues.run_once");
  if (moves && key != kMetadataPartition) return false;
  if (scenario_.leader_return > 0 && is_led_by_preferred(cluster_, key)) return false;
  const Duration recovers = drawn_.options.config.raft.election_max * 5 + 2_s;
  return std::ranges::none_of(known_faults_, [&](const Fault& f) {
    const bool harmless = f.kind == FaultKind::kClockJump || f.kind == FaultKind::kClockDrift ||
                          f.kind == KafkaFault::kBigBatch;
    const bool lasts = Profile::damages(f.kind) || f.kind == KafkaFault::kRetire ||
                       f.kind == FaultKind::kRestartStorm || f.kind == KafkaFault::kRuin ||
                       f.kind == KafkaFault::kAdminister ||
                       (is_aimed(f.kind) && f.kind != KafkaFault::kUpgrade);
    return !harmless && f.at <= now && (lasts || now < f.at + f.duration + recovers);
  });
}

}  // namespace taffrail::sim
