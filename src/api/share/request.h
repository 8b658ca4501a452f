// What the handlers of ShareFetch and ShareAcknowledge have in common, before the work begins.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/share/sessions.h"
#include "api/share/work.h"

namespace taffrail::handlers {

/// The error for a request that the cluster does not serve, that lacks a group or a member, or
/// that names too many partitions.
protocol::ErrorCode check_share_request(BrokerContext& broker,
                                        const std::optional<std::string>& group,
                                        const std::optional<std::string>& member,
                                        const std::vector<protocol::ShareTopic>& topics);

/// The key of the session that a request names.
ShareSessions::Key share_session_key(const Request& request, std::string group, std::string member);

/// The work of a request that got `turn`. Its items are the partitions of `topics` that have
/// acknowledgements, and the session's partitions if the request fetches or ends the session. If a
/// partition is named twice, its acknowledgements are joined. Other fibers may run meanwhile.
ShareWork share_work_of(Task& task, std::string group, int32_t epoch,
                        const ShareSessions::Turn& turn,
                        const std::vector<protocol::ShareTopic>& topics, bool fetches);

}  // namespace taffrail::handlers
