#include "txn/messages.h"

#include <fmt/core.h>

#include "base/key_bytes.h"

namespace taffrail::txn {
namespace {

constexpr uint8_t kEnvelopeFormat = 1;
enum class MessageKind : uint8_t { kJoin = 1, kJoined = 2, kMark = 3, kMarked = 4 };

void write_body(ByteWriter& out, const JoinMessage& join) {
  out.u8(static_cast<uint8_t>(MessageKind::kJoin));
  write_key(out, join.coordinator);
  write_key(out, join.partition);
  out.sized(join.topic);
  out.sized(join.transaction.id);
  out.i64(join.transaction.producer.value);
  out.i16(join.transaction.epoch.value);
  out.u8(join.transaction.version);
}

void write_body(ByteWriter& out, const Joined& joined) {
  out.u8(static_cast<uint8_t>(MessageKind::kJoined));
  out.u8(static_cast<uint8_t>(joined.verdict));
  out.i64(joined.start);
  out.i64(joined.coordinator.value);
}

void write_body(ByteWriter& out, const MarkMessage& order) {
  out.u8(static_cast<uint8_t>(MessageKind::kMark));
  write_key(out, order.partition);
  out.i64(order.mark.producer.value);
  out.i16(order.mark.epoch.value);
  out.u8(order.mark.commit ? 1 : 0);
  out.u8(order.mark.version);
  out.i64(order.mark.start);
  out.i64(order.mark.coordinator.value);
  out.i64(order.mark.leader.value);
}

void write_body(ByteWriter& out, Marked marked) {
  out.u8(static_cast<uint8_t>(MessageKind::kMarked));
  out.u8(static_cast<uint8_t>(marked));
}

// Each of these returns whether the fields are in their ranges.

bool read_body(ByteReader& in, JoinMessage& join) {
  join.coordinator = read_key(in);
  join.partition = read_key(in);
  join.topic = as_text(in.sized());
  join.transaction.id = as_text(in.sized());
  join.transaction.producer = ProducerId(in.i64());
  join.transaction.epoch = ProducerEpoch(in.i16());
  const uint8_t version = join.transaction.version = in.u8();
  // The topic's name goes into a record, which has no space for a longer one.
  return join.topic.size() <= INT16_MAX && (version == 1 || version == 2);
}

bool read_body(ByteReader& in, Joined& joined) {
  joined.verdict = static_cast<JoinVerdict>(in.u8());
  joined.start = in.i64();
  joined.coordinator = Term(in.i64());
  return joined.verdict <= JoinVerdict::kNoCoordinator;
}

bool read_body(ByteReader& in, MarkMessage& order) {
  TransactionMark& mark = order.mark;
  order.partition = read_key(in);
  mark.producer = ProducerId(in.i64());
  mark.epoch = ProducerEpoch(in.i16());
  const uint8_t commit = in.u8();
  mark.commit = commit == 1;
  mark.version = in.u8();
  mark.start = in.i64();
  mark.coordinator = Term(in.i64());
  mark.leader = Term(in.i64());
  return mark.producer.value >= 0 && mark.epoch.value >= 0 && commit <= 1 &&
         (mark.version == 1 || mark.version == 2) && mark.leader.value > 0 &&
         mark.coordinator.value > 0 && mark.coordinator.value <= INT32_MAX;
}

bool read_message(ByteReader& in, Message& message) {
  message.ticket = in.u64();
  switch (static_cast<MessageKind>(in.u8())) {
    case MessageKind::kJoin:
      return read_body(in, message.body.emplace<JoinMessage>());
    case MessageKind::kJoined:
      return read_body(in, message.body.emplace<Joined>());
    case MessageKind::kMark:
      return read_body(in, message.body.emplace<MarkMessage>());
    case MessageKind::kMarked:
      return message.body.emplace<Marked>(static_cast<Marked>(in.u8())) <= Marked::kReplaced;
  }
  return false;
}

}  // namespace

Slice encode_envelope(const Envelope& envelope) {
  ByteWriter out;
  out.u8(kEnvelopeFormat);
  out.u16(static_cast<uint16_t>(envelope.from.value));
  out.u16(static_cast<uint16_t>(envelope.to.value));
  out.u32(static_cast<uint32_t>(envelope.messages.size()));
  for (const Message& message : envelope.messages) {
    out.u64(message.ticket);
    std::visit([&out](const auto& body) { write_body(out, body); }, message.body);
  }
  return Slice(out.view());
}

Result<Envelope> decode_envelope(ByteView bytes) {
  ByteReader in(bytes);
  if (const uint8_t format = in.u8(); in.ok() && format != kEnvelopeFormat)
    return fail(
        Errc::kUnsupported,
        fmt::format("the transaction messages have format {}, and this version reads format {}",
                    format, kEnvelopeFormat));
  Envelope envelope;
  envelope.from = ShardId(in.u16());
  envelope.to = ShardId(in.u16());
  const uint32_t count = in.u32();
  if (count > kEnvelopeMessagesMax)
    return fail(
        Errc::kCorrupt,
        fmt::format("a frame holds {} transaction messages, which is above the limit", count));
  for (uint32_t i = 0; i < count; ++i)
    if (!read_message(in, envelope.messages.emplace_back()) || !in.ok())
      return fail(Errc::kCorrupt,
                  fmt::format("transaction message {} of {} is truncated or has an invalid field",
                              i + 1, count));
  if (!in.done())
    return fail(Errc::kCorrupt,
                "the frame of transaction messages is truncated or has trailing bytes");
  return envelope;
}

}  // namespace taffrail::txn
