// Completes the security settings of a node, and refuses those that cannot be honoured together.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/security/sources.h"
#include "settings/node_config.h"

namespace taffrail::cli {

/// Fills in the defaults that depend on other settings. `given` holds the keys that were set.
void resolve_security_defaults(NodeConfig& config, const std::set<std::string>& given);

/// What Kafka's configuration says about security beyond the settings of a node.
struct KafkaSecurity {
  CredentialSources sources;
  /// The listeners for controllers and between brokers are PLAINTEXT, so links need no secret.
  bool has_plain_links = false;
  /// The password with which Kafka's nodes log in to each other, if it can protect the links.
  std::string link_password;
};

struct NodeSecurity {
  CredentialSources sources;
  std::vector<std::string> warnings;
};
/// Lays the files that `config` names over the sources of `kafka`, which is null for a node.toml.
/// `directory` is put before relative paths. Reads none of the files. Errors: kInvalid, with the
/// setting and the remedy.
Result<NodeSecurity> plan_security(Task& task, Host& host, Entropy& entropy,
                                   const NodeConfig& config, const std::string& directory,
                                   const KafkaSecurity* kafka);

/// A new secret for links, or key for delegation tokens: 32 random bytes as text.
std::string new_secret(Entropy& entropy);

}  // namespace taffrail::cli
