// The names and the format of objects. Nothing here knows a broker or keeps a cache.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/entry.h"
#include "net/s3/bucket.h"
#include "partition/producers/aborted_ranges.h"
#include "partition/tier/state.h"

namespace taffrail::tier {

/// "ARCHIVE/TOPIC_ID/PARTITION/". A folder and a name make a key.
std::string folder_of(const std::string& archive, const PartitionKey& key);
/// "LINE/GENERATION-END-RANDOM", each as 16 hexadecimal digits. A remainder replaces an object
/// whose first records are deleted. It has the same id, and its name ends with "-FIRST_OFFSET".
std::string name_of(uint64_t line, const ObjectId& id, Offset remainder = {});
/// The random number of an object that reaches into open transactions has these bits. No
/// partition's table lists such an object, and its footer does not know how those transactions
/// ended.
inline constexpr uint64_t kTailBits = uint64_t{0xFFFF'FFFF} << 32;
inline bool is_tail(const ObjectId& id) { return id.random >= kTailBits; }
/// "ARCHIVE/bundles/". A bundle is a series of small objects, of any partitions, for one backup.
std::string bundles_folder(const std::string& archive);
std::string bundle_key(const std::string& archive, uint64_t bundle);
struct ObjectKey {
  PartitionKey partition = {};
  uint64_t line = 0;
  ObjectId id = {};
  Offset remainder = {};
};
std::optional<ObjectKey> parse_key(std::string_view key);

/// Whole batches, of the offsets [base, end).
struct Block {
  ByteCount position = 0;
  ByteCount size_bytes = 0;
  Offset base = {};
  Offset end = {};
  int64_t newest_ms = -1;
  uint32_t crc = 0;
  Offset remainder = {};  ///< As in the name of the object in which it lies.
};
struct Footer {
  uint64_t line = 0;
  ObjectId id = {};
  std::vector<Block> blocks = {};
  AbortedRanges aborted = {};      ///< All that overlap the object.
  std::vector<TierRow> rows = {};  ///< The table, which ends with this object.
  ByteCount object_bytes = 0;      ///< It is not stored.

  Offset first() const { return blocks.front().base; }
  std::string name() const { return name_of(line, id, blocks.front().remainder); }
  /// Errors: kCorrupt if this is a remainder that begins after `from`.
  Result<> check_holds(Offset from) const;
};

// Errors of all: kCorrupt, kUnsupported, and those of the bucket.
/// Checks a whole object, except for the blocks that end at or below `from`.
Result<Footer> parse_object(ByteView bytes, Offset from = kNoOffset);
/// Also checks that the footer has this name. If the object is gone, it reads its remainder.
Result<Footer> read_footer(Task& task, s3::Bucket& bucket, const std::string& folder, uint64_t line,
                           const ObjectId& id, Instant deadline);
/// `size` unchecked bytes from the beginning of `first` on. Errors: also kBusy if a remainder has
/// replaced the object since its footer was read.
Result<Slice> read_blocks(Task& task, s3::Bucket& bucket, const std::string& folder, uint64_t line,
                          const ObjectId& id, const Block& first, ByteCount size, Instant deadline);
/// Reads exactly the object that `key` names.
Result<Footer> read_footer_at(Task& task, s3::Bucket& bucket, const std::string& key,
                              Instant deadline);
/// Checks a block's bytes, and returns its batches.
Result<std::vector<Slice>> split_block(const Block& block, const Slice& bytes);

using FooterSource = std::function<Result<std::shared_ptr<const Footer>>(const ObjectId&)>;
/// The rows of the level below, from either footer.
Result<std::vector<TierRow>> unfold_row(const TierRow& row, const FooterSource& footers);
/// The row of level 0 that holds `offset`. Errors: also kOutOfRange.
Result<TierRow> find_row(const std::vector<TierRow>& rows, Offset offset,
                         const FooterSource& footers);

}  // namespace taffrail::tier
