// Requests that describe, create, alter and delete topics, and those about configs.
#include <algorithm>

#include "protocol/messages/alter_configs.h"
#include "protocol/messages/create_partitions.h"
#include "protocol/messages/create_topics.h"
#include "protocol/messages/delete_topics.h"
#include "protocol/messages/describe_configs.h"
#include "protocol/messages/describe_topic_partitions.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/messages/metadata.h"
#include "sim/kafka/access/probes.h"

namespace taffrail::sim {
namespace needs {
namespace {

using protocol::ConfigResourceType;
using protocol::MetadataRequest;

void judge_operations(Prober& p, const std::string& name, int32_t operations) {
  for (const Operation operation :
       {kRead, kWrite, kCreate, kDelete, kAlter, kDescribe, kDescribeConfigs, kAlterConfigs}) {
    const Right right = topic_right(operation, name);
    if ((operations >> std::to_underlying(operation) & 1) != 0)
      p.zone.judge.shown(p.call, {right}, "the authorized operation " + right.text());
    else
      p.zone.judge.hidden(p.call, right, "the authorized operation " + right.text());
  }
}

// The response of a request for all topics has exactly those that the client may describe.
void judge_topic_list(Prober& p, const auto& topics, bool has_operations) {
  for (const auto& listed : topics) {
    p.zone.judge.shown(p.call, {topic_right(kDescribe, *listed.name)}, *listed.name);
    if (has_operations && listed.error_code == ErrorCode::kNone)
      judge_operations(p, *listed.name, listed.topic_authorized_operations);
  }
  const auto states = p.zone.log.states(p.call.window);
  for (const std::string& name : states.front().topics)
    if (std::ranges::all_of(states,
                            [&](const auto& state) { return state.topics.contains(name); }) &&
        std::ranges::none_of(topics, [&](const auto& listed) { return listed.name == name; }))
      p.zone.judge.hidden(p.call, topic_right(kDescribe, name), name);
}

void probe_metadata(Prober& p) {
  MetadataRequest request;
  const int16_t version = p.version<MetadataRequest>(4);
  const bool by_id = version >= 12 && p.one_in(2);
  request.allow_auto_topic_creation = false;
  request.topics.emplace();
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics->push_back({by_id ? p.zone.log.topic_id(name) : TopicId{},
                               by_id ? std::nullopt : std::optional(name)});
    items.push_back({name, {topic(kDescribe, name)}});
  }
  const auto response = p.ask(request, version, items);
  if (!response) return;
  // A refusal reveals neither the id for a name nor the name for an id.
  for (const auto& answered : response->topics)
    if (!answered.topic_id.is_zero() && !answered.name.value_or("").empty())
      p.zone.judge.shown(p.call, {topic_right(kDescribe, *answered.name)},
                         "the id of " + *answered.name);
}

void probe_all_metadata(Prober& p) {
  MetadataRequest request;
  const int16_t version = p.version<MetadataRequest>();
  request.topics.reset();
  if (version == 0) request.topics.emplace();
  request.include_topic_authorized_operations = version >= 8;
  if (const auto response = p.ask(request, version, {{"", {}}}))
    judge_topic_list(p, response->topics, version >= 8);
}

void probe_first_use(Prober& p) {
  if (p.zone.auto_creations == 0) return;
  --p.zone.auto_creations;
  const std::string mark = p.zone.judge.new_mark();
  const std::string name = std::string(kZonePrefix) + mark;
  MetadataRequest request;
  request.topics = {{{TopicId{}, name}}};
  p.ask(request, p.version<MetadataRequest>(),
        {{name, {topic(kDescribe, name), topic_or_cluster(kCreate, name, kCreate)}, mark}});
}

void probe_topic_partitions(Prober& p) {
  protocol::DescribeTopicPartitionsRequest request;
  std::vector<AccessItem> items;
  const bool all = p.one_in(2);
  for (const std::string& name : all ? std::vector<std::string>() : p.some_of(kZoneTopics)) {
    request.topics.push_back({name});
    items.push_back({name, {topic(kDescribe, name)}});
  }
  const auto response = p.ask(request, 0, items);
  if (response && all && !response->next_cursor) judge_topic_list(p, response->topics, true);
}

void probe_create_partitions(Prober& p) {
  protocol::CreatePartitionsRequest request{.timeout_ms = 500, .validate_only = true};
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name, 2, std::nullopt});
    items.push_back({name, {topic(kAlter, name)}});
  }
  p.ask(request, p.version<protocol::CreatePartitionsRequest>(), items);
}

