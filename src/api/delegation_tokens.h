// Delegation tokens require authentication, which no listener supports.
#pragma once

#include "protocol/errors.h"

namespace taffrail::handlers {

template <class Response>
Response no_tokens() {
  Response response;
  response.error_code = protocol::ErrorCode::kDelegationTokenRequestNotAllowed;
  return response;
}

}  // namespace taffrail::handlers
