#include "crypto/digest.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "crypto/library.h"

namespace taffrail::crypto {
namespace {

const EVP_MD* method_of(Hash hash) {
  start_openssl();
  switch (hash) {
    case Hash::kSha1:
      return EVP_sha1();
    case Hash::kSha256:
      return EVP_sha256();
    case Hash::kSha384:
      return EVP_sha384();
    case Hash::kSha512:
      return EVP_sha512();
  }
  std::unreachable();
}

uint8_t* writable(std::string& text) { return reinterpret_cast<uint8_t*>(text.data()); }

// OpenSSL gives a null pointer a meaning of its own, and an empty view may have one.
const char* never_null(std::string_view text) { return text.empty() ? "" : text.data(); }

std::string digest_by(const EVP_MD* method, std::string_view data) {
  std::string out(static_cast<size_t>(EVP_MD_get_size(method)), '\0');
  const int done =
      EVP_Digest(never_null(data), data.size(), writable(out), nullptr, method, nullptr);
  CHECK(done == 1, "OpenSSL computes a hash");
  return out;
}

}  // namespace

size_t digest_size(Hash hash) { return static_cast<size_t>(EVP_MD_get_size(method_of(hash))); }

std::string digest(Hash hash, std::string_view data) { return digest_by(method_of(hash), data); }

std::string md5(std::string_view data) {
  start_openssl();
  return digest_by(EVP_md5(), data);
}

std::string hmac(Hash hash, std::string_view key, std::string_view data) {
  std::string out(digest_size(hash), '\0');
  const uint8_t* done = HMAC(method_of(hash), never_null(key), static_cast<int>(key.size()),
                             as_bytes(data).data(), data.size(), writable(out), nullptr);
  CHECK(done != nullptr, "OpenSSL computes an HMAC");
  return out;
}

std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt,
                   uint32_t iterations) {
  std::string out(digest_size(hash), '\0');
  const int done = PKCS5_PBKDF2_HMAC(never_null(password), static_cast<int>(password.size()),
                                     as_bytes(salt).data(), static_cast<int>(salt.size()),
                                     static_cast<int>(iterations), method_of(hash),
                                     static_cast<int>(out.size()), writable(out));
  CHECK(done == 1, "OpenSSL derives a key");
  return out;
}

bool same_secret(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace taffrail::crypto
