#include "storage/wal/stamps.h"

#include <algorithm>
#include <cstring>

#include "base/check.h"
#include "base/crc32c.h"
#include "storage/wal/format.h"

namespace taffrail {
namespace {

// Never 0, which stands for a blank sector.
uint32_t use_of(uint64_t segment) { return static_cast<uint32_t>((segment - 1) % UINT32_MAX + 1); }

// As it lies in memory. No ByteWriter: this runs for every sector.
uint64_t stamp_of(uint32_t identity, uint64_t position, uint32_t use) {
  const uint64_t covered[] = {__builtin_bswap64(position), __builtin_bswap64(use)};
  const uint32_t crc =
      crc32c({reinterpret_cast<const uint8_t*>(covered), sizeof covered}, identity);
  // The lowest bit is set, so that zeros are no stamp at any position.
  return __builtin_bswap64(uint64_t{use} << 32 | crc | 1);
}

// An imitation has these bits of its stamp inverted.
constexpr uint64_t kImitationBits = __builtin_bswap64(0xffff'fffe);

uint64_t stored_stamp(ByteView sector) {
  uint64_t stamp = 0;
  std::memcpy(&stamp, sector.data() + kWalContent, sizeof stamp);
  return stamp;
}

}  // namespace

Slice stamp_wal(const WalSectors& at, std::span<const ByteView> content, uint64_t size) {
  const uint32_t identity = identity_crc(at.owner);
  // A new buffer is aligned, so an interrupted write splits no stamp (runtime/disk.h).
  return Slice::make(size, [&](MutableBytes out) {
    uint64_t end = 0;
    for (ByteView part : content) {
      CHECK(wal_advance(end, part.size()) <= size, "the sectors have space for their content");
      while (!part.empty()) {
        const size_t count = std::min<uint64_t>(part.size(), kWalContent - end % kWalBlock);
        std::memcpy(out.data() + end, part.data(), count);
        part = part.subspan(count);
        end = wal_advance(end, count);
      }
    }
    std::memset(out.data() + end, 0, size - end);
    for (uint64_t sector = 0; sector < size; sector += kWalBlock) {
      uint64_t stamp =
          stamp_of(identity, at.position + sector, sector < end ? use_of(at.segment) : 0);
      if (sector > 0 && begins_like_wal_group(out.subspan(sector))) stamp ^= kImitationBits;
      std::memcpy(out.data() + sector + kWalContent, &stamp, sizeof stamp);
    }
  });
}

Slice unstamp_wal(ByteView bytes, uint64_t position) {
  size_t size = 0;
  const Slice content = Slice::make(bytes.size(), [&](MutableBytes out) {
    for (uint64_t at = 0; at < bytes.size();) {
      const uint64_t within = (position + at) % kWalBlock;
      const uint64_t count =
          std::min(bytes.size() - at, kWalContent - std::min(within, kWalContent));
      std::memcpy(out.data() + size, bytes.data() + at, count);
      size += count;
      at += kWalBlock - within;
    }
  });
  return content.sub(0, size);
}

bool has_unwritten_sector(const WalSectors& at, ByteView bytes) {
  const uint32_t identity = identity_crc(at.owner);
  for (uint64_t sector = 0; sector + kWalBlock <= bytes.size(); sector += kWalBlock) {
    const uint64_t stamp = stored_stamp(bytes.subspan(sector));
    const auto use = static_cast<uint32_t>(__builtin_bswap64(stamp) >> 32);
    if (use == use_of(at.segment)) continue;
    const uint64_t difference = stamp ^ stamp_of(identity, at.position + sector, use);
    if (difference == 0 || difference == kImitationBits) return true;
  }
  return false;
}

bool is_imitating_sector(const WalSectors& at, ByteView bytes) {
  const uint64_t usual = stamp_of(identity_crc(at.owner), at.position, use_of(at.segment));
  return bytes.size() >= kWalBlock && stored_stamp(bytes) == (usual ^ kImitationBits);
}

}  // namespace taffrail
