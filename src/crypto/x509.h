// OpenSSL's certificates and keys, for the sources of this folder. All functions need a UseLibrary.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "crypto/certificates.h"

struct x509_st;
struct evp_pkey_st;

namespace taffrail::crypto {

struct FreeX509 {
  void operator()(x509_st* certificate) const;
  void operator()(evp_pkey_st* key) const;
};
using Certificate = std::unique_ptr<x509_st, FreeX509>;
using PrivateKey = std::unique_ptr<evp_pkey_st, FreeX509>;

/// The certificates in `pem`, in order; there is at least one. Other blocks are skipped. As in
/// Kafka, any white space may stand for the line breaks. Errors: kInvalid.
Result<std::vector<Certificate>> certificates_from_pem(std::string_view pem);
/// The only private key in `pem`. Errors: kInvalid.
Result<PrivateKey> key_from_pem(std::string_view pem, std::string_view password = {});
/// Errors: kInvalid.
Result<Certificate> certificate_from_der(std::string_view der);

std::string to_pem(const x509_st& certificate);
/// PKCS#8, not encrypted. Errors: kInvalid.
Result<std::string> to_pem(const evp_pkey_st& key);

/// Errors: kInvalid for a malformed name or time.
Result<CertificateInfo> describe(x509_st& certificate);

}  // namespace taffrail::crypto
