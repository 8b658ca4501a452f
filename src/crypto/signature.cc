#include "crypto/signature.h"

#include <fmt/core.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "crypto/library.h"

namespace taffrail::crypto {
namespace signatures {
namespace {

template <class T>
std::unique_ptr<T, void (*)(T*)> freed_by(T* object, void (*release)(T*)) {
  return {object, release};
}

auto number_of(std::string_view bytes) {
  return freed_by(BN_bin2bn(as_bytes(bytes).data(), static_cast<int>(bytes.size()), nullptr),
                  BN_free);
}

Result<std::shared_ptr<void>> shared_key(EVP_PKEY* key) {
  ERR_clear_error();
  if (key == nullptr) return fail(Errc::kInvalid, "its numbers are not a valid public key");
  return std::shared_ptr<EVP_PKEY>(key, EVP_PKEY_free);
}

Result<std::shared_ptr<void>> import_key(const char* type, OSSL_PARAM_BLD* fields) {
  start_openssl();
  const auto params = freed_by(OSSL_PARAM_BLD_to_param(fields), OSSL_PARAM_free);
  const auto context =
      freed_by(EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  const bool made = params && context && EVP_PKEY_fromdata_init(context.get()) == 1 &&
                    EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, params.get()) == 1;
  return shared_key(made ? key : nullptr);
}

const char* hash_name(Hash hash) {
  switch (hash) {
    case Hash::kSha1:
      return "SHA1";
    case Hash::kSha256:
      return "SHA256";
    case Hash::kSha384:
      return "SHA384";
    case Hash::kSha512:
      return "SHA512";
  }
  std::unreachable();
}

bool is_key_for(EVP_PKEY* key, Scheme scheme) {
  if (scheme == Scheme::kEdDsa)
    return EVP_PKEY_is_a(key, "ED25519") == 1 || EVP_PKEY_is_a(key, "ED448") == 1;
  return EVP_PKEY_is_a(key, scheme == Scheme::kEcdsa ? "EC" : "RSA") == 1;
}

/// OpenSSL expects r and s in DER. Empty if `both` has the wrong size.
std::string ecdsa_in_der(EVP_PKEY* key, std::string_view both) {
  const auto half = static_cast<size_t>(EVP_PKEY_get_bits(key) + 7) / 8;
  if (both.size() != 2 * half) return {};
  const auto pair = freed_by(ECDSA_SIG_new(), ECDSA_SIG_free);
  auto r = number_of(both.substr(0, half));
  auto s = number_of(both.substr(half));
  if (!pair || !r || !s) return {};
  ECDSA_SIG_set0(pair.get(), r.release(), s.release());
  std::string der(both.size() + 16, '\0');
  auto* end = reinterpret_cast<uint8_t*>(der.data());
  const int size = i2d_ECDSA_SIG(pair.get(), &end);
  der.resize(size > 0 ? static_cast<size_t>(size) : 0);
  return der;
}

bool verify(EVP_PKEY* key, Scheme scheme, Hash hash, std::string_view data,
            std::string_view signature) {
  const auto context = freed_by(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* options = nullptr;
  const char* method = scheme == Scheme::kEdDsa ? nullptr : hash_name(hash);
  if (!context || signature.empty() ||
      EVP_DigestVerifyInit_ex(context.get(), &options, method, nullptr, nullptr, key, nullptr) != 1)
    return false;
  if (scheme == Scheme::kRsaPss &&
      (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) != 1 ||
       EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) != 1))
    return false;
  return EVP_DigestVerify(context.get(), as_bytes(signature).data(), signature.size(),
                          as_bytes(data).data(), data.size()) == 1;
}

auto ed25519_key(std::string_view secret) {
  start_openssl();
  auto key = freed_by(EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr,
                                                   as_bytes(secret).data(), secret.size()),
                      EVP_PKEY_free);
  CHECK(key != nullptr, "an Ed25519 secret has 32 bytes");
  return key;
}

}  // namespace
}  // namespace signatures

