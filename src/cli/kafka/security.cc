// Translates Kafka's properties for TLS, logins and access rules, and the variables with which its
// container images stand in for them.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/bitnami.h"
#include "cli/kafka/translation.h"
#include "cli/security/login_modules.h"

namespace taffrail::cli {
namespace {

constexpr const char* kImageSecrets = "/etc/kafka/secrets/";
constexpr const char* kAuthorizer = "authorizer.class.name";

class SecurityTranslation {
 public:
  SecurityTranslation(KafkaTranslation& translation, const KafkaMachine& machine)
      : t_(translation), machine_(machine), sources_(translation.out.security.sources) {}

  Result<> run() {
    const Result<> done = read_all();
    // A flaw explains any error, and a reference would otherwise become a password.
    for (const auto& [property, value] : t_.properties())
      if (!value.flaw.empty() && t_.used.contains(property)) TRY(reject(property, value.flaw));
    return done;
  }

 private:
  Result<> read_all() {
    TRY(read_links());
    for (const auto& [name, protocol] : t_.listeners.of_clients) {
      listener_ = name;
      if (has_tls(protocol)) TRY(read_tls(protocol));
      if (has_sasl(protocol)) TRY(read_sasl());
    }
    listener_.clear();
    if (has_logins_) TRY(read_users_and_tokens());
    return read_rules();
  }

  /// Earlier versions ran without the security that such a property asks for, unless a listener was
  /// protected. So only then does it stop a node that has data.
  Result<> reject(std::string_view property, std::string_view why) {
    if (is_for_this_version()) return t_.refuse(property, why);
    t_.object(property, why);
    return {};
  }
  bool is_for_this_version() const {
    return t_.listeners.some_are_protected ||
           !t_.get("internal.secret", t_.get("internal.secret.file", t_.get("security.acls")))
                .empty();
  }

  /// The form of `name` that is in effect for the current listener and `mechanism`.
  std::string find(std::string_view name, std::string_view mechanism = {}) {
    const std::string prefix = fmt::format("listener.name.{}.", lower_case(listener_));
    std::string property = fmt::format("{}{}.{}", prefix, lower_case(mechanism), name);
    if (t_.get(property).empty()) property = prefix + std::string(name);
    if (t_.get(property).empty()) property = name;
    t_.used.insert(property);
    return property;
  }
  std::string get(std::string_view name) { return t_.get(find(name)); }

  void remember_file_of(const std::string& property) {
    const std::string& origin = t_.properties().at(property).origin;
    if (origin.contains(':') && !t_.properties().at(property).is_reference)
      sources_.files_with_secrets.insert(origin.substr(0, origin.rfind(':')));
  }
  Source value_in(std::string_view name, bool is_secret = true) {
    const std::string property = find(name);
    if (is_secret && !t_.get(property).empty()) remember_file_of(property);
    return {.setting = property, .text = t_.get(property)};
  }
  Source file_in(std::string_view name) {
    const std::string property = find(name);
    const std::string path = t_.get(property);
    return {property, mounted(path)};
  }
  std::string mounted(const std::string& path) const {
    return machine_.host == nullptr
               ? path
               : mounted_path_of(*machine_.task, *machine_.host, machine_.files, path);
  }
  bool exists(const std::string& path) const {
    return machine_.host == nullptr ||
           machine_.host->path_exists(*machine_.task, path).value_or(true);
  }
  /// The images of Apache and Confluent replace the common property by a file that `variable`
  /// names.
  Source or_of_image(Source source, const char* variable) {
    const std::string file = get(variable);
    if (file.empty() || source.setting.starts_with("listener.name.")) return source;
    // The scripts look at these variables only if a listener's name ends in SSL.
    if (source.is_set() && !exists(kImageSecrets + file)) {
      t_.note(variable, fmt::format("there is no such file in {}, so {} applies", kImageSecrets,
                                    source.setting));
      return source;
    }
    return {t_.properties().at(find(variable)).origin, kImageSecrets + file};
  }
  Result<Source> either(const Source& one, const Source& other) const {
    if (one.is_set() && other.is_set())
      return t_.refuse(other.setting, fmt::format("{} is set too", one.setting));
    return one.is_set() ? one : other;
  }

