// The security settings of a node. They name files and hold no secret: keys, passwords and secrets
// reach the node as Credentials (security/credentials.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/units.h"

namespace taffrail::security {

enum class Protocol : uint8_t { kPlaintext, kSsl, kSaslPlaintext, kSaslSsl };
constexpr bool has_tls(Protocol p) { return p == Protocol::kSsl || p == Protocol::kSaslSsl; }
constexpr bool has_sasl(Protocol p) {
  return p == Protocol::kSaslPlaintext || p == Protocol::kSaslSsl;
}

enum class Mechanism : uint8_t { kPlain, kScramSha256, kScramSha512, kOauthBearer };

/// Kafka's names: "SASL_SSL", "SCRAM-SHA-256".
std::string_view name_of(Protocol protocol);
std::string_view name_of(Mechanism mechanism);
std::optional<Protocol> parse_protocol(std::string_view name);
std::optional<Mechanism> parse_mechanism(std::string_view name);

enum class AclMode : uint8_t {
  kOff,
  kWarn,  ///< Refusals are only logged, except for changes of users and rules.
  kEnforce,
};

/// Where certificates and keys are, and what TLS may negotiate. Only the loader of Credentials
/// reads it. An empty value is not set.
struct TlsConfig {
  std::string certificate = {};    ///< A file in PEM, PKCS#12 or JKS.
  std::string key = {};            ///< A PEM file, if the key is not in `certificate`.
  std::string password_file = {};  ///< For `certificate` and `key`.
  std::string trusted = {};        ///< The authorities of clients' certificates.
  std::string trusted_password_file = {};
  std::string client_auth = {};  ///< "none", "requested" or "required".
  std::vector<std::string> versions = {};
  std::vector<std::string> suites = {};
  bool operator==(const TlsConfig&) const = default;
};

/// What an OAUTHBEARER token must state.
struct OauthConfig {
  std::string issuer;
  std::vector<std::string> audiences;  ///< The token must name one of them.
  std::string keys_url;                ///< The address of a JWK set; or see Credentials.
  Duration keys_refresh = 3600_s;
  std::string subject_claim = "sub";
  Duration clock_skew = 30_s;
  std::string keys_file = {};  ///< The source of Credentials::oauth_keys.
  std::string trusted = {};    ///< A file with the authorities of `keys_url`; empty: the system's.
  std::string keys_token_file = {};  ///< The source of Credentials::oauth_keys_token.
  std::string proxy = {};            ///< For `keys_url`: "http://HOST:PORT".
  bool plaintext = false;            ///< `keys_url` may use plain HTTP beyond loopback.
  bool any_issuer = false;
  bool any_audience = false;
  std::string groups_claim = {};  ///< If it is empty, nobody belongs to a group.
  bool operator==(const OauthConfig&) const = default;
};

/// The provider of OpenID Connect at which the console's users log in.
struct SsoConfig {
  std::string issuer = {};  ///< Empty: there is no single sign-on.
  std::string client_id = {};
  std::string client_secret_file = {};       ///< Empty for a public client.
  std::vector<std::string> scopes = {};      ///< Besides "openid".
  std::vector<std::string> parameters = {};  ///< NAME=VALUE, for the authorization request.
  bool use_id_token = false;  ///< The brokers get the ID token in place of the access token.
  // These three are as in OauthConfig.
  std::string trusted = {};
  std::string proxy = {};
  bool plaintext = false;
  bool operator==(const SsoConfig&) const = default;
};

/// How a listener identifies its clients.
struct ListenerSecurity {
  Protocol protocol = Protocol::kPlaintext;
  std::vector<Mechanism> mechanisms = {};   ///< At least one, if the protocol has SASL.
  std::string principal_rules = "DEFAULT";  ///< ssl.principal.mapping.rules.
  Duration reauth_max = {};                 ///< connections.max.reauth.ms; zero: no limit.
  TlsConfig tls = {};                       ///< Values that replace those of SecurityConfig::tls.
  bool operator==(const ListenerSecurity&) const = default;
};

/// Every value is final: defaults that depend on other settings are resolved by the loader.
struct SecurityConfig {
  AclMode acls = AclMode::kOff;
  std::vector<std::string> super_users;  ///< Principals with their type.
  bool allow_without_rules = false;      ///< allow.everyone.if.no.acl.found.
  /// With a secret: links without it are also accepted and dialled, while a cluster moves to it.
  /// Without a secret: the operator knows that links are not protected.
  bool internal_plaintext = false;
  bool http_tls = false;
  bool tls_self_check =
      true;  ///< Whether a certificate that clients would refuse stops a new node.
  OauthConfig oauth;
  Duration token_lifetime_max = 604'800_s;  ///< delegation.token.max.lifetime.ms.
  Duration token_renew_within = 86'400_s;   ///< delegation.token.expiry.time.ms.

  // The sources of Credentials. The node itself does not read them.
  TlsConfig tls = {};
  std::string secret_file = {};
  std::string users_file = {};
  std::string token_key_file = {};
  bool operator==(const SecurityConfig&) const = default;
};

}  // namespace taffrail::security
