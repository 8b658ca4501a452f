#include "security/scram.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "runtime/entropy.h"

namespace taffrail::security {

crypto::Hash digest_of(ScramHash hash) {
  return hash == ScramHash::kSha256 ? crypto::Hash::kSha256 : crypto::Hash::kSha512;
}

Mechanism mechanism_of(ScramHash hash) {
  return hash == ScramHash::kSha256 ? Mechanism::kScramSha256 : Mechanism::kScramSha512;
}

std::optional<ScramHash> scram_hash_of(Mechanism mechanism) {
  if (mechanism == Mechanism::kScramSha256) return ScramHash::kSha256;
  if (mechanism == Mechanism::kScramSha512) return ScramHash::kSha512;
  return std::nullopt;
}

std::string salt_of_seed(std::string_view seed) {
  CHECK(seed.size() >= kSaltSeedBytes);
  std::array<uint8_t, kSaltSeedBytes> number{};  // Big-endian.
  std::copy_n(seed.begin(), number.size(), number.begin());
  number[0] &= 3;
  std::string salt;
  do {
    unsigned rest = 0;
    for (uint8_t& byte : number) {
      const unsigned value = rest * 256 + byte;
      byte = static_cast<uint8_t>(value / 36);
      rest = value % 36;
    }
    salt += "0123456789abcdefghijklmnopqrstuvwxyz"[rest];
  } while (number != decltype(number){});
  std::ranges::reverse(salt);
  return salt;
}

std::string new_salt(Entropy& entropy) { return salt_of_seed(entropy.bytes(kSaltSeedBytes)); }

std::string salted_password(ScramHash hash, std::string_view password, std::string_view salt,
                            int32_t iterations) {
  return crypto::pbkdf2(digest_of(hash), password, salt, static_cast<uint32_t>(iterations));
}

ScramKeys keys_of_salted_password(ScramHash hash, std::string_view salted, std::string_view salt,
                                  int32_t iterations) {
  const crypto::Hash method = digest_of(hash);
  return {.salt = std::string(salt),
          .stored_key = crypto::digest(method, crypto::hmac(method, salted, "Client Key")),
          .server_key = crypto::hmac(method, salted, "Server Key"),
          .iterations = iterations};
}

ScramKeys make_scram_keys(ScramHash hash, std::string_view password, std::string_view salt,
                          int32_t iterations) {
  return keys_of_salted_password(hash, salted_password(hash, password, salt, iterations), salt,
                                 iterations);
}

}  // namespace taffrail::security