  Result<> set_time(const std::string& key, const std::string& property, int64_t unit_ms = 1) {
    if (t_.get(property).empty()) return {};
    const std::optional<int64_t> number = parse_java_number(t_.get(property));
    if (!number || *number < 0)
      return t_.refuse(property, "it must be a whole number of 0 or more");
    const int64_t ms = std::min(*number, kExpiryMaxMs / unit_ms) * unit_ms;
    if (ms / unit_ms != *number)
      t_.note(property, fmt::format("{} is replaced by {}, the nearest supported value", *number,
                                    ms / unit_ms));
    return t_.set(key, ms, property);
  }
  Result<> set_text(const std::string& key, const std::string& property) {
    return t_.get(property).empty() ? Result<>() : t_.set(key, t_.get(property), property);
  }
  Result<> set_flag(const std::string& key, const std::string& property) {
    const std::string word = lower_case(t_.get(property));
    if (word.empty()) return {};
    if (word != "true" && word != "false") return reject(property, "it must be true or false");
    return t_.set(key, word == "true", property);
  }
  Result<> check_class(const std::string& property) {
    if (t_.get(property).empty() || is_built_in_class(t_.get(property))) return {};
    return reject(
        property,
        fmt::format(
            "the class {} is not supported, and Java classes cannot be loaded: remove the property",
            t_.get(property)));
  }

  std::string of_bitnami(std::string key, const std::string& otherwise = {}) {
    std::ranges::replace(key, '_', '.');
    return machine_.is_bitnami ? t_.use(key, otherwise) : "";
  }

  /// The password with which Kafka's nodes log in to `listener`; empty if none suffices there.
  /// `role` is the listener's word in the names of properties.
  std::string password_of_nodes(const std::string& listener, security::Protocol protocol,
                                const std::string& role) {
    if (!has_sasl(protocol)) return {};
    listener_ = listener;
    TlsSources tls;
    const bool needs_certificate =
        has_tls(protocol) &&
        (!read_client_auth(protocol, tls) || tls.client_auth == crypto::ClientAuth::kRequired);
    auto modules = login_modules(t_.use(fmt::format("sasl.mechanism.{}.protocol", role)));
    listener_.clear();
    if (!modules || needs_certificate) return {};
    return modules->empty() ? of_bitnami(role + ".password") : modules->front().options["password"];
  }

  /// What may stand in for internal.secret: a password whose holder gets all records from Kafka.
  std::string find_link_password() {
    const auto& [name, protocol] = *t_.listeners.of_controllers.begin();
    if (protocol != security::Protocol::kPlaintext)
      return password_of_nodes(name, protocol, "controller");
    const auto between = t_.listeners.of_clients.find(t_.listeners.between);
    // Separate controllers do not know the brokers' password.
    if (between == t_.listeners.of_clients.end() || t_.get("process.roles") == "broker") return {};
    return password_of_nodes(between->first, between->second, "inter.broker");
  }

  Result<> read_links() {
    t_.out.security.has_plain_links = !t_.listeners.links_are_protected;
    sources_.secret = TRY(either(file_in("internal.secret.file"), value_in("internal.secret")));
    // A variable cannot easily hold two lines.
    std::ranges::replace(sources_.secret.text, ',', '\n');
    const std::string between = find("security.inter.broker.protocol");
    if (!t_.listeners.some_are_protected && upper_case(t_.get(between, "PLAINTEXT")) != "PLAINTEXT")
      TRY(reject(between, "no listener has this protocol"));
    if (!sources_.secret.is_set() && t_.listeners.of_controllers.size() == 1)
      t_.out.security.link_password = find_link_password();
    return set_flag("internal.plaintext", find("internal.plaintext"));
  }

