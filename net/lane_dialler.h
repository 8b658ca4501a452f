// The lanes of one shard other than shard 0. A lane is a connection of that shard to another
// broker, beside the link between the two brokers. It carries the shard's Raft messages and
// heartbeats, which otherwise pass through shard 0.
//
// A lane belongs to one connection of the link, and ends with it. So it never outlives the process,
// the address or the cluster that the link was made for. It is dialled when the shard first sends
// to the broker. While it is down, the link carries the messages.
//
// The shard announces each change between link and lane by a LaneSwitch on the link, which keeps
// its Raft messages in order (I-N6, net/lane_acceptor.h).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "net/peers.h"

namespace taffrail {

class PeerStream;
enum class Pacing : uint8_t;

/// One connection of a link, as the dialler of a lane needs to know it.
struct LaneRoute {
  PeerIdentity self;
  PeerIdentity peer;
  Endpoint at;
  uint64_t link = 0;  ///< The number that the peer has given the connection.
  bool is_plain = false;
};

class LaneDialler {
 public:
  /// The pause before the next dial doubles up to this time, and a lane that has lasted so long
  /// resets it. Every broken lane loses messages, whereas the link only costs CPU time.
  static constexpr Duration kRedialMax = 30_s;
  /// The lanes that all shards of a node may dial. Further messages take the links.
  static constexpr size_t kLanesMax = 4096;

  /// `options` are those of a link. The shards divide its limit on queued bytes among them.
  LaneDialler(Runtime& runtime, PeerOptions options);
  ~LaneDialler();

  /// Sends a frame of the kind kLaneSwitch on the link, in order with the messages that take() has
  /// declined. It must not wait.
  std::function<void(BrokerId to, Slice body)> send_switch;
  /// A lane has ended, and its last messages may be lost. It must not wait.
  std::function<void(BrokerId to)> on_broken;

  /// No lane is dialled before this call.
  void enable() { enabled_ = true; }
  /// The link to `node` has come up, or (with null) is down or has no lanes. Ends the present lane.
  void set_route(BrokerId node, std::shared_ptr<const LaneRoute> route);
  /// Closes the lanes that have proved a secret which is not among the new ones.
  void set_secret(std::shared_ptr<const crypto::TlsContext> secret);
  void stop(Task& task);

  /// Queues the message on a lane, and empties `parts`. False: it has to take the link.
  bool take(BrokerId to, PeerKind kind, Chain& parts, Pacing pacing);
  bool is_up(BrokerId node) const;
  /// PeerChannel::await_space for a lane that is up. The lanes to a broker share one network, so
  /// each gets its share of `window`.
  Result<> await_space(Task& task, BrokerId to, ByteCount window);
  LaneCounts counts() const;

 private:
  struct Lane;

  void run(Task& task, Lane& lane);
  Result<std::shared_ptr<PeerStream>> dial(Task& task, const LaneRoute& route, uint64_t number);
  std::string carry(Task& task, Lane& lane, std::shared_ptr<PeerStream> stream, uint64_t number);

  Runtime& runtime_;
  const PeerOptions options_;
  std::shared_ptr<const crypto::TlsContext> secret_;
  bool enabled_ = false;
  std::map<BrokerId, std::shared_ptr<Lane>> lanes_;  ///< Each is shared with its fiber.
  size_t running_ = 0;                               ///< The number of those fibers.
  uint64_t next_number_ = 1;
  uint64_t breaks_ = 0;
  ByteCount sent_bytes_ = 0;
  Scope scope_;
};

}  // namespace taffrail
