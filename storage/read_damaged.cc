#include "storage/read_damaged.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "base/crc32c.h"

namespace taffrail {
namespace {
constexpr size_t kPage = 4096;
constexpr int kUnreadable = 0xdb;
}  // namespace

Result<size_t> read_damaged(Task& task, File& file, uint64_t position, MutableBytes into) {
  const Result<size_t> got = file.read_at(task, position, into);
  if (got || got.error().code != Errc::kIo) return got;

  const uint64_t end = TRY(file.size(task));
  const size_t there = end <= position ? 0 : std::min<uint64_t>(into.size(), end - position);
  for (size_t at = 0; at < there;) {
    const size_t step = std::min(there - at, kPage - static_cast<size_t>((position + at) % kPage));
    const Result<size_t> one = file.read_at(task, position + at, into.subspan(at, step));
    if (!one && one.error().code != Errc::kIo) return one;
    const size_t good = one ? *one : 0;
    std::memset(into.data() + at + good, kUnreadable, step - good);
    at += step;
  }
  return there;
}

Result<Slice> read_damaged(Task& task, File& file, uint64_t position, size_t size) {
  Result<size_t> got = size_t{0};
  const Slice bytes =
      Slice::make(size, [&](MutableBytes into) { got = read_damaged(task, file, position, into); });
  return bytes.sub(0, TRY(got));
}

// A CRC is linear, so the difference depends only on the bit's distance from the end.
std::optional<size_t> find_flipped_bit(size_t size, uint32_t difference) {
  constexpr uint32_t kReflectedPolynomial = 0x82f63b78;
  if (std::has_single_bit(difference))
    return size * 8 + static_cast<size_t>(std::countr_zero(std::byteswap(difference)));
  uint32_t effect = 1;
  for (size_t bit = size * 8; bit-- > 0;) {
    effect = (effect >> 1) ^ ((effect & 1) * kReflectedPolynomial);
    if (effect == difference) return bit;
  }
  return std::nullopt;
}

void flip_bit(MutableBytes bytes, size_t bit) {
  bytes[bit / 8] ^= static_cast<uint8_t>(1U << (bit % 8));
}

bool correct_header(MutableBytes header, uint32_t seed) {
  if (header.size() < sizeof seed) return false;
  const ByteView covered = header.first(header.size() - sizeof seed);
  const uint32_t stored = ByteReader(header.last(sizeof seed)).u32();
  const auto bit = find_flipped_bit(covered.size(), crc32c(covered, seed) ^ stored);
  if (bit) flip_bit(header, *bit);
  return bit.has_value();
}

bool correct_payload(MutableBytes payload, uint32_t crc) {
  if (payload.size() > kPage) return false;
  const auto bit = find_flipped_bit(payload.size(), crc32c(payload) ^ crc);
  if (!bit || *bit >= payload.size() * 8) return false;
  flip_bit(payload, *bit);
  return true;
}

}  // namespace taffrail
