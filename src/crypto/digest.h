// Hashes and what is built on them. All values are bytes in strings. No function waits or fails.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace taffrail::crypto {

enum class Hash : uint8_t { kSha1, kSha256, kSha384, kSha512 };

size_t digest_size(Hash hash);
std::string digest(Hash hash, std::string_view data);
/// MD5 is broken. It only serves to compute names that other programs define by it.
std::string md5(std::string_view data);
std::string hmac(Hash hash, std::string_view key, std::string_view data);
/// PBKDF2 with HMAC, of digest_size() bytes. It takes milliseconds, so a broker calls it through
/// Runtime::compute(). `iterations` is at least 1.
std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt,
                   uint32_t iterations);
/// The time that this comparison takes depends only on the lengths.
bool same_secret(std::string_view a, std::string_view b);

}  // namespace taffrail::crypto
