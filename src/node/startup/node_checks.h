// Startup checks for mistakes that would otherwise show much later, and elsewhere.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "runtime/runtime.h"
#include "settings/node_config.h"

namespace taffrail {

/// Addresses that nobody can dial, seeds that are ports for clients, and listeners whose name
/// promises more than they do: a line for each, with the remedy.
std::vector<std::string> find_listener_mistakes(const NodeConfig& config);

namespace security {
struct Credentials;
}

/// Whether `credentials` have every certificate and secret that the configuration calls for. A node
/// that `had_secret` needs one too. Errors: kInvalid, naming what is missing.
Result<> check_credentials(const NodeConfig& config, const security::Credentials& credentials,
                           bool had_secret);

/// Whether this shard's data directory is empty though the configuration says that the node has run
/// before. Writes nothing. Errors: kIo, with the remedy.
Result<> check_not_empty(Task& task, Runtime& runtime, const NodeConfig& config);

/// Errors: kInvalid if cluster.generation names another generation than `stored`, which is zero for
/// a new directory.
Result<> check_generation(const NodeConfig& config, const ClusterId& stored);

}  // namespace taffrail
