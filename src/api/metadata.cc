// Metadata: the image of group 0, with leaders as their pushes tell and addresses of the listener
// that was asked.
#include "protocol/metadata.h"

#include "api/common.h"
#include "api/first_use.h"
#include "api/operations.h"
#include "api/partition_view.h"
#include "base/internal_topics.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::MetadataRequest;
using protocol::MetadataResponse;

namespace {

/// One Metadata request.
struct MetadataCall {
  BrokerContext& broker;
  const std::string& listener;
  int16_t version;
  MetadataRequest message;

  MetadataResponse answer();
  MetadataResponse::Topic describe_topic(const TopicRecord& record,
                                         const std::vector<BrokerId>& alive) const;
  MetadataResponse::Topic answer_topic(const MetadataRequest::Topic& asked,
                                       const std::vector<BrokerId>& alive) const;
  void create_missing() const;
};

MetadataResponse::Topic MetadataCall::describe_topic(const TopicRecord& record,
                                                     const std::vector<BrokerId>& alive) const {
  MetadataResponse::Topic out;
  out.name = record.name;
  out.topic_id = record.id;
  out.is_internal = is_internal_topic(record.name);
  for (size_t i = 0; i < record.partitions.size(); ++i) {
    PartitionView state = view_partition(broker, record, i, alive, listener);
    // Clients of before v6 do not know that code.
    if (state.error == ErrorCode::kListenerNotFound && version < 6)
      state.error = ErrorCode::kLeaderNotAvailable;
    out.partitions.push_back({state.error,
                              static_cast<int32_t>(i),
                              state.leader,
                              state.epoch,
                              std::move(state.replicas),
                              std::move(state.in_sync),
                              std::move(state.offline),
                              {}});
  }
  return out;
}

// Topics are created on first use where the client asks for it and the broker allows it.
void MetadataCall::create_missing() const {
  if (!broker.config().auto_create_topics || !message.topics ||
      (version >= 4 && !message.allow_auto_topic_creation))
    return;
  std::vector<std::string> missing;
  for (const auto& topic : *message.topics)
    if (topic.name && topic.topic_id.is_zero() && !bad_topic_name(*topic.name) &&
        broker.controller().image().find_topic(std::string_view(*topic.name)) == nullptr)
      missing.push_back(*topic.name);
  create_on_first_use(broker, missing);
}

MetadataResponse::Topic MetadataCall::answer_topic(const MetadataRequest::Topic& asked,
                                                   const std::vector<BrokerId>& alive) const {
  MetadataResponse::Topic out;
  out.name = asked.name;
  out.topic_id = asked.topic_id;
  const ClusterImage& image = broker.controller().image();
  // The Java admin client sends an id with an empty name, others with none.
  const bool by_id = !asked.name || !asked.topic_id.is_zero();
  const TopicRecord* record =
      by_id ? image.find_topic(asked.topic_id) : image.find_topic(std::string_view(*asked.name));
  if (record != nullptr) return describe_topic(*record, alive);
  if (by_id) {
    out.name.reset();
    out.error_code = ErrorCode::kUnknownTopicId;
  } else if (bad_topic_name(*asked.name)) {
    out.error_code = ErrorCode::kInvalidTopicException;
  } else {
    out.error_code = ErrorCode::kUnknownTopicOrPartition;
  }
  return out;
}

MetadataResponse MetadataCall::answer() {
  MetadataResponse response;
  // v10 and v11 carry ids in their layout, and must not be asked by them (KIP-516).
  if (message.topics && (version == 10 || version == 11))
    for (const auto& topic : *message.topics)
      if (!topic.name || !topic.topic_id.is_zero()) {
        for (const auto& each : *message.topics) {
          MetadataResponse::Topic& out = response.topics.emplace_back();
          out.name = each.name.value_or("");
          out.topic_id = each.topic_id;
          out.error_code = ErrorCode::kInvalidRequest;
        }
        return response;
      }
  if (message.topics)
    drop_repeated(*message.topics, [](const MetadataRequest::Topic& topic) {
      return std::pair(topic.name, topic.topic_id);
    });
  create_missing();
  const std::vector<BrokerId> alive = broker.alive_brokers();
  for (const BrokerId id : alive)
    if (const auto address = address_of(broker, id, listener))
      response.brokers.push_back({id,
                                  address->host,
                                  address->port,
                                  broker.controller().image().find_broker(id)->rack,
                                  {}});
  response.cluster_id = broker.cluster_for_clients();
  response.controller_id = controller_for_clients(broker, alive);
  // v0 has no null: an empty list there means all topics.
  const bool all = !message.topics || (version == 0 && message.topics->empty());
  if (all) {
    for (const auto& [name, id] : broker.controller().image().names())
      response.topics.push_back(describe_topic(*broker.controller().image().find_topic(id), alive));
  } else {
    for (const auto& topic : *message.topics) response.topics.push_back(answer_topic(topic, alive));
  }
  if (message.include_topic_authorized_operations)
    for (auto& topic : response.topics)
      if (topic.name) topic.topic_authorized_operations = kAllOnTopic;
  if (message.include_cluster_authorized_operations)
    response.cluster_authorized_operations = kAllOnCluster;
  return response;
}

}  // namespace

Outcome<MetadataResponse> metadata(const Request& request, MetadataRequest message) {
  return MetadataCall{request.broker, request.connection.listener, request.version,
                      std::move(message)}
      .answer();
}

}  // namespace taffrail::handlers
