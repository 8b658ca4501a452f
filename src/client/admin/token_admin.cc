#include "client/admin/token_admin.h"

#include "client/admin/admin_calls.h"
#include "protocol/messages/create_delegation_token.h"
#include "protocol/messages/describe_delegation_token.h"
#include "protocol/messages/expire_delegation_token.h"
#include "protocol/messages/renew_delegation_token.h"

namespace taffrail::client {

using protocol::ErrorCode;

namespace {

/// The responses about tokens have no message.
std::string_view why_token_failed(ErrorCode code) {
  switch (code) {
    case ErrorCode::kDelegationTokenAuthDisabled:
      return "Delegation tokens are disabled, because the broker has no key for them.";
    case ErrorCode::kDelegationTokenNotFound:
      return "The token is not found.";
    case ErrorCode::kDelegationTokenOwnerMismatch:
      return "Only the owner and the renewers of a token may change it.";
    case ErrorCode::kDelegationTokenRequestNotAllowed:
      return "The request is not allowed without a login, or after a login with a token.";
    case ErrorCode::kDelegationTokenAuthorizationFailed:
      return "A token for another owner needs CreateTokens on that user.";
    case ErrorCode::kDelegationTokenExpired:
      return "The token has expired.";
    case ErrorCode::kUnsupportedVersion:
      return "Delegation tokens need a cluster in which all brokers have been upgraded.";
    default:
      return protocol::error_name(code);
  }
}

template <class Request>
Result<typename Request::Response> ask_about_tokens(Task& task, Cluster& cluster,
                                                    const Request& request, Instant deadline) {
  return calls::until_level_allows(
      task, cluster, deadline, [&]() -> Result<typename Request::Response> {
        auto answer = TRY(cluster.call_any(task, request, deadline));
        TRY(check_code(answer.error_code, "tokens", why_token_failed(answer.error_code)));
        return answer;
      });
}

template <class Principal>
std::vector<Principal> principals_on_wire(const std::vector<std::string>& principals) {
  std::vector<Principal> all;
  for (const std::string& each : principals)
    all.push_back({each.substr(0, each.find(':')), each.substr(each.find(':') + 1)});
  return all;
}

std::string principal_from_wire(const auto& holder) {
  return holder.principal_type + ":" + holder.principal_name;
}

/// Before version 3 the requester is the owner, and is not sent.
std::string requester_from_wire(const auto& token) {
  if (token.token_requester_principal_type.empty()) return principal_from_wire(token);
  return token.token_requester_principal_type + ":" + token.token_requester_principal_name;
}

}  // namespace

Result<IssuedToken> TokenAdmin::create(Task& task, const std::optional<std::string>& owner,
                                       const std::vector<std::string>& renewers,
                                       int64_t lifetime_ms, Instant deadline) {
  using Request = protocol::CreateDelegationTokenRequest;
  Request request{.renewers = principals_on_wire<Request::Renewer>(renewers),
                  .max_lifetime_ms = lifetime_ms};
  if (owner) {
    const Request::Renewer parts = principals_on_wire<Request::Renewer>({*owner}).front();
    request.owner_principal_type = parts.principal_type;
    request.owner_principal_name = parts.principal_name;
  }
  const auto made = TRY(ask_about_tokens(task, cluster_, request, deadline));
  return IssuedToken{{made.token_id, principal_from_wire(made), requester_from_wire(made), renewers,
                      WallTime{made.issue_timestamp_ms}, WallTime{made.expiry_timestamp_ms},
                      WallTime{made.max_timestamp_ms}},
                     std::string(as_text(made.hmac))};
}

Result<WallTime> TokenAdmin::renew(Task& task, const std::string& hmac, int64_t period_ms,
                                   Instant deadline) {
  const protocol::RenewDelegationTokenRequest request{Slice(as_bytes(hmac)), period_ms};
  return WallTime{TRY(ask_about_tokens(task, cluster_, request, deadline)).expiry_timestamp_ms};
}

Result<WallTime> TokenAdmin::expire(Task& task, const std::string& hmac, int64_t period_ms,
                                    Instant deadline) {
  const protocol::ExpireDelegationTokenRequest request{Slice(as_bytes(hmac)), period_ms};
  return WallTime{TRY(ask_about_tokens(task, cluster_, request, deadline)).expiry_timestamp_ms};
}

Result<std::vector<IssuedToken>> TokenAdmin::describe(Task& task,
                                                      const std::vector<std::string>& principals,
                                                      Instant deadline) {
  using Request = protocol::DescribeDelegationTokenRequest;
  Request request{.owners = std::nullopt};
  if (!principals.empty()) request.owners = principals_on_wire<Request::Owner>(principals);
  const auto answer = TRY(ask_about_tokens(task, cluster_, request, deadline));
  std::vector<IssuedToken> all;
  for (const auto& each : answer.tokens) {
    std::vector<std::string> renewers;
    for (const auto& renewer : each.renewers) renewers.push_back(principal_from_wire(renewer));
    all.push_back({{each.token_id, principal_from_wire(each), requester_from_wire(each), renewers,
                    WallTime{each.issue_timestamp}, WallTime{each.expiry_timestamp},
                    WallTime{each.max_timestamp}},
                   std::string(as_text(each.hmac))});
  }
  std::ranges::sort(all, {}, [](const IssuedToken& each) { return each.token.id; });
  return all;
}

}  // namespace taffrail::client
