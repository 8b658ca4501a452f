// The origin of an offset, or of a group's queues, in a topic that follows or has followed a
// mirror. The clocks of two clusters cannot order a copy and a local commit, so a mark does (I-F5).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "group/topics.h"
#include "protocol/errors.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::group {

/// The answer to a copy for a group that has members or commits in this cluster.
inline constexpr protocol::ErrorCode kGroupHasMoved = protocol::ErrorCode::kNonEmptyGroup;

/// A mirror counts the rounds of a term from 1, and a restore has round 0. Members do not keep a
/// restore out, because they cannot have read its topics.
constexpr int64_t round_of_restore(Term term) { return term.value << 32; }
constexpr bool is_round_of_restore(int64_t round) {
  return round > 0 && static_cast<uint32_t>(round) == 0;
}

struct MirrorMark {
  static constexpr uint32_t kTag = 10'040;

  int64_t since = 0;  ///< Following::since; 0: there is no mark.
  int64_t round = 0;  ///< The round that has copied it; 0: a client of this cluster wrote it.
  /// For a client's commit: the offset that the group had before its first commit here, or -1.
  /// Version 0.5 did not store it.
  std::optional<int64_t> replaced = {};

  /// The term of group 0 in which the round ran.
  int64_t term() const { return round >> 32; }

  static MirrorMark in(const protocol::UnknownTags& tags) {
    const std::string* data = protocol::find_tag_data(tags, kTag);
    if (data == nullptr) return {};
    ByteReader bytes(as_bytes(*data));
    MirrorMark mark{bytes.i64(), bytes.i64()};
    if (bytes.left() >= sizeof(int64_t)) mark.replaced = bytes.i64();
    return bytes.ok() ? mark : MirrorMark{};
  }

  /// `tags` have no mark yet.
  void add_to(protocol::UnknownTags& tags) const {
    if (since == 0) return;
    ByteWriter bytes;
    bytes.i64(since);
    bytes.i64(round);
    if (replaced) bytes.i64(*replaced);
    tags.add(kTag, std::string(bytes.view().begin(), bytes.view().end()));
  }

  /// The answer to a copy with this mark; nothing if it may replace what has the mark `stored`.
  std::optional<protocol::ErrorCode> judge(const Following& topic, const MirrorMark& stored) const {
    using protocol::ErrorCode;
    // This broker's metadata may lag, so the round decides by its own whether to ask again.
    if (!topic.goes_on || topic.since != since) return ErrorCode::kCoordinatorLoadInProgress;
    if (stored.since < since) return std::nullopt;
    if (stored.round == 0) return kGroupHasMoved;
    if (stored.since > since || stored.term() > term()) return ErrorCode::kStaleMemberEpoch;
    if (stored.round > round) return ErrorCode::kNone;
    return std::nullopt;
  }
};

}  // namespace taffrail::group
