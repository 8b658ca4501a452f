// The bytes between brokers: greetings, calls and answers. Pure. Tables: docs/internals/formats.md,
// "Between brokers".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "net/peers.h"

namespace taffrail {

/// Version of greetings; a node of one data directory speaks the first.
inline constexpr uint16_t kPeerFormatVersion = 1;
inline constexpr uint16_t kPeerFormatOfDirectories = 2;
/// Only the hello of a lane has this version. An older broker must not take it for a link's.
inline constexpr uint16_t kPeerFormatOfLanes = 3;
/// A greeting is the first frame each way; until it is read, no larger frame is.
inline constexpr uint32_t kGreetingSizeMax = 1024;
/// Name of the service that every node answers at once: it shows that a quiet link is alive.
inline constexpr std::string_view kPingService = "";

/// What the text of a hello or a welcome says. Releases before 0.3 leave it empty, and ignore it.
struct PeerOffer {
  bool takes_pieces = false;
  Endpoint at = {};  ///< Where the sender listens; empty if it does not say.
  /// In the welcome of a link: the number by which lanes name this connection. 0: no lanes.
  uint64_t link = 0;
  uint64_t restore_id = 0;              ///< Peers::set_restore_id().
  std::vector<SeenPosition> seen = {};  ///< Peers::positions_of the receiver.
};
std::string encode_offer(const PeerOffer& offer);
/// Skips the words that it does not understand.
PeerOffer decode_offer(std::string_view text);

enum class GreetingKind : uint8_t {
  kHello = 1,    ///< The dialler's.
  kWelcome = 2,  ///< The acceptor's.
  kRefusal = 3,  ///< The acceptor's, before it closes.
};

/// Which lane a hello is for.
struct LaneName {
  uint64_t link = 0;    ///< PeerOffer::link.
  ShardId shard;        ///< The shard that dials; never 0.
  uint64_t number = 0;  ///< It grows with each dial of that shard.
  bool operator==(const LaneName&) const = default;
};

struct Greeting {
  GreetingKind kind = GreetingKind::kHello;
  PeerIdentity from;
  /// In a hello: the node that the dialler means; kNoBroker: any broker, for one call.
  BrokerId meant = kNoBroker;
  std::string reason;  ///< In a refusal, why. Otherwise a PeerOffer.
  std::optional<LaneName> lane = std::nullopt;
  /// The greeting carries a checksum. If the hello and the welcome both do, so do all later frames,
  /// unless TLS protects them.
  bool summed = false;
};

/// The frame, length included.
Slice encode_greeting(const Greeting& greeting);
/// From a frame without its length. Errors: kCorrupt (not a greeting), kUnsupported (of a newer
/// format). A wrong checksum is also counted in `damaged`.
Result<Greeting> decode_greeting(ByteView frame, uint64_t* damaged = nullptr);
/// Why these two do not talk; empty if they do. Two clusters that are both known have to be one.
std::string cluster_mismatch(const PeerIdentity& self, const PeerIdentity& other);
/// Whether two greetings come from the same run of a node. Its cluster may have been set between.
bool is_same_process(const PeerIdentity& a, const PeerIdentity& b);

/// The checksums of a frame lie between its length and its kind.
inline constexpr uint32_t kFrameSumsBytes = 12;
/// Writes the length, the checksums and the kind of a frame whose body is `parts`.
void write_summed_head(ByteWriter& out, PeerKind kind, const Chain& parts);
/// Checks the first kFrameSumsBytes of a frame, which begin with its length. A reader that believed
/// a damaged length could wait for ever.
bool has_intact_length(ByteView start);
/// Checks the kind and the body of a frame, which is given without its length.
bool has_intact_body(ByteView frame);

/// A frame on a link. After it, the Raft messages of one shard travel on a lane, or on the link
/// again.
struct LaneSwitch {
  ShardId shard;
  uint64_t number = 0;  ///< LaneName::number.
  bool begins = false;
  bool operator==(const LaneSwitch&) const = default;
};
Slice encode_lane_switch(const LaneSwitch& change);
/// Errors: kCorrupt.
Result<LaneSwitch> decode_lane_switch(ByteView body);

/// The header of a call.
Slice encode_call_head(uint64_t id, std::string_view service);
struct CallHead {
  uint64_t id = 0;
  std::string service;
  size_t size = 0;  ///< The body begins here.
};
/// Errors: kCorrupt.
Result<CallHead> decode_call_head(ByteView body);

/// The header of a response. A failed call has no body.
Slice encode_answer_head(uint64_t id, const Error* error);
struct AnswerHead {
  uint64_t id = 0;
  Result<> outcome;
  size_t size = 0;
};
/// Errors: kCorrupt.
Result<AnswerHead> decode_answer_head(ByteView body);

}  // namespace taffrail
