#include "cli/security/node_security.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/text/strings.h"
#include "cli/security/oauth_plan.h"
#include "crypto/digest.h"
#include "security/exposure.h"
#include "security/principal_rules.h"

namespace taffrail::cli {
namespace {

bool is_security_key(const std::string& key) {
  if (key.starts_with("listen.")) return !key.ends_with(".bind") && !key.ends_with(".advertise");
  for (const char* start : {"tls.", "security.", "oauth.", "tokens.", "http.tls",
                            "internal.secret_file", "internal.plaintext"})
    if (key.starts_with(start)) return true;
  return false;
}

std::string client_auth_of(const NodeConfig& config, const security::ListenerSecurity& listener) {
  if (!has_tls(listener.protocol)) return "none";
  for (const std::string& word : {listener.tls.client_auth, config.security.tls.client_auth})
    if (!word.empty()) return word;
  return "none";
}

bool maps_principals(const security::ListenerSecurity& listener) {
  return listener.principal_rules != security::ListenerSecurity().principal_rules;
}

class SecurityPlanner {
 public:
  SecurityPlanner(const NodeConfig& config, const std::string& directory,
                  const KafkaSecurity* kafka)
      : config_(config), security_(config.security), directory_(directory), kafka_(kafka) {
    if (kafka != nullptr) out_.sources = kafka->sources;
  }

  Result<NodeSecurity> run(Task& task, Host& host, Entropy& entropy) {
    CredentialSources& sources = out_.sources;
    take_file(sources.secret, "internal.secret_file", "internal.secret.file",
              security_.secret_file);
    take_file(sources.users_file, "security.users_file", "security.users.file",
              security_.users_file);
    take_file(sources.token_key, "tokens.key_file", "tokens.key_file", security_.token_key_file);
    for (const auto& [name, listener] : config_.listeners) {
      TRY(check_listener(name, listener.security));
      if (has_tls(listener.security.protocol)) TRY(plan_listener(name, listener));
      warn_if_nobody_can_log_in(name, listener.security);
    }
    TRY(plan_http());
    if (config_.gateway.tls == true) take_tls(sources.gateway.emplace(), "tls.", security_.tls);
    TRY(plan_tokens(task, host));
    if (!config_.gateway.bind.host.empty() && !config_.controller_only)
      TRY(plan_sso(task, host, config_.gateway.sso, directory_, /*is_of_flags=*/false, sources));
    TRY(check_unused());
    TRY(check_rules());
    TRY(plan_links(entropy));
    return std::move(out_);
  }

 private:
  template <class... Arguments>
  static std::unexpected<Error> refuse(fmt::format_string<Arguments...> format,
                                       Arguments&&... all) {
    return fail(Errc::kInvalid, fmt::format(format, std::forward<Arguments>(all)...));
  }

  /// The name of a setting in the configuration that the user wrote.
  const char* named(const char* ours, const char* kafkas) const { return kafka_ ? kafkas : ours; }

  template <class Test>
  bool any_listener(Test test) const {
    return std::ranges::any_of(config_.listeners,
                               [&](const auto& each) { return test(each.second.security); });
  }

  void take_file(Source& into, const std::string& key, const std::string& path) const {
    if (!path.empty()) into = {key, path.starts_with('/') ? path : directory_ + path};
  }
  void take_file(Source& into, const char* ours, const char* kafkas,
                 const std::string& path) const {
    take_file(into, named(ours, kafkas), path);
  }

  void take_tls(TlsSources& into, const std::string& prefix, const security::TlsConfig& tls) const {
    if (!tls.certificate.empty()) into.key = {};  // That key belongs to another certificate.
    take_file(into.certificate, prefix + "certificate", tls.certificate);
    take_file(into.key, prefix + "key", tls.key);
    take_file(into.store_password, prefix + "password_file", tls.password_file);
    take_file(into.trusted.store, prefix + "trusted", tls.trusted);
    take_file(into.trusted.password, prefix + "trusted_password_file", tls.trusted_password_file);
    into.client_auth = parse_client_auth(tls.client_auth).value_or(into.client_auth);
    if (!tls.versions.empty()) into.versions = tls.versions;
    if (!tls.suites.empty()) into.suites = tls.suites;
  }

