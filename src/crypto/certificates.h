// Keys and certificates: reading them from the stores that Kafka's users have, and making them.
// They are passed around as PEM text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/units.h"
#include "runtime/entropy.h"

namespace taffrail::crypto {

/// A certificate with its private key.
struct KeyPair {
  std::string chain_pem;  ///< The certificate of the key comes first.
  std::string key_pem;    ///< Not encrypted.
  bool operator==(const KeyPair&) const = default;
};

/// Reads one key or more, each with its chain, from PEM, PKCS#12 or JKS, which are told apart by
/// their content. PEM holds one key. An empty `key_password` stands for `store_password`. Errors:
/// kInvalid, with what is wrong and never a password.
Result<std::vector<KeyPair>> read_key_store(Entropy& entropy, std::string_view bytes,
                                            std::string_view store_password,
                                            std::string_view key_password);
/// Reads the certificates of a store of the same three kinds, as PEM. Errors: kInvalid, also if
/// there is none.
Result<std::string> read_trust_store(Entropy& entropy, std::string_view bytes,
                                     std::string_view password);

struct CertificateInfo {
  std::string subject;             ///< As Java's X500Principal.getName() prints it.
  std::vector<std::string> hosts;  ///< The names and addresses for which it is valid.
  WallTime not_before;
  WallTime not_after;
  bool is_authority = false;
  std::string issuer = {};  ///< In the form of `subject`.
};
/// One item for each certificate. Errors: kInvalid.
Result<std::vector<CertificateInfo>> describe_certificates(Entropy& entropy, std::string_view pem);
/// Whether the first certificate of `chain_pem` leads to a certificate of `trusted_pem`, through
/// the rest of the chain. Times and names are not checked. Errors: kInvalid.
Result<bool> is_trusted_by(Entropy& entropy, std::string_view chain_pem,
                           std::string_view trusted_pem);

struct NewCertificate {
  std::string common_name;
  std::vector<std::string> hosts = {};  ///< Names or addresses; none for a client.
  WallTime not_before;
  WallTime not_after;
};
/// A self-signed authority with a new P-256 key. Errors: kInvalid.
Result<KeyPair> make_authority(Entropy& entropy, const NewCertificate& wanted);
/// A certificate for servers and clients, with a new P-256 key. Errors: kInvalid.
Result<KeyPair> issue_certificate(Entropy& entropy, const KeyPair& authority,
                                  const NewCertificate& wanted);

}  // namespace taffrail::crypto