  Result<> read_client_auth(security::Protocol protocol, TlsSources& tls) {
    std::string property = fmt::format("listener.name.{}.ssl.client.auth", lower_case(listener_));
    std::string word =
        t_.get(property, of_bitnami(fmt::format("tls.{}.client.auth", lower_case(listener_))));
    // As in Kafka, the common property does not apply to a listener with SASL.
    if (word.empty() && !has_sasl(protocol)) {
      property = "ssl.client.auth";
      word = t_.get(property, of_bitnami("tls.client.auth", "required"));
    }
    t_.used.insert(property);
    const auto client_auth = parse_client_auth(word.empty() ? "none" : lower_case(word));
    if (!client_auth) return t_.refuse(property, "it must be required, requested or none");
    tls.client_auth = *client_auth;
    return {};
  }

  Result<> read_versions(TlsSources& tls) {
    const std::string property = find("ssl.enabled.protocols");
    tls.versions = kafka_list(t_.get(property));
    if (std::erase_if(tls.versions,
                      [](const auto& one) { return one != "TLSv1.2" && one != "TLSv1.3"; }) == 0)
      return {};
    constexpr const char* kSupported = "only TLSv1.2 and TLSv1.3 are supported";
    if (tls.versions.empty()) return t_.refuse(property, kSupported);
    t_.note(property, kSupported);
    return {};
  }

  /// A site whose brokers check no host names has certificates that need not fit them.
  Result<> read_name_check() {
    const std::string name = "ssl.endpoint.identification.algorithm";
    for (const std::string& property :
         {name, fmt::format("listener.name.{}.{}", lower_case(listener_), name)})
      if (t_.properties().contains(property) && t_.get(property).empty()) {
        t_.used.insert(property);
        return t_.set("tls.self_check", false, property);
      }
    return {};
  }

  Result<> read_tls(security::Protocol protocol) {
    for (const char* name : {"ssl.engine.factory.class", "principal.builder.class"})
      TRY(check_class(find(name)));
    for (const char* name : {"ssl.provider", "security.providers"})
      if (!get(name).empty()) return t_.refuse(find(name), "Java's providers cannot be loaded");
    for (const char* name : {"ssl.keystore.type", "ssl.truststore.type"})
      if (const std::string type = upper_case(get(name));
          !type.empty() && type != "JKS" && type != "PKCS12" && type != "PEM")
        return t_.refuse(find(name), "it must be JKS, PKCS12 or PEM");
    TlsSources& tls = sources_.listeners[listener_];
    tls.certificate =
        TRY(either(or_of_image(file_in("ssl.keystore.location"), "ssl.keystore.filename"),
                   value_in("ssl.keystore.certificate.chain", false)));
    tls.key = value_in("ssl.keystore.key");
    tls.store_password = or_of_image(value_in("ssl.keystore.password"), "ssl.keystore.credentials");
    tls.key_password = or_of_image(value_in("ssl.key.password"), "ssl.key.credentials");
    tls.trusted = {
        TRY(either(or_of_image(file_in("ssl.truststore.location"), "ssl.truststore.filename"),
                   value_in("ssl.truststore.certificates", false))),
        or_of_image(value_in("ssl.truststore.password", false), "ssl.truststore.credentials")};
    if (machine_.is_bitnami) add_stores_of_bitnami(t_, machine_, tls);
    tls.suites = kafka_list(get("ssl.cipher.suites"));
    TRY(read_versions(tls));
    TRY(read_name_check());
    TRY(read_client_auth(protocol, tls));
    return set_text(fmt::format("listen.{}.principal_rules", listener_),
                    find("ssl.principal.mapping.rules"));
  }

  Source jaas_file() const {
    if (!machine_.files.jaas.empty()) return {"the mounted JAAS file", machine_.files.jaas};
    Source file = jaas_file_of_java(*machine_.host);
    file.path = mounted(file.path);
    // Earlier versions of Bitnami's image wrote this file from their variables.
    const bool is_generated =
        machine_.is_bitnami && !exists(file.path) &&
        std::ranges::count(paths_of_images(ImagePath::kJaas, ""), file.path) > 0;
    return is_generated ? Source() : file;
  }

