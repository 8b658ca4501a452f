// The bytes of entries that one shard has sent to other racks since its start.
#pragma once

#include <cstdint>
#include <optional>

namespace taffrail {

class BrokerContext;
struct TierFigures;

struct RackBytes {
  uint64_t by_link = 0;
  uint64_t by_bucket = 0;
};

/// `tiers` are the shard's figures, if it has any.
RackBytes sent_to_other_racks(BrokerContext& shard, const std::optional<TierFigures>& tiers);

}  // namespace taffrail
