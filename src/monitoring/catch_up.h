// Whether a broker that has started has caught up, so that the next broker may be restarted.
//
// A replica has caught up once it has been seen in this state: it is open, undamaged and not in
// doubt, it holds everything that its leader reported as committed, its leader counts it as in
// sync, and this broker hears the other in-sync replicas. The last condition ensures that it can
// take part in an election when the leader stops. A replica without a leader has not caught up,
// because this broker cannot distinguish a lost majority from its own broken link.
//
// Each replica has to reach that state only once, so neither load nor new topics can keep a broker
// from catching up. A replica that a move is adding here is not waited for.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "runtime/scheduler.h"

namespace taffrail {
class BrokerContext;
}

namespace taffrail::http {

class CatchUp {
 public:
  /// Asks every shard, and describes the replicas that have yet to catch up. The text names no
  /// topic, because it is served without a login. It is empty if all have caught up, and then stays
  /// empty. `broker` is shard 0 of a registered broker. Errors: kTimedOut, kCancelled.
  Result<std::string> check(Task& task, BrokerContext& broker);

 private:
  /// The replicas that every check so far has found waiting; nothing before the first check.
  std::optional<std::set<PartitionKey>> waiting_;
};

}  // namespace taffrail::http
