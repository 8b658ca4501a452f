// Client telemetry (KIP-714). No metrics can be subscribed to here, so every client has the empty
// subscription that Kafka gives by default, and the broker keeps nothing about it.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/ids.h"

namespace taffrail::handlers {

inline constexpr int32_t kTelemetryIntervalMs = 300'000;
inline constexpr int32_t kTelemetryBytesMax = 1 << 20;

/// As Kafka computes it: a checksum of the metrics and the interval, and Java's hash of the id.
inline int32_t telemetry_subscription_of(const Uuid& client) {
  const uint64_t folded = client.high ^ client.low;
  const uint32_t subscription = crc32c(as_bytes("[]" + std::to_string(kTelemetryIntervalMs)));
  return static_cast<int32_t>(subscription ^ static_cast<uint32_t>(folded ^ (folded >> 32)));
}

}  // namespace taffrail::handlers
