// The state that the logins of one shard share: the keys by which tokens are verified.
#pragma once

#include <string>

#include "runtime/sync.h"
#include "security/jwt.h"

namespace taffrail {

class Logins {
 public:
  /// The keys of `file_text`, which is Credentials::oauth_keys; the fetched keys if it is empty.
  const security::TokenKeys& token_keys(const std::string& file_text);

  /// From OauthConfig::keys_url. Shard 0 fetches them, and sets the next three values everywhere.
  security::TokenKeys fetched;
  std::string fetch_trouble;  ///< Why the last fetch failed; empty if it succeeded.
  Instant next_fetch_allowed;
  WaitQueue fetch_ended;

  // On shard 0: a client has presented a token for which no key is known.
  bool fetch_wanted = false;
  WaitQueue fetcher;

 private:
  std::string file_text_;
  security::TokenKeys file_keys_;
};

}  // namespace taffrail
