// PushTelemetry is checked as Kafka checks it. No metrics were asked for, so any that come are not
// unpacked or kept.
#include "protocol/push_telemetry.h"

#include "api/handler.h"
#include "api/telemetry.h"

namespace taffrail::handlers {

Outcome<protocol::PushTelemetryResponse> push_telemetry(const Request&,
                                                        protocol::PushTelemetryRequest message) {
  using protocol::ErrorCode;
  constexpr int8_t kLastCodec = 4;
  const Uuid& client = message.client_instance_id;
  const bool reserved = client.high == 0 && client.low <= 1;
  protocol::PushTelemetryResponse response;
  if (reserved)
    response.error_code = ErrorCode::kInvalidRequest;
  else if (message.subscription_id != telemetry_subscription_of(client))
    response.error_code = ErrorCode::kUnknownSubscriptionId;
  else if (message.compression_type < 0 || message.compression_type > kLastCodec)
    response.error_code = ErrorCode::kUnsupportedCompressionType;
  else if (message.metrics.size() > size_t{kTelemetryBytesMax})
    response.error_code = ErrorCode::kTelemetryTooLarge;
  return response;
}

}  // namespace taffrail::handlers