  Result<> check_listener(const std::string& name,
                          const security::ListenerSecurity& listener) const {
    const security::ListenerSecurity unset;
    const char* idle = nullptr;
    if (!has_sasl(listener.protocol)) {
      if (!listener.mechanisms.empty()) idle = "mechanisms";
      if (listener.reauth_max != unset.reauth_max) idle = "reauth_ms";
    }
    if (!has_tls(listener.protocol)) {
      if (listener.tls != unset.tls) idle = "tls";
      if (maps_principals(listener)) idle = "principal_rules";
    }
    if (idle != nullptr)
      return refuse("listen.{0}.{1} would have no effect, because listen.{0}.protocol is {2}", name,
                    idle, name_of(listener.protocol));
    if (has_sasl(listener.protocol) && listener.mechanisms.empty())
      return refuse("listen.{}.mechanisms is empty, so no client could log in", name);
    if (!maps_principals(listener)) return {};
    const auto rules = security::PrincipalRules::parse(listener.principal_rules);
    if (rules) return {};
    return refuse("{} of the listener {}: {}",
                  named("principal_rules", "ssl.principal.mapping.rules"), name,
                  rules.error().message);
  }

  /// Stored users can log in with PLAIN too, but a cluster set up as for Kafka has none.
  void warn_if_nobody_can_log_in(const std::string& name,
                                 const security::ListenerSecurity& listener) {
    const CredentialSources& sources = out_.sources;
    if (kafka_ == nullptr || listener.mechanisms != std::vector{security::Mechanism::kPlain} ||
        sources.plain_users.contains(name) || !sources.users.empty() || sources.users_file.is_set())
      return;
    out_.warnings.push_back(fmt::format(
        "the listener {} has no user_NAME option, so only users that the cluster has stored can "
        "log in. Set listener.name.{}.plain.sasl.jaas.config, or name a JAAS file in KAFKA_OPTS",
        name, lower_case(name)));
  }

  Result<> plan_listener(const std::string& name, const ListenerConfig& at) {
    const security::ListenerSecurity& listener = at.security;
    TlsSources& tls = out_.sources.listeners[name];
    tls.host = (at.advertised.host.empty() ? at.bind : at.advertised).host;
    take_tls(tls, "tls.", security_.tls);
    take_tls(tls, fmt::format("listen.{}.tls.", name), listener.tls);
    if (!tls.certificate.is_set())
      return refuse("the listener {} is {}, and has no certificate: set {}", name,
                    name_of(listener.protocol), named("tls.certificate", "ssl.keystore.location"));
    if (tls.client_auth == crypto::ClientAuth::kNone) {
      // Kafka's mapping rules are common to all listeners; see check_unused().
      const bool has_rules = kafka_ == nullptr && maps_principals(listener);
      if (!listener.tls.trusted.empty() || has_rules)
        return refuse(
            "listen.{0}.{1} would have no effect, because the listener asks for no client's "
            "certificate: set listen.{0}.tls.client_auth to required",
            name, has_rules ? "principal_rules" : "tls.trusted");
      tls.trusted = {};
    } else if (!tls.trusted.store.is_set()) {
      // The system's authorities would let anyone in who has a certificate for a web site.
      return refuse(
          "the listener {} asks for clients' certificates, and trusts no authority: set {}", name,
          named("tls.trusted", "ssl.truststore.location"));
    }
    return {};
  }

  Result<> plan_http() {
    if (!security_.http_tls) return {};
    TlsSources& tls = out_.sources.http.emplace();
    take_tls(tls, "tls.", security_.tls);
    tls.client_auth = crypto::ClientAuth::kNone;
    tls.trusted = {};
    if (!tls.certificate.is_set()) return refuse("http.tls needs tls.certificate");
    return {};
  }

