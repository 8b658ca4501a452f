// The outgoing side of one pair of nodes: dials, greets, sends, and dials again.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "net/peer_stream.h"
#include "net/peers.h"

namespace taffrail {

/// What a node's links and inbound connections share. Outlives them.
struct PeerContext {
  Runtime& runtime;
  const PeerOptions options;
  Peers& peers;  ///< For its callbacks.
  PeerIdentity self;
  std::map<std::string, PeerService, std::less<>> services;
  uint64_t next_call = 1;  ///< Ids of calls are not used twice, whatever becomes of their link.
  Endpoint advertised;
  std::shared_ptr<const crypto::TlsContext> secret = nullptr;
  bool allow_plain = false;
  LaneAcceptor* lanes = nullptr;  ///< Null while lanes are refused.
  uint64_t restore_id = 0;

  bool is_other_restore(uint64_t id) const {
    return restore_id != 0 && id != 0 && id != restore_id;
  }
  /// Why the present settings do not allow `stream`; empty if they do.
  std::string forbids(const PeerStream& stream) const;
  /// The text of this node's hello or welcome. `link`: see PeerOffer.
  std::string offer(BrokerId to, uint64_t link = 0) const;
  /// Calls Peers::on_position_seen, and returns why a link must wait; empty if it need not.
  std::string check_position(const PeerIdentity& by, const std::vector<SeenPosition>& seen) const;
  /// Calls Peers::on_greeting if `who` is in a cluster.
  void meet(const PeerIdentity& who, const Endpoint& at) const;
};

/// Calls of one link, or services running for one connection, at a time; further ones are kBusy.
inline constexpr size_t kPeerCallsMax = 1024;

/// Why either end does without a lane (runtime/descriptors.h).
inline constexpr std::string_view kNoDescriptorForLane =
    "the node has used half of its limit of open files (LimitNOFILE, ulimit -Hn)";

/// An acceptor closes a connection that is silent for so long. The dialler shows a sign of life
/// every half of its own stall_max, which may be longer than the acceptor's.
inline Duration quiet_max(const PeerOptions& options) { return options.stall_max * 10; }

/// Whether a connection has proved a secret that `secret` (null: none) does not include.
bool is_removed_secret(const std::string& secret_id, const crypto::TlsContext* secret);

/// Gives the frames of a dialled stream to `on_frame` until either fails, and returns the reason.
/// A quiet stream is pinged at half of stall_max, because a peer that lost its power closes
/// nothing.
std::string read_until_broken(Task& task, Runtime& runtime, const PeerOptions& options,
                              PeerStream& stream,
                              const std::function<Result<>(const Slice&)>& on_frame);

/// The acceptor's side of a handshake.
struct Welcome {
  PeerIdentity from;
  uint64_t link = 0;  ///< PeerOffer::link.
};

/// Connects and completes the handshake. If `meant` is kNoBroker, any broker may answer. Errors: as
/// Net::connect; kRefused with the reason, by them or by us; kCorrupt, kUnsupported.
Result<std::unique_ptr<PeerStream>> dial_peer(Task& task, PeerContext& context, const Endpoint& to,
                                              BrokerId meant, Instant deadline, Welcome& welcome);

/// One node at one address; an address that changed is another link, which takes the place of this
/// one.
///
///        start()          greeted: on_link(up)
///   idle -------> dialling --------------------> up
///                    ^                            | it broke, or drop(): on_link(down)
///                    +---- pause, then again -----+        stop(): ends in any state
class PeerLink {
 public:
  /// `before`: the link that this one replaces; its callbacks finish before this one begins.
  PeerLink(PeerContext& context, BrokerId node, Endpoint at, std::unique_ptr<PeerLink> before);

  void start();
  /// Ends without waiting; destroy when ended().
  void stop() { scope_.cancel(); }
  void join(Task& task) { scope_.join(task); }
  bool ended() const { return scope_.empty(); }

  const Endpoint& at() const { return at_; }
  bool up() const;
  /// Shape of the node at its end, as it last greeted.
  NodeShape peer_shape() const { return peer_shape_; }
  uint64_t peer_incarnation() const { return peer_incarnation_; }
  /// Peers::lane_route.
  std::shared_ptr<const LaneRoute> lane_route() const;
  ByteCount queued() const;
  /// Queues; loses the message unless the link is up.
  void send(PeerKind kind, Chain parts, Pacing pacing);
  /// PeerChannel::await_space. The link may be destroyed during the wait.
  Result<> await_space(Task& task, ByteCount window);
  /// Closes the current connection. The link redials.
  void drop(std::string why);
  /// The node is there, most likely: where the next dial waits for its time, that is redial_min
  /// from now at the latest.
  void retry_now();
  /// Drops the link if the node at its end belongs to another cluster than ours.
  void drop_if_foreign();
  /// Drops the link if PeerContext::forbids() it.
  void drop_if_forbidden();
  /// Whether the link is up without TLS.
  bool is_plain() const { return up() && session_->stream->secret_id().empty(); }

  /// One call. end_call() removes it from the link.
  struct Call {
    std::optional<Result<Slice>> answer;
    bool answer_follows = false;  ///< The other side has made the answer.
    Event settled;
  };
  struct CallTicket {
    uint64_t id = 0;
    /// Shared, for a crash may end the asking fiber before the link or after it.
    std::shared_ptr<Call> call;
  };
  /// Errors: kClosed, kBusy, kTooLarge.
  Result<CallTicket> begin_call(std::string_view service, Chain body);
  void end_call(uint64_t id);

 private:
  // The state of one connection, from handshake to close.
  struct Session {
    std::unique_ptr<PeerStream> stream;
    PeerIdentity peer;
    uint64_t link = 0;  ///< PeerOffer::link.
    std::map<uint64_t, std::shared_ptr<Call>> calls;
    Scope scope;
  };

  void run(Task& task);
  Result<> dial(Task& task);
  void converse(Task& task);
  Result<> on_frame(const Slice& frame);
  void end_session(Task& task, std::string why);
  void log_failure(const Error& error);
  Result<> pause(Task& task, Duration& next);

  PeerContext& context_;
  BrokerId node_;
  Endpoint at_;
  std::string name_;  // "peers/3".
  std::unique_ptr<PeerLink> before_;
  std::unique_ptr<Session> session_;
  NodeShape peer_shape_;
  uint64_t peer_incarnation_ = 0;
  std::string last_failure_;
  WaitQueue pause_over_;
  Scope scope_;
};

}  // namespace taffrail
