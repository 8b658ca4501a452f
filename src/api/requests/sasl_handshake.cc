// SaslHandshake, on a listener without SASL or in a session without a time limit.
// api/access/login.cc answers the handshakes that begin a login.
#include "protocol/messages/sasl_handshake.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::SaslHandshakeResponse> sasl_handshake(const Request&,
                                                        protocol::SaslHandshakeRequest) {
  protocol::SaslHandshakeResponse response;
  response.error_code = protocol::ErrorCode::kIllegalSaslState;
  return response;
}

}  // namespace taffrail::handlers
