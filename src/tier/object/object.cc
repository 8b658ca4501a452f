#include "tier/object/object.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "tier/object/writer.h"

namespace taffrail::tier {
namespace {

constexpr uint32_t kObjectMagic = 0x54464f42;  // "TFOB"
constexpr uint16_t kObjectFormat = 1;
constexpr uint16_t kRemainderFormat = 2;  // Its blocks begin after the base of its row.
constexpr ByteCount kObjectTrailerBytes = 12;
constexpr ByteCount kUsualFooterBytes = 16_KiB;
constexpr ByteCount kObjectFooterBytesMax = 32_MiB;

// The size of the footer with its trailer, by the last bytes of an object.
Result<ByteCount> footer_size_in(ByteView tail) {
  ByteReader in(tail.last(std::min<size_t>(tail.size(), kObjectTrailerBytes)));
  const ByteCount size = in.u32();
  (void)in.u32();
  if (in.u32() != kObjectMagic || size > kObjectFooterBytesMax)
    return fail(Errc::kCorrupt, "the object does not end with a footer");
  return size + kObjectTrailerBytes;
}

bool is_sound_footer(const Footer& footer, ByteCount batch_bytes) {
  if (footer.blocks.empty() || footer.rows.empty()) return false;
  TierRow last{.end = std::max(footer.rows.front().base, Offset(0))};
  for (const TierRow& row : footer.rows) {
    if (row.base != last.end || row.end <= row.base || row.bytes_through <= last.bytes_through ||
        (row.level == 0 && row.object.end != row.end))
      return false;
    last = row;
  }
  const Block& back = footer.blocks.back();
  const auto is_empty = [](const Block& block) {
    return block.end <= block.base || block.size_bytes == 0;
  };
  return last.level == 0 && last.object == footer.id && back.end == last.end &&
         footer.first() >= last.base && back.position + back.size_bytes == batch_bytes &&
         std::ranges::none_of(footer.blocks, is_empty);
}

Result<Footer> parse_footer_in(ByteView tail, ByteCount object_bytes) {
  const ByteCount size = TRY(footer_size_in(tail));
  if (size > tail.size() || size > object_bytes)
    return fail(Errc::kCorrupt, "the object is shorter than its footer");
  const ByteView body = tail.last(size).first(size - kObjectTrailerBytes);
  if (ByteReader(tail.last(8)).u32() != crc32c(body))
    return fail(Errc::kCorrupt, "the object's footer has a wrong checksum");
  ByteReader in(body);
  const uint16_t format = in.u16();
  if (format != kObjectFormat && format != kRemainderFormat)
    return fail(Errc::kUnsupported,
                fmt::format("the object has format {}, but this version reads only formats 1 and 2",
                            format));
  Footer footer{.line = in.u64(), .object_bytes = object_bytes};
  footer.rows = read_tier_rows(in);
  const TierRow own = footer.rows.empty() ? TierRow{} : footer.rows.back();
  footer.id = own.object;
  Block block{.end = format == kRemainderFormat ? Offset(in.i64()) : own.base};
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    block.position += block.size_bytes;
    block.base = block.end;
    block.size_bytes = in.u32();
    block.end = Offset(in.i64());
    block.newest_ms = in.i64();
    block.crc = in.u32();
    footer.blocks.push_back(block);
  }
  if (!footer.aborted.decode(in) || !in.done() || !is_sound_footer(footer, object_bytes - size))
    return fail(Errc::kCorrupt, "the object's footer is malformed");
  return footer;
}

// Calls `visit` with the position and the size of each batch.
Result<> walk_object_block(const Block& block, ByteView bytes, auto visit) {
  const auto damaged = [&](std::string_view how) {
    return fail(Errc::kCorrupt, fmt::format("the block of offsets {} to {} {}", block.base.value,
                                            block.end.value - 1, how));
  };
  if (bytes.size() != block.size_bytes || crc32c(bytes) != block.crc)
    return damaged("has a wrong checksum");
  Offset end = block.base;
  for (size_t at = 0; at < bytes.size();) {
    const std::optional<BatchView> batch = BatchView::of(bytes.subspan(at));
    if (!batch || batch->base_offset() < end || batch->last_offset_delta() < 0 ||
        batch->last_offset_delta() >= block.end - batch->base_offset())
      return damaged("holds an invalid batch");
    visit(at, batch->size_bytes());
    at += batch->size_bytes();
    end = batch->next_offset();
  }
  if (end != block.end) return damaged("ends early");
  return {};
}

Result<std::vector<TierRow>> rows_folded_into(const TierRow& row,
                                              const Result<std::shared_ptr<const Footer>>& footer) {
  if (!footer) return std::unexpected(footer.error());
  std::vector<TierRow> rows;
  for (const TierRow& part : (*footer)->rows)
    if (part.base == (rows.empty() ? row.base : rows.back().end) && part.end <= row.end &&
        part.level < row.level)
      rows.push_back(part);
  if (rows.empty() || rows.back().end != row.end)
    return fail(Errc::kCorrupt, "the object's footer lacks the rows that the table expects");
  return rows;
}

ByteWriter encode_footer(uint64_t line, const std::vector<TierRow>& rows, Offset first,
                         const std::vector<Block>& blocks, const AbortedRanges& aborted) {
  const bool is_remainder = first > rows.back().base;
  ByteWriter out;
  out.u16(is_remainder ? kRemainderFormat : kObjectFormat);
  out.u64(line);
  write_tier_rows(out, rows);
  if (is_remainder) out.i64(first.value);
  out.u32(static_cast<uint32_t>(blocks.size()));
  for (const Block& block : blocks) {
    out.u32(static_cast<uint32_t>(block.size_bytes));
    out.i64(block.end.value);
    out.i64(block.newest_ms);
    out.u32(block.crc);
  }
  aborted.encode(out);
  const uint32_t crc = crc32c(out.view());
  out.u32(static_cast<uint32_t>(out.size()));
  out.u32(crc);
  out.u32(kObjectMagic);
  return out;
}

// The one that holds most; 0 if there is none. A remainder is stored before its predecessor goes.
Result<Offset> find_remainder(Task& task, s3::Bucket& bucket, const std::string& key,
                              Instant deadline) {
  Offset least;
  for (const std::string& one : TRY(bucket.keys(task, key + "-", [&] { return deadline; })))
    if (const auto found = parse_key(one); found && (least == Offset() || found->remainder < least))
      least = found->remainder;
  return least;
}

std::unexpected<Error> was_replaced(const std::string& key) {
  return fail(Errc::kBusy, key + " was shortened while it was read");
}

}  // namespace

