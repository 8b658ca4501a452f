// The replication throttles of a broker (controller/configs/throttles.h), as one shard uses them.
//
// A rate applies to a whole broker, so its two buckets live on shard 0. The side that drives a copy
// charges its own broker's bucket, and the other broker's through the service "throttle".
#pragma once

#include <array>
#include <functional>

#include "consensus/driver/throttle.h"
#include "controller/cluster_view.h"
#include "controller/configs/throttles.h"
#include "net/peer_channel.h"

namespace taffrail {

class ShardThrottle final : public ReplicaThrottle {
 public:
  static constexpr std::string_view kService = "throttle";
  /// Runs a function on the throttle of shard 0, later.
  using PostHome = std::function<void(std::function<void(ShardThrottle&)>)>;

  /// The references stay valid for as long as the shard's Raft driver runs.
  ShardThrottle(Runtime& runtime, const ClusterView& cluster, PeerChannel& peers, BrokerId self,
                PostHome post_home)
      : runtime_(runtime),
        cluster_(cluster),
        peers_(peers),
        self_(self),
        post_home_(std::move(post_home)) {}

  std::optional<Limit> limit_of(const Copy& copy) const override;
  Duration charge(Task& task, const Copy& copy, ByteCount bytes) override;
  /// On shard 0: answers kService.
  Result<Chain> serve(ByteView question);

 private:
  enum Side : uint8_t { kSent, kReceived };
  Result<Duration> charge_on(Task& task, BrokerId broker, Side side, ByteCount rate,
                             uint32_t bytes);

  Runtime& runtime_;
  const ClusterView& cluster_;
  PeerChannel& peers_;
  const BrokerId self_;
  const PostHome post_home_;
  std::array<ThrottleBucket, 2> buckets_;
};

}  // namespace taffrail
