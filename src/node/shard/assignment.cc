#include "node/shard/assignment.h"

namespace taffrail {

Assignment assignment_of(const ClusterImage& image, const Leaders& leaders,
                         const PartitionKey& key) {
  const PartitionRecord* record = image.find_partition(key);
  if (record == nullptr) return {};
  Assignment assignment{.revision = record->revision,
                        .finished = record->moving() ? record->original : record->replicas};
  if (record->moving()) assignment.moving = record->everywhere();
  for (const ReplicaId& replica : record->everywhere()) {
    const BrokerRecord* broker = image.find_broker(replica.node);
    if (broker == nullptr || broker->replica_of(key) != replica) assignment.lost.push_back(replica);
  }
  if (const Leadership* known = leaders.find(key)) assignment.led_in = known->epoch;
  return assignment;
}

}  // namespace taffrail
