#include "security/exposure.h"

#include <fmt/core.h>

namespace taffrail::security {

bool is_loopback(std::string_view host) {
  return host == "localhost" || host == "::1" ||
         (host.starts_with("127.") && host.find_first_not_of("0123456789.") == host.npos);
}

std::string missing_secret(const SecurityConfig& config, const Endpoint& internal) {
  if (config.internal_plaintext || is_loopback(internal.host)) return {};
  return fmt::format(
      "anyone who can reach {} is taken for a node of the cluster: set internal.secret_file on "
      "every node, or internal.plaintext = true if the network is trusted",
      internal.text());
}

}  // namespace taffrail::security
