// The options with which gateways and brokers connect to the brokers of their own cluster.
#pragma once

#include <functional>

#include "client/metadata.h"
#include "security/gateway_login.h"

namespace taffrail::client {

/// Addresses and TLS, without a login or a certificate. Errors: as make_client_context().
Result<ClusterOptions> options_without_login(Entropy& entropy,
                                             const security::GatewayAccess& access);

/// The same with the gateway's own login, which may use only the topic of the schemas. `access` is
/// called again for each login, so a new secret needs no new options, but a new authority does.
Result<ClusterOptions> options_for_schemas(Entropy& entropy,
                                           std::function<security::GatewayAccess()> access);

}  // namespace taffrail::client
