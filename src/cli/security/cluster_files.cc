#include "cli/security/cluster_files.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "cli/node/node_file.h"
#include "cli/security/gateway_plan.h"
#include "cli/security/login_modules.h"
#include "cli/security/node_security.h"
#include "cli/security/own_certificate.h"

namespace taffrail::cli {
namespace {

constexpr int64_t kAuthorityDays = 7300;
constexpr const char* kNodeCertificate = "node.pem";

Endpoint advertised_address(const ListenerConfig& listener) {
  return listener.advertised.host.empty() ? listener.bind : listener.advertised;
}

/// It is valid from an hour ago, because other machines' clocks may be late.
crypto::NewCertificate valid_for_days(Runtime& runtime, std::string name, int64_t days) {
  const int64_t now_ms = runtime.wall_now().ms / 1000 * 1000;
  return {.common_name = std::move(name),
          .not_before = WallTime{now_ms - 3'600'000},
          .not_after = WallTime{now_ms + days * 86'400'000}};
}

crypto::NewCertificate certificate_of_node(Runtime& runtime, const NodeConfig& config,
                                           int64_t days) {
  crypto::NewCertificate wanted =
      valid_for_days(runtime, fmt::format("node-{}", config.id.value), days);
  const auto add = [&](const std::string& host) {
    if (std::ranges::count(wanted.hosts, host) == 0) wanted.hosts.push_back(host);
  };
  for (const auto& [name, listener] : config.listeners) add(advertised_address(listener).host);
  // For clients on the node's own machine.
  add("localhost");
  add("127.0.0.1");
  return wanted;
}

/// The authority ends the chain, so that a node can verify the certificates of the other nodes.
Result<std::string> node_pem(Entropy& entropy, const crypto::KeyPair& authority,
                             const crypto::NewCertificate& wanted) {
  const crypto::KeyPair own = TRY(crypto::issue_certificate(entropy, authority, wanted));
  return own.key_pem + own.chain_pem +
         (own.chain_pem.contains(authority.chain_pem) ? "" : authority.chain_pem);
}

/// Empty if no node has a gateway.
std::string registry_urls(const std::vector<NodeFiles>& nodes) {
  std::vector<std::string> urls;
  for (const NodeFiles& node : nodes)
    if (const Endpoint& bind = node.config.gateway.bind; !bind.host.empty())
      urls.push_back(gateway_url(
          {advertised_address(node.config.listeners.at(kSecureListener)).host, bind.port}, true));
  return fmt::format("{}", fmt::join(urls, ","));
}

std::string java_client_file(const std::string& bootstrap, const std::string& registry,
                             const std::string& password, std::string_view authority_pem) {
  std::string authority;
  for (const char c : authority_pem.substr(0, authority_pem.find_last_not_of('\n') + 1))
    authority += c == '\n' ? "\\n\\\n  " : std::string(1, c);
  const std::string text = fmt::format(
      "bootstrap.servers={}\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\n"
      "sasl.jaas.config={} required username=\"admin\" password=\"{}\";\n"
      "ssl.truststore.type=PEM\nssl.truststore.certificates={}\n",
      bootstrap, kScramModule, password, authority);
  if (registry.empty()) return text;
  // With SASL_INHERIT, a copy of the file for another user does not keep this user's password.
  return fmt::format(
      "{}schema.registry.url={}\nbasic.auth.credentials.source=SASL_INHERIT\n"
      "schema.registry.ssl.truststore.type=PEM\nschema.registry.ssl.truststore.certificates={}\n",
      text, registry, authority);
}

std::string librdkafka_client_file(const std::string& bootstrap, const std::string& password,
                                   const std::string& authority_path) {
  return fmt::format(
      "bootstrap.servers={}\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\n"
      "sasl.username=admin\nsasl.password={}\nssl.ca.location={}\n",
      bootstrap, password, authority_path);
}

void add_security_settings(NodeConfig& config) {
  security::SecurityConfig& settings = config.security;
  settings.tls.certificate = kNodeCertificate;
  settings.secret_file = "secret";
  settings.users_file = "users";
  settings.super_users = {"User:admin"};
  resolve_security_defaults(config, {"tls.certificate"});
  // They are left to their default, so that settings for OAuth add their mechanism.
  config.listeners.at(kSecureListener).security.mechanisms.clear();
}

Result<crypto::KeyPair> read_authority(Task& task, Host& host, Entropy& entropy,
                                       const std::string& directory) {
  const TlsSources files{.certificate = {"the authority", directory + "/ca.pem"},
                         .key = {"the authority's key", directory + "/ca.key"}};
  return *TRY(read_tls_options(entropy, files, [&](const Source& source) {
            return read_source(task, host, source);
          })).own;
}

}  // namespace

Result<> write_secure_cluster(Task& task, Session& session, const std::string& directory,
                              std::vector<NodeFiles>& nodes, int64_t days) {
  Host& host = session.host;
  Entropy& entropy = session.runtime.entropy();
  // A client may trust several clusters, so their authorities must differ by name.
  const crypto::KeyPair authority = TRY(crypto::make_authority(
      entropy, valid_for_days(session.runtime, kOwnAuthorityName + new_secret(entropy).substr(0, 8),
                              kAuthorityDays)));
  const std::string secret = new_secret(entropy);
  const std::string token_key = new_secret(entropy);
  const std::string password = new_secret(entropy);
  std::vector<std::string> addresses;
  for (const NodeFiles& node : nodes)
    addresses.push_back(advertised_address(node.config.listeners.at(kSecureListener)).text());
  const std::string bootstrap = fmt::format("{}", fmt::join(addresses, ","));
  const std::string absolute =
      directory.starts_with('/')
          ? directory
          : host.current_directory() + "/" + directory.substr(directory.starts_with("./") ? 2 : 0);

  struct File {
    std::string path;
    std::string text;
    bool is_secret = true;
  };
  std::vector<File> files{
      {directory + "/ca.key", authority.key_pem},
      {directory + "/ca.pem", authority.chain_pem, false},
      {directory + kClientFile,
       java_client_file(bootstrap, registry_urls(nodes), password, authority.chain_pem)},
      {directory + "/kcat.conf",
       librdkafka_client_file(bootstrap, password, absolute + "/ca.pem")}};
  for (NodeFiles& node : nodes) {
    add_security_settings(node.config);
    const std::string pem =
        TRY(node_pem(entropy, authority, certificate_of_node(session.runtime, node.config, days)));
    const std::string in = node.directory + "/";
    const security::SecurityConfig& names = node.config.security;
    files.insert(files.end(), {{in + kNodeCertificate, pem},
                               {in + names.secret_file, secret + "\n"},
                               {in + names.users_file, "admin=" + password + "\n"},
                               {in + "node.toml", write_node_file(node.config), false}});
    if (!names.token_key_file.empty())
      files.push_back({in + names.token_key_file, token_key + "\n"});
  }
  for (const File& file : files)
    if (TRY(host.path_exists(task, file.path)))
      return fail(Errc::kExists, fmt::format("{}: keys are never overwritten; choose "
                                             "another directory",
                                             file.path));
  TRY(host.make_private_directory(task, directory));
  for (const NodeFiles& node : nodes) TRY(host.make_private_directory(task, node.directory));
  for (const File& file : files)
    TRY(file.is_secret ? host.write_private_file(task, file.path, file.text, IfExists::kFail)
                       : host.write_file_atomically(task, file.path, file.text));
  return {};
}

Result<std::string> issue_node_certificate(Task& task, Session& session,
                                           const std::string& directory, const NodeConfig& config) {
  Entropy& entropy = session.runtime.entropy();
  const crypto::KeyPair authority = TRY(read_authority(task, session.host, entropy, directory));
  return node_pem(entropy, authority,
                  certificate_of_node(session.runtime, config, kCertificateDays));
}

Result<std::vector<RenewedCertificate>> renew_certificates(Task& task, Session& session,
                                                           const std::string& directory,
                                                           int64_t days) {
  Host& host = session.host;
  Entropy& entropy = session.runtime.entropy();
  const crypto::KeyPair authority = TRY(read_authority(task, host, entropy, directory));
  const WallTime last =
      TRY(crypto::describe_certificates(entropy, authority.chain_pem)).front().not_after;
  // Nothing is written until every certificate has been made.
  std::vector<RenewedCertificate> renewed;
  std::vector<std::string> pems;
  for (const std::string& name : TRY(host.list_directory(task, directory))) {
    const std::string in = fmt::format("{}/{}/", directory, name);
    if (!TRY(host.path_exists(task, in + "node.toml"))) continue;
    const NodeConfig config = TRY(parse_node_file(
        TRY(host.read_whole_file(task, in + "node.toml", 1_MiB)), in + "node.toml"));
    if (config.security.tls.certificate != kNodeCertificate)
      return fail(Errc::kInvalid,
                  fmt::format("{}node.toml: tls.certificate is not {}", in, kNodeCertificate));
    const crypto::NewCertificate wanted = certificate_of_node(session.runtime, config, days);
    if (wanted.not_after > last)
      return fail(Errc::kInvalid, fmt::format("the authority expires at {}: choose fewer --days",
                                              host.format_time(last, Zone::kUtc)));
    pems.push_back(TRY(node_pem(entropy, authority, wanted)));
    renewed.push_back({in + kNodeCertificate, wanted.hosts, wanted.not_after});
  }
  if (renewed.empty())
    return fail(Errc::kInvalid, fmt::format("{} has no directory with a node.toml", directory));
  for (size_t i = 0; i < pems.size(); ++i)
    TRY(host.write_private_file(task, renewed[i].file, pems[i], IfExists::kReplace));
  return renewed;
}

}  // namespace taffrail::cli
