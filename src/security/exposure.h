// Which of a node's ports other machines can reach.
#pragma once

#include <string>
#include <string_view>

#include "runtime/net.h"
#include "security/config.h"

namespace taffrail::security {

/// Whether only this machine can reach a port that is bound to `host`. Names other than "localhost"
/// are not resolved, and count as reachable.
bool is_loopback(std::string_view host);

/// The warning for a node without a secret whose internal port is bound to `internal`. Empty on
/// loopback, and if the operator has set internal.plaintext.
std::string missing_secret(const SecurityConfig& config, const Endpoint& internal);

}  // namespace taffrail::security
