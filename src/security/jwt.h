// Signed JSON Web Tokens (RFC 7519), and the key sets (RFC 7517) by which they are verified.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "security/config.h"
#include "security/identity.h"

namespace taffrail::json {
class Value;
}

namespace taffrail::security {

inline constexpr size_t kTokenBytesMax = 32 << 10;
inline constexpr size_t kKeySetBytesMax = 1 << 20;

/// What an ID token of OpenID Connect states.
struct IdToken {
  std::string subject;
  std::string name;  ///< For display only.
  std::string nonce;
  WallTime expires;
};

/// The public keys of an issuer. Immutable, cheap to copy, and shared between threads.
class TokenKeys {
 public:
  /// Reads a JWK set. Keys that cannot verify a signature are left out, as the RFC demands. Errors:
  /// kInvalid, also if no key remains.
  static Result<TokenKeys> parse(std::string_view json);

  size_t size() const { return keys_.size(); }
  /// A sentence for each key that was left out, other than keys for encryption.
  const std::vector<std::string>& left_out() const { return left_out_; }
  /// Whether `token` has a valid header, and no key here fits it. A newer set may have that key.
  bool lacks_key_for(std::string_view token) const;
  /// Verifies the signature, and only then reads the claims. The key determines which algorithms
  /// are accepted. The identity expires with the token, plus the clock skew. A broker calls this
  /// through Runtime::compute(). Errors: kRefused, with a reason for the audit log.
  Result<Identity> verify(std::string_view token, const OauthConfig& config, WallTime now) const;
  /// The same for an ID token that was issued to `client`. The caller compares the nonce.
  Result<IdToken> verify_id(std::string_view token, const SsoConfig& client, WallTime now) const;

 private:
  struct Key;
  Result<json::Value> signed_claims(std::string_view token) const;

  std::vector<std::shared_ptr<const Key>> keys_;
  std::vector<std::string> left_out_;
};

}  // namespace taffrail::security
