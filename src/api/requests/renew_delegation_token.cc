#include "protocol/messages/renew_delegation_token.h"

#include <algorithm>

#include "api/access/delegation_tokens.h"

namespace taffrail::handlers {

Outcome<protocol::RenewDelegationTokenResponse> renew_delegation_token(
    const Request& request, protocol::RenewDelegationTokenRequest message) {
  using Response = protocol::RenewDelegationTokenResponse;
  if (const auto code = why_no_tokens(request); code != protocol::ErrorCode::kNone)
    return Response{.error_code = code, .expiry_timestamp_ms = -1};
  int64_t period_ms = request.broker.config().security.token_renew_within.ms();
  if (message.renew_period_ms > 0) period_ms = std::min(period_ms, message.renew_period_ms);
  return Outcome<Response>::later([request, hmac = message.hmac, period_ms](Task& task) {
    const TokenChange change =
        change_token(task, request, TokenRequest::kRenew, as_text(hmac), period_ms);
    return Response{change.error, change.expires.ms};
  });
}

}  // namespace taffrail::handlers
