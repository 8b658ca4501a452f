// The watches that fetch sessions of any shard keep on the partitions of this one
// (fetch_sessions.h).
#pragma once

#include <map>
#include <memory>
#include <string_view>

#include "base/ids.h"

namespace taffrail {

class BrokerContext;
class Partition;

/// The watches of one session.
class SessionWatch {
 public:
  SessionWatch(BrokerContext& broker, ShardId home, int32_t session)
      : broker_(broker), home_(home), session_(session) {}
  /// Tells the session once of the replica's next change. `name` is empty in a session by id.
  void arm(Partition& replica, std::string_view name, bool committed_only);

 private:
  class One;

  BrokerContext& broker_;
  ShardId home_;
  int32_t session_;
  std::map<PartitionKey, std::shared_ptr<One>> partitions_;
  size_t kept_ = 16;  ///< The most watches that were armed when others were removed.
};

class SessionWatches {
 public:
  /// The result expires with drop().
  std::weak_ptr<SessionWatch> of(BrokerContext& broker, int32_t session);
  void drop(int32_t session) { sessions_.erase(session); }
  size_t size() const { return sessions_.size(); }

 private:
  std::map<int32_t, std::shared_ptr<SessionWatch>> sessions_;
};

/// Makes all shards drop the watches that this shard's sessions no longer need.
void drop_useless_watches(BrokerContext& broker);

}  // namespace taffrail
