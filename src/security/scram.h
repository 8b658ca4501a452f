// The salted keys of SCRAM (RFC 5802), which PLAIN is checked against too. As in Kafka, passwords
// are not normalised. The messages are in security/scram_exchange.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "crypto/digest.h"
#include "security/config.h"
#include "security/users.h"

namespace taffrail {
class Entropy;
}

namespace taffrail::security {

crypto::Hash digest_of(ScramHash hash);
Mechanism mechanism_of(ScramHash hash);
/// Nothing for a mechanism other than SCRAM.
std::optional<ScramHash> scram_hash_of(Mechanism mechanism);

/// The size of the secret from which a salt is made.
inline constexpr size_t kSaltSeedBytes = 17;
/// A salt in the form that Kafka's tools give it: a number of 130 bits in base 36. Every salt that
/// we make has this form, so that a salt does not reveal where its user is defined. `seed` has at
/// least kSaltSeedBytes bytes.
std::string salt_of_seed(std::string_view seed);
std::string new_salt(Entropy& entropy);

/// The value that AlterUserScramCredentials carries. It takes milliseconds to compute.
/// `iterations` is at least 1.
std::string salted_password(ScramHash hash, std::string_view password, std::string_view salt,
                            int32_t iterations);
ScramKeys keys_of_salted_password(ScramHash hash, std::string_view salted, std::string_view salt,
                                  int32_t iterations);
/// Both steps.
ScramKeys make_scram_keys(ScramHash hash, std::string_view password, std::string_view salt,
                          int32_t iterations);

}  // namespace taffrail::security
