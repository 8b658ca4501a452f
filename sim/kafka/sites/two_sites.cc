#include "sim/kafka/sites/two_sites.h"

#include <algorithm>

#include "sim/explore/story.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/drills/drills.h"
#include "sim/kafka/mirror/theme.h"
#include "sim/kafka/run/draw.h"
#include "sim/kafka/topic_names.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim {

TwoSites::TwoSites(World& in, const Scenario& written, const RunSettings& set,
                   uint32_t west_brokers, uint32_t first_stream)
    : world(in),
      scenario(written),
      settings(set),
      sizes_{written.brokers - west_brokers, west_brokers},
      next_stream_(first_stream) {
  const SecurityOptions security = draw_security(scenario, settings);
  if (security.tls || security.secret || security.has_logins())
    keyring_.emplace(world, security, scenario.brokers, scenario.clients);
}

ClusterOptions TwoSites::options_of(Site site) {
  ClusterOptions shape = draw_cluster(scenario, settings).options;
  shape.brokers = sizes_[site];
  shape.seeds = shape.controllers = 0;
  shape.clients = site == kEast ? 0 : scenario.clients;
  shape.starts.clear();
  std::ranges::rotate(shape.shards,
                      shape.shards.begin() + first_broker(site) % std::ssize(shape.shards));
  shape.adjust = [this, site](uint32_t i, NodeConfig& config) {
    const uint32_t lone = site == kWest && has_late_founder(scenario) ? 1 : 0;
    if (i == lone && !config.security.super_users.empty())
      config.security.super_users.push_back(std::string("User:") + kLoneSuperUser);
    // A lone seed would first listen for its cluster for some seconds.
    config.is_new_cluster |= sizes_[site] == 1;
    config.tier = equipped_[site].config.tier;
  };
  NodeConfig& config = shape.config;
  config.groups.offsets_partitions = config.transactions.partitions = 1;
  config.groups.offsets_replicas = config.transactions.replicas = replicas(site);
  config.groups.share.assignment_interval = {};
  config.groups.share.session_timeout = 1'500_ms;
  config.groups.share.queue.lock_duration = 1_s;
  config.groups.share.queue.delivery_limit = 25;
  // East's topics inherit this, and west would delete their old records by its own default.
  if (site == kEast) config.static_configs["log.retention.ms"] = "-1";
  // A broker whose clock has jumped back would refuse every record for good.
  config.static_configs["log.message.timestamp.after.max.ms"] = std::to_string(INT64_MAX);
  return shape;
}

void TwoSites::build(bool has_store, const std::function<void(Site, ClusterOptions&)>& adapt) {
  std::vector<NodeId> machines;
  Duration election_timeout;
  for (const Site site : {kEast, kWest}) {
    ClusterOptions shape = options_of(site);
    if (has_store) {
      shape.starts.assign(shape.brokers, Duration{});
      shape.prepare = [this, site](uint32_t i, Node& node) { equipped_[site].prepare(i, node); };
    }
    adapt(site, shape);
    if (keyring_) keyring_->equip(shape);
    election_timeout = shape.config.raft.election_max;
    insides_[site].emplace(clusters_[site].emplace(world, std::move(shape)));
    std::ranges::copy(cluster(site).machines(), std::back_inserter(machines));
  }
  for (const Site site : {kEast, kWest})
    repairers_[site].emplace(
        cluster(site), losses(site), cluster(kWest).client(0),
        [this, site] { return cluster(site).bootstrap(); }, election_timeout);
  nemesis_.emplace(world, machines, scenario.faults, Nemesis::Options{.servers = scenario.brokers});
  if (!has_store) return;
  // The store's machine comes last, so that the brokers have the numbers that faults use.
  store_.emplace(world);
  nemesis_->on_heal = [this] { store_->heal(); };
}

void TwoSites::spawn(std::string name, std::function<void(SiteClient&)> body) {
  Stream& draws = world.stream(StreamKind::kWorkload, next_stream_++);
  ++running_;
  world.spawn(cluster(kWest).client(0), std::move(name),
              [this, &draws, body = std::move(body)](Task& task, Runtime& runtime) {
                client::Cluster east(runtime, cluster(kEast).bootstrap());
                client::Cluster west(runtime, cluster(kWest).bootstrap());
                SiteClient c{task, runtime, draws, {&east, &west}};
                body(c);
                east.close(task);
                west.close(task);
                --running_;
              });
}

