#include "protocol/messages/delete_records.h"

#include <algorithm>
#include <vector>

#include "api/cached_records.h"
#include "api/common.h"
#include "api/routing/pace.h"
#include "base/internal_topics.h"
#include "runtime/at_once.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

void delete_from(Task& task, BrokerContext& broker, const std::string& name, const TopicId& id,
                 Instant arrived, Instant deadline, const CachedRecords& cached,
                 const protocol::DeleteRecordsRequest::Partition& asked,
                 protocol::DeleteRecordsResponse::Partition& out) {
  out.partition_index = asked.partition_index;
  // The topic may have been created again while an earlier partition was waited for.
  if (broker.controller().image().find_topic(id) == nullptr) {
    out.error_code = ErrorCode::kUnknownTopicOrPartition;
    return;
  }
  const auto replica = find_replica(broker, name, asked.partition_index);
  if (!replica) {
    out.error_code = replica.error();
    return;
  }
  if (is_internal_topic(name)) {
    out.error_code = ErrorCode::kInvalidTopicException;
    return;
  }
  // Compaction alone decides what such a topic forgets. Without any policy nothing else deletes.
  const TopicConfig& config = (*replica)->config();
  if (config.compacted && !config.deleted) {
    out.error_code = ErrorCode::kPolicyViolation;
    return;
  }
  // The client's timeout covers only the other replicas: Kafka's leader has already deleted
  // locally. So a topic with one replica succeeds even with a timeout of 0.
  constexpr Duration kOwnShare = 10_s;
  const RaftGroup* group = (*replica)->group();
  if (group != nullptr && group->configuration().voters.size() == 1)
    deadline = std::max(deadline, broker.runtime().now() + kOwnShare);
  // A deposed leader has an old high watermark, and may propose nothing that would reveal it. One
  // round of heartbeats confirms all partitions of the request.
  if (asked.offset == kNoOffset || asked.offset > (*replica)->view().high_watermark) {
    std::optional<Fault> fault = (*replica)->check_leader(-1);
    if (!fault) fault = (*replica)->confirm_leads(task, arrived, std::max(deadline, arrived + 2_s));
    if (fault) {
      out.error_code = error_of(*fault);
      return;
    }
  }
  // For -1 the partition would also wait for records that were acknowledged after the request.
  const Offset before = asked.offset == kNoOffset && cached.are_applied(**replica)
                            ? (*replica)->view().high_watermark
                            : asked.offset;
  const Faulty<Offset> low = (*replica)->delete_records(task, before, deadline);
  if (low)
    out.low_watermark = *low;
  else
    out.error_code = error_of(low.error());
}

}  // namespace

Outcome<protocol::DeleteRecordsResponse> delete_records(const Request& request,
                                                        protocol::DeleteRecordsRequest message) {
  std::vector<TopicId> ids;
  for (const auto& topic : message.topics) {
    const TopicRecord* record =
        request.broker.controller().image().find_topic(std::string_view(topic.name));
    const bool is_meant =
        record != nullptr && (topic.expected_id.is_zero() || topic.expected_id == record->id);
    ids.push_back(is_meant ? record->id : TopicId{});
  }
  return Outcome<protocol::DeleteRecordsResponse>::later(
      [&broker = request.broker, ids = std::move(ids), message = std::move(message)](Task& task) {
        const Instant arrived = broker.runtime().now();
        const Instant deadline = deadline_in(broker.runtime(), message.timeout_ms);
        protocol::DeleteRecordsResponse response;
        Pace pace(task);
        const CachedRecords cached(broker, message.topics, pace);
        struct Indexes {
          size_t topic;
          size_t partition;
        };
        std::vector<Indexes> places;
        for (const auto& topic : message.topics) {
          for (size_t p = 0; p < topic.partitions.size(); ++p)
            places.push_back({response.topics.size(), p});
          auto& topic_out = response.topics.emplace_back();
          topic_out.name = topic.name;
          topic_out.partitions.resize(topic.partitions.size());
          pace.step(topic.partitions.size() + 1);
        }
        // Each deletion waits for several syncs, which the partitions can share.
        constexpr size_t kAtOnce = 64;
        size_t done = 0;
        const auto work = [&](Task& one, const Indexes& at) {
          const auto& topic = message.topics[at.topic];
          delete_from(one, broker, topic.name, ids[at.topic], arrived, deadline, cached,
                      topic.partitions[at.partition],
                      response.topics[at.topic].partitions[at.partition]);
          if (++done % kAtOnce == 0) give_way(one);
          return Result<>();
        };
        const size_t width = std::min({kAtOnce, places.size(), broker.spare_fibers()});
        if (width <= 1) {
          for (const Indexes& at : places) (void)work(task, at);
          return response;
        }
        broker.spare_fibers() -= width;
        (void)for_each_at_once(task, broker.runtime(), "api/delete-records", std::span(places),
                               width, work, BegunWork::kIsCancelled);
        broker.spare_fibers() += width;
        return response;
      });
}

}  // namespace taffrail::handlers
