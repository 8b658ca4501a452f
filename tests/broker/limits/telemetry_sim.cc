// Goal: a client gets the empty telemetry subscription that Kafka gives by default, and a push is
// checked as Kafka checks it (KIP-714). Method: raw requests to simulated brokers.
#include "broker/support/broker_world.h"
#include "protocol/messages/get_telemetry_subscriptions.h"
#include "protocol/messages/push_telemetry.h"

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
    protocol::GetTelemetrySubscriptionsResponse given;
    const auto code = [&](const std::function<void(PushTelemetryRequest&)>& change) {
      given = wire.ask(GetTelemetrySubscriptionsRequest{}, 0);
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

TEST(Telemetry, ARequestBeforeItsIntervalIsThrottled) {
  constexpr ErrorCode kThrottled = ErrorCode::kThrottlingQuotaExceeded;
  BrokerWorld w(3);
  const auto story = [&](Wire& wire) {
    const auto given = wire.ask(GetTelemetrySubscriptionsRequest{}, 0);
    const GetTelemetrySubscriptionsRequest subscribe{given.client_instance_id};
    const auto push = [&](bool terminating = false, int32_t flipped = 0) {
      const PushTelemetryRequest request{given.client_instance_id, given.subscription_id ^ flipped,
                                         terminating};
      return wire.ask(request, 0).error_code;
    };
    EXPECT_EQ(wire.ask(subscribe, 0).error_code, kThrottled);
    EXPECT_EQ(push(), ErrorCode::kNone) << "the first push may come at any time";
    (void)wire.runtime().sleep_for(wire.task(), 290_s);
    EXPECT_EQ(push(), kThrottled);
    (void)wire.runtime().sleep_for(wire.task(), 20_s);
    EXPECT_EQ(push(false, 1), ErrorCode::kUnknownSubscriptionId);
    EXPECT_EQ(wire.ask(subscribe, 0).error_code, ErrorCode::kNone) << "it was told to ask again";
    EXPECT_EQ(wire.ask(subscribe, 0).error_code, kThrottled);
    EXPECT_EQ(push(true), ErrorCode::kNone) << "the last push may come at any time";
    EXPECT_EQ(push(), ErrorCode::kInvalidRequest);
    EXPECT_EQ(w.connect(wire).ask(subscribe, 0).error_code, ErrorCode::kNone);
  };
  w.run(story, 0, 400_s);
}

}  // namespace
}  // namespace taffrail::test