  Result<> plan_tokens(Task& task, Host& host) {
    const security::OauthConfig& oauth = security_.oauth;
    if (!any_listener([](const security::ListenerSecurity& listener) {
          return std::ranges::count(listener.mechanisms, security::Mechanism::kOauthBearer) > 0;
        })) {
      if (oauth == security::OauthConfig()) return {};
      return refuse(
          "the settings oauth.* would have no effect, because no listener has the "
          "mechanism OAUTHBEARER");
    }
    return plan_oauth(task, host, oauth, directory_, kafka_ != nullptr, out_.sources);
  }

  bool asks_for_certificates() const {
    return std::ranges::any_of(out_.sources.listeners, [](const auto& each) {
      return each.second.client_auth != crypto::ClientAuth::kNone;
    });
  }

  Result<> check_unused() {
    if (!asks_for_certificates() && any_listener(maps_principals))
      out_.warnings.emplace_back(
          "ssl.principal.mapping.rules has no effect, because no listener asks for clients' "
          "certificates: set ssl.client.auth to required");
    if (security_.tls != security::TlsConfig() && out_.sources.listeners.empty() &&
        !security_.http_tls && !out_.sources.gateway)
      return refuse(
          "the settings tls.* would have no effect, because no listener uses TLS: set "
          "listen.NAME.protocol to SSL or SASL_SSL");
    if (!asks_for_certificates() && !security_.tls.trusted.empty())
      return refuse(
          "tls.trusted would have no effect, because no listener asks for clients' "
          "certificates: set tls.client_auth to required");
    if (any_listener([](const auto& listener) { return has_sasl(listener.protocol); })) return {};
    for (const Source& source : {out_.sources.users_file, out_.sources.token_key})
      if (source.is_set())
        return refuse("{} would have no effect, because no listener is SASL_SSL or SASL_PLAINTEXT",
                      source.setting);
    return {};
  }

  Result<> check_rules() {
    const char* super_users = named("security.super_users", "super.users");
    for (const std::string& principal : security_.super_users)
      if (!principal.starts_with("User:") || principal == "User:")
        return refuse("{}: \"{}\" is not of the form User:NAME", super_users, principal);
    for (const std::string& principal : security_.super_users)
      if (principal.contains(",User:"))
        out_.warnings.push_back(fmt::format(
            "{}: \"{}\" is one principal; super.users separates principals with a semicolon",
            super_users, principal));
    if (security_.acls == security::AclMode::kOff) {
      if (!security_.super_users.empty())
        out_.warnings.push_back(fmt::format(
            "{} has no effect, because access rules are off: every client may do everything",
            super_users));
      return {};
    }
    if (security_.allow_without_rules || config_.controller_only) return {};
    if (security_.super_users.empty())
      return refuse(
          "access rules are on, and nobody could create the first rule: name a principal "
          "such as User:admin in {}, or {}",
          super_users, named("set security.acls = \"off\"", "remove authorizer.class.name"));
    const bool identifies = asks_for_certificates() || any_listener([](const auto& listener) {
                              return has_sasl(listener.protocol);
                            });
    if (!identifies && security_.acls == security::AclMode::kEnforce &&
        std::ranges::count(security_.super_users, "User:ANONYMOUS") == 0)
      return refuse(
          "access rules are enforced, and no listener identifies its clients, so no "
          "principal of {} could connect: add a listener with SASL or client certificates",
          super_users);
    return {};
  }

  void protect_links_by_password() {
    constexpr uint32_t kIterations = 200'000;
    out_.sources.link_secret = crypto::pbkdf2(crypto::Hash::kSha256, kafka_->link_password,
                                              "taffrail controllers", kIterations);
    out_.warnings.emplace_back(
        "nodes prove their SASL password to each other. It must be the same on all nodes, cannot "
        "change in a rolling restart, and an eavesdropper can try to guess it. Give every node the "
        "same internal.secret (KAFKA_INTERNAL_SECRET)");
  }

