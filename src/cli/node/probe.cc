// taffrail probe [HOST:PORT]: whether a node is ready, for health checks that have no HTTP client.

#include "cli/commands.h"
#include "cli/node/node_file.h"
#include "net/http/client.h"

namespace taffrail::cli {
namespace {

struct ProbeOptions {
  std::string address;
  bool caught_up = false;
};

// Where the node of this machine listens, by the same rules as `serve`.
Result<Endpoint> find_own_site(Task& task, Host& host) {
  Endpoint at;
  // Most machines have no such file, and a user may not be allowed to read it.
  if (const auto text = host.read_whole_file(task, kInstalledFile, 1_MiB))
    if (const Result<NodeConfig> config = parse_node_file(*text, kInstalledFile)) at = config->http;
  if (at.host.empty())
    at = TRY(Endpoint::parse(host.environment("TAFFRAIL_HTTP").value_or("127.0.0.1:9644")));
  if (at.host == "0.0.0.0") at.host = "127.0.0.1";
  if (at.host == "::") at.host = "::1";
  return at;
}

/// Returns kUnhealthy if the node responds that it is not ready.
Result<ExitCode> probe(Task& task, Session& session, const ProbeOptions& options) {
  const std::string& address = options.address;
  const Endpoint at =
      TRY(address.empty() ? find_own_site(task, session.host) : Endpoint::parse(address));
  Runtime& runtime = session.runtime;
  const Instant deadline = runtime.now() + session.timeout();
  const char* path = options.caught_up ? "/health/caught-up" : "/health/ready";
  const http::Response response = TRY(http::get(task, runtime, at, path, deadline));
  TRY(session.out.raw(task, response.body));
  return response.status == 200 ? ExitCode::kOk : ExitCode::kUnhealthy;
}

}  // namespace

void add_probe(Subcommand root) {
  const Subcommand c = root.add("probe", "Check over HTTP whether a node is ready");
  ProbeOptions& o = c.runs(&probe);
  c.option("ADDRESS", o.address,
           "The node's HTTP address (default: http.bind in /etc/taffrail/node.toml, then "
           "TAFFRAIL_HTTP, then 127.0.0.1:9644)");
  c.flag("--caught-up", o.caught_up,
         "Also require that its replicas have caught up since its start");
}

}  // namespace taffrail::cli