// --- Names.

std::string folder_of(const std::string& archive, const PartitionKey& key) {
  return fmt::format("{}/{}/{}/", archive, key.topic.text(), key.partition);
}

std::string name_of(uint64_t line, const ObjectId& id, Offset remainder) {
  std::string name =
      fmt::format("{:016x}/{:016x}-{:016x}-{:016x}", line, id.generation, id.end.value, id.random);
  if (remainder > Offset(0)) name += fmt::format("-{:016x}", remainder.value);
  return name;
}

std::string bundles_folder(const std::string& archive) { return archive + "/bundles/"; }

std::string bundle_key(const std::string& archive, uint64_t bundle) {
  return fmt::format("{}{:016x}", bundles_folder(archive), bundle);
}

std::optional<ObjectKey> parse_key(std::string_view key) {
  const std::vector<std::string_view> path = split_at(key, "/");
  if (path.size() != 5) return std::nullopt;
  const std::vector<std::string_view> name = split_at(path[4], "-");
  ObjectKey found{.partition = {Uuid::parse(path[1])}};
  if (name.size() < 3 || !read_number_into(path[2], found.partition.partition) ||
      !read_number_into(path[3], found.line, 16) ||
      !read_number_into(name[0], found.id.generation, 16) ||
      !read_number_into(name[1], found.id.end.value, 16) ||
      !read_number_into(name[2], found.id.random, 16) ||
      (name.size() > 3 && !read_number_into(name[3], found.remainder.value, 16)) ||
      folder_of(std::string(path[0]), found.partition) +
              name_of(found.line, found.id, found.remainder) !=
          key)
    return std::nullopt;
  return found;
}

// --- Reading.

Result<Footer> parse_object(ByteView bytes, Offset from) {
  Footer footer = TRY(parse_footer_in(bytes, bytes.size()));
  for (const Block& block : footer.blocks)
    if (block.end > from)
      TRY(walk_object_block(block, bytes.subspan(block.position, block.size_bytes),
                            [](size_t, size_t) {}));
  return footer;
}

Result<> Footer::check_holds(Offset from) const {
  if (first() <= std::max(from, rows.back().base)) return {};
  return fail(Errc::kCorrupt,
              fmt::format("the object {} has lost the offsets below {}", name(), first().value));
}

