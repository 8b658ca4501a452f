#include "net/s3/signature.h"

#include <algorithm>

#include "base/text/strings.h"
#include "base/text/times.h"
#include "crypto/digest.h"

namespace taffrail::s3 {

void sign(http::Request& request, const Keys& keys, std::string_view region, WallTime now) {
  constexpr const char* kPayload = "UNSIGNED-PAYLOAD";
  constexpr crypto::Hash kHash = crypto::Hash::kSha256;
  std::string stamp = utc_text(now.ms / 1000, 0);
  std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
  request.headers.push_back({"x-amz-content-sha256", kPayload});
  request.headers.push_back({"x-amz-date", stamp});
  if (!keys.token.empty()) request.headers.push_back({"x-amz-security-token", keys.token});
  std::ranges::sort(request.headers, {}, &http::Header::name);

  const std::string names = joined(request.headers, ";", &http::Header::name);
  std::string canonical = fmt::format("{}\n{}\n{}\n", request.method, request.path, request.query);
  for (const http::Header& header : request.headers)
    canonical += fmt::format("{}:{}\n", header.name, header.value);
  canonical += fmt::format("\n{}\n{}", names, kPayload);

  const std::string scope = fmt::format("{}/{}/s3/aws4_request", stamp.substr(0, 8), region);
  std::string key = "AWS4" + keys.secret;
  for (const std::string_view part : split_at(scope, "/")) key = crypto::hmac(kHash, key, part);
  const std::string text = fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", stamp, scope,
                                       to_hex(as_bytes(crypto::digest(kHash, canonical))));
  request.authorization =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}", keys.id,
                  scope, names, to_hex(as_bytes(crypto::hmac(kHash, key, text))));
}

}  // namespace taffrail::s3
