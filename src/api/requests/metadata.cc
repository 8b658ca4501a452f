// Metadata: the image of group 0, with leaders as their pushes tell and addresses of the listener
// that was asked.
#include "protocol/messages/metadata.h"

#include "api/access/relayed.h"
#include "api/common.h"
#include "api/first_use.h"
#include "api/items.h"
#include "api/routing/pace.h"
#include "api/routing/partition_view.h"
#include "base/internal_topics.h"
#include "runtime/log.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::MetadataRequest;
using protocol::MetadataResponse;
using security::on_cluster;
using security::Operation;

namespace {

/// One Metadata request.
struct MetadataCall {
  BrokerContext& broker;
  const std::string& listener;
  int16_t version;
  MetadataRequest message;
  Access access;
  const ConnectionInfo& connection;
  /// A gateway asks which rights its caller has, so a missing right is no refusal.
  bool is_question;

  MetadataResponse answer(Pace& pace);
  size_t steps() const;
  MetadataResponse::Topic describe_topic(const TopicRecord& record,
                                         const std::vector<BrokerId>& alive) const;
  MetadataResponse::Topic answer_topic(const MetadataRequest::Topic& asked,
                                       const std::vector<BrokerId>& alive) const;
  void create_missing(Pace& pace) const;
  bool may_describe(std::string_view topic) const {
    const security::Right right = on_topic(Operation::kDescribe, topic);
    return is_question ? access.shows(right) : access.permits(right);
  }
  bool asks_to_create() const {
    return broker.config().auto_create_topics && (version < 4 || message.allow_auto_topic_creation);
  }
  // v0 has no null: an empty list there means all topics.
  bool asks_for_all() const { return !message.topics || (version == 0 && message.topics->empty()); }
};

MetadataResponse::Topic MetadataCall::describe_topic(const TopicRecord& record,
                                                     const std::vector<BrokerId>& alive) const {
  MetadataResponse::Topic out;
  out.name = record.name;
  out.topic_id = record.id;
  out.is_internal = is_internal_topic(record.name);
  out.partitions.reserve(record.partitions.size());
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
void MetadataCall::create_missing(Pace& pace) const {
  if (!asks_to_create() || !message.topics) return;
  std::vector<std::string> missing;
  for (const auto& topic : *message.topics) {
    pace.step();
    if (!topic.name || !topic.topic_id.is_zero() || bad_topic_name(*topic.name) ||
        broker.controller().image().find_topic(std::string_view(*topic.name)) != nullptr ||
        !access.shows(on_topic(Operation::kDescribe, *topic.name)) ||
        !(access.has(on_cluster(Operation::kCreate)) ||
          access.shows(on_topic(Operation::kCreate, *topic.name))))
      continue;
    missing.push_back(*topic.name);
    if (!broker.topics_underway().contains(*topic.name))
      access.audit_change("create topic " + escaped(*topic.name) + " on first use");
  }
  create_on_first_use(broker, connection, missing);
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
  if (by_id) out.name.reset();
  if (by_id && record == nullptr) {
    out.error_code = ErrorCode::kUnknownTopicId;
  } else if (!may_describe(by_id ? record->name : *asked.name)) {
    out.error_code = ErrorCode::kTopicAuthorizationFailed;
  } else if (record != nullptr) {
    return describe_topic(*record, alive);
  } else if (asks_to_create() && !access.has(on_cluster(Operation::kCreate)) &&
             !access.permits(on_topic(Operation::kCreate, *asked.name))) {
    out.error_code = ErrorCode::kTopicAuthorizationFailed;
    out.is_internal = is_internal_topic(*asked.name);
  } else if (bad_topic_name(*asked.name)) {
    out.error_code = ErrorCode::kInvalidTopicException;
  } else {
    out.error_code = ErrorCode::kUnknownTopicOrPartition;
  }
  return out;
}

// Counts only as far as one turn goes.
size_t MetadataCall::steps() const {
  const ClusterImage& image = broker.controller().image();
  size_t sum = 0;
  const auto fits = [&sum](const TopicRecord* topic) {
    sum += 1 + (topic == nullptr ? 0 : topic->partitions.size());
    return sum <= Pace::kStepsPerTurn;
  };
  if (asks_for_all()) {
    for (const auto& [name, id] : image.names())
      if (!fits(image.find_topic(id))) break;
  } else {
    for (const auto& topic : *message.topics)
      if (!fits(resolve_topic(broker, topic.name.value_or(""), topic.topic_id,
                              !topic.topic_id.is_zero())))
        break;
  }
  return sum;
}

MetadataResponse MetadataCall::answer(Pace& pace) {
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
    keep_first(*message.topics, [](const MetadataRequest::Topic& topic) {
      // Beside an id, the name means nothing.
      if (!topic.name || !topic.topic_id.is_zero())
        return ItemKey{.number = 1, .id = topic.topic_id};
      return ItemKey{.name = *topic.name};
    });
  create_missing(pace);
  const std::vector<BrokerId> alive = broker.alive_brokers();
  // librdkafka waits without end for a coordinator that it has seen leave this list before it has
  // found the next one. A dead broker therefore stays in it for a while, as it does in Kafka's.
  for (const BrokerId id : broker.recent_brokers())
    if (const auto address = address_of(broker, id, listener))
      response.brokers.push_back({id,
                                  address->host,
                                  address->port,
                                  broker.controller().image().find_broker(id)->rack,
                                  {}});
  response.cluster_id = broker.cluster_for_clients();
  response.controller_id = controller_for_clients(broker, alive);
  const auto add = [&](MetadataResponse::Topic topic) {
    const bool refused = topic.error_code == ErrorCode::kTopicAuthorizationFailed;
    if (message.include_topic_authorized_operations && topic.name && !refused)
      topic.topic_authorized_operations =
          access.operations(security::ResourceType::kTopic, *topic.name);
    if (is_question && topic.name)
      topic.warned_operations = warned_among(topic.topic_authorized_operations, access,
                                             security::ResourceType::kTopic, *topic.name);
    pace.step(refused ? kStepsPerAuditLine : 1 + topic.partitions.size());
    response.topics.push_back(std::move(topic));
  };
  if (asks_for_all()) {
    // Topics may come and go between two turns.
    std::vector<TopicId> ids;
    for (const auto& [name, id] : broker.controller().image().names()) ids.push_back(id);
    for (const TopicId& id : ids) {
      const TopicRecord* record = broker.controller().image().find_topic(id);
      if (record != nullptr && access.shows(on_topic(Operation::kDescribe, record->name)))
        add(describe_topic(*record, alive));
      else
        pace.step();
    }
  } else {
    for (const auto& topic : *message.topics) add(answer_topic(topic, alive));
  }
  if (message.include_cluster_authorized_operations)
    response.cluster_authorized_operations = access.cluster_operations();
  return response;
}

}  // namespace

Outcome<MetadataResponse> metadata(const Request& request, MetadataRequest message) {
  const bool is_question = message.include_topic_authorized_operations &&
                           !message.allow_auto_topic_creation && is_relayed(request.connection);
  MetadataCall call{request.broker,
                    request.connection.listener,
                    request.version,
                    std::move(message),
                    Access(request.broker, request.connection, "Metadata"),
                    request.connection,
                    is_question};
  const size_t steps = call.steps();
  return built_in_turns<MetadataResponse>(
      request.broker, steps,
      [call = std::move(call)](Pace& pace) mutable { return call.answer(pace); });
}

}  // namespace taffrail::handlers
