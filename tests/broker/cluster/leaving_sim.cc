// Goal: a broker that was decommissioned stays away until somebody empties its disk, and one that
// has nowhere to go is not decommissioned. Method: simulated clusters, asked over Kafka's protocol;
// the broker is started again as its supervisor would, also after a crash at the worst moment.
#include <gmock/gmock.h>

#include "broker/support/broker_world.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;
using testing::HasSubstr;

struct Leaving : testing::Test {
  void make(uint64_t seed, uint32_t brokers, uint32_t snapshot_entries = 0) {
    NodeConfig config = small_config();
    config.data_dirs = {"/data"};
    if (snapshot_entries > 0) config.metadata_snapshot_entries = snapshot_entries;
    w = std::make_unique<BrokerWorld>(seed, brokers, config, sim::Knobs{}, 3);
  }
  protocol::IncrementalAlterConfigsResponse::Resource decommission(uint32_t broker) {
    protocol::IncrementalAlterConfigsResponse::Resource answer;
    w->run([&](Wire& wire) {
      protocol::IncrementalAlterConfigsRequest request;
      request.resources.push_back(
          {protocol::ConfigResourceType::kBroker,
           std::to_string(broker + 1),
           {{"taffrail.retire", protocol::AlterConfigOp::kSet, "replicas", {}}},
           {}});
      answer = wire.ask(request, 1).responses.at(0);
    });
    return answer;
  }
  bool registered(uint32_t broker) {
    return w->cluster.node(0)->context().controller().image().find_broker(
               BrokerId(static_cast<int32_t>(broker) + 1)) != nullptr;
  }
  bool up(uint32_t broker) { return w->world.up(w->cluster.broker(broker)); }
  void expect_to_stay_away(uint32_t broker) {
    for (int again = 0; again < 2; ++again) {
      const size_t before = w->world.stops().size();
      w->world.restart(w->cluster.broker(broker));
      ASSERT_TRUE(w->world.run_until([&] { return w->world.stops().size() > before; }, 20_s))
          << testing::PrintToString(w->log_lines("node: "));
      EXPECT_THAT(
          w->world.stops().back().why,
          HasSubstr("broker 4 was decommissioned; empty /data to let it join as a new broker"));
      w->world.run_for(2_s);
      EXPECT_FALSE(registered(broker));
    }
  }

  std::unique_ptr<BrokerWorld> w;
};

TEST_F(Leaving, OneThatWasDecommissionedStaysAwayUntilItsDiskIsEmptied) {
  make(1, 4);
  w->create_topic("t", 4, 3);
  ASSERT_EQ(decommission(3).error_code, ErrorCode::kNone);
  ASSERT_TRUE(w->world.run_until([&] { return !up(3); }, 60_s));
  EXPECT_THAT(w->world.stops().back().why, HasSubstr("broker 4 has left the cluster"));
  expect_to_stay_away(3);
  w->world.wipe(w->cluster.broker(3));
  // The new disk is told of the old one's end, too, and goes on all the same.
  for (int again = 0; again < 3; ++again) {
    w->world.restart(w->cluster.broker(3));
    EXPECT_TRUE(w->world.run_until([&] { return registered(3) && w->cluster.serving(3); }, 30_s));
    w->world.kill(w->cluster.broker(3));
  }
}

// The cluster has forgotten it, and its own disk does not know.
// What a broker knows of the cluster when it starts is its last snapshot: that has to say that it
// is to leave.
TEST_F(Leaving, OneThatCrashesBeforeItRemembersIsToldByTheOthers) {
  make(2, 4, 1);
  w->create_topic("t", 4, 3);
  ASSERT_EQ(decommission(3).error_code, ErrorCode::kNone);
  ASSERT_TRUE(w->world.run_until([&] { return !registered(3); }, 60_s));
  ASSERT_TRUE(up(3)) << "too late for what this test is about";
  w->world.kill(w->cluster.broker(3));
  expect_to_stay_away(3);
}

// The metadata and the reply race each other, so this is tried in several worlds.
TEST_F(Leaving, OneThatSeesItsEndInTheMetadataNeedsNoReply) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    w.reset();
    make(seed, 4);
    ASSERT_EQ(decommission(3).error_code, ErrorCode::kNone);
    const auto knows = [&] {
      return !w->cluster.serving(3) ||
             w->cluster.node(3)->context().controller().image().settings().unregistered.contains(
                 BrokerId(4));
    };
    ASSERT_TRUE(w->world.run_until(knows, 60_s));
    w->world.isolate(w->cluster.broker(3));
    EXPECT_TRUE(w->world.run_until([&] { return !up(3); }, 60_s)) << "seed " << seed;
  }
}

TEST_F(Leaving, WithoutAnyPlaceToGoItIsRefusedAtOnce) {
  make(3, 3);
  w->create_topic("t", 2, 3);
  const auto refused = decommission(2);
  EXPECT_EQ(refused.error_code, ErrorCode::kInvalidRequest);
  EXPECT_THAT(refused.error_message.value_or(""),
              HasSubstr("Broker 3 cannot be decommissioned: 2 partition(s), t-0 among them, have "
                        "more replicas than the 2 broker(s) that would be left to take them. Add a "
                        "broker first"));
  w->world.run_for(5_s);
  EXPECT_TRUE(up(2));
  EXPECT_TRUE(w->cluster.node(0)->context().controller().image().settings().brokers.empty());
}

}  // namespace
}  // namespace taffrail::test
