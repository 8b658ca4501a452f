#include "storage/promise_format.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/crc32c.h"
#include "base/key_bytes.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

constexpr uint32_t kPromiseMagic = 0x54465052;  // "TFPR"
constexpr uint32_t kPromiseVersion = 1;
constexpr size_t kPromiseContent = kPromiseSector - 40;

// The end of a sector. It stands last, so that a write which stopped within the sector lacks it.
struct Trailer {
  uint32_t version = kPromiseVersion;
  uint32_t owner = 0;
  uint32_t index = 0;
  uint32_t sectors = 0;
  uint64_t first_batch = 0;
  uint64_t batch = 0;  // 0: the sector is blank.
};

void write_sector(ByteWriter& out, const PromiseFile& file, uint32_t index, uint64_t batch,
                  ByteView content) {
  static constexpr uint8_t kZeros[kPromiseContent] = {};
  const size_t begin = out.size();
  out.bytes(content);
  out.bytes(ByteView(kZeros).subspan(content.size()));
  out.u32(kPromiseMagic);
  out.u32(kPromiseVersion);
  out.u32(identity_crc(file.owner));
  out.u32(index);
  out.u32(file.sectors);
  out.u64(file.first_batch);
  out.u64(batch);
  out.u32(crc32c(out.view().subspan(begin)));
}

std::optional<Trailer> read_trailer(ByteView sector) {
  ByteReader in(sector.subspan(kPromiseContent));
  if (in.u32() != kPromiseMagic) return std::nullopt;
  Trailer trailer;
  trailer.version = in.u32();
  trailer.owner = in.u32();
  trailer.index = in.u32();
  trailer.sectors = in.u32();
  trailer.first_batch = in.u64();
  trailer.batch = in.u64();
  if (in.u32() != crc32c(sector.first(kPromiseSector - 4))) return std::nullopt;
  return trailer;
}

void write_record(ByteWriter& out, const PromiseRecord& record) {
  write_key(out, record.key);
  out.u8(record.promise.has_value());
  if (!record.promise) return;
  write_hard_state(out, record.promise->hard);
  out.i64(record.promise->joined);
  out.u8(record.promise->doubtful);
  out.u64(record.promise->born.value);
  write_config(out, record.promise->config);
}

PromiseRecord read_record(ByteReader& in) {
  PromiseRecord record{read_key(in), std::nullopt};
  if (in.u8() == 0) return record;
  Promise& promise = record.promise.emplace();
  promise.hard = read_hard_state(in);
  promise.joined = in.i64();
  promise.doubtful = in.u8() != 0;
  promise.born = WalSequence(in.u64());
  promise.config = read_config(in);
  if (promise.joined < 0 || promise.hard.term.value < 0) in.fail();
  return record;
}

// `content` is that of the sectors which carry the batch's number.
std::optional<PromiseBatch> read_batch(uint64_t number, ByteView content) {
  ByteReader outer(content);
  ByteReader in(outer.sized());
  PromiseBatch batch{number, WalSequence(in.u64()), {}};
  while (in.ok() && in.left() > 0) batch.records.push_back(read_record(in));
  if (!outer.ok() || !in.ok() || batch.covered.value > UINT64_MAX / 2) return std::nullopt;
  return batch;
}

}  // namespace

void write_config(ByteWriter& out, const std::optional<Entry>& config) {
  out.u8(config.has_value());
  if (!config) return;
  out.i64(config->meta.index.value);
  out.i64(config->meta.term.value);
  out.i64(config->meta.base_offset.value);
  out.sized(config->payload.view());
}

std::optional<Entry> read_config(ByteReader& in) {
  if (in.u8() == 0) return std::nullopt;
  Entry config;
  config.meta.kind = EntryKind::kConfig;
  config.meta.index = LogIndex(in.i64());
  config.meta.term = Term(in.i64());
  config.meta.base_offset = Offset(in.i64());
  config.payload = Slice(in.sized());
  return config;
}

std::string encode_promise_batch(const PromiseFile& file, uint32_t at, const PromiseBatch& batch) {
  ByteWriter content;
  content.u32(0);
  content.u64(batch.covered.value);
  for (const PromiseRecord& record : batch.records) write_record(content, record);
  content.patch_u32(0, static_cast<uint32_t>(content.size() - 4));
  ByteWriter out;
  for (ByteView rest = content.view(); !rest.empty(); ++at) {
    const size_t count = std::min(rest.size(), kPromiseContent);
    write_sector(out, file, at, batch.number, rest.first(count));
    rest = rest.subspan(count);
  }
  return out.take();
}

std::string encode_promise_blanks(const PromiseFile& file, uint32_t at) {
  ByteWriter out;
  for (; at < file.sectors; ++at) write_sector(out, file, at, 0, {});
  return out.take();
}

Result<PromiseScan> parse_promises(ByteView bytes, std::string_view file,
                                   const std::optional<WalOwner>& owner) {
  PromiseScan scan;
  std::vector<std::optional<Trailer>> trailers;
  for (size_t i = 0; i < bytes.size() / kPromiseSector; ++i) {
    std::optional<Trailer>& trailer =
        trailers.emplace_back(read_trailer(bytes.subspan(i * kPromiseSector, kPromiseSector)));
    if (trailer && trailer->version != kPromiseVersion)
      return fail(Errc::kUnsupported,
                  fmt::format("{} has format {}, but this version reads only up to format {}: "
                              "start the version that wrote it, or a newer one",
                              file, trailer->version, kPromiseVersion));
    if (trailer && (trailer->index != i || (owner && trailer->owner != identity_crc(*owner))))
      trailer.reset();
    if (!trailer) continue;
    scan.highest_number = std::max({scan.highest_number, trailer->first_batch, trailer->batch});
    if (trailer->batch != trailer->first_batch)
      scan.highest_appended = std::max(scan.highest_appended, trailer->batch);
  }
  const auto flawed = [&](size_t sector, std::string_view what) {
    scan.flaw = Damage{std::string(file), sector * kPromiseSector, 0, {}, std::string(what)};
    return std::move(scan);
  };
  if (trailers.empty() || !trailers.front()) return flawed(0, "its first sector is damaged");
  const Trailer head = *trailers.front();
  const auto reads = [&](size_t i) {
    return i < trailers.size() && trailers[i] && trailers[i]->first_batch == head.first_batch;
  };

  size_t at = 0;
  uint64_t number = head.first_batch;
  for (;; ++number) {
    ByteWriter content;
    size_t end = at;
    for (; reads(end) && trailers[end]->batch == number; ++end)
      content.bytes(bytes.subspan(end * kPromiseSector, kPromiseContent));
    std::optional<PromiseBatch> batch = read_batch(number, content.view());
    if (!batch) break;
    scan.batches.push_back({at * kPromiseSector, *std::move(batch)});
    at = end;
  }
  if (scan.batches.empty()) return flawed(0, "its first batch is damaged");
  // A crash leaves each sector of the last batch blank or written, and nothing else.
  for (; at < head.sectors; ++at) {
    if (at >= trailers.size()) return flawed(at, "the file is truncated");
    if (!reads(at)) return flawed(at, "a sector is damaged");
    if (trailers[at]->batch != 0 && trailers[at]->batch != number)
      return flawed(at, "an earlier batch is missing");
  }
  return scan;
}

}  // namespace taffrail
