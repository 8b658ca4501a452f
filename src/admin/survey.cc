#include "admin/survey.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_configs.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/list_offsets.h"

namespace taffrail::admin {
namespace {

using client::KafkaConnection;
using protocol::ErrorCode;

bool means_silence(const Error& error) {
  return error.code == Errc::kTimedOut || error.code == Errc::kClosed;
}

Result<> check_code(ErrorCode code, std::string_view about) {
  if (code == ErrorCode::kNone) return {};
  return std::unexpected(client::kafka_error(code, about));
}

// The client's cache keeps the last leader that it knew, also when that broker is down.
void drop_offline_leaders(client::TopicView& topic) {
  for (client::PartitionView& p : topic.partitions)
    if (std::ranges::count(p.offline, p.leader) > 0) p.leader = kNoBroker;
}

std::optional<int64_t> unless_negative(int64_t number) {
  return number < 0 ? std::nullopt : std::optional(number);
}

protocol::DescribeConfigsRequest::Resource resource_of_broker(BrokerId id) {
  return {protocol::ConfigResourceType::kBroker, std::to_string(id.value)};
}

Result<std::vector<SurveyedConfig>> ask_for_configs(
    Task& task, KafkaConnection& connection, protocol::DescribeConfigsRequest::Resource resource,
    Instant deadline) {
  protocol::DescribeConfigsRequest request;
  request.include_synonyms = true;
  request.include_documentation = true;
  request.resources.push_back(std::move(resource));
  const auto response = TRY(connection.call(task, request, deadline));
  if (response.results.size() != 1) return client::mismatched_response("DescribeConfigs");
  TRY(check_code(response.results[0].error_code, response.results[0].resource_name));
  std::map<std::string_view, const protocol::DescribeConfigsResponse::Config*> by_name;
  for (const auto& config : response.results[0].configs) by_name[config.name] = &config;
  std::vector<SurveyedConfig> configs;
  for (const auto& [name, c] : by_name)
    configs.push_back({c->name, c->value,
                       c->synonyms.size() > 1 ? c->synonyms[1].value : std::nullopt,
                       c->config_source, c->config_type, c->read_only, c->is_sensitive,
                       c->documentation.value_or("")});
  return configs;
}

/// The request for one leader, and the place of each of its partitions among those of all leaders.
struct LeaderQuestion {
  protocol::ListOffsetsRequest request;
  std::vector<size_t> places;
};

/// "orders-1", or "orders-1 and 4 more partitions".
std::string some_partitions(const SurveyedPartition& first, size_t count) {
  const std::string name = fmt::format("{}-{}", first.topic->name, first.view->index);
  if (count == 1) return name;
  return fmt::format("{} and {} more partition{}", name, count - 1, count == 2 ? "" : "s");
}

}  // namespace

std::vector<BrokerId> BrokerList::alive() const {
  std::vector<BrokerId> ids;
  for (const SurveyedBroker& broker : brokers)
    if (broker.alive) ids.push_back(broker.view.id);
  return ids;
}

void append_partitions(const client::TopicView& topic, std::vector<SurveyedPartition>& to) {
  for (const client::PartitionView& partition : topic.partitions)
    to.push_back({&topic, &partition});
}

// A timeout closes the connection, so the next attempt goes to another broker.
Result<> Survey::ask_any(Task& task, const std::function<Result<>(Instant)>& attempt) {
  Result<> result;
  for (const Duration time : {1500_ms, 2500_ms, 4000_ms}) {
    result = attempt(cluster_.runtime().now() + time);
    if (result || task.cancelled()) break;
    if (!means_silence(result.error()) && result.error().code != Errc::kUnavailable) break;
  }
  return result;
}

std::map<BrokerId, Error> Survey::ask_each(Task& task, const std::vector<BrokerId>& brokers,
                                           const Question& question, Duration time) {
  const Instant deadline = cluster_.runtime().now() + time;
  std::map<BrokerId, Error> errors;
  Scope asking;
  for (const BrokerId id : brokers) {
    if (const auto silent = silent_.find(id); silent != silent_.end()) {
      errors.insert(*silent);
      continue;
    }
    cluster_.runtime().spawn(asking, "admin/survey", [&, id](Task& t) {
      const auto connection = cluster_.connect(t, id, deadline);
      const Result<> asked = connection ? question(t, id, **connection, deadline)
                                        : std::unexpected(connection.error());
      if (asked) return;
      errors.emplace(id, asked.error());
      if (means_silence(asked.error())) silent_.emplace(id, asked.error());
    });
  }
  asking.join(task);
  return errors;
}

void Survey::report(const std::map<BrokerId, Error>& errors, std::string_view what,
                    std::string_view right) {
  for (const auto& [id, error] : errors)
    if (client::lacks_right(error))
      add_missing(fmt::format("To see {}, you need {}.", what, right));
    else if (is_silent(id))
      add_missing(fmt::format("Broker {} does not respond, so its figures are unknown.", id.value));
    else
      add_missing(fmt::format("Broker {} did not report {}: {}.", id.value, what, error.text()));
}

Result<BrokerList> Survey::brokers(Task& task) {
  BrokerList list;
  TRY(ask_any(task, [&](Instant deadline) -> Result<> {
    protocol::DescribeClusterRequest request;
    request.include_fenced_brokers = true;
    const auto connection = TRY(cluster_.connect_any(task, deadline));
    const auto response = TRY(connection->call(task, request, deadline));
    TRY(check_code(response.error_code, "DescribeCluster"));
    list.cluster_id = response.cluster_id;
    std::map<BrokerId, SurveyedBroker> by_id;
    for (const auto& b : response.brokers)
      by_id[b.broker_id] = {{b.broker_id, {b.host, static_cast<uint16_t>(b.port)}, b.rack},
                            !b.is_fenced};
    for (const auto& [id, broker] : by_id) {
      if (broker.alive) cluster_.learn_broker(id, broker.view.at, broker.view.rack);
      list.brokers.push_back(broker);
    }
    return {};
  }));
  return list;
}

Result<> Survey::choose_broker(Task& task) {
  return ask_any(task, [&](Instant deadline) -> Result<> {
    const auto connection = TRY(cluster_.connect_any(task, deadline));
    TRY(connection->call(task, protocol::DescribeClusterRequest(), deadline));
    cluster_.prefer(connection->peer());
    return {};
  });
}

Result<std::vector<client::TopicView>> Survey::topics(Task& task) {
  std::vector<client::TopicView> all;
  TRY(ask_any(task, [&](Instant deadline) -> Result<> {
    all = TRY(cluster_.list_topics(task, deadline));
    return {};
  }));
  for (client::TopicView& topic : all) drop_offline_leaders(topic);
  return all;
}

Result<client::TopicView> Survey::topic(Task& task, const std::string& name) {
  TRY(ask_any(task, [&](Instant deadline) { return cluster_.refresh(task, {name}, deadline); }));
  const client::TopicView* found = cluster_.find_topic(name);
  if (found == nullptr) return client::mismatched_response("Metadata");
  TRY(check_code(found->error, "topic " + name));
  client::TopicView topic = *found;
  drop_offline_leaders(topic);
  return topic;
}

Result<std::vector<SurveyedConfig>> Survey::topic_configs(Task& task, const std::string& name) {
  std::vector<SurveyedConfig> configs;
  TRY(ask_any(task, [&](Instant deadline) -> Result<> {
    const auto connection = TRY(cluster_.connect_any(task, deadline));
    configs = TRY(
        ask_for_configs(task, *connection, {protocol::ConfigResourceType::kTopic, name}, deadline));
    return {};
  }));
  return configs;
}

Result<std::vector<SurveyedConfig>> Survey::configs_of(Task& task, BrokerId broker) {
  std::vector<SurveyedConfig> configs;
  const auto ask = [&](Task& t, BrokerId id, KafkaConnection& to, Instant deadline) -> Result<> {
    configs = TRY(ask_for_configs(t, to, resource_of_broker(id), deadline));
    return {};
  };
  const auto errors = ask_each(task, {broker}, ask);
  if (!errors.empty()) return std::unexpected(errors.begin()->second);
  return configs;
}

std::map<BrokerId, std::string> Survey::retirements(Task& task,
                                                    const std::vector<BrokerId>& brokers) {
  std::map<BrokerId, std::string> all;
  const auto ask = [&](Task& t, BrokerId id, KafkaConnection& to, Instant deadline) -> Result<> {
    protocol::DescribeConfigsRequest::Resource resource = resource_of_broker(id);
    resource.configuration_keys.emplace().emplace_back("taffrail.retire");
    const auto configs = TRY(ask_for_configs(t, to, std::move(resource), deadline));
    if (!configs.empty() && configs[0].value) all[id] = *configs[0].value;
    return {};
  };
  report(ask_each(task, brokers, ask), "whether a broker is drained or retiring",
         "DescribeConfigs on the cluster");
  return all;
}

std::vector<std::optional<FoundOffset>> Survey::offsets_at(
    Task& task, std::span<const SurveyedPartition> partitions, int64_t timestamp) {
  std::map<BrokerId, LeaderQuestion> questions;
  for (size_t i = 0; i < partitions.size(); ++i) {
    const SurveyedPartition& p = partitions[i];
    if (p.view->leader == kNoBroker) continue;
    auto& [request, places] = questions[p.view->leader];
    if (places.empty() || partitions[places.back()].topic != p.topic)
      request.topics.emplace_back().name = p.topic->name;
    request.topics.back().partitions.push_back({p.view->index, -1, timestamp});
    places.push_back(i);
  }
  std::vector<BrokerId> leaders;
  for (const auto& [id, question] : questions) leaders.push_back(id);

  std::vector<std::optional<FoundOffset>> found(partitions.size());
  std::map<ErrorCode, std::vector<size_t>> refused;
  const auto ask = [&](Task& t, BrokerId id, KafkaConnection& to, Instant deadline) -> Result<> {
    const auto& [request, places] = questions.at(id);
    const auto response = TRY(to.call(t, request, deadline));
    size_t next = 0;
    for (const auto& topic : response.topics)
      for (const auto& p : topic.partitions) {
        if (next == places.size()) return client::mismatched_response("ListOffsets");
        const size_t place = places[next++];
        if (topic.name != partitions[place].topic->name ||
            p.partition_index != partitions[place].view->index)
          return client::mismatched_response("ListOffsets");
        if (p.error_code == ErrorCode::kNone)
          found[place] = {p.offset.value, p.timestamp};
        else
          refused[p.error_code].push_back(place);
      }
    return {};
  };
  report(ask_each(task, leaders, ask), "offsets", "Describe on the topic");
  for (size_t i = 0; i < partitions.size(); ++i)
    if (partitions[i].view->leader == kNoBroker) refused[ErrorCode::kNone].push_back(i);
  for (const auto& [code, places] : refused)
    add_missing(fmt::format("The offsets of {} are unknown, because {}.",
                            some_partitions(partitions[std::ranges::min(places)], places.size()),
                            code == ErrorCode::kNone ? "there is no leader"
                                                     : fmt::format("the broker reports {}",
                                                                   protocol::error_name(code))));
  return found;
}

// The starts are asked for first, so that none lies after its end.
void Survey::add_offsets(Task& task, std::span<SurveyedPartition> partitions) {
  const auto begins = offsets_at(task, partitions, protocol::ListOffsetsTimestamp::kEarliest);
  const auto ends = offsets_at(task, partitions, protocol::ListOffsetsTimestamp::kLatest);
  for (size_t i = 0; i < partitions.size(); ++i) {
    if (!begins[i] || !ends[i] || ends[i]->offset < begins[i]->offset) continue;
    partitions[i].begin = begins[i]->offset;
    partitions[i].end = ends[i]->offset;
  }
}

std::map<BrokerId, std::vector<SurveyedDirectory>> Survey::directories(
    Task& task, const std::vector<BrokerId>& brokers, std::span<const SurveyedPartition> only) {
  protocol::DescribeLogDirsRequest request;
  if (!only.empty()) request.topics.emplace();
  for (size_t i = 0; i < only.size(); ++i) {
    if (i == 0 || only[i - 1].topic != only[i].topic)
      request.topics->emplace_back().topic = only[i].topic->name;
    request.topics->back().partitions.push_back(only[i].view->index);
  }
  std::map<BrokerId, std::vector<SurveyedDirectory>> all;
  const auto ask = [&](Task& t, BrokerId id, KafkaConnection& to, Instant deadline) -> Result<> {
    const auto response = TRY(to.call(t, request, deadline));
    TRY(check_code(response.error_code, "DescribeLogDirs"));
    std::vector<SurveyedDirectory>& of_broker = all[id];
    for (const auto& d : response.results) {
      of_broker.push_back({d.log_dir, d.error_code != ErrorCode::kNone, d.is_full,
                           unless_negative(d.total_bytes), unless_negative(d.usable_bytes)});
      for (const auto& topic : d.topics) {
        auto& sizes = of_broker.back().replicas[topic.name];
        for (const auto& p : topic.partitions)
          sizes.emplace_back(p.partition_index, p.partition_size);
      }
    }
    return {};
  };
  report(ask_each(task, brokers, ask), "sizes and disks", "Describe on the cluster");
  return all;
}

void Survey::add_sizes(Task& task, std::span<SurveyedPartition> partitions,
                       std::optional<BrokerId> only) {
  std::set<BrokerId> holders;
  std::map<std::string_view, std::map<int32_t, SurveyedPartition*>> places;
  for (SurveyedPartition& p : partitions) {
    places[p.topic->name][p.view->index] = &p;
    for (const BrokerId id : p.view->replicas)
      if (only ? id == only : std::ranges::count(p.view->offline, id) == 0) holders.insert(id);
  }
  for (const auto& [id, of_broker] :
       directories(task, {holders.begin(), holders.end()}, partitions))
    for (const SurveyedDirectory& directory : of_broker)
      for (const auto& [name, sizes] : directory.replicas) {
        const auto topic = places.find(name);
        if (topic == places.end()) continue;
        for (const auto& [index, bytes] : sizes)
          if (const auto p = topic->second.find(index); p != topic->second.end())
            p->second->size_bytes = std::max(p->second->size_bytes.value_or(0), bytes);
      }
  for (const SurveyedPartition& p : partitions)
    if (!p.size_bytes && p.view->offline.size() == p.view->replicas.size())
      return add_missing("The size of a partition is unknown while all of its replicas are down.");
}

}  // namespace taffrail::admin
