// The bytes of entries that one shard has sent to other racks since its start.
#pragma once

#include <cstdint>

namespace taffrail {

class BrokerContext;

struct RackBytes {
  uint64_t by_link = 0;
  uint64_t by_bucket = 0;
};

RackBytes sent_to_other_racks(BrokerContext& shard);

}  // namespace taffrail
