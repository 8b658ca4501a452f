// An offset belongs to the topic whose id it was committed with. It goes when that topic does, and
// never because of a name.
#include "group/coordinator.h"

namespace taffrail::group {
namespace {

// An offset that has an expiry time and no id keeps its layout, because an earlier release may
// coordinate next and reads the time from no other. It stays while a topic has its name.
bool stays_by_name(const TopicPartition& at, const protocol::OffsetCommitValue& value,
                   const Topics& topics) {
  return value.topic_id.is_zero() && value.expire_timestamp >= 0 && topics.find(at.topic);
}

}  // namespace

std::set<TopicId> Coordinator::unknown_topics() const {
  std::set<TopicId> ids;
  for (const auto& [group, stored] : table_.groups())
    for (const auto& [at, value] : stored.offsets)
      if (!stays_by_name(at, value, topics_)) ids.insert(value.topic_id);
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
      if (stays_by_name(at, value, topics_)) continue;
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
