#include "node/shard/applied_entry.h"

#include <algorithm>

#include "base/check.h"

namespace taffrail {
namespace {

template <class R, class... Kinds>
constexpr bool kIsAnyOf = (std::is_same_v<R, Kinds> || ...);

// Returns false if the record may affect any topic. So does every kind that is not named here.
template <class R>
bool add_affected_topic(const R& record, std::vector<TopicId>& topics) {
  if constexpr (kIsAnyOf<R, CreateTopic>) {
    topics.push_back(record.topic.id);
  } else if constexpr (kIsAnyOf<R, DeleteTopic, AddPartitions, MovePartition, FinishMove,
                                SetPlacement, SetReplicationFactor, SetFirstTerm, SetTopicMirror>) {
    topics.push_back(record.topic);
  } else if constexpr (kIsAnyOf<R, SetConfigs>) {
    if (record.topic.is_zero()) return false;  // The cluster's configs concern every topic.
    topics.push_back(record.topic);
  } else if constexpr (!kIsAnyOf<R, AllocateProducerIds, SetGroupConfigs, SetQuotas, AddRule,
                                 RemoveRule, SetCredential, SetSaltKey, SetToken, RemoveToken,
                                 SetLogout, MirrorRecord, RemoveMirror, MirrorFloors,
                                 MirrorFindings, SetArchiveItem>) {
    return false;
  }
  return true;
}

}  // namespace

AppliedEntry describe_applied(const Entry& entry) {
  Result<std::vector<MetadataRecord>> records = decode_records(entry.payload);
  CHECK(records.has_value(), "shard 0 has applied it");
  AppliedEntry applied{entry.meta.index, *std::move(records)};
  std::vector<TopicId> topics;
  for (const MetadataRecord& record : applied.records)
    if (!std::visit([&](const auto& r) { return add_affected_topic(r, topics); }, record))
      return applied;
  std::sort(topics.begin(), topics.end());
  topics.erase(std::unique(topics.begin(), topics.end()), topics.end());
  applied.topics = std::move(topics);
  return applied;
}

}  // namespace taffrail