// Adds topics, groups or the default broker to a request about configs.
std::vector<AccessItem> add_resources(Prober& p, Operation operation, auto& resources) {
  std::vector<AccessItem> items;
  const auto add = [&](ConfigResourceType type, const std::string& name, Need need) {
    resources.emplace_back().resource_type = type;
    resources.back().resource_name = name;
    items.push_back({name, {std::move(need)}});
  };
  const uint64_t type = p.draws.draw(4, "which type of resource");
  if (type == 0) add(ConfigResourceType::kBroker, "", cluster(operation));
  if (type == 1)
    for (const std::string& name : p.some_of(kZoneGroups))
      add(ConfigResourceType::kGroup, name, group(operation, name));
  if (type > 1)
    for (const std::string& name : p.some_of(kZoneTopics))
      add(ConfigResourceType::kTopic, name, topic(operation, name));
  return items;
}

void probe_describe_configs(Prober& p) {
  protocol::DescribeConfigsRequest request;
  const std::vector<AccessItem> items = add_resources(p, kDescribeConfigs, request.resources);
  for (auto& resource : request.resources) resource.configuration_keys = {{"retention.ms"}};
  p.ask(request, p.version<protocol::DescribeConfigsRequest>(), items);
}

template <class Request>
void probe_alter_configs(Prober& p) {
  Request request;
  std::vector<AccessItem> items = add_resources(p, kAlterConfigs, request.resources);
  const ConfigResourceType type = request.resources[0].resource_type;
  request.validate_only = type != ConfigResourceType::kTopic;
  const auto set = [&](size_t i, const char* name, const std::string& value) {
    request.resources[i].configs.emplace_back().name = name;
    request.resources[i].configs.back().value = value;
  };
  for (size_t i = 0; i < items.size() && !request.validate_only; ++i)
    set(i, "retention.ms", items[i].mark = p.zone.judge.new_mark());
  if (type == ConfigResourceType::kBroker && p.one_in(2)) {
    request.resources[0].resource_name = "99";
    set(0, "taffrail.retire", "replicas");
    items[0].needs.push_back(cluster(kAlter));
  }
  p.ask(request, p.version<Request>(), items);
}

}  // namespace
}  // namespace needs

void probe_create_topic(Prober& p, bool validate_only) {
  using namespace needs;
  const std::string name = kZoneTopics[2];
  const std::string mark = p.zone.judge.new_mark();
  protocol::CreateTopicsRequest request;
  request.topics.push_back({name, 1, p.zone.replicas, {}, {{"retention.ms", mark}}});
  request.timeout_ms = 500;
  request.validate_only = validate_only;
  const auto response = p.ask(request, p.version<protocol::CreateTopicsRequest>(),
                              {{name, {topic_or_cluster(kCreate, name, kCreate)}, mark}});
  if (!response) return;
  for (const auto& created : response->topics)
    if (created.configs && !created.configs->empty())
      p.zone.judge.shown(p.call, {topic_right(kDescribeConfigs, name)}, "the configs of " + name);
}

// A client that may describe a topic is told that it does not exist, even without Delete.
void probe_delete_topic(Prober& p, bool by_id) {
  using namespace needs;
  const std::string name = kZoneTopics[2];
  protocol::DeleteTopicsRequest request;
  request.timeout_ms = 500;
  const int16_t version = p.version<protocol::DeleteTopicsRequest>(by_id ? 6 : 0);
  if (by_id)
    request.topics.push_back({std::nullopt, p.zone.log.topic_id(name)});
  else if (version >= 6)
    request.topics.push_back({name, TopicId{}});
  else
    request.topic_names = {name};
  p.ask(request, version,
        {{name,
          {topic_or_cluster(kDescribe, name, kDelete, by_id ? For::kNothing : For::kAnyAnswer),
           topic_or_cluster(kDelete, name, kDelete, by_id ? For::kAnyAnswer : For::kSuccess)}}});
}

std::vector<AccessProbe> topic_probes() {
  using namespace needs;
  return {{{ApiKey::kMetadata}, probe_metadata, 2},
          {{ApiKey::kMetadata}, probe_all_metadata, 2},
          {{ApiKey::kMetadata}, probe_first_use},
          {{ApiKey::kDescribeTopicPartitions}, probe_topic_partitions},
          {{ApiKey::kCreateTopics}, [](Prober& p) { probe_create_topic(p, p.one_in(2)); }},
          {{ApiKey::kDeleteTopics}, [](Prober& p) { probe_delete_topic(p, p.one_in(3)); }},
          {{ApiKey::kCreatePartitions}, probe_create_partitions},
          {{ApiKey::kDescribeConfigs}, probe_describe_configs},
          {{ApiKey::kAlterConfigs}, probe_alter_configs<protocol::AlterConfigsRequest>},
          {{ApiKey::kIncrementalAlterConfigs},
           probe_alter_configs<protocol::IncrementalAlterConfigsRequest>}};
}

}  // namespace taffrail::sim
