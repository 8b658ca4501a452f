#include "partition/command.h"

#include <fmt/core.h>

#include "base/crc32c.h"
#include "partition/mirror/history.h"
#include "partition/tier/state.h"

namespace taffrail {
namespace {

constexpr uint16_t kCommandFormat = 1;

}  // namespace

Slice PartitionCommand::encode() const {
  ByteWriter out;
  out.u16(kCommandFormat);
  out.u8(static_cast<uint8_t>(kind));
  if (kind == Kind::kSetLogStart) {
    out.i64(start.value);
    out.i64(first.value);
  } else if (kind == Kind::kForget) {
    out.i64(start.value);
  } else if (kind == Kind::kQueue) {
    change.encode(out);
  } else if (kind == Kind::kBeginTransaction) {
    out.i64(producer.value);
    out.i64(transaction);
  } else if (kind == Kind::kMirror) {
    write_mirror_state(out, *mirror);
    out.u8(forgets_producers ? 1 : 0);
    out.u32(crc32c(out.view()));
  } else if (kind == Kind::kTier) {
    write_tier_state(out, *tier);
    out.u32(crc32c(out.view()));
  } else if (kind == Kind::kExpireProducers) {
    out.u32(static_cast<uint32_t>(producers.size()));
    for (const auto& [id, entry] : producers) {
      out.i64(id.value);
      out.i64(entry.index.value);
      out.i64(entry.term.value);
    }
  }
  return Slice(out.view());
}

Result<PartitionCommand> PartitionCommand::decode(ByteView bytes) {
  ByteReader in(bytes);
  if (const uint16_t format = in.u16(); format != kCommandFormat)
    return fail(Errc::kUnsupported,
                fmt::format("the command has format {}, but this version reads only format {}",
                            format, kCommandFormat));
  PartitionCommand command;
  command.kind = static_cast<Kind>(in.u8());
  if (command.kind == Kind::kSetLogStart) {
    command.start = Offset(in.i64());
    command.first = LogIndex(in.i64());
  } else if (command.kind == Kind::kForget) {
    command.start = Offset(in.i64());
  } else if (command.kind == Kind::kQueue) {
    command.change = TRY(queue::Change::decode(in.bytes(in.left())));
  } else if (command.kind == Kind::kBeginTransaction) {
    command.producer = ProducerId(in.i64());
    command.transaction = in.i64();
  } else if (command.kind == Kind::kMirror) {
    command.mirror = std::make_shared<const MirrorState>(read_mirror_state(in));
    command.forgets_producers = in.u8() != 0;
    const uint32_t crc = crc32c(bytes.first(bytes.size() - in.left()));
    if (in.u32() != crc) return fail(Errc::kCorrupt, "the command has a wrong checksum");
  } else if (command.kind == Kind::kTier) {
    command.tier = std::make_shared<const TierState>(read_tier_state(in));
    const uint32_t crc = crc32c(bytes.first(bytes.size() - in.left()));
    if (in.u32() != crc) return fail(Errc::kCorrupt, "the command has a wrong checksum");
  } else if (command.kind == Kind::kExpireProducers) {
    for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
      const ProducerId id(in.i64());
      EntryId entry;
      entry.index = LogIndex(in.i64());
      entry.term = Term(in.i64());
      command.producers.push_back({id, entry});
    }
  } else if (command.kind != Kind::kGiveUp) {
    return fail(Errc::kUnsupported,
                fmt::format("unknown command kind {}", static_cast<int>(command.kind)));
  }
  if (!in.done()) return fail(Errc::kCorrupt, "the command is truncated or too long");
  return command;
}

}  // namespace taffrail
