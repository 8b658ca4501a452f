// AES-256-GCM under a key that protects only one text, so that it needs no nonce.
#pragma once

#include <string>
#include <string_view>

#include "base/bytes.h"

struct evp_cipher_ctx_st;

namespace taffrail::crypto {

class OneTimeCipher {
 public:
  static constexpr size_t kKeyBytes = 32;
  static constexpr size_t kTagBytes = 16;
  enum class Direction : uint8_t { kOpen, kSeal };

  /// `key` has kKeyBytes.
  OneTimeCipher(Direction direction, std::string_view key);
  ~OneTimeCipher();
  OneTimeCipher(const OneTimeCipher&) = delete;
  OneTimeCipher& operator=(const OneTimeCipher&) = delete;

  /// Writes as many bytes as it reads, which are fewer than 2 GiB.
  void add(ByteView from, uint8_t* to);
  /// Ends the sealing.
  std::string tag();
  /// Ends the opening. If the result is false, nothing that add() has written may be used.
  bool has_tag(std::string tag);

 private:
  evp_cipher_ctx_st* context_;
};

}  // namespace taffrail::crypto
