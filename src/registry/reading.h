// One reading of the topic of the schemas from its start: how far it has come, and whether the
// records that it has delivered still give the same state as the log.
//
// A fetch that skips offsets may have missed the tombstone of a record that an earlier fetch
// brought. Compaction removes a tombstone only after the records that it deletes. So the state is
// right if the same replica still has all the earlier records afterwards. No clock is involved.
#pragma once

#include <functional>
#include <optional>

#include "registry/topic.h"

namespace taffrail::registry {

class Reading {
 public:
  explicit Reading(Offset start = Offset(0)) : start_(start), position_(start) {}

  Offset position() const { return position_; }
  bool has_begun() const { return position_ > start_; }
  /// Whether a fetch has skipped offsets, and resolve_doubt() has not succeeded since.
  bool is_in_doubt() const { return doubt_.has_value(); }
  bool follows(const TopicLeader& leader) const { return leader.epoch() == leader_epoch_; }

  enum class Continuity : uint8_t { kWhole, kCut, kUnprovable };
  /// Whether the reading can continue at `leader`, whose log ends at `end`.
  Result<Continuity> check(Task& task, const TopicLeader& leader, Offset end,
                           Instant deadline) const;

  using Records = std::vector<client::ConsumedRecord>;
  /// Delivers the records of a page that was fetched at position(), in pieces of about 1 MiB. A
  /// new leader must have passed check(), unless nothing has been read.
  Result<> take(const TopicLeader& leader, const client::Page& page,
                const std::function<void(const Records&)>& deliver);
  /// Returns false if the topic has to be read again. After an error the progress is kept.
  Result<bool> resolve_doubt(Task& task, const TopicLeader& leader, Instant deadline);

 private:
  /// The records before `end` were delivered earlier than a fetch that skipped offsets.
  struct Doubt {
    Offset end;
    uint64_t digest;  ///< The digest of their offsets from `checked` on.
    Offset checked;
  };

  Offset start_;
  Offset position_;
  int32_t record_epoch_ = -1;  ///< The leader epoch of the last batch that was read.
  int32_t leader_epoch_ = -1;  ///< In this epoch the leader's log has that batch.
  uint64_t digest_ = 0;        ///< The sum of the hashes of all delivered offsets.
  std::optional<Doubt> doubt_;
};

}  // namespace taffrail::registry
