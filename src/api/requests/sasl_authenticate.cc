// SaslAuthenticate, on listeners that ask for no proof of identity.
#include "protocol/sasl_authenticate.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::SaslAuthenticateResponse> sasl_authenticate(const Request&,
                                                              protocol::SaslAuthenticateRequest) {
  protocol::SaslAuthenticateResponse response;
  response.error_code = protocol::ErrorCode::kIllegalSaslState;
  response.error_message = "This listener does not use authentication.";
  return response;
}

}  // namespace taffrail::handlers