  /// The login modules of the current listener for `mechanism`, from where Kafka takes them.
  Result<std::vector<security::JaasModule>> login_modules(const std::string& mechanism) {
    const std::string property = fmt::format("listener.name.{}.{}.sasl.jaas.config",
                                             lower_case(listener_), lower_case(mechanism));
    t_.used.insert(property);
    std::string origin = property;
    Result<std::vector<security::JaasModule>> modules;
    if (!t_.get(property).empty()) {
      remember_file_of(property);
      modules = security::parse_jaas_config(t_.get(property));
    } else if (machine_.host != nullptr) {
      NamedJaasFile file = TRY(read_jaas_file(*machine_.task, *machine_.host, jaas_file()));
      const std::string own = lower_case(listener_) + ".KafkaServer";
      modules = file.sections[file.sections.contains(own) ? own : "KafkaServer"];
      origin = file.path;
      if (!modules->empty()) sources_.files_with_secrets.insert(file.path);
    }
    if (!modules) return t_.refuse(origin, modules.error().message);
    if (const Result<> known = check_login_modules(*modules); !known)
      return t_.refuse(origin, known.error().message);
    return modules;
  }

  Result<> read_plain_users(const security::JaasModule& module) {
    constexpr std::string_view kUser = "user_";
    for (const auto& [option, password] : module.options) {
      if (!option.starts_with(kUser)) continue;
      if (option == kUser || password.empty())
        return fail(Errc::kInvalid,
                    fmt::format("the JAAS configuration of the listener {} has a user "
                                "without a name or a password",
                                listener_));
      sources_.plain_users[listener_].emplace(option.substr(kUser.size()), password);
    }
    return {};
  }

  /// Kafka's brokers could log in to each other only if this user had been written to ZooKeeper.
  void read_user_of_zookeeper(const std::string& mechanism, security::JaasModule& module) {
    const std::string& user = module.options["username"];
    const std::string& password = module.options["password"];
    if (t_.get("zookeeper.connect").empty() || listener_ != t_.listeners.between || user.empty() ||
        password.empty() || mechanism != t_.get("sasl.mechanism.inter.broker.protocol"))
      return;
    sources_.first_passwords[user] = password;
    t_.note("zookeeper.connect",
            fmt::format("a new cluster has only the brokers' own SCRAM user, {}. Create "
                        "the others with kafka-configs --bootstrap-server",
                        user));
  }

  /// Kafka has no such properties. They are named as the settings, with a dot for each '_'.
  Result<> read_own_oauth() {
    const auto property_of = [&](std::string key) {
      std::ranges::replace(key, '_', '.');
      return *t_.used.insert(key).first;
    };
    for (const char* key : {"oauth.plaintext", "oauth.any_issuer", "oauth.any_audience"})
      TRY(set_flag(key, property_of(key)));
    for (const char* key :
         {"oauth.keys_token_file", "oauth.proxy", "oauth.groups_claim", "oauth.trusted"})
      TRY(set_text(key, property_of(key)));
    return {};
  }

  Result<> read_oauth() {
    std::vector<std::string> values;
    const auto in_effect = [&](std::string_view name) {
      const std::string property = find(fmt::format("sasl.oauthbearer.{}", name), "OAUTHBEARER");
      values.push_back(t_.get(property));
      return property;
    };
    TRY(check_class(in_effect("jwt.validator.class")));
    if (const std::string url = in_effect("jwks.endpoint.url"); !t_.get(url).empty()) {
      const std::string path = path_of_file_url(t_.get(url));
      if (path.empty() && !t_.get(url).starts_with("https://") &&
          !t_.get(url).starts_with("http://"))
        return t_.refuse(url, "it must begin with https://, http:// or file:");
      TRY(t_.set("oauth.keys", path.empty() ? t_.get(url) : path, url));
    }
    TRY(read_own_oauth());
    TRY(set_text("oauth.issuer", in_effect("expected.issuer")));
    TRY(set_text("oauth.subject_claim", in_effect("sub.claim.name")));
    const std::string audience = in_effect("expected.audience");
    TRY(t_.set("oauth.audiences", kafka_list(t_.get(audience)), audience));
    // As in Kafka, these count only if no value is expected.
    for (const char* claim : {"issuer", "audience"}) {
      const std::string waiver = in_effect(fmt::format("allow.unverified.{}", claim));
      if (t_.get(in_effect(fmt::format("expected.{}", claim))).empty() &&
          lower_case(t_.get(waiver)) != "false")
        TRY(set_flag(fmt::format("oauth.any_{}", claim), waiver));
    }
    TRY(set_time("oauth.keys_refresh_ms", in_effect("jwks.endpoint.refresh.ms")));
    TRY(set_time("oauth.clock_skew_ms", in_effect("clock.skew.seconds"), 1000));
    if (!oauth_values_.empty() && values != oauth_values_)
      return fail(Errc::kInvalid,
                  fmt::format("the properties sasl.oauthbearer.* of the listener {} differ "
                              "from another listener's, which is not supported",
                              listener_));
    oauth_values_ = values;
    return {};
  }

