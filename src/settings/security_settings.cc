// The settings of TLS, logins, access rules, the gateway and the bucket. None holds a secret.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "settings/setting_rows.h"

namespace taffrail::setting_rows {
namespace {

/// A string, or a list of strings. A single string stands for a list of one.
Result<std::vector<std::string>> list_of_given(const GivenSetting& given) {
  if (const auto* many = std::get_if<std::vector<std::string>>(&given.value)) return *many;
  if (const auto* one = std::get_if<std::string>(&given.value)) return std::vector{*one};
  return refuse_setting(given, "a list of strings");
}

template <class Value>
using FieldOf = std::function<Value&(NodeConfig&, const std::string& listener)>;
#define FIELD_OF(member) \
  [=](NodeConfig& c, [[maybe_unused]] const std::string& name) -> auto& { return c.member; }

/// A setting whose field may belong to a listener. `read` gives the value, and `show` its text.
template <class Value, class Read, class Show>
NodeSetting converted(SettingName name, const char* kind, std::string range, FieldOf<Value> field,
                      std::string help, Read read, Show show) {
  const auto value = [=](const NodeConfig& c, const std::string& listener) -> SettingValue {
    NodeConfig copy = c;
    return show(field(copy, listener));
  };
  return {name.key,
          name.kafka,
          kind,
          std::move(range),
          text_of(value({}, "")),
          std::move(help),
          name.type,
          [=](NodeConfig& c, const GivenSetting& given, const std::string& listener) -> Result<> {
            field(c, listener) = TRY(read(given));
            return {};
          },
          value};
}

/// "a, b or c".
std::string alternatives(const std::vector<std::string>& words) {
  if (words.empty()) return "";
  return fmt::format("{} or {}", fmt::join(words.begin(), words.end() - 1, ", "), words.back());
}

/// `words` are the allowed values; empty: any.
NodeSetting one_text(SettingName name, FieldOf<std::string> field, std::string help,
                     const std::vector<std::string>& words = {}) {
  const auto read = [=](const GivenSetting& given) -> Result<std::string> {
    std::string text = TRY(text_of_given(given));
    if (words.empty() || std::ranges::count(words, text) > 0) return text;
    return refuse_setting(given, alternatives(words));
  };
  return converted(name, "text", alternatives(words), std::move(field), std::move(help), read,
                   std::identity());
}

NodeSetting many_texts(SettingName name, FieldOf<std::vector<std::string>> field, std::string help,
                       const std::vector<std::string>& words = {}) {
  const auto read = [=](const GivenSetting& given) -> Result<std::vector<std::string>> {
    std::vector<std::string> list = TRY(list_of_given(given));
    for (const std::string& text : list)
      if (text.empty() || (!words.empty() && std::ranges::count(words, text) == 0))
        return refuse_setting(
            given, "a list of " + (words.empty() ? "non-empty strings" : alternatives(words)));
    return list;
  };
  return converted(name, "list", alternatives(words), std::move(field), std::move(help), read,
                   std::identity());
}

/// A time that may be 0.
NodeSetting time_or_zero(SettingName name, int64_t max, FieldOf<Duration> field, const char* help) {
  return converted(
      name, "ms", fmt::format("0 to {}", max), std::move(field), help,
      [=](const GivenSetting& given) -> Result<Duration> {
        return Duration::from_ms(TRY(number_of(given, 0, max)));
      },
      [](Duration time) { return time.ms(); });
}

NodeSetting listener_protocol() {
  constexpr const char* kProtocols = "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
  return {"listen.<NAME>.protocol",
          "listener.security.protocol.map",
          "text",
          kProtocols,
          "",
          "Whether clients of this listener use TLS (SSL), log in (SASL), or both. The default is "
          "the listener's name if that is a protocol, and otherwise PLAINTEXT.",
          {},
          [](NodeConfig& c, const GivenSetting& g, const std::string& name) -> Result<> {
            const auto protocol = security::parse_protocol(TRY(text_of_given(g)));
            if (!protocol) return refuse_setting(g, kProtocols);
            c.listeners[name].security.protocol = *protocol;
            return {};
          },
          [](const NodeConfig& c, const std::string& name) {
            const auto found = c.listeners.find(name);
            constexpr auto kPlain = security::Protocol::kPlaintext;
            const auto protocol =
                found == c.listeners.end() ? kPlain : found->second.security.protocol;
            const bool is_implied =
                protocol == kPlain && security::parse_protocol(name).value_or(kPlain) == kPlain;
            return std::string(is_implied ? "" : name_of(protocol));
          }};
}

NodeSetting listener_mechanisms() {
  using Mechanisms = std::vector<security::Mechanism>;
  const std::string all = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";
  return converted<Mechanisms>(
      {"listen.<NAME>.mechanisms", "sasl.enabled.mechanisms"}, "list", all,
      FIELD_OF(listeners[name].security.mechanisms),
      "How clients of this listener may log in. The default is both SCRAM mechanisms. With TLS the "
      "default also includes PLAIN, and OAUTHBEARER if oauth.keys is set.",
      [=](const GivenSetting& given) -> Result<Mechanisms> {
        Mechanisms mechanisms;
        for (const std::string& text : TRY(list_of_given(given))) {
          const auto mechanism = security::parse_mechanism(text);
          if (!mechanism)
            return refuse_setting(given,
                                  fmt::format("a list of {}; {} is not supported", all, text));
          if (std::ranges::count(mechanisms, *mechanism) == 0) mechanisms.push_back(*mechanism);
        }
        return mechanisms;
      },
      [](const Mechanisms& mechanisms) {
        std::vector<std::string> names;
        for (const security::Mechanism each : mechanisms) names.emplace_back(name_of(each));
        return names;
      });
}

NodeSetting acl_mode() {
  const std::vector<std::string> modes{"off", "warn", "enforce"};  // As AclMode.
  return {"security.acls",
          "authorizer.class.name",
          "text",
          alternatives(modes),
          "",
          "Whether ACLs are enforced: enforce, warn or off. With warn, a forbidden request is "
          "logged and carried out, unless it changes users or ACLs. The default is enforce if any "
          "listener uses logins or client certificates, and otherwise off.",
          {},
          [=](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
            const auto found = std::ranges::find(modes, TRY(text_of_given(g)));
            if (found == modes.end()) return refuse_setting(g, alternatives(modes));
            c.security.acls = static_cast<security::AclMode>(found - modes.begin());
            return {};
          },
          [=](const NodeConfig& c, const std::string&) {
            bool is_implied = c.security.acls == security::AclMode::kOff;
            for (const auto& [name, listener] : c.listeners)
              is_implied &= listener.security.protocol == security::Protocol::kPlaintext;
            return is_implied ? "" : modes[static_cast<size_t>(c.security.acls)];
          }};
}

NodeSetting oauth_keys() {
  return {"oauth.keys",
          "sasl.oauthbearer.jwks.endpoint.url",
          "text",
          "",
          "",
          "The keys that sign tokens, as a JWK set: a file, or an https or http address.",
          {},
          [](NodeConfig& c, const GivenSetting& g, const std::string&) -> Result<> {
            const std::string text = TRY(text_of_given(g));
            const bool is_address = text.starts_with("https://") || text.starts_with("http://");
            if (!is_address && text.contains("://"))
              return refuse_setting(g, "a file, or an https or http address");
            c.security.oauth.keys_url = is_address ? text : "";
            c.security.oauth.keys_file = is_address ? "" : text;
            return {};
          },
          [](const NodeConfig& c, const std::string&) {
            return c.security.oauth.keys_url + c.security.oauth.keys_file;
          }};
}

/// The rows "tls.*", for the TlsConfig that `of` gives.
std::vector<NodeSetting> tls_settings(const FieldOf<security::TlsConfig>& of) {
#define TLS_FIELD(member) \
  [=](NodeConfig& c, const std::string& name) -> auto& { return of(c, name).member; }
  return {
      one_text(
          {"tls.certificate", "ssl.keystore.location"}, TLS_FIELD(certificate),
          "The file with this node's certificate, its chain and its key: PEM, PKCS#12 or JKS."),
      one_text({"tls.key"}, TLS_FIELD(key),
               "The PEM file with the key, if the key is not in the certificate's file."),
      one_text({"tls.password_file", "ssl.keystore.password"}, TLS_FIELD(password_file),
               "A file with the password of the certificate's file or of the key."),
      one_text({"tls.client_auth", "ssl.client.auth"}, TLS_FIELD(client_auth),
               "Whether clients present a certificate: none (the default), requested or required.",
               {"none", "requested", "required"}),
      one_text(
          {"tls.trusted", "ssl.truststore.location"}, TLS_FIELD(trusted),
          "The file with the authorities that sign clients' certificates: PEM, PKCS#12 or JKS."),
      one_text({"tls.trusted_password_file", "ssl.truststore.password"},
               TLS_FIELD(trusted_password_file),
               "A file with the password of the trust store in tls.trusted."),
      many_texts({"tls.versions", "ssl.enabled.protocols"}, TLS_FIELD(versions),
                 "The versions of TLS that clients may use. The default is TLSv1.2 and TLSv1.3.",
                 {"TLSv1.2", "TLSv1.3"}),
      many_texts({"tls.suites", "ssl.cipher.suites"}, TLS_FIELD(suites),
                 "The cipher suites that clients may use, by their IANA names."),
  };
#undef TLS_FIELD
}

std::vector<NodeSetting> connection_settings() {
  return {
      one_text({"internal.secret_file", "internal.secret.file"}, FIELD_OF(security.secret_file),
               "A file with the secret that authenticates nodes to each other and encrypts their "
               "connections. During a rotation, it may hold a second accepted secret."),
      flag(
          {"internal.plaintext", "internal.plaintext"}, FIELD(security.internal_plaintext),
          "Whether nodes may connect to each other without authentication or encryption. Combine "
          "it with internal.secret_file only while you introduce the secret to a running cluster."),
      listener_protocol(),
      listener_mechanisms(),
      one_text({"listen.<NAME>.principal_rules", "ssl.principal.mapping.rules"},
               FIELD_OF(listeners[name].security.principal_rules),
               "Rules in Kafka's syntax that turn the subject of a client's certificate into the "
               "name of a user."),
      time_or_zero(
          {"listen.<NAME>.reauth_ms", "connections.max.reauth.ms"}, kExpiryMaxMs,
          FIELD_OF(listeners[name].security.reauth_max),
          "Time after which a client of this listener must log in again. 0 sets no limit."),
      flag({"tls.self_check"}, FIELD(security.tls_self_check),
           "Whether a new node refuses to start if clients would reject its certificate, judging "
           "by the certificates of cluster.seeds. Turn it off if clients do not verify "
           "certificates or host names."),
      flag({"http.tls"}, FIELD(security.http_tls),
           "Whether the HTTP endpoint uses TLS, with the certificate of tls.certificate."),
  };
}

std::vector<NodeSetting> user_settings() {
  return {
      acl_mode(),
      many_texts({"security.super_users", "super.users"}, FIELD_OF(security.super_users),
                 "Principals that may do everything, such as User:admin."),
      flag({"security.allow_without_rules", "allow.everyone.if.no.acl.found"},
           FIELD(security.allow_without_rules),
           "Whether everyone may use a resource that no access rule matches."),
      one_text({"security.users_file", "security.users.file"}, FIELD_OF(security.users_file),
               "A file of further users, with a line NAME=PASSWORD for each. They are not stored "
               "in the cluster's metadata."),
  };
}

std::vector<NodeSetting> token_settings() {
  return {
      one_text({"oauth.issuer", "sasl.oauthbearer.expected.issuer"},
               FIELD_OF(security.oauth.issuer), "The issuer that an OAUTHBEARER token must name."),
      many_texts({"oauth.audiences", "sasl.oauthbearer.expected.audience"},
                 FIELD_OF(security.oauth.audiences), "A token must name one of these audiences."),
      flag({"oauth.any_issuer"}, FIELD(security.oauth.any_issuer),
           "Whether any issuer is accepted. That is unsafe if the keys also sign the tokens of "
           "other tenants."),
      flag({"oauth.any_audience"}, FIELD(security.oauth.any_audience),
           "Whether any audience is accepted. Tokens for other services can then log in."),
      oauth_keys(),
      one_text({"oauth.keys_token_file"}, FIELD_OF(security.oauth.keys_token_file),
               "A file with a bearer token for fetching oauth.keys."),
      one_text({"oauth.proxy"}, FIELD_OF(security.oauth.proxy),
               "The proxy for fetching oauth.keys, as http://HOST:PORT."),
      flag({"oauth.plaintext"}, FIELD(security.oauth.plaintext),
           "Whether oauth.keys may use plain HTTP beyond loopback. Whoever can alter the response "
           "can log in as any user."),
      one_text({"oauth.trusted"}, FIELD_OF(security.oauth.trusted),
               "The file with the certificate authorities that verify the HTTPS server in "
               "oauth.keys. The "
               "default is the system's authorities."),
      time_ms({"oauth.keys_refresh_ms", "sasl.oauthbearer.jwks.endpoint.refresh.ms"},
              FIELD(security.oauth.keys_refresh),
              "Interval at which the signing keys are fetched again from oauth.keys."),
      one_text({"oauth.subject_claim", "sasl.oauthbearer.sub.claim.name"},
               FIELD_OF(security.oauth.subject_claim),
               "The claim that holds the name of the user."),
      one_text({"oauth.groups_claim"}, FIELD_OF(security.oauth.groups_claim),
               "The claim that lists the user's groups, such as groups or realm_access.roles."),
      time_or_zero({"oauth.clock_skew_ms", "sasl.oauthbearer.clock.skew.seconds"}, 3'600'000,
                   FIELD_OF(security.oauth.clock_skew),
                   "How far the clocks of the issuer and this node may differ."),
      one_text({"tokens.key_file", "delegation.token.secret.key"},
               FIELD_OF(security.token_key_file),
               "A file with the key from which the passwords of delegation tokens are derived; the "
               "same on every node. Without it, delegation tokens are disabled."),
      time_ms({"tokens.lifetime_ms", "delegation.token.max.lifetime.ms"},
              FIELD(security.token_lifetime_max),
              "Time after which a delegation token can no longer be renewed.", kExpiryMaxMs),
      time_ms({"tokens.renew_ms", "delegation.token.expiry.time.ms"},
              FIELD(security.token_renew_within),
              "Time after which a delegation token expires unless it is renewed.", kExpiryMaxMs),
  };
}

std::vector<NodeSetting> gateway_settings() {
  return {
      converted<Endpoint>(
          {"gateway.bind"}, "address", "HOST:PORT or off", FIELD_OF(gateway.bind),
          "Address on which the node's gateway serves the schema registry, records and the console "
          "over HTTP. If it is not set, the node starts no gateway.",
          [](const GivenSetting& given) -> Result<Endpoint> {
            const auto* text = std::get_if<std::string>(&given.value);
            if (text != nullptr && *text == "off") return Endpoint();
            const Result<Endpoint> at = Endpoint::parse(text != nullptr ? *text : "");
            if (at && !at->host.empty()) return at;
            return refuse_setting(given, "\"HOST:PORT\" or \"off\"");
          },
          [](const Endpoint& at) { return at.host.empty() ? std::string() : at.text(); }),
      one_text({"gateway.listener"}, FIELD_OF(gateway.listener),
               "The listener through which the gateway and schema validation connect to the "
               "brokers. The default is a listener with SASL if there is any."),
      many_texts({"gateway.hosts"}, FIELD_OF(gateway.hosts),
                 "Host names by which clients reach the gateway. You need not list IP addresses, "
                 "names without a dot, names that end in .local or .internal, or names that the "
                 "node advertises."),
      converted<std::optional<bool>>(
          {"gateway.tls"}, "flag", "true or false", FIELD_OF(gateway.tls),
          "Whether the gateway speaks HTTPS, with the node's certificate. The default is true if "
          "its listener uses TLS.",
          [](const GivenSetting& given) -> Result<std::optional<bool>> {
            if (const auto* value = std::get_if<bool>(&given.value)) return std::optional(*value);
            return refuse_setting(given, "true or false");
          },
          [](std::optional<bool> tls) { return tls ? SettingValue(*tls) : std::string(); }),
      one_text({"gateway.trusted"}, FIELD_OF(gateway.trusted),
               "The file with the authorities that sign the brokers' certificates. It is needed "
               "only if the node's certificate file lacks those authorities."),
      flag(
          {"gateway.console"}, [](auto& c) -> auto& { return c.gateway.console; },
          "Whether the gateway serves the console."),
      flag(
          {"gateway.console_read_only"},
          [](auto& c) -> auto& { return c.gateway.console_read_only; },
          "Whether the gateway refuses every change from the console. Programs can still "
          "register schemas and write records."),
      plain({"gateway.memory_bytes"}, "bytes", "0, or at least 67108864", FIELD(gateway.memory),
            "The gateway's memory budget. 0 means a quarter of the available memory, or three "
            "quarters for a gateway in its own container.",
            [](ByteCount& into, const GivenSetting& given) -> Result<> {
              into = static_cast<ByteCount>(TRY(number_of(given, 0, INT64_MAX)));
              if (into > 0 && into < 64_MiB)
                return refuse_setting(given, "0, or at least 67108864");
              return {};
            }),
  };
}

std::vector<NodeSetting> sso_settings() {
  return {
      one_text({"gateway.sso.issuer"}, FIELD_OF(gateway.sso.issuer),
               "The OpenID Connect provider at which the console's users log in."),
      one_text({"gateway.sso.client_id"}, FIELD_OF(gateway.sso.client_id),
               "The console's client id at the provider."),
      one_text({"gateway.sso.client_secret_file"}, FIELD_OF(gateway.sso.client_secret_file),
               "A file with the client's secret, unless the client is public."),
      many_texts({"gateway.sso.scopes"}, FIELD_OF(gateway.sso.scopes),
                 "The scopes to request besides openid."),
      many_texts({"gateway.sso.parameters"}, FIELD_OF(gateway.sso.parameters),
                 "Further parameters of the authorization request, as NAME=VALUE."),
      flag({"gateway.sso.use_id_token"}, FIELD(gateway.sso.use_id_token),
           "Whether the brokers get the ID token instead of the access token."),
      one_text({"gateway.sso.trusted"}, FIELD_OF(gateway.sso.trusted),
               "The file with the authorities that verify the provider's certificate."),
      one_text({"gateway.sso.proxy"}, FIELD_OF(gateway.sso.proxy),
               "The proxy for reaching the provider, as http://HOST:PORT."),
      flag({"gateway.sso.plaintext"}, FIELD(gateway.sso.plaintext),
           "Whether the provider may use plain HTTP beyond loopback, which is unsafe (see "
           "oauth.plaintext)."),
  };
}

std::vector<NodeSetting> tier_settings() {
  return {
      one_text({"tier.url"}, FIELD_OF(tier.url),
               "The bucket for backups and tiered topics, as s3://BUCKET or s3://BUCKET/PREFIX. "
               "Every node needs the same url and endpoint, including separate controllers."),
      one_text({"tier.endpoint"}, FIELD_OF(tier.endpoint),
               "The https or http address of the S3 service, without the bucket's name."),
      one_text({"tier.region"}, FIELD_OF(tier.region), "The region for which requests are signed."),
      flag({"tier.path_style"}, FIELD(tier.path_style),
           "Whether requests name the bucket in their path instead of their host name."),
      one_text({"tier.credentials"}, FIELD_OF(tier.credentials),
               "The source of the keys for the bucket. No other source is tried. Temporary keys "
               "are renewed halfway through their lifetime.",
               {"file", "web-identity", "container", "instance"}),
      one_text({"tier.credentials_file"}, FIELD_OF(tier.credentials_file),
               "A file that sets aws_access_key_id, aws_secret_access_key and optionally "
               "aws_session_token. A change takes effect within a minute. If tier.credentials is "
               "web-identity or container, the file holds a token instead, which is optional for "
               "container."),
      one_text({"tier.credentials_url"}, FIELD_OF(tier.credentials_url),
               "The address of the token service (web-identity), of the container's credentials "
               "(container), or of the metadata service (instance)."),
      one_text({"tier.role"}, FIELD_OF(tier.role),
               "The ARN of the role that a web identity assumes."),
      one_text({"tier.trusted_file"}, FIELD_OF(tier.trusted_file),
               "A PEM file with the certificate authorities for tier.endpoint and "
               "tier.credentials_url. By default the system's authorities are used."),
      one_text({"tier.encryption"}, FIELD_OF(tier.encryption),
               "The server-side encryption that each upload asks for. The value bucket leaves the "
               "choice to the bucket's default.",
               {"bucket", "AES256", "aws:kms", "aws:kms:dsse"}),
      one_text({"tier.encryption_key"}, FIELD_OF(tier.encryption_key),
               "The id, alias or ARN of the KMS key that each upload names. By default the "
               "service chooses the key."),
      size_bytes(
          {"tier.memory_bytes"}, 4 << 20, int64_t{1} << 46, FIELD(tier.memory),
          "Memory that each shard may use for the bucket, half for uploads and half for reads."),
  };
}

}  // namespace

std::vector<NodeSetting> security_settings() {
  std::vector<NodeSetting> rows = connection_settings();
  for (NodeSetting& row : user_settings()) rows.push_back(std::move(row));
  for (NodeSetting& row : token_settings()) rows.push_back(std::move(row));
  for (NodeSetting& row : tls_settings(FIELD_OF(security.tls))) rows.push_back(std::move(row));
  for (NodeSetting& row : tls_settings(FIELD_OF(listeners[name].security.tls))) {
    row.help = fmt::format("Replaces {} for this listener.", row.key);
    row.key.insert(0, "listen.<NAME>.");
    if (!row.kafka.empty()) row.kafka.insert(0, "listener.name.<name>.");
    rows.push_back(std::move(row));
  }
  for (NodeSetting& row : gateway_settings()) rows.push_back(std::move(row));
  for (NodeSetting& row : sso_settings()) rows.push_back(std::move(row));
  for (NodeSetting& row : tier_settings()) rows.push_back(std::move(row));
  return rows;
}

#undef FIELD_OF

}  // namespace taffrail::setting_rows
