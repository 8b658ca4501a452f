// The state that the logins of one shard share.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "runtime/sync.h"
#include "security/jwt.h"
#include "security/principal_rules.h"

namespace taffrail {

namespace security {
struct Credentials;
}

class Logins {
 public:
  /// The keys of Credentials::oauth_keys; the fetched keys if that is empty.
  const security::TokenKeys& token_keys(
      const std::shared_ptr<const security::Credentials>& credentials);
  /// Applies mapping rules, which are parsed once. Errors: as PrincipalRules::parse and apply.
  Result<std::string> name_of_subject(const std::string& rules, std::string_view subject);

  /// For all connections that neither log in nor present a certificate.
  const std::shared_ptr<const security::Identity> anonymous =
      std::make_shared<security::Identity>();

  /// From OauthConfig::keys_url. Shard 0 fetches them (node/token_upkeep.h), and then sets this
  /// group of values on every shard.
  security::TokenKeys fetched;
  std::string fetch_trouble;  ///< Why the last fetch failed; empty if it succeeded.
  Instant next_fetch_allowed{INT64_MIN};
  WaitQueue fetch_ended;

  // On shard 0: a client has presented a token for which no key is known.
  bool fetch_wanted = false;
  WaitQueue fetcher;

 private:
  std::shared_ptr<const security::Credentials> source_of_file_keys_;
  security::TokenKeys file_keys_;
  std::map<std::string, security::PrincipalRules> principal_rules_;
};

}  // namespace taffrail
