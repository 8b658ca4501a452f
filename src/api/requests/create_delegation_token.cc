#include "protocol/create_delegation_token.h"

#include "api/delegation_tokens.h"
#include "api/handler.h"

namespace taffrail::handlers {

Outcome<protocol::CreateDelegationTokenResponse> create_delegation_token(
    const Request&, protocol::CreateDelegationTokenRequest) {
  return no_tokens<protocol::CreateDelegationTokenResponse>();
}

}  // namespace taffrail::handlers
