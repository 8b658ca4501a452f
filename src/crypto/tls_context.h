// What one side of TLS connections presents and demands. net/tls.h runs connections with it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "crypto/certificates.h"

namespace taffrail::crypto {

enum class ClientAuth : uint8_t { kNone, kRequested, kRequired };

struct TlsOptions {
  std::optional<KeyPair> own = {};             ///< A server must have one.
  std::string trusted_pem = {};                ///< The authorities by which peers are verified.
  ClientAuth client_auth = ClientAuth::kNone;  ///< For a server.
  bool verify_host = true;                     ///< For a client. It always verifies the chain.
  bool tls_1_2 = true;
  bool tls_1_3 = true;
  /// By their IANA names, as in ssl.cipher.suites. Empty: the default suites.
  std::vector<std::string> cipher_suites = {};
};

/// Immutable, and shared between threads.
class TlsContext;
using TlsContextPtr = std::shared_ptr<const TlsContext>;

/// Errors: kInvalid, with what cannot be honoured (the key does not fit the certificate, a suite is
/// unknown, client certificates are wanted and no authority is trusted).
Result<TlsContextPtr> make_server_context(Entropy& entropy, const TlsOptions& options);
Result<TlsContextPtr> make_client_context(Entropy& entropy, const TlsOptions& options);
/// For both ends of links between nodes: TLS 1.3 with a pre-shared key and a fresh key exchange.
/// The first secret dials, and all are accepted. Errors: kInvalid for none, or one of under 32
/// bytes.
Result<TlsContextPtr> make_secret_context(Entropy& entropy,
                                          const std::vector<std::string>& secrets);
/// The names by which links refer to the secrets of a context, in their order. A name does not
/// reveal its secret. Empty for a context that uses certificates.
std::vector<std::string> secret_ids(const TlsContext& context);

}  // namespace taffrail::crypto
