// The notes about Raft's messages (runtime/note.h). Raft itself is pure, so the driver makes them
// from what goes into a step and what comes out of it.
//
// The note of a message that leaves has the value "to", and that of a message that arrives "from".
#pragma once

#include "consensus/driver/group.h"

namespace taffrail {

/// Call as the message leaves.
void note_raft_sent(DriverState& driver, const PartitionKey& group, const ReplicaId& to,
                    const Message& message);
/// Call before Raft::step(), for replies.
void note_raft_reply(const RaftGroupState& g, const ReplicaId& from, const Message& message);
/// Call after Raft::step(), for requests. Notes votes and rejections, which `effects` contains.
void note_raft_decision(const RaftGroupState& g, const ReplicaId& from, const Message& message,
                        const Effects& effects);

/// "n2".
std::string node_text(const ReplicaId& replica);
/// Gives the notes of a message's sender and receiver the same number, by which the viewer pairs
/// them.
void number_message(Note& note, const Message& message);

}  // namespace taffrail
