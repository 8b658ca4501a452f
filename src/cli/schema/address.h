// Where a command finds a schema registry, and how it logs in there.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/subcommand.h"
#include "net/http/client.h"

namespace taffrail::client {
class Cluster;
}

namespace taffrail::cli {

struct RegistryAddress {
  http::Url url;
  std::shared_ptr<const crypto::TlsContext> tls = nullptr;
  /// Gives the header Authorization for each request. Null: there is no login.
  std::function<Result<std::string>(Task&)> login = nullptr;
  std::string login_advice = {};  ///< The next step if the registry asks for a login.

  /// "http://127.0.0.1:8081". It never holds a password.
  std::string text() const;
};

/// The servers of one registry, in the order in which they are tried.
struct RegistryLocation {
  std::vector<RegistryAddress> addresses;
  /// Set if the user named no address. A server is then used only if it reports this cluster.
  std::optional<std::string> cluster_id = {};
  /// No broker reported a gateway, so the addresses have only the usual port to go by.
  bool is_guess = false;
  std::string advice = {};  ///< The next step if no server can be used.
};

/// Declares --registry.
void add_registry_flag(Subcommand command, std::string& urls);

/// The registry at `urls`; if that is empty, at schema.registry.url of --command-config; otherwise
/// the gateway that a broker reports, or port 8081 of the bootstrap hosts. `cluster` is used only
/// for these last two, and a connection is opened if it is null. The result uses `session` for as
/// long as it lives. Errors: kInvalid; those of the brokers.
Result<RegistryLocation> locate_registry(Task& task, Session& session, const std::string& urls,
                                         client::Cluster* cluster, Instant deadline);
/// The source of an import. It gets nothing from --command-config: its login and its trusted
/// authorities come from the file `config_path`, if that is not empty. Errors: kInvalid.
Result<RegistryLocation> locate_import_source(Task& task, Session& session, const std::string& urls,
                                              const std::string& config_path);

}  // namespace taffrail::cli
