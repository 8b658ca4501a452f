// Goal: a cluster that lacks a broker, or has few, does what it can: topics are made and grown with
// all their copies, who is away counts as away, and what a broker describes is what acts. Method:
// simulated clusters of one to four brokers, asked over Kafka's protocol.
#include <gmock/gmock.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "broker/support/broker_world.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;

struct SmallClusters : testing::Test {
  protocol::CreateTopicsResponse::Topic create(const std::string& name, int32_t partitions,
                                               int16_t replicas) {
    protocol::CreateTopicsResponse::Topic made;
    w->run([&](Wire& wire) {
      protocol::CreateTopicsRequest request;
      auto& topic = request.topics.emplace_back();
      topic.name = name;
      topic.num_partitions = partitions;
      topic.replication_factor = replicas;
      const auto answer = wire.ask(request, 7);
      ASSERT_EQ(answer.topics.size(), 1u);
      made = answer.topics[0];
    });
    return made;
  }
  /// Asks for the coordinator of some group until there is one.
  void await_coordinator() {
    ErrorCode code = ErrorCode::kCoordinatorNotAvailable;
    w->run([&](Wire& wire) {
      protocol::FindCoordinatorRequest request;
      request.coordinator_keys = {"g"};
      for (int i = 0; i < 50 && code != ErrorCode::kNone; ++i) {
        const auto answer = wire.ask(request, 4);
        ASSERT_EQ(answer.coordinators.size(), 1u);
        code = answer.coordinators[0].error_code;
        if (code != ErrorCode::kNone) {
          ASSERT_TRUE(wire.runtime().sleep_for(wire.task(), 100_ms).has_value());
        }
      }
    });
    EXPECT_EQ(code, ErrorCode::kNone) << "no group can begin";
  }
  size_t replicas_of(std::string_view topic) {
    const TopicRecord* record =
        w->cluster.node(0)->context().controller().image().find_topic(topic);
    return record == nullptr ? 0 : record->partitions.front().replicas.size();
  }
  std::string broker_config(const std::string& key) {
    std::string value;
    w->run([&](Wire& wire) {
      protocol::DescribeConfigsRequest request;
      request.resources.push_back(
          {protocol::ConfigResourceType::kBroker, "1", std::vector<std::string>{key}, {}});
      const auto answer = wire.ask(request, 4);
      ASSERT_EQ(answer.results.size(), 1u);
      ASSERT_EQ(answer.results[0].configs.size(), 1u) << key;
      value = answer.results[0].configs[0].value.value_or("null");
    });
    return value;
  }
  ErrorCode set_broker_config(const std::string& key, const std::string& value) {
    ErrorCode code = ErrorCode::kNone;
    w->run([&](Wire& wire) {
      protocol::IncrementalAlterConfigsRequest request;
      request.resources.push_back({protocol::ConfigResourceType::kBroker,
                                   "",
                                   {{key, protocol::AlterConfigOp::kSet, value, {}}},
                                   {}});
      code = wire.ask(request, 1).responses[0].error_code;
    });
    return code;
  }

  std::unique_ptr<BrokerWorld> w;
};

TEST_F(SmallClusters, ATopicIsMadeAndGrownWhileOneOfThreeIsAway) {
  w = std::make_unique<BrokerWorld>(1, 3);
  w->world.kill(w->cluster.broker(2));
  w->world.run_for(5_s);
  const auto made = create("t", 4, 3);
  EXPECT_EQ(made.error_code, ErrorCode::kNone) << made.error_message.value_or("");
  EXPECT_EQ(create("unsaid", 1, -1).replication_factor, 3);
  w->run([&](Wire& wire) {
    protocol::CreatePartitionsRequest request;
    request.topics.push_back({"t", 6, {}, {}});
    request.timeout_ms = 5000;
    EXPECT_EQ(wire.ask(request, 3).results[0].error_code, ErrorCode::kNone);
  });
  for (int32_t p = 0; p < 6; ++p) {
    const auto leads = [&] {
      return std::ranges::any_of(std::array{0u, 1u}, [&](uint32_t i) {
        return w->replica(i, "t", p) != nullptr && w->replica(i, "t", p)->is_leader();
      });
    };
    ASSERT_TRUE(w->world.run_until(leads, 10_s)) << p;
    w->run(
        [&](Wire& wire) {
          EXPECT_EQ(wire.produce("t", batch_of({"v"}), -1, 8, p).error_code, ErrorCode::kNone) << p;
        },
        w->leader_of("t", p));
  }
  // The third copy comes with its broker.
  w->world.restart(w->cluster.broker(2));
  ASSERT_TRUE(w->cluster.await_serving(60_s));
  const auto unsettled = w->cluster.await_settled(60_s);
  ASSERT_FALSE(unsettled.has_value()) << *unsettled;
  for (int32_t p = 0; p < 6; ++p)
    EXPECT_EQ(w->replica(2, "t", p)->view().high_watermark, Offset(1)) << p;
}

