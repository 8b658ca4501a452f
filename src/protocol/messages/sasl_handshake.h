// SaslHandshake: which mechanism a client wants to prove itself by (KIP-43). It begins a login or a
// re-authentication.
#pragma once

#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct SaslHandshakeResponse;

/// v1: what follows travels in SaslAuthenticate requests, and not bare.
struct SaslHandshakeRequest {
  static constexpr Api kApi{.key = ApiKey::kSaslHandshake,
                            .name = "SaslHandshakeRequest",
                            .versions = {0, 1},
                            .flexible_from = Api::kNever};
  using Response = SaslHandshakeResponse;

  std::string mechanism = {};  ///< "PLAIN".
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("mechanism", self.mechanism); }
  bool operator==(const SaslHandshakeRequest&) const = default;
};

struct SaslHandshakeResponse {
  static constexpr Api kApi = SaslHandshakeRequest::kApi.response("SaslHandshakeResponse");

  ErrorCode error_code = ErrorCode::kNone;
  std::vector<std::string> mechanisms = {};  ///< The listener's mechanisms.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("error_code", self.error_code);
    walk("mechanisms", self.mechanisms);
  }
  bool operator==(const SaslHandshakeResponse&) const = default;
};

}  // namespace taffrail::protocol