  Result<> read_mechanism(const std::string& name, security::Mechanism mechanism) {
    TRY(check_class(find("sasl.server.callback.handler.class", name)));
    std::vector<security::JaasModule> modules = TRY(login_modules(name));
    has_login_sources_ |= !modules.empty() || mechanism == security::Mechanism::kOauthBearer;
    if (modules.empty() && mechanism == security::Mechanism::kPlain)
      plain_listeners_.push_back(listener_);
    for (security::JaasModule& module : modules) {
      if (module.class_name == kScramModule && name.starts_with("SCRAM"))
        read_user_of_zookeeper(name, module);
      if (mechanism == security::Mechanism::kPlain && module.class_name == kPlainModule)
        TRY(read_plain_users(module));
      if (mechanism != security::Mechanism::kOauthBearer || module.class_name != kOauthModule)
        continue;
      if (const std::string& path = module.options["ssl.truststore.location"]; !path.empty())
        sources_.oauth_trusted = {{"ssl.truststore.location of OAuthBearerLoginModule", path},
                                  {.text = module.options["ssl.truststore.password"]}};
    }
    return mechanism == security::Mechanism::kOauthBearer ? read_oauth() : Result<>();
  }

  Result<> read_sasl() {
    has_logins_ = true;
    TRY(check_class(find("principal.builder.class")));
    const std::string property = find("sasl.enabled.mechanisms");
    const std::vector<std::string> names = kafka_list(upper_case(
        t_.get(property, machine_.is_bitnami ? "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" : "GSSAPI")));
    for (const std::string& name : names) {
      const auto mechanism = security::parse_mechanism(name);
      if (!mechanism)
        return t_.refuse(property,
                         fmt::format("{}{} is not supported; list only PLAIN, SCRAM-SHA-256, "
                                     "SCRAM-SHA-512 or OAUTHBEARER",
                                     name, t_.get(property).empty() ? ", the default," : ""));
      TRY(read_mechanism(name, *mechanism));
    }
    TRY(t_.set(fmt::format("listen.{}.mechanisms", listener_), names, property));
    // Kafka has this limit for each mechanism.
    const std::string reauth =
        find("connections.max.reauth.ms", names.empty() ? "" : names.front());
    for (const std::string& name : names)
      if (const std::string other = find("connections.max.reauth.ms", name);
          t_.get(other) != t_.get(reauth))
        return t_.refuse(other, "all mechanisms of a listener must have the same limit");
    return set_time(fmt::format("listen.{}.reauth_ms", listener_), reauth);
  }

