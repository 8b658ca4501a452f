#include "sim/kafka/run/repairer.h"

#include <algorithm>
#include <ranges>

#include "base/internal_topics.h"
#include "client/admin/admin.h"
#include "node/shard/shard.h"
#include "sim/kafka/scenario.h"

namespace taffrail::sim {
namespace {

/// An operator who never ends must not keep a run's deadlines from passing.
constexpr size_t kDisturbingRemediesMax = 12;

const Stop* last_stop(const World& world, NodeId broker) {
  const auto stops = world.stops() | std::views::reverse;
  const auto last = std::ranges::find(stops, broker, &Stop::node);
  return last == stops.end() ? nullptr : &*last;
}

// Health advises an unclean election only if the missing brokers are gone for good. A link may stay
// half open for some seconds after the heal, and then a running broker seems to be missing.
bool hears_from(SimCluster& cluster, uint32_t one, uint32_t other) {
  return !cluster.serving(one) || !cluster.serving(other) || other < cluster.controller_count() ||
         std::ranges::count(cluster.node(one)->context().alive_brokers(), id_of_broker(other)) > 0;
}

bool is_in_trouble(const RaftGroup* replica) {
  return replica != nullptr && (!replica->trouble().empty() || replica->leader() == kNoBroker);
}

}  // namespace

const Repairer::Remedy Repairer::kRemedies[] = {
    {&RunReport::waiting, 0, &Repairer::needs_lone_start, &Repairer::start_uncleanly},
    {&RunReport::refused, 0, &Repairer::needs_disk, &Repairer::replace_disk},
    {&RunReport::refused, 0, &Repairer::needs_directory, &Repairer::replace_directory},
    {&RunReport::waiting, 20, &Repairer::needs_restart, &Repairer::restart_all},
    {&RunReport::waiting, 2, &Repairer::needs_election, &Repairer::elect_all},
    {&RunReport::waiting, 4, &Repairer::needs_unclean_start, &Repairer::start_uncleanly},
};

Repairer::Repairer(SimCluster& cluster, LossJudge& losses, NodeId machine,
                   std::function<client::ClusterOptions()> login, Duration election_timeout)
    : cluster_(cluster),
      world_(cluster.world()),
      losses_(losses),
      machine_(machine),
      login_(std::move(login)),
      election_timeout_(election_timeout) {}

void Repairer::attend(std::set<uint32_t> gone) {
  gone_ = std::move(gone);
  since_ = world_.now();
  if (losses_.is_ordered() && gone_.empty()) losses_.write_off({});
  if (!std::exchange(*is_attending_, true)) look();
}

void Repairer::look() {
  world_.after(100_ms, [this, is_attending = is_attending_] {
    if (*is_attending) look();
  });
  const auto brokers = std::views::iota(0U, cluster_.broker_count());
  // The flag acts ten seconds after a start.
  if (unclean_since_ && (all_present([this](uint32_t i) { return cluster_.serving(i); }) ||
                         world_.now() > *unclean_since_ + 20_s)) {
    unclean_since_.reset();
    for (const uint32_t i : brokers) cluster_.set_unclean(i, false);
  }
  // An operator whose order had an effect does not hesitate over the next damage.
  if (const uint64_t given_up = world_.noted(*NoteKind::find("partition.give_up"));
      std::exchange(given_up_, given_up) != given_up)
    attempts_.clear();
  for (const Remedy& remedy : kRemedies) {
    const auto broker = std::ranges::find_if(
        brokers, [&](uint32_t i) { return is_present(i) && (this->*remedy.is_needed)(i); });
    if (broker == brokers.end()) {
      needed_since_.erase(&remedy);
      attempts_.erase(&remedy);
      continue;
    }
    const Instant since = needed_since_.try_emplace(&remedy, world_.now()).first->second;
    const Duration delay = election_timeout_ * (remedy.timeouts << std::min(attempts_[&remedy], 4));
    if (world_.now() < since + delay) continue;
    needed_since_.erase(&remedy);
    ++attempts_[&remedy];
    taken_.push_back(&remedy);
    if (taken_.size() <= kDisturbingRemediesMax) world_.disturb();
    return (this->*remedy.take)(*broker);
  }
}

void Repairer::sum_up(RunReport& report) const {
  for (const Remedy* remedy : taken_) ++(report.*remedy->counter);
}

bool Repairer::is_present(uint32_t broker) const {
  return !gone_.contains(broker) && !cluster_.left(broker);
}

bool Repairer::all_present(const std::function<bool(uint32_t)>& are) const {
  return std::ranges::all_of(std::views::iota(0U, cluster_.broker_count()),
                             [&](uint32_t i) { return !is_present(i) || are(i); });
}

// A founder that lost its first disk before the others joined asks to empty the other disks too.
bool Repairer::refuses_start(uint32_t broker) const {
  const Stop* stop = last_stop(world_, cluster_.broker(broker));
  return stop != nullptr &&
         (stop->cause == Cause::kUnusableDirectory || stop->cause == Cause::kFirstDirectoryEmpty);
}

bool Repairer::has_just_stopped(uint32_t broker) const {
  const NodeId node = cluster_.broker(broker);
  const Stop* stop = last_stop(world_, node);
  return losses_.damaged()[broker] && !world_.up(node) && stop != nullptr && stop->at >= since_;
}

// If exactly half of the voters lose their disks, the manual asks for an unclean election, which
// loses nothing.
bool Repairer::may_give_up(const PartitionKey& key, const RaftGroup* replica) const {
  if (losses_.is_beyond_promise(key)) return true;
  if (replica == nullptr) return false;
  const Raft& raft = replica->raft();
  const Configuration& members = raft.configuration();
  const auto is_half_damaged = [this](const std::vector<ReplicaId>& voters) {
    const auto damaged = std::ranges::count_if(voters, [this](const ReplicaId& voter) {
      return losses_.damaged().at(static_cast<size_t>(voter.node.value) - 1);
    });
    return damaged > 0 && damaged * 2 >= std::ssize(voters);
  };
  return losses_.exceeds_guarantee(members) || (raft.in_doubt() && !gone_.empty()) ||
         (raft.majority_is_lost() &&
          (is_half_damaged(members.voters) || is_half_damaged(members.old_voters)));
}

void Repairer::write_off() {
  for (const uint32_t i : gone_) world_.power_cut(cluster_.broker(i));
  losses_.write_off(gone_);
  losses_.survey();
}

// A node that is the cluster's only one can start without its first shard or its metadata.
bool Repairer::needs_lone_start(uint32_t broker) {
  return has_just_stopped(broker) && cluster_.seed_count() == 1 && broker == 0 && !unclean_since_ &&
         all_present([this](uint32_t i) { return !cluster_.serving(i); }) &&
         losses_.is_beyond_promise(kMetadataPartition);
}

bool Repairer::needs_disk(uint32_t broker) {
  return has_just_stopped(broker) && refuses_start(broker);
}

void Repairer::replace_disk(uint32_t broker) {
  world_.wipe(cluster_.broker(broker));
  world_.restart(cluster_.broker(broker));
  since_ = world_.now();
}

// A restart tries a failed directory again, so the operator replaces it only after two of those.
bool Repairer::needs_directory(uint32_t broker) {
  if (!losses_.damaged()[broker] || !cluster_.failed_directory(broker)) return false;
  failed_starts_[broker].insert(world_.incarnation(cluster_.broker(broker)));
  return failed_starts_[broker].size() > 2;
}

void Repairer::replace_directory(uint32_t broker) {
  failed_starts_.erase(broker);
  world_.wipe(cluster_.broker(broker), cluster_.failed_directory(broker));
  world_.restart(cluster_.broker(broker));
}

// The only node that had entered the cluster has lost its disk. Those that it has dialled cannot
// tell that from a cluster whose other members are down, and ask to be restarted.
bool Repairer::needs_restart(uint32_t broker) {
  return losses_.damaged()[broker] && world_.noted(*NoteKind::find("node.enter_cluster")) == 1 &&
         all_present([this](uint32_t i) {
           return world_.up(cluster_.broker(i)) &&
                  cluster_.replica(i, kMetadataPartition) == nullptr;
         });
}

void Repairer::restart_all(uint32_t /*broker*/) {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!is_present(i)) continue;
    world_.kill(cluster_.broker(i));
    world_.restart(cluster_.broker(i));
  }
}

