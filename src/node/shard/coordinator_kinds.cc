#include "node/shard/coordinator_kinds.h"

#include "base/internal_topics.h"
#include "group/service.h"

namespace taffrail {

std::vector<coordinator::Kind> coordinator_kinds(const CoordinatorNeeds& shard) {
  return {
      {kOffsetsTopic,
       [shard](Partition& partition) {
         return std::make_unique<group::Service>(shard.runtime, partition, shard.config.groups,
                                                 shard.topics, shard.queues);
       }},
      {kTransactionsTopic,
       [shard](Partition& partition) {
         return std::make_unique<txn::Service>(shard.runtime, partition, shard.config.transactions,
                                               shard.links);
       }},
  };
}

}  // namespace taffrail
