// The driver's side of the relay (docs/internals/relay.md): which AppendRequests take the slow and
// cheap way to another rack. To Raft that way is a link that delays, loses and reorders messages.
#pragma once

#include <deque>
#include <map>
#include <optional>

#include "consensus/raft/raft.h"
#include "net/peer_channel.h"

namespace taffrail {

struct RaftGroupState;

/// So much longer than a direct request may a relayed one take.
inline constexpr Duration kRelayDelayMax = 4_s;

/// Carries the requests that RaftDriver::take_relayed() makes. None of its functions waits.
class AppendRelay {
 public:
  virtual ~AppendRelay() = default;
  /// Whether it carries requests to this node at present.
  virtual bool takes(BrokerId to) = 0;
  /// For so long a group after go_direct(), or a replica that was probed, is served directly.
  virtual Duration direct_time() const = 0;
  /// A request that it carried was not answered in time.
  virtual void on_timeout(BrokerId to) = 0;
  /// RaftDriver::relayed_nodes() is no longer empty.
  virtual void on_waiting() = 0;
  /// A message of the kind kRelay for this shard.
  virtual void on_message(const PeerIdentity& from, const Slice& body) = 0;
  virtual void on_sender_gone(BrokerId node) = 0;
};

/// What a relayed group keeps besides.
class Relaying {
 public:
  explicit Relaying(LogIndex first) : first_(first) {}

  /// Whether the request takes the relay. Only the steady stream to a voter does.
  bool takes(const RaftGroupState& g, const Raft::AppendPlan& plan) const;
  void on_proposed(Term term, std::span<const Entry> entries);
  void on_probed(const RaftGroupState& g, BrokerId node);
  /// Call it before Raft::tick(), which forgets the requests that have timed out.
  static void report_timeouts(RaftGroupState& g);
  /// Goes direct before the partition has so many uncommitted bytes that it refuses batches.
  static void relieve(RaftGroupState& g);
  /// Sends again directly what is on its way to `node`, or to all, and goes on so for a while.
  static void go_direct(RaftGroupState& g, std::optional<BrokerId> node = {});

 private:
  bool is_direct(const RaftGroupState& g, BrokerId node) const;

  Term term_;
  /// A replica that lacks an earlier entry is too far behind.
  LogIndex first_;
  std::deque<LogIndex> marks_;  ///< The entry at the end of each of the last mebibytes.
  ByteCount unmarked_bytes_ = 0;
  std::map<BrokerId, Instant> direct_until_;  ///< kNoBroker stands for all.
};

}  // namespace taffrail