TEST_F(SmallClusters, TheFirstGroupBeginsWhileOneOfThreeIsAway) {
  w = std::make_unique<BrokerWorld>(2, 3);
  w->world.kill(w->cluster.broker(2));
  w->world.run_for(5_s);
  await_coordinator();
  EXPECT_EQ(replicas_of(kOffsetsTopic), 3u);
}

TEST_F(SmallClusters, TheFirstGroupBeginsWhileOneOfThreeRetires) {
  w = std::make_unique<BrokerWorld>(3, 3);
  w->run([&](Wire& wire) {
    protocol::IncrementalAlterConfigsRequest request;
    request.resources.push_back(
        {protocol::ConfigResourceType::kBroker,
         "3",
         {{"taffrail.retire", protocol::AlterConfigOp::kSet, "leaders", {}}},
         {}});
    EXPECT_EQ(wire.ask(request, 1).responses[0].error_code, ErrorCode::kNone);
  });
  await_coordinator();
  EXPECT_EQ(replicas_of(kOffsetsTopic), 3u) << "a drained broker will return";
}

TEST_F(SmallClusters, AnOfflineBrokerIsNotInSync) {
  w = std::make_unique<BrokerWorld>(4, 3);
  w->create_topic("t", 3, 3);
  w->world.kill(w->cluster.broker(2));
  w->world.run_for(5_s);  // Its leaders wait for replica.lag.time.max.ms, 30 s.
  w->run([&](Wire& wire) {
    protocol::MetadataRequest request;
    request.topics.emplace().push_back({{}, "t", {}});
    const auto answer = wire.ask(request, 12);
    ASSERT_EQ(answer.topics.size(), 1u);
    for (const auto& partition : answer.topics[0].partitions) {
      EXPECT_EQ(partition.replica_nodes.size(), 3u);
      EXPECT_THAT(partition.isr_nodes, testing::UnorderedElementsAre(BrokerId(1), BrokerId(2)));
    }
  });
}

// One founded the cluster, and votes alone on its metadata: it is not the one that is cut off.
TEST_F(SmallClusters, TheOfflineBrokerOfTwoIsReportedFenced) {
  w = std::make_unique<BrokerWorld>(5, 2, small_config(), sim::Knobs{}, 1);
  w->world.kill(w->cluster.broker(1));
  w->world.run_for(5_s);
  w->run([&](Wire& wire) {
    protocol::DescribeClusterRequest request;
    request.include_fenced_brokers = true;
    const auto answer = wire.ask(request, 2);
    ASSERT_EQ(answer.brokers.size(), 2u);
    for (const auto& broker : answer.brokers)
      EXPECT_EQ(broker.is_fenced, broker.broker_id == BrokerId(2)) << broker.broker_id.value;
  });
}

TEST_F(SmallClusters, TheReplicationFactorThatIsDescribedActs) {
  w = std::make_unique<BrokerWorld>(6, 1);
  EXPECT_EQ(broker_config("default.replication.factor"), "1") << "three are asked for, one is here";
  EXPECT_EQ(create("alone", 1, 1).error_code, ErrorCode::kNone);
  NodeConfig config = small_config();
  for (const int16_t factor : {int16_t{1}, int16_t{2}}) {
    config.default_replication_factor = factor;
    w = std::make_unique<BrokerWorld>(7, 3, config);
    EXPECT_EQ(broker_config("default.replication.factor"), std::to_string(factor));
    EXPECT_EQ(create("t", 1, -1).replication_factor, factor);
  }
}

TEST_F(SmallClusters, KafkasOwnBrokerConfigsAreKeptAndDescribed) {
  w = std::make_unique<BrokerWorld>(8, 1);
  EXPECT_EQ(broker_config("num.io.threads"), "8");
  EXPECT_EQ(set_broker_config("num.io.threads", "16"), ErrorCode::kNone);
  EXPECT_EQ(broker_config("num.io.threads"), "16");
  EXPECT_EQ(w->log_lines("num.io.threads=16 is stored but has no effect").size(), 1u);
  EXPECT_EQ(set_broker_config("num.io.threads", "many"), ErrorCode::kInvalidRequest);
  EXPECT_EQ(set_broker_config("num.io.threats", "16"), ErrorCode::kInvalidRequest);
}

}  // namespace
}  // namespace taffrail::test