Result<> TwoSites::outside(SiteClient& c, std::function<void()> action) {
  world.after({}, std::move(action));
  return c.sleep(1_ms);
}

Result<> TwoSites::repeat(SiteClient& c, const Step& step,
                          const std::function<Result<>(Duration)>& attempt) {
  const Instant began = world.now();
  Wait wait(world, "operator", step.usual, std::max(began, Instant{} + scenario.length));
  for (Duration pause = 20_ms;; pause = std::min(pause * 2, 250_ms)) {
    const Result<> done = attempt(world.now() - began);
    if (done) return {};
    const std::string why =
        fmt::format("the operator cannot {}: {}", step.what, done.error().text());
    c.runtime.log().debug("workload", "{}", why);
    Violation failed(step.oracle, why);
    failed.cause = step.what;
    if (auto stuck = wait.see({std::move(failed), step.left ? step.left() : 0})) {
      world.fail_run(*std::move(stuck));
      return done;
    }
    TRY(c.sleep(pause));
  }
}

void TwoSites::begin(FaultKind steps, std::function<void(const Fault&)> order, RunReport& report) {
  for (const Site site : {kEast, kWest}) losses(site).begin();
  for (const Fault& fault : scenario.faults)
    if (!fault.waits()) note_damage(fault);
  nemesis_->on_trigger = [this, &report](const Fault& fault) {
    report.struck.push_back(fault.id);
    note_damage(fault);
  };
  nemesis_->on_model_fault = [this, steps, order = std::move(order)](const Fault& fault) {
    fault.kind == steps ? order(fault) : strike(fault);
  };
  nemesis_->release();
}

std::pair<Site, uint32_t> TwoSites::broker_at(uint32_t machine) const {
  const Site site = machine < sizes_[kEast] ? kEast : kWest;
  return {site, machine - first_broker(site)};
}

void TwoSites::note_damage(const Fault& fault) {
  if (!Profile::damages(fault.kind) || fault.nodes.front() >= scenario.brokers) return;
  world.at(std::max(fault.at - Duration{1}, world.now()),
           [this, at = broker_at(fault.nodes.front())] {
             losses(at.first).note_damage(at.second, /*careful=*/false);
           });
}

void TwoSites::strike(const Fault& fault) {
  const Duration time = std::max(fault.duration, 1_ms);
  if (fault.kind == KafkaFault::kCutSites && has_mirrors(scenario)) {
    // The clients' machine still reaches both sites.
    Fault bridge{fault.id, FaultKind::kBridge, world.now(), time, {scenario.brokers}};
    for (uint32_t i = 0; i < sizes_[kEast]; ++i) bridge.nodes.push_back(i);
    nemesis_->begin(bridge);
  } else if (fault.kind == KafkaFault::kLoseSite && has_mirrors(scenario)) {
    const Site site = fault.amount == 0 ? kEast : kWest;
    for (uint32_t i = 0; i < sizes_[site]; ++i)
      nemesis_->begin(
          {fault.id, FaultKind::kPowerCut, world.now(), time, {first_broker(site) + i}});
  } else if (fault.kind == KafkaFault::kBucket && store_) {
    note_fault(world, store_->machine(), fault, "suffers " + fault.text());
    store_->suffer(ObjectStore::Trouble{fault.words[0]}, time);
  } else if (fault.kind == KafkaFault::kStop && fault.nodes[0] < scenario.brokers) {
    const auto [site, broker] = broker_at(fault.nodes[0]);
    if (!cluster(site).serving(broker)) return;
    cluster(site).stop(broker, [this, fault, time] {
      nemesis_->begin({fault.id, FaultKind::kKill, world.now(), time, fault.nodes});
    });
  } else if (fault.kind == KafkaFault::kStutter) {
    stutter(world, *nemesis_, fault, cluster(kWest).broker(sizes_[kWest] - 1));
  } else {
    return;
  }
  nemesis_->took(fault.kind);
}

void TwoSites::take_down(FaultKind how, Site site, BrokerId broker, Duration time) {
  const uint32_t number = static_cast<uint32_t>(broker.value) - 1;
  if (Profile::damages(how)) losses(site).note_damage(number, /*careful=*/false);
  nemesis_->begin({0, how, world.now(), time, {first_broker(site) + number}});
}