Result<Footer> read_footer_at(Task& task, s3::Bucket& bucket, const std::string& key,
                              Instant deadline) {
  s3::Part tail = TRY(bucket.get(task, key, std::nullopt, kUsualFooterBytes, deadline));
  if (const ByteCount size = footer_size_in(tail.bytes).value_or(0); size > tail.bytes.size())
    tail = TRY(bucket.get(task, key, std::nullopt, size, deadline));
  Result<Footer> footer = parse_footer_in(tail.bytes, tail.object_bytes);
  if (!footer) return fail(footer.error(), key);
  return footer;
}

Result<Footer> read_footer(Task& task, s3::Bucket& bucket, const std::string& folder, uint64_t line,
                           const ObjectId& id, Instant deadline) {
  const std::string key = folder + name_of(line, id);
  Result<Footer> footer = read_footer_at(task, bucket, key, deadline);
  Offset remainder;
  if (!footer && footer.error().code == Errc::kNotFound)
    remainder = TRY(find_remainder(task, bucket, key, deadline));
  if (remainder > Offset(0)) {
    footer = read_footer_at(task, bucket, folder + name_of(line, id, remainder), deadline);
    if (!footer && footer.error().code == Errc::kNotFound) return was_replaced(key);
  }
  if (!footer) return footer;
  if (footer->line != line || footer->id != id)
    return fail(Errc::kCorrupt, fmt::format("{} holds the object {}", key, footer->name()));
  for (Block& block : footer->blocks) block.remainder = remainder;
  return footer;
}

Result<Slice> read_blocks(Task& task, s3::Bucket& bucket, const std::string& folder, uint64_t line,
                          const ObjectId& id, const Block& first, ByteCount size,
                          Instant deadline) {
  const std::string key = folder + name_of(line, id, first.remainder);
  Result<s3::Part> got = bucket.get(task, key, first.position, size, deadline);
  if (!got && got.error().code == Errc::kNotFound &&
      TRY(find_remainder(task, bucket, folder + name_of(line, id), deadline)) > Offset(0))
    return was_replaced(key);
  return TRY(std::move(got)).bytes;
}

Result<std::vector<Slice>> split_block(const Block& block, const Slice& bytes) {
  std::vector<Slice> batches;
  TRY(walk_object_block(block, bytes,
                        [&](size_t at, size_t size) { batches.push_back(bytes.sub(at, size)); }));
  return batches;
}

Result<std::vector<TierRow>> unfold_row(const TierRow& row, const FooterSource& footers) {
  Result<std::vector<TierRow>> rows = rows_folded_into(row, footers(row.object));
  if (rows || rows.error().code == Errc::kTimedOut || rows.error().code == Errc::kCancelled)
    return rows;
  return rows_folded_into(row, footers(row.spare));
}

Result<TierRow> find_row(const std::vector<TierRow>& rows, Offset offset,
                         const FooterSource& footers) {
  std::vector<TierRow> unfolded;
  for (const std::vector<TierRow>* level = &rows;; level = &unfolded) {
    const auto at = std::ranges::upper_bound(*level, offset, {}, &TierRow::end);
    if (at == level->end() || at->base > offset)
      return fail(Errc::kOutOfRange, fmt::format("no object holds offset {}", offset.value));
    const TierRow row = *at;
    if (row.level == 0) return row;
    unfolded = TRY(unfold_row(row, footers));
  }
}

// --- Writing.

// Both footers end at or after the folded row, so they are not removed while it is needed.
void fold_rows(std::vector<TierRow>& rows, size_t width) {
  if (rows.size() <= width) return;
  const ObjectId older = rows[rows.size() - 2].object;
  const ObjectId newer = rows.back().object;
  const auto count = static_cast<std::ptrdiff_t>(width);
  for (auto first = rows.begin(); rows.end() - first > count; ++first) {
    // A folded row first appears in the footer after its spare.
    const auto is_in_both = [&](const TierRow& row) {
      return row.level == first->level && row.spare.end < older.end;
    };
    if (!std::all_of(first, first + count, is_in_both)) continue;
    for (const TierRow& row : std::span(first + 1, first + count)) {
      first->end = row.end;
      first->bytes_through = row.bytes_through;
      first->newest_ms = std::max(first->newest_ms, row.newest_ms);
      first->aged_from_ms = std::max(first->aged_from_ms, row.aged_from_ms);
    }
    ++first->level;
    first->object = older;
    first->spare = newer;
    rows.erase(first + 1, first + count);
  }
}

