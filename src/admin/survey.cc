#include "admin/survey.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "client/config_query.h"
#include "protocol/messages/catch_up_tag.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/list_offsets.h"

namespace taffrail::admin {
namespace {

using client::check_code;
using client::KafkaConnection;
using protocol::ErrorCode;

// The client's cache keeps the last leader that it knew, also when that broker is down.
void drop_offline_leaders(client::TopicView& topic) {
  for (client::PartitionView& p : topic.partitions)
    if (std::ranges::count(p.offline, p.leader) > 0) p.leader = kNoBroker;
}

std::optional<int64_t> unless_negative(int64_t number) {
  return number < 0 ? std::nullopt : std::optional(number);
}

Result<std::vector<SurveyedConfig>> ask_for_configs(Task& task, KafkaConnection& connection,
                                                    protocol::ConfigResourceType type,
                                                    std::string name, Instant deadline,
                                                    client::ConfigQuery::Keys keys = std::nullopt) {
  client::ConfigQuery query(type, std::move(keys),
                            client::ConfigQuery::Detail::kSynonymsAndDocumentation);
  query.add(std::move(name));
  std::vector<SurveyedConfig> configs;
  for (const auto& c : TRY(query.only(TRY(connection.call(task, query.request(), deadline)))))
    configs.push_back({c.name, c.value, c.synonyms.size() > 1 ? c.synonyms[1].value : std::nullopt,
                       c.config_source, c.config_type, c.read_only, c.is_sensitive,
                       c.documentation.value_or("")});
  return configs;
}

/// "orders-1", or "orders-1 and 4 more partitions".
std::string some_partitions(const SurveyedPartition& first, size_t count) {
  const std::string name = fmt::format("{}-{}", first.topic->name, first.view->index);
  if (count == 1) return name;
  return fmt::format("{} and {}", name, count_of(count - 1, "more partition"));
}

void report_missing(Inquiry& inquiry, const std::map<BrokerId, Error>& errors,
                    std::string_view what, std::string_view right) {
  for (const auto& [id, error] : errors)
    if (client::lacks_right(error))
      inquiry.missing.insert(fmt::format("To see {}, you need {}.", what, right));
    else if (inquiry.is_silent(id))
      inquiry.missing.insert(
          fmt::format("Broker {} does not respond, so its figures are unknown.", id.value));
    else
      inquiry.missing.insert(
          fmt::format("Broker {} did not report {}: {}.", id.value, what, error.text()));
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

Result<BrokerList> survey_brokers(Task& task, Inquiry& inquiry) {
  BrokerList list;
  TRY(inquiry.retry(task, [&](Instant deadline) -> Result<> {
    protocol::DescribeClusterRequest request;
    request.include_fenced_brokers = true;
    const auto response = TRY(inquiry.cluster().call_any(task, request, deadline));
    TRY(check_code(response.error_code, "DescribeCluster"));
    list.cluster_id = response.cluster_id;
    std::map<BrokerId, SurveyedBroker> by_id;
    for (const auto& b : response.brokers)
      by_id[b.broker_id] = {{b.broker_id, {b.host, static_cast<uint16_t>(b.port)}, b.rack},
                            !b.is_fenced};
    for (const auto& [id, broker] : by_id) {
      if (broker.alive) inquiry.cluster().learn_broker(id, broker.view.at, broker.view.rack);
      list.brokers.push_back(broker);
    }
    return {};
  }));
  return list;
}

Result<> choose_broker(Task& task, Inquiry& inquiry) {
  return inquiry.retry(task, [&](Instant deadline) -> Result<> {
    const auto connection = TRY(inquiry.cluster().connect_any(task, deadline));
    TRY(connection->call(task, protocol::DescribeClusterRequest(), deadline));
    inquiry.cluster().prefer(connection->peer());
    return {};
  });
}

Result<std::shared_ptr<KafkaConnection>> choose_current_broker(Task& task, client::Cluster& cluster,
                                                               Instant deadline) {
  Runtime& runtime = cluster.runtime();
  protocol::DescribeClusterRequest request;
  request.unknown_tags.add(protocol::kCatchUpTag, "");
  std::optional<BrokerId> broker;
  for (Duration time = 2_s;; time = time + 500_ms) {
    const auto soon = [&] { return std::min(deadline, runtime.now() + time); };
    const auto connection =
        broker ? cluster.connect(task, *broker, soon()) : TRY(cluster.connect_any(task, deadline));
    if (connection) {
      const auto response = (*connection)->call(task, request, soon());
      if (response ? response->error_code != protocol::ErrorCode::kRequestTimedOut
                   : response.error().code == Errc::kUnsupported) {
        cluster.prefer((*connection)->peer());
        TRY(cluster.refresh(task, {}, deadline));
        if ((*connection)->is_open()) return connection;
      } else if (!response && !is_temporary(response.error())) {
        return std::unexpected(response.error());
      }
    }
    TRY(runtime.sleep_for(task, 100_ms));
    broker = client::next_broker(task, cluster, broker, soon(),
                                 connection ? (*connection)->peer() : Endpoint{});
    if (runtime.now() + 100_ms >= deadline)
      return fail(Errc::kUnavailable, "no broker can confirm that its metadata is current");
  }
}

Result<std::vector<client::TopicView>> survey_topics(Task& task, Inquiry& inquiry) {
  std::vector<client::TopicView> all;
  TRY(inquiry.retry(task, [&](Instant deadline) -> Result<> {
    all = TRY(inquiry.cluster().list_topics(task, deadline));
    return {};
  }));
  for (client::TopicView& topic : all) drop_offline_leaders(topic);
  return all;
}

Result<client::TopicView> survey_topic(Task& task, Inquiry& inquiry, const std::string& name) {
  TRY(inquiry.retry(
      task, [&](Instant deadline) { return inquiry.cluster().refresh(task, {name}, deadline); }));
  const client::TopicView* found = inquiry.cluster().find_topic(name);
  if (found == nullptr) return client::mismatched_response("Metadata");
  TRY(check_code(found->error, "topic " + name));
  client::TopicView topic = *found;
  drop_offline_leaders(topic);
  return topic;
}

Result<std::vector<SurveyedConfig>> survey_topic_configs(Task& task, Inquiry& inquiry,
                                                         const std::string& name) {
  std::vector<SurveyedConfig> configs;
  TRY(inquiry.retry(task, [&](Instant deadline) -> Result<> {
    const auto connection = TRY(inquiry.cluster().connect_any(task, deadline));
    configs = TRY(
        ask_for_configs(task, *connection, protocol::ConfigResourceType::kTopic, name, deadline));
    return {};
  }));
  return configs;
}

Result<std::vector<SurveyedConfig>> survey_broker_configs(Task& task, Inquiry& inquiry,
                                                          BrokerId broker) {
  std::vector<SurveyedConfig> configs;
  const auto ask = [&](Task& t, BrokerId id, KafkaConnection& to, Instant deadline) -> Result<> {
    configs = TRY(ask_for_configs(t, to, protocol::ConfigResourceType::kBroker,
                                  std::to_string(id.value), deadline));
    return {};
  };
  const auto errors = inquiry.ask_each(task, {broker}, ask);
  if (!errors.empty()) return std::unexpected(errors.begin()->second);
  return configs;
}

std::map<BrokerId, std::string> survey_versions(Task& task, Inquiry& inquiry,
                                                const std::vector<BrokerId>& brokers) {
  std::map<BrokerId, std::string> all;
  inquiry.ask_each(task, brokers,
                   [&](Task& t, BrokerId id, KafkaConnection& to, Instant deadline) -> Result<> {
                     protocol::DescribeClusterRequest request;
                     request.include_contacts = true;
                     const auto response = TRY(to.call(t, request, deadline));
                     if (!response.program_version.empty()) all[id] = response.program_version;
                     return {};
                   });
  return all;
}

std::map<BrokerId, std::string> survey_retirements(Task& task, Inquiry& inquiry,
                                                   const std::vector<BrokerId>& brokers) {
  std::map<BrokerId, std::string> all;
  const auto ask = [&](Task& t, BrokerId id, KafkaConnection& to, Instant deadline) -> Result<> {
    const auto configs =
        TRY(ask_for_configs(t, to, protocol::ConfigResourceType::kBroker, std::to_string(id.value),
                            deadline, std::vector<std::string>{"taffrail.retire"}));
    if (!configs.empty() && configs[0].value) all[id] = *configs[0].value;
    return {};
  };
  report_missing(inquiry, inquiry.ask_each(task, brokers, ask),
                 "whether a broker is drained or retiring", "DescribeConfigs on the cluster");
  return all;
}

std::vector<std::optional<FoundOffset>> survey_offsets(
    Task& task, Inquiry& inquiry, std::span<const SurveyedPartition> partitions,
    int64_t timestamp) {
  std::map<BrokerId, std::vector<size_t>> led;
  std::map<ErrorCode, std::vector<size_t>> refused;
  for (size_t i = 0; i < partitions.size(); ++i) {
    const BrokerId leader = partitions[i].view->leader;
    (leader == kNoBroker ? refused[ErrorCode::kNone] : led[leader]).push_back(i);
  }
  std::vector<std::optional<FoundOffset>> found(partitions.size());
  const auto ask = [&](Task& inner, BrokerId id) -> Result<> {
    const std::vector<size_t>& places = led.at(id);
    std::vector<client::TopicPartition> names;
    for (const size_t i : places)
      names.push_back({partitions[i].topic->name, partitions[i].view->index});
    const auto offsets = TRY(inquiry.list_offsets(inner, id, names, timestamp));
    for (size_t i = 0; i < places.size(); ++i)
      if (offsets[i])
        found[places[i]] = *offsets[i];
      else if (offsets[i].error().remote_code != 0)
        refused[client::kafka_code(offsets[i].error())].push_back(places[i]);
      else
        return client::mismatched_response("ListOffsets");
    return {};
  };
  report_missing(inquiry, inquiry.ask(task, brokers_in(led), ask), "offsets",
                 "Describe on the topic");
  for (const auto& [code, places] : refused)
    inquiry.missing.insert(
        fmt::format("The offsets of {} are unknown, because {}.",
                    some_partitions(partitions[std::ranges::min(places)], places.size()),
                    code == ErrorCode::kNone
                        ? "there is no leader"
                        : fmt::format("the broker reports {}", protocol::error_name(code))));
  return found;
}

// The starts are asked for first, so that none lies after its end.
void add_offsets(Task& task, Inquiry& inquiry, std::span<SurveyedPartition> partitions) {
  const auto begins =
      survey_offsets(task, inquiry, partitions, protocol::ListOffsetsTimestamp::kEarliest);
  const auto ends =
      survey_offsets(task, inquiry, partitions, protocol::ListOffsetsTimestamp::kLatest);
  for (size_t i = 0; i < partitions.size(); ++i) {
    if (!begins[i] || !ends[i] || ends[i]->offset < begins[i]->offset) continue;
    partitions[i].begin = begins[i]->offset;
    partitions[i].end = ends[i]->offset;
  }
}

std::map<BrokerId, std::vector<SurveyedDirectory>> survey_directories(
    Task& task, Inquiry& inquiry, const std::vector<BrokerId>& brokers,
    std::span<const SurveyedPartition> only) {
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
      const int64_t reserved = std::max<int64_t>(std::min(d.reserved_bytes, d.total_bytes), 0);
      of_broker.push_back({d.log_dir, d.error_code != ErrorCode::kNone, d.is_full,
                           unless_negative(d.total_bytes - reserved),
                           unless_negative(d.usable_bytes)});
      for (const auto& topic : d.topics) {
        auto& sizes = of_broker.back().replicas[topic.name];
        for (const auto& p : topic.partitions)
          sizes.emplace_back(p.partition_index, p.partition_size);
      }
    }
    return {};
  };
  report_missing(inquiry, inquiry.ask_each(task, brokers, ask), "sizes and disks",
                 "Describe on the cluster");
  return all;
}

void add_sizes(Task& task, Inquiry& inquiry, std::span<SurveyedPartition> partitions,
               std::optional<BrokerId> only) {
  std::set<BrokerId> holders;
  std::map<std::string_view, std::map<int32_t, SurveyedPartition*>> places;
  for (SurveyedPartition& p : partitions) {
    places[p.topic->name][p.view->index] = &p;
    for (const BrokerId id : p.view->replicas)
      if (only ? id == only : std::ranges::count(p.view->offline, id) == 0) holders.insert(id);
  }
  for (const auto& [id, of_broker] :
       survey_directories(task, inquiry, {holders.begin(), holders.end()}, partitions))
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
      return void(inquiry.missing.insert(
          "The size of a partition is unknown while all of its replicas are down."));
}

}  // namespace taffrail::admin