  Result<> plan_links(Entropy& entropy) {
    const bool is_protected =
        security_.acls != security::AclMode::kOff || any_listener([](const auto& listener) {
          return listener.protocol != security::Protocol::kPlaintext;
        });
    const ListenerConfig& internal = config_.internal;
    if (out_.sources.secret.is_set() || security_.internal_plaintext ||
        security::is_loopback(internal.bind.host))
      return {};
    if (kafka_ ? kafka_->has_plain_links : !is_protected) {
      if (is_protected)
        out_.warnings.push_back(fmt::format(
            "the listeners for controllers and between brokers are PLAINTEXT, so whoever reaches "
            "{} "
            "bypasses TLS, logins and access rules. To protect that port, give every node the same "
            "internal.secret (KAFKA_INTERNAL_SECRET)",
            internal.bind.text()));
      return {};
    }
    if (kafka_ == nullptr)
      return refuse(
          "clients are checked, but whoever reaches {} would be taken for a node: write the output "
          "of `openssl rand -base64 32` to a file, copy it to every node, and name it in "
          "internal.secret_file. If that port is protected in another way, set internal.plaintext "
          "= true",
          internal.bind.text());
    const bool is_only_seed =
        config_.seeds ==
        std::vector{internal.advertised.host.empty() ? internal.bind : internal.advertised};
    if ((!is_only_seed || config_.controller_only) && !kafka_->link_password.empty()) {
      protect_links_by_password();
      return {};
    }
    if (!is_only_seed)
      return refuse(
          "the listener for controllers or between brokers is protected, and nodes prove a shared "
          "secret to each other in its place: set internal.secret (KAFKA_INTERNAL_SECRET) on every "
          "node to the same output of `openssl rand -base64 32`, or name a file with it in "
          "internal.secret.file. If whoever reaches {} may read and change all data, set "
          "internal.plaintext=true (KAFKA_INTERNAL_PLAINTEXT) instead",
          internal.bind.text());
    out_.sources.secret = {.setting = "internal.secret", .text = new_secret(entropy)};
    out_.warnings.emplace_back(
        "internal.secret is not set, so this node uses a random secret and no other node can "
        "connect "
        "to it. For a cluster of several nodes, give them all the same internal.secret "
        "(KAFKA_INTERNAL_SECRET)");
    return {};
  }

  const NodeConfig& config_;
  const security::SecurityConfig& security_;
  const std::string& directory_;
  const KafkaSecurity* kafka_;
  NodeSecurity out_;
};

}  // namespace

void resolve_security_defaults(NodeConfig& config, const std::set<std::string>& given) {
  // Earlier versions served plain text under any name. Their configurations have no security key.
  if (std::ranges::none_of(given, is_security_key)) return;
  using enum security::Mechanism;
  const security::OauthConfig& oauth = config.security.oauth;
  bool identifies = false;
  for (auto& [name, at] : config.listeners) {
    security::ListenerSecurity& listener = at.security;
    if (!given.contains(fmt::format("listen.{}.protocol", name)))
      listener.protocol = security::parse_protocol(upper_case(name)).value_or(listener.protocol);
    if (has_sasl(listener.protocol) && !given.contains(fmt::format("listen.{}.mechanisms", name))) {
      listener.mechanisms = {kScramSha256, kScramSha512};
      // These two send a password or token as it is.
      if (has_tls(listener.protocol)) listener.mechanisms.push_back(kPlain);
      if (has_tls(listener.protocol) && !(oauth.keys_url + oauth.keys_file).empty())
        listener.mechanisms.push_back(kOauthBearer);
    }
    identifies |= has_sasl(listener.protocol) || client_auth_of(config, listener) != "none";
  }
  if (identifies && !given.contains("security.acls"))
    config.security.acls = security::AclMode::kEnforce;
}

Result<NodeSecurity> plan_security(Task& task, Host& host, Entropy& entropy,
                                   const NodeConfig& config, const std::string& directory,
                                   const KafkaSecurity* kafka) {
  return SecurityPlanner(config, directory, kafka).run(task, host, entropy);
}

std::string new_secret(Entropy& entropy) { return to_base64(entropy.bytes(32), Base64::kUrl); }

}  // namespace taffrail::cli
