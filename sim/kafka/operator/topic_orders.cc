// Orders that create, delete, widen and move topics, and their models.
#include <algorithm>

#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/coordinator_partitions.h"
#include "controller/image/rewinds.h"
#include "controller/roles.h"
#include "protocol/messages.h"
#include "sim/kafka/operator/order.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

std::string partition_fact(const std::string& topic, int64_t partition) {
  return fmt::format("topic {}/partition {}", topic, partition);
}

void require_registered(Ruling& r, const std::vector<BrokerId>& brokers) {
  for (const BrokerId id : brokers)
    r.refuse_if(r.image.find_broker(id) == nullptr, ErrorCode::kInvalidReplicaAssignment);
}

// The new partitions are on `brokers`, or on any `count` brokers. Too few of them may be alive.
void place_partitions(Ruling& r, const std::string& topic, int64_t from, int64_t end,
                      const std::vector<BrokerId>& brokers, size_t count) {
  const ErrorCode code =
      brokers.empty() ? ErrorCode::kInvalidReplicationFactor : ErrorCode::kInvalidReplicaAssignment;
  const auto takers =
      static_cast<size_t>(std::ranges::count_if(r.image.brokers(), [&](const auto& one) {
        return retirement_of(r.image, one.first) != Retirement::kReplicas &&
               !is_controller_only(one.second);
      }));
  r.tolerated.insert(code);
  r.refuse_if(brokers.empty() ? takers < count : brokers.size() != count, code);
  require_registered(r, brokers);
  r.facts["topic " + topic + "/size"] = std::to_string(end);
  for (; from < end; ++from)
    r.facts[partition_fact(topic, from)] =
        brokers.empty() ? std::string(count, '?') : digits_of(brokers);
}

}  // namespace

