#include "node/startup/node_checks.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "node/startup/identity.h"
#include "security/credentials.h"

namespace taffrail {
namespace {

// Wildcard addresses reach the dialling machine, or nothing.
bool is_meta_address(const std::string& host) {
  constexpr std::array<std::string_view, 5> kAll{"", "0.0.0.0", "0", "::", "0:0:0:0:0:0:0:0"};
  return std::ranges::find(kAll, host) != kAll.end();
}

bool promises_security(const std::string& name) {
  constexpr std::array<std::string_view, 3> kNames{"SSL", "SASL_SSL", "SASL_PLAINTEXT"};
  return std::ranges::find(kNames, name) != kNames.end();
}

// Whether `seed` names this node's `listener`.
bool is_own_listener(const NodeConfig& config, const ListenerConfig& listener,
                     const Endpoint& seed) {
  if (seed == config.internal.bind || seed == config.internal.advertised) return false;
  if (seed == listener.bind || seed == listener.advertised) return true;
  return seed.port == listener.bind.port && is_meta_address(listener.bind.host) &&
         (seed.host == listener.advertised.host || seed.host == config.internal.bind.host ||
          seed.host == config.internal.advertised.host);
}

}  // namespace

std::vector<std::string> find_listener_mistakes(const NodeConfig& config) {
  std::vector<std::string> found;
  const auto check_address = [&](const std::string& key, const ListenerConfig& listener,
                                 std::string_view whom) {
    const bool bound = listener.advertised.host.empty();
    const Endpoint& address = bound ? listener.bind : listener.advertised;
    if (!is_meta_address(address.host)) return;
    found.push_back(
        fmt::format("{0}.{1} is {2}, which is not an address to connect to: set {0}.advertise to "
                    "the address at which {3} reach this node",
                    key, bound ? "bind" : "advertise", address.text(), whom));
  };
  check_address("internal", config.internal, "the other nodes");
  for (const auto& [name, listener] : config.listeners) {
    check_address("listen." + name, listener, "clients");
    for (const Endpoint& seed : config.seeds)
      if (is_own_listener(config, listener, seed))
        found.push_back(
            fmt::format("cluster.seeds names {}, which is this node's own port for clients "
                        "(listen.{}). Seeds must be the addresses of internal.bind or "
                        "internal.advertise, which have port {} on this node",
                        seed.text(), name,
                        config.internal.advertised.port != 0 ? config.internal.advertised.port
                                                             : config.internal.bind.port));
    if (promises_security(name) && listener.security.protocol == security::Protocol::kPlaintext)
      found.push_back(
          fmt::format("the listener {0} has no encryption or authentication, although its name "
                      "suggests it: rename listen.{0}, for example to listen.PLAINTEXT",
                      name));
  }
  return found;
}

Result<> check_credentials(const NodeConfig& config, const security::Credentials& credentials,
                           bool had_secret) {
  for (const auto& [name, listener] : config.listeners) {
    const auto context = credentials.listeners.find(name);
    if (security::has_tls(listener.security.protocol) &&
        (context == credentials.listeners.end() || context->second == nullptr))
      return fail(Errc::kInvalid,
                  fmt::format("the listener {} uses TLS, but has no certificate", name));
  }
  if (config.security.http_tls && credentials.http == nullptr)
    return fail(Errc::kInvalid, "http.tls is set, but there is no certificate");
  if ((had_secret || !config.security.secret_file.empty()) && credentials.internal == nullptr)
    return fail(Errc::kInvalid,
                "the secret for links between nodes (internal.secret_file) is missing");
  return {};
}

Result<> check_generation(const NodeConfig& config, const ClusterId& stored) {
  if (config.generation.is_zero() || stored.is_zero() || config.generation == stored) return {};
  return fail(Errc::kInvalid,
              fmt::format("cluster.generation is {}, but this node's data belongs to generation "
                          "{}. Correct the setting or the data directories",
                          config.generation.text(), stored.text()));
}

Result<> check_not_empty(Task& task, Runtime& runtime, const NodeConfig& config) {
  if (config.may_be_new) return {};
  for (const std::string_view file : {kIdentityFile, kIdentityCopyFile})
    if (TRY(runtime.disk().exists(task, file))) return {};
  const uint32_t which = runtime.directory();
  return fail(
      Errc::kIo,
      fmt::format(
          "data directory {} holds no node, and node.new is false: mount the disk that belongs "
          "there. If that disk is lost, start once without node.new, and the node starts empty",
          which < config.data_dirs.size() ? config.data_dirs[which] : std::to_string(which + 1)));
}

}  // namespace taffrail
