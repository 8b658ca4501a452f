// The lists of v2, and the cluster of v3. Each answer comes from the caller's own connections.
#include <fmt/core.h>

#include <algorithm>

#include "client/admin/admin.h"
#include "gateway/records/brokers.h"
#include "gateway/records/handlers.h"

namespace taffrail::gateway::records {
namespace {

json::Value partition_as_json(const client::PartitionView& partition) {
  json::Array replicas;
  for (const BrokerId id : partition.replicas)
    replicas.emplace_back(json::Object{{"broker", id.value},
                                       {"leader", id == partition.leader},
                                       {"in_sync", std::ranges::count(partition.in_sync, id) > 0}});
  return json::Object{{"partition", partition.index},
                      {"leader", partition.leader.value},
                      {"replicas", std::move(replicas)}};
}

json::Value partitions_as_json(const client::TopicView& topic) {
  json::Array all;
  for (const auto& partition : topic.partitions) all.push_back(partition_as_json(partition));
  return all;
}

Outcome<client::TopicView> topic_of_path(Task& task, Call& call) {
  return current_topic(task, call.caller->cluster(), call.part("topic"), call.deadline);
}

Outcome<client::PartitionView> partition_of_path(Task& task, Call& call) {
  const client::TopicView topic = TRY(topic_of_path(task, call));
  const int32_t index =
      TRY(partition_in(topic.name, topic.partitions.size(), call.part("partition")));
  return topic.partitions[static_cast<size_t>(index)];
}

Outcome<std::string> id_of_cluster(Task& task, Call& call) {
  client::Cluster& cluster = call.caller->cluster();
  if (cluster.cluster_id().empty()) TRY(from_brokers(cluster.refresh(task, {}, call.deadline)));
  if (cluster.cluster_id().empty())
    return refuse(rest::kRetriable, "the brokers have no cluster id yet");
  return cluster.cluster_id();
}

json::Value cluster_as_json(const Call& call, const std::string& id) {
  return json::Object{{"kind", "KafkaCluster"},
                      {"metadata", json::Object{{"self", call.base_uri() + "/v3/clusters/" + id},
                                                {"resource_name", "crn:///kafka=" + id}}},
                      {"cluster_id", id}};
}

}  // namespace

Outcome<http::Response> list_topics(Task& task, Call& call) {
  const auto topics = TRY(from_brokers(call.caller->cluster().list_topics(task, call.deadline)));
  json::Array names;
  for (const client::TopicView& topic : topics)
    if (!topic.internal) names.emplace_back(topic.name);
  return call.reply(std::move(names));
}

Outcome<http::Response> get_topic(Task& task, Call& call) {
  const client::TopicView topic = TRY(topic_of_path(task, call));
  client::Admin admin(call.caller->cluster());
  const auto entries = TRY(from_brokers(admin.describe_topic(task, topic.name, call.deadline)));
  json::Object configs;
  for (const client::ConfigEntry& entry : entries)
    configs.emplace_back(entry.name, entry.value ? json::Value(*entry.value) : json::Value());
  return call.reply(json::Object{{"name", topic.name},
                                 {"configs", std::move(configs)},
                                 {"partitions", partitions_as_json(topic)}});
}

Outcome<http::Response> list_partitions(Task& task, Call& call) {
  return call.reply(partitions_as_json(TRY(topic_of_path(task, call))));
}

Outcome<http::Response> get_partition(Task& task, Call& call) {
  return call.reply(partition_as_json(TRY(partition_of_path(task, call))));
}

Outcome<http::Response> get_offsets(Task& task, Call& call) {
  const int32_t index = TRY(partition_of_path(task, call)).index;
  const auto find = [&](int64_t which) {
    return find_offsets(task, call.caller->cluster(), {call.part("topic"), {index}, which},
                        call.deadline);
  };
  const Offset begin = TRY(find(kEarliestOffset)).at(index);
  const Offset end = TRY(find(kLatestOffset)).at(index);
  return call.reply(json::Object{{"beginning_offset", begin.value}, {"end_offset", end.value}});
}

Outcome<http::Response> list_brokers(Task& task, Call& call) {
  client::Cluster& cluster = call.caller->cluster();
  TRY(from_brokers(cluster.refresh(task, {}, call.deadline)));
  json::Array ids;
  for (const auto& [id, broker] : cluster.brokers()) ids.emplace_back(id.value);
  return call.reply(json::Object{{"brokers", std::move(ids)}});
}

Outcome<std::string> checked_cluster_id(Task& task, Call& call) {
  std::string id = TRY(id_of_cluster(task, call));
  if (id == call.part("cluster_id")) return id;
  return refuse(404, fmt::format("this is the cluster {}, not {}", id, call.part("cluster_id")));
}

Outcome<http::Response> list_clusters(Task& task, Call& call) {
  const std::string id = TRY(id_of_cluster(task, call));
  return call.reply(json::Object{
      {"kind", "KafkaClusterList"},
      {"metadata", json::Object{{"self", call.base_uri() + "/v3/clusters"}, {"next", {}}}},
      {"data", json::Array{cluster_as_json(call, id)}}});
}

Outcome<http::Response> get_cluster(Task& task, Call& call) {
  return call.reply(cluster_as_json(call, TRY(checked_cluster_id(task, call))));
}

}  // namespace taffrail::gateway::records
