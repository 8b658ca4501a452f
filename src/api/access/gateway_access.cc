#include "api/access/gateway_access.h"

#include "api/context.h"
#include "security/credentials.h"

namespace taffrail {

security::GatewayAccess gateway_access(BrokerContext& broker) {
  const NodeConfig& config = broker.config();
  auto chosen = config.listeners.find(config.gateway.listener);
  if (chosen == config.listeners.end()) chosen = config.listeners.begin();
  const auto& [name, listener] = *chosen;
  security::GatewayAccess access{listener.advertised};
  if (access.broker.host.empty()) access.broker.host = listener.bind.host;
  if (access.broker.port == 0) access.broker.port = listener.bind.port;
  // Only the registration has the port that the system chose.
  const BrokerRecord* own = broker.controller().image().find_broker(broker.id());
  if (access.broker.port == 0 && own != nullptr && own->listeners.contains(name))
    access.broker = own->listeners.at(name);
  for (const security::Mechanism mechanism : listener.security.mechanisms)
    access.mechanisms.emplace_back(security::name_of(mechanism));
  const security::Credentials& credentials = *broker.credentials();
  if (const auto it = credentials.broker_authorities.find(name);
      it != credentials.broker_authorities.end())
    access.trusted_pem = it->second;
  if (!credentials.gateway_keys.empty()) access.key = credentials.gateway_keys.front();
  return access;
}

}  // namespace taffrail
