#include "client/gateway_options.h"

#include "client/security.h"

namespace taffrail::client {

Result<ClusterOptions> options_without_login(Entropy& entropy,
                                             const security::GatewayAccess& access) {
  ClientSecurity own;
  if (!access.trusted_pem.empty())
    own.tls = TRY(crypto::make_client_context(entropy, {.trusted_pem = access.trusted_pem}));
  ClusterOptions options;
  options.bootstrap = {access.broker};
  options.connection.security = std::make_shared<const ClientSecurity>(std::move(own));
  return options;
}

Result<ClusterOptions> options_for_schemas(Entropy& entropy,
                                           std::function<security::GatewayAccess()> access) {
  const security::GatewayAccess first = access();
  ClusterOptions options = TRY(options_without_login(entropy, first));
  if (first.key.empty()) return options;
  ClientSecurity own = *options.connection.security;
  own.gateway_key = [access = std::move(access)] { return access().key; };
  options.connection.security = std::make_shared<const ClientSecurity>(std::move(own));
  return options;
}

}  // namespace taffrail::client
