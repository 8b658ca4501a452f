// UnregisterController: the cluster forgets a controller that will not come back (KIP-1312).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct UnregisterControllerResponse;

struct UnregisterControllerRequest {
  static constexpr Api kApi{.key = ApiKey::kUnregisterController,
                            .name = "UnregisterControllerRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = UnregisterControllerResponse;

  BrokerId controller_id = kNoBroker;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("controller_id", self.controller_id); }
  bool operator==(const UnregisterControllerRequest&) const = default;
};

struct UnregisterControllerResponse {
  static constexpr Api kApi =
      UnregisterControllerRequest::kApi.response("UnregisterControllerResponse");

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
  }
  bool operator==(const UnregisterControllerResponse&) const = default;
};

}  // namespace taffrail::protocol
