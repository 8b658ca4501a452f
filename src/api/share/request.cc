#include "api/share/request.h"

#include <algorithm>

#include "api/access/access.h"
#include "api/common.h"
#include "api/routing/pace.h"
#include "base/utf16.h"

namespace taffrail::handlers {
namespace {

// Kafka's limit, in Java's characters. It is the length of a UUID.
constexpr size_t kShareMemberLengthMax = 36;

bool is_share_member_id(const std::string& id) {
  size_t length = 0;
  for_each_utf16_unit(id, [&](uint16_t) { ++length; });
  return length > 0 && length <= kShareMemberLengthMax && id.size() <= 4 * kShareMemberLengthMax;
}

using AcknowledgedIn = std::pair<PartitionKey, const protocol::SharePartition*>;

std::vector<AcknowledgedIn> acknowledged_in(const std::vector<protocol::ShareTopic>& topics) {
  std::vector<AcknowledgedIn> found;
  for (const protocol::ShareTopic& topic : topics)
    for (const protocol::SharePartition& partition : topic.partitions)
      if (!partition.acknowledgement_batches.empty())
        found.push_back({{topic.topic_id, partition.partition_index}, &partition});
  if (found.size() > 1) std::ranges::stable_sort(found, {}, &AcknowledgedIn::first);
  return found;
}

void add_acknowledgements(Pace& pace, const protocol::SharePartition& partition, ShareItem& item) {
  for (const protocol::AcknowledgementBatch& batch : partition.acknowledgement_batches) {
    pace.step();
    std::vector<int8_t> types(batch.acknowledge_types.size());
    std::ranges::transform(batch.acknowledge_types, types.begin(),
                           [](protocol::AcknowledgeType type) { return std::to_underlying(type); });
    item.acknowledgements.push_back(
        {batch.first_offset, batch.last_offset, std::move(types), batch.release_delay_ms});
  }
  item.is_listed = true;
}

}  // namespace

protocol::ErrorCode check_share_request(BrokerContext& broker,
                                        const std::optional<std::string>& group,
                                        const std::optional<std::string>& member,
                                        const std::vector<protocol::ShareTopic>& topics) {
  using enum protocol::ErrorCode;
  if (!serves_share_groups(broker)) return kUnsupportedVersion;
  size_t partitions = 0;
  for (const protocol::ShareTopic& topic : topics) partitions += topic.partitions.size();
  if (partitions > ShareSessions::kPartitionsMax) return kInvalidRequest;
  return group && member && is_share_member_id(*member) ? kNone : kInvalidRequest;
}

ShareSessions::Key share_session_key(const Request& request, std::string group,
                                     std::string member) {
  return {std::move(member), std::move(group),
          std::string(Access(request.broker, request.connection, "").principal())};
}

ShareWork share_work_of(Task& task, std::string group, int32_t epoch,
                        const ShareSessions::Turn& turn,
                        const std::vector<protocol::ShareTopic>& topics, bool fetches) {
  Pace pace(task);
  const bool ends = epoch == protocol::kCloseShareSession;
  ShareWork work{{std::move(group), std::to_string(turn.owner), turn.life}, {}, turn.rotation};
  const std::vector<AcknowledgedIn> acknowledged = acknowledged_in(topics);
  std::span<const AcknowledgedIn> named = acknowledged;
  std::span<const PartitionKey> kept;
  if (fetches || ends) kept = *turn.partitions;
  work.items.reserve(std::max(named.size(), kept.size()));
  while (!named.empty() || !kept.empty()) {
    pace.step();
    const bool is_kept = !kept.empty() && (named.empty() || kept[0] <= named[0].first);
    ShareItem& item = work.items.emplace_back(is_kept ? kept[0] : named[0].first);
    item.out.partition_index = item.key.partition;
    item.fetches = is_kept && !ends;
    item.ends_session = ends;
    item.is_listed = epoch == protocol::kOpenShareSession;
    if (is_kept) kept = kept.subspan(1);
    for (; !named.empty() && named[0].first == item.key; named = named.subspan(1))
      add_acknowledgements(pace, *named[0].second, item);
  }
  return work;
}

}  // namespace taffrail::handlers
