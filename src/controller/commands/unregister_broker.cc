#include <fmt/core.h>

#include <algorithm>

#include "controller/command_table.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

Decision decide_unregister_broker(const ClusterImage& image, const UnregisterBrokerCommand& command,
                                  const DecisionContext& context) {
  Decision out;
  ItemReply& reply = out.reply.items.emplace_back();
  const BrokerId id = command.broker;
  const bool alive = std::binary_search(context.alive.begin(), context.alive.end(), id);
  if (image.find_broker(id) == nullptr) {
    refuse(reply, ErrorCode::kBrokerIdNotRegistered,
           fmt::format("Broker ID {} is not currently registered", id.value));
  } else if (image.has_replicas_on(id)) {
    // Kafka unregisters such a broker and leaves it in assignments that can never be met.
    refuse(reply, ErrorCode::kInvalidRequest,
           fmt::format("Broker {} still has replicas: `taffrail cluster decommission {}` moves "
                       "them away first",
                       id.value, id.value));
  } else if (command.retired &&
             (retirement_of(image, id) != Retirement::kReplicas || context.quorum.is_voter(id))) {
    refuse(reply, ErrorCode::kInvalidRequest,
           fmt::format("Broker {} is not being decommissioned, or is still a metadata voter",
                       id.value));
  } else if (!command.retired && alive) {
    refuse(reply, ErrorCode::kInvalidRequest,
           fmt::format("Broker {} is alive: stop it, or let `taffrail cluster decommission {}` "
                       "stop and remove it",
                       id.value, id.value));
  } else if (const auto why = why_it_must_stay(image, id)) {
    refuse(reply, ErrorCode::kInvalidRequest, *why);
  } else {
    out.records.push_back(UnregisterBroker{id});
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const UnregisterBroker& record, LogIndex) {
  if (!brokers_.contains(record.broker) || has_replicas_on(record.broker)) return false;
  brokers_.erase(record.broker);
  settings_.brokers.erase(record.broker);
  settings_.votes.erase(record.broker);
  settings_.unregistered.insert(record.broker);
  return true;
}

void add_unregister_broker(CommandTable& table) {
  table.command<UnregisterBrokerCommand>(10, decide_unregister_broker, [](auto& self, auto& walk) {
    walk("broker", self.broker);
    walk("retired", self.retired);
  });
  table.record<UnregisterBroker>(9, 3, [](auto& self, auto& walk) { walk("broker", self.broker); });
}

}  // namespace taffrail
