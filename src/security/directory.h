// Checks of passwords and tokens against everything that a node knows about its users.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "security/config.h"
#include "security/identity.h"
#include "security/users.h"

namespace taffrail::security {

struct Credentials;
class TokenKeys;

/// A view of a node's state at one moment. It is not valid after a wait.
struct Directory {
  const Credentials& credentials;
  const Accounts& accounts;
  const TokenKeys& token_keys;
  const OauthConfig& oauth;
  const ClusterId& cluster;
  const std::string& listener;  ///< Empty for HTTP.
  WallTime now;
  bool is_strict = true;  ///< See controller/configs/strictness.h.
};

/// The slow part of a check, for Runtime::compute(). It holds copies of all that it reads. Errors:
/// kRefused, with a reason that is for the audit log and never for the client.
using Check = std::function<Result<Identity>()>;

/// An unknown user costs a password hash too.
Check check_password(const Directory& directory, std::string_view user, std::string_view password);
Check check_bearer(const Directory& directory, std::string_view token);
/// For HTTP, which has no listener and no mechanisms: accepts the password of any listener's user,
/// and the id and password of a delegation token.
Check check_any_password(const Directory& directory, std::string_view user,
                         std::string_view password);

/// Whether security.users_file or a JAAS configuration defines the user.
bool is_user_of_files(const Credentials& credentials, std::string_view name);
/// Whether an issuer's token names a user of security.users_file, such as the first super user.
bool takes_reserved_name(const Credentials& credentials, const Identity& identity);
/// The last step of every login, for an identity that a Check has proven. Errors: as a Check.
Result<> admit(const Directory& directory, const Identity& identity);

/// What a SCRAM exchange needs to know of a user or a delegation token.
struct ScramSecret {
  /// Without stored keys, only the salt and the iterations are set. Such a salt is computed from
  /// the name, in the same way for users of files and for names that do not exist.
  ScramKeys keys;
  std::optional<std::string> password;  ///< If set, the keys must be derived from it.
  /// Errors: kRefused if the name cannot log in.
  Result<Identity> identity;
  /// Another name of its kind might need a password hash, so a failure must cost as much.
  bool fails_slowly = false;
};
ScramSecret find_scram_secret(const Directory& directory, ScramHash hash, std::string_view name,
                              bool is_token);

/// The bytes that the token requests call its HMAC. Their Base64 is the token's password.
std::string token_hmac(std::string_view token_key, std::string_view token_id);

/// The definition that admitted an identity. A session ends when this changes.
struct Origin {
  enum Kind : uint8_t { kGone, kElsewhere, kListener, kFile, kStored, kDelegationToken };
  Kind kind = kGone;
  int64_t incarnation = 0;  ///< A stored user's, or a checksum of the key of delegation tokens.
  bool operator==(const Origin&) const = default;
};
Origin origin_of(const Directory& directory, const Identity& identity);

}  // namespace taffrail::security
