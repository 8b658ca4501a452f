#include <fmt/core.h>

#include "controller/command_table.h"
#include "controller/image/rewinds.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

Decision decide_allocate_producer_ids(const ClusterImage& image,
                                      const AllocateProducerIdsCommand& command,
                                      const DecisionContext& context) {
  Decision out;
  ItemReply& reply = out.reply.items.emplace_back();
  if (image.find_broker(command.broker) == nullptr) {
    reply.error = ErrorCode::kBrokerIdNotRegistered;
    reply.message = fmt::format("Broker {} is not registered.", command.broker.value);
    return out;
  }
  // Nothing shows a restore that only unpacked directories, so every block begins above the floor.
  // A counter that is ahead of the clock would repeat itself, and a restore brings a new leader.
  int64_t skip = std::max<int64_t>(wide_floor(context.now) - image.next_producer_id(), 0);
  if (skip == 0 && context.is_first_id_block)
    skip = static_cast<int64_t>(context.random->below(kRandomSkipMax));
  if (image.next_producer_id() > INT64_MAX - kProducerIdBlock - skip) {
    reply.error = ErrorCode::kUnknownServerError;
    reply.message = "Exhausted all producer ids.";
    return out;
  }
  out.reply.first_producer_id = image.next_producer_id() + skip;
  out.reply.producer_id_count = kProducerIdBlock;
  out.records.push_back(AllocateProducerIds{command.broker, skip + kProducerIdBlock});
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const AllocateProducerIds& record, LogIndex) {
  if (!brokers_.contains(record.broker) || record.count <= 0) return false;
  int64_t next = 0;
  if (__builtin_add_overflow(next_producer_id_, record.count, &next)) return false;
  next_producer_id_ = next;
  return true;
}

void add_allocate_producer_ids(CommandTable& table) {
  table.command<AllocateProducerIdsCommand>(
      6, decide_allocate_producer_ids, [](auto& self, auto& walk) { walk("broker", self.broker); });
  table.record<AllocateProducerIds>(6, 1, [](auto& self, auto& walk) {
    walk("broker", self.broker);
    walk("count", self.count);
  });
}

}  // namespace taffrail
