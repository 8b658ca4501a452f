#include "cli/security/client_security.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "cli/kafka/properties.h"
#include "cli/security/login_modules.h"
#include "cli/security/sources.h"
#include "client/security.h"

namespace taffrail::cli {
namespace {

constexpr auto kClientTlsProperties =
    std::to_array<std::string_view>({"enable.ssl.certificate.verification",
                                     "ssl.ca.location",
                                     "ssl.ca.pem",
                                     "ssl.certificate.location",
                                     "ssl.certificate.pem",
                                     "ssl.cipher.suites",
                                     "ssl.crl.location",
                                     "ssl.enabled.protocols",
                                     "ssl.endpoint.identification.algorithm",
                                     "ssl.engine.factory.class",
                                     "ssl.key.location",
                                     "ssl.key.password",
                                     "ssl.key.pem",
                                     "ssl.keystore.certificate.chain",
                                     "ssl.keystore.key",
                                     "ssl.keystore.location",
                                     "ssl.keystore.password",
                                     "ssl.keystore.type",
                                     "ssl.truststore.certificates",
                                     "ssl.truststore.location",
                                     "ssl.truststore.password",
                                     "ssl.truststore.type"});
constexpr auto kClientLoginClasses = std::to_array<std::string_view>(
    {"sasl.client.callback.handler.class", "sasl.login.callback.handler.class", "sasl.login.class",
     "sasl.oauthbearer.jwt.retriever.class"});
constexpr auto kClientLoginProperties = std::to_array<std::string_view>(
    {"sasl.jaas.config", "sasl.mechanism", "sasl.mechanisms", "sasl.oauthbearer.token.endpoint.url",
     "sasl.password", "sasl.username"});

class ClientSecurityReader {
 public:
  explicit ClientSecurityReader(const Properties& properties) : properties_(properties) {}

  std::optional<security::Protocol> protocol() const {
    return security::parse_protocol(upper_case(get("security.protocol", "PLAINTEXT")));
  }

  Result<crypto::TlsContextPtr> tls(Task& task, Session& session) const {
    for (const char* name : {"ssl.crl.location", "ssl.engine.factory.class"})
      if (!get(name).empty()) return refuse(name, "it is not supported");
    if (lower_case(get("enable.ssl.certificate.verification", "true")) != "true")
      return refuse(
          "enable.ssl.certificate.verification",
          "the broker's certificate is always verified; name its authority in ssl.ca.location");
    TlsSources sources{
        .certificate = TRY(one_of({"ssl.keystore.location", "ssl.keystore.certificate.chain",
                                   "ssl.certificate.location", "ssl.certificate.pem"})),
        .key = TRY(one_of({"ssl.keystore.key", "ssl.key.location", "ssl.key.pem"})),
        .store_password = TRY(one_of({"ssl.keystore.password"})),
        .key_password = TRY(one_of({"ssl.key.password"})),
        .trusted = {TRY(one_of({"ssl.truststore.location", "ssl.truststore.certificates",
                                "ssl.ca.location", "ssl.ca.pem"})),
                    TRY(one_of({"ssl.truststore.password"}))},
        .versions = kafka_list(get("ssl.enabled.protocols")),
        .suites = kafka_list(get("ssl.cipher.suites"))};
    if (sources.key.is_set() && !sources.certificate.is_set())
      return refuse(sources.key.setting, "the key has no certificate");
    if (!sources.trusted.store.is_set() || get("ssl.ca.location") == "probe")
      sources.trusted = {
          TRY(find_system_authorities(task, session.host, "ssl.truststore.location"))};
    Entropy& entropy = session.runtime.entropy();
    std::vector<std::string> warnings;
    crypto::TlsOptions options = TRY(read_tls_options(
        entropy, sources,
        [&](const Source& source) { return read_source(task, session.host, source); }, &warnings));
    for (const std::string& warning : warnings) TRY(session.out.note(task, printable(warning)));
    if (!options.tls_1_2 && !options.tls_1_3)
      return refuse("ssl.enabled.protocols", "only TLSv1.2 and TLSv1.3 are supported");
    if (constexpr const char* kCheck = "ssl.endpoint.identification.algorithm";
        properties_.contains(kCheck)) {
      const std::string check = lower_case(get(kCheck, "none"));
      if (check != "https" && check != "none") return refuse(kCheck, "it must be https or empty");
      options.verify_host = check == "https";
    }
    return crypto::make_client_context(entropy, options);
  }

