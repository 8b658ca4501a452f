// DescribeUserScramCredentials: the mechanisms of the stored users. Users of files are not listed.
#include "protocol/messages/describe_user_scram_credentials.h"

#include <map>
#include <string>

#include "api/common.h"
#include "api/routing/pace.h"
#include "security/identity.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

using DescribedUser = protocol::DescribeUserScramCredentialsResponse::Result;

DescribedUser describe_user(const security::Users& users, const std::string& name, int mentions) {
  if (mentions > 1)
    return {
        name, ErrorCode::kDuplicateResource,
        "Cannot describe SCRAM credentials for the same user twice in a single request: " + name};
  const auto user = users.find(name);
  if (user == users.end())
    return {name, ErrorCode::kResourceNotFound,
            "Attempt to describe a user credential that does not exist: " + name};
  DescribedUser out{name};
  for (const auto& [hash, keys] : user->second)
    out.credential_infos.push_back({static_cast<int8_t>(hash), keys.iterations, {}});
  return out;
}

protocol::DescribeUserScramCredentialsResponse describe_users(
    BrokerContext& broker, const protocol::DescribeUserScramCredentialsRequest& message,
    Pace& pace) {
  protocol::DescribeUserScramCredentialsResponse response;
  const auto users = [&]() -> const security::Users& {
    return broker.controller().image().accounts().users;
  };
  if (!message.users || message.users->empty()) {
    for (std::string after;; pace.step()) {
      const auto next = users().upper_bound(after);
      if (next == users().end()) return response;
      after = next->first;
      response.results.push_back(describe_user(users(), after, 1));
    }
  }
  std::map<std::string, int> mentions;
  for (const auto& user : *message.users) {
    ++mentions[user.name];
    pace.step();
  }
  response.results.reserve(mentions.size());
  for (; !mentions.empty(); mentions.erase(mentions.begin())) {
    pace.step();
    response.results.push_back(
        describe_user(users(), mentions.begin()->first, mentions.begin()->second));
    if (!message.include_logouts) continue;
    const auto logout = broker.controller().image().accounts().logout_of(
        std::string(security::kUserPrefix) + mentions.begin()->first);
    if (logout) response.results.back().logout_ms = logout->ms;
  }
  return response;
}

}  // namespace

Outcome<protocol::DescribeUserScramCredentialsResponse> describe_user_scram_credentials(
    const Request& request, protocol::DescribeUserScramCredentialsRequest message) {
  BrokerContext& broker = request.broker;
  const size_t named = message.users ? message.users->size() : 0;
  const size_t steps = named > 0 ? named : broker.controller().image().accounts().users.size();
  return built_in_turns<protocol::DescribeUserScramCredentialsResponse>(
      broker, steps, [&broker, message = std::move(message)](Pace& pace) {
        return describe_users(broker, message, pace);
      });
}

}  // namespace taffrail::handlers
