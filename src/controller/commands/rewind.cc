#include <algorithm>

#include "controller/command_table.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"

namespace taffrail {
namespace {

constexpr int64_t kRevisionBaseMax = int64_t{1} << 62;
constexpr int32_t kSchemaIdsSkipped = 10'000;

void raise_floors(Rewound& record, const ClusterImage& image, const DecisionContext& context) {
  const auto skip = static_cast<int64_t>(kRandomSkipMax + context.random->below(kRandomSkipMax));
  record.revision_base = std::max(wide_floor(context.now), record.revision_base + skip);
  record.revision_base = std::min(record.revision_base, kRevisionBaseMax);
  record.first_producer_id = image.next_producer_id();
  record.first_schema_id =
      std::max(narrow_floor(context.now),
               std::min(record.first_schema_id, INT32_MAX - kSchemaIdsSkipped) + kSchemaIdsSkipped);
}

Decision decide_rewind(const ClusterImage& image, const RewindCommand& command,
                       const DecisionContext& context) {
  Decision out;
  ItemReply& reply = out.reply.items.emplace_back();
  if (feature_level(image, kFormatVersion) < kOperationsFormatLevel) {
    refuse(reply, protocol::ErrorCode::kUnsupportedVersion,
           "Every broker must run version 0.5 or later.");
    return out;
  }
  Rewound record = image.rewound();
  const bool is_restore = !command.generation.is_zero();
  // Every restored node reports. A late one must not pause what the operator has resumed.
  if (!is_restore || command.generation != record.generation) {
    raise_floors(record, image, context);
    out.records.push_back(SetConfigs{{}, configs_after_rewind(image, /*is_loss=*/!is_restore)});
  }
  if (is_restore) {
    if (command.generation != record.generation) {
      record.restored.clear();
      record.first_restored_id = record.first_producer_id;
      // A random skip makes this id unique to the restore, even if its name was used before.
      if (image.find_broker(command.broker) != nullptr) {
        const auto skip = static_cast<int64_t>(1 + context.random->below(kRandomSkipMax));
        out.records.push_back(AllocateProducerIds{command.broker, skip});
        record.first_restored_id += skip;
      }
    }
    record.generation = command.generation;
    if (std::ranges::count(record.restored, command.broker) == 0)
      record.restored.push_back(command.broker);
  }
  if (record != image.rewound()) out.records.push_back(std::move(record));
  return out;
}

Decision decide_renew_producers(const ClusterImage& image, const RenewProducersCommand&,
                                const DecisionContext&) {
  Decision out;
  out.reply.items.emplace_back();
  Rewound record = image.rewound();
  record.first_producer_id = image.next_producer_id();
  if (record != image.rewound()) out.records.push_back(std::move(record));
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const Rewound& record, LogIndex) {
  if (record.revision_base < rewound_.revision_base || record.revision_base > kRevisionBaseMax)
    return false;
  rewound_ = record;
  return true;
}

void add_rewind(CommandTable& table) {
  table.command<RewindCommand>(40, decide_rewind, [](auto& self, auto& walk) {
    walk("broker", self.broker);
    walk("generation", self.generation);
  });
  table.command<RenewProducersCommand>(65, decide_renew_producers, [](auto&, auto&) {});
  table.record<Rewound>(34, 7, [](auto& self, auto& walk) {
    walk("revision_base", self.revision_base);
    walk("first_producer_id", self.first_producer_id);
    walk("first_schema_id", self.first_schema_id);
    walk("generation", self.generation);
    walk("restored", self.restored);
    walk("first_restored_id", self.first_restored_id);
  });
}

}  // namespace taffrail