  Result<> read_users_and_tokens() {
    sources_.users_file = file_in("security.users.file");
    sources_.token_key = value_in("delegation.token.secret.key");
    if (!sources_.token_key.is_set()) sources_.token_key = value_in("delegation.token.master.key");
    TRY(set_time("tokens.lifetime_ms", find("delegation.token.max.lifetime.ms")));
    TRY(set_time("tokens.renew_ms", find("delegation.token.expiry.time.ms")));
    if (!machine_.is_bitnami) return {};
    TRY(add_users_of_bitnami(t_, plain_listeners_));
    if (has_login_sources_ || !sources_.users.empty() || !sources_.plain_users.empty() ||
        sources_.users_file.is_set())
      return {};
    // Users can be stored through another listener or another node.
    const bool is_locked = !t_.get("controller.quorum.voters").contains(',') &&
                           std::ranges::all_of(t_.listeners.of_clients, [](const auto& one) {
                             return has_sasl(one.second);
                           });
    (is_locked ? t_.out.objections : t_.out.notes)
        .emplace_back(
            "Bitnami's default user is not created, because everyone knows its password: set "
            "KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS");
    return {};
  }

  Result<std::vector<std::string>> read_super_users() {
    std::vector<std::string> principals;
    const std::string all = get("super.users");
    for (const std::string_view piece : split_at(all, ";")) {
      const std::string_view one = trimmed(piece);
      if (one.starts_with("User:") && one != "User:")
        principals.emplace_back(one);
      else if (!one.empty())
        t_.note("super.users",
                fmt::format("\"{}\" is not of the form User:NAME, and matches no client", one));
    }
    TRY(t_.set("security.super_users", principals, "super.users"));
    return principals;
  }

  Result<> read_rules() {
    constexpr const char* kAllowAll = "allow.everyone.if.no.acl.found";
    const std::string authorizer = get(kAuthorizer);
    const std::string mode = lower_case(get("security.acls"));
    // Without other providers of rules, Confluent's authorizer has only Kafka's.
    const std::string providers = t_.get("confluent.authorizer.access.rule.providers", "ZK_ACL");
    const bool is_plain_confluent =
        authorizer == "io.confluent.kafka.security.authorizer.ConfluentServerAuthorizer" &&
        (providers == "ZK_ACL" || providers == "KRAFT_ACL") &&
        t_.get("ldap.java.naming.provider.url").empty();
    if (!authorizer.empty() && !is_plain_confluent &&
        authorizer != "org.apache.kafka.metadata.authorizer.StandardAuthorizer" &&
        authorizer != "kafka.security.authorizer.AclAuthorizer" &&
        authorizer != "kafka.security.auth.SimpleAclAuthorizer")
      return reject(kAuthorizer,
                    "Java classes cannot be loaded, so its rules would not apply. Use "
                    "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    TRY(t_.set("security.acls",
               !mode.empty()        ? mode
               : authorizer.empty() ? "off"
                                    : "enforce",
               mode.empty() ? kAuthorizer : "security.acls"));
    if (authorizer.empty() && mode.empty()) return {};
    const std::vector<std::string> super_users = TRY(read_super_users());
    TRY(set_flag("security.allow_without_rules", find(kAllowAll)));
    if (is_for_this_version() || lower_case(t_.get(kAllowAll)) == "true" ||
        std::ranges::count(super_users, "User:ANONYMOUS") > 0)
      return {};
    // Earlier versions served everyone with this configuration. They stored no rules, so their
    // clients go on working, while rules that this version has stored stay in force.
    t_.object(kAuthorizer,
              fmt::format(
                  "every client is User:ANONYMOUS, and would be refused everything. Add a listener "
                  "with SASL or client certificates, set {}=true, or remove the property",
                  kAllowAll));
    return t_.set("security.allow_without_rules", true, kAllowAll);
  }

  KafkaTranslation& t_;
  const KafkaMachine& machine_;
  CredentialSources& sources_;
  std::string listener_;  ///< The listener that is being read; empty for common properties.
  bool has_logins_ = false;
  bool has_login_sources_ = false;  ///< A listener has a JAAS configuration, or takes tokens.
  std::vector<std::string> plain_listeners_;  ///< They offer PLAIN without a JAAS configuration.
  std::vector<std::string> oauth_values_;
};

}  // namespace

Result<> secure_broker(KafkaTranslation& translation, const KafkaMachine& machine) {
  return SecurityTranslation(translation, machine).run();
}

}  // namespace taffrail::cli
