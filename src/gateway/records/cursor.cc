#include "gateway/records/cursor.h"

#include "base/base64.h"
#include "base/crc32c.h"
#include "base/varint.h"

namespace taffrail::gateway {
namespace {

constexpr std::string_view kCursorPrefix = "c1";

}  // namespace

std::string Cursor::text() const {
  ByteWriter out;
  out.u64(topic.high);
  out.u64(topic.low);
  write_varint(out, only.value_or(-1));
  write_uvarint(out, first);
  write_uvarint(out, offsets.size());
  for (const Offset offset : offsets) write_varint(out, offset.value);
  out.u32(crc32c(out.view()));
  return std::string(kCursorPrefix) + to_base64(as_text(out.view()), Base64::kUrl);
}

std::optional<Cursor> Cursor::parse(std::string_view text) {
  if (!text.starts_with(kCursorPrefix)) return std::nullopt;
  const auto bytes = from_base64(text.substr(kCursorPrefix.size()), Base64::kUrl);
  if (!bytes) return std::nullopt;
  ByteReader in(as_bytes(*bytes));
  Cursor cursor;
  cursor.topic.high = in.u64();
  cursor.topic.low = in.u64();
  if (const int32_t only = read_varint32(in); only >= 0) cursor.only = only;
  cursor.first = read_uvarint32(in);
  const uint32_t count = read_uvarint32(in);
  if (cursor.first >= count || count > kCursorPartitionsMax ||
      int64_t{cursor.only.value_or(0)} + count > INT32_MAX)
    return std::nullopt;
  for (uint32_t i = 0; i < count; ++i)
    if (cursor.offsets.emplace_back(read_varint64(in)).value < 0) return std::nullopt;
  // This compares the checksum, and refuses missing and additional bytes.
  if (cursor.text() != text) return std::nullopt;
  return cursor;
}

}  // namespace taffrail::gateway
