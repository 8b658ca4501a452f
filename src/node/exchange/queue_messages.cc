#include "node/exchange/queue_messages.h"

#include <fmt/core.h>

#include "base/key_bytes.h"
#include "group/share/groups.h"

namespace taffrail {
namespace {

constexpr uint8_t kQueueEnvelopeFormat = 1;
enum class QueueMessageKind : uint8_t {
  kOrder = 1,
  kQuestion = 2,
  kDeadLetters = 3,
  kVerdict = 4,
  kReport = 5,
  kCensus = 6,
  kUse = 7,
};
enum class QueueOrderVerb : uint8_t { kReset = 0, kDrop = 1, kAdopt = 2 };

void write_queue_body(ByteWriter& out, const QueueOrderMessage& message) {
  out.u8(static_cast<uint8_t>(QueueMessageKind::kOrder));
  write_key(out, message.partition);
  out.sized(message.group);
  out.i64(message.order.serial);
  out.u8(static_cast<uint8_t>(message.order.drops    ? QueueOrderVerb::kDrop
                              : message.order.adopts ? QueueOrderVerb::kAdopt
                                                     : QueueOrderVerb::kReset));
  out.u8(static_cast<uint8_t>(message.order.start));
  out.i64(message.order.offset.value);
  message.coordinator.encode(out);
}

void write_queue_body(ByteWriter& out, const QueueQuestion& question) {
  out.u8(static_cast<uint8_t>(QueueMessageKind::kQuestion));
  write_key(out, question.partition);
  out.sized(question.group);
  out.u8(question.in_detail ? 1 : 0);
}

void write_queue_body(ByteWriter& out, const DeadLettersMessage& letters) {
  out.u8(static_cast<uint8_t>(QueueMessageKind::kDeadLetters));
  write_key(out, letters.partition);
  out.sized(letters.batch.view());
}

void write_queue_body(ByteWriter& out, const QueueVerdict& verdict) {
  out.u8(static_cast<uint8_t>(QueueMessageKind::kVerdict));
  out.u8(static_cast<uint8_t>(verdict.kind));
  out.sized(verdict.why);
}

void write_queue_body(ByteWriter& out, const group::QueueReport& report) {
  out.u8(static_cast<uint8_t>(QueueMessageKind::kReport));
  out.i16(static_cast<int16_t>(report.error_code));
  out.sized(report.error_message.value_or(""));
  out.i64(report.start_offset.value);
  out.i32(report.leader_epoch);
  out.i64(report.lag);
  out.u8(report.queue ? 1 : 0);
  if (!report.queue) return;
  for (const int64_t number :
       {report.queue->locked_records, report.queue->waiting_records, report.queue->dying_records,
        report.queue->new_records, report.queue->oldest_age_ms})
    out.i64(number);
  out.sized(report.queue->stall_reason);
}

void write_queue_body(ByteWriter& out, const QueueCensus& census) {
  out.u8(static_cast<uint8_t>(QueueMessageKind::kCensus));
  write_key(out, census.coordinator);
  write_key(out, census.partition);
  out.u32(static_cast<uint32_t>(census.groups.size()));
  for (const uint64_t group : census.groups) out.u64(group);
}

void write_queue_body(ByteWriter& out, const QueueUse& use) {
  out.u8(static_cast<uint8_t>(QueueMessageKind::kUse));
  write_key(out, use.coordinator);
  write_key(out, use.partition);
  out.sized(use.group);
  out.i64(use.mirror_since);
}

// Each of these fails `in` if a field is out of its range.

bool read_queue_flag(ByteReader& in) {
  const uint8_t flag = in.u8();
  if (flag > 1) in.fail();
  return flag == 1;
}

std::string read_queue_text(ByteReader& in, size_t size_max = INT16_MAX) {
  const ByteView text = in.sized();
  if (text.size() <= size_max) return std::string(as_text(text));
  in.fail();
  return {};
}

void read_queue_body(ByteReader& in, QueueOrderMessage& message) {
  message.partition = read_key(in);
  message.group = read_queue_text(in, group::kShareGroupIdMax);
  message.order.serial = in.i64();
  const auto verb = static_cast<QueueOrderVerb>(in.u8());
  message.order.drops = verb == QueueOrderVerb::kDrop;
  message.order.adopts = verb == QueueOrderVerb::kAdopt;
  const uint8_t start = in.u8();
  message.order.start = static_cast<group::QueueStart>(start);
  message.order.offset = Offset(in.i64());
  message.coordinator = queue::Coordinator::decode(in);
  if (message.group.empty() || start > static_cast<uint8_t>(group::QueueStart::kPurge) ||
      verb > QueueOrderVerb::kAdopt || message.order.serial < 0 ||
      message.coordinator.applied.term.value < 0)
    in.fail();
}

void read_queue_body(ByteReader& in, QueueQuestion& question) {
  question.partition = read_key(in);
  question.group = read_queue_text(in, group::kShareGroupIdMax);
  question.in_detail = read_queue_flag(in);
}

void read_queue_body(ByteReader& in, DeadLettersMessage& letters) {
  letters.partition = read_key(in);
  letters.batch = Slice(in.sized());
}

void read_queue_body(ByteReader& in, QueueVerdict& verdict) {
  verdict.kind = static_cast<QueueVerdict::Kind>(in.u8());
  verdict.why = read_queue_text(in);
  if (verdict.kind > QueueVerdict::Kind::kRefused) in.fail();
}

void read_queue_body(ByteReader& in, group::QueueReport& report) {
  report.error_code = static_cast<protocol::ErrorCode>(in.i16());
  if (std::string text = read_queue_text(in); !text.empty()) report.error_message = std::move(text);
  report.start_offset = Offset(in.i64());
  report.leader_epoch = in.i32();
  report.lag = in.i64();
  if (!read_queue_flag(in)) return;
  auto& counts = report.queue.emplace(protocol::DescribeShareGroupOffsetsResponse::Queue{});
  for (int64_t* number : {&counts.locked_records, &counts.waiting_records, &counts.dying_records,
                          &counts.new_records, &counts.oldest_age_ms})
    *number = in.i64();
  counts.stall_reason = read_queue_text(in);
}

void read_queue_body(ByteReader& in, QueueCensus& census) {
  census.coordinator = read_key(in);
  census.partition = read_key(in);
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) census.groups.push_back(in.u64());
}

void read_queue_body(ByteReader& in, QueueUse& use) {
  use.coordinator = read_key(in);
  use.partition = read_key(in);
  use.group = read_queue_text(in, group::kShareGroupIdMax);
  use.mirror_since = in.i64();
  if (use.mirror_since <= 0) in.fail();
}

void read_queue_message(ByteReader& in, QueueMessage& message) {
  message.ticket = in.u64();
  switch (static_cast<QueueMessageKind>(in.u8())) {
    case QueueMessageKind::kOrder:
      return read_queue_body(in, message.body.emplace<QueueOrderMessage>());
    case QueueMessageKind::kQuestion:
      return read_queue_body(in, message.body.emplace<QueueQuestion>());
    case QueueMessageKind::kDeadLetters:
      return read_queue_body(in, message.body.emplace<DeadLettersMessage>());
    case QueueMessageKind::kVerdict:
      return read_queue_body(in, message.body.emplace<QueueVerdict>());
    case QueueMessageKind::kReport:
      return read_queue_body(in, message.body.emplace<group::QueueReport>());
    case QueueMessageKind::kCensus:
      return read_queue_body(in, message.body.emplace<QueueCensus>());
    case QueueMessageKind::kUse:
      return read_queue_body(in, message.body.emplace<QueueUse>());
  }
  in.fail();
}

}  // namespace

