// The interface to the peer links: Peers itself on the shard that owns them, a proxy on the others.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "base/entry.h"
#include "net/server.h"
#include "runtime/runtime.h"

namespace taffrail {

/// The type of a message between brokers; the first byte of its frame.
enum class PeerKind : uint8_t {
  kRaft = 1,       ///< One message of one group (consensus/raft/wire.h).
  kHeartbeat = 2,  ///< consensus/raft/heartbeat.h.
  kLeaders = 3,    ///< Leaderships of partitions, for Metadata (broker/leaders.h).
  kCall = 4,       ///< A question: id, name of the service, body.
  kAnswer = 5,     ///< Its answer, on the connection that the question came on.
  kTxn = 6,        ///< txn/messages.h; only from format level 1 on.
  // The next two are sent only to a broker whose greeting says that it takes pieces.
  kPiece = 7,          ///< The next bytes of a large frame (net/peer_stream.h).
  kAnswerFollows = 8,  ///< The id of a call whose answer is made, and waits for its turn.
  kLaneSwitch = 9,     ///< A shard begins or ends the use of a lane (net/peer_wire.h).
  kQueue = 10,         ///< Orders to queues, and dead letters; only from format level 4 on.
  kRelay = 11,         ///< tier/relay/section.h; only from format level 6 on.
};

/// Whether a message is for a shard's Raft driver, and may therefore travel on a lane.
inline bool is_for_driver(PeerKind kind) {
  return kind == PeerKind::kRaft || kind == PeerKind::kHeartbeat || kind == PeerKind::kRelay;
}

/// The lanes that one shard dials (net/lane_dialler.h).
struct LaneCounts {
  uint64_t up = 0;  ///< Lanes that carry the shard's messages.
  /// Brokers that accept lanes, but to which the shard has to send through shard 0 at present.
  uint64_t down = 0;
  uint64_t breaks = 0;       ///< Lanes that have ended while their link was up. It only grows.
  ByteCount sent_bytes = 0;  ///< The size of all messages that were given to lanes.
  uint64_t damaged = 0;      ///< PeerChannel::damaged, which includes the links.
};

/// A node's identity, as sent in the handshake.
struct PeerIdentity {
  ClusterId cluster;         ///< Zero: not yet in one.
  ReplicaId replica;         ///< With the disk of its first data directory.
  uint64_t incarnation = 0;  ///< Drawn at every start of the process.
  /// How many the node has: which of them a partition lives on there (base/ids.h).
  uint32_t shards = 1;
  std::vector<DiskId> more_disks = {};  ///< Its second data directory, and so on.

  NodeShape shape() const { return {shards, static_cast<uint32_t>(1 + more_disks.size())}; }
  /// The replica id of that shard.
  ReplicaId replica_on(ShardId shard) const {
    const uint32_t directory = shape().directory_of(shard);
    return directory == 0 ? replica : ReplicaId{replica.node, more_disks[directory - 1]};
  }
};

/// Services that answer calls. One per name; the names are fixed: "discover", "found", "forward",
/// ...
using PeerService = std::function<Result<Chain>(Task&, const PeerIdentity& from, Slice body)>;

class PeerChannel {
 public:
  virtual ~PeerChannel() = default;

  /// Queues a message; lost without a word when the link is down or breaks. `parts` are not copied,
  /// but for small ones. Messages keep their order while a link lives.
  ///
  /// In a kRaft message, an empty part says that the receiver verifies every byte of the later
  /// parts by itself. The frame's checksum then leaves them out.
  virtual void send(BrokerId to, PeerKind kind, Chain parts) = 0;
  /// Like send(), for a sender that calls await_space() before it sends again. Such a message does
  /// not count towards the limit of the queue, so it never resets the link, whatever its size.
  virtual void send_paced(BrokerId to, PeerKind kind, Chain parts) = 0;
  /// Waits until about `window` bytes at most are left of what is queued for `to` at the time of
  /// the call, or the link is down. Later messages do not prolong the wait, so no sender starves.
  /// Errors: kCancelled; kUnavailable if this broker is stopping.
  virtual Result<> await_space(Task& task, BrokerId to, ByteCount window) = 0;
  virtual bool connected(BrokerId node) const = 0;
  /// Shape of the node at the other end, as it said in its last greeting; one shard while it never
  /// greeted.
  virtual NodeShape shape_of(BrokerId node) const = 0;
  /// Shard 0 dials no lanes.
  virtual LaneCounts lanes() const { return {.damaged = damaged}; }

  /// Calls a service and waits for the response. The call may take effect even if none arrives.
  /// `deadline` is for the service: a large answer that was made in time may take as long as the
  /// link needs to carry it.
  /// Errors: kClosed (link down or broken), kTimedOut, kCancelled, kBusy (1024 calls are under
  /// way), kTooLarge, kNotFound (no such service there), and what the service itself answered.
  virtual Result<Slice> call(Task& task, BrokerId to, std::string_view service, Chain body,
                             Instant deadline) = 0;

  /// The number of messages that have reached this shard with a wrong checksum.
  uint64_t damaged = 0;
};

}  // namespace taffrail
