#include "protocol/messages/delete_topics.h"

#include "api/mutations.h"
#include "api/routing/pace.h"
#include "api/transaction_seal.h"
#include "api/trash.h"
#include "base/internal_topics.h"
#include "controller/configs/features.h"

namespace taffrail::handlers {
namespace {

// The answer while delete.topic.enable is false. Its error code exists from version 3 on.
protocol::DeleteTopicsResponse refuse_all(const DeleteTopicsCommand& command, int16_t version) {
  protocol::DeleteTopicsResponse response;
  for (const auto& topic : command.topics) {
    auto& out = response.responses.emplace_back();
    out.name = topic.name;
    out.topic_id = topic.id;
    out.error_code = version >= 3 ? protocol::ErrorCode::kTopicDeletionDisabled
                                  : protocol::ErrorCode::kInvalidRequest;
    out.error_message = "Topic deletion is disabled: delete.topic.enable is false.";
  }
  return response;
}

std::vector<ItemReply> submit_deletions(Task& task, BrokerContext& broker, Mutations& mutations,
                                        const DeleteTopicsCommand& command, Instant deadline) {
  std::vector<int64_t> partitions;
  const ClusterImage& image = broker.controller().image();
  for (const auto& which : command.topics) {
    const TopicRecord* topic =
        which.name ? image.find_topic(std::string_view(*which.name)) : image.find_topic(which.id);
    partitions.push_back(topic == nullptr ? 0 : static_cast<int64_t>(topic->partitions.size()));
  }
  return submit_within(task, broker, mutations, command, &DeleteTopicsCommand::topics,
                       std::move(partitions), /*only_asked=*/false, deadline);
}

// If the request names __transaction_state, that topic is sealed first. If it cannot be, only the
// other topics are deleted.
std::vector<ItemReply> delete_guarded(Task& task, BrokerContext& broker, Mutations& mutations,
                                      const DeleteTopicsCommand& command, Instant deadline) {
  const TopicRecord* state = broker.controller().image().find_topic(kTransactionsTopic);
  const auto names_state = [id = state == nullptr ? TopicId{} : state->id](const auto& which) {
    return which.name ? *which.name == kTransactionsTopic : !id.is_zero() && which.id == id;
  };
  const auto first = std::ranges::find_if(command.topics, names_state);
  if (first == command.topics.end())
    return submit_deletions(task, broker, mutations, command, deadline);
  ItemReply refusal{.error = protocol::ErrorCode::kUnknownTopicOrPartition,
                    .message = "This server does not host this topic-partition.",
                    .name = std::string(kTransactionsTopic),
                    .topic = {}};
  if (state != nullptr) {
    const TopicId sealed_id = state->id;
    TransactionSeal seal(broker, *state);
    const Result<> sealed = seal.set(task);
    if (sealed) {
      deadline = std::min(deadline, broker.runtime().now() + kSealedDeletionMax);
      // The name may meanwhile belong to a new topic, which is not sealed.
      DeleteTopicsCommand by_id = command;
      for (auto& which : by_id.topics)
        if (names_state(which)) which = {std::nullopt, sealed_id};
      std::vector<ItemReply> items = submit_deletions(task, broker, mutations, by_id, deadline);
      for (size_t i = 0; i < items.size(); ++i) {
        if (command.topics.at(i).name != kTransactionsTopic) continue;
        items[i].name = std::string(kTransactionsTopic);
        if (items[i].error == protocol::ErrorCode::kUnknownTopicId)
          items[i].error = protocol::ErrorCode::kUnknownTopicOrPartition;
      }
      // After a timeout the deletion may still take effect.
      const protocol::ErrorCode code = items.at(first - command.topics.begin()).error;
      if (code != protocol::ErrorCode::kNone && code != protocol::ErrorCode::kRequestTimedOut)
        seal.lift(task);
      return items;
    }
    refusal.error = protocol::ErrorCode::kPolicyViolation;
    refusal.message = sealed.error().message;
  }
  DeleteTopicsCommand others = command;
  std::erase_if(others.topics, names_state);
  const std::vector<ItemReply> done = submit_deletions(task, broker, mutations, others, deadline);
  std::vector<ItemReply> items;
  items.reserve(command.topics.size());
  for (size_t next = 0; const auto& which : command.topics)
    items.push_back(names_state(which) ? refusal : done.at(next++));
  return items;
}

}  // namespace

Outcome<protocol::DeleteTopicsResponse> delete_topics(const Request& request,
                                                      protocol::DeleteTopicsRequest message) {
  DeleteTopicsCommand command;
  for (const auto& topic : message.topics) command.topics.push_back({topic.name, topic.topic_id});
  for (const std::string& name : message.topic_names) command.topics.push_back({name, {}});
  if (!request.broker.config().may_delete_topics) return refuse_all(command, request.version);
  // Below that level there is no trash.
  command.purge = message.purge && feature_level(request.broker.controller().image(),
                                                 kFormatVersion) >= kOperationsFormatLevel;
  return Outcome<protocol::DeleteTopicsResponse>::later(
      [&broker = request.broker, &connection = request.connection, version = request.version,
       command = std::move(command), timeout_ms = message.timeout_ms,
       include_trash = message.include_trash](Task& task) {
        Mutations mutations(broker, connection, version >= 5);
        const std::vector<ItemReply> items = delete_guarded(
            task, broker, mutations, command, deadline_in(broker.runtime(), timeout_ms));
        protocol::DeleteTopicsResponse response;
        response.throttle_time_ms = mutations.throttle_ms();
        response.responses.reserve(items.size());
        Pace pace(task);
        for (size_t i = 0; i < items.size(); ++i) {
          pace.step();
          auto& out = response.responses.emplace_back();
          out.name = command.topics[i].name;
          if (!out.name && !items[i].name.empty()) out.name = items[i].name;
          out.topic_id = items[i].topic.is_zero() ? command.topics[i].id : items[i].topic;
          out.error_code = items[i].error;
          out.error_message = message_of(items[i]);
          if (include_trash && out.error_code == protocol::ErrorCode::kNone)
            out.trash_ms = broker.trash().retention_ms(out.topic_id);
        }
        return response;
      });
}

}  // namespace taffrail::handlers
