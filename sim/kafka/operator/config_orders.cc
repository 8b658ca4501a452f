// Orders that change configs and quotas, and their models.
#include <fmt/ranges.h>

#include <algorithm>

#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "protocol/messages.h"
#include "sim/kafka/operator/desk_limits.h"
#include "sim/kafka/operator/order.h"

namespace taffrail::sim {
namespace {

using protocol::AlterConfigOp;
using protocol::ConfigResourceType;
using protocol::ErrorCode;
using ConfigChanges = protocol::IncrementalAlterConfigsRequest::Resource;

struct ConfigChoice {
  const char* name;
  const char* good;  ///< Null: it has no value that is harmless in every run.
  const char* bad;
};

// The first three are harmless for any topic, and the others are only set on desks.
constexpr ConfigChoice kTopicChoices[] = {
    {kDeskTopicConfig, "#", "-1"},
    {"leader.replication.throttled.replicas", "*", "0:x"},
    {"follower.replication.throttled.replicas", "0:1,0:2,0:3,0:4", "0"},
    {"retention.ms", "#", "a week"},
    {"cleanup.policy", "compact", "shred"},
    {"min.cleanable.dirty.ratio", "0.25", "1.5"},
    {"compression.type", "zstd", "zip"},
    {"preallocate", "true", "perhaps"},
    {"segment.bytes", "2000000", "99999999999"},
    {"remote.storage.enable", "false", "true"},
    {"no.such.config", nullptr, "1"}};
constexpr ConfigChoice kBrokerChoices[] = {
    {kDeskBrokerConfig, "#", "0"},           {"log.cleaner.io.max.bytes.per.second", "1e9", "fast"},
    {"log.index.interval.bytes", "#", "-1"}, {"log.retention.hours", nullptr, "1"},
    {"retention.ms", nullptr, "1"},          {"ssl.keystore.type", nullptr, "PEM"}};
constexpr ConfigChoice kGroupChoices[] = {
    {"consumer.session.timeout.ms", "50000", "1"},
    {"share.delivery.count.limit", "3", "99"},
    {"share.auto.offset.reset", "by_duration:P1DT2H3M4.5S", "by_duration:soon"},
    {"streams.num.standby.replicas", "1", "9"},
    {"taffrail.share.filter", "header.a=b+", "key=("},
    {"errors.deadletterqueue.topic.name", "dlq.desk", "__desk"},
    {"no.such.config", nullptr, "1"}};

std::string owner_of_configs(const ConfigChanges& changes) {
  const ConfigResourceType type = changes.resource_type;
  return (type == ConfigResourceType::kTopic    ? "topic "
          : type == ConfigResourceType::kBroker ? "broker "
                                                : "group ") +
         changes.resource_name;
}

// Whether all other brokers are retired, and this one shares a partition with them.
bool is_last_to_lead(const ClusterImage& image, const std::string& broker) {
  const auto is_it = [&](BrokerId id) { return std::to_string(id.value) == broker; };
  for (const auto& [id, record] : image.brokers())
    if (takes_replicas(image, id) != is_it(id)) return false;
  for (const auto& [id, topic] : image.topics())
    for (const PartitionRecord& partition : topic.partitions)
      if (partition.replicas.size() > 1 &&
          std::ranges::any_of(partition.replicas, is_it, &ReplicaId::node))
        return true;
  return false;
}

void model_configs(Ruling& r, const ConfigChanges& changes, bool replaces) {
  const std::string owner = owner_of_configs(changes);
  if (changes.resource_type == ConfigResourceType::kTopic)
    r.refuse_if(!r.facts.contains(owner + "/size"), ErrorCode::kUnknownTopicOrPartition);
  else if (changes.resource_type == ConfigResourceType::kBroker)
    r.refuse_if(!changes.resource_name.empty() && !r.facts.contains(owner + "/vote"),
                ErrorCode::kBrokerIdNotRegistered);
  else if (feature_level(r.image, kFormatVersion) < kQueueFormatLevel)
    r.tolerated.insert(ErrorCode::kInvalidConfig);
  if (replaces) erase_facts(r.facts, owner + "/config ");
  for (const auto& [name, operation, value, tags] : changes.configs) {
    const std::string fact = owner + "/config " + name;
    if (operation == AlterConfigOp::kDelete) {
      r.facts.erase(fact);
    } else if (operation == AlterConfigOp::kSet) {
      r.refuse_if(name == kRetireConfig && is_last_to_lead(r.image, changes.resource_name),
                  ErrorCode::kInvalidRequest);
      r.facts[fact] = *value;
    } else {
      // Only cleanup.policy is changed as a list.
      const std::string before = r.facts.try_emplace(fact, "delete").first->second;
      std::vector<std::string_view> list = config_list(before);
      if (operation == AlterConfigOp::kSubtract)
        std::erase(list, *value);
      else if (std::ranges::count(list, *value) == 0)
        list.push_back(*value);
      r.facts[fact] = fmt::format("{}", fmt::join(list, ","));
    }
  }
}

constexpr auto kCodeOfConfigs = [](const auto& response) {
  return response.responses.at(0).error_code;
};

Order config_order(const ConfigChanges& changes, bool replaces = false) {
  Order order;
  const auto& first = changes.configs[0];
  order.text = fmt::format("change {} of {} by \"{}\"", first.name, owner_of_configs(changes),
                           first.value.value_or(""));
  order.model = [=](Ruling& r) { model_configs(r, changes, replaces); };
  order.carry(protocol::IncrementalAlterConfigsRequest{{changes}}, kCodeOfConfigs);
  return order;
}

}  // namespace

Order broker_config_order(BrokerId broker, const std::string& name,
                          const std::optional<std::string>& value) {
  return config_order({ConfigResourceType::kBroker,
                       std::to_string(broker.value),
                       {{name, value ? AlterConfigOp::kSet : AlterConfigOp::kDelete, value}}});
}

Order OrderDraws::alter_configs() {
  const uint64_t kind = draws.draw(6, "whose configs");
  ConfigChanges changes{ConfigResourceType::kTopic, kind < 2 ? any_topic() : desk()};
  std::span<const ConfigChoice> choices = kTopicChoices;
  if (kind == 4) changes.resource_type = ConfigResourceType::kGroup, choices = kGroupChoices;
  if (kind == 5)
    changes = {ConfigResourceType::kBroker, digits_of(any_brokers(one_in(2) ? 1 : 0))},
    choices = kBrokerChoices;
  const bool is_desk = changes.resource_name.contains(kDesk);
  const ConfigChoice& mistaken = choices[draws.draw(choices.size(), "which config")];
  const bool takes_policy = is_desk && kind < 4 && one_in(3);
  const ConfigChoice& choice =
      choices[takes_policy ? 4 : draws.draw(is_desk ? choices.size() - 1 : 3, "which config")];
  std::string value = choice.good;
  if (value == "#") value = std::to_string(draws.draw_between(1, 1'000'000, "value"));
  const bool is_list = choice.name == std::string_view("cleanup.policy");
  const auto operation =
      static_cast<AlterConfigOp>(one_in(3) ? 0 : draws.draw(is_list ? 4 : 2, "operation"));
  changes.configs.push_back({choice.name, operation, value});
  const bool replaces = is_desk && kind != 4 && operation == AlterConfigOp::kSet && one_in(4);
  Order order = config_order(changes, replaces);
  order.validates_only = one_in(8);
  if (replaces) {
    order.carry(
        protocol::AlterConfigsRequest{
            {{changes.resource_type, changes.resource_name, {{choice.name, value}}}}},
        kCodeOfConfigs);
    return order;
  }
  // The valid change comes first, and must be refused with the rest.
  protocol::IncrementalAlterConfigsRequest request{{changes}};
  auto& configs = request.resources[0].configs;
  const Flaw bad_value{kind == 5 ? ErrorCode::kInvalidRequest : ErrorCode::kInvalidConfig, [&] {
                         if (&mistaken == &choice) configs.clear();
                         configs.push_back({mistaken.name, AlterConfigOp::kSet, mistaken.bad});
                       }};
  spoil(order,
        {bad_value,
         bad_value,
         bad_value,
         bad_value,
         {ErrorCode::kInvalidRequest, [&] { configs.push_back(configs[0]); }},
         {ErrorCode::kInvalidRequest, [&] { configs[0] = {choice.name, AlterConfigOp::kSet}; }},
         {ErrorCode::kInvalidConfig,
          [&] { configs[0] = {choices[0].name, AlterConfigOp::kAppend, "1"}; }},
         {ErrorCode::kInvalidRequest, [&] { request.resources.push_back(changes); }}});
  order.carry(request, kCodeOfConfigs);
  return order;
}

Order OrderDraws::alter_factor() {
  if (!may_reshape || replicas != 3) return move_partition();
  const std::string name = any_topic();
  const int64_t factor = one_in(8) ? 0 : draws.draw_between(3, 4, "replicas");
  Order order =
      config_order({ConfigResourceType::kTopic,
                    name,
                    {{"taffrail.replicas", AlterConfigOp::kSet, std::to_string(factor)}}});
  order.model = [=](Ruling& r) {
    r.refuse_if(factor == 0 || feature_level(r.image, kFormatVersion) < kOperationsFormatLevel,
                ErrorCode::kInvalidConfig);
    const TopicRecord* topic = r.image.find_topic(name);
    if (r.refuse_if(topic == nullptr, ErrorCode::kUnknownTopicOrPartition)) return;
    const int64_t takers = std::ranges::count_if(
        r.image.brokers(), [&](const auto& one) { return takes_replicas(r.image, one.first); });
    for (const PartitionRecord& partition : topic->partitions)
      r.refuse_if(factor > std::max<int64_t>(takers, std::ssize(partition.replicas)),
                  ErrorCode::kInvalidConfig);
    r.facts["topic " + name + "/factor"] = std::to_string(factor);
  };
  return order;
}

Order OrderDraws::alter_limits() {
  const bool lifts = one_in(5);
  const ConfigChanges changes{
      ConfigResourceType::kBroker,
      "",
      {{kDeskLimitsConfig, lifts ? AlterConfigOp::kDelete : AlterConfigOp::kSet,
        draw_desk_limits(draws)}}};
  Order order = config_order(changes);
  order.model = [=](Ruling& r) {
    r.refuse_if(!lifts && feature_level(r.image, kFormatVersion) < kOperationsFormatLevel,
                ErrorCode::kInvalidRequest);
    model_configs(r, changes, false);
  };
  return order;
}

Order OrderDraws::alter_quotas() {
  const std::string type = one_in(2) ? "user" : "client-id";
  const std::string name = desk();
  const std::string key = one_in(2) ? "producer_byte_rate" : "consumer_byte_rate";
  const auto value = static_cast<int32_t>(draws.draw_between(1, 99'999, "value"));
  const bool removes = one_in(3);
  protocol::AlterClientQuotasRequest request;
  auto& entry = request.entries.emplace_back();
  entry = {{{type, name}}, {{key, value * 1.0, removes}}};
  Order order;
  order.text = fmt::format("change {} of the {} {}", key, type, name);
  order.validates_only = one_in(8);
  constexpr ErrorCode kInvalid = ErrorCode::kInvalidRequest;
  spoil(order, {{kInvalid, [&] { entry.entity.clear(); }},
                {kInvalid, [&] { entry.entity.push_back({"team", name}); }},
                {kInvalid, [&] { entry.entity.push_back({"ip", "127.0.0.9"}); }},
                {kInvalid, [&] { entry.entity = {{"ip", name}}; }},
                {kInvalid, [&] { entry.ops.push_back(entry.ops[0]); }},
                {kInvalid, [&] { entry.ops.push_back({"connection_creation_rate", 1}); }},
                {kInvalid, [&] { entry.ops[0] = {key, 0}; }},
                {kInvalid, [&] { entry.ops[0] = {key, 1.5}; }},
                {kInvalid, [&] { entry.ops[0] = {key, 1e30}; }},
                {kInvalid, [&] { request.entries.push_back(entry); }}});
  order.model = [=, fact = fmt::format("quota {}={}/{}", type, name, key)](Ruling& r) {
    r.facts[fact] = std::to_string(value);
    if (removes) r.facts.erase(fact);
  };
  order.carry(request, [](const auto& response) { return response.entries.at(0).error_code; });
  return order;
}

}  // namespace taffrail::sim
