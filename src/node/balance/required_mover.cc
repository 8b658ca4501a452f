#include "node/balance/required_mover.h"

#include <fmt/core.h>

#include <algorithm>

#include "controller/balance/required_moves.h"
#include "controller/broker_list.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "node/balance/balancer_status.h"
#include "node/balance/usage_survey.h"

namespace taffrail {
namespace {

const NoteKind kNoteRequiredMove("balance.require");

// A move that was planned up to kFullDiskPercent may end slightly above it.
constexpr uint32_t kFilledTargetPercent = kFullDiskPercent + 3;
constexpr Duration kBetweenRequiredRounds = 250_ms;
constexpr Duration kRequiredPoll = 1_s;
constexpr const char* kNoSpaceFinding = "no space for replicas";

// Brokers before version 0.3 report nothing. Their disks count as empty, and partitions as large.
Usage assume_usage(BrokerContext& broker, const std::vector<PartitionKey>& keys) {
  constexpr ByteCount kUnlimited = ByteCount{1} << 60U;
  Usage usage;
  for (const BrokerId id : broker.alive_brokers()) usage.disks[id] = {{kUnlimited, kUnlimited}};
  for (const PartitionKey& key : keys)
    if (const Leadership* known = broker.leaders().find(key);
        known != nullptr && usage.disks.contains(known->leader)) {
      usage.partitions[key].size = kLargePartition;
      usage.partitions[key].leader = known->leader;
    }
  return usage;
}

// The brokers that the move takes the partition from, and that are being decommissioned.
std::vector<BrokerId> emptied_brokers(const ClusterImage& image, const RunningMove& move) {
  std::vector<BrokerId> left = move.from;
  std::erase_if(left, [&](BrokerId id) {
    return retirement_of(image, id) != Retirement::kReplicas || std::ranges::count(move.to, id) > 0;
  });
  return left;
}

std::vector<std::pair<PartitionKey, BrokerId>> targets_of_decommissions(const ClusterImage& image) {
  std::vector<std::pair<PartitionKey, BrokerId>> targets;
  const auto leaves = [&](const auto& broker) {
    return retirement_of(image, broker.first) == Retirement::kReplicas;
  };
  if (std::ranges::none_of(image.brokers(), leaves)) return targets;
  for (const RunningMove& move : moves_in_progress(image).required)
    if (!emptied_brokers(image, move).empty())
      for (const BrokerId id :
           added_brokers(brokers_of(image.find_partition(move.key)->original), move.to))
        targets.emplace_back(move.key, id);
  return targets;
}

}  // namespace

Instant RequiredMover::take_round(Task& task, bool is_asked) {
  const Instant watch_at = watch_targets(task);
  if (task.cancelled()) return Instant::never();
  if (!controller_.is_leader() ||
      (unfit_since_.empty() && Requirements(controller_.image()).are_met())) {
    publish({});
    return watch_at;
  }
  if (!is_asked && runtime_.now() < next_round_at_) return next_round_at_;
  const int64_t index = controller_.applied().value;
  MovesInProgress running = moves_in_progress(controller_.image());
  ClusterLayout layout =
      ClusterLayout::with_requirements(controller_.image(), broker_.alive_brokers());
  take_back_stalled(layout, running);
  const PlanOptions options{.disk_percent = balance_disk_percent(controller_.image()),
                            .pause = [&task] { give_way(task); }};
  // A draft without sizes shows which partitions have to be measured.
  Backlog backlog{plan_required_moves(layout, {}, options), {}, {}};
  BalanceStep step;
  if (!backlog.plan.moves.empty()) {
    backlog.usage = measure(task, backlog.plan, running);
    if (task.cancelled()) return Instant::never();
    for (ClusterLayout::Broker& broker : layout.brokers)
      if (!backlog.usage.disks.contains(broker.id)) broker.is_alive = broker.accepts = false;
    Usage reserved = backlog.usage;
    reserve_space(reserved, all_moves(running));
    backlog.plan = plan_required_moves(layout, reserved, options);
    step = next_required_step(controller_.image(), backlog.plan, running, backlog.usage);
  }
  backlog.obstacle = describe_obstacle(backlog.plan, step);
  publish(std::move(backlog));
  if (!step.start.empty() && controller_.is_leader()) start(task, index, step.start);
  next_round_at_ = runtime_.now() + kBetweenRequiredRounds;
  return runtime_.now() + kRequiredPoll;
}

Instant RequiredMover::watch_targets(Task& task) {
  if (!controller_.is_leader() || targets_of_decommissions(controller_.image()).empty()) {
    unfit_since_.clear();
    return watch_at_ = Instant::never();
  }
  watch_at_ = std::min(watch_at_, runtime_.now() + broker_.config().replica_lag_max);
  if (runtime_.now() < watch_at_) return watch_at_;
  const Usage usage = measure(task, {}, {});
  const auto before = std::exchange(unfit_since_, {});
  for (const auto& target : targets_of_decommissions(controller_.image())) {
    const DiskUsage* disk = usage.disk_of(target.second, target.first);
    if (disk == nullptr || !disk->stays_within(kFilledTargetPercent, 0))
      unfit_since_[target] = before.contains(target) ? before.at(target) : runtime_.now();
  }
  return watch_at_ = runtime_.now() + kRequiredPoll;
}

void RequiredMover::take_back_stalled(ClusterLayout& layout, MovesInProgress& running) const {
  const auto number_of = [&](BrokerId id) {
    return static_cast<uint32_t>(std::ranges::find(layout.brokers, id, &ClusterLayout::Broker::id) -
                                 layout.brokers.begin());
  };
  for (const auto& [target, since] : unfit_since_) {
    const auto& [key, unfit] = target;
    const auto move = std::ranges::find(running.required, key, &RunningMove::key);
    if (move == running.required.end() || runtime_.now() < since + broker_.config().replica_lag_max)
      continue;
    const std::vector<BrokerId> emptied = emptied_brokers(controller_.image(), *move);
    if (emptied.empty() || std::ranges::count(move->to, unfit) == 0) continue;
    const auto topic = std::ranges::find(layout.topics, key.topic, &ClusterLayout::Topic::id);
    const auto& partition = layout.partitions[topic->first + static_cast<uint32_t>(key.partition)];
    std::replace(layout.replicas.begin() + partition.first, layout.replicas.begin() + partition.end,
                 number_of(unfit), number_of(emptied.front()));
    running.required.erase(move);
  }
}

Usage RequiredMover::measure(Task& task, const BalancePlan& draft, const MovesInProgress& running) {
  std::vector<PartitionKey> keys;
  for (const PlannedMove& move : draft.moves) keys.push_back(move.key);
  for (const RunningMove& move : all_moves(running)) keys.push_back(move.key);
  const ClusterImage& image = controller_.image();
  if (feature_level(image, kFormatVersion) < 3) return assume_usage(broker_, keys);
  std::map<BrokerId, std::vector<PartitionKey>> questions;
  for (const BrokerId id : broker_.alive_brokers()) questions[id] = {};
  for (const PartitionKey& key : keys)
    if (const PartitionRecord* partition = image.find_partition(key))
      for (const ReplicaId& replica : partition->everywhere())
        if (const auto asked = questions.find(replica.node); asked != questions.end())
          asked->second.push_back(key);
  return survey_usage(task, broker_, peers_, questions);
}

// The next round plans again whatever is refused or lost.
void RequiredMover::start(Task& task, int64_t planned_at, const std::vector<PlannedMove>& moves) {
  BalanceCommand command{planned_at, {}};
  for (const PlannedMove& move : moves) {
    command.moves.push_back({move.key.topic, move.key.partition, move.to});
    runtime_.note(kNoteRequiredMove, [&](Note& note) {
      note.says("asks to move {} of {} bytes from {} to {}, for the goal {}", move.key.text(),
                move.size, list_of(move.from), list_of(move.to), name_of(move.goal))
          .about(subject::log(move.key.text()));
    });
  }
  const Result<ControllerReply> reply = controller_.submit(task, command, runtime_.now() + 5_s);
  for (size_t i = 0; reply && i < std::min(moves.size(), reply->items.size()); ++i)
    if (reply->items[i].error == protocol::ErrorCode::kNone && moves[i].key.partition == 0 &&
        moves[i].from.size() != moves[i].to.size())
      if (const TopicRecord* topic = controller_.image().find_topic(moves[i].key.topic))
        runtime_.log().info("balancer", "topic {} changes from {} to {} replicas", topic->name,
                            moves[i].from.size(), moves[i].to.size());
}

std::string RequiredMover::describe_obstacle(const BalancePlan& plan,
                                             const BalanceStep& step) const {
  const ClusterImage& image = controller_.image();
  if (plan.stuck.empty() && step.postpone.empty()) return {};
  if (plan.stuck.empty())
    return fmt::format("{} cannot move, because {}",
                       partition_name_in(image, step.postpone.front().key),
                       step.postpone.front().why);
  const auto& [goal, keys] = *plan.stuck.begin();
  return fmt::format(
      "{} partition(s), including {}, cannot {}: {}", keys.size(),
      partition_name_in(image, keys.front()),
      goal == BalanceGoal::kFactor ? "gain replicas"
                                   : "be moved off the brokers that are being decommissioned",
      plan.without_space.empty()
          ? "too few other brokers are running and accept replicas"
          : fmt::format("broker {} has too little free space, a failed data directory or a stray "
                        "log of the partition",
                        list_of({plan.without_space.begin(), plan.without_space.end()})));
}

// Health reports absent brokers and missing leaders by itself.
void RequiredMover::publish(Backlog backlog) {
  const BalancePlan& plan = backlog.plan;
  if (!plan.stuck.empty() && backlog_.plan.stuck.empty())
    runtime_.log().warn("balancer", "{}", backlog.obstacle);
  if (plan.without_space.empty())
    broker_.notices().erase(kNoSpaceFinding);
  else
    broker_.notices()[kNoSpaceFinding] = {
        backlog.obstacle +
            ". Free some space, repair the directory, purge the stray log, or add a broker",
        plan.stuck.contains(BalanceGoal::kDecommission)};
  backlog_ = std::move(backlog);
}

}  // namespace taffrail
