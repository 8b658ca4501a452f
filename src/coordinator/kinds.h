// The kinds of coordinator, and the coordinators of one shard. The shard opens, finds and stops
// them without knowing their kinds. The table of kinds is in node/shard/coordinator_kinds.cc,
// because it names folders that depend on this one.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "coordinator/replica.h"

namespace taffrail::coordinator {

/// An internal topic, and how to make the coordinator's replica for one of its partitions.
struct Kind {
  std::string_view topic;
  std::function<std::unique_ptr<Replica>(Partition&)> make;
};

/// A pointer that it returns is valid until the next wait.
class Registry {
 public:
  explicit Registry(std::vector<Kind> kinds);

  /// Makes the state machine of `partition` if its topic belongs to a kind. Call it before the
  /// partition's start().
  void open(Partition& partition);
  /// Stops the partition's coordinator, if it has one. Call it before the partition's stop().
  void stop(Task& task, const PartitionKey& key);
  /// Stops all coordinators, kind by kind in the order of the table.
  void stop_all(Task& task);
  /// Destroys a stopped coordinator, if there is one, after its partition was destroyed.
  void erase(const PartitionKey& key);
  void clear();

  /// Reports to every coordinator that topics of the cluster were created, changed or deleted.
  void on_topics_changed(bool any_is_deleted);

  /// Null if the partition has no coordinator of the type `Service` on this shard.
  template <class Service = Replica>
  Service* find(const PartitionKey& key) const {
    const auto it = replicas_.find(key);
    return it == replicas_.end() ? nullptr : dynamic_cast<Service*>(it->second.get());
  }
  /// All coordinators of the type `Service`, leading or not, in the order of their partitions.
  template <class Service>
  std::vector<Service*> all() const {
    std::vector<Service*> found;
    for (const auto& [key, replica] : replicas_)
      if (auto* service = dynamic_cast<Service*>(replica.get())) found.push_back(service);
    return found;
  }

 private:
  const std::vector<Kind> kinds_;
  std::map<PartitionKey, std::unique_ptr<Replica>> replicas_;
};

}  // namespace taffrail::coordinator
