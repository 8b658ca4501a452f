// The gateway as a client of a provider of OpenID Connect: discovery, the code flow with PKCE
// (RFC 7636), refresh, revocation (RFC 7009) and logout.
//
// A login that is under way costs the gateway no memory, and any gateway can finish it. The browser
// keeps the random verifier, and the state, the nonce and the challenge are hashes of it. Whoever
// sees the addresses of a login therefore cannot finish it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/console/sso_options.h"
#include "gateway/route.h"
#include "json/json.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"
#include "security/jwt.h"

namespace taffrail::gateway::console {

/// What the provider has issued to one user.
struct Tokens {
  security::IdToken user = {};
  std::string id = {};
  std::string bearer = {};   ///< The token for the brokers.
  std::string refresh = {};  ///< Empty if the provider gives none.
  Instant renew_at = {};     ///< Half of the bearer's lifetime has passed then.
  Instant expires_at = {};
};

/// Errors of all calls: 401 if the provider refuses the user, or a check fails; 503 if the provider
/// cannot be used, and the log then has the reason. `origin` is the console's, as in
/// "https://host".
class Provider {
 public:
  /// The parameters with which the provider has sent the browser back.
  struct Callback {
    std::string state;
    std::string code;
    std::optional<std::string> issuer;
    std::string error;
  };

  /// `runtime` outlives it. The provider is first asked when a user logs in.
  Provider(Runtime& runtime, SsoOptions options)
      : runtime_(runtime), options_(std::move(options)) {}

  /// The provider's page at which the user logs in.
  Outcome<std::string> login_url(Task& task, const std::string& origin, std::string_view verifier);
  /// Exchanges the code for tokens, and verifies the ID token.
  Outcome<Tokens> redeem(Task& task, const std::string& origin, std::string_view verifier,
                         const Callback& callback);
  /// Even a failure may replace `tokens.refresh`, which the provider may accept only once.
  Outcome<> renew(Task& task, Tokens& tokens);
  /// Tries to revoke the refresh token. Returns the page that ends the user's session at the
  /// provider; empty if it has none.
  std::string log_out(Task& task, const std::string& origin, const Tokens& tokens);

 private:
  struct Metadata;
  using MetadataPtr = std::shared_ptr<const Metadata>;

  Outcome<MetadataPtr> metadata(Task& task, Duration age_max);
  Result<MetadataPtr> discover(Task& task);
  Result<http::Response> send(Task& task, const std::string& url, const http::Request& request);
  Result<std::string> fetch(Task& task, const std::string& url);
  Outcome<json::Value> post(Task& task, const Metadata& known, const std::string& url,
                            std::string form);
  Outcome<> ask_for_tokens(Task& task, std::string form, Tokens& tokens);
  Outcome<security::IdToken> verify(Task& task, const std::string& id_token);
  std::unexpected<Refusal> unavailable(std::string_view why);

  Runtime& runtime_;
  const SsoOptions options_;
  Mutex discovering_;  ///< All requests share one discovery.
  MetadataPtr metadata_;
  std::optional<Instant> discovery_ended_;
  std::string discovery_trouble_;
  Instant quiet_until_{INT64_MIN};  ///< Anonymous clients must not fill the log.
};

/// Errors: kInvalid unless `parameter` is NAME=VALUE with a name that the gateway does not set.
Result<> check_sso_parameter(std::string_view parameter);

}  // namespace taffrail::gateway::console
