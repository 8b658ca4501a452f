// A connection that another node dialled: its greeting is judged, its messages are handed up, its
// calls are answered.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "net/peer_link.h"
#include "net/peer_stream.h"
#include "net/peer_wire.h"
#include "net/peers.h"

namespace taffrail {

class PeerInbound {
 public:
  PeerInbound(PeerContext& context, uint64_t id, std::unique_ptr<Connection> socket);

  /// Decides on the hello of a lane. Returns the reason for a refusal, or else nothing.
  using LaneJudge = std::function<std::string(const Greeting& hello)>;
  /// Reads and judges the greeting, and answers it. After an error the connection is useless.
  Result<> greet(Task& task, const LaneJudge& admit_lane);
  /// Instead of run(), for a lane: gives it to the shard that reads it.
  void hand_over_lane(Task& task);
  /// Everything after the greeting. Ends when the connection does.
  void run(Task& task);
  /// Ends every fiber of this connection but the caller's.
  void finish(Task& task);

  const PeerIdentity& peer() const { return peer_; }
  /// Greeted, and for this node by name: a link, and not a single call.
  bool is_link() const { return is_link_; }
  /// Whether its greeting was that of a lane, even if it was refused.
  bool is_lane() const { return lane_.has_value(); }
  const std::string& secret_id() const { return stream_.secret_id(); }
  bool is_plain() const { return stream_.secret_id().empty(); }
  bool has_scarce_descriptor() const { return has_scarce_descriptor_; }
  bool is_closed() const { return stream_.closed(); }
  /// Closes the connection if PeerContext::forbids() it. greet() checks a new one itself.
  void close_if_forbidden();
  void close(std::string why) { stream_.close(std::move(why)); }
  const std::string& name() const { return name_; }
  Endpoint endpoint() const { return stream_.peer(); }

 private:
  std::string refusal(const Greeting& hello) const;
  Result<> on_frame(Slice frame);
  void log_close(std::string_view why);
  Result<> on_call(const Slice& body);
  void answer(uint64_t id, Result<Chain> outcome, Pacing pacing = Pacing::kNone);
  void answer_in_turn(Task& task, uint64_t id, Result<Chain> outcome);

  PeerContext& context_;
  const uint64_t id_;
  std::string name_;  // "peers/from/17".
  const bool has_scarce_descriptor_;
  PeerStream stream_;
  PeerIdentity peer_;
  bool heard_ = false;  ///< Its greeting has arrived in a way that the secret allows.
  bool is_link_ = false;
  std::optional<LaneName> lane_;
  size_t calls_ = 0;  ///< Running, or waiting to send their answers.
  Mutex turn_;        ///< Held while a long answer is written, so that only one is queued.
  Scope scope_;
};

}  // namespace taffrail
