// The cluster has healed. Slow work comes to its end, and the clients leave.
#include <algorithm>

#include "sim/kafka/run/run.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/watches/leader_watch.h"
#include "storage/store.h"

namespace taffrail::sim {
namespace {

// The last entry of each log of a broker rots while its power is off.
void cut_power_and_rot_ends(SimCluster& cluster, World& world, uint32_t broker) {
  std::vector<Log::Place> ends;
  const auto add = [&](const Log& log) {
    if (const auto place = log.place_of(log.last_index()); place && place->segment != 0)
      ends.push_back(*place);
  };
  for (const Partition* partition : cluster.node(broker)->partitions()) add(partition->log());
  add(cluster.node(broker)->find_group(kMetadataPartition)->log());
  const NodeId node = cluster.broker(broker);
  world.power_cut(node);
  for (const Log::Place& end : ends)
    (void)world.disk(node).rot_at(end.file, end.offset, 40, 3, knob(world, Knob::kLostMajority));
}

// A follower counts as caught up once it has the entries in memory, which may be before its sync.
bool has_synced_all_commits(SimCluster& cluster, uint32_t broker) {
  if (!cluster.serving(broker)) return false;
  const auto is_synced = [&](const Log& log, const PartitionKey& key) {
    for (uint32_t i = 0; i < cluster.broker_count(); ++i)
      if (const RaftGroup* other = cluster.replica(i, key);
          other != nullptr && other->commit() > log.durable_index())
        return false;
    return true;
  };
  taffrail::Node& node = *cluster.node(broker);
  return is_synced(node.find_group(kMetadataPartition)->log(), kMetadataPartition) &&
         std::ranges::all_of(node.partitions(), [&](const Partition* partition) {
           return is_synced(partition->log(), partition->key());
         });
}

}  // namespace

void Run::settle() {
  rotate_leaders();
  finish_group();
  for (const auto& activity : activities_) {
    if (failed() || no_topic_ || unavailable_) break;
    const bool was_late = world_.lateness.has_value();
    if (auto found = activity->finish(); check() && found && !is_excused(*found, *activity))
      blame(std::move(found));
    if (!was_late && world_.lateness && is_excused(*world_.lateness, *activity))
      world_.lateness.reset();
  }
  await_scrub();
  lose_majority();
  await_leader_return();
  follow_health();
  stop_clients();
  const auto gone = [&] {
    return workload_.readers_done() && std::ranges::all_of(activities_, &Activity::stopped);
  };
  for (int i = 0; i < 100 && check() && !gone(); ++i) world_.run_for(100_ms);
  if (!failed() && !no_topic_ && !unavailable_) blame(workload_.read_finally());
}

void Run::finish_group() {
  group_finished_ =
      scenario_.members > 0 && !no_topic_ && !unavailable_ &&
      group_.can_finish(nemesis_.core().size(), drawn_.options.config.groups.offsets_replicas);
  if (!failed() && group_finished_)
    if (auto stuck = group_.finish())
      blame(std::move(*stuck).about(subject::group(GroupWorkloadOptions().group)));
  if (check() && group_finished_ && drawn_.offsets_retention > Duration{})
    blame(group_.await_expiry(clock_spread()));
}

void Run::await_scrub() {
  const NodeConfig& config = drawn_.options.config;
  const Duration scrubbed = config.scrub_round * 2 + config.housekeeping_interval * 2 + 2_s;
  if (failed() || unavailable_ || scrubbed > 20_s ||
      std::ranges::count(losses().damaged(), true) == 0)
    return;
  const auto starts = [&](uint32_t i) { return world_.incarnation(cluster_.broker(i)); };
  std::vector<uint64_t> starts_before;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) starts_before.push_back(starts(i));
  run_checked(scrubbed);
  // The operator may restart a broker meanwhile. It then forgets what it had found, and its new
  // scrub has had less than two rounds.
  std::vector<bool> finished = losses().damaged();
  for (uint32_t i = 0; i < starts_before.size(); ++i)
    if (starts(i) != starts_before[i]) finished[i] = false;
  blame(inside_.check_scrubbed(finished));
}

// This fault goes beyond what is promised. One of three brokers loses the ends of its logs, and
// another stays away. Only an operator can say that the third holds all there was.
void Run::lose_majority() {
  if (!settings_.on("end.lost_majority") || failed() || unavailable_ || no_topic_ ||
      nemesis_.core().size() != 3)
    return;
  const uint32_t victim = settings_.get<uint32_t>("end.lost_majority") - 1;
  const uint32_t away = (victim + settings_.get<uint32_t>("end.lost_majority_away")) % 3;
  const uint32_t third = 3 - victim - away;
  const auto is_fit = [&](uint32_t i) {
    return cluster_.serving(i) && !cluster_.left(i) && !losses().damaged()[i];
  };
  const auto are_fit = [&] { return is_fit(victim) && is_fit(away) && is_fit(third); };
  // The operator's word has to be true. Otherwise the absent broker returns with committed entries
  // that the others have replaced, and rightly goes into quarantine.
  const Instant limit = std::max(world_.now(), world_.quiet_from()) + 120_s;
  while (are_fit() && !has_synced_all_commits(cluster_, third)) {
    if (world_.failure()) return;
    if (world_.now() >= limit)
      return blame(violated(
          "harness",
          "the operator cannot vouch for broker {}, which has not synced all committed entries",
          third + 1));
    world_.run_for(10_ms);
  }
  if (!are_fit()) return;
  // A partition with fewer than three replicas waits for a stopped one, even after an order, and
  // a sole replica has no other copy of its end.
  const auto has_few_voters = [](const Partition* partition) {
    return partition->group() != nullptr && partition->group()->configuration().voters.size() < 3;
  };
  for (const uint32_t i : {victim, away})
    if (std::ranges::any_of(cluster_.node(i)->partitions(), has_few_voters)) return;

  const std::vector<NodeId> survivors{cluster_.broker(victim), cluster_.broker(third)};
  losses().note_damage(victim, /*careful=*/true);
  world_.power_cut(cluster_.broker(away));
  world_.power_cut(survivors[1]);
  cut_power_and_rot_ends(cluster_, world_, victim);
  for (const NodeId node : survivors) world_.restart(node);
  repairer_.attend({away});
  require_settled("accepted loss", survivors);
  repairer_.attend();
  world_.restart(cluster_.broker(away));
  if (!failed()) require_settled("return after an accepted loss", nemesis_.core());
}

// A broker that is gone for good stays in sync for a while, and holds a return up until then.
void Run::await_leader_return() {
  if (scenario_.leader_return == 0 || failed() || unavailable_ || no_topic_) return;
  const std::vector<uint32_t> healed = brokers_among(nemesis_.core());
  const Duration usual =
      1_s * int64_t{scenario_.leader_return} * 2 + drawn_.options.config.replica_lag_max + 20_s;
  await({world_, "preferred leaders", usual},
        [&]() -> std::optional<Missing> { return find_unreturned_leader(cluster_, healed); });
  // The last new leader's entry has yet to reach all replicas.
  if (!failed()) (void)cluster_.await_settled(10_s, nemesis_.core());
}

void Run::stop_clients() {
  workload_.stop_readers();
  for (const auto& activity : activities_) activity->stop();
}

}  // namespace taffrail::sim
