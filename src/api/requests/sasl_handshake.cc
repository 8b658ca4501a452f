// SaslHandshake, on listeners that ask for no proof of identity: a client that was told to bring
// one by mistake hears so.
#include "protocol/sasl_handshake.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::SaslHandshakeResponse> sasl_handshake(const Request&,
                                                        protocol::SaslHandshakeRequest) {
  protocol::SaslHandshakeResponse response;
  response.error_code = protocol::ErrorCode::kIllegalSaslState;
  return response;
}

}  // namespace taffrail::handlers
