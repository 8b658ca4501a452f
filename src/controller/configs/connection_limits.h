// The broker configs that bound a broker's connections, typed. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/ip_address.h"
#include "partition/topic_config.h"

namespace taffrail {

struct ConnectionLimit {
  std::string_view config;  ///< The name of the config that states it.
  int32_t most = INT32_MAX;
  bool is_set() const { return most != INT32_MAX; }
};

struct ConnectionLimits {
  ConnectionLimit in_all{"max.connections"};
  ConnectionLimit per_second{"max.connection.creation.rate"};
  ConnectionLimit per_address{"max.connections.per.ip"};
  ConnectionLimit per_user{"taffrail.max.connections.per.user"};
  std::map<IpAddress, int32_t> addresses;
  std::map<std::string, int32_t, std::less<>> users;

  ConnectionLimit of_address(std::string_view host) const;
  ConnectionLimit of_user(std::string_view name) const;
};

inline bool limits_connections(std::string_view config) {
  return config.contains("max.connection");
}

/// `configs` has passed check_broker_configs(). Errors: kInvalid, with the name of the config, also
/// for a limit that would shut out everyone who could lift it.
Result<ConnectionLimits> read_connection_limits(const ConfigMap& configs);

}  // namespace taffrail
