// The oracles of a share group that need only its history: I-Q1 to I-Q6.
//
// A reset may undo anything, so the history is cut into the periods between resets. A rule is
// broken only by calls that lie wholly within one period, and every call that may have acted in the
// period can excuse it. A reset without a response may act at any later time, so nothing that
// follows it is compared. The rules for a single delivery hold at all times.
//
// A rule that depends on a config is broken only if it is broken under each value that may have
// acted at the time.
#pragma once

#include <string_view>
#include <vector>

#include "base/violation.h"
#include "sim/kafka/queues/queue_history.h"

namespace taffrail::sim {

/// At most one violation of each invariant.
std::vector<Violation> check_queue_history(const QueueHistory& history);

/// The verb for a worker that sends this acknowledgement: "accepts".
std::string_view verb_of(protocol::AcknowledgeType type);

}  // namespace taffrail::sim
