#include "cli/cluster/compaction.h"

#include <algorithm>
#include <map>

#include "protocol/messages/describe_log_dirs.h"

namespace taffrail::cli {
namespace {

using ReplicaSizes = std::map<int32_t, protocol::DescribeLogDirsResponse::Partition>;

Result<> ask_for_sizes(Task& task, client::Cluster& cluster, BrokerId broker,
                       protocol::DescribeLogDirsRequest::Topic wanted, Instant deadline,
                       ReplicaSizes& sizes) {
  protocol::DescribeLogDirsRequest request;
  request.topics.emplace().push_back(std::move(wanted));
  const auto answer = TRY(cluster.call(task, broker, request, deadline));
  for (const auto& directory : answer.results)
    for (const auto& topic : directory.topics)
      for (const auto& partition : topic.partitions) sizes[partition.partition_index] = partition;
  return {};
}

}  // namespace

bool is_compacted(const std::vector<client::ConfigEntry>& configs) {
  return std::ranges::any_of(configs, [](const client::ConfigEntry& config) {
    return config.name == "cleanup.policy" && config.value && config.value->contains("compact");
  });
}

Result<> add_compaction_columns(Task& task, Session& session, client::Cluster& cluster,
                                const client::TopicView& topic, Instant deadline, Table& table) {
  std::map<BrokerId, std::vector<int32_t>> led;
  for (const client::PartitionView& p : topic.partitions)
    if (p.leader != kNoBroker) led[p.leader].push_back(p.index);
  ReplicaSizes sizes;
  for (const auto& [leader, partitions] : led) {
    const Result<> asked =
        ask_for_sizes(task, cluster, leader, {topic.name, partitions}, deadline, sizes);
    if (!asked && asked.error().code == Errc::kCancelled) return asked;
  }
  for (const char* column : {"BYTES", "CLEANABLE", "COMPACTED AT"})
    table.columns.emplace_back(column);
  const auto known = [](int64_t number) { return number < 0 ? Value() : Value(number); };
  for (size_t i = 0; i < table.rows.size(); ++i) {
    std::vector<Value>& row = table.rows[i];
    if (const auto it = sizes.find(topic.partitions[i].index); it != sizes.end()) {
      const int64_t at_ms = it->second.compacted_at_ms;
      row.push_back(known(it->second.partition_size));
      row.push_back(known(it->second.cleanable_bytes));
      row.push_back(at_ms < 0 || session.out.json()
                        ? known(at_ms)
                        : Value(session.host.format_time({at_ms}, Zone::kLocal)));
    }
    row.resize(table.columns.size());
  }
  return {};
}

}  // namespace taffrail::cli
