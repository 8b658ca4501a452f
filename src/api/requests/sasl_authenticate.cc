// SaslAuthenticate outside a login. api/access/login.cc answers it during a login.
#include "protocol/messages/sasl_authenticate.h"

#include "api/common.h"

namespace taffrail::handlers {

Outcome<protocol::SaslAuthenticateResponse> sasl_authenticate(const Request& request,
                                                              protocol::SaslAuthenticateRequest) {
  protocol::SaslAuthenticateResponse response;
  response.error_code = protocol::ErrorCode::kIllegalSaslState;
  const auto& listener = request.broker.config().listeners.at(request.connection.listener);
  response.error_message = security::has_sasl(listener.security.protocol)
                               ? "This connection has already logged in."
                               : "This listener does not use authentication.";
  return response;
}

}  // namespace taffrail::handlers
