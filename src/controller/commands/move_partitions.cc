// Moving partitions: other replicas for what is there already. Errors as Kafka's controller has
// them (KIP-455, KIP-860).
#include <fmt/core.h>

#include <map>
#include <set>

#include "controller/balance/new_partitions.h"
#include "controller/command_table.h"
#include "controller/image/assignments.h"
#include "controller/roles.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

// Where `brokers` are, by their disks of now; nothing, and a refusal, if that cannot be.
std::optional<std::vector<ReplicaId>> placed(const ClusterImage& image, const PartitionKey& key,
                                             const std::vector<BrokerId>& brokers,
                                             ItemReply& reply) {
  constexpr auto kError = ErrorCode::kInvalidReplicaAssignment;
  std::vector<ReplicaId> replicas;
  std::set<BrokerId> seen;
  if (brokers.empty())
    refuse(reply, kError, "The manual partition assignment includes an empty replica list.");
  for (const BrokerId id : brokers) {
    const BrokerRecord* broker = image.find_broker(id);
    if (!seen.insert(id).second) {
      refuse(reply, kError,
             fmt::format("The manual partition assignment includes the broker {} more than once.",
                         id.value));
    } else if (const auto why = why_not_assignable(image, id)) {
      refuse(reply, kError, *why);
    } else {
      replicas.push_back(broker->replica_of(key));
    }
  }
  if (reply.error != ErrorCode::kNone) return std::nullopt;
  return replicas;
}

void move_one(const ClusterImage& image, const MovePartitionsCommand& command,
              const MovePartitionsCommand::Partition& wanted, ItemReply& reply,
              std::vector<MetadataRecord>& records) {
  const TopicRecord* topic = image.find_topic(std::string_view(wanted.topic));
  const PartitionRecord* partition =
      topic == nullptr ? nullptr : image.find_partition({topic->id, wanted.partition});
  if (partition == nullptr)
    return refuse(reply, ErrorCode::kUnknownTopicOrPartition,
                  topic == nullptr ? fmt::format("Unable to find a topic named {}.", wanted.topic)
                                   : fmt::format("Unable to find partition {}:{}.", wanted.topic,
                                                 wanted.partition));
  reply.topic = topic->id;
  std::vector<BrokerId> brokers;
  if (wanted.replicas) {
    brokers = *wanted.replicas;
  } else if (partition->moving()) {
    for (const ReplicaId& replica : partition->original) brokers.push_back(replica.node);
  } else {
    return refuse(reply, ErrorCode::kNoReassignmentInProgress,
                  "No partition reassignment is in progress.");
  }
  const auto replicas = placed(image, {topic->id, wanted.partition}, brokers, reply);
  if (!replicas) return;
  const size_t count =
      partition->moving() ? partition->original.size() : partition->replicas.size();
  if (!command.may_change_count && replicas->size() != count)
    return refuse(
        reply, ErrorCode::kInvalidReplicationFactor,
        fmt::format("The replication factor is changed from {} to {}.", count, replicas->size()));
  // The planner must not undo what an operator has assigned.
  if (topic->replication_factor > 0 && std::ssize(*replicas) != topic->replication_factor)
    records.push_back(SetReplicationFactor{topic->id, 0});
  // A move of the balancer with the same destination becomes the operator's, and is not cancelled.
  if (*replicas != partition->replicas || (partition->moving() && partition->by_balancer))
    records.push_back(MovePartition{topic->id, wanted.partition, *replicas});
}

Decision decide_move_partitions(const ClusterImage& image, const MovePartitionsCommand& command,
                                const DecisionContext&) {
  std::map<std::pair<std::string_view, int32_t>, int> mentions;
  for (const auto& wanted : command.partitions) ++mentions[{wanted.topic, wanted.partition}];
  Decision out;
  std::set<TopicId> moved;
  for (const auto& wanted : command.partitions) {
    ItemReply& reply = out.reply.items.emplace_back();
    reply.name = wanted.topic;
    if (mentions[{wanted.topic, wanted.partition}] > 1) {
      refuse(reply, ErrorCode::kInvalidRequest, "Duplicate partition.");
    } else {
      move_one(image, command, wanted, reply, out.records);
    }
    if (reply.error == ErrorCode::kNone && !command.for_retirement &&
        moved.insert(reply.topic).second)
      record_manual_placement(image, reply.topic, out.records);
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const MovePartition& record, LogIndex index) {
  PartitionRecord* partition = partition_at({record.topic, record.partition});
  if (partition == nullptr ||
      !well_placed({record.topic, record.partition}, record.replicas, brokers_))
    return false;
  start_move(*partition, record.replicas, index);
  partition->by_balancer = record.by_balancer;
  return true;
}

void add_move_partitions(CommandTable& table) {
  const auto partition = [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("partition", self.partition);
    walk("replicas", self.replicas);
  };
  const auto command = [partition](auto& self, auto& walk) {
    walk("may_change_count", self.may_change_count);
    walk.each("partitions", self.partitions, partition);
  };
  // The first row that holds a command or a record writes it.
  table.command<MovePartitionsCommand>(
      23, decide_move_partitions,
      [command](auto& self, auto& walk) {
        command(self, walk);
        walk("for_retirement", self.for_retirement);
      },
      [](const auto& self) { return self.for_retirement; });
  table.command<MovePartitionsCommand>(7, decide_move_partitions, command);
  table.record<MovePartition>(
      22, 6,
      [partition](auto& self, auto& walk) {
        partition(self, walk);
        if constexpr (!std::is_const_v<std::remove_reference_t<decltype(self)>>)
          self.by_balancer = true;
      },
      [](const auto& self) { return self.by_balancer; });
  table.record<MovePartition>(7, 2, partition);
}

}  // namespace taffrail