// All surviving nodes must run. A node with an empty disk serves only once the metadata is led.
bool Repairer::needs_election(uint32_t broker) {
  if (!cluster_.serving(broker)) return false;
  const auto waits = [this](const PartitionKey& key, const RaftGroup* replica) {
    return is_in_trouble(replica) && may_give_up(key, replica);
  };
  const bool is_for_metadata =
      waits(kMetadataPartition, cluster_.replica(broker, kMetadataPartition));
  if (!is_for_metadata &&
      std::ranges::none_of(cluster_.node(broker)->partitions(),
                           [&](const Partition* one) { return waits(one->key(), one->group()); }))
    return false;
  return all_present([&](uint32_t i) {
    return (is_for_metadata ? world_.up(cluster_.broker(i)) : cluster_.serving(i)) &&
           all_present([&](uint32_t other) { return hears_from(cluster_, i, other); });
  });
}

// The operator names every partition, and the brokers have to refuse the needless elections.
void Repairer::elect_all(uint32_t /*broker*/) {
  write_off();
  world_.spawn(machine_, "operator/elect", [options = login_()](Task& task, Runtime& runtime) {
    client::Cluster view(runtime, options);
    client::Admin admin(view);
    (void)admin.elect_unclean(task, {kMetadataTopic, 0}, runtime.now() + 5_s);
    if (const auto topics = view.list_topics(task, runtime.now() + 5_s))
      for (const client::TopicView& topic : *topics)
        for (const client::PartitionView& partition : topic.partitions)
          (void)admin.elect_unclean(task, {topic.name, partition.index}, runtime.now() + 5_s);
    view.close(task);
  });
}

// Brokers without a controller take no requests, so they are told at a start. The manual asks to
// let all nodes open their logs first, which a disk whose sync still hangs cannot do.
bool Repairer::needs_unclean_start(uint32_t broker) {
  if (world_.now() < world_.quiet_from()) return false;
  const auto may_go_on = [this](uint32_t i) {
    return may_give_up(kMetadataPartition, cluster_.replica(i, kMetadataPartition));
  };
  return !unclean_since_ && !cluster_.serving(broker) && all_present([this](uint32_t i) {
    return world_.up(cluster_.broker(i)) || has_just_stopped(i);
  }) && !all_present(std::not_fn(may_go_on));
}

void Repairer::start_uncleanly(uint32_t /*broker*/) {
  write_off();
  unclean_since_ = since_ = world_.now();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!is_present(i)) continue;
    cluster_.set_unclean(i, true);
    world_.restart(cluster_.broker(i));
  }
}

}  // namespace taffrail::sim
