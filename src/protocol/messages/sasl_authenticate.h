// SaslAuthenticate: one step of the exchange by which a client proves itself (KIP-152).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct SaslAuthenticateResponse;

struct SaslAuthenticateRequest {
  static constexpr Api kApi{.key = ApiKey::kSaslAuthenticate,
                            .name = "SaslAuthenticateRequest",
                            .versions = {0, 2},
                            .flexible_from = 2};
  using Response = SaslAuthenticateResponse;

  Slice auth_bytes = {};  ///< Defined by the mechanism.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("auth_bytes", self.auth_bytes); }
  bool operator==(const SaslAuthenticateRequest&) const = default;
};

/// v1 says for how long the proof is good.
struct SaslAuthenticateResponse {
  static constexpr Api kApi = SaslAuthenticateRequest::kApi.response("SaslAuthenticateResponse");

  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  Slice auth_bytes = {};
  int64_t session_lifetime_ms = 0;  ///< 0: for as long as the connection lasts.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("auth_bytes", self.auth_bytes);
    walk("session_lifetime_ms", self.session_lifetime_ms, since(1).ignorable());
  }
  bool operator==(const SaslAuthenticateResponse&) const = default;
};

}  // namespace taffrail::protocol
