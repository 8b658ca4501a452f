// Metadata records as bytes: a format byte, a count, and each record as a kind, a length and a
// body.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "controller/command_table.h"

namespace taffrail {
namespace {

// A list has the oldest format that has all of its kinds (WireRow::format).
constexpr uint8_t kRecordsFormat = 1;
constexpr uint8_t kRecordsFormatNewest = 8;
constexpr size_t kRecordBytes = 1 + 4;

}  // namespace

Slice encode_records(const std::vector<MetadataRecord>& records) {
  ByteWriter all;
  uint8_t format = kRecordsFormat;
  for (const MetadataRecord& record : records) {
    const auto& rows = command_table().records();
    const auto row =
        std::ranges::find_if(rows, [&](const auto& each) { return each.holds(record); });
    CHECK(row != rows.end(), "every record has a row");
    ByteWriter body;
    row->write(body, record);
    format = std::max(format, row->format);
    all.u8(row->kind);
    all.sized(body.view());
  }
  ByteWriter out;
  out.u8(format);
  out.u32(static_cast<uint32_t>(records.size()));
  out.bytes(all.view());
  return Slice(out.view());
}

Result<std::vector<MetadataRecord>> decode_records(ByteView bytes) {
  ByteReader in(bytes);
  const uint8_t format =
      TRY(read_format(in, kRecordsFormat, kRecordsFormatNewest, "metadata records"));
  uint8_t needed = kRecordsFormat;
  std::vector<MetadataRecord> records;
  const uint32_t count = read_count(in, kRecordBytes);
  for (uint32_t i = 0; i < count && in.ok(); ++i) {
    const size_t at = bytes.size() - in.left();
    const uint8_t kind = in.u8();
    const ByteView raw = in.sized();
    if (!in.ok()) break;
    const auto& rows = command_table().records();
    const auto row =
        std::ranges::find_if(rows, [&](const auto& each) { return each.kind == kind; });
    const bool known = row != rows.end();
    ByteReader body(raw);
    if (known) {
      needed = std::max(needed, row->format);
      records.push_back(row->read(body));
    }
    if (!known || !body.done() || !row->holds(records.back()))
      return fail(Errc::kCorrupt,
                  fmt::format("metadata record {} at byte {}: {} {}", i, at,
                              known ? "does not decode as kind" : "there is no kind", kind));
  }
  if (in.done() && needed != format)
    return fail(Errc::kCorrupt,
                fmt::format("metadata records: format {} with kinds of format {}", format, needed));
  if (!in.done())
    return fail(Errc::kCorrupt,
                fmt::format("metadata records: {} bytes do not hold exactly {} records",
                            bytes.size(), count));
  return records;
}

}  // namespace taffrail
