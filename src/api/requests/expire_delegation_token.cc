#include "protocol/expire_delegation_token.h"

#include "api/delegation_tokens.h"
#include "api/handler.h"

namespace taffrail::handlers {

Outcome<protocol::ExpireDelegationTokenResponse> expire_delegation_token(
    const Request&, protocol::ExpireDelegationTokenRequest) {
  return no_tokens<protocol::ExpireDelegationTokenResponse>();
}

}  // namespace taffrail::handlers
