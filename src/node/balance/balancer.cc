#include "node/balance/balancer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "controller/broker_list.h"
#include "controller/configs/features.h"
#include "controller/roles.h"
#include "node/balance/balancer_status.h"
#include "node/balance/usage_survey.h"

namespace taffrail {
namespace {

const NoteKind kNoteBalancePlan("balance.plan");
const NoteKind kNoteBalanceStart("balance.start");
const NoteKind kNoteBalanceCancel("balance.cancel");
const NoteKind kNoteBalancePause("balance.pause");

constexpr Duration kBalancerPoll = 1_s;
constexpr Duration kBetweenDiskSurveys = 10_s;
// Rounds are this far apart at least, because each of them walks all partitions.
constexpr Duration kBetweenRounds = 50_ms;
// In units of the balancer's interval: how long it stays out of an operator's way, how long new
// topics can postpone a check, and how long a move waits for the repair of its leader.
constexpr int64_t kLongIntervals = 10;

// The first running move that needs a repair or a new disk before it can end.
std::string why_moves_wait(const ClusterImage& image, const std::vector<RunningMove>& running,
                           const Usage& usage) {
  for (const RunningMove& move : running) {
    if (const PartitionUsage* known = usage.find(move.key); known != nullptr && known->is_damaged)
      return fmt::format("{} is still moving, and has a damaged replica",
                         partition_name_in(image, move.key));
    for (const BrokerId id : move.to)
      if (const DiskUsage* disk = usage.disk_of(id, move.key); disk != nullptr && disk->has_failed)
        return fmt::format("{} waits for a failed data directory of broker {}",
                           partition_name_in(image, move.key), id.value);
  }
  return {};
}

using UsageQuestions = std::map<BrokerId, std::vector<PartitionKey>>;

void ask_about(UsageQuestions& questions, const auto& moves, const std::vector<BrokerId>& alive) {
  for (const auto& move : moves)
    for (const auto& brokers : {move.from, added_brokers(move.from, move.to)})
      for (const BrokerId id : brokers)
        if (std::ranges::binary_search(alive, id)) questions[id].push_back(move.key);
}

bool has_overfull_disk(const Usage& usage, uint32_t percent) {
  for (const auto& [id, disks] : usage.disks)
    for (const DiskUsage& disk : disks)
      if (!disk.has_failed && !disk.stays_within(percent + kOverfullPoints, 0)) return true;
  return false;
}

// Describes the first of the `brokers`, which is not empty. The percentage is rounded up, as in df.
std::string why_space_lacks(const std::set<BrokerId>& brokers, const Usage& usage, uint32_t limit) {
  const BrokerId id = *brokers.begin();
  const std::string others =
      brokers.size() == 1 ? std::string()
                          : fmt::format("; broker {} cannot take replicas either",
                                        list_of({std::next(brokers.begin()), brokers.end()}));
  if (std::ranges::any_of(usage.strays, [&](const auto& stray) { return stray.first == id; }))
    return fmt::format("broker {} has stray logs, which `taffrail trash ls` lists{}", id.value,
                       others);
  ByteCount percent = 0;
  if (const auto disks = usage.disks.find(id); disks != usage.disks.end())
    for (const DiskUsage& disk : disks->second) {
      if (disk.has_failed)
        return fmt::format("a data directory of broker {} has failed{}", id.value, others);
      if (disk.total > disk.free)
        percent = std::max<ByteCount>(percent, 100 - disk.free * 100 / disk.total);
    }
  return fmt::format(
      "a disk of broker {} is {}% full, and further moves would exceed the limit of {}% ({}){}",
      id.value, percent, limit, kBalanceDiskConfig, others);
}

}  // namespace

Balancer::Balancer(BrokerContext& broker, Controller& controller, PeerChannel& peers)
    : broker_(broker),
      runtime_(broker.runtime()),
      controller_(controller),
      peers_(peers),
      required_(broker, controller, peers),
      settle_time_(broker.config().raft.election_max * 2),
      interval_(broker.config().housekeeping_interval),
      brokers_changed_at_(runtime_.now()),
      planned_at_(runtime_.now()),
      moved_at_(runtime_.now()),
      disks_measured_at_(runtime_.now()) {
  (void)brokers_have_changed();
}

bool Balancer::brokers_have_changed() {
  std::map<BrokerId, std::optional<std::string>> racks;
  for (const auto& [id, broker] : controller_.image().brokers())
    if (!is_controller_only(controller_.image(), id)) racks[id] = broker.rack;
  return std::exchange(racks_, racks) != racks;
}

void Balancer::on_applied(const Entry* entry) {
  std::vector<MetadataRecord> records;
  if (entry != nullptr && entry->meta.kind == EntryKind::kCommand)
    records = decode_records(entry->payload).value_or(records);
  bool has_move = false;
  bool may_change_brokers = entry == nullptr;
  bool matters = records.empty();
  for (const MetadataRecord& record : records) {
    const auto* placement = std::get_if<SetPlacement>(&record);
    const auto* configs = std::get_if<SetConfigs>(&record);
    if (std::holds_alternative<MovePartition>(record) ||
        std::holds_alternative<FinishMove>(record)) {
      has_move = true;
    } else if (std::holds_alternative<CreateTopic>(record) ||
               std::holds_alternative<AddPartitions>(record) ||
               std::holds_alternative<DeleteTopic>(record)) {
      topics_changed_at_ = runtime_.now();
    } else if (placement != nullptr && placement->placement == TopicPlacement::kAutomatic) {
      reassigned_.erase(placement->topic);
      is_plan_due_ = true;
    } else if (placement != nullptr && has_move) {
      reassigned_.insert(placement->topic);
      reassigned_at_ = runtime_.now();
    } else if (std::holds_alternative<RegisterBroker>(record) ||
               std::holds_alternative<UnregisterBroker>(record)) {
      may_change_brokers = true;
      if (const auto* started = std::get_if<RegisterBroker>(&record))
        std::erase(controller_.unfit, started->broker.replica.node);
    } else if (std::holds_alternative<SetReplicationFactor>(record)) {
      is_plan_due_ = true;
    } else if (placement == nullptr && !(configs != nullptr && configs->topic.is_zero()) &&
               !std::holds_alternative<SetBrokerConfigs>(record) &&
               !std::holds_alternative<SetFeature>(record)) {
      continue;
    }
    matters = true;
  }
  if (may_change_brokers && brokers_have_changed()) {
    brokers_changed_at_ = runtime_.now();
    reassigned_.clear();
    is_plan_usable_ = false;
    is_plan_due_ = true;
  }
  if (!matters) return;
  has_layout_changed_ = has_changed_ = true;
  changed_.notify_all();
}

void Balancer::run(Task& task) {
  while (!task.cancelled()) {
    has_changed_ = false;
    const uint64_t asked = questions_;
    Instant due = required_.take_round(task, asked > answered_);
    if (task.cancelled()) return;
    if (controller_.is_leader()) {
      due = std::min(due, find_unfit_brokers(task));
      due = std::min(due, take_round(task, asked > answered_));
    } else {
      controller_.unfit.clear();
      plan_ = {};
      usage_ = {};
      absent_since_.clear();
      damaged_since_.clear();
      reported_pause_.reset();
      is_plan_usable_ = is_busy_ = false;
      is_plan_due_ = has_layout_changed_ = true;
    }
    if (task.cancelled()) return;
    if (asked > answered_) {
      answer_ = controller_.is_leader() ? Result<protocol::BalancingStatus>(status())
                                        : fail(Errc::kNotLeader, "the controller has changed");
      answered_ = asked;
      answers_.notify_all();
    }
    // A new leader applies an entry of its own, which wakes this fiber.
    if (due != Instant::never() && !runtime_.sleep_for(task, kBetweenRounds)) return;
    if (!has_changed_) (void)changed_.wait(task, due);
  }
}

Instant Balancer::find_unfit_brokers(Task& task) {
  const ClusterImage& image = controller_.image();
  if (image.brokers().size() < 2 || feature_level(image, kFormatVersion) < 3)
    return Instant::never();
  if (runtime_.now() >= disks_measured_at_ + kBetweenDiskSurveys) {
    UsageQuestions questions;
    for (const BrokerId id : broker_.alive_brokers()) questions[id] = {};
    const Usage usage = survey_usage(task, broker_, peers_, questions);
    const auto has_space = [](const DiskUsage& disk) {
      return disk.stays_within(kFullDiskPercent, 0);
    };
    controller_.unfit.clear();
    for (const auto& [id, disks] : usage.disks)
      if (!std::ranges::all_of(disks, has_space)) controller_.unfit.push_back(id);
    disks_measured_at_ = runtime_.now();
  }
  return disks_measured_at_ + kBetweenDiskSurveys;
}

Result<protocol::BalancingStatus> Balancer::describe(Task& task, Instant deadline) {
  const uint64_t question = ++questions_;
  has_changed_ = true;
  changed_.notify_all();
  while (answered_ < question) TRY(answers_.wait(task, deadline));
  return answer_;
}

Balancer::Situation Balancer::look() {
  const ClusterImage& image = controller_.image();
  Situation now{controller_.applied().value, is_balancing_enabled(image, broker_.config().balances),
                broker_.alive_brokers(), moves_in_progress(image), std::nullopt};
  std::erase_if(absent_since_, [&](const auto& absent) {
    return image.find_broker(absent.first) == nullptr ||
           std::ranges::binary_search(now.alive, absent.first);
  });
  for (const auto& [id, broker] : image.brokers())
    if (!std::ranges::binary_search(now.alive, id) && !is_controller_only(image, id))
      absent_since_.emplace(id, runtime_.now());
  if (!absent_since_.empty()) brokers_changed_at_ = runtime_.now();
  const Duration quiet = interval_ * kLongIntervals;
  if (runtime_.now() >= reassigned_at_ + quiet) reassigned_.clear();
  std::erase_if(reassigned_, [&](const TopicId& id) { return image.find_topic(id) == nullptr; });

  now.pause = why_balancing_pauses(image, now.moves, now.alive);
  if (!now.pause && !required_.backlog().plan.moves.empty())
    now.pause = "a topic is changing its number of replicas";
  // An operator who empties a broker topic by topic must not see it refilled.
  if (!now.pause && !reassigned_.empty())
    now.pause = fmt::format("the topic {} was reassigned manually less than {} seconds ago",
                            image.find_topic(*reassigned_.begin())->name, quiet.ms() / 1000);
  // More brokers may be about to join, or to restart.
  if (!now.pause && absent_since_.empty() && runtime_.now() < brokers_changed_at_ + settle_time_)
    now.pause = "a broker has just joined, left or returned";
  return now;
}

Instant Balancer::take_round(Task& task, bool is_asked) {
  Situation now = look();
  const bool may_start = now.is_enabled && !now.pause;
  if (controller_.image().topics().empty() && !is_asked) {
    is_plan_due_ = false;
    planned_at_ = runtime_.now();
    return runtime_.now() + interval_;
  }
  if (is_plan_usable_ && !may_start) {
    is_plan_usable_ = false;
    is_plan_due_ = is_plan_due_ || !plan_.moves.empty();
  }
  report_pause(now.is_enabled && (is_busy_ || is_plan_due_) ? now.pause : std::nullopt);
  if (wants_plan(now, is_asked)) {
    make_plan(task, now);
    now = look();
  }
  take_step(task, now);
  if (!now.moves.of_balancer.empty() || (is_plan_usable_ && !plan_.moves.empty()))
    return runtime_.now() + kBalancerPoll;
  if (!now.is_enabled) return runtime_.now() + interval_;
  const Instant settled = brokers_changed_at_ + settle_time_;
  if (is_plan_due_ && settled > runtime_.now())
    return std::min(settled, runtime_.now() + kBalancerPoll);
  return runtime_.now() + (is_plan_due_ ? kBalancerPoll : std::max(interval_ / 4, kBalancerPoll));
}

bool Balancer::wants_plan(const Situation& now, bool is_asked) const {
  const Instant at = runtime_.now();
  const bool may_start = now.is_enabled && !now.pause;
  if (feature_level(controller_.image(), kFormatVersion) < 3) return false;
  // The plan in hand is carried out first, unless none of its moves can start.
  if (is_plan_usable_ && (!now.moves.of_balancer.empty() || !plan_.moves.empty()))
    return now.moves.of_balancer.empty() && !postponed_.empty() && at >= planned_at_ + interval_;
  if (may_start && is_plan_due_) return at >= next_plan_at_ || is_asked;
  if (is_asked) return has_layout_changed_ || may_start != is_plan_usable_ || at >= next_plan_at_;
  // Topics are often created in bursts, and their first clients should not meet a move.
  return may_start && at >= planned_at_ + interval_ &&
         (at >= topics_changed_at_ + interval_ || at >= planned_at_ + interval_ * kLongIntervals);
}

void Balancer::make_plan(Task& task, const Situation& now) {
  const bool is_repeated = !std::exchange(has_layout_changed_, false) && plan_.moves.empty() &&
                           plan_.without_space.empty();
  const bool may_start = now.is_enabled && !now.pause;
  const auto is_blocked = [&] {
    return is_plan_usable_ && plan_.moves.empty() && !plan_.without_space.empty();
  };
  const bool was_blocked = is_blocked();
  // A change of the brokers during the waits below makes the plan unusable again.
  is_plan_usable_ = may_start;
  is_plan_due_ = is_plan_due_ && !may_start;
  const ClusterLayout layout = ClusterLayout::of(controller_.image());
  // The space of a deleted replica takes a while to appear as free.
  const PlanOptions options{balance_disk_percent(controller_.image()),
                            runtime_.now() >= moved_at_ + interval_, [&task] { give_way(task); }};
  UsageQuestions questions;
  for (const BrokerId id : now.alive) questions[id] = {};
  // An even cluster is not asked for the sizes of its partitions.
  BalancePlan plan = is_repeated ? BalancePlan() : plan_balance(layout, {}, options);
  if (!plan.moves.empty() ||
      (options.relieves_disks && layout.brokers.size() > 1 && !layout.topics.empty() &&
       has_overfull_disk(survey_usage(task, broker_, peers_, questions), options.disk_percent))) {
    ask_about(questions, now.moves.of_balancer, now.alive);
    Usage usage = survey_usage(task, broker_, peers_, questions, /*all_leaders=*/true);
    reserve_space(usage, now.moves.of_balancer);
    plan = plan_balance(layout, usage, options);
    // A blocked plan is followed by no step, and status() needs the figures that explain it.
    if (!plan.without_space.empty()) {
      usage_.disks = std::move(usage.disks);
      usage_.strays = std::move(usage.strays);
    }
  }
  plan_ = std::move(plan);
  postponed_.clear();
  planned_at_ = runtime_.now();
  next_plan_at_ = planned_at_ + settle_time_;
  is_plan_due_ = is_plan_due_ || !plan_.moves.empty();
  if (!may_start) return;
  if (!plan_.moves.empty() || !plan_.without_space.empty())
    runtime_.note(kNoteBalancePlan, [&](Note& note) {
      note.says("plans {} moves at entry {}, and finds {} brokers without space",
                plan_.moves.size(), now.index, plan_.without_space.size());
    });
  const bool was_busy =
      std::exchange(is_busy_, !plan_.moves.empty() || !now.moves.of_balancer.empty());
  if (is_busy_ && !was_busy)
    runtime_.log().info("balancer",
                        "balancing begins with {} planned moves; `taffrail cluster balance` shows "
                        "its progress",
                        plan_.moves.size());
  if (!is_busy_ && is_blocked() && (was_busy || !was_blocked))
    runtime_.log().warn("balancer", "balancing is blocked, because {}",
                        why_space_lacks(plan_.without_space, usage_, options.disk_percent));
  else if (was_busy && !is_busy_)
    runtime_.log().info("balancer", "balancing has ended");
  // Only a plan without any move proves that the cluster is balanced.
  is_plan_due_ = is_plan_due_ || is_busy_;
}

void Balancer::take_step(Task& task, const Situation& now) {
  const std::vector<RunningMove>& running = now.moves.of_balancer;
  if (running.empty())
    damaged_since_.clear();
  else
    moved_at_ = runtime_.now();
  std::vector<PlannedMove> candidates;
  if (is_plan_usable_ && now.is_enabled && !now.pause)
    candidates = next_candidates(plan_, running, usage_);
  // A topic that was deleted or taken over changes the counts, so the rest is planned anew.
  if (!std::ranges::all_of(candidates, [&](const PlannedMove& move) {
        return is_still_planned(controller_.image(), move);
      })) {
    candidates.clear();
    is_plan_usable_ = false;
    has_changed_ = true;
  }
  postponed_.clear();
  if (running.empty() && candidates.empty()) return;

  UsageQuestions questions;
  ask_about(questions, running, now.alive);
  ask_about(questions, candidates, now.alive);
  usage_ = survey_usage(task, broker_, peers_, questions);
  if (task.cancelled()) return;
  const ClusterImage& image = controller_.image();
  StepInput input{image, running, candidates, usage_,
                  is_balancing_enabled(image, broker_.config().balances)};
  for (const auto& [id, since] : absent_since_)
    if (runtime_.now() >= since + broker_.config().replica_lag_max) input.long_absent.insert(id);
  input.long_damaged = track_damaged_leaders(running);
  const BalanceStep step = next_balancing_step(input);

  const auto find = [&](const PartitionKey& key) {
    return std::ranges::find(plan_.moves, key, &PlannedMove::key);
  };
  for (const BalanceStep::Refused& refused : step.postpone) {
    plan_.moves.splice(plan_.moves.end(), plan_.moves, find(refused.key));
    postponed_ = fmt::format("{} cannot move, because {}", partition_name_in(image, refused.key),
                             refused.why);
  }
  for (const BalanceStep::Refused& refused : step.drop) plan_.moves.erase(find(refused.key));
  has_layout_changed_ = has_layout_changed_ || !step.drop.empty();
  if (!step.start.empty() || !step.cancel.empty()) submit(task, now.index, step);
}

// Returns the moves that have waited long enough. The wait is long, because the new replica may be
// the source of the repair, and a cancellation deletes it.
std::set<PartitionKey> Balancer::track_damaged_leaders(const std::vector<RunningMove>& running) {
  const std::map<PartitionKey, Instant> before = std::exchange(damaged_since_, {});
  std::set<PartitionKey> expired;
  for (const RunningMove& move : running) {
    const PartitionUsage* known = usage_.find(move.key);
    const auto earlier = before.find(move.key);
    const bool has_leader = known != nullptr && known->size;
    if (has_leader ? !known->is_leader_damaged : earlier == before.end()) continue;
    const Instant since = earlier == before.end() ? runtime_.now() : earlier->second;
    damaged_since_[move.key] = since;
    if (runtime_.now() >= since + interval_ * kLongIntervals) expired.insert(move.key);
  }
  return expired;
}

void Balancer::submit(Task& task, int64_t planned_at, const BalanceStep& step) {
  BalanceCommand command{planned_at, {}};
  for (const PlannedMove& move : step.start) {
    command.moves.push_back({move.key.topic, move.key.partition, move.to});
    runtime_.note(kNoteBalanceStart, [&](Note& note) {
      note.says("asks to move {} of {} bytes from {} to {}, for the goal {}", move.key.text(),
                move.size, list_of(move.from), list_of(move.to), name_of(move.goal))
          .about(subject::log(move.key.text()));
    });
  }
  for (const BalanceStep::Refused& cancel : step.cancel) {
    command.moves.push_back({cancel.key.topic, cancel.key.partition, std::nullopt});
    runtime_.note(kNoteBalanceCancel, [&](Note& note) {
      note.says("asks to cancel the move of {}, because {}", cancel.key.text(), cancel.why)
          .about(subject::log(cancel.key.text()));
    });
  }
  const Result<ControllerReply> reply = controller_.submit(task, command, runtime_.now() + 5_s);
  // A move that was refused stays in the plan, and the next round checks it again.
  if (!reply || reply->items.size() != command.moves.size()) return;
  for (size_t i = 0; i < command.moves.size(); ++i) {
    if (reply->items[i].error != protocol::ErrorCode::kNone) continue;
    if (i < step.start.size()) {
      plan_.moves.erase(std::ranges::find(plan_.moves, step.start[i].key, &PlannedMove::key));
      next_plan_at_ = moved_at_ = runtime_.now();
      continue;
    }
    const BalanceStep::Refused& cancel = step.cancel[i - step.start.size()];
    runtime_.log().info("balancer", "{}: the move is cancelled, because {}",
                        partition_name_in(controller_.image(), cancel.key), cancel.why);
    is_plan_usable_ = false;
    is_plan_due_ = true;
  }
}

void Balancer::report_pause(const std::optional<std::string>& why) {
  if (std::exchange(reported_pause_, why) == why || !why) return;
  runtime_.note(kNoteBalancePause,
                [&](Note& note) { note.says("starts no move, because {}", *why); });
  if (is_busy_) runtime_.log().info("balancer", "balancing is paused, because {}", *why);
}

// Topics change their size before all balancing, even if that is stopped, so the status shows it.
std::optional<protocol::BalancingStatus> Balancer::status_of_resizing(const Situation& now) {
  const ClusterImage& image = controller_.image();
  const RequiredMover::Backlog& backlog = required_.backlog();
  std::vector<RunningMove> running = now.moves.required;
  std::erase_if(running, [&](const RunningMove& move) {
    return image.find_partition(move.key)->original.size() == move.to.size();
  });
  if (running.empty() &&
      std::ranges::count(backlog.plan.moves, BalanceGoal::kFactor, &PlannedMove::goal) == 0 &&
      !(backlog.plan.stuck.contains(BalanceGoal::kFactor) && now.is_enabled &&
        now.moves.of_balancer.empty()))
    return std::nullopt;
  running.insert(running.end(), now.moves.of_balancer.begin(), now.moves.of_balancer.end());
  protocol::BalancingStatus status = describe_plan(image, backlog.plan, running, backlog.usage);
  status.reason = backlog.obstacle;
  if (!running.empty() || backlog.obstacle.empty())
    status.state = "balancing";
  else
    status.state = backlog.plan.without_space.empty() ? "paused" : "blocked";
  return status;
}

protocol::BalancingStatus Balancer::status() {
  const Situation now = look();
  if (auto resizing = status_of_resizing(now)) return *std::move(resizing);
  protocol::BalancingStatus status =
      describe_plan(controller_.image(), plan_, now.moves.of_balancer, usage_);
  const bool has_work = status.running_moves + status.waiting_moves > 0;
  const auto set = [&](const char* state, std::string reason) {
    status.state = state;
    status.reason = std::move(reason);
  };
  if (!now.is_enabled)
    set("stopped", fmt::format("{} is false", kBalanceConfig));
  else if (now.pause)
    set("paused", *now.pause);
  else if (status.running_moves == 0 && !postponed_.empty())
    set("paused", postponed_);
  else if (has_work || is_plan_due_)
    set("balancing", why_moves_wait(controller_.image(), now.moves.of_balancer, usage_));
  else if (!plan_.without_space.empty())
    set("blocked",
        why_space_lacks(plan_.without_space, usage_, balance_disk_percent(controller_.image())));
  else
    set("balanced", "");
  return status;
}

}  // namespace taffrail
