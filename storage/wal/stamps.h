// The stamps of the write-ahead log. Each sector behind a segment's header ends with one, which
// says in which use of the file the sector was written. A power cut leaves every sector old or new,
// and both have a good stamp. So zeros, and all else without one, are damage. Pure.
//
//     | 504 bytes of a group | use | CRC of owner, position and use | 504 more bytes | use | CRC |
//     ...
//
// Clients choose most of a sector's content, but never its stamp. A sector inside a group that
// begins like a group's header therefore gets another stamp, which marks it as an imitation.
#pragma once

#include <cstdint>
#include <span>

#include "base/bytes.h"
#include "storage/types.h"

namespace taffrail {

/// Groups begin at multiples of this: a disk tears no finer, so that a short header is there or is
/// not. Many disks keep larger sectors inside, and a power cut may take what shares one with the
/// group in flight. That reads as damage, and is had from the other replicas. Whole sectors of 4096
/// would make each small commit, with the blank one behind it, five to eight times as large.
inline constexpr uint64_t kWalBlock = 512;
/// What a sector holds before its stamp.
inline constexpr uint64_t kWalContent = kWalBlock - 8;

/// The position in a file that lies `count` bytes of content behind `position`.
constexpr uint64_t wal_advance(uint64_t position, uint64_t count) {
  const uint64_t within = position % kWalBlock + count;
  return (position / kWalBlock + within / kWalContent) * kWalBlock + within % kWalContent;
}
/// How many bytes of a file hold `count` bytes of content from `position` on.
constexpr uint64_t wal_span(uint64_t position, uint64_t count) {
  return wal_advance(position, count) - position;
}
/// The size of the whole sectors that `count` bytes of content take.
constexpr uint64_t wal_sectors_for(uint64_t count) {
  return (count + kWalContent - 1) / kWalContent * kWalBlock;
}

struct WalSectors {
  WalOwner owner;
  uint64_t segment = 0;
  uint64_t position = 0;  ///< Where the first begins; a multiple of kWalBlock.
};

/// `size` bytes of whole sectors: the group `content`, and then blank ones, which belong to no use.
Slice stamp_wal(const WalSectors& at, std::span<const ByteView> content, uint64_t size);
/// The content of `bytes`, which were read at `position`.
Slice unstamp_wal(ByteView bytes, uint64_t position);
/// Whether any of these sectors is blank, or is as an earlier use of the file left it.
bool has_unwritten_sector(const WalSectors& at, ByteView bytes);
/// Whether the sector that `bytes` begins with is stamped as an imitation of a group's header.
bool is_imitating_sector(const WalSectors& at, ByteView bytes);

}  // namespace taffrail
