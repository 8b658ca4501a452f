// Kafka's replication throttles (KIP-73): which copies they limit, and the count of bytes. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "base/units.h"
#include "controller/image/cluster_image.h"

namespace taffrail {

/// The rate of the balancer's moves on a broker that has none set, in bytes per second.
inline constexpr ByteCount kBalancerRateDefault = 100'000'000;

/// In bytes per second. An absent rate means that the side does not limit the copy.
struct ThrottleRates {
  std::optional<ByteCount> leader;
  std::optional<ByteCount> follower;
  bool is_for_balancer = false;
};

/// The rates for filling the new replica of `key` on `follower` from the one on `leader`.
ThrottleRates throttle_rates(const ClusterImage& image, const PartitionKey& key, BrokerId leader,
                             BrokerId follower);

/// The throttled bytes that one broker sends, or receives. Bytes are counted after they are sent,
/// so an entry of any size passes, and a changed rate applies at once to the bytes that are owed.
class ThrottleBucket {
 public:
  /// Counts `bytes`, and returns how long to wait before sending more. It is at most a second.
  Duration charge(Instant now, ByteCount rate, uint32_t bytes);

 private:
  std::optional<Instant> drained_at_;
  int64_t owed_millibytes_ = 0;  ///< Negative after a pause, by a few ms of the rate at most.
};

}  // namespace taffrail
