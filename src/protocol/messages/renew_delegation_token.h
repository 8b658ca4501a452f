// RenewDelegationToken: a token is good for longer (KIP-48).
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct RenewDelegationTokenResponse;

struct RenewDelegationTokenRequest {
  static constexpr Api kApi{.key = ApiKey::kRenewDelegationToken,
                            .name = "RenewDelegationTokenRequest",
                            .versions = {1, 2},
                            .flexible_from = 2};
  using Response = RenewDelegationTokenResponse;

  Slice hmac = {};  ///< The token.
  int64_t renew_period_ms = 0;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("hmac", self.hmac);
    walk("renew_period_ms", self.renew_period_ms);
  }
  bool operator==(const RenewDelegationTokenRequest&) const = default;
};

struct RenewDelegationTokenResponse {
  static constexpr Api kApi =
      RenewDelegationTokenRequest::kApi.response("RenewDelegationTokenResponse");

  ErrorCode error_code = ErrorCode::kNone;
  int64_t expiry_timestamp_ms = 0;
  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("error_code", self.error_code);
    walk("expiry_timestamp_ms", self.expiry_timestamp_ms);
    walk("throttle_time_ms", self.throttle_time_ms);
  }
  bool operator==(const RenewDelegationTokenResponse&) const = default;
};

}  // namespace taffrail::protocol
