// The keys and secrets of a node. A node cannot read outside its data directory, so its owner loads
// them, and hands a new set to Node::set_credentials() whenever a file changes.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "crypto/tls_context.h"
#include "security/users.h"

namespace taffrail::security {

/// How often the owner looks for changed files.
inline constexpr Duration kReloadInterval = 5_s;

/// What the files of SsoConfig hold.
struct SsoFiles {
  std::string client_secret = {};
  std::string trusted_pem = {};
};

/// Immutable once a node has it. New connections use the newest set.
struct Credentials {
  /// By listener; each listener with TLS has one.
  std::map<std::string, crypto::TlsContextPtr> listeners;
  /// The paths and passwords of their stores, by Kafka's names for one listener.
  std::map<std::string, std::string, std::less<>> store_properties;
  crypto::TlsContextPtr http;      ///< Null: plain HTTP.
  crypto::TlsContextPtr internal;  ///< From make_secret_context(); null: this node has no secret.
  crypto::TlsContextPtr oauth;     ///< The client's context for OauthConfig::keys_url.
  std::string oauth_keys;          ///< A JWK set from a file.
  std::string oauth_keys_token;    ///< The bearer token for OauthConfig::keys_url, if any.
  /// Users from files. They need no record in the metadata, and hide a stored user of their name.
  Users users;
  /// The passwords of those `users` whose files state a password. SCRAM derives such a user's keys
  /// with the salt that it would show for an unknown name, so the salt does not reveal the user.
  std::map<std::string, std::string, std::less<>> passwords;
  std::string users_setting = "security.users_file";  ///< The setting that names their file.
  /// Those `users` whose stored password replaces the given one, as in Bitnami's image, each with
  /// the variable that defines it.
  std::map<std::string, std::string, std::less<>> changeable_users;
  /// The node stores these at its start if the cluster has never stored a user.
  Users first_users;
  /// By listener: the users of its JAAS configuration, which may log in only there, with PLAIN.
  std::map<std::string, Users> plain_users;
  std::string token_key;  ///< delegation.token.secret.key; empty: tokens are disabled.
  /// The keys of security/gateway_login.h: gateway_key_of() each secret between nodes. This node
  /// logs in with the first, and accepts all.
  std::vector<std::string> gateway_keys;
  /// By listener with TLS: the certificates by which this node verifies other brokers, as PEM.
  /// The listener's own chain comes first.
  std::map<std::string, std::string> broker_authorities;
  /// What this node's gateway presents; nothing: plain HTTP.
  std::optional<crypto::TlsOptions> gateway_tls;
  SsoFiles sso;

  /// The certificates that the node presents or trusts, for health and metrics.
  struct Expiry {
    std::string what;  ///< "the certificate CN=tf-1 of listener SASL_SSL".
    WallTime at;
  };
  std::vector<Expiry> expiries;
  /// Why the files as they are now could not be loaded. The values above are then the last good
  /// ones.
  std::string trouble;
  /// A message for each listener whose certificate is not valid for its advertised address.
  std::vector<std::string> wrong_hosts;
};

using CredentialsPtr = std::shared_ptr<const Credentials>;

}  // namespace taffrail::security
