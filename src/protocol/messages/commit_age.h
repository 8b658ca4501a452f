// An extension of OffsetFetch from v8 on: how long ago each offset was committed. A group of the
// request asks for it by a tagged field, so that other clients get Kafka's response.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

inline constexpr uint32_t kCommitAgeTag = 10010;

inline void ask_for_commit_ages(UnknownTags& of_group) { of_group.add(kCommitAgeTag, ""); }
inline bool asks_for_commit_ages(const UnknownTags& of_group) {
  return of_group.contains(kCommitAgeTag);
}

inline void set_commit_age_ms(UnknownTags& of_partition, int64_t age_ms) {
  ByteWriter out;
  out.i64(age_ms);
  of_partition.add(kCommitAgeTag, std::string(as_text(out.view())));
}

/// Nothing if the broker does not report it.
inline std::optional<int64_t> commit_age_ms(const UnknownTags& of_partition) {
  for (const UnknownTags::Tag& tag : of_partition.all()) {
    if (tag.number != kCommitAgeTag) continue;
    ByteReader in(as_bytes(tag.data));
    const int64_t age_ms = in.i64();
    if (in.ok() && age_ms >= 0) return age_ms;
  }
  return std::nullopt;
}

}  // namespace taffrail::protocol
