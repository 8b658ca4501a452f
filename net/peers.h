// Links between brokers: one connection per pair and direction, dialled by the sender, over which
// everything that one node has to tell another travels in batches: Raft messages of all groups,
// heartbeats, leaderships, and calls with an answer.
//
// A link starts with a greeting (docs/internals/formats.md) that names format version, cluster,
// node and disk; a link to another cluster, or to another node than was meant, is refused and
// logged. Messages keep their order while a link lives, except that heartbeats pass a message that
// travels in pieces. When a link breaks, what was queued or in flight is lost, and both sides are
// told: the protocols above ask again.
//
// With a secret, both ends prove it in a TLS handshake before the greeting.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/peer_channel.h"

namespace taffrail {

namespace crypto {
class TlsContext;
}

class LaneAcceptor;
struct LaneRoute;

/// The furthest position that a node has heard from another (node/startup/position.h).
struct SeenPosition {
  uint64_t disk = 0;  ///< The low half of the id of that node's first disk.
  uint64_t position = 0;
  bool operator==(const SeenPosition&) const = default;
};

struct PeerOptions {
  /// Per link, for messages that are not paced. Past it they are dropped and the link is reset.
  ByteCount queue_max = 64_MiB;
  uint32_t frame_size_max = 104'857'600;
  Duration dial_timeout = 2_s;
  Duration redial_min = 50_ms;  ///< Doubles up to the maximum, with jitter.
  Duration redial_max = 1_s;
  /// A link that takes no bytes for this long is given up, and so is one on which the other side
  /// does not answer: a quiet link is asked for a sign of life.
  Duration stall_max = 5_s;
  /// A frame of more than four times this size travels in pieces of this size, if the other side
  /// takes pieces. 0: pieces are neither sent nor taken, as in releases before 0.3.
  ByteCount piece_bytes = 512_KiB;
  /// Whether this node tells a node with several shards that it may dial lanes.
  bool offers_lanes = true;
  /// Whether greetings and frames carry checksums, if the other side supports them too.
  bool sums = true;
  /// Counts wrong checksums, unless it is null.
  uint64_t* damaged = nullptr;

  /// These options for connections of the shard that `channel` belongs to, which outlives them.
  PeerOptions counting_in(PeerChannel& channel) const {
    PeerOptions options = *this;
    options.damaged = &channel.damaged;
    return options;
  }
};

class Peers final : public PeerChannel {
 public:
  Peers(Runtime& runtime, PeerOptions options);
  ~Peers() override;

  /// Listens for other brokers. Errors: as Net::listen.
  Result<> start(Task& task, const Endpoint& at, const PeerIdentity& self);
  Endpoint local() const;
  void stop(Task& task);

  /// Sets the identity for later handshakes; existing links of another cluster are dropped.
  void set_identity(const PeerIdentity& self);
  const PeerIdentity& identity() const;
  /// The address of this node that later handshakes tell.
  void advertise(const Endpoint& at);
  /// Sets the number that tells two restores into one generation apart; 0 if it is unknown. Links
  /// to a node that has another number are refused, and those that exist are closed.
  void set_restore_id(uint64_t id);

  /// Sets the shared secret (crypto::make_secret_context; null: none), before start() or later.
  /// With `allow_plain`, connections without TLS are accepted too, and are dialled if TLS fails.
  /// Connections that the new settings would not allow are closed.
  void set_secret(std::shared_ptr<const crypto::TlsContext> secret, bool allow_plain = false);
  /// The nodes to which or from which a link without TLS is up; sorted.
  std::vector<BrokerId> plain_links() const;

  /// Where `node` is to be found. Starts a link, or moves it when the address changed.
  void set_address(BrokerId node, const Endpoint& at);
  void forget(BrokerId node);

  /// How another shard dials a lane to `node`. It is valid until the link's next "down". Null while
  /// the link is down, or if the node has not offered lanes.
  std::shared_ptr<const LaneRoute> lane_route(BrokerId node) const;
  /// From now on the lanes of other nodes are given to `acceptor`, which must live until stop() has
  /// returned. Until then they are refused.
  void accept_lanes(LaneAcceptor& acceptor);

  void send(BrokerId to, PeerKind kind, Chain parts) override;
  void send_paced(BrokerId to, PeerKind kind, Chain parts) override;
  Result<> await_space(Task& task, BrokerId to, ByteCount window) override;
  bool connected(BrokerId node) const override;
  NodeShape shape_of(BrokerId node) const override;
  /// The run of `node` that the link leads to, while it is up.
  std::optional<uint64_t> incarnation_of(BrokerId node) const;
  /// Bytes queued towards `node` and not yet handed to the transport.
  ByteCount queued(BrokerId node) const;

  Result<Slice> call(Task& task, BrokerId to, std::string_view service, Chain body,
                     Instant deadline) override;
  /// A call towards an address whose node is not known yet: a connection of its own.
  Result<Slice> call_address(Task& task, const Endpoint& to, std::string_view service, Chain body,
                             Instant deadline);

  /// Called for each message, in order, on the reading fiber: must not wait.
  std::function<void(const PeerIdentity& from, PeerKind kind, Slice body)> on_message;
  /// The outgoing link to a node came up or broke (forget() and stop() break it too): after each
  /// "up" there is one "down" before the next. On the link's fiber: must not wait.
  std::function<void(BrokerId node, bool up)> on_link;
  /// The connection by which a node sends to this one ended, and it has no newer one: all that it
  /// sent has been read, and nothing comes until it dials again. Not after stop(). Must not wait.
  std::function<void(BrokerId node)> on_sender_gone;
  /// A link was dialled, from either end, between this node and one that is in a cluster. The owner
  /// decides whether that cluster is its own. `at`: where it listens; empty if its release does not
  /// say. Must not wait.
  std::function<void(const PeerIdentity& who, const Endpoint& at)> on_greeting;
  /// Each greeting tells the other side what this returns for it: a position for each disk that it
  /// has used. Must not wait.
  std::function<std::vector<SeenPosition>(BrokerId node)> positions_of;
  /// A node of this cluster has told that in its greeting. If the result is false, no link to or
  /// from it comes up this time. Must not wait.
  std::function<bool(BrokerId by, const SeenPosition& seen)> on_position_seen;
  void serve(std::string name, PeerService service);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail
