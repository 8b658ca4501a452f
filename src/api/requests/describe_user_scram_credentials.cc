// DescribeUserScramCredentials: there are none.
#include "protocol/describe_user_scram_credentials.h"

#include <fmt/core.h>

#include <map>
#include <string>

#include "api/common.h"
#include "api/pace.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

protocol::DescribeUserScramCredentialsResponse describe_users(
    const protocol::DescribeUserScramCredentialsRequest& message, Pace& pace) {
  protocol::DescribeUserScramCredentialsResponse response;
  if (!message.users) return response;
  std::map<std::string, int> mentions;
  for (const auto& user : *message.users) {
    ++mentions[user.name];
    pace.step();
  }
  response.results.reserve(mentions.size());
  for (; !mentions.empty(); mentions.erase(mentions.begin())) {
    pace.step();
    const auto& [name, times] = *mentions.begin();
    auto& out = response.results.emplace_back();
    out.user = name;
    out.error_code = times == 1 ? ErrorCode::kResourceNotFound : ErrorCode::kDuplicateResource;
    out.error_message =
        times == 1
            ? fmt::format("Attempt to describe a user credential that does not exist: {}", name)
            : fmt::format(
                  "Cannot describe SCRAM credentials for the same user twice in a single request: "
                  "{}",
                  name);
  }
  return response;
}

}  // namespace

Outcome<protocol::DescribeUserScramCredentialsResponse> describe_user_scram_credentials(
    const Request& request, protocol::DescribeUserScramCredentialsRequest message) {
  const size_t steps = message.users ? message.users->size() : 0;
  return built_in_turns<protocol::DescribeUserScramCredentialsResponse>(
      request.broker, steps,
      [message = std::move(message)](Pace& pace) { return describe_users(message, pace); });
}

}  // namespace taffrail::handlers
