// Fetch sessions (KIP-227): the broker remembers a consumer's partitions, so requests and responses
// carry only changes.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "base/ids.h"
#include "base/random.h"
#include "base/units.h"
#include "protocol/messages/fetch.h"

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
  FetchSessions(Random& random, Limits limits) : random_(random), limits_(limits) {}

  /// One request on its way through.
  struct Turn {
    protocol::ErrorCode refused = protocol::ErrorCode::kNone;  ///< If set, the whole response.
    int32_t session = 0;                                       ///< 0: none.
    bool incremental = false;
  };
  /// Completes `request`: afterwards it names everything that the session asks for, in the order in
  /// which it shall be served. Refuses: FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH,
  /// FETCH_SESSION_TOPIC_ID_ERROR for topics by name in a session by id or the other way round. A
  /// session that outgrows the limits, or is given a name that no topic can have, ends as not
  /// found. A session is unknown to every principal but the one that opened it.
  Turn begin(protocol::FetchRequest& request, int16_t version, Instant now,
             std::string_view principal = {});
  /// Leaves out of `answer` what the client knows already, and remembers what it is sent.
  /// Partitions that returned records move to the end, so that the response limit does not always
  /// starve the same ones.
  void finish(const Turn& turn, protocol::FetchResponse& answer);

  size_t size() const { return sessions_.size(); }
  size_t partition_count() const { return partition_count_; }

 private:
  /// In a session, the name points into Session::names.
  using Key = std::tuple<std::string_view, TopicId, int32_t>;
  struct Member {
    Key key;
    protocol::FetchRequest::Partition asked;
    Offset sent_high{-1};
    Offset sent_start{-1};
  };
  struct Session {
    int32_t epoch = 0;  ///< Epoch of the next request.
    bool by_id = false;
    std::string principal;
    Instant used;
    std::map<std::string, size_t, std::less<>> names;  ///< With the number of members of each.
    std::list<Member> members;                         ///< In the order of service.
    std::map<Key, std::list<Member>::iterator> places;
  };

  static Key key_of(const auto& topic, int32_t partition, bool by_id);
  void end(int32_t id);
  int32_t open(const protocol::FetchRequest& request, bool by_id, Instant now);
  bool make_space(Instant now);
  void forget(Session& session, const Key& key);
  void ask_for(Session& session, const protocol::FetchRequest& request);

  Random& random_;
  Limits limits_;
  std::map<int32_t, Session> sessions_;
  size_t partition_count_ = 0;
};

/// The number of partitions that a fetch names, over all topics.
size_t partitions_in(const protocol::FetchRequest& request);

}  // namespace taffrail
