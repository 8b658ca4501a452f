// The login with which gateways, and brokers that validate records, use the topic of the schemas.
// It is a SASL mechanism of its own, which every listener accepts and none offers. Both sides prove
// that they have a key, which never travels:
//
//   client: its nonce    broker: its nonce    client: its proof    broker: its proof
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/net.h"

namespace taffrail::security {

inline constexpr std::string_view kGatewayMechanism = "TAFFRAIL-GATEWAY";
inline constexpr size_t kGatewayNonceBytes = 32;

/// The key for a secret between nodes. The secret cannot be computed from it.
std::string gateway_key_of(std::string_view secret);

enum class Prover : uint8_t { kClient, kBroker };
/// `nonces` is the client's nonce followed by the broker's.
std::string gateway_proof(std::string_view key, Prover prover, std::string_view nonces);

/// How to reach the brokers on the listener of `gateway.listener`.
struct GatewayAccess {
  Endpoint broker;
  /// The certificates by which brokers are verified, as PEM; empty for a listener without TLS.
  std::string trusted_pem = {};
  std::vector<std::string> mechanisms = {};  ///< Those that the listener offers to clients.
  std::string key = {};                      ///< Empty: there is no login.
};

}  // namespace taffrail::security
