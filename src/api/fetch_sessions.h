// Fetch sessions (KIP-227): the broker remembers a consumer's partitions, so requests and responses
// carry only changes.
//
// A partition of a session is *ready* unless a visit has found that its client knows everything.
// That visit leaves a watch (session_watches.h), which makes the partition ready again. So a fetch
// need visit only the ready ones (I-N5).
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/random.h"
#include "base/units.h"
#include "partition/read_limit.h"
#include "protocol/messages/fetch.h"
#include "runtime/sync.h"

namespace taffrail {

/// The sessions of one shard. A client that comes back to another one is told that its session is
/// unknown, and opens the next.
///
///     epoch -1, id 0   no session            -1, id   ends it, and none is opened
///     epoch  0, id 0   opens one              0, id   ends it, and opens another
///     epoch n >= 1     the n-th request of session `id`: changes to what it asks for
class FetchSessions {
 public:
  struct Limits {
    size_t sessions = 1000;       ///< max.incremental.fetch.session.cache.slots
    size_t partitions = 100'000;  ///< Limit for all sessions together: what bounds the memory.
    /// A session idle for this long may be evicted (min.incremental.fetch.session.eviction.ms).
    Duration idle = Duration::from_ms(120'000);
  };
  FetchSessions(Random& random, Limits limits, ShardId shard = ShardId(0), uint32_t shards = 1)
      : random_(random), limits_(limits), shard_(shard), shards_(shards) {}
  /// The shard that has the session with that id.
  ShardId home_of(int32_t session) const {
    return ShardId(static_cast<uint32_t>(session) % shards_);
  }

  /// One request on its way through.
  struct Turn {
    protocol::ErrorCode refused = protocol::ErrorCode::kNone;  ///< If set, the whole response.
    int32_t session = 0;                                       ///< 0: none.
    bool incremental = false;
    int32_t next_epoch = 0;
  };
  /// Takes the changes that an incremental `request` names into its session.
  /// Refuses: FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH,
  /// FETCH_SESSION_TOPIC_ID_ERROR for topics by name in a session by id or the other way round. A
  /// session that outgrows the limits, or is given a name that no topic can have, ends as not
  /// found. A session is unknown to every principal but the one that opened it.
  Turn begin(protocol::FetchRequest& request, int16_t version, Instant now,
             std::string_view principal = {});
  /// Makes an incremental `request` name all partitions of its session, in the order in which they
  /// shall be served.
  void name_all(const Turn& turn, protocol::FetchRequest& request);
  /// Leaves out of `answer` what the client knows already, and remembers what it is sent.
  /// Partitions that returned records move to the end, so that the response limit does not always
  /// starve the same ones.
  void finish(const Turn& turn, protocol::FetchResponse& answer);

  /// Orders the events of one session.
  using Stamp = uint64_t;
  /// As name_all(), for the ready partitions. All are ready when the revision of the `rules`
  /// changes.
  Stamp name_ready(const Turn& turn, protocol::FetchRequest& request, int64_t rules);
  enum class Verdict : uint8_t {
    kAnswer,  ///< The response has records or errors.
    kIdle,    ///< The client has read each partition to its end.
    kUnclear  ///< It has not, and yet the response has nothing.
  };
  /// Judges the response to what name_ready() has named at `named`. The partitions without news
  /// cease to be ready, unless they have changed since then.
  Verdict settle(const Turn& turn, Stamp named, const protocol::FetchResponse& answer);
  /// Waits until the session has ended or begun another turn, or a partition has changed after
  /// `named`. Errors: kTimedOut, kCancelled.
  Result<> await_change(Task& task, const Turn& turn, Stamp named, Instant deadline);
  /// In a session, the name points into Session::names. Either the name or the id is set.
  using Key = std::tuple<std::string_view, TopicId, int32_t>;
  void on_change(int32_t session, const Key& key);
  /// The sessions whose watches have become useless since the last call.
  std::vector<int32_t> take_unwatched() { return std::exchange(unwatched_, {}); }

  struct Member {
    Key key;
    protocol::FetchRequest::Partition asked;
    Offset sent_high{-1};
    Offset sent_start{-1};
    Stamp rank = 0;     ///< Rises along the order of service.
    Stamp changed = 0;  ///< When it was last made ready.
  };
  /// Visits the partitions that are not ready.
  void for_each_idle(const std::function<void(const Member&, ReadLimit)>& visit) const;

  size_t size() const { return sessions_.size(); }
  size_t partition_count() const { return partition_count_; }
  /// How many partitions name_all() and name_ready() have named.
  uint64_t named() const { return named_; }

 private:
  struct Session {
    int32_t epoch = 0;  ///< Epoch of the next request.
    bool by_id = false;
    std::string principal;
    Instant used;
    std::map<std::string, size_t, std::less<>> names;  ///< With the number of members of each.
    std::list<Member> members;                         ///< In the order of service.
    std::map<Key, std::list<Member>::iterator> places;
    std::map<Stamp, Member*> ready;  ///< By rank.
    Stamp clock = 0;
    int64_t rules = 0;
    ReadLimit limit = ReadLimit::kHeld;
    bool is_watched = false;
    size_t forgotten = 0;  ///< So many watches may be left of former members.
    /// Shared, because a fetch may outlive its session.
    std::shared_ptr<WaitQueue> changes = std::make_shared<WaitQueue>();
  };

  static Key key_of(const auto& topic, int32_t partition, bool by_id);
  /// Null if the session has ended, or has gone on to a later request.
  Session* find_current(const Turn& turn);
  static void make_ready(Session& session, Member& member);
  void unwatch(int32_t id, Session& session);
  void end(int32_t id);
  int32_t open(const protocol::FetchRequest& request, bool by_id, Instant now);
  /// Ends idle sessions until so many more sessions and partitions fit. A new session also ends
  /// all abandoned ones.
  bool make_space(Instant now, size_t sessions, size_t partitions);
  void forget(Session& session, const Key& key);
  void ask_for(Session& session, const protocol::FetchRequest& request);

  Random& random_;
  Limits limits_;
  ShardId shard_;
  uint32_t shards_;
  std::map<int32_t, Session> sessions_;
  size_t partition_count_ = 0;
  uint64_t named_ = 0;
  std::vector<int32_t> unwatched_;
};

ReadLimit limit_of(const protocol::FetchRequest& request);

/// Whether a fetch from `from` has nothing to read, given a partition's watermarks.
inline bool is_at_end(Offset from, Offset high_watermark, Offset last_stable, bool committed_only) {
  return from >= (committed_only ? last_stable : high_watermark);
}

/// The number of partitions that a fetch names, over all topics.
size_t partitions_in(const protocol::FetchRequest& request);
/// As in Kafka, a partition with such an error ends a fetch only if it goes during the wait, or if
/// the fetch has no other. Java's consumer repeats its fetch without a pause.
bool is_unknown_to_fetch(protocol::ErrorCode code);

}  // namespace taffrail
