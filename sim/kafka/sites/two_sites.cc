#include "sim/kafka/sites/two_sites.h"

#include <algorithm>

#include "controller/controller.h"
#include "sim/explore/story.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/drills/drills.h"
#include "sim/kafka/mirror/judge.h"
#include "sim/kafka/run/draw.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/tier/judge.h"
#include "sim/kafka/topic_names.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim::sites {
namespace {

constexpr History::Names kOfMirrors{"I-F1 same records", "I-F2 nothing missing",
                                    "I-F2 nothing missing", "I-F4 writes stored",
                                    "I-F7 catches up"};
constexpr History::Names kOfBuckets{kSameAnswers, kSameAnswers, kReadable, kSameAnswers,
                                    "I-O5 catches up"};

}  // namespace

TwoSites::TwoSites(World& in, const Scenario& written, const RunSettings& set)
    : world(in),
      scenario(written),
      settings(set),
      history(in, has_mirrors(written) ? kOfMirrors : kOfBuckets),
      sizes_{written.brokers - brokers_at_west(written), brokers_at_west(written)} {
  const SecurityOptions security = draw_security(scenario, settings);
  if (security.tls || security.secret || security.has_logins())
    keyring_.emplace(world, security, scenario.brokers, scenario.clients);
  std::vector<NodeId> machines;
  Duration election_timeout;
  for (const Site site : {kEast, kWest}) {
    ClusterOptions shape = options_of(site);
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
  // The store's machine comes last, so that the brokers have the numbers that faults use.
  if (has_store(scenario)) add_store();
  if (has_mirrors(scenario)) {
    mirrors = std::make_unique<MirrorJudge>(world, history);
    mirrors->tombstones_expire =
        settings.on("mirror.tombstone_ms") || settings.on("broker.tombstone_retention_ms");
    history.readers.push_back(mirrors.get());
  }
  for (const Site site : {kEast, kWest}) watch(site);
  if (!scenario.has(FaultKind::kClockJump) && !scenario.has(FaultKind::kClockDrift))
    history.clock_error_ms =
        world.knobs().clock.wall_offset_max.ms() + world.knobs().clock.drift_ppm_max / 2 + 1;
}

TwoSites::~TwoSites() = default;

ClusterOptions TwoSites::options_of(Site site) {
  ClusterOptions shape = draw_cluster(scenario, settings).options;
  shape.brokers = sizes_[site];
  shape.seeds = shape.controllers = 0;
  shape.clients = site == kEast ? 0 : scenario.clients;
  shape.starts.assign(has_store(scenario) ? shape.brokers : 0, Duration{});
  if (has_store(scenario))
    shape.prepare = [this, site](uint32_t i, Node& node) { equipped_[site].prepare(i, node); };
  std::ranges::rotate(shape.shards,
                      shape.shards.begin() + first_broker(site) % std::ssize(shape.shards));
  shape.adjust = [this, site](uint32_t i, NodeConfig& config) {
    const uint32_t lone = site == kWest && has_late_founder(scenario) ? 1 : 0;
    if (i == lone && !config.security.super_users.empty())
      config.security.super_users.push_back(std::string("User:") + kLoneSuperUser);
    // A lone seed would first listen for its cluster for some seconds.
    config.is_new_cluster |= sizes_[site] == 1;
    config.tier = equipped_[site].config.tier;
    config.mirror.sources_dir = equipped_[site].config.mirror.sources_dir;
    if (has_other_url == site) config.tier.url += "/other";
    if (settings.on("tier.racks") || settings.on("tier.relay")) config.rack = std::to_string(i);
    if (!settings.on("tier.racks")) return;
    // The rolling restart that sets it has not reached the first broker.
    if (i > 0)
      config.static_configs["replica.selector.class"] =
          "org.apache.kafka.common.replica.RackAwareReplicaSelector";
  };
  NodeConfig& config = shape.config;
  group::Options& groups = config.groups;
  groups.offsets_partitions = config.transactions.partitions = 1;
  groups.offsets_replicas = config.transactions.replicas = replicas(site);
  groups.offsets_retention = 315'360'000_s;
  groups.initial_rebalance_delay = groups.share.assignment_interval = {};
  groups.session_timeout_min = groups.share.session_timeout = 1'500_ms;
  groups.share.heartbeat_interval = 200_ms;
  groups.share.queue.lock_duration = 1_s;
  groups.share.queue.delivery_limit = 25;
  if (has_tiers(scenario)) {
    groups.share.queue.read_committed = true;
    groups.share.queue.reset = queue::Config::Reset::kEarliest;
  }
  if (settings.on("mirror.memory_bytes"))
    config.mirror.memory = settings.get<uint64_t>("mirror.memory_bytes");
  // East's topics inherit this, and west would delete their old records by its own default.
  if (site == kEast) config.static_configs["log.retention.ms"] = "-1";
  // A broker whose clock has jumped back would refuse every record for good.
  config.static_configs["log.message.timestamp.after.max.ms"] = std::to_string(INT64_MAX);
  return shape;
}

void TwoSites::add_store() {
  store_.emplace(world);
  nemesis_->on_heal = [this] { store_->heal(); };
  bucket = std::make_unique<BucketJudge>(history, settings.time("tier.interval") * 4);
  history.readers.push_back(bucket.get());
  store_->page_keys = settings.get<size_t>("tier.page_keys");
  if (settings.on("tier.md5")) store_->checks = ObjectStore::Checks::kMd5;
  if (settings.on("tier.encryption")) store_->encryption = "aws:kms";
  store_->refuses_overwrites = settings.on("tier.write_once");
  store_->on_put = std::bind_front(&BucketJudge::see_put, bucket.get());
  store_->on_delete = std::bind_front(&BucketJudge::see_delete, bucket.get());
  for (const Site site : {kEast, kWest}) {
    TierConfig& tier = equipped_[site].config.tier;
    tier.credentials = settings.word("tier.credentials");
    tier.object_bytes = settings.get<uint64_t>("tier.object_bytes");
    tier.block_bytes = settings.get<uint64_t>("tier.block_bytes");
    tier.bundled_bytes = settings.get<uint64_t>("tier.bundled_bytes");
    tier.fold_rows = 2;
    if (settings.on("tier.relay"))
      tier.relay = {.section_bytes_min = 8,
                    .object_bytes = tier.object_bytes,
                    .direct_time = 1_ms * settings.get("tier.relay") * 4,
                    .bypass_time = 500_ms,
                    .object_life = 500_ms,
                    .sweep_interval = 4_s};
    if (!store_->encryption.empty()) tier.encryption = store_->encryption;
    tier.removal_interval = settings.time("tier.interval") * 2;
    if (settings.on("tier.memory_bytes")) tier.memory = settings.get<uint64_t>("tier.memory_bytes");
    store_->equip(equipped_[site],
                  site == kWest && settings.on("tier.bare_west") ? "" : name_of(site));
  }
}

void TwoSites::watch(Site site) {
  SimCluster& it = cluster(site);
  if (mirrors)
    it.mirror_sources = [this, site](uint32_t, const std::string& name) {
      return read_source(site, name);
    };
  it.on_metadata = [this, site, &it](uint32_t broker, const Entry*) {
    const Controller& controller = *it.node(broker)->controller();
    history.see_metadata(site, controller.applied(), controller.image());
  };
  insides_[site]->on_entry = std::bind_front(&History::see_entry, &history);
  losses(site).listener = &history;
  losses(site).on_metadata_cut = std::bind_front(&History::rewind, &history, site);
  if (!bucket) return;
  it.on_step = [this, &it, check = it.on_step](const PartitionKey& key, const RaftSent* sent) {
    check(key, sent);
    for (uint32_t i = 0; i < it.broker_count() && sent == nullptr; ++i) {
      const Partition* replica = it.node(i) == nullptr ? nullptr : it.node(i)->find_partition(key);
      if (replica != nullptr && replica->group() != nullptr) bucket->see_replica(*replica);
    }
  };
}

Result<> TwoSites::with_new_clients(const Client& c, const std::function<Result<>(Client&)>& body) {
  client::Cluster east(c.runtime, cluster(kEast).bootstrap());
  client::Cluster west(c.runtime, cluster(kWest).bootstrap());
  Client fresh{c.task, c.runtime, c.draws, {&east, &west}};
  Result<> done = body(fresh);
  east.close(c.task);
  west.close(c.task);
  return done;
}

void TwoSites::spawn(std::string name, std::function<void(Client&)> body) {
  Stream& draws = world.stream(StreamKind::kWorkload, kFirstSiteStream + spawned_++);
  ++running_;
  world.spawn(cluster(kWest).client(0), std::move(name),
              [this, &draws, body = std::move(body)](Task& task, Runtime& runtime) {
                (void)with_new_clients({task, runtime, draws, {}}, [&](Client& c) -> Result<> {
                  body(c);
                  return {};
                });
                --running_;
              });
}

Result<> TwoSites::outside(const Client& c, std::function<void()> action) {
  world.after({}, std::move(action));
  return c.sleep(1_ms);
}

void TwoSites::begin(std::function<void(const Fault&)> order, RunReport& report) {
  for (const Site site : {kEast, kWest}) losses(site).begin();
  for (const Fault& fault : scenario.faults)
    if (!fault.waits()) note_damage(fault);
  nemesis_->on_trigger = [this, &report](const Fault& fault) {
    report.struck.push_back(fault.id);
    note_damage(fault);
  };
  nemesis_->on_model_fault = [this, order = std::move(order)](const Fault& fault) {
    is_step(fault) ? order(fault) : strike(fault);
  };
  nemesis_->release();
}

// Each cluster numbers its brokers from 1.
void TwoSites::blame(Site site, std::optional<Violation> violation) {
  if (!violation) return;
  Violation found = completed(*std::move(violation));
  found.text.insert(0, fmt::format("at {}, ", name_of(site)));
  history.blame(std::move(found));
}

bool TwoSites::advance() {
  world.run_for(50_ms);
  const bool was_healed = std::exchange(is_healed_, nemesis_->healed());
  for (const Site site : {kEast, kWest}) {
    blame(site, insides_[site]->check_now());
    if (is_healed_ && !was_healed && gone != site) repairers_[site]->attend();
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
  if (world.failure() || gone == site) return;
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
  if (!was_rewound[site]) blame(site, losses(site).check_settled(/*can_pause=*/true));
}

void TwoSites::sum_up(const RunOptions& options, RunReport& report) {
  world.on_turn = nullptr;
  report.violation = world.failure() ? world.failure() : world.lateness;
  if (report.violation && !report.violation->at) report.violation->at = world.now();
  const bool is_cluster_lost = losses(kEast).is_cluster_lost() || losses(kWest).is_cluster_lost();
  if (is_cluster_lost && history.excuse("the cluster is lost")) report.violation.reset();
  report.acked = history.acknowledged();
  report.commits =
      static_cast<uint64_t>(std::ranges::count_if(history.commits, &Commit::is_acknowledged));
  report.asides = history.reached;
  report.asides["objects relayed"] = world.noted(*NoteKind::find("tier.relay_put"));
  report.asides["relays bypassed"] = world.noted(*NoteKind::find("tier.relay_bypass")) +
                                     world.noted(*NoteKind::find("tier.relay_give_up"));
  report.asides["entries lost"] = history.losses - (gone ? 1 : 0);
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

}  // namespace taffrail::sim::sites
