// What a node knows about the login of security/gateway_login.h.
#pragma once

#include "security/gateway_login.h"

namespace taffrail {

class BrokerContext;

/// With the node's present credentials and its advertised address. The node has started. The
/// listener is GatewayConfig::listener, or the first if that is empty.
security::GatewayAccess gateway_access(BrokerContext& broker);

}  // namespace taffrail
