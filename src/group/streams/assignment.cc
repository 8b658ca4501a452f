// The tasks that the members of a streams group are to have, and each member's next step.
#include <algorithm>
#include <iterator>

#include "base/check.h"
#include "group/streams/assignor.h"
#include "group/streams/group.h"

namespace taffrail::group {
namespace {

using RecordedTasks = protocol::StreamsGroupCurrentMemberAssignmentValue::TaskIds;

TaskSet tasks_except(const TaskSet& tasks, const TaskSet& others) {
  TaskSet out;
  std::ranges::set_difference(tasks, others, std::inserter(out, out.end()));
  return out;
}

/// Whether a member may still have any of `tasks`. It may if it has not reported its tasks.
bool may_have_any(const std::optional<TaskRoles>& owned, const TaskRoles& tasks) {
  if (!owned) return !tasks.active.empty() || !tasks.standby.empty();
  return std::ranges::any_of(tasks.active, [&](auto& t) { return owned->active.contains(t); }) ||
         std::ranges::any_of(tasks.standby, [&](auto& t) { return owned->standby.contains(t); });
}

/// A task that `since` lacks is new in the epoch `now`.
std::vector<RecordedTasks> with_epochs(const TaskSet& tasks,
                                       const std::map<StreamsTask, int32_t>& since, int32_t now) {
  std::vector<RecordedTasks> out = task_list<RecordedTasks>(tasks);
  for (RecordedTasks& ids : out) {
    std::vector<int32_t>& epochs = ids.assignment_epochs.emplace();
    for (const int32_t partition : ids.partitions) {
      const auto it = since.find({ids.subtopology_id, partition});
      epochs.push_back(it == since.end() ? now : it->second);
    }
  }
  return out;
}

}  // namespace

// While the topology is not ready, its layout has no tasks and every target is empty.
std::string_view StreamsGroup::assign_if_due(const Call& call, const StreamsOptions& configs,
                                             Effects& out) {
  if (call.now < first_assignment_) return "streams.initial.rebalance.delay.ms";
  if (target_epoch() >= epoch()) return {};
  const int64_t last = state_.target_epoch ? state_.target_epoch->assignment_timestamp : 0;
  if (last > 0 && call.wall.ms >= last && call.wall.ms - last < configs.assignment_interval.ms())
    return "streams.assignment.interval.ms";

  std::vector<std::string> ids;
  std::vector<StreamsCandidate> members;
  for (const auto& [id, member] : state_.members) {
    ids.push_back(id);
    members.push_back({meta_of(id).process_id,
                       member.target ? roles_in(*member.target) : TaskRoles(),
                       sessions_.at(id).task_offsets});
  }
  const std::vector<TaskRoles> targets = assign_tasks(layout(), members, configs.standby_replicas);
  for (size_t i = 0; i < ids.size(); ++i) {
    if (state_.members.at(ids[i]).target && targets[i] == members[i].previous) continue;
    protocol::StreamsGroupTargetAssignmentMemberValue value;
    value.active_tasks = task_list(targets[i].active);
    value.standby_tasks = task_list(targets[i].standby);
    emit(StreamsTargetRecord{id_, ids[i], std::move(value)}, out);
  }
  emit(StreamsTargetEpochRecord{id_, {{epoch(), call.wall.ms, {}}}}, out);
  return {};
}

// The threads of a process share a state directory, in which only one can lock a task.
bool StreamsGroup::is_free_for(const std::string& member, const StreamsTask& task,
                               bool as_active) const {
  const auto it = holders_.find(task);
  if (it == holders_.end()) return true;
  const auto is_beside = [&](const std::string& other) {
    return other != member && meta_of(other).process_id == meta_of(member).process_id;
  };
  const auto blocks = [&](const std::string& other) {
    return as_active ? other != member : is_beside(other);
  };
  return std::ranges::none_of(it->second.active, blocks) &&
         std::ranges::none_of(it->second.standby, is_beside);
}

// One step towards the target: revoke first, then assign the tasks that others have released. A
// task that changes its role within a member is revoked too.
StreamsGroup::Current StreamsGroup::next_of(const std::string& member,
                                            const std::optional<TaskRoles>& owned) const {
  const Current& old = current_of(member);
  const auto& target = state_.members.at(member).target;
  const TaskRoles wanted = target ? roles_in(*target) : TaskRoles();
  const TaskRoles had = roles_in(old);
  const auto since = epochs_in(old.active_tasks, old.member_epoch);
  const TaskRoles revoke{tasks_except(had.active, wanted.active),
                         tasks_except(had.standby, wanted.standby)};
  TaskRoles keep{tasks_except(had.active, revoke.active),
                 tasks_except(had.standby, revoke.standby)};
  Current next{.member_epoch = target_epoch(), .previous_member_epoch = old.member_epoch};
  if (may_have_any(owned, revoke)) {
    // The epoch rises whenever tasks are released, so that it no longer commits their offsets.
    const bool released = old.state == MemberState::kUnrevokedTasks;
    next.member_epoch = std::min(old.member_epoch + (released ? 1 : 0), target_epoch());
    next.state = MemberState::kUnrevokedTasks;
    next.active_tasks_pending_revocation = with_epochs(revoke.active, since, next.member_epoch);
    next.standby_tasks_pending_revocation = task_list<RecordedTasks>(revoke.standby);
  } else {
    for (const auto role : {&TaskRoles::active, &TaskRoles::standby}) {
      for (const StreamsTask& task : tasks_except(wanted.*role, keep.*role)) {
        if (is_free_for(member, task, role == &TaskRoles::active))
          (keep.*role).insert(task);
        else
          next.state = MemberState::kUnreleasedTasks;
      }
    }
  }
  next.active_tasks = with_epochs(keep.active, since, next.member_epoch);
  next.standby_tasks = task_list<RecordedTasks>(keep.standby);
  return next;
}

bool StreamsGroup::reconcile(const std::string& member, const std::optional<TaskRoles>& owned,
                             Instant now, Effects& out) {
  CHECK(state_.members.contains(member), "only members are given tasks");
  const Current& old = current_of(member);
  if (old.state == MemberState::kStable && old.member_epoch == target_epoch()) return false;
  if (may_have_any(owned, {tasks_in(old.active_tasks_pending_revocation),
                           tasks_in(old.standby_tasks_pending_revocation)}))
    return false;
  Current next = next_of(member, owned);
  const bool changed = roles_in(next) != roles_in(old);
  const bool still_waits = old.state == MemberState::kUnreleasedTasks && next.state == old.state;
  if (!changed && still_waits && next.member_epoch == old.member_epoch) return false;
  sessions_.at(member).revocation_ends =
      next.state == MemberState::kUnrevokedTasks
          ? now + Duration::from_ms(std::max(meta_of(member).rebalance_timeout_ms, 1))
          : Instant::never();
  emit(StreamsCurrentRecord{id_, member, std::move(next)}, out);
  return changed;
}

}  // namespace taffrail::group
