// AlterReplicaLogDirs: a partition's number says in which of its broker's directories a replica
// lies (base/ids.h). It is refused where it cannot lie, and there is nothing to do where it lies.
#include "protocol/messages/alter_replica_log_dirs.h"

#include <algorithm>

#include "api/common.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

ErrorCode move_to(BrokerContext& broker, const std::string& path, const std::string& topic,
                  int32_t partition) {
  const auto& names = broker.config().data_dirs;
  const auto directory = std::find(names.begin(), names.end(), path);
  if (directory == names.end()) return ErrorCode::kLogDirNotFound;
  const TopicRecord* record = broker.controller().image().find_topic(std::string_view(topic));
  if (record == nullptr || partition < 0 ||
      static_cast<size_t>(partition) >= record->partitions.size())
    return ErrorCode::kUnknownTopicOrPartition;
  const auto replicas = record->partitions[static_cast<size_t>(partition)].everywhere();
  if (std::none_of(replicas.begin(), replicas.end(),
                   [&](const ReplicaId& replica) { return replica.node == broker.id(); }))
    return ErrorCode::kNotLeaderOrFollower;
  const uint32_t lies_in = taffrail::directory_of(PartitionKey{record->id, partition},
                                                  broker.runtime().directory_count());
  return static_cast<uint32_t>(directory - names.begin()) == lies_in
             ? ErrorCode::kNone
             : ErrorCode::kInvalidReplicaAssignment;
}

}  // namespace

Outcome<protocol::AlterReplicaLogDirsResponse> alter_replica_log_dirs(
    const Request& request, protocol::AlterReplicaLogDirsRequest message) {
  protocol::AlterReplicaLogDirsResponse response;
  for (const auto& dir : message.dirs)
    for (const auto& topic : dir.topics) {
      auto& out = response.results.emplace_back();
      out.topic_name = topic.name;
      for (const int32_t partition : topic.partitions)
        out.partitions.push_back(
            {partition, move_to(request.broker, dir.path, topic.name, partition), {}});
    }
  return response;
}

}  // namespace taffrail::handlers