Order OrderDraws::create_topic() {
  std::string name = desk();
  std::string twin = name;
  std::ranges::replace(one_in(6) ? name : twin, '.', '_');
  const int32_t count = one_in(4) ? 2 : 1;
  std::vector<BrokerId> brokers = any_brokers(static_cast<size_t>(replicas));
  if (std::ssize(brokers) < replicas || !one_in(3)) brokers.clear();
  const std::string value = std::to_string(draws.draw(1'000'000, "value"));
  protocol::CreateTopicsRequest request{{{name, count, replicas, {}, {{kDeskTopicConfig, value}}}}};
  auto& topic = request.topics[0];
  const auto by_hand = [&](std::vector<protocol::CreateTopicsRequest::Assignment> lists) {
    topic.num_partitions = topic.replication_factor = -1;
    topic.assignments = std::move(lists);
  };
  if (!brokers.empty())
    by_hand({{0, brokers}, {1, brokers}}), topic.assignments.resize(static_cast<size_t>(count));
  const BrokerId first(1);
  Order order;
  order.text = "create the topic " + name;
  order.validates_only = one_in(8);
  spoil(order,
        {
            {ErrorCode::kInvalidTopicException, [&] { topic.name += "/"; }},
            {ErrorCode::kInvalidTopicException, [&] { topic.name.resize(250, 'x'); }},
            {ErrorCode::kInvalidTopicException, [&] { topic.name = ".."; }},
            {ErrorCode::kInvalidRequest, [&] { topic.name = kMetadataTopic; }},
            {ErrorCode::kInvalidRequest, [&] { request.topics.push_back(topic); }},
            {ErrorCode::kInvalidConfig, [&] { topic.configs[0].value = "soon"; }},
            {ErrorCode::kInvalidConfig, [&] { topic.configs.push_back({"no.such.config", "1"}); }},
            {ErrorCode::kInvalidConfig,
             [&] { topic.configs.push_back({"remote.storage.enable", "true"}); }},
            {ErrorCode::kInvalidPartitions, [&] { topic = {name, 0, replicas}; }},
            {ErrorCode::kPolicyViolation, [&] { topic = {name, 10'000'000, replicas}; }},
            {ErrorCode::kInvalidReplicationFactor, [&] { topic = {name, 1, 0}; }},
            {ErrorCode::kInvalidReplicationFactor, [&] { topic = {name, 1, 1'000}; }},
            {ErrorCode::kInvalidRequest, [&] { topic = {name, 1, -1, {{0, {first}}}}; }},
            {ErrorCode::kInvalidRequest, [&] { topic = {name, -1, 1, {{0, {first}}}}; }},
            {ErrorCode::kInvalidReplicaAssignment, [&] { by_hand({{0, {}}}); }},
            {ErrorCode::kInvalidReplicaAssignment, [&] { by_hand({{1, {first}}}); }},
            {ErrorCode::kInvalidReplicaAssignment, [&] { by_hand({{0, {first, first}}}); }},
            {ErrorCode::kInvalidReplicaAssignment, [&] { by_hand({{0, {BrokerId(999)}}}); }},
            {ErrorCode::kInvalidReplicaAssignment, [&] { by_hand({{0, {first}}, {0, {first}}}); }},
        });
  order.model = [=, factor = static_cast<size_t>(replicas)](Ruling& r) {
    r.refuse_if(r.image.find_topic(name) != nullptr, ErrorCode::kTopicAlreadyExists);
    r.refuse_if(r.image.find_topic(twin) != nullptr, ErrorCode::kInvalidTopicException);
    r.facts["topic " + name + "/factor"] = "0";
    r.facts["topic " + name + "/config " + kDeskTopicConfig] = value;
    place_partitions(r, name, 0, count, brokers, factor);
  };
  order.carry(request, [](const auto& response) { return response.topics.at(0).error_code; });
  return order;
}

Order OrderDraws::delete_topic() {
  std::string name = any_topic();
  if (!name.contains(kDesk)) name = desk();
  const TopicRecord* known = image.find_topic(name);
  const TopicId id = !one_in(2) ? TopicId{} : known != nullptr ? known->id : TopicId{7, 7};
  protocol::DeleteTopicsRequest request{{{id.is_zero() ? std::optional(name) : std::nullopt, id}}};
  request.purge = one_in(3);
  Order order;
  order.text = "delete the topic " + name;
  spoil(order,
        {{ErrorCode::kInvalidRequest, [&] { request.topics[0] = {}; }},
         {ErrorCode::kInvalidRequest, [&] { request.topics[0] = {name, TopicId{7, 7}}; }},
         {ErrorCode::kInvalidRequest, [&] { request.topics.push_back(request.topics[0]); }}});
  order.model = [=](Ruling& r) {
    if (id.is_zero())
      r.refuse_if(r.image.find_topic(name) == nullptr, ErrorCode::kUnknownTopicOrPartition);
    else
      r.refuse_if(r.image.find_topic(id) == nullptr, ErrorCode::kUnknownTopicId);
    erase_facts(r.facts, "topic " + name + "/");
  };
  order.carry(request, [](const auto& response) { return response.responses.at(0).error_code; });
  return order;
}

// The clients of the other topics count on their sizes.
Order OrderDraws::add_partitions() {
  std::string name = any_topic();
  if (!is_internal_topic(name)) name = desk();
  const auto count = static_cast<int32_t>(draws.draw_between(1, 3, "partitions"));
  const std::vector<BrokerId> brokers = any_brokers(one_in(3) ? static_cast<size_t>(replicas) : 0);
  protocol::CreatePartitionsRequest request{{{name, count}}};
  if (!brokers.empty()) request.topics[0].assignments.emplace().push_back({brokers});
  Order order;
  order.text = fmt::format("widen {} to {} partitions", name, count);
  order.validates_only = one_in(8);
  spoil(order, {{ErrorCode::kInvalidRequest, [&] { request.topics.push_back(request.topics[0]); }},
                {ErrorCode::kPolicyViolation, [&] { request.topics[0] = {name, 10'000'000}; }}});
  order.model = [=](Ruling& r) {
    const TopicRecord* topic = r.image.find_topic(name);
    if (r.refuse_if(topic == nullptr, ErrorCode::kUnknownTopicOrPartition)) return;
    const int64_t present = std::ssize(topic->partitions);
    r.refuse_if(count <= present, ErrorCode::kInvalidPartitions);
    r.refuse_if(!brokers.empty() && count != present + 1, ErrorCode::kInvalidReplicaAssignment);
    // Below level 5, a new partition could not tell its own log from that of a forgotten one.
    r.refuse_if(
        feature_level(r.image, kFormatVersion) < 5 && find_registered_loss(r.image) != nullptr,
        ErrorCode::kPolicyViolation);
    if (is_internal_topic(name)) {
      r.refuse_if(feature_level(r.image, kFormatVersion) < 3, ErrorCode::kPolicyViolation);
      r.facts.emplace(fmt::format("topic {}/config {}", name, kCoordinatorPartitions),
                      std::to_string(present));
    }
    const auto factor = static_cast<size_t>(topic->replication_factor);
    place_partitions(r, name, present, count, brokers,
                     factor > 0 ? factor : topic->partitions[0].replicas.size());
  };
  order.carry(request, [](const auto& response) { return response.results.at(0).error_code; });
  return order;
}

// A moving partition is preferred, so that moves are redirected and cancelled.
Order OrderDraws::move_partition() {
  const TopicRecord* chosen = image.find_topic(any_topic());
  for (const auto& [id, topic] : image.topics())
    if (topic.partitions[0].moving() && !one_in(3)) chosen = &topic;
  if (chosen == nullptr) return create_topic();
  const std::string name = chosen->name;
  const auto index = static_cast<int32_t>(draws.draw(chosen->partitions.size(), "partition"));
  const PartitionRecord& now = *image.find_partition({chosen->id, index});
  std::optional<std::vector<BrokerId>> target = any_brokers(now.replicas.size());
  // With fewer than three replicas, a move to a damaged disk would leave the promise.
  if (now.replicas.size() < 3 || !may_reshape)
    std::ranges::reverse(target.emplace(brokers_of(now.replicas)));
  if (one_in(now.moving() ? 2 : 8)) target.reset();
  protocol::AlterPartitionReassignmentsRequest request{.topics = {{name, {{index, target}}}}};
  const bool keeps_count = one_in(2);
  request.allow_replication_factor_change = !keeps_count;
  auto& asked = request.topics[0].partitions;
  Order order;
  order.text = fmt::format("move {}-{} {}", name, index,
                           target ? "to the brokers " + digits_of(*target) : "back");
  if (one_in(2))
    spoil(order, {{ErrorCode::kUnknownTopicOrPartition, [&] { asked[0].partition_index = 9'999; }},
                  {ErrorCode::kInvalidRequest, [&] { asked.push_back(asked[0]); }},
                  {ErrorCode::kInvalidReplicaAssignment, [&] { asked[0].replicas.emplace(); }},
                  {ErrorCode::kInvalidReplicaAssignment,
                   [&] { asked[0].replicas.emplace(2, BrokerId(1)); }},
                  {ErrorCode::kInvalidReplicaAssignment,
                   [&] { asked[0].replicas.emplace(1, BrokerId(999)); }}});
  order.model = [=](Ruling& r) {
    const TopicRecord* topic = r.image.find_topic(name);
    const PartitionRecord* old = topic ? r.image.find_partition({topic->id, index}) : nullptr;
    if (r.refuse_if(old == nullptr, ErrorCode::kUnknownTopicOrPartition)) return;
    r.refuse_if(!target && !old->moving(), ErrorCode::kNoReassignmentInProgress);
    const std::vector<BrokerId> before = brokers_of(old->moving() ? old->original : old->replicas);
    const std::vector<BrokerId> after = target.value_or(before);
    r.refuse_if(keeps_count && after.size() != before.size(), ErrorCode::kInvalidReplicationFactor);
    require_registered(r, after);
    r.facts[partition_fact(name, index)] = digits_of(after);
    if (std::ssize(after) != topic->replication_factor) r.facts["topic " + name + "/factor"] = "0";
  };
  order.carry(request, [](const auto& response) {
    return response.responses.empty() ? response.error_code
                                      : response.responses[0].partitions.at(0).error_code;
  });
  return order;
}

// The metadata does not name leaders, so the model requires only that it stays as it is.
Order OrderDraws::elect_leader() {
  const std::string name = any_topic();
  protocol::ElectLeadersRequest request;
  request.topic_partitions.emplace().push_back({name, {0}});
  Order order;
  order.text = fmt::format("elect the preferred leader of {}-0", name);
  order.model = [](Ruling& r) {
    r.tolerated = {ErrorCode::kElectionNotNeeded, ErrorCode::kPreferredLeaderNotAvailable,
                   ErrorCode::kUnknownTopicOrPartition};
  };
  order.carry(request, [](const auto& response) {
    return response.replica_election_results.at(0).partition_result.at(0).error_code;
  });
  return order;
}

}  // namespace taffrail::sim
