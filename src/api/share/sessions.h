// Share sessions (KIP-932): the broker remembers the partitions from which a member of a share
// group fetches, and numbers the member's requests. This is the table of one shard, and it does no
// I/O. share/turns.h takes requests to it.
//
//     epoch  0       opens a session, or replaces the member's session and keeps its locks
//     epoch  n >= 1  is the next request, on any connection
//     epoch -1       ends the session, as does the end of the connection that opened it
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"

namespace taffrail {

class ShareSessions {
 public:
  /// Each session may have this many partitions, whatever the other sessions have.
  static constexpr size_t kOwnPartitions = 256;
  /// The sessions of a shard may together have this many more.
  static constexpr size_t kSharedPartitions = 100'000;
  /// Each fetch takes memory for every partition of its session.
  static constexpr size_t kPartitionsMax = 20'000;

  /// Each principal has sessions of its own, so no client can use or end another principal's.
  struct Key {
    std::string member;
    std::string group;
    std::string principal;
    auto operator<=>(const Key&) const = default;
  };
  /// ConnectionInfo::lasting_id.
  using Opener = std::pair<ShardId, uint64_t>;
  /// Sorted, and without repetitions. A list never changes, so other shards may read it.
  using Partitions = std::shared_ptr<const std::vector<PartitionKey>>;

  /// What a request says about its session.
  struct Step {
    Key key;
    int32_t epoch = 0;
    Opener connection = {};  ///< With epoch 0.
    bool fetches = false;
    std::vector<PartitionKey> added = {};
    std::vector<PartitionKey> forgotten = {};
  };

  /// What a request may do.
  struct Turn {
    protocol::ErrorCode refused = protocol::ErrorCode::kNone;  ///< If set, nothing has changed.
    bool is_new = false;                                       ///< The member had no session.
    /// Holds the session's locks. No other session of this run of the broker has the number, so a
    /// late release for a session that has ended cannot touch the locks of the member's next one.
    uint64_t owner = 0;
    /// The partitions to fetch from. At the session's end, those in which it may hold locks.
    Partitions partitions = {};
    /// Grows by one with each fetch, and chooses the partition that is served first.
    uint64_t rotation = 0;
    /// Expires when the session ends or is replaced. Any shard may test it.
    std::weak_ptr<const void> life = {};
    /// A fetch holds this until it ends. Meanwhile other fetches of a session with more than
    /// kOwnPartitions get no partitions, because a few bytes would take memory for all of them.
    std::shared_ptr<const void> fetching = {};
  };

  /// A session whose locks must be released.
  struct Ended {
    Key key;
    uint64_t owner = 0;
    Partitions partitions;
  };

  ShareSessions(ShardId shard, uint32_t shard_count)
      : next_owner_(uint64_t{shard_count} + shard.value), owner_stride_(shard_count) {}
  ShareSessions(const ShareSessions&) = delete;
  ShareSessions& operator=(const ShareSessions&) = delete;

  /// Refuses with SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH, or
  /// SHARE_SESSION_LIMIT_REACHED if the session would have too many partitions.
  Turn begin(Step step);
  /// Ends the sessions that were last opened on this connection. It visits no other session.
  std::vector<Ended> end_opened_by(const Opener& connection);
  /// What end_opened_by() would return.
  std::vector<Ended> opened_by(const Opener& connection) const;
  /// Ends the session of `key`, unless another owner has it by now.
  std::optional<Ended> end(const Key& key, uint64_t owner);
  size_t size() const { return sessions_.size(); }

  /// The sessions of all shards. Only shard 0 counts them.
  size_t on_broker = 0;

 private:
  struct Session {
    uint64_t owner = 0;
    int32_t next_epoch = 1;
    uint64_t fetches = 0;
    Opener opener;
    Partitions partitions;
    /// The last kOwnPartitions partitions that left the session. Their locks stay until it ends.
    std::vector<PartitionKey> former;
    std::shared_ptr<const void> life;
    std::weak_ptr<const void> fetching;
  };
  using Table = std::map<Key, Session>;

  Turn open(Step& step);
  static Turn turn_in(Session& session, const Step& step);
  /// Returns false, and changes nothing, if the list is too long.
  bool set_partitions(Session& session, std::vector<PartitionKey> partitions);
  static Ended ending_of(const Key& key, const Session& session);
  Ended erase(Table::iterator session);

  Table sessions_;
  /// Each session once, by its opener and its owner.
  std::map<std::pair<Opener, uint64_t>, Table::iterator> by_opener_;
  size_t shared_partitions_ = 0;
  uint64_t next_owner_;
  const uint64_t owner_stride_;
};

}  // namespace taffrail
