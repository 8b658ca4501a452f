#include "coordinator/kinds.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/internal_topics.h"

namespace taffrail::coordinator {

Registry::Registry(std::vector<Kind> kinds) : kinds_(std::move(kinds)) {
  for (const Kind& kind : kinds_) {
    CHECK(is_internal_topic(kind.topic), "clients cannot write to a coordinator's topic");
    CHECK(std::ranges::count(kinds_, kind.topic, &Kind::topic) == 1, "a topic has one kind");
  }
}

void Registry::open(Partition& partition) {
  const auto kind = std::ranges::find(kinds_, partition.topic_name(), &Kind::topic);
  if (kind == kinds_.end()) return;
  const auto [it, fresh] = replicas_.emplace(partition.key(), kind->make(partition));
  CHECK(fresh, "a partition has one coordinator");
  partition.set_machine(it->second.get());
}

void Registry::stop(Task& task, const PartitionKey& key) {
  if (Replica* replica = find(key)) replica->stop(task);
}

void Registry::stop_all(Task& task) {
  for (const Kind& kind : kinds_)
    for (const auto& [key, replica] : replicas_)
      if (replica->partition().topic_name() == kind.topic) replica->stop(task);
}

void Registry::erase(const PartitionKey& key) {
  const auto erased = replicas_.extract(key);
  CHECK(erased.empty() || erased.mapped()->is_stopped(),
        "a coordinator is stopped before it is destroyed");
}

void Registry::clear() {
  while (!replicas_.empty()) erase(PartitionKey(replicas_.begin()->first));
}

void Registry::on_topics_changed(bool any_is_deleted) {
  for (const auto& [key, replica] : replicas_) replica->on_topics_changed(any_is_deleted);
}

}  // namespace taffrail::coordinator
