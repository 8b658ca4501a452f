#include "net/peer_wire.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/crc32c.h"
#include "base/text/numbers.h"

namespace taffrail {

namespace {

constexpr uint32_t kMagic = 0x5446504c;  // "TFPL"
constexpr size_t kReasonSizeMax = 512;
constexpr size_t kMessageSizeMax = 4096;

// Position + 1 is the code on the wire, so the format fixes the order; 0 is success.
constexpr std::array kErrorCodes = {
    Errc::kCancelled,   Errc::kTimedOut, Errc::kIo,      Errc::kNoSpace,     Errc::kNotFound,
    Errc::kExists,      Errc::kCorrupt,  Errc::kInvalid, Errc::kUnsupported, Errc::kTooLarge,
    Errc::kOutOfRange,  Errc::kClosed,   Errc::kRefused, Errc::kNotLeader,   Errc::kFenced,
    Errc::kUnavailable, Errc::kBusy,
};

uint8_t error_code(Errc errc) {
  for (size_t i = 0; i < kErrorCodes.size(); ++i) {
    if (kErrorCodes[i] == errc) return static_cast<uint8_t>(i + 1);
  }
  return 0xff;
}

// A code that this version does not know is a reason to try again, not to conclude anything.
Errc errc_of(uint8_t code) {
  return code >= 1 && code <= kErrorCodes.size() ? kErrorCodes[code - 1] : Errc::kUnavailable;
}

Slice to_slice(ByteWriter out) { return Slice(out.view()); }

// A greeting's checksum is two words at the start of its text, which earlier releases skip.
constexpr std::string_view kSumsWord = "sums=1 ";
constexpr std::string_view kCrcWord = "crc=";
constexpr size_t kSumWordsSize = kSumsWord.size() + kCrcWord.size() + 9;

// Damage to these words must not switch the checksums off. So a hello or welcome passes without
// them only if it begins as encode_offer() does. A refusal has free text, and no frame follows it.
bool must_have_sum(const Greeting& greeting) {
  const std::string_view text = greeting.reason;
  if (text.empty() || text == "pieces") return false;
  if (greeting.kind == GreetingKind::kRefusal)
    return text.size() >= kSumWordsSize &&
           (text.starts_with(kSumsWord) || text.substr(kSumsWord.size()).starts_with(kCrcWord));
  return std::ranges::none_of(std::array{"pieces ", " link=", " restore=", " disk=", " at="},
                              [&](const char* word) { return text.starts_with(word); });
}

uint32_t crc_of_lengths(uint32_t length, uint32_t covered) {
  std::array<uint8_t, 8> bytes{};
  const uint64_t both = uint64_t{length} << 32 | covered;
  for (size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<uint8_t>(both >> (56 - 8 * i));
  return crc32c(bytes);
}

Slice greeting_with(const Greeting& greeting, const std::string& sum_words) {
  ByteWriter out;
  out.u32(0);
  out.u32(kMagic);
  const uint16_t version = greeting.lane                      ? kPeerFormatOfLanes
                           : greeting.from.more_disks.empty() ? kPeerFormatVersion
                                                              : kPeerFormatOfDirectories;
  out.u16(version);
  out.u8(static_cast<uint8_t>(greeting.kind));
  out.u64(greeting.from.cluster.high);
  out.u64(greeting.from.cluster.low);
  out.i32(greeting.from.replica.node.value);
  out.u64(greeting.from.replica.disk.high);
  out.u64(greeting.from.replica.disk.low);
  out.u64(greeting.from.incarnation);
  out.u16(static_cast<uint16_t>(greeting.from.shards));
  out.i32(greeting.meant.value);
  out.sized(sum_words + greeting.reason.substr(0, kReasonSizeMax));
  if (version != kPeerFormatVersion) out.u8(static_cast<uint8_t>(greeting.from.more_disks.size()));
  for (const DiskId& disk : greeting.from.more_disks) {
    out.u64(disk.high);
    out.u64(disk.low);
  }
  if (greeting.lane) {
    out.u64(greeting.lane->link);
    out.u16(static_cast<uint16_t>(greeting.lane->shard.value));
    out.u64(greeting.lane->number);
  }
  out.patch_u32(0, static_cast<uint32_t>(out.size() - 4));
  return to_slice(std::move(out));
}

}  // namespace

Slice encode_greeting(const Greeting& greeting) {
  Slice bare = greeting_with(greeting, {});
  if (!greeting.summed) return bare;
  return greeting_with(greeting, fmt::format("{}{}{:08x} ", kSumsWord, kCrcWord, crc32c(bare)));
}

Result<Greeting> decode_greeting(ByteView frame, uint64_t* damaged) {
  ByteReader in(frame);
  if (in.u32() != kMagic || !in.ok())
    return fail(Errc::kCorrupt, "the peer is not a Taffrail broker");
  const uint16_t version = in.u16();
  // Check the version first: the rest may differ, and a refused peer still learns why.
  if (in.ok() && (version < kPeerFormatVersion || version > kPeerFormatOfLanes))
    return fail(Errc::kUnsupported, fmt::format("the peer uses format version {} between brokers, "
                                                "but this broker supports only up to version {}",
                                                version, kPeerFormatOfLanes));
  Greeting greeting;
  const uint8_t kind = in.u8();
  greeting.kind = static_cast<GreetingKind>(kind);
  greeting.from.cluster.high = in.u64();
  greeting.from.cluster.low = in.u64();
  greeting.from.replica.node = BrokerId(in.i32());
  greeting.from.replica.disk.high = in.u64();
  greeting.from.replica.disk.low = in.u64();
  greeting.from.incarnation = in.u64();
  greeting.from.shards = in.u16();
  greeting.meant = BrokerId(in.i32());
  greeting.reason = in.sized_text();
  const uint8_t more = version != kPeerFormatVersion ? in.u8() : 0;
  for (uint8_t i = 0; i < more && in.ok(); ++i) {
    DiskId& disk = greeting.from.more_disks.emplace_back();
    disk.high = in.u64();
    disk.low = in.u64();
  }
  if (version == kPeerFormatOfLanes) {
    LaneName& lane = greeting.lane.emplace();
    lane.link = in.u64();
    lane.shard = ShardId(in.u16());
    lane.number = in.u64();
    if (greeting.kind != GreetingKind::kHello || greeting.meant == kNoBroker ||
        lane.shard == ShardId(0) || lane.shard.value >= greeting.from.shards)
      return fail(Errc::kCorrupt, "the greeting of a lane is malformed");
  }
  const bool fits = more < kDirectoriesMax && greeting.from.shards > more &&
                    (more > 0 || version != kPeerFormatOfDirectories);
  if (!in.done() || kind < 1 || kind > 3 || !fits)
    return fail(Errc::kCorrupt, "the greeting is malformed");
  greeting.summed = must_have_sum(greeting);
  if (!greeting.summed) return greeting;
  greeting.reason.erase(0, kSumWordsSize);
  if (std::ranges::equal(encode_greeting(greeting).view().subspan(4), frame)) return greeting;
  if (damaged != nullptr) ++*damaged;
  return fail(Errc::kCorrupt, "the greeting was damaged in transit: its checksum does not match");
}

void write_summed_head(ByteWriter& out, PeerKind kind, const Chain& parts) {
  const auto kind_byte = static_cast<uint8_t>(kind);
  uint32_t crc = crc32c(ByteView(&kind_byte, 1));
  uint32_t covered = 1;
  for (const Slice& part : parts) {
    if (part.empty() && kind == PeerKind::kRaft) break;
    crc = crc32c(part, crc);
    covered += static_cast<uint32_t>(part.size());
  }
  const auto length = static_cast<uint32_t>(kFrameSumsBytes + 1 + chain_size(parts));
  out.u32(length);
  out.u32(covered);
  out.u32(crc_of_lengths(length, covered));
  out.u32(crc);
  out.u8(kind_byte);
}

bool has_intact_length(ByteView start) {
  ByteReader in(start);
  const ByteView lengths = in.bytes(8);
  return in.u32() == crc32c(lengths) && in.ok();
}

bool has_intact_body(ByteView frame) {
  ByteReader in(frame);
  const uint32_t covered = in.u32();
  in.u32();
  const uint32_t crc = in.u32();
  const ByteView bytes = in.bytes(covered);
  return in.ok() && crc32c(bytes) == crc;
}

std::string encode_offer(const PeerOffer& offer) {
  std::string text = offer.takes_pieces ? "pieces" : "";
  if (offer.link != 0) text += fmt::format(" link={}", offer.link);
  if (offer.restore_id != 0) text += fmt::format(" restore={}", offer.restore_id);
  for (const SeenPosition& seen : offer.seen)
    text += fmt::format(" disk={} seen={}", seen.disk, seen.position);
  if (!offer.at.host.empty()) text += " at=" + offer.at.text();
  return text;
}

PeerOffer decode_offer(std::string_view text) {
  PeerOffer offer;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
    if (word == "pieces") offer.takes_pieces = true;
    if (word.starts_with("link=")) read_number_into(word.substr(5), offer.link);
    if (word.starts_with("restore=")) read_number_into(word.substr(8), offer.restore_id);
    if (word.starts_with("disk=")) read_number_into(word.substr(5), offer.seen.emplace_back().disk);
    if (word.starts_with("seen=") && !offer.seen.empty())
      read_number_into(word.substr(5), offer.seen.back().position);
    if (word.starts_with("at=")) offer.at = Endpoint::parse(word.substr(3)).value_or(Endpoint{});
  }
  return offer;
}

std::string cluster_mismatch(const PeerIdentity& self, const PeerIdentity& other) {
  if (self.cluster.is_zero() || other.cluster.is_zero() || self.cluster == other.cluster) return {};
  return fmt::format("node {} belongs to cluster {}, but node {} belongs to cluster {}",
                     other.replica.node.value, other.cluster.text(), self.replica.node.value,
                     self.cluster.text());
}

bool is_same_process(const PeerIdentity& a, const PeerIdentity& b) {
  return a.replica == b.replica && a.incarnation == b.incarnation && a.shards == b.shards &&
         a.more_disks == b.more_disks;
}

Slice encode_lane_switch(const LaneSwitch& change) {
  ByteWriter out;
  out.u16(static_cast<uint16_t>(change.shard.value));
  out.u64(change.number);
  out.u8(change.begins ? 1 : 0);
  return to_slice(std::move(out));
}

Result<LaneSwitch> decode_lane_switch(ByteView body) {
  ByteReader in(body);
  LaneSwitch change;
  change.shard = ShardId(in.u16());
  change.number = in.u64();
  const uint8_t begins = in.u8();
  change.begins = begins == 1;
  if (!in.done() || begins > 1) return fail(Errc::kCorrupt, "the switch of a lane is malformed");
  return change;
}

Slice encode_call_head(uint64_t id, std::string_view service) {
  ByteWriter out;
  out.u64(id);
  out.sized(service);
  return to_slice(std::move(out));
}

Result<CallHead> decode_call_head(ByteView body) {
  ByteReader in(body);
  CallHead head;
  head.id = in.u64();
  head.service = in.sized_text();
  head.size = body.size() - in.left();
  if (!in.ok()) return fail(Errc::kCorrupt, "a call is truncated inside its service name");
  return head;
}

Slice encode_answer_head(uint64_t id, const Error* error) {
  ByteWriter out;
  out.u64(id);
  out.u8(error == nullptr ? 0 : error_code(error->code));
  if (error != nullptr) out.sized(std::string_view(error->message).substr(0, kMessageSizeMax));
  return to_slice(std::move(out));
}

Result<AnswerHead> decode_answer_head(ByteView body) {
  ByteReader in(body);
  AnswerHead head;
  head.id = in.u64();
  const uint8_t code = in.u8();
  if (code != 0) {
    const std::string message = in.sized_text();
    const Cause cause = message.contains(wire_phrase::kDamagedSnapshot)  ? Cause::kDamagedSnapshot
                        : message.contains(wire_phrase::kUnknownRequest) ? Cause::kUnknownRequest
                                                                         : Cause::kNone;
    head.outcome = fail(errc_of(code), cause, message);
  }
  head.size = body.size() - in.left();
  if (!in.ok()) return fail(Errc::kCorrupt, "a response is truncated inside its error message");
  if (code != 0 && in.left() > 0)
    return fail(Errc::kCorrupt, "an error response has an unexpected body");
  return head;
}

}  // namespace taffrail