void TwoSites::restart(Site site) {
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    take_down(FaultKind::kKill, site, id_of_broker(i), 1_ms);
}

void TwoSites::copy_disks(Site site) {
  copies_.clear();
  copied_commits_ = insides_[site]->commits();
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d)
      copies_.push_back(
          copy_of(world.disk(cluster(site).broker(i), d), knob(world, Knob::kMirrors)));
}

void TwoSites::put_disks_back(Site site) {
  restart(site);
  auto image = copies_.begin();
  for (uint32_t i = 0; i < sizes_[site]; ++i)
    for (uint32_t d = 0; d < scenario.directories; ++d) {
      SimDisk& disk = world.disk(cluster(site).broker(i), d);
      disk.image() = std::move(*image);
      *image++ = copy_of(disk, knob(world, Knob::kTiers));
    }
  insides_[site]->rewind(copied_commits_);
}

// Each cluster numbers its brokers from 1.
void TwoSites::blame(Site site, std::optional<Violation> violation) {
  if (!violation) return;
  Violation found = completed(*std::move(violation));
  found.text.insert(0, fmt::format("at {}, ", name_of(site)));
  if (!found.at) found.at = world.now();
  world.fail_run(std::move(found));
}

bool TwoSites::advance() {
  world.run_for(50_ms);
  const bool was_healed = std::exchange(is_healed_, nemesis_->healed());
  for (const Site site : {kEast, kWest}) {
    blame(site, insides_[site]->check_now());
    if (is_healed_ && !was_healed) repairers_[site]->attend();
    // A damaged broker may report a loss of metadata, which an operator has to confirm.
    if (is_healed_ && stays_paused != site) resume_retention(cluster(site));
  }
  return !world.failure();
}

void TwoSites::await_clients() {
  Wait wait(world, "two sites", 10_min, Instant{} + scenario.length);
  while (running_ > 0 && advance())
    if (auto stuck = wait.see({"the clients of the two sites did not end"}))
      world.fail_run(*std::move(stuck));
}

void TwoSites::judge_site(Site site) {
  if (world.failure()) return;
  Wait wait(world, "site", 60_s);
  while (std::optional<Missing> missing = cluster(site).unsettled()) {
    blame(site, wait.see(*std::move(missing)));
    if (!advance()) return;
  }
  const auto refuses = [&](uint32_t broker) { return repairers_[site]->refuses_start(broker); };
  for (const Violation& found : insides_[site]->check_settled(losses(site).damaged(), refuses))
    blame(site, found);
  repairers_[site]->leave();
  // Brokers cannot always tell that their disks were put back.
  if (!has_copy()) blame(site, losses(site).check_settled(/*can_pause=*/true));
}

void TwoSites::sum_up(const RunOptions& options, RunReport& report) {
  world.on_turn = nullptr;
  report.violation = world.failure() ? world.failure() : world.lateness;
  if (report.violation && !report.violation->at) report.violation->at = world.now();
  for (const Site site : {kEast, kWest}) {
    report.elections += insides_[site]->elections();
    report.truncations += insides_[site]->truncations();
    report.repairs += insides_[site]->repairs();
    repairers_[site]->sum_up(report);
    for (uint32_t i = 0; i < sizes_[site]; ++i)
      report.recoveries += world.incarnation(cluster(site).broker(i)) - 1;
  }
  for (const FaultSyntax& row : fault_kinds())
    if (const uint64_t n = nemesis_->took_effect(row.kind))
      report.faults[std::string(row.name)] = n;
  for (const Stop& stop : world.stops())
    report.stops.push_back(fmt::format("{}: {}", world.name(stop.node), stop.why));
  const TopicNames east(cluster(kEast));
  const TopicNames west(cluster(kWest));
  if (options.time_line)
    report.time_line = time_line_of(
        world.trace(), report.violation, options.shown,
        [&](const std::string& text) { return west.replace_ids(east.replace_ids(text)); });
  if (!report.violation || (options.recording != nullptr && !options.time_line)) return;
  east.replace_ids(*report.violation);
  west.replace_ids(*report.violation);
}

}  // namespace taffrail::sim
