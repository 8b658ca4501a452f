// The tasks of a streams group, as sets and as the lists that requests and records hold.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/messages/streams_types.h"

namespace taffrail::group {

/// A task reads the partition with its number from every input topic of its subtopology.
struct StreamsTask {
  std::string subtopology;
  int32_t partition = 0;
  auto operator<=>(const StreamsTask&) const = default;
};
using TaskSet = std::set<StreamsTask>;

/// An active task processes records. A standby task only keeps a copy of the task's stores.
struct TaskRoles {
  TaskSet active = {};
  TaskSet standby = {};
  bool operator==(const TaskRoles&) const = default;
};

/// `list` holds subtopology ids, each with its partitions.
TaskSet tasks_in(const auto& list) {
  TaskSet out;
  for (const auto& ids : list)
    for (const int32_t partition : ids.partitions) out.insert({ids.subtopology_id, partition});
  return out;
}

/// `value` has the lists `active_tasks` and `standby_tasks`.
TaskRoles roles_in(const auto& value) {
  return {tasks_in(value.active_tasks), tasks_in(value.standby_tasks)};
}

/// For each task of a member's record, the epoch in which the member got it. `unknown` stands in
/// where the record does not say.
std::map<StreamsTask, int32_t> epochs_in(const auto& list, int32_t unknown) {
  std::map<StreamsTask, int32_t> out;
  for (const auto& ids : list) {
    const auto& epochs = ids.assignment_epochs;
    const bool known = epochs && epochs->size() == ids.partitions.size();
    for (size_t i = 0; i < ids.partitions.size(); ++i)
      out[{ids.subtopology_id, ids.partitions[i]}] = known ? (*epochs)[i] : unknown;
  }
  return out;
}

template <class Ids = protocol::StreamsTaskIds>
std::vector<Ids> task_list(const TaskSet& tasks) {
  std::vector<Ids> out;
  for (const StreamsTask& task : tasks) {
    if (out.empty() || out.back().subtopology_id != task.subtopology)
      out.emplace_back().subtopology_id = task.subtopology;
    out.back().partitions.push_back(task.partition);
  }
  return out;
}

}  // namespace taffrail::group
