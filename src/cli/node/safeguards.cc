#include "cli/node/safeguards.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <vector>

#include "base/base64.h"
#include "cli/kafka/directories.h"
#include "cli/kafka/properties.h"
#include "cli/kafka/text.h"
#include "cli/security/sources.h"
#include "crypto/digest.h"

namespace taffrail::cli {
namespace {

struct Safeguard {
  const char* name;
  const char* meaning;
  bool concerns_clients;
};

constexpr Safeguard kTlsSafeguard{"tls", "TLS", true};
constexpr Safeguard kLoginsSafeguard{"logins", "logins", true};
constexpr Safeguard kRulesSafeguard{"acls", "access rules", true};
constexpr Safeguard kFileSafeguard{"kafka-file", "a server.properties", false};
constexpr Safeguard kVariablesSafeguard{"kafka-variables", "KAFKA_ variables", false};
constexpr Safeguard kSecretSafeguard{"secret", "internal.secret", false};
/// It is stored with a blank and a fingerprint, so another password does not keep it.
constexpr Safeguard kPasswordSafeguard{"link-password", "a certain password between nodes", false};
constexpr std::array kSafeguards{kTlsSafeguard,     kLoginsSafeguard,    kRulesSafeguard,
                                 kFileSafeguard,    kVariablesSafeguard, kSecretSafeguard,
                                 kPasswordSafeguard};

/// A controller serves no clients, and keeps their safeguards for a later start as a broker.
bool applies(const Safeguard& safeguard, const NodePlan& plan) {
  return !safeguard.concerns_clients || !plan.config.controller_only;
}

/// Empty if the file cannot be read, because a node runs with a failed directory.
std::string stored_safeguards(Task& task, Host& host, const std::string& directory) {
  return host.read_whole_file(task, directory + "/" + kSafeguardsFile, 1_MiB).value_or("");
}

}  // namespace

std::set<std::string> safeguards_of(const NodePlan& plan, bool reads_kafka_file,
                                    bool reads_kafka_variables) {
  std::set<std::string> names;
  for (const auto& [name, listener] : plan.config.listeners) {
    if (has_tls(listener.security.protocol)) names.insert(kTlsSafeguard.name);
    if (has_sasl(listener.security.protocol)) names.insert(kLoginsSafeguard.name);
  }
  if (plan.credential_sources)
    for (const auto& [name, tls] : plan.credential_sources->listeners)
      if (tls.client_auth == crypto::ClientAuth::kRequired) names.insert(kLoginsSafeguard.name);
  if (plan.config.security.acls != security::AclMode::kOff) names.insert(kRulesSafeguard.name);
  if (plan.from_kafka && plan.credential_sources && plan.credential_sources->secret.is_set())
    names.insert(kSecretSafeguard.name);
  if (plan.lacks_link_secret) {
    const std::string fingerprint =
        crypto::hmac(crypto::Hash::kSha256, plan.credential_sources->link_secret, "safeguard");
    names.insert(
        fmt::format("{} {}", kPasswordSafeguard.name, to_base64(fingerprint, Base64::kUrl)));
  }
  if (reads_kafka_file) names.insert(kFileSafeguard.name);
  if (reads_kafka_variables) names.insert(kVariablesSafeguard.name);
  return names;
}

Result<> check_safeguards(Task& task, Host& host, const NodePlan& plan) {
  std::set<std::string> lost;
  for (const std::string& directory : plan.config.data_dirs)
    if (has_run(task, host, {directory}))
      for (const std::string& line : pieces_of(stored_safeguards(task, host, directory), "\n"))
        if (!plan.safeguards.contains(line)) lost.insert(line.substr(0, line.find(' ')));
  const std::vector<std::string> consent =
      kafka_list(host.environment(kDropSafeguardsVariable).value_or(""));
  std::vector<std::string> names;
  std::vector<std::string> meanings;
  bool has_consent = true;
  for (const Safeguard& each : kSafeguards) {
    if (!lost.contains(each.name) || !applies(each, plan)) continue;
    // In the other cases, the configuration itself says that links need no secret.
    if (std::string_view(each.name) == kSecretSafeguard.name && !plan.lacks_link_secret) continue;
    names.emplace_back(each.name);
    meanings.emplace_back(each.meaning);
    has_consent = has_consent && std::ranges::count(consent, names.back()) > 0;
  }
  if (has_consent) return {};
  return fail(
      Errc::kInvalid,
      fmt::format("the data in {} was last served with {}, which this start lacks. Check "
                  "the node's file, mounts and variables. If the change is intended, {} "
                  "once with {}={}",
                  fmt::join(plan.config.data_dirs, ", "), fmt::join(meanings, ", "),
                  lost.contains(kPasswordSafeguard.name)
                      ? "stop all nodes, because the others would refuse this one, and start each"
                      : "start the node",
                  kDropSafeguardsVariable, fmt::join(names, ",")));
}

Result<> save_safeguards(Task& task, Host& host, const NodePlan& plan,
                         const std::string& directory) {
  const std::string stored = stored_safeguards(task, host, directory);
  std::set<std::string> names = plan.safeguards;
  for (const Safeguard& each : kSafeguards)
    if (!applies(each, plan) && std::ranges::count(pieces_of(stored, "\n"), each.name) > 0)
      names.insert(each.name);
  std::string text;
  for (const std::string& name : names) text += name + "\n";
  if (text == stored) return {};
  return host.write_private_file(task, directory + "/" + kSafeguardsFile, text, IfExists::kReplace);
}

}  // namespace taffrail::cli
