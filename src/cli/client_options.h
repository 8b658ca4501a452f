// How every command, ours and Kafka's, turns the properties of a client into a connection.
#pragma once

#include <string>
#include <string_view>

#include "cli/base/session.h"
#include "cli/kafka/arguments.h"
#include "client/metadata.h"

namespace taffrail::cli {

struct ClientSettings;

inline constexpr const char* kCommandConfigVariable = "TAFFRAIL_COMMAND_CONFIG";

/// Errors: kInvalid, also if the file cannot be read; kCancelled.
Result<Properties> read_client_file(Task& task, Host& host, const std::string& path);

/// Loads the certificates and the login of `settings`. `bootstrap` may have a listener's name
/// before an address, as Kafka allows. The result uses `session` for as long as it lives. Errors:
/// kInvalid.
Result<client::ClusterOptions> cluster_options(Task& task, Session& session,
                                               const ClientSettings& settings,
                                               std::string_view bootstrap);
/// The same for Taffrail's own commands, from the global flags and the file `path` (empty: none).
/// Those commands have flags for everything but addresses, client.id and security, so other
/// properties are reported to have no effect.
Result<client::ClusterOptions> cluster_options_of_file(Task& task, Session& session,
                                                       const std::string& path);

}  // namespace taffrail::cli
