// An offset belongs to the topic whose id it was committed with. It goes when that topic does, and
// never because of a name.
#include "group/coordinator.h"

namespace taffrail::group {

std::set<TopicId> Coordinator::unknown_topics() const {
  std::set<TopicId> ids;
  for (const auto& [group, stored] : table_.groups())
    for (const auto& [at, value] : stored.offsets) ids.insert(value.topic_id);
  std::erase_if(ids, [this](const TopicId& id) { return topics_.find(id).has_value(); });
  return ids;
}

std::vector<Effects> Coordinator::forget_topics(const std::set<TopicId>& unknown) {
  std::vector<Effects> all;
  for (const auto& [group, stored] : table_.groups()) {
    const auto live = groups_.find(group);
    Effects out;
    out.group = group;
    for (const auto& [at, value] : stored.offsets) {
      if (!unknown.contains(value.topic_id) || topics_.find(value.topic_id)) continue;
      // A record would replace the newer offset that is staged or on its way.
      if (stored.staged.contains(at)) continue;
      if (live != groups_.end() &&
          (live->second.offsets.contains(at) || live->second.staged.contains(at)))
        continue;
      OffsetRecord record{group, at, {}};
      // Earlier releases stored some offsets without an id. They belong to the topic that has the
      // name when they are first seen.
      if (const auto named = value.topic_id.is_zero() ? topics_.find(at.topic) : std::nullopt) {
        record.value = value;
        record.value->topic_id = named->id;
      }
      out.records.push_back(std::move(record));
    }
    if (!out.records.empty()) all.push_back(std::move(out));
  }
  return all;
}

}  // namespace taffrail::group
