#include "group/streams/assignor.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <tuple>

#include "base/check.h"

namespace taffrail::group {
namespace {

class TaskAssignor {
 public:
  TaskAssignor(const TopologyLayout& layout, const std::vector<StreamsCandidate>& members)
      : out_(members.size()) {
    std::map<std::string_view, size_t> numbers;
    for (size_t i = 0; i < members.size(); ++i) {
      const size_t process = numbers.emplace(members[i].process, numbers.size()).first->second;
      processes_.resize(numbers.size());
      process_of_.push_back(process);
      loads_.emplace_back(0, processes_[process].size(), i);
      processes_[process].insert(loads_.back());
    }
    for (const std::set<Load>& process : processes_) lightest_.insert(*process.begin());
    list_tasks(layout, members);
  }

  std::vector<TaskRoles> assign(size_t standbys) && {
    place_active_tasks();
    place_standbys(std::min(standbys, processes_.size() - 1));
    return std::move(out_);
  }

 private:
  /// A member's number of tasks, its rank within its process, and its index. By the rank, a few
  /// tasks go to different processes before they go to different threads.
  using Load = std::tuple<size_t, size_t, size_t>;

  struct Entry {
    StreamsTask task;
    bool is_stateful = false;
    std::vector<size_t> were_active = {};   ///< Members.
    std::vector<size_t> were_standby = {};  ///< Members.
    /// The offsets and the members that have reported its stores, the most advanced first.
    std::vector<std::pair<int64_t, size_t>> stores = {};
    std::vector<size_t> copies = {};  ///< Processes; the first has the active task.
  };

  void list_tasks(const TopologyLayout& layout, const std::vector<StreamsCandidate>& members) {
    std::map<std::string_view, std::pair<size_t, int32_t>> ranges;
    for (const auto& [id, part] : layout.parts) {
      ranges[id] = {entries_.size(), part.tasks};
      for (int32_t p = 0; p < part.tasks; ++p) entries_.push_back({{id, p}, part.is_stateful});
    }
    const auto find = [&](std::string_view subtopology, int32_t partition) -> Entry* {
      const auto range = ranges.find(subtopology);
      if (range == ranges.end() || partition < 0 || partition >= range->second.second)
        return nullptr;
      return &entries_[range->second.first + static_cast<size_t>(partition)];
    };
    const auto remember = [&](const TaskSet& tasks, auto list, size_t member) {
      for (const StreamsTask& task : tasks)
        if (Entry* entry = find(task.subtopology, task.partition)) (entry->*list).push_back(member);
    };
    for (size_t i = 0; i < members.size(); ++i) {
      remember(members[i].previous.active, &Entry::were_active, i);
      remember(members[i].previous.standby, &Entry::were_standby, i);
      for (const protocol::StreamsTaskOffset& stored : members[i].stored)
        if (Entry* entry = find(stored.subtopology_id, stored.partition))
          entry->stores.emplace_back(stored.offset, i);
    }
    for (Entry& entry : entries_) std::ranges::sort(entry.stores, std::greater());
  }

  size_t load_of(size_t member) const { return std::get<0>(loads_[member]); }
  size_t lightest_beside(size_t member) const {
    return std::get<2>(*processes_[process_of_[member]].begin());
  }
  bool has_copy_beside(const Entry& entry, size_t member) const {
    return std::ranges::find(entry.copies, process_of_[member]) != entry.copies.end();
  }

  void give(Entry& entry, size_t member) {
    (entry.copies.empty() ? out_[member].active : out_[member].standby).insert(entry.task);
    entry.copies.push_back(process_of_[member]);
    std::set<Load>& process = processes_[process_of_[member]];
    lightest_.erase(*process.begin());
    process.erase(loads_[member]);
    ++std::get<0>(loads_[member]);
    process.insert(loads_[member]);
    lightest_.insert(*process.begin());
  }

  // At most one member is passed over for each copy that the task has.
  void give_to_lightest(Entry& entry) {
    const auto free = std::ranges::find_if(
        lightest_, [&](const Load& load) { return !has_copy_beside(entry, std::get<2>(load)); });
    CHECK(free != lightest_.end(), "a task has no more copies than there are processes");
    give(entry, std::get<2>(*free));
  }

  // In this order, a member that has too many tasks gives up some of each subtopology.
  std::vector<Entry*> by_partition() {
    std::vector<Entry*> order;
    for (Entry& entry : entries_) order.push_back(&entry);
    std::ranges::stable_sort(order, {}, [](const Entry* entry) { return entry->task.partition; });
    return order;
  }

  void place_active_tasks() {
    const size_t share = entries_.size() / out_.size();
    size_t extras = entries_.size() % out_.size();
    const auto offer = [&](Entry& entry, size_t member) {
      const size_t load = load_of(member);
      if (!entry.copies.empty() || load > share || (load == share && extras == 0)) return;
      if (load == share) --extras;
      give(entry, member);
    };
    const std::vector<Entry*> order = by_partition();
    for (Entry* entry : order)
      for (const size_t member : entry->were_active) offer(*entry, member);
    for (Entry* entry : order)
      for (const size_t member : entry->were_standby) offer(*entry, member);
    for (Entry* entry : order)
      for (const auto* members : {&entry->were_active, &entry->were_standby})
        for (const size_t member : *members)
          if (entry->is_stateful) offer(*entry, lightest_beside(member));
    for (Entry* entry : order)
      for (const auto& [offset, member] : entry->stores) offer(*entry, lightest_beside(member));
    for (const bool stateful : {true, false})
      for (Entry& entry : entries_)
        if (entry.is_stateful == stateful && entry.copies.empty()) give_to_lightest(entry);
  }

  void place_standbys(size_t standbys) {
    const auto stateful =
        static_cast<size_t>(std::ranges::count(entries_, true, &Entry::is_stateful));
    const size_t share = (entries_.size() + stateful * standbys + out_.size() - 1) / out_.size();
    const auto wants_more = [&](const Entry& entry) {
      return entry.is_stateful && entry.copies.size() <= standbys;
    };
    const auto offer = [&](Entry& entry, size_t member) {
      if (wants_more(entry) && load_of(member) < share && !has_copy_beside(entry, member))
        give(entry, member);
    };
    const std::vector<Entry*> order = by_partition();
    for (Entry* entry : order)
      for (const auto* members : {&entry->were_standby, &entry->were_active})
        for (const size_t member : *members) offer(*entry, member);
    for (Entry* entry : order)
      for (const auto& [offset, member] : entry->stores) offer(*entry, lightest_beside(member));
    for (Entry& entry : entries_)
      while (wants_more(entry)) give_to_lightest(entry);
  }

  std::vector<TaskRoles> out_;
  std::vector<Entry> entries_;
  std::vector<size_t> process_of_;         ///< By member.
  std::vector<Load> loads_;                ///< By member.
  std::vector<std::set<Load>> processes_;  ///< The loads of each process's members.
  std::set<Load> lightest_;                ///< The lightest member of each process.
};

}  // namespace

std::vector<TaskRoles> assign_tasks(const TopologyLayout& layout,
                                    const std::vector<StreamsCandidate>& members,
                                    int32_t standbys) {
  CHECK(standbys >= 0, "the number of standbys was validated when it was set");
  if (members.empty()) return {};
  return TaskAssignor(layout, members).assign(static_cast<size_t>(standbys));
}

}  // namespace taffrail::group
