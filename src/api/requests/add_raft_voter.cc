#include "protocol/messages/add_raft_voter.h"

#include "api/quorum.h"

namespace taffrail::handlers {

Outcome<protocol::AddRaftVoterResponse> add_raft_voter(const Request& request,
                                                       protocol::AddRaftVoterRequest message) {
  using Response = protocol::AddRaftVoterResponse;
  if (auto wrong = wrong_cluster<Response>(request.broker, message.cluster_id))
    return *std::move(wrong);
  if (message.voter_id.value < 0)
    return invalid_request<Response>("Add voter request has an invalid voter id.");
  if (message.voter_directory_id.is_zero())
    return invalid_request<Response>("Add voter request has an empty directory id.");
  if (message.listeners.empty())
    return invalid_request<Response>("Add voter request has no listeners.");
  return Outcome<Response>::later(
      [&broker = request.broker, message = std::move(message)](Task& task) {
        const ChangeVoterCommand command{{message.voter_id, message.voter_directory_id}, true};
        return change_voter<Response>(task, broker, command, message.ack_when_committed,
                                      deadline_in(broker.runtime(), message.timeout_ms));
      });
}

}  // namespace taffrail::handlers
