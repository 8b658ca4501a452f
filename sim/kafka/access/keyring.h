// The keys of a run with security, as its operator holds them: certificates, the secret between
// brokers, the users of the brokers' files, and the key of an issuer of tokens.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/security.h"
#include "security/credentials.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/themes/security.h"

namespace taffrail::sim {

/// Every password and secret of a run begins with this text, so that a search finds them all.
inline constexpr std::string_view kSecretMark = "s3cr3t-";
/// Users of the brokers' files: the super user, the user of the ordinary clients, and a user whose
/// rights the access clients change.
inline constexpr std::string_view kRootUser = "root";
inline constexpr std::string_view kAppUser = "app";
inline constexpr std::string_view kFileUser = "cid";
/// A super user of the issuer, whose tokens may not name a user of the files.
inline constexpr std::string_view kIssuedRootUser = "ops";
/// A user that the nodes of runs without TLS store at their first start, and its salted password.
inline constexpr const char* kFirstUser = "bob";
inline constexpr const char* kFirstUserSalt = "salt-first";
inline constexpr const char* kFirstUserSalted = "s3cr3t-first....................";
inline constexpr Duration kBearerSkew = 200_ms;

/// Sets the listeners and the security settings of all brokers.
void configure_security(const SecurityOptions& options, NodeConfig& config);

/// The ways in which a token for OAUTHBEARER can be invalid, other than by its age.
enum class Forgery : uint8_t { kNone, kUnsigned, kForeignKey, kAltered, kIssuer, kAudience };

class Keyring {
 public:
  /// What the operator has given a broker at one time.
  struct Issue {
    uint32_t rotation = 0;  ///< The number of steps of rotations so far; each has three.
    WallTime certificate_expires;

    /// Secrets are numbered from 0.
    bool accepts(uint32_t secret) const {
      return secret == rotation / 3 || (secret == rotation / 3 + 1 && rotation % 3 > 0);
    }
  };

  Keyring(World& world, SecurityOptions options, uint32_t brokers, uint32_t clients);
  const SecurityOptions& options() const { return options_; }
  /// Makes brokers start with their present keys, and clients log in as the super user. The
  /// keyring outlives the cluster.
  void equip(ClusterOptions& cluster);

  // For clients.

  /// The ports at which clients log in with SASL, and with a certificate.
  uint16_t sasl_port() const;
  uint16_t certificate_port() const;
  /// Makes the clients that start from now on log in as kAppUser.
  void use_app_user(SimCluster& cluster);
  std::shared_ptr<const client::ClientSecurity> super_user() const { return super_user_; }
  /// For a client without a certificate; null without TLS.
  crypto::TlsContextPtr client_tls() const { return client_tls_; }
  /// For a client with a certificate for `name`, which the brokers' authority signs unless
  /// `self_signed`.
  crypto::TlsContextPtr certified(std::string_view name, WallTime expires,
                                  bool self_signed = false);
  /// For a server with a self-signed certificate for all brokers' names.
  crypto::TlsContextPtr impostor();
  /// For a party that has only this secret.
  crypto::TlsContextPtr holder_of(uint32_t secret);
  static std::string password_of(std::string_view file_user);
  /// Tokens count in whole seconds.
  static std::string bearer(std::string_view subject, int64_t expires_s, Forgery forgery = {},
                            int64_t issued_s = 0, std::span<const std::string> groups = {});
  /// The text with which all signed tokens begin.
  static std::string bearer_mark();
  /// A time that no clock of the run reaches.
  WallTime never() const;

  // For gateways, which use the port for SASL.

  /// The key of their own login, from the secret with which brokers dial now.
  std::string gateway_key() const;
  /// For their HTTPS. Only in a run with TLS.
  crypto::TlsContextPtr gateway_tls();

  // For faults.

  /// Takes the next step of a rotation, unless a running broker has not taken the last one.
  bool rotate(SimCluster& cluster);
  uint32_t rotation() const { return issues_[0].back().rotation; }
  void replace_certificate(SimCluster& cluster, uint32_t broker, WallTime expires);
  /// The number of the oldest issue that a shard of the broker may still use.
  size_t oldest_issue(uint32_t broker) const { return taken_[broker]; }
  std::span<const Issue> issues_since(uint32_t broker, size_t first) const {
    return std::span(issues_[broker]).subspan(first);
  }

 private:
  void add_users();
  crypto::TlsOptions tls_options(std::optional<crypto::KeyPair> own) const;
  crypto::KeyPair sign(std::string_view name, bool for_brokers, WallTime expires, bool self_signed);
  crypto::TlsContextPtr secrets_at(uint32_t rotation);
  security::CredentialsPtr credentials_of(uint32_t broker);
  void hand_out(SimCluster& cluster, uint32_t broker, Issue issue);

  World& world_;
  const SecurityOptions options_;
  std::vector<std::string> hosts_;
  crypto::KeyPair authority_;
  crypto::TlsContextPtr client_tls_;
  std::shared_ptr<const client::ClientSecurity> super_user_;
  crypto::TlsContextPtr impostor_;
  security::Credentials common_;
  std::string app_salted_;
  /// The contexts of the listeners, by the expiry of their certificate.
  std::map<WallTime, decltype(security::Credentials::listeners)> listeners_;
  std::map<uint32_t, crypto::TlsContextPtr> secrets_;  ///< By step of the rotation.
  std::vector<std::vector<Issue>> issues_;             ///< By broker.
  std::vector<size_t> taken_;
};

}  // namespace taffrail::sim