Slice encode_envelope(const QueueEnvelope& envelope) {
  ByteWriter out;
  out.u8(kQueueEnvelopeFormat);
  out.u16(static_cast<uint16_t>(envelope.from.value));
  out.u16(static_cast<uint16_t>(envelope.to.value));
  out.u32(static_cast<uint32_t>(envelope.messages.size()));
  for (const QueueMessage& message : envelope.messages) {
    out.u64(message.ticket);
    std::visit([&out](const auto& body) { write_queue_body(out, body); }, message.body);
  }
  return Slice(out.view());
}

Result<QueueEnvelope> decode_queue_envelope(ByteView bytes) {
  ByteReader in(bytes);
  if (const uint8_t format = in.u8(); in.ok() && format != kQueueEnvelopeFormat)
    return fail(
        Errc::kUnsupported,
        fmt::format("the messages about queues have format {}, and this version reads format {}",
                    format, kQueueEnvelopeFormat));
  QueueEnvelope envelope;
  envelope.from = ShardId(in.u16());
  envelope.to = ShardId(in.u16());
  const uint32_t count = in.u32();
  if (count > kQueueMessagesMax) in.fail();
  for (uint32_t i = 0; i < count && in.ok(); ++i)
    read_queue_message(in, envelope.messages.emplace_back());
  if (!in.done())
    return fail(
        Errc::kCorrupt,
        "a frame of messages about queues is truncated, or has an invalid field or trailing "
        "bytes");
  return envelope;
}

}  // namespace taffrail
