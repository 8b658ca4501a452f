#include "cli/client_options.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "cli/kafka/client_properties.h"
#include "cli/kafka/config_providers.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/security/client_security.h"
#include "cli/security/sources.h"
#include "cli/with_cluster.h"

namespace taffrail::cli {

Result<Properties> read_client_file(Task& task, Host& host, const std::string& path) {
  const Source file{fmt::format("--command-config or {}", kCommandConfigVariable), path};
  Properties properties = TRY(read_java_properties(TRY(read_source(task, host, file)), path));
  TRY(resolve_client_references(task, host, properties));
  return properties;
}

Result<client::ClusterOptions> cluster_options(Task& task, Session& session,
                                               const ClientSettings& settings,
                                               std::string_view bootstrap) {
  client::ClusterOptions options = settings.cluster;
  std::vector<std::string> addresses = pieces_of(bootstrap, ",");
  for (std::string& address : addresses)
    if (const size_t scheme = address.find("://"); scheme != std::string::npos)
      address.erase(0, scheme + 3);
  options.bootstrap = TRY(parse_endpoints(joined(addresses, ",")));
  options.connection.security = TRY(client_security(task, session, settings.security));
  options.on_unreachable = [&session, wait = settings.api_timeout](Task& t, const Error& why) {
    (void)session.out.note(
        t, fmt::format("{}; trying for {} s", printable(why.text()), wait.ms() / 1000));
  };
  if (session.on_unreachable) options.on_unreachable = session.on_unreachable;
  return options;
}

Result<client::ClusterOptions> cluster_options_of_file(Task& task, Session& session,
                                                       const std::string& path) {
  const GlobalOptions& global = session.global;
  const Properties properties =
      path.empty() ? Properties() : TRY(read_client_file(task, session.host, path));
  ClientSettings settings;
  settings.api_timeout = Duration::from_ms(global.timeout_s * 1000);
  for (const auto& [name, value] : properties) {
    if (acts_on_security(properties, name))
      settings.security[name] = value;
    else if (name == "bootstrap.servers" || name == "metadata.broker.list")
      settings.bootstrap = trimmed(value);
    else if (name == "client.id")
      settings.cluster.connection.client_id = trimmed(value);
    else if (!is_for_registry(name))
      settings.without_effect.push_back(name);
  }
  const bool uses_file = global.bootstrap_is_default && !settings.bootstrap.empty();
  // Our own flag takes no listener's name, which would suggest that it chooses the protocol.
  if (!uses_file) TRY(parse_endpoints(global.bootstrap));
  client::ClusterOptions options = TRY(
      cluster_options(task, session, settings, uses_file ? settings.bootstrap : global.bootstrap));
  if (!settings.without_effect.empty())
    TRY(session.out.note(task,
                         printable(fmt::format("{}: these properties have no effect here: {}", path,
                                               joined(settings.without_effect, ", ")))));
  return options;
}

}  // namespace taffrail::cli
