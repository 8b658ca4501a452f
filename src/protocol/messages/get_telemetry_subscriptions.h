// GetTelemetrySubscriptions: a client asks which of its metrics it should push (KIP-714).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct GetTelemetrySubscriptionsResponse;

struct GetTelemetrySubscriptionsRequest {
  static constexpr Api kApi{.key = ApiKey::kGetTelemetrySubscriptions,
                            .name = "GetTelemetrySubscriptionsRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = GetTelemetrySubscriptionsResponse;

  Uuid client_instance_id = {};  ///< Zero asks for a new one.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("client_instance_id", self.client_instance_id);
  }
  bool operator==(const GetTelemetrySubscriptionsRequest&) const = default;
};

struct GetTelemetrySubscriptionsResponse {
  static constexpr Api kApi =
      GetTelemetrySubscriptionsRequest::kApi.response("GetTelemetrySubscriptionsResponse");

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  Uuid client_instance_id = {};
  int32_t subscription_id = 0;
  std::vector<int8_t> accepted_compression_types = {};  ///< The preferred one first.
  int32_t push_interval_ms = 0;
  int32_t telemetry_max_bytes = 0;
  bool delta_temporality = false;
  std::vector<std::string> requested_metrics = {};  ///< Prefixes of names. Empty: none is wanted.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("client_instance_id", self.client_instance_id);
    walk("subscription_id", self.subscription_id);
    walk("accepted_compression_types", self.accepted_compression_types);
    walk("push_interval_ms", self.push_interval_ms);
    walk("telemetry_max_bytes", self.telemetry_max_bytes);
    walk("delta_temporality", self.delta_temporality);
    walk("requested_metrics", self.requested_metrics);
  }
  bool operator==(const GetTelemetrySubscriptionsResponse&) const = default;
};

}  // namespace taffrail::protocol
