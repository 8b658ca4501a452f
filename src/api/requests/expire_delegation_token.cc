#include "protocol/messages/expire_delegation_token.h"

#include "api/access/delegation_tokens.h"

namespace taffrail::handlers {

Outcome<protocol::ExpireDelegationTokenResponse> expire_delegation_token(
    const Request& request, protocol::ExpireDelegationTokenRequest message) {
  using Response = protocol::ExpireDelegationTokenResponse;
  if (const auto code = why_no_tokens(request); code != protocol::ErrorCode::kNone)
    return Response{.error_code = code, .expiry_timestamp_ms = -1};
  return Outcome<Response>::later([request, message = std::move(message)](Task& task) {
    const TokenChange change = change_token(task, request, TokenRequest::kExpire,
                                            as_text(message.hmac), message.expiry_time_period_ms);
    return Response{change.error, change.expires.ms};
  });
}

}  // namespace taffrail::handlers
