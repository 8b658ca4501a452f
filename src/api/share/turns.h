// Takes a request to its share session. A client may fetch and acknowledge on different
// connections, so a session lives on the shard that its group and member hash to. Shard 0 counts
// the sessions, which makes the broker's limit exact however they hash.
#pragma once

#include "api/context.h"
#include "api/share/sessions.h"
#include "net/server.h"

namespace taffrail::handlers {

/// ShareSessions::begin() on the session's shard. It also refuses a new session beyond the broker's
/// limit. A session that it opens ends with `connection`. Errors: kCancelled.
Result<ShareSessions::Turn> take_share_turn(Task& task, BrokerContext& broker,
                                            ConnectionInfo& connection, ShareSessions::Step step);

/// Whether a session that `connection` has opened holds a lock. The locks of a dead peer run out.
bool holds_share_locks(Task& task, BrokerContext& broker, const ConnectionInfo& connection);

/// Ends the sessions that `connection` has opened, and releases their locks. It does not wait.
void end_share_sessions(BrokerContext& broker, const ConnectionInfo& connection);

}  // namespace taffrail::handlers
