#include "crypto/cipher.h"

#include <openssl/evp.h>

#include <array>

#include "base/check.h"
#include "crypto/library.h"

namespace taffrail::crypto {

OneTimeCipher::OneTimeCipher(Direction direction, std::string_view key) {
  start_openssl();
  constexpr std::array<uint8_t, 12> kNonce{};
  context_ = EVP_CIPHER_CTX_new();
  CHECK(context_ != nullptr && key.size() == kKeyBytes, "a cipher has its memory and its key");
  const int done = EVP_CipherInit_ex(context_, EVP_aes_256_gcm(), nullptr, as_bytes(key).data(),
                                     kNonce.data(), direction == Direction::kSeal ? 1 : 0);
  CHECK(done == 1, "OpenSSL begins a cipher");
}

OneTimeCipher::~OneTimeCipher() { EVP_CIPHER_CTX_free(context_); }

void OneTimeCipher::add(ByteView from, uint8_t* to) {
  int written = 0;
  if (!from.empty())
    EVP_CipherUpdate(context_, to, &written, from.data(), static_cast<int>(from.size()));
  CHECK(static_cast<size_t>(written) == from.size(), "OpenSSL enciphers all bytes");
}

std::string OneTimeCipher::tag() {
  std::string tag(kTagBytes, '\0');
  uint8_t unused = 0;
  int written = 0;
  const bool done = EVP_CipherFinal_ex(context_, &unused, &written) == 1 &&
                    EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_GCM_GET_TAG, kTagBytes, tag.data()) == 1;
  CHECK(done, "OpenSSL computes a tag");
  return tag;
}

bool OneTimeCipher::has_tag(std::string tag) {
  uint8_t unused = 0;
  int written = 0;
  return tag.size() == kTagBytes &&
         EVP_CIPHER_CTX_ctrl(context_, EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1 &&
         EVP_CipherFinal_ex(context_, &unused, &written) == 1;
}

}  // namespace taffrail::crypto
