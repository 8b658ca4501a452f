// An offset belongs to the topic whose id it was committed with. It goes when that topic does, and
// never because of a name.
#include <ranges>

#include "group/coordinator.h"

namespace taffrail::group {
namespace {

// An offset that has an expiry time and no id keeps its layout, because an earlier release may
// coordinate next and reads the time from no other. It stays while a topic has its name.
bool stays_by_name(const TopicPartition& at, const protocol::OffsetCommitValue& value,
                   const Topics& topics) {
  return value.topic_id.is_zero() && value.expire_timestamp >= 0 && topics.find(at.topic);
}

auto offsets_of_topic(const StoredGroup& group, const std::string& topic) {
  return std::ranges::subrange(group.offsets.lower_bound({topic, INT32_MIN}),
                               group.offsets.upper_bound({topic, INT32_MAX}));
}

}  // namespace

std::set<TopicId> Coordinator::unknown_topics() const {
  const auto all_stay = [this](const Table::Readers& readers) {
    for (const auto& [group, names] : readers)
      for (const auto& [name, count] : names)
        for (const auto& [at, value] : offsets_of_topic(*table_.find(group), name))
          if (value.topic_id.is_zero() && !stays_by_name(at, value, topics_)) return false;
    return true;
  };
  std::set<TopicId> ids;
  for (const auto& [id, readers] : table_.readers())
    if (id.is_zero() ? !all_stay(readers) : !topics_.find(id)) ids.insert(id);
  return ids;
}

std::set<std::string> Coordinator::groups_with(const std::set<TopicId>& topics) const {
  std::set<std::string> groups;
  for (const TopicId& id : topics)
    if (const auto readers = table_.readers().find(id); readers != table_.readers().end())
      for (const auto& [group, names] : readers->second) groups.insert(group);
  return groups;
}

Effects Coordinator::forget_topics(const std::string& group, const std::set<TopicId>& unknown,
                                   std::string& after) {
  std::set<std::string> names;
  for (const TopicId& id : unknown) {
    const auto readers = table_.readers().find(id);
    if (readers == table_.readers().end() || topics_.find(id)) continue;
    if (const auto own = readers->second.find(group); own != readers->second.end())
      for (const auto& [name, count] : own->second)
        if (name > after) names.insert(name);
  }
  const StoredGroup* stored = table_.find(group);
  const auto live = groups_.find(group);
  Effects out = effects_of(group);
  for (const std::string& name : names) {
    if (out.records.size() >= kRecordsPerTurn) break;
    after = name;
    for (const auto& [at, value] : offsets_of_topic(*stored, name)) {
      if (!unknown.contains(value.topic_id) || topics_.find(value.topic_id)) continue;
      if (stays_by_name(at, value, topics_)) continue;
      // A record would replace the newer offset that is staged or on its way.
      if (stored->staged.contains(at)) continue;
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
  }
  return out;
}

}  // namespace taffrail::group
