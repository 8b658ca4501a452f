// AlterUserScramCredentials: no passwords are kept, and nobody may believe that one protects
// something. The code is that of a Kafka cluster whose metadata.version knows no SCRAM.
#include "protocol/alter_user_scram_credentials.h"

#include <set>

#include "api/common.h"
#include "api/pace.h"

namespace taffrail::handlers {

Outcome<protocol::AlterUserScramCredentialsResponse> alter_user_scram_credentials(
    const Request& request, protocol::AlterUserScramCredentialsRequest message) {
  using Response = protocol::AlterUserScramCredentialsResponse;
  const size_t steps = message.deletions.size() + message.upsertions.size();
  return built_in_turns<Response>(
      request.broker, steps, [message = std::move(message)](Pace& pace) {
        std::set<std::string> users;
        const auto add = [&](const auto& changes) {
          for (const auto& change : changes) {
            users.insert(change.name);
            pace.step();
          }
        };
        add(message.deletions);
        add(message.upsertions);
        Response response;
        response.results.reserve(users.size());
        for (; !users.empty(); pace.step())
          response.results.push_back({std::move(users.extract(users.begin()).value()),
                                      protocol::ErrorCode::kUnsupportedVersion,
                                      "This cluster does not store user credentials.",
                                      {}});
        return response;
      });
}

}  // namespace taffrail::handlers
