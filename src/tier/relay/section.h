// The relay's formats (docs/internals/formats.md). A section is a run of Raft messages for one
// shard of one broker. A notice brings a section, or says where in the bucket it is.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "net/server.h"

namespace taffrail::tier::relay {

inline constexpr std::string_view kFolder = "relay/";
inline constexpr size_t kNameBytes = 16;
inline constexpr ByteCount kSectionBytesMax = 100_MiB;

struct Section {
  void add(Chain message);
  /// Writes `size_bytes` to `out`, and returns the tag. `pause` is called now and then.
  std::string seal(std::string_view key, uint8_t* out, const std::function<void()>& pause) const;

  Chain parts;
  ByteCount size_bytes = 0;
};

struct Notice {
  /// kFailed is an answer: the receiver has dropped what `to` had sent.
  enum class Kind : uint8_t { kInline, kStored, kFailed };
  Kind kind = Kind::kInline;
  ShardId from;
  ShardId to;
  // Only kStored has these.
  std::string name = {};  ///< Random bytes, so it cannot name anything outside kFolder.
  uint64_t position = 0;
  uint32_t size_bytes = 0;
  std::string key = {};
  std::string tag = {};
  /// The section of kInline, or the reason of kFailed. encode_notice() leaves it to its caller.
  Slice rest = {};
};

std::string object_key(std::string_view name);
bool is_object_key(std::string_view key);
Slice encode_notice(const Notice& notice);
/// Errors of these three: kCorrupt.
Result<Notice> decode_notice(const Slice& body);
Result<std::vector<Slice>> split_section(const Slice& section);
/// Each message has a buffer of its own, so a log that keeps one does not pin the others.
Result<std::vector<Slice>> open_section(const Notice& notice, ByteView sealed,
                                        const std::function<void()>& pause);

}  // namespace taffrail::tier::relay
