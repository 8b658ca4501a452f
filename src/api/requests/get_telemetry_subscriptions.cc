#include "protocol/messages/get_telemetry_subscriptions.h"

#include "api/access/quotas.h"
#include "api/handler.h"
#include "api/telemetry.h"

namespace taffrail::handlers {

Outcome<protocol::GetTelemetrySubscriptionsResponse> get_telemetry_subscriptions(
    const Request& request, protocol::GetTelemetrySubscriptionsRequest message) {
  Uuid client = message.client_instance_id;
  if (client.is_zero()) {
    // The bit that is set keeps it apart from the ids that Kafka reserves.
    client.high = request.broker.runtime().random().next() | 0x4000;
    client.low = request.broker.runtime().random().next();
  }
  TelemetryClient& known = request.broker.quotas().telemetry().find(client, request.connection.id);
  if (const Instant now = request.broker.runtime().now(); known.is_due(now)) {
    known.last = now;
    known.may_push = true;
  } else if (!known.may_subscribe) {
    return protocol::GetTelemetrySubscriptionsResponse{
        .error_code = protocol::ErrorCode::kThrottlingQuotaExceeded};
  }
  known.may_subscribe = false;
  return protocol::GetTelemetrySubscriptionsResponse{
      .client_instance_id = client,
      .subscription_id = telemetry_subscription_of(client),
      .accepted_compression_types = {4, 3, 1, 2},  // zstd, lz4, gzip, snappy.
      .push_interval_ms = kTelemetryIntervalMs,
      .telemetry_max_bytes = kTelemetryBytesMax,
      .delta_temporality = true};
}

}  // namespace taffrail::handlers
