#include "protocol/messages/describe_delegation_token.h"

#include <algorithm>
#include <set>

#include "api/access/access.h"
#include "api/access/delegation_tokens.h"
#include "api/routing/pace.h"
#include "security/credentials.h"
#include "security/directory.h"

namespace taffrail::handlers {
namespace {

constexpr size_t kStepsOfAToken = 10;

bool involves_any(const security::DelegationToken& token, const std::set<std::string>& principals) {
  const auto is_named = [&](const std::string& principal) {
    return principals.contains(principal);
  };
  return is_named(token.owner) || is_named(token.requester) ||
         std::ranges::any_of(token.renewers, is_named);
}

// The response has the token's password, so "warn" shows no more than the rules allow.
bool may_see_token(const Request& request, const security::DelegationToken& token) {
  using enum security::Operation;
  using security::ResourceType;
  const Access access(request.broker, request.connection, "DescribeDelegationToken");
  return involves_any(token, {request.connection.identity->principal}) ||
         access.has({kDescribe, ResourceType::kDelegationToken, token.id}) ||
         access.has({kDescribeTokens, ResourceType::kUser, token.owner});
}

protocol::DescribeDelegationTokenResponse::Token described_token(
    const security::DelegationToken& token, std::string_view key, int16_t version) {
  protocol::DescribeDelegationTokenResponse::Token out;
  split_principal(token.owner, out.principal_type, out.principal_name);
  if (version >= 3)
    split_principal(token.requester, out.token_requester_principal_type,
                    out.token_requester_principal_name);
  out.issue_timestamp = token.issued.ms;
  out.expiry_timestamp = token.expires.ms;
  out.max_timestamp = token.expires_at_latest.ms;
  out.token_id = token.id;
  out.hmac = Slice(security::token_hmac(key, token.id));
  for (const std::string& principal : token.renewers) {
    auto& renewer = out.renewers.emplace_back();
    split_principal(principal, renewer.principal_type, renewer.principal_name);
  }
  return out;
}

}  // namespace

Outcome<protocol::DescribeDelegationTokenResponse> describe_delegation_token(
    const Request& request, protocol::DescribeDelegationTokenRequest message) {
  using Response = protocol::DescribeDelegationTokenResponse;
  if (const auto code = why_no_tokens(request); code != protocol::ErrorCode::kNone)
    return token_error<Response>(code);
  std::optional<std::set<std::string>> wanted;
  if (message.owners) {
    wanted.emplace();
    for (const auto& owner : *message.owners)
      wanted->insert(owner.principal_type + ":" + owner.principal_name);
  }
  const size_t steps =
      request.broker.controller().image().accounts().tokens.size() * kStepsOfAToken;
  return built_in_turns<Response>(
      request.broker, steps,
      [request, wanted, credentials = request.broker.credentials()](Pace& pace) {
        Response response;
        for (std::string after;; pace.step(kStepsOfAToken)) {
          const auto& tokens = request.broker.controller().image().accounts().tokens;
          const auto next = tokens.upper_bound(after);
          if (next == tokens.end()) return response;
          after = next->first;
          if ((!wanted || involves_any(next->second, *wanted)) &&
              may_see_token(request, next->second))
            response.tokens.push_back(
                described_token(next->second, credentials->token_key, request.version));
        }
      });
}

}  // namespace taffrail::handlers
