#include "protocol/renew_delegation_token.h"

#include "api/delegation_tokens.h"
#include "api/handler.h"

namespace taffrail::handlers {

Outcome<protocol::RenewDelegationTokenResponse> renew_delegation_token(
    const Request&, protocol::RenewDelegationTokenRequest) {
  return no_tokens<protocol::RenewDelegationTokenResponse>();
}

}  // namespace taffrail::handlers
