// Goal: a client gets the empty telemetry subscription that Kafka gives by default, and a push is
// checked as Kafka checks it (KIP-714). Method: raw requests to simulated brokers.
#include "broker/support/broker_world.h"
#include "protocol/get_telemetry_subscriptions.h"
#include "protocol/push_telemetry.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;
using protocol::GetTelemetrySubscriptionsRequest;
using protocol::PushTelemetryRequest;

TEST(Telemetry, AClientGetsAnIdAndIsAskedForNoMetrics) {
  BrokerWorld w(1, 2);
  w.run([&](Wire& wire) {
    const auto first = wire.ask(GetTelemetrySubscriptionsRequest{}, 0);
    EXPECT_EQ(first.error_code, ErrorCode::kNone);
    EXPECT_FALSE(first.client_instance_id.is_zero());
    EXPECT_TRUE(first.requested_metrics.empty());
    EXPECT_EQ(first.push_interval_ms, 300'000);
    EXPECT_NE(wire.ask(GetTelemetrySubscriptionsRequest{}, 0).client_instance_id,
              first.client_instance_id);
    EXPECT_EQ(w.connect(wire, 1).ask(GetTelemetrySubscriptionsRequest{first.client_instance_id}, 0),
              first);
  });
}

TEST(Telemetry, APushIsChecked) {
  BrokerWorld w(2);
  w.run([&](Wire& wire) {
    const auto given = wire.ask(GetTelemetrySubscriptionsRequest{}, 0);
    const auto code = [&](const std::function<void(PushTelemetryRequest&)>& change) {
      PushTelemetryRequest push{given.client_instance_id, given.subscription_id};
      change(push);
      return wire.ask(push, 0).error_code;
    };
    EXPECT_EQ(code([](auto&) {}), ErrorCode::kNone);
    EXPECT_EQ(code([](auto& push) { push.client_instance_id = {}; }), ErrorCode::kInvalidRequest);
    EXPECT_EQ(code([](auto& push) { push.subscription_id ^= 1; }),
              ErrorCode::kUnknownSubscriptionId);
    EXPECT_EQ(code([](auto& push) { push.compression_type = 5; }),
              ErrorCode::kUnsupportedCompressionType);
    const Slice large(std::string(static_cast<size_t>(given.telemetry_max_bytes) + 1, 'x'));
    EXPECT_EQ(code([&](auto& push) { push.metrics = large; }), ErrorCode::kTelemetryTooLarge);
  });
}

}  // namespace
}  // namespace taffrail::test
