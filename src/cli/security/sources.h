// Where the keys, passwords and secrets of a node or a client come from, and how TLS is set up
// with them. Kafka's configuration may hold such values itself, so nothing here is ever printed but
// the names of settings and files.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "crypto/tls_context.h"
#include "runtime/host.h"
#include "security/users.h"

namespace taffrail::cli {

/// A file, or a value that the configuration holds.
struct Source {
  std::string setting = {};  ///< Its name in messages.
  std::string path = {};
  std::string text = {};
  bool is_set() const { return !path.empty() || !text.empty(); }
};

/// Gives the contents of a source; empty for a source that is not set.
using ReadSource = std::function<Result<std::string>(const Source&)>;
/// Errors: kInvalid with the name of the setting, if the file cannot be read; kCancelled.
Result<std::string> read_source(Task& task, Host& host, const Source& source);
/// As `read`, without the line end with which a file of one line ends.
Result<std::string> read_one_line(const ReadSource& read, const Source& source);

struct TrustSources {
  Source store = {};
  Source password = {};
};
/// The file with the public authorities of this system. Errors: kInvalid if there is none; the
/// message tells the user to set `setting`.
Result<Source> find_system_authorities(Task& task, Host& host, std::string_view setting);

struct TlsSources {
  Source certificate = {};
  Source key = {};  ///< If it is not in `certificate`.
  Source store_password = {};
  Source key_password = {};
  TrustSources trusted = {};
  crypto::ClientAuth client_auth = crypto::ClientAuth::kNone;
  std::vector<std::string> versions = {};  ///< Empty: all that are supported.
  std::vector<std::string> suites = {};
  std::string host = {};  ///< The name or address by which clients reach a listener.
};
/// If the store has several keys, `warnings` is told which of them is used. Errors: kInvalid, with
/// the name of the setting; those of `read`.
Result<crypto::TlsOptions> read_tls_options(Entropy& entropy, const TlsSources& sources,
                                            const ReadSource& read,
                                            std::vector<std::string>* warnings = nullptr);
/// "none", "requested" or "required".
std::optional<crypto::ClientAuth> parse_client_auth(std::string_view word);

/// By the name of the user.
using Passwords = std::map<std::string, std::string>;

/// The sources of a node's security::Credentials.
struct CredentialSources {
  std::map<std::string, TlsSources> listeners;  ///< Those with TLS.
  std::optional<TlsSources> http;
  std::optional<TlsSources> gateway;  ///< Set if the node's gateway speaks HTTPS.
  /// By listener with TLS: the authorities of other brokers, besides this node's own chain.
  std::map<std::string, TrustSources> broker_authorities;
  Source secret;
  /// For a node without `secret` that checks its clients: the source of the gateway's key, which
  /// no other node accepts.
  std::string own_secret;
  /// Stands in for `secret` on links. It may be guessed, so the gateway's key does not come from
  /// it.
  std::string link_secret;
  Source users_file;
  Passwords users;
  std::map<std::string, std::string> user_variables;  ///< The variable of each of `users`.
  security::Users first_users;
  Passwords first_passwords;                     ///< More first users.
  std::map<std::string, Passwords> plain_users;  ///< By listener.
  Source token_key;
  Source oauth_keys;
  TrustSources oauth_trusted;  ///< Set if the keys are fetched over TLS.
  Source oauth_keys_token;
  Source sso_secret;
  Source sso_trusted;
  /// Configuration files from which secrets were taken.
  std::set<std::string> files_with_secrets;

  bool is_empty() const {
    return own_secret.empty() && link_secret.empty() && users.empty() && first_users.empty() &&
           first_passwords.empty() && plain_users.empty() && secret_sources().empty() &&
           public_sources().empty();
  }
  /// Those that hold a secret, and those that do not.
  std::vector<Source> secret_sources() const;
  std::vector<Source> public_sources() const;
};

}  // namespace taffrail::cli
