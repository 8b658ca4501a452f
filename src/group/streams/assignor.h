// The sticky assignor of streams groups. It is a pure function.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "group/streams/tasks.h"
#include "group/streams/topology.h"

namespace taffrail::group {

struct StreamsCandidate {
  std::string_view process;  ///< The members of one process share its state directory.
  TaskRoles previous = {};   ///< The last target. It may name tasks that no longer exist.
  /// The tasks whose stores it has reported on its disk, and how far they have come.
  std::span<const protocol::StreamsTaskOffset> stored = {};
};

/// Returns the tasks of each member, in the order of `members`.
///
/// Every task is active in one member, and the members' numbers of active tasks differ by at most
/// one. Within that rule a task stays where it is, or else goes to a process that has its stores.
/// A stateful task gets `standbys` standby copies, or as many as there are other processes. No
/// process gets two copies of a task. Cost: O(log) for each copy of a task, and for each
/// reported offset.
std::vector<TaskRoles> assign_tasks(const TopologyLayout& layout,
                                    const std::vector<StreamsCandidate>& members, int32_t standbys);

}  // namespace taffrail::group
