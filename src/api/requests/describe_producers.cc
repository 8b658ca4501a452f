#include "protocol/messages/describe_producers.h"

#include "api/routing/in_parts.h"
#include "api/routing/repeated_topics.h"

namespace taffrail::handlers {

using protocol::DescribeProducersRequest;
using protocol::DescribeProducersResponse;
using protocol::ErrorCode;

namespace {

Outcome<DescribeProducersResponse> producers_of(const Request& request,
                                                DescribeProducersRequest message) {
  DescribeProducersResponse response;
  for (const auto& topic : message.topics) {
    auto& topic_out = response.topics.emplace_back();
    topic_out.name = topic.name;
    topic_out.partitions.reserve(topic.partition_indexes.size());
    const bool is_invalid = bad_topic_name(topic.name).has_value();
    for (const int32_t partition : topic.partition_indexes) {
      auto& out = topic_out.partitions.emplace_back();
      out.partition_index = partition;
      const auto replica = find_replica(request.broker, topic.name, partition);
      if (is_invalid) {
        out.error_code = ErrorCode::kInvalidTopicException;
      } else if (!replica) {
        out.error_code = replica.error();
      } else if (const auto fault = (*replica)->check_leader(-1)) {
        out.error_code = error_of(*fault);
      } else {
        for (const Partition::ProducerView& producer : (*replica)->producers())
          out.active_producers.push_back({producer.id,
                                          producer.epoch.value,
                                          producer.last_sequence.value,
                                          producer.last_timestamp,
                                          producer.coordinator == Term{}
                                              ? -1
                                              : static_cast<int32_t>(producer.coordinator.value),
                                          producer.open,
                                          {}});
      }
    }
  }
  return response;
}

}  // namespace

Outcome<DescribeProducersResponse> describe_producers(Task& task, const Request& request,
                                                      DescribeProducersRequest message) {
  merge_repeated_topics(message.topics,
                        [](const auto& topic) { return ItemKey{.name = topic.name}; });
  return on_partitions_in_parts(task, request, std::move(message), &producers_of);
}

}  // namespace taffrail::handlers
