#include "schema/protobuf/wire.h"

#include <fmt/core.h>

namespace taffrail::schema::protobuf {

Wire wire_of(Kind kind) {
  switch (kind) {
    case Kind::kDouble:
    case Kind::kFixed64:
    case Kind::kSfixed64:
      return Wire::kFixed64;
    case Kind::kFloat:
    case Kind::kFixed32:
    case Kind::kSfixed32:
      return Wire::kFixed32;
    case Kind::kString:
    case Kind::kBytes:
    case Kind::kMessage:
      return Wire::kSized;
    case Kind::kGroup:
      return Wire::kGroup;
    default:
      return Wire::kVarint;
  }
}

bool fits(const Field& field, Wire wire) {
  return wire == wire_of(field.kind) ||
         (wire == Wire::kSized && field.is_repeated() && field.kind != Kind::kGroup);
}

std::optional<uint64_t> WireReader::take(Slot& range, Wire wire) const {
  uint64_t bits = 0;
  if (wire == Wire::kVarint) {
    for (int shift = 0; shift < 64 && range.begin < range.end; shift += 7) {
      const auto byte = static_cast<uint8_t>(bytes_[range.begin++]);
      bits |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return bits;
    }
    return std::nullopt;
  }
  const uint32_t size = wire == Wire::kFixed32 ? 4 : 8;
  if (range.end - range.begin < size) return std::nullopt;
  for (uint32_t i = 0; i < size; ++i)
    bits |= uint64_t{static_cast<uint8_t>(bytes_[range.begin++])} << (8 * i);
  return bits;
}

Result<Slot> WireReader::take_field(Slot& range, size_t depth) {
  if (++fields_read_ > kRecordFieldsMax)
    return fail(Errc::kTooLarge, fmt::format("there are more than {} fields", kRecordFieldsMax));
  const uint32_t start = range.begin;
  const uint64_t tag = take(range, Wire::kVarint).value_or(0);
  if (tag < 8 || tag > UINT32_MAX || (tag & 7) > 5)
    return fail(Errc::kCorrupt, fmt::format("no valid field begins at byte {}", start));
  Slot slot{static_cast<uint32_t>(tag >> 3), range.begin, range.begin, static_cast<Wire>(tag & 7)};
  const auto incomplete = [&] {
    return fail(Errc::kCorrupt,
                fmt::format("field {} at byte {} is incomplete", slot.number, start));
  };
  if (slot.wire == Wire::kGroupEnd) return slot;
  if (slot.wire == Wire::kGroup) {
    if (depth >= kRecordDepthMax)
      return fail(Errc::kTooLarge,
                  fmt::format("groups are nested more than {} deep", kRecordDepthMax));
    for (; range.begin < range.end; slot.end = range.begin) {
      const Slot inner = TRY(take_field(range, depth + 1));
      if (inner.wire != Wire::kGroupEnd) continue;
      if (inner.number == slot.number) return slot;
      break;
    }
    return incomplete();
  }
  const auto bits = take(range, slot.wire == Wire::kSized ? Wire::kVarint : slot.wire);
  if (!bits) return incomplete();
  if (slot.wire == Wire::kSized) {
    if (*bits > range.end - range.begin) return incomplete();
    slot.begin = range.begin;
    range.begin += static_cast<uint32_t>(*bits);
  }
  slot.end = range.begin;
  return slot;
}

Result<> WireReader::split(Slot range, std::vector<Slot>& out) {
  while (range.begin < range.end) {
    const uint32_t start = range.begin;
    out.push_back(TRY(take_field(range, 0)));
    if (out.back().wire == Wire::kGroupEnd)
      return fail(Errc::kCorrupt, fmt::format("a group that never began ends at byte {}", start));
  }
  return {};
}

void append_number(std::string& out, Wire wire, uint64_t bits) {
  if (wire == Wire::kVarint) {
    for (; bits >= 0x80; bits >>= 7) out += static_cast<char>(bits | 0x80);
    out += static_cast<char>(bits);
    return;
  }
  for (int i = wire == Wire::kFixed32 ? 4 : 8; i > 0; --i, bits >>= 8)
    out += static_cast<char>(bits);
}

void append_tag(std::string& out, uint32_t number, Wire wire) {
  append_number(out, Wire::kVarint, uint64_t{number} << 3 | static_cast<uint8_t>(wire));
}

void append_sized(std::string& out, uint32_t number, std::string_view bytes) {
  append_tag(out, number, Wire::kSized);
  append_number(out, Wire::kVarint, bytes.size());
  out += bytes;
}

size_t begin_nested(std::string& out, const Field& field) {
  append_tag(out, field.number, field.kind == Kind::kGroup ? Wire::kGroup : Wire::kSized);
  return out.size();
}

void end_nested(std::string& out, const Field& field, size_t begin) {
  if (field.kind == Kind::kGroup) return append_tag(out, field.number, Wire::kGroupEnd);
  std::string length;
  append_number(length, Wire::kVarint, out.size() - begin);
  out.insert(begin, length);
}

}  // namespace taffrail::schema::protobuf
