#include "base/ids.h"

#include <algorithm>
#include <string_view>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/random.h"

namespace taffrail {

std::string Uuid::text() const {
  ByteWriter out;
  out.u64(high);
  out.u64(low);
  return to_base64(as_text(out.view()), Base64::kUrl);
}

Uuid Uuid::parse(std::string_view text) {
  const auto bytes = text.size() == 22 ? from_base64(text, Base64::kUrl) : std::nullopt;
  if (!bytes) return {};
  ByteReader in(as_bytes(*bytes));
  return {in.u64(), in.u64()};
}

namespace {

uint64_t place_of(const PartitionKey& key) {
  return mix64(key.topic.high, key.topic.low) + static_cast<uint32_t>(key.partition);
}

// Packed partitions take one turn together, and partitions that were added later take the next.
int32_t position_in_turn(const PartitionKey& key) {
  const bool packed = (key.topic.high >> 12 & 0xf) == kPackedIdVersion;
  return packed ? std::max(key.partition, kPackedPartitions - 1) : key.partition;
}

}  // namespace

uint32_t directory_of(const PartitionKey& key, uint32_t directories) {
  return directories <= 1 || key == kMetadataPartition
             ? 0
             : static_cast<uint32_t>(place_of(key) % directories);
}

ShardId shard_of(const PartitionKey& key, NodeShape shape) {
  if (shape.shards <= 1 || key == kMetadataPartition) return ShardId(0);
  const uint32_t directory = directory_of(key, shape.directories);
  // Shards with this directory: directory, directory + directories, ...
  const uint32_t sharing = (shape.shards - directory + shape.directories - 1) / shape.directories;
  const uint64_t round = place_of({key.topic, position_in_turn(key)}) / shape.directories;
  return ShardId(directory + shape.directories * static_cast<uint32_t>(round % sharing));
}

std::string PartitionKey::text() const { return topic.text() + "-" + std::to_string(partition); }

}  // namespace taffrail
