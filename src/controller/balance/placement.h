// Which brokers a new partition's replicas go to. Pure, and the same for the same random numbers.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/random.h"

namespace taffrail {

/// What a broker already has, in the topics that the balancer evens.
struct PlacementLoad {
  int32_t replicas = 0;
  int32_t leaders = 0;
};

struct PlacementBroker {
  BrokerId id;
  std::optional<std::string> rack;
  bool alive = true;
  uint32_t shards = 1;
  PlacementLoad in_topic = {};  ///< Not zero only if the topic is being extended.
  PlacementLoad in_all = {};
};

/// Replicas for `partitions` partitions, the preferred leader first.
///
/// Brokers take turns as leaders, so that two brokers differ by at most one, and those that lead
/// the fewest get the last turns. Followers stand at a distance that grows with every round, so
/// that the load of a failed broker spreads over all others. Followers are then exchanged until the
/// brokers have equal numbers of the topic's replicas, and then equal totals. These are the goals
/// of the balancer (balance_plan.h), which therefore has little or nothing to move.
///
/// If every broker names its rack, each follower goes to
/// a rack that holds the fewest replicas of its partition so far: no two share a rack while racks
/// suffice. Brokers that are not alive get only the replicas for which the others do not suffice,
/// and never the first of a partition: as many of its replicas are alive as can be.
///
/// Unpacked partitions take turns over a broker's shards too (shard_of). The brokers' turns are
/// therefore shifted by one whenever both cycles end together. On the brokers with the most shards,
/// two shards then differ by at most one in leaders, if each data directory has equally many
/// shards.
///
/// `replicas` is 1 to brokers.size(); `brokers` are sorted by id, and one of them is alive.
std::vector<std::vector<BrokerId>> place_replicas(const std::vector<PlacementBroker>& brokers,
                                                  int32_t partitions, int16_t replicas,
                                                  Random& random);

}  // namespace taffrail
