#include <fmt/core.h>

#include <algorithm>

#include "consensus/raft/configuration.h"
#include "controller/command_table.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/features.h"
#include "controller/image/assignments.h"
#include "controller/newcomers.h"
#include "controller/roles.h"

namespace taffrail {

using protocol::ErrorCode;

std::string second_node_text(BrokerId id, const Endpoint& other) {
  return fmt::format(
      "node {} runs already at {} on another disk. If this machine was replaced, empty its data "
      "directory; to add it to the cluster, also give it another node.id",
      id.value, other.text());
}

namespace {

Decision decide_register_broker(const ClusterImage& image, const RegisterBrokerCommand& command,
                                const DecisionContext& context) {
  Decision out;
  ItemReply& reply = out.reply.items.emplace_back();
  const ReplicaId& replica = command.broker.replica;
  if (replica.node.value < 0) {
    reply.error = ErrorCode::kInvalidRegistration;
    reply.message = fmt::format("A broker id must be 0 or greater, not {}.", replica.node.value);
    return out;
  }
  if (const int16_t level = feature_level(image, kFormatVersion); command.format_level < level) {
    refuse(reply, ErrorCode::kUnsupportedVersion,
           fmt::format(
               "it uses the formats of {}={}, which this release cannot read: install a newer one",
               kFormatVersion, level));
    return out;
  }
  const BrokerRecord* known = image.find_broker(replica.node);
  const auto& alive = context.alive_disks;
  const bool other_lives = known != nullptr && known->replica != replica &&
                           std::find(alive.begin(), alive.end(), known->replica) != alive.end();
  if (other_lives) {
    reply.error = ErrorCode::kDuplicateBrokerRegistration;
    reply.message = second_node_text(replica.node, known->internal);
    return out;
  }
  std::optional<std::string> why = why_role_is_refused(image, command.broker);
  if (!why) why = why_it_cannot_replace(image, command.broker);
  if (why) {
    refuse(reply, ErrorCode::kInvalidRegistration, *why);
    return out;
  }
  // A node may register before it has applied its earlier registration. If it is the only node,
  // nothing else shows that the cluster is being upgraded.
  BrokerRecord broker = command.broker;
  if (known != nullptr && known->replica == replica && predates_settings(*known) &&
      !broker.settings.empty() && is_upgrading(image))
    broker.settings[kUpgradedSetting] = "true";
  if (known == nullptr || *known != broker)
    out.records.push_back(RegisterBroker{std::move(broker)});
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const RegisterBroker& record, LogIndex index) {
  const BrokerRecord& broker = record.broker;
  if (broker.replica.node.value < 0) return false;
  if (broker.more_disks.size() >= kDirectoriesMax) return false;
  const auto it = brokers_.find(broker.replica.node);
  // Another disk is another replica, and holds nothing of what the old one held: every partition of
  // the old one moves.
  if (it != brokers_.end() &&
      (it->second.replica != broker.replica || it->second.more_disks != broker.more_disks)) {
    for (const auto& [name, id] : names_) {
      for (PartitionKey key{id, 0}; const PartitionRecord* partition = find_partition(key);
           ++key.partition) {
        const ReplicaId gone = it->second.replica_of(key);
        const ReplicaId now = broker.replica_of(key);
        if (gone == now || !holds(partition->replicas, gone)) continue;
        std::vector<ReplicaId> to = partition->replicas;
        std::replace(to.begin(), to.end(), gone, now);
        start_move(*partition_at(key), std::move(to), index);
      }
    }
  }
  brokers_.insert_or_assign(broker.replica.node, broker);
  settings_.unregistered.erase(broker.replica.node);
  return true;
}

void add_register_broker(CommandTable& table) {
  const auto plain = [](auto& self, auto& walk) { walk("broker", self.broker); };
  const auto with_directories = [](auto& self, auto& walk) {
    walk("broker", self.broker);
    walk.disks("more_disks", self.broker.more_disks);
  };
  const auto has_one = [](const auto& self) { return self.broker.more_disks.empty(); };
  const auto has_several = [](const auto& self) { return !self.broker.more_disks.empty(); };
  // The first row that holds a command writes it, so the rows with a format level come first.
  const auto add_with_level = [&table](uint8_t kind, auto fields, auto when) {
    table.command<RegisterBrokerCommand>(
        kind, decide_register_broker,
        [fields](auto& self, auto& walk) {
          fields(self, walk);
          walk("format_level", self.format_level);
        },
        [when](const auto& self) { return self.format_level != 0 && when(self); });
  };
  // A leader of an earlier release would take a controller for a broker. It refuses these kinds.
  add_with_level(35, plain, [=](const auto& self) {
    return is_controller_only(self.broker) && has_one(self);
  });
  add_with_level(36, with_directories,
                 [](const auto& self) { return is_controller_only(self.broker); });
  add_with_level(15, plain, has_one);
  add_with_level(16, with_directories, has_several);
  table.command<RegisterBrokerCommand>(5, decide_register_broker, plain, has_one);
  table.command<RegisterBrokerCommand>(14, decide_register_broker, with_directories, has_several);
  table.record<RegisterBroker>(1, 1, plain, has_one);
  table.record<RegisterBroker>(15, 4, with_directories, has_several);
}

}  // namespace taffrail
