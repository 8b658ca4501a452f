// The table of topics in a ClusterImage (cluster_image.h).
#include "base/check.h"
#include "controller/image/cluster_image.h"

namespace taffrail {

// Several threads may copy a slot that is already shared, so such a slot is not written.
TopicTable::Slot::Slot(const Slot& other) : topic(other.topic), shared(true) {
  if (!other.shared) other.shared = true;
}

TopicTable::Slot& TopicTable::Slot::operator=(const Slot& other) {
  if (this == &other) return *this;
  topic = Slot(other).topic;
  shared = true;
  return *this;
}

bool TopicTable::Slot::operator==(const Slot& other) const {
  return topic == other.topic || *topic == *other.topic;
}

void TopicTable::add(TopicRecord topic) {
  const TopicId id = topic.id;
  const bool is_new =
      slots_.try_emplace(id, std::make_shared<value_type>(id, std::move(topic))).second;
  CHECK(is_new, "a topic is added once");
}

TopicRecord* TopicTable::edit(const TopicId& id) {
  const auto at = slots_.find(id);
  if (at == slots_.end()) return nullptr;
  Slot& slot = at->second;
  if (slot.shared) {
    slot.topic = std::make_shared<value_type>(*slot.topic);
    slot.shared = false;
  }
  return &slot.topic->second;
}

TopicTable TopicTable::select(const std::vector<TopicId>& ids) const {
  TopicTable some;
  for (const TopicId& id : ids)
    if (const auto at = slots_.find(id); at != slots_.end()) some.slots_.insert(*at);
  return some;
}

void TopicTable::share(const TopicTable& other) {
  for (const auto& [id, theirs] : other.slots_)
    if (const auto own = slots_.find(id); own != slots_.end() && own->second == theirs)
      own->second = theirs;
}

}  // namespace taffrail