std::optional<Remainder> make_remainder(const Slice& bytes, Footer footer, Offset start) {
  Offset first = footer.first();
  ByteCount position = 0;
  for (const Block& block : footer.blocks)
    if (block.end <= start) {
      first = block.end;
      position = block.position + block.size_bytes;
    }
  const Block& last = footer.blocks.back();
  const ByteView batches = bytes.view().first(last.position + last.size_bytes);
  for (auto batch = BatchView::of(batches.subspan(position));
       batch && batch->next_offset() <= start; batch = BatchView::of(batches.subspan(position))) {
    first = batch->next_offset();
    position += batch->size_bytes();
  }
  if (position == 0) return std::nullopt;
  std::erase_if(footer.blocks, [&](const Block& block) { return block.end <= first; });
  CHECK(!footer.blocks.empty(), "the start lies below the object's end");
  Block& front = footer.blocks.front();
  front.size_bytes -= position - front.position;
  front.crc = crc32c(batches.subspan(position, front.size_bytes));
  ByteWriter out;
  out.bytes(batches.subspan(position));
  out.bytes(encode_footer(footer.line, footer.rows, first, footer.blocks, footer.aborted).view());
  return Remainder{first, Slice(out.view())};
}

ObjectWriter::ObjectWriter(Offset base, ByteCount block_bytes, ByteCount expected_bytes,
                           WallTime now, Slice buffer)
    : block_bytes_(block_bytes),
      now_(now),
      row_{.base = base, .end = base},
      buffer_(std::move(buffer)) {
  if (buffer_.empty())
    buffer_ = Slice::make(expected_bytes + kUsualFooterBytes, [](MutableBytes) {});
}

void ObjectWriter::append(ByteView bytes) {
  if (size_ + bytes.size() > buffer_.size())
    buffer_ = Slice::make(size_ + bytes.size() + kUsualFooterBytes, [&](MutableBytes into) {
      std::copy_n(buffer_.data(), size_, into.data());
    });
  std::copy_n(bytes.data(), bytes.size(), buffer_.mutable_view().data() + size_);
  size_ += bytes.size();
}

Result<> ObjectWriter::add(const BatchView& batch) {
  if (!batch.check_crc() || batch.next_offset() <= row_.end ||
      (size_ > 0 && batch.base_offset() < row_.end))
    return fail(Errc::kCorrupt, fmt::format("the batch at offset {} is damaged", row_.end.value));
  const auto size = static_cast<uint32_t>(batch.size_bytes());
  if (blocks_.empty() || blocks_.back().size_bytes + size > block_bytes_) blocks_.emplace_back();
  Block& block = blocks_.back();
  block.size_bytes += size;
  block.crc = size < 4_KiB ? crc32c(batch.bytes(), block.crc)
                           : crc32c_combine(block.crc, batch.crc_of_all(), size);
  row_.base = std::min(row_.base, batch.base_offset());
  row_.end = block.end = batch.next_offset();
  const int64_t time_ms = batch.max_timestamp();
  block.newest_ms = std::max(block.newest_ms, time_ms);
  row_.newest_ms = std::max(row_.newest_ms, time_ms);
  row_.aged_from_ms = std::max(row_.aged_from_ms, time_ms < 0 ? now_.ms : time_ms);
  append(batch.bytes());
  return {};
}

Slice ObjectWriter::finish(TierState& table, uint64_t random, const AbortedRanges& aborted) {
  CHECK(!blocks_.empty(), "an object holds a batch");
  row_.object = {table.generation, row_.end, random};
  row_.bytes_through =
      (table.rows.empty() ? 0 : table.rows.back().bytes_through) + static_cast<int64_t>(size_);
  table.rows.push_back(row_);
  AbortedRanges overlapping;
  for (auto range = std::ranges::lower_bound(aborted.all(), row_.base, {}, &AbortedRange::marker);
       range != aborted.all().end(); ++range) {
    if (range->first < row_.end) overlapping.add(*range);
    if (range->stable >= row_.end) break;
  }
  append(encode_footer(table.line, table.rows, first_.value_or(row_.base), blocks_, overlapping)
             .view());
  return buffer_.sub(0, size_);
}

}  // namespace taffrail::tier
