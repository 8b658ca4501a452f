// What the four requests of delegation tokens share (KIP-48).
#pragma once

#include <string>
#include <string_view>

#include "api/handler.h"
#include "protocol/errors.h"

namespace taffrail::handlers {

/// Only a client that has proven its identity may use these requests, and not if it did so with a
/// delegation token.
bool may_use_tokens(const Request& request);
/// kDelegationTokenRequestNotAllowed, kDelegationTokenAuthDisabled, or kNone.
protocol::ErrorCode why_no_tokens(const Request& request);

template <class Response>
Response token_error(protocol::ErrorCode code) {
  Response response;
  response.error_code = code;
  return response;
}

/// Splits "User:billing" into the two fields of a message.
void split_principal(std::string_view principal, std::string& type, std::string& name);
/// `period_ms` is not negative. The sum saturates.
WallTime time_after(WallTime time, int64_t period_ms);

struct TokenChange {
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  WallTime expires = {};
};
enum class TokenRequest : uint8_t { kRenew, kExpire };
/// Lets the token with this HMAC expire after `period_ms`, but not after its maximum lifetime. A
/// negative period removes it. Whoever may change users may also expire another user's token.
TokenChange change_token(Task& task, const Request& request, TokenRequest kind,
                         std::string_view hmac, int64_t period_ms);

}  // namespace taffrail::handlers
