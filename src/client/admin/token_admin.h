// Admin calls about delegation tokens (KIP-48). Calls behave as those of Admin do
// (client/admin/admin.h), and have its errors. Principals are written with their type, as in
// "User:billing".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "security/users.h"

namespace taffrail::client {

struct IssuedToken {
  security::DelegationToken token;
  std::string hmac;  ///< The secret, as raw bytes. In base64 it is the password of a login.
};

class TokenAdmin {
 public:
  /// `cluster` outlives it.
  explicit TokenAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// Without `owner`, the token is the client's own. A `lifetime_ms` of -1 is the brokers' maximum.
  Result<IssuedToken> create(Task& task, const std::optional<std::string>& owner,
                             const std::vector<std::string>& renewers, int64_t lifetime_ms,
                             Instant deadline);
  /// Returns the new time of expiry. A `period_ms` of -1 is the brokers' default.
  Result<WallTime> renew(Task& task, const std::string& hmac, int64_t period_ms, Instant deadline);
  /// Returns the new time of expiry. A negative `period_ms` ends the token at once.
  Result<WallTime> expire(Task& task, const std::string& hmac, int64_t period_ms, Instant deadline);
  /// The tokens that the client may see, by id. If `principals` is not empty, only the tokens that
  /// one of them owns or may renew.
  Result<std::vector<IssuedToken>> describe(Task& task, const std::vector<std::string>& principals,
                                            Instant deadline);

 private:
  Cluster& cluster_;
};

}  // namespace taffrail::client
