#include "security/gateway_login.h"

#include "crypto/digest.h"

namespace taffrail::security {

std::string gateway_key_of(std::string_view secret) {
  return crypto::hmac(crypto::Hash::kSha256, secret, "taffrail gateway login 1");
}

std::string gateway_proof(std::string_view key, Prover prover, std::string_view nonces) {
  return crypto::hmac(crypto::Hash::kSha256, key,
                      std::string(prover == Prover::kClient ? "client" : "broker").append(nonces));
}

}  // namespace taffrail::security
