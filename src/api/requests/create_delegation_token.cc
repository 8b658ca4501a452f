#include "protocol/messages/create_delegation_token.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "api/access/access.h"
#include "api/access/delegation_tokens.h"
#include "api/access/strictness.h"
#include "api/common.h"
#include "base/base64.h"
#include "base/printable.h"
#include "controller/configs/features.h"
#include "runtime/entropy.h"
#include "security/credentials.h"
#include "security/directory.h"
#include "security/login.h"

namespace taffrail::handlers {
namespace {

// As in Kafka, an id never begins with '-', which tools would take for an option.
std::string new_token_id(Entropy& entropy) {
  for (;;)
    if (std::string id = to_base64(entropy.bytes(16), Base64::kUrl); id[0] != '-') return id;
}

protocol::ErrorCode check_new_token(const Request& request,
                                    const protocol::CreateDelegationTokenRequest& message,
                                    const security::DelegationToken& token) {
  using enum protocol::ErrorCode;
  if (!may_use_tokens(request)) return kDelegationTokenRequestNotAllowed;
  // A token for another owner is that owner's login, so "warn" refuses it too.
  const security::Right right{security::Operation::kCreateTokens, security::ResourceType::kUser,
                              token.owner};
  if (token.owner != token.requester &&
      !Access(request.broker, request.connection, "CreateDelegationToken").permits_strictly(right))
    return kDelegationTokenAuthorizationFailed;
  const auto is_user = [](const auto& renewer) { return renewer.principal_type == "User"; };
  // Every login is a user's, and quotas and sessions rely on that.
  if (!std::ranges::all_of(message.renewers, is_user) ||
      !token.owner.starts_with(security::kUserPrefix))
    return kInvalidPrincipalType;
  return why_no_tokens(request);
}

// A token ends with the issuer's token or the certificate with which it was requested.
void end_with_login(const Request& request, security::DelegationToken& token) {
  const std::optional<WallTime> end = request.connection.identity->expires;
  if (!end || token.expires_at_latest <= *end ||
      !refuses_if_strict(request.broker, {token.requester, request.connection.peer.host},
                         "CreateDelegationToken", "a login that lasts as long as the token"))
    return;
  token.expires_at_latest = *end;
  token.expires = std::min(token.expires, *end);
}

CreateTokenCommand command_for_token(const Request& request, security::DelegationToken token) {
  BrokerContext& broker = request.broker;
  if (feature_level(broker.controller().image(), kFormatVersion) < kOperationsFormatLevel)
    return {std::move(token)};
  for (const std::string& principal : std::set{token.owner, token.requester})
    if (const std::string name = principal.substr(principal.find(':') + 1);
        security::is_user_of_files(*broker.credentials(), name))
      token.file_users.push_back(name);
  const security::Login& login = *request.connection.login;
  CreateTokenCommand::Session session{std::nullopt, login.logout()};
  if (login.origin().kind == security::Origin::kStored)
    session.incarnation = login.origin().incarnation;
  return {std::move(token), session};
}

}  // namespace

Outcome<protocol::CreateDelegationTokenResponse> create_delegation_token(
    const Request& request, protocol::CreateDelegationTokenRequest message) {
  using Response = protocol::CreateDelegationTokenResponse;
  BrokerContext& broker = request.broker;
  security::DelegationToken token;
  token.owner = token.requester = request.connection.identity->principal;
  if (!message.owner_principal_name.value_or("").empty())
    token.owner = message.owner_principal_type.value_or("") + ":" + *message.owner_principal_name;
  Response response;
  split_principal(token.owner, response.principal_type, response.principal_name);
  if (request.version >= 3)
    split_principal(token.requester, response.token_requester_principal_type,
                    response.token_requester_principal_name);
  response.error_code = check_new_token(request, message, token);
  response.issue_timestamp_ms = response.expiry_timestamp_ms = response.max_timestamp_ms = -1;
  if (response.error_code != protocol::ErrorCode::kNone) return response;

  const security::SecurityConfig& config = broker.config().security;
  int64_t lifetime_ms = config.token_lifetime_max.ms();
  if (message.max_lifetime_ms > 0) lifetime_ms = std::min(lifetime_ms, message.max_lifetime_ms);
  token.id = new_token_id(broker.runtime().entropy());
  for (const auto& renewer : message.renewers)
    token.renewers.push_back("User:" + renewer.principal_name);
  token.issued = broker.runtime().wall_now();
  token.expires_at_latest = time_after(token.issued, lifetime_ms);
  token.expires = time_after(token.issued, std::min(lifetime_ms, config.token_renew_within.ms()));
  end_with_login(request, token);
  const CreateTokenCommand command = command_for_token(request, token);
  const Slice hmac(security::token_hmac(broker.credentials()->token_key, token.id));
  return Outcome<Response>::later(
      [request, &broker, token, command, hmac, response](Task& task) mutable {
        const auto reply = broker.controller().submit(task, command, broker.runtime().now() + 30_s);
        response.error_code = items_of(reply, 1).front().error;
        if (response.error_code != protocol::ErrorCode::kNone) return response;
        Access(broker, request.connection, "CreateDelegationToken")
            .audit_change(fmt::format("created delegation token {} for {}", token.id,
                                      printable(token.owner)));
        response.issue_timestamp_ms = token.issued.ms;
        response.expiry_timestamp_ms = token.expires.ms;
        response.max_timestamp_ms = token.expires_at_latest.ms;
        response.token_id = token.id;
        response.hmac = hmac;
        return response;
      });
}

}  // namespace taffrail::handlers
