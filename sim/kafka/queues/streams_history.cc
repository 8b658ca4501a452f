#include "sim/kafka/queues/streams_history.h"

#include <map>

namespace taffrail::sim {
namespace {

using StreamsBeat = StreamsHistory::Heartbeat;

/// The heartbeat that assigned each task of a member.
using HeldTasks = std::map<StreamsTask, const StreamsBeat*>;

// `proof` succeeded, so its member held the task from `grant` until `proof` was sent.
std::optional<Violation> find_second_holder(const StreamsHistory& history, const StreamsTask& task,
                                            const StreamsBeat& grant, const StreamsBeat& proof) {
  if (grant.term > proof.term) return std::nullopt;
  for (const StreamsBeat& other : history.heartbeats) {
    if (other.member == proof.member || other.term != proof.term || !other.assigned ||
        other.sent < grant.answered || other.answered > proof.sent ||
        !other.assigned->contains(task))
      continue;
    const std::string name = fmt::format("{}_{}", task.first, task.second);
    return violated("I-G9 one owner of a task", "task {} of group {} is active in {} and in {}",
                    name, history.group, proof.member, other.member)
        .about(subject::group(history.group))
        .seen(proof.member, "is assigned task " + name, grant.answered)
        .seen(other.member, "is assigned task " + name, other.answered)
        .seen(proof.member, "has not given the task up, and is still a member", proof.sent);
  }
  return std::nullopt;
}

}  // namespace

std::optional<Violation> StreamsHistory::check() const {
  std::map<std::string, HeldTasks> held;
  // A heartbeat without a response may arrive at any time, and report a task as stopped.
  std::set<std::string> doubtful;
  for (const Heartbeat& beat : heartbeats) {
    if (beat.answered == Instant::never()) doubtful.insert(beat.member);
    if (doubtful.contains(beat.member)) continue;
    HeldTasks& tasks = held[beat.member];
    for (const auto& [task, grant] : tasks)
      if (auto wrong = find_second_holder(*this, task, *grant, beat)) return wrong;
    std::erase_if(tasks, [&](const auto& task) { return !beat.running.contains(task.first); });
    if (beat.assigned && beat.term >= 0)
      for (const StreamsTask& task : *beat.assigned) tasks.emplace(task, &beat);
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
