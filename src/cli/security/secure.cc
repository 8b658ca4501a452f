// taffrail secure init | renew: the keys and settings of a protected cluster, without other tools.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/text/strings.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/security/cluster_files.h"

namespace taffrail::cli {
namespace {

struct Secure {
  std::string directory = "taffrail-secure";
  int64_t days = kCertificateDays;
  std::vector<std::string> hosts;
  int64_t port = 9092;
  int64_t gateway_port = kGatewayPort;
  bool no_gateway = false;
  bool delegation_tokens = false;
  std::string data = "/var/lib/taffrail";
};

constexpr int64_t kInternalPortAbove = 10'000;

bool is_ip_address(const std::string& host) {
  return std::ranges::count(host, ':') > 1 ||
         host.find_first_not_of("0123456789.") == std::string::npos;
}

/// A host also names a directory.
Result<> check_host(const std::string& host) {
  const bool is_plain = std::ranges::all_of(
      host, [&](char c) { return is_alphanumeric(c, ".-_") || (c == ':' && is_ip_address(host)); });
  if (is_plain && !host.starts_with('.') && host.find_first_not_of("0.:") != std::string::npos)
    return {};
  return fail(Errc::kInvalid,
              fmt::format("\"{}\" is not a machine's name or address, without a port", host));
}

/// A name may resolve to loopback on its own machine, so a named node listens on all addresses.
ListenerConfig listener_on(const std::string& host, int64_t port) {
  const Endpoint at{host, static_cast<uint16_t>(port)};
  if (is_ip_address(host)) return {at, {}};
  return {{"0.0.0.0", at.port}, at};
}

Result<ExitCode> secure_init(Task& task, Session& session, const Secure& options) {
  if (!options.no_gateway && (options.gateway_port == options.port ||
                              options.gateway_port == options.port + kInternalPortAbove))
    return fail(Errc::kInvalid,
                fmt::format("the nodes use port {} themselves: choose another --gateway-port",
                            options.gateway_port));
  std::vector<Endpoint> seeds;
  for (const std::string& host : options.hosts) {
    TRY(check_host(host));
    if (std::ranges::count(options.hosts, host) > 1)
      return fail(Errc::kInvalid, fmt::format("{} is named twice", host));
    seeds.push_back({host, static_cast<uint16_t>(options.port + kInternalPortAbove)});
  }
  std::vector<NodeFiles> nodes;
  Table table{{"NODE", "ADDRESS", "FILES"}, {}};
  for (const std::string& host : options.hosts) {
    NodeFiles& node = nodes.emplace_back();
    node.directory = options.directory + "/" + host;
    node.config.id = BrokerId(static_cast<int32_t>(nodes.size()));
    node.config.data_dirs = {options.data};
    node.config.shards = 0;  // As many as the machine has cores.
    node.config.seeds = seeds;
    if (options.delegation_tokens) node.config.security.token_key_file = "token.key";
    node.config.internal = listener_on(host, options.port + kInternalPortAbove);
    node.config.listeners[kSecureListener] = listener_on(host, options.port);
    if (!options.no_gateway)
      node.config.gateway.bind = listener_on(host, options.gateway_port).bind;
    table.rows.push_back({int64_t{node.config.id.value},
                          Endpoint{host, static_cast<uint16_t>(options.port)}.text(),
                          node.directory});
  }
  TRY(write_secure_cluster(task, session, options.directory, nodes, options.days));
  TRY(session.out.table(task, table));
  const std::string in = printable(options.directory);
  TRY(session.out.say(task,
                      "next   copy each node's files to /etc/taffrail on its machine, let the "
                      "user taffrail own them, and start the nodes"));
  TRY(session.out.say(
      task, fmt::format("then   taffrail cluster health --command-config {}{}", in, kClientFile)));
  TRY(session.out.say(task,
                      fmt::format("keep   {} in a safe place: it has every secret, and `taffrail "
                                  "secure renew` needs it within {} days",
                                  in, options.days)));
  return ExitCode::kOk;
}

Result<ExitCode> secure_renew(Task& task, Session& session, const Secure& options) {
  Table table{{"FILE", "HOSTS", "EXPIRES"}, {}};
  for (const RenewedCertificate& each :
       TRY(renew_certificates(task, session, options.directory, options.days)))
    table.rows.push_back({each.file, fmt::format("{}", fmt::join(each.hosts, ",")),
                          session.host.format_time(each.expires, Zone::kUtc)});
  TRY(session.out.table(task, table));
  TRY(session.out.say(
      task, "next   copy each file to its machine; a running node uses it within seconds"));
  return ExitCode::kOk;
}

void add_certificate_flags(Subcommand c, Secure& o) {
  c.option("--dir", o.directory, "Directory of the authority and the nodes' files")
      .shows_default()
      .not_empty("--dir needs a directory")
      .completes(kFileNames);
  c.option("--days", o.days, "How long the nodes' certificates are valid")
      .range(1, 7000)
      .shows_default();
}

}  // namespace

void add_secure(Subcommand root) {
  const Subcommand secure =
      root.add_group("secure", "Make the keys and settings of a protected cluster");
  const Subcommand init =
      secure.add("init", "Write an authority, the first user, and the files of each machine");
  Secure& o = init.runs(&secure_init);
  init.option("HOST", o.hosts, "The name or address by which clients and nodes reach each machine")
      .required();
  add_certificate_flags(init, o);
  init.option("--port", o.port, "Port for clients; nodes use the port that is 10000 higher")
      .range(1, 65'535 - kInternalPortAbove)
      .shows_default();
  init.option("--gateway-port", o.gateway_port,
              "Port for the schema registry and records over HTTPS")
      .range(1, 65'535)
      .shows_default();
  init.flag("--no-gateway", o.no_gateway, "Run no gateway on the nodes").excludes("--gateway-port");
  init.flag("--delegation-tokens", o.delegation_tokens, "Let users create delegation tokens");
  init.option("--data", o.data, "Data directory on each machine")
      .shows_default()
      .not_empty("--data needs a directory");
  const Subcommand renew = secure.add("renew", "Replace the certificate of each node");
  add_certificate_flags(renew, renew.runs(&secure_renew));
}

}  // namespace taffrail::cli
