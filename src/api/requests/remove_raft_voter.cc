#include "protocol/messages/remove_raft_voter.h"

#include "api/quorum.h"

namespace taffrail::handlers {

Outcome<protocol::RemoveRaftVoterResponse> remove_raft_voter(
    const Request& request, protocol::RemoveRaftVoterRequest message) {
  using Response = protocol::RemoveRaftVoterResponse;
  if (auto wrong = wrong_cluster<Response>(request.broker, message.cluster_id))
    return *std::move(wrong);
  if (message.voter_id.value < 0)
    return invalid_request<Response>("Remove voter request has an invalid voter id.");
  const ChangeVoterCommand command{{message.voter_id, message.voter_directory_id}, false};
  return Outcome<Response>::later([&broker = request.broker, command](Task& task) {
    return change_voter<Response>(task, broker, command, /*wait=*/true,
                                  broker.runtime().now() + kQuorumTimeout);
  });
}

}  // namespace taffrail::handlers
