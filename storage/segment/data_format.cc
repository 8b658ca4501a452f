#include "storage/segment/data_format.h"

#include <fmt/core.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/key_bytes.h"
#include "base/text/numbers.h"
#include "storage/fixed_fields.h"

namespace taffrail {
namespace {

constexpr uint32_t kRunMagic = 0x54464452;  // "TFDR"
constexpr uint32_t kRunVersion = 1;

}  // namespace

void write_place(ByteWriter& out, const DataPlace& place) {
  out.bytes(fixed_fields(place.file, place.position, place.size));
}

DataPlace read_place(ByteReader& in) { return {in.u64(), in.u32(), in.u32()}; }

Slice PlacedBatch::encode() const {
  return Slice(fixed_fields(place.file, place.position, place.size, crc));
}

std::optional<PlacedBatch> PlacedBatch::decode(ByteView bytes) {
  ByteReader in(bytes);
  const PlacedBatch batch{read_place(in), in.u32()};
  if (!in.done() || batch.place.file == 0) return std::nullopt;
  return batch;
}

void encode_run_header(ByteWriter& out, const RunHeader& run) {
  const size_t begin = out.size();
  out.u32(kRunMagic);
  out.u32(kRunVersion);
  write_place(out, run.batches);
  write_key(out, run.key);
  out.i64(run.lowest.value);
  out.i64(run.highest.value);
  out.u32(crc32c(out.view().subspan(begin)));
  CHECK(out.size() - begin == kRunHeaderSize);
}

std::vector<RunHeader> find_runs(uint64_t file, uint64_t position, ByteView bytes) {
  std::vector<RunHeader> runs;
  for (size_t at = 0; at + kRunHeaderSize <= bytes.size(); at += kRunHeaderSize) {
    ByteReader in(bytes.subspan(at));
    if (in.u32() != kRunMagic || in.u32() != kRunVersion) continue;
    const RunHeader run{read_place(in), read_key(in), LogIndex(in.i64()), LogIndex(in.i64())};
    if (in.u32() == crc32c(bytes.subspan(at, kRunHeaderSize - 4)) && run.batches.file == file &&
        run.batches.position == position + at + kRunHeaderSize)
      runs.push_back(run);
  }
  return runs;
}

std::string data_file_name(uint64_t number) { return fmt::format("{:016x}.data", number); }

std::optional<uint64_t> parse_data_file_name(std::string_view name) {
  const uint64_t number = leading_number<uint64_t>(name, 16).value_or(0);
  if (number == 0 || name != data_file_name(number)) return std::nullopt;
  return number;
}

}  // namespace taffrail
