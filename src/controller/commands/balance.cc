// The moves of the balancer. It plans on committed metadata, and may have lost the leadership of
// group 0 since, so each move is checked again against all that was decided before it.
#include <expected>
#include <set>

#include "controller/balance/balancing.h"
#include "controller/balance/required_moves.h"
#include "controller/command_table.h"
#include "controller/image/assignments.h"
#include "controller/roles.h"

namespace taffrail {
namespace {

// A move that the balancer did not know of may need the same space.
bool has_moved_since(const ClusterImage& image, int64_t index) {
  for (const auto& [id, topic] : image.topics())
    for (const PartitionRecord& partition : topic.partitions)
      if (partition.revision - image.revision_at(0) > index && !partition.founders.empty())
        return true;
  return false;
}

std::optional<std::string> why_no_move_starts(const ClusterImage& image,
                                              const DecisionContext& context) {
  if (!is_balancing_enabled(image, true)) return "balancing is stopped";
  return why_balancing_pauses(image, moves_in_progress(image), context.alive);
}

// A required move becomes an ordinary reassignment, which needs only a majority of the replicas.
std::expected<MovePartition, std::string> balancing_record(const ClusterImage& image,
                                                           const BalanceCommand::Move& move,
                                                           int64_t planned_at, bool is_overtaken,
                                                           const std::optional<std::string>& pause,
                                                           const Requirements& required) {
  const PartitionKey key{move.topic, move.partition};
  const PartitionRecord* partition = image.find_partition(key);
  if (partition == nullptr || partition->revision - image.revision_at(0) > planned_at)
    return std::unexpected("the partition has changed meanwhile");
  MovePartition record{move.topic, move.partition, {}, /*by_balancer=*/true};
  if (!move.replicas) {
    if (!partition->moving() || !partition->by_balancer)
      return std::unexpected("the balancer is not moving the partition");
  } else if (is_overtaken) {
    return std::unexpected("another move has begun meanwhile");
  } else if (required.are_served_by(key, *move.replicas)) {
    record.by_balancer = false;
  } else if (pause) {
    return std::unexpected(*pause);
  } else if (image.find_topic(move.topic)->placement != TopicPlacement::kAutomatic) {
    return std::unexpected("the topic is placed manually");
  } else if (partition->moving() || move.replicas->size() != partition->replicas.size()) {
    return std::unexpected("the partition is moving, or has another number of replicas");
  }
  for (const BrokerId id : move.replicas.value_or(brokers_of(partition->original))) {
    const BrokerRecord* broker = image.find_broker(id);
    if (broker == nullptr) return std::unexpected("one of the brokers is not registered");
    if (is_controller_only(*broker))
      return std::unexpected("one of the nodes is a controller only");
    record.replicas.push_back(broker->replica_of(key));
  }
  if (!well_placed(key, record.replicas, image.brokers()) || record.replicas == partition->replicas)
    return std::unexpected("the list of replicas is invalid or unchanged");
  return record;
}

Decision decide_balance(const ClusterImage& image, const BalanceCommand& command,
                        const DecisionContext& context) {
  const std::optional<std::string> pause = why_no_move_starts(image, context);
  const bool is_overtaken = has_moved_since(image, command.planned_at);
  const Requirements required(image);
  Decision out;
  std::set<PartitionKey> seen;
  for (const BalanceCommand::Move& move : command.moves) {
    ItemReply& reply = out.reply.items.emplace_back();
    auto record = balancing_record(image, move, command.planned_at, is_overtaken, pause, required);
    if (!seen.insert({move.topic, move.partition}).second)
      refuse(reply, protocol::ErrorCode::kInvalidRequest, "the partition is named twice");
    else if (!record)
      refuse(reply, protocol::ErrorCode::kInvalidRequest, std::move(record).error());
    else
      out.records.push_back(*std::move(record));
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const SetPlacement& record, LogIndex) {
  TopicRecord* topic = topics_.edit(record.topic);
  if (topic == nullptr) return false;
  topic->placement = record.placement;
  return true;
}

bool ClusterImage::apply_one(const SetReplicationFactor& record, LogIndex) {
  TopicRecord* topic = record.factor < 0 ? nullptr : topics_.edit(record.topic);
  if (topic == nullptr) return false;
  topic->replication_factor = record.factor;
  return true;
}

void add_balance(CommandTable& table) {
  const auto move = [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("partition", self.partition);
    walk("replicas", self.replicas);
  };
  table.command<BalanceCommand>(24, decide_balance, [move](auto& self, auto& walk) {
    walk("planned_at", self.planned_at);
    walk.each("moves", self.moves, move);
  });
  table.record<SetReplicationFactor>(38, 7, [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("factor", self.factor);
  });
  table.record<SetPlacement>(23, 6, [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk.one_of("placement", self.placement, TopicPlacement::kAutomatic, TopicPlacement::kManual);
  });
}

}  // namespace taffrail
