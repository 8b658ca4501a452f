#include "api/tier/rack_bytes.h"

#include "api/context.h"
#include "api/tiers.h"
#include "consensus/driver/driver.h"
#include "controller/controller.h"

namespace taffrail {

RackBytes sent_to_other_racks(BrokerContext& shard, const std::optional<TierFigures>& tiers) {
  RackBytes sent;
  if (tiers) sent = {.by_link = tiers->inlined_bytes, .by_bucket = tiers->relayed_bytes};
  const ClusterImage& image = shard.controller().image();
  const BrokerRecord* own = image.find_broker(shard.id());
  if (own == nullptr || shard.driver() == nullptr) return sent;
  // A broker that has left counts, because the sum must not fall.
  for (const auto& [node, bytes] : shard.driver()->sent_bytes())
    if (const BrokerRecord* other = image.find_broker(node);
        other != nullptr ? other->rack != own->rack : own->rack.has_value())
      sent.by_link += bytes;
  return sent;
}

}  // namespace taffrail
