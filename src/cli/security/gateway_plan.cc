#include "cli/security/gateway_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/text.h"
#include "security/exposure.h"

namespace taffrail::cli {
namespace {

using crypto::ClientAuth;

class GatewayPlanner {
 public:
  GatewayPlanner(NodeConfig& config, CredentialSources& sources)
      : config_(config), gateway_(config.gateway), sources_(sources) {}

  Result<> run(Entropy& entropy, const std::string& directory, const KafkaSecurity* kafka) {
    if (config_.controller_only) return {};
    const bool is_named = !gateway_.listener.empty();
    name_ = is_named ? gateway_.listener : best_listener();
    if (!config_.listeners.contains(name_))
      return refuse("gateway.listener: this node has no listener {}", name_);
    if (is_on() || name_ != config_.listeners.begin()->first) gateway_.listener = name_;
    TRY(plan_authorities(directory, kafka));
    const bool needs_key =
        has_sasl(protocol()) || config_.security.acls == security::AclMode::kEnforce;
    if (needs_key && !sources_.secret.is_set()) sources_.own_secret = new_secret(entropy);
    if (!is_on()) {
      sources_.gateway.reset();
      return {};
    }
    TRY(check_certificates());
    TRY(check_sso());
    if (!is_named) TRY(check_default_listener());
    if (!sources_.own_secret.empty() && !is_only_seed())
      return refuse(
          "the gateway's own login is derived from the secret between nodes, and this node has "
          "none: give every node the same {}",
          kafka != nullptr ? "internal.secret (KAFKA_INTERNAL_SECRET)" : "internal.secret_file");
    for (const auto& [name, listener] : config_.listeners)
      if (const std::string& host = address_of(listener).host;
          std::ranges::count(gateway_.hosts, host) == 0)
        gateway_.hosts.push_back(host);
    return plan_tls();
  }

 private:
  template <class... Arguments>
  static std::unexpected<Error> refuse(fmt::format_string<Arguments...> format,
                                       Arguments&&... all) {
    return fail(Errc::kInvalid, fmt::format(format, std::forward<Arguments>(all)...));
  }
  static const Endpoint& address_of(const ListenerConfig& at) {
    return at.advertised.host.empty() ? at.bind : at.advertised;
  }

  bool is_on() const { return !gateway_.bind.host.empty(); }
  bool is_exposed() const { return !security::is_loopback(gateway_.bind.host); }
  bool is_only_seed() const { return config_.seeds == std::vector{address_of(config_.internal)}; }
  security::Protocol protocol() const { return config_.listeners.at(name_).security.protocol; }
  ClientAuth client_auth(const std::string& name) const {
    const auto tls = sources_.listeners.find(name);
    return tls == sources_.listeners.end() ? ClientAuth::kNone : tls->second.client_auth;
  }
  bool can_serve_callers(const std::string& name) const {
    return client_auth(name) == ClientAuth::kNone ||
           (client_auth(name) == ClientAuth::kRequested &&
            has_sasl(config_.listeners.at(name).security.protocol));
  }

  // In a container, a listener that advertises loopback or another port than its own is meant for
  // clients outside, and does not lead to the other brokers from here.
  std::string best_listener() const {
    const auto rank = [&](const auto& entry) {
      const auto& [name, at] = entry;
      return std::tuple(can_serve_callers(name), client_auth(name) != ClientAuth::kRequired,
                        has_sasl(at.security.protocol), !security::is_loopback(address_of(at).host),
                        address_of(at).port == at.bind.port, has_tls(at.security.protocol));
    };
    return std::ranges::max_element(config_.listeners, {}, rank)->first;
  }

  Result<> plan_authorities(const std::string& directory, const KafkaSecurity* kafka) {
    const std::string& file = gateway_.trusted;
    if (!has_tls(protocol())) {
      if (file.empty()) return {};
      return refuse("gateway.trusted would have no effect, because the listener {} has no TLS",
                    name_);
    }
    if (!file.empty()) {
      sources_.broker_authorities[name_].store = {"gateway.trusted",
                                                  file.starts_with('/') ? file : directory + file};
    } else if (is_on() && kafka != nullptr && kafka->sources.listeners.contains(name_)) {
      // Kafka's brokers verify each other by their trust store.
      const TrustSources& trusted = kafka->sources.listeners.at(name_).trusted;
      if (trusted.store.is_set()) sources_.broker_authorities[name_] = trusted;
    }
    return {};
  }

