// Public keys and signatures, in the forms that JSON Web Keys and Signatures give them (RFC 7518,
// RFC 8037). Numbers are big-endian bytes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "crypto/digest.h"

namespace taffrail::crypto {

enum class Scheme : uint8_t { kRsaPkcs1, kRsaPss, kEcdsa, kEdDsa };

/// Immutable, cheap to copy, and shared between threads. Errors of the factories: kInvalid.
class PublicKey {
 public:
  /// The modulus has 2,048 to 8,192 bits.
  static Result<PublicKey> rsa(std::string_view modulus, std::string_view exponent);
  /// `curve` is P-256, P-384 or P-521, and the point must lie on it.
  static Result<PublicKey> ecdsa(std::string_view curve, std::string_view x, std::string_view y);
  /// `curve` is Ed25519 or Ed448.
  static Result<PublicKey> eddsa(std::string_view curve, std::string_view point);

  /// False also if `scheme` is for another kind of key. EdDSA ignores `hash`. An ECDSA signature is
  /// r and s side by side. A broker calls this through Runtime::compute().
  bool verifies(Scheme scheme, Hash hash, std::string_view data, std::string_view signature) const;

 private:
  explicit PublicKey(std::shared_ptr<void> key) : key_(std::move(key)) {}
  std::shared_ptr<void> key_;
};

/// Ed25519 draws no random numbers, so tests and simulated runs sign their tokens with it.
/// `secret` has 32 bytes.
std::string ed25519_public_key(std::string_view secret);
std::string ed25519_sign(std::string_view secret, std::string_view data);

}  // namespace taffrail::crypto
