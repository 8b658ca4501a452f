#include "api/access/delegation_tokens.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/access/access.h"
#include "api/common.h"
#include "api/quorum.h"
#include "api/routing/pace.h"
#include "crypto/digest.h"
#include "security/credentials.h"
#include "security/directory.h"

namespace taffrail::handlers {
namespace {

// HMACs are not stored, so each is computed again.
std::optional<security::DelegationToken> token_with_hmac(Task& task, BrokerContext& broker,
                                                         std::string_view hmac) {
  Pace pace(task);
  for (std::string after; !task.cancelled(); pace.step(10)) {
    const auto& tokens = broker.controller().image().accounts().tokens;
    const std::string& key = broker.credentials()->token_key;
    const auto next = tokens.upper_bound(after);
    if (next == tokens.end() || key.empty()) break;
    if (crypto::same_secret(security::token_hmac(key, next->first), hmac)) return next->second;
    after = next->first;
  }
  return std::nullopt;
}

}  // namespace

bool may_use_tokens(const Request& request) {
  const security::Identity* who = request.connection.identity.get();
  return who != nullptr && !who->is_anonymous() && who->token_id.empty();
}

protocol::ErrorCode why_no_tokens(const Request& request) {
  using enum protocol::ErrorCode;
  if (!may_use_tokens(request)) return kDelegationTokenRequestNotAllowed;
  return request.broker.credentials()->token_key.empty() ? kDelegationTokenAuthDisabled : kNone;
}

void split_principal(std::string_view principal, std::string& type, std::string& name) {
  const size_t colon = principal.find(':');
  type = principal.substr(0, colon);
  name = principal.substr(colon + 1);
}

WallTime time_after(WallTime time, int64_t period_ms) {
  return {time.ms + std::min(period_ms, INT64_MAX - std::max<int64_t>(time.ms, 0))};
}

TokenChange change_token(Task& task, const Request& request, TokenRequest kind,
                         std::string_view hmac, int64_t period_ms) {
  BrokerContext& broker = request.broker;
  std::optional<security::DelegationToken> token = token_with_hmac(task, broker, hmac);
  if (!token) {
    // The client would take a token that is newer than this broker's image for revoked.
    if (!await_current_image(task, broker, broker.runtime().now() + kQuorumTimeout))
      return {protocol::ErrorCode::kRequestTimedOut};
    token = token_with_hmac(task, broker, hmac);
  }
  if (!token) return {protocol::ErrorCode::kDelegationTokenNotFound};
  ChangeTokenCommand command{
      token->id, request.connection.identity->principal, broker.runtime().wall_now(), {}};
  if (period_ms >= 0)
    command.expires = std::min(time_after(command.now, period_ms), token->expires_at_latest);
  const bool expires = kind == TokenRequest::kExpire;
  const Access access(broker, request.connection,
                      expires ? "ExpireDelegationToken" : "RenewDelegationToken");
  // An administrator acts for the owner.
  if (expires && access.is_on() && access.has(security::on_cluster(security::Operation::kAlter)))
    command.principal = token->owner;
  const auto reply = broker.controller().submit(task, command, broker.runtime().now() + 30_s);
  const protocol::ErrorCode error = items_of(reply, 1).front().error;
  if (error != protocol::ErrorCode::kNone) return {error};
  access.audit_change(command.expires ? fmt::format("set the expiry of delegation token {} to {}",
                                                    token->id, command.expires->ms)
                                      : "removed delegation token " + token->id);
  return {error, command.expires.value_or(command.now)};
}

}  // namespace taffrail::handlers
