// PushTelemetry: a client sends the metrics that its subscription asks for (KIP-714).
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct PushTelemetryResponse;

struct PushTelemetryRequest {
  static constexpr Api kApi{.key = ApiKey::kPushTelemetry,
                            .name = "PushTelemetryRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = PushTelemetryResponse;

  Uuid client_instance_id = {};
  int32_t subscription_id = 0;
  bool terminating = false;  ///< The client is about to close.
  int8_t compression_type = 0;
  Slice metrics = {};  ///< In OpenTelemetry's format.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("client_instance_id", self.client_instance_id);
    walk("subscription_id", self.subscription_id);
    walk("terminating", self.terminating);
    walk("compression_type", self.compression_type);
    walk("metrics", self.metrics);
  }
  bool operator==(const PushTelemetryRequest&) const = default;
};

struct PushTelemetryResponse {
  static constexpr Api kApi = PushTelemetryRequest::kApi.response("PushTelemetryResponse");

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
  }
  bool operator==(const PushTelemetryResponse&) const = default;
};

}  // namespace taffrail::protocol
