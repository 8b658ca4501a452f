// Client telemetry (KIP-714). No metrics can be subscribed to here, so every client has the empty
// subscription that Kafka gives by default, and the broker keeps only when it last asked.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/ids.h"
#include "base/units.h"

namespace taffrail::handlers {

inline constexpr int32_t kTelemetryIntervalMs = 300'000;
inline constexpr int32_t kTelemetryBytesMax = 1 << 20;

/// As Kafka computes it: a checksum of the metrics and the interval, and Java's hash of the id.
inline int32_t telemetry_subscription_of(const Uuid& client) {
  const uint64_t folded = client.high ^ client.low;
  const uint32_t subscription = crc32c(as_bytes("[]" + std::to_string(kTelemetryIntervalMs)));
  return static_cast<int32_t>(subscription ^ static_cast<uint32_t>(folded ^ (folded >> 32)));
}

/// What a client may send on one connection: one request in each interval, and one push after each
/// subscription.
struct TelemetryClient {
  uint64_t connection = 0;
  std::optional<Instant> last = {};  ///< When its interval began.
  bool may_push = false;
  bool may_subscribe = false;  ///< Its last push was refused in a way that a subscription mends.
  bool has_ended = false;      ///< Its last push said that no other would follow.

  bool is_due(Instant now) const { return !last || (now - *last).ms() >= kTelemetryIntervalMs; }
};

/// The clients of one shard. One that is forgotten begins a new interval with its next request.
class TelemetryClients {
 public:
  /// The result is valid until the next call. A new connection starts afresh, because Kafka forgets
  /// a client when its connection ends.
  TelemetryClient& find(const Uuid& id, uint64_t connection) {
    if (clients_.size() >= kClientsMax && !clients_.contains(id)) clients_.erase(clients_.begin());
    TelemetryClient& client = clients_[id];
    if (client.connection != connection) client = {connection};
    return client;
  }

 private:
  static constexpr size_t kClientsMax = 4096;
  std::map<Uuid, TelemetryClient> clients_;
};

}  // namespace taffrail::handlers