  Result<> check_certificates() const {
    if (can_serve_callers(name_)) return {};
    return refuse(
        "gateway.listener: the listener {} {}, and the gateway cannot present the certificate of "
        "a caller. Name a listener with SASL that requires no certificate, or remove gateway.bind",
        name_,
        client_auth(name_) == ClientAuth::kRequired ? "requires clients' certificates"
                                                    : "identifies clients only by certificates");
  }

  Result<> check_sso() const {
    if (gateway_.sso.issuer.empty()) return {};
    if (!gateway_.console)
      return refuse("gateway.sso.* would have no effect, because gateway.console is false");
    const auto& offered = config_.listeners.at(name_).security.mechanisms;
    if (std::ranges::count(offered, security::Mechanism::kOauthBearer) > 0) return {};
    return refuse(
        "single sign-on gives the brokers each user's token, but the listener {} lacks the "
        "mechanism OAUTHBEARER. Add it, or name another listener in gateway.listener",
        name_);
  }

  /// Only the operator may decide to open a listener to more clients than can reach it.
  Result<> check_default_listener() const {
    const bool others_identify = std::ranges::any_of(config_.listeners, [&](const auto& each) {
      return has_sasl(each.second.security.protocol) ||
             client_auth(each.first) != ClientAuth::kNone;
    });
    if (!has_sasl(protocol()) && others_identify)
      return refuse(
          "the gateway can use only the listener {0}, so its callers would need no login, although "
          "another listener identifies its clients. If that is intended, set gateway.listener = "
          "\"{0}\"",
          name_);
    if (is_exposed() && security::is_loopback(config_.listeners.at(name_).bind.host))
      return refuse(
          "gateway.bind would open the listener {0}, which is on loopback, to other machines. If "
          "that is intended, set gateway.listener = \"{0}\"",
          name_);
    return {};
  }

  Result<> plan_tls() {
    if (!gateway_.tls && protocol() == security::Protocol::kSaslPlaintext && is_exposed())
      return refuse(
          "the gateway's callers would send their passwords to {} in plain text: set gateway.tls = "
          "true and tls.certificate, or gateway.tls = false if the network is protected in another "
          "way",
          gateway_.bind.text());
    gateway_.tls = gateway_.tls.value_or(has_tls(protocol()));
    if (!*gateway_.tls) return {};
    if (has_tls(protocol())) sources_.gateway = sources_.listeners.at(name_);
    TlsSources& tls = *sources_.gateway;
    if (!tls.certificate.is_set()) return refuse("gateway.tls needs tls.certificate");
    tls.client_auth = ClientAuth::kNone;
    tls.trusted = {};
    tls.host.clear();
    return {};
  }

  NodeConfig& config_;
  GatewayConfig& gateway_;
  CredentialSources& sources_;
  std::string name_;  ///< The chosen listener.
};

}  // namespace

std::vector<GivenSetting> gateway_settings_of_variables(Host& host) {
  std::vector<GivenSetting> given;
  for (const NodeSetting& setting : node_settings()) {
    if (!setting.key.starts_with("gateway.")) continue;
    std::string variable = "TAFFRAIL_" + upper_case(setting.key);
    std::ranges::replace(variable, '.', '_');
    const std::string text = host.environment(variable).value_or("");
    if (text.empty()) continue;
    const std::string_view kind = setting.kind;
    SettingValue value = text;
    if (kind == "list") value = pieces_of(text, ",");
    if (kind == "flag" && (text == "true" || text == "false")) value = text == "true";
    if (const auto number = parse_number(text); number && kind == "bytes") value = *number;
    given.push_back({setting.key, std::move(value), variable});
  }
  return given;
}

Result<> plan_gateway(Entropy& entropy, const std::string& directory, const KafkaSecurity* kafka,
                      NodeConfig& config, NodeSecurity& planned) {
  if (const GatewayConfig& gateway = config.gateway;
      gateway.bind.host.empty() && (gateway.tls || !gateway.hosts.empty()))
    planned.warnings.emplace_back(
        "gateway.hosts and gateway.tls have no effect, because gateway.bind is not set");
  if (config.gateway.bind.host.empty() && config.gateway.sso != security::SsoConfig())
    planned.warnings.emplace_back("gateway.sso.* has no effect, because gateway.bind is not set");
  return GatewayPlanner(config, planned.sources).run(entropy, directory, kafka);
}

std::string gateway_url(const Endpoint& at, bool tls) {
  return fmt::format("{}://{}", tls ? "https" : "http", at.text());
}

}  // namespace taffrail::cli
