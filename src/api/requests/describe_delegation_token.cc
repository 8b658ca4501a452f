#include "protocol/describe_delegation_token.h"

#include "api/delegation_tokens.h"
#include "api/handler.h"

namespace taffrail::handlers {

Outcome<protocol::DescribeDelegationTokenResponse> describe_delegation_token(
    const Request&, protocol::DescribeDelegationTokenRequest) {
  return no_tokens<protocol::DescribeDelegationTokenResponse>();
}

}  // namespace taffrail::handlers
