// What brokers tell a gateway, which decides on the rights to schemas and audits them itself.
#pragma once

#include "api/access/access.h"
#include "security/authorizer.h"

namespace taffrail {

/// Any client can claim this. It then learns only of its own rights.
inline bool is_relayed(const ConnectionInfo& connection) {
  return host_for_rules(connection) == security::kRelayedHost;
}

/// Those of the `reported` operations that the rules do not allow, as happens with "warn".
inline int32_t warned_among(int32_t reported, const Access& access, security::ResourceType type,
                            std::string_view name) {
  int32_t warned = 0;
  for (int bit = 0; (reported >> bit) > 0; ++bit)
    if ((reported & (1 << bit)) != 0 &&
        !access.has({static_cast<security::Operation>(bit), type, name}))
      warned |= 1 << bit;
  return warned;
}

}  // namespace taffrail
