// PushTelemetry is checked as Kafka checks it. No metrics were asked for, so any that come are not
// unpacked or kept.
#include "protocol/messages/push_telemetry.h"

#include <utility>

#include "api/access/quotas.h"
#include "api/handler.h"
#include "api/telemetry.h"

namespace taffrail::handlers {
namespace {

using protocol::ErrorCode;

ErrorCode take_push(TelemetryClient& client, const protocol::PushTelemetryRequest& push,
                    Instant now) {
  constexpr int8_t kLastCodec = 4;
  if (std::exchange(client.has_ended, push.terminating)) return ErrorCode::kInvalidRequest;
  if (std::exchange(client.may_push, false) || client.is_due(now))
    client.last = now;
  else if (!push.terminating)
    return ErrorCode::kThrottlingQuotaExceeded;
  if (push.subscription_id != telemetry_subscription_of(push.client_instance_id))
    return ErrorCode::kUnknownSubscriptionId;
  if (push.compression_type < 0 || push.compression_type > kLastCodec)
    return ErrorCode::kUnsupportedCompressionType;
  if (push.metrics.size() > size_t{kTelemetryBytesMax}) return ErrorCode::kTelemetryTooLarge;
  return ErrorCode::kNone;
}

}  // namespace

Outcome<protocol::PushTelemetryResponse> push_telemetry(const Request& request,
                                                        protocol::PushTelemetryRequest message) {
  const Uuid& id = message.client_instance_id;
  const bool reserved = id.high == 0 && id.low <= 1;
  if (reserved) return protocol::PushTelemetryResponse{.error_code = ErrorCode::kInvalidRequest};
  TelemetryClient& client = request.broker.quotas().telemetry().find(id, request.connection.id);
  const ErrorCode error = take_push(client, message, request.broker.runtime().now());
  client.may_subscribe =
      error == ErrorCode::kUnknownSubscriptionId || error == ErrorCode::kUnsupportedCompressionType;
  return protocol::PushTelemetryResponse{.error_code = error};
}

}  // namespace taffrail::handlers
