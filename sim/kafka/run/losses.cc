// A run that leaves the promise: the ledger's surveys, and the operator who accepts a loss.
#include <algorithm>

#include "client/admin/admin.h"
#include "controller/controller.h"
#include "controller/image/rewinds.h"
#include "sim/kafka/access/keyring.h"
#include "sim/kafka/aimed/harm_budget.h"
#include "sim/kafka/aimed/ruin.h"
#include "sim/kafka/run/run.h"

namespace taffrail::sim {

namespace {

// Health advises an unclean election only if the missing brokers are gone for good. A link may stay
// half open for some seconds after the heal, and then a running broker seems to be missing.
bool misses_running_broker(SimCluster& cluster, const std::vector<uint32_t>& brokers) {
  for (const uint32_t one : brokers) {
    if (!cluster.serving(one)) continue;
    const std::vector<BrokerId> alive = cluster.node(one)->context().alive_brokers();
    for (const uint32_t other : brokers)
      if (other >= cluster.controller_count() && cluster.serving(other) &&
          std::ranges::count(alive, id_of_broker(other)) == 0)
        return true;
  }
  return false;
}

bool overwhelms_a_partition(const Fault& damage, const LossLedger& ledger) {
  const auto is_too_small = [&](const std::vector<ReplicaId>& voters) {
    return std::ranges::count(voters, id_of_broker(damage.nodes.front()), &ReplicaId::node) > 0 &&
           !survives(voters.size(), 1, damage.kind == FaultKind::kWipe ? 1 : 0);
  };
  return std::ranges::any_of(ledger.committed(), [&](const auto& group) {
    const Configuration& members = *group.second.members;
    return group.first != kMetadataPartition &&
           (is_too_small(members.voters) || is_too_small(members.old_voters));
  });
}

}  // namespace

// It comes after the activities, some of which take these hooks.
void Run::keep_ledger() {
  cluster_.on_start = [this, other = cluster_.on_start](uint32_t broker) {
    if (other) other(broker);
    if (damaged_[broker]) ledger().survey();
  };
  cluster_.on_metadata = [this, other = cluster_.on_metadata](uint32_t broker, const Entry* entry) {
    if (other) other(broker, entry);
    ledger().note_topics(broker, entry == nullptr);
    if (is_retention_paused(cluster_.node(broker)->controller()->image()))
      losses_paused_for_ = ledger().ends_lost(kMetadataPartition);
  };
}

void Run::note_damage(uint32_t broker, bool beyond_promise) {
  damaged_[broker] = true;
  if (beyond_promise) ledger().expose(broker);
}

void Run::foresee_damage(const Fault& fault) {
  note_damage(fault.nodes.front(), scenario_.run == RunKind::kAny);
  if (cluster_.controller_count() == 0) return;
  // Controllers do not know how many brokers will come, so an early topic has few replicas.
  for (const Instant at : {fault.at, fault.at + fault.duration})
    world_.at(std::max(at, world_.now()), [this, fault] {
      if (overwhelms_a_partition(fault, ledger())) note_damage(fault.nodes.front(), true);
    });
}

void Run::strike_ruin(const Fault& fault) {
  const std::optional<PartitionKey> key = strikes_.key_of(fault.amount);
  if (!key || nemesis_.healed()) return;
  for (const uint32_t broker : fault.nodes) note_damage(broker, /*beyond_promise=*/true);
  ruin(cluster_, nemesis_, fault, *key);
  ledger().survey();
}

client::ClusterOptions Run::as_operator() const {
  client::ClusterOptions options = cluster_.bootstrap();
  // A rule that denies all users would hide topics from the ordinary clients' user.
  if (keyring_) options.connection.security = keyring_->super_user();
  options.connection.salted_password = nullptr;
  return options;
}

void Run::repair_losses() {
  if (!ledger().is_open() || !check()) return;
  accept_loss(nemesis_.core());
  watch_holes();
}

// A broker finds damage to a segment only when it reads there, which may be at any later time.
void Run::watch_holes() {
  world_.after(1_s, [this] {
    const auto waits = [this](const Partition* partition) {
      return ledger().is_beyond_promise(partition->key()) && partition->group() != nullptr &&
             !partition->group()->trouble().empty();
    };
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
      if (cluster_.serving(i) && std::ranges::any_of(cluster_.node(i)->partitions(), waits)) {
        ledger().survey();
        workload_.go_without(as_operator());
        break;
      }
    watch_holes();
  });
}

// The operator stops the other brokers, and tells the survivors to go on without them. The
// survivors then have to settle.
void Run::accept_loss(const std::vector<NodeId>& survivors) {
  const std::vector<uint32_t> brokers = brokers_among(survivors);
  std::set<uint32_t> absent;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (std::ranges::count(brokers, i) == 0 && !cluster_.left(i)) absent.insert(i);
  for (const uint32_t i : absent) world_.power_cut(cluster_.broker(i));
  ledger().write_off(absent);
  ledger().survey();
  // The operator acts after a few elections have failed, and waits longer only if that was too
  // soon.
  const Duration brief = drawn_.options.config.raft.election_max * 3;
  std::optional<std::string> why = cluster_.await_settled(brief, survivors);
  for (int times = 0; times < 7 && why && check(); ++times) {
    const auto serves = [&](uint32_t i) { return cluster_.serving(i) || cluster_.left(i); };
    for (const uint32_t i : brokers) {
      // A lone founder is told to start uncleanly only if it is the only node.
      const bool has_company = scenario_.seeds == 1 && std::ranges::any_of(brokers, serves);
      if ((times > 0 || has_company) && needs_new_disk(i)) replace_disk(i);
      if (const auto directory = cluster_.failed_directory(i); directory && times > 2)
        replace_disk(i, directory);
    }
    // The orders also give up a broker that refuses to start.
    std::set<uint32_t> given_up = absent;
    std::ranges::copy_if(brokers, std::inserter(given_up, given_up.end()),
                         [this](uint32_t i) { return needs_new_disk(i); });
    ledger().write_off(std::move(given_up));
    ledger().survey();
    if (!std::ranges::all_of(brokers, serves)) {
      start_uncleanly(brokers);
      ledger().survey();
    }
    for (int i = 0; i < 100 && misses_running_broker(cluster_, brokers) && check(); ++i)
      world_.run_for(100_ms);
    workload_.go_without(as_operator());
    last_remedy_ = world_.now();
    why = cluster_.await_settled(times < 3 ? brief : 30_s, survivors);
  }
  if (why) require_settled("accepted loss", survivors);
  ledger().write_off(absent);
  if (check()) restore_metadata();
}

// Brokers without a controller take no requests, so they are told at a start.
void Run::start_uncleanly(const std::vector<uint32_t>& brokers) {
  ++unclean_starts_;
  for (const uint32_t i : brokers) {
    if (cluster_.left(i)) continue;
    cluster_.set_unclean(i, true);
    world_.restart(cluster_.broker(i));
  }
  const auto serves = [&](uint32_t i) { return cluster_.serving(i) || cluster_.left(i); };
  for (int i = 0; i < 200 && check() && !std::ranges::all_of(brokers, serves); ++i)
    world_.run_for(100_ms);
  for (const uint32_t i : brokers) cluster_.set_unclean(i, false);
}

// A lost entry may have lengthened a retention, so nothing may be deleted before the operator has
// set the configs again.
void Run::restore_metadata() {
  const auto has_paused = [this] {
    return losses_paused_for_ == ledger().ends_lost(kMetadataPartition);
  };
  // The record that pauses it needs the current format level.
  if (settings_.get("upgrade.from_level") < 0 && !world_.run_until(has_paused, 10_s))
    blame(violated("unpaused", "the metadata has lost entries, and {} is not set",
                   kRetentionPausedConfig)
              .about(subject::log(kMetadataPartition.text())));
  if (failed() || !ledger().is_forgotten(workload_.options().topic)) return;
  operate([this](Task& task, client::Cluster& view) {
    const WorkloadOptions& load = workload_.options();
    client::Admin admin(view);
    const Instant deadline = view.runtime().now() + 10_s;
    // A client may have created the topic again, with the default number of partitions.
    if (!admin.create_topic(
            task, {load.topic, load.partitions, load.replication_factor, load.topic_configs},
            deadline))
      (void)admin.grow_topic(task, load.topic, load.partitions, deadline);
  });
}

}  // namespace taffrail::sim