Result<PublicKey> PublicKey::rsa(std::string_view modulus, std::string_view exponent) {
  const auto n = signatures::number_of(modulus);
  const auto e = signatures::number_of(exponent);
  const auto fields = signatures::freed_by(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  CHECK(n && e && fields, "OpenSSL has memory");
  const int bits = BN_num_bits(n.get());
  if (bits < 2048 || bits > 8192)
    return fail(Errc::kInvalid, fmt::format("it has {} bits instead of 2048 to 8192", bits));
  // With an exponent of 1, anyone could sign.
  if (!BN_is_odd(n.get()) || !BN_is_odd(e.get()) || BN_is_one(e.get()) || BN_num_bits(e.get()) > 64)
    return fail(Errc::kInvalid, "its modulus or exponent is not valid");
  OSSL_PARAM_BLD_push_BN(fields.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
  OSSL_PARAM_BLD_push_BN(fields.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
  return PublicKey(TRY(signatures::import_key("RSA", fields.get())));
}

Result<PublicKey> PublicKey::ecdsa(std::string_view curve, std::string_view x, std::string_view y) {
  const size_t size = curve == "P-256" ? 32 : curve == "P-384" ? 48 : curve == "P-521" ? 66 : 0;
  if (size == 0) return fail(Errc::kInvalid, "its curve is not P-256, P-384 or P-521");
  if (x.size() > size || y.size() > size) return fail(Errc::kInvalid, "its point is too long");
  // Some issuers leave out leading zeros.
  std::string point = "\x04";
  point.append(size - x.size(), '\0').append(x).append(size - y.size(), '\0').append(y);
  const std::string name(curve);
  const auto fields = signatures::freed_by(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  CHECK(fields != nullptr, "OpenSSL has memory");
  OSSL_PARAM_BLD_push_utf8_string(fields.get(), OSSL_PKEY_PARAM_GROUP_NAME, name.c_str(), 0);
  OSSL_PARAM_BLD_push_octet_string(fields.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                   point.size());
  return PublicKey(TRY(signatures::import_key("EC", fields.get())));
}

Result<PublicKey> PublicKey::eddsa(std::string_view curve, std::string_view point) {
  if (curve != "Ed25519" && curve != "Ed448")
    return fail(Errc::kInvalid, "its curve is not Ed25519 or Ed448");
  if (point.empty()) return fail(Errc::kInvalid, "it has no point");
  start_openssl();
  const int type = curve == "Ed25519" ? EVP_PKEY_ED25519 : EVP_PKEY_ED448;
  return PublicKey(TRY(signatures::shared_key(
      EVP_PKEY_new_raw_public_key(type, nullptr, as_bytes(point).data(), point.size()))));
}

bool PublicKey::verifies(Scheme scheme, Hash hash, std::string_view data,
                         std::string_view signature) const {
  auto* key = static_cast<EVP_PKEY*>(key_.get());
  if (!signatures::is_key_for(key, scheme)) return false;
  const std::string encoded =
      scheme == Scheme::kEcdsa ? signatures::ecdsa_in_der(key, signature) : std::string(signature);
  const bool valid = signatures::verify(key, scheme, hash, data, encoded);
  ERR_clear_error();
  return valid;
}

std::string ed25519_public_key(std::string_view secret) {
  std::string point(32, '\0');
  size_t size = point.size();
  const int done = EVP_PKEY_get_raw_public_key(signatures::ed25519_key(secret).get(),
                                               reinterpret_cast<uint8_t*>(point.data()), &size);
  CHECK(done == 1, "OpenSSL derives a public key");
  return point;
}

std::string ed25519_sign(std::string_view secret, std::string_view data) {
  const auto key = signatures::ed25519_key(secret);
  const auto context = signatures::freed_by(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  std::string signature(64, '\0');
  size_t size = signature.size();
  const bool done = context &&
                    EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
                    EVP_DigestSign(context.get(), reinterpret_cast<uint8_t*>(signature.data()),
                                   &size, as_bytes(data).data(), data.size()) == 1;
  CHECK(done, "OpenSSL signs");
  return signature;
}

}  // namespace taffrail::crypto
