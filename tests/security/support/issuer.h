// An issuer of OAUTHBEARER tokens, whose Ed25519 key follows from its name.
#pragma once

#include <fmt/core.h>

#include <string>

#include "base/base64.h"
#include "crypto/signature.h"
#include "security/config.h"

namespace taffrail::security::test {

inline std::string url64(std::string_view bytes) { return to_base64(bytes, Base64::kUrl); }

struct Issuer {
  std::string key_id;

  static OauthConfig config() {
    OauthConfig oauth;
    oauth.issuer = "https://issuer";
    oauth.audiences = {"other", "kafka"};
    return oauth;
  }
  std::string secret() const { return crypto::digest(crypto::Hash::kSha256, key_id); }
  std::string key_set() const {
    return fmt::format(R"({{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"{}","x":"{}"}}]}})",
                       key_id, url64(crypto::ed25519_public_key(secret())));
  }
  std::string sign(std::string_view header, std::string_view claims) const {
    const std::string text = url64(header) + "." + url64(claims);
    return text + "." + url64(crypto::ed25519_sign(secret(), text));
  }
  std::string sign(std::string_view claims) const {
    return sign(fmt::format(R"({{"alg":"EdDSA","kid":"{}"}})", key_id), claims);
  }
  std::string token(std::string_view subject, int64_t issued_s, int64_t expires_s) const {
    return sign(
        fmt::format(R"({{"iss":"https://issuer","aud":"kafka","sub":"{}","iat":{},"exp":{}}})",
                    subject, issued_s, expires_s));
  }
  std::string token(std::string_view subject, int64_t expires_s) const {
    return sign(fmt::format(R"({{"iss":"https://issuer","aud":"kafka","sub":"{}","exp":{}}})",
                            subject, expires_s));
  }
};

}  // namespace taffrail::security::test