  Result<> read_login(Task& task, Host& host, client::ClientSecurity& into) const {
    into.mechanism =
        security::parse_mechanism(upper_case(get("sasl.mechanism", get("sasl.mechanisms"))));
    if (!into.mechanism)
      return refuse(
          "sasl.mechanism",
          "it must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER; GSSAPI, which is "
          "Kafka's default, is not supported");
    for (const std::string_view name : kClientLoginClasses)
      if (!get(name).empty() && !is_built_in_class(get(name)))
        return refuse(name, "Java classes cannot be loaded");
    std::map<std::string, std::string> options = TRY(jaas_options(task, host));
    if (into.mechanism == security::Mechanism::kOauthBearer)
      return use_token_file(task, host, into);
    into.user = get("sasl.username", options["username"]);
    into.password = get("sasl.password", options["password"]);
    into.is_delegation_token = lower_case(options["tokenauth"]) == "true";
    if (!into.user.empty() && !into.password.empty()) return {};
    return fail(Errc::kInvalid,
                "the login needs a user and a password: set sasl.jaas.config, or sasl.username and "
                "sasl.password");
  }

 private:
  static std::unexpected<Error> refuse(std::string_view property, std::string_view why) {
    return fail(Errc::kInvalid, fmt::format("{}: {}", property, why));
  }

  std::string get(std::string_view name, const std::string& otherwise = {}) const {
    const auto found = properties_.find(std::string(name));
    const std::string value(found == properties_.end() ? "" : trimmed(found->second));
    return value.empty() ? otherwise : value;
  }

  /// A property whose name ends in ".location" names a file.
  Result<Source> one_of(std::initializer_list<std::string_view> names) const {
    Source source;
    for (const std::string_view name : names) {
      if (get(name).empty()) continue;
      if (source.is_set()) return refuse(name, fmt::format("{} is set too", source.setting));
      source.setting = name;
      (name.ends_with(".location") ? source.path : source.text) = get(name);
    }
    return source;
  }

  Result<std::map<std::string, std::string>> jaas_options(Task& task, Host& host) const {
    std::string origin = "sasl.jaas.config";
    Result<std::vector<security::JaasModule>> modules;
    if (!get(origin).empty()) {
      modules = security::parse_jaas_config(get(origin));
    } else if (get("sasl.username").empty()) {
      NamedJaasFile file = TRY(read_jaas_file(task, host, jaas_file_of_java(host)));
      origin = file.path;
      modules = file.sections["KafkaClient"];
    }
    if (!modules) return refuse(origin, modules.error().message);
    if (modules->size() > 1) return refuse(origin, "a client must have exactly one login module");
    if (const Result<> known = check_login_modules(*modules); !known)
      return refuse(origin, known.error().message);
    return modules->empty() ? std::map<std::string, std::string>() : modules->front().options;
  }

  /// The file is read for each login, because another program renews the token in it.
  Result<> use_token_file(Task& task, Host& host, client::ClientSecurity& into) const {
    constexpr const char* kUrl = "sasl.oauthbearer.token.endpoint.url";
    const Source file{kUrl, path_of_file_url(get(kUrl))};
    if (!file.is_set())
      return refuse(kUrl,
                    "it must name a file that holds the token, as in file:///run/token; tokens "
                    "are not fetched from an issuer");
    into.bearer_token = [&host, file](Task& t) -> Result<std::string> {
      return std::string(trimmed(TRY(read_source(t, host, file))));
    };
    if (TRY(into.bearer_token(task)).empty()) return refuse(kUrl, file.path + " is empty");
    return {};
  }

  const Properties& properties_;
};

}  // namespace

bool acts_on_security(const Properties& properties, std::string_view name) {
  if (name == "security.protocol") return true;
  const auto protocol = ClientSecurityReader(properties).protocol();
  if (!protocol) return false;
  return (has_tls(*protocol) && std::ranges::count(kClientTlsProperties, name) > 0) ||
         (has_sasl(*protocol) && std::ranges::count(kClientLoginProperties, name) +
                                         std::ranges::count(kClientLoginClasses, name) >
                                     0);
}

Result<std::shared_ptr<const client::ClientSecurity>> client_security(
    Task& task, Session& session, const Properties& properties) {
  const ClientSecurityReader reader(properties);
  const auto protocol = reader.protocol();
  if (!protocol)
    return fail(Errc::kInvalid,
                "security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
  if (protocol == security::Protocol::kPlaintext) return nullptr;
  client::ClientSecurity wanted;
  if (has_tls(*protocol)) wanted.tls = TRY(reader.tls(task, session));
  if (has_sasl(*protocol)) TRY(reader.read_login(task, session.host, wanted));
  return std::make_shared<const client::ClientSecurity>(std::move(wanted));
}

}  // namespace taffrail::cli
