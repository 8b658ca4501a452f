// Completes the settings gateway.* of a node, and refuses those under which HTTP would expose
// passwords, or give callers more than the Kafka protocol gives them.
#pragma once

#include <string>
#include <vector>

#include "cli/security/node_security.h"
#include "settings/node_settings.h"

namespace taffrail::cli {

/// The settings that the variables TAFFRAIL_GATEWAY_* give. An empty variable gives none.
std::vector<GivenSetting> gateway_settings_of_variables(Host& host);

/// Chooses the listener, on a node without a gateway too, and adds to `planned`, which
/// plan_security() gave. `directory` and `kafka` are as for that function. Errors: kInvalid, with
/// the setting and the remedy.
Result<> plan_gateway(Entropy& entropy, const std::string& directory, const KafkaSecurity* kafka,
                      NodeConfig& config, NodeSecurity& planned);

/// "https://10.0.0.1:8081".
std::string gateway_url(const Endpoint& at, bool tls);

}  // namespace taffrail::cli
