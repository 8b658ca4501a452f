// Goal: on a topic with taffrail.check.offsets a batch commits at its base offset or not at all,
// whoever leads.
// Method: hand-built batches against a simulated cluster, and writers that race while brokers fail.
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "client/producer/transactional_producer.h"
#include "registry/support/produce_world.h"

namespace taffrail::test {
namespace {

class OffsetCheck : public testing::Test, public ProduceWorld {
 protected:
  using Code = protocol::ErrorCode;
  using Values = std::map<int64_t, std::string>;

  static Slice at(int64_t offset, const std::string& value, BatchOptions batch = {}) {
    batch.base_offset = Offset(offset);
    return batch_of({{"key", value}}, batch);
  }
  static void expect_conflict(const Response& response, int64_t end) {
    EXPECT_EQ(response.error_code, Code::kInvalidRecord);
    EXPECT_THAT(response.error_message.value_or(""),
                testing::StartsWith(fmt::format("expected offset {},", end)));
  }
  void start_with_topic(std::map<std::string, std::string> configs = {}) {
    start();
    configs.emplace(config, "true");
    ASSERT_EQ(create({"t", 1, 3, configs}), "");
  }

  const std::string config = "taffrail.check.offsets";
  const client::TopicPartition t{"t", 0};
};

TEST_F(OffsetCheck, OnlyABatchForTheEndOfTheLogIsAppended) {
  start_with_topic();
  expect_conflict(produce(t, at(1, "early")), 0);
  EXPECT_EQ(produce(t, batch_of({{"k", "a"}, {"k", "b"}})).base_offset, Offset(0));
  for (const int64_t offset : {INT64_MIN, int64_t{-1}, int64_t{0}, int64_t{1}, int64_t{3}})
    expect_conflict(produce(t, at(offset, "misplaced")), 2);
  EXPECT_EQ(produce(t, at(2, "c")).base_offset, Offset(2));
  EXPECT_EQ(values(t), (Values{{0, "a"}, {1, "b"}, {2, "c"}}));
}

TEST_F(OffsetCheck, ALeaderWithoutTheConfigNeverAppendsAConditionalBatch) {
  start_with_topic();
  ASSERT_EQ(produce(t, at(0, "a")).error_code, Code::kNone);
  ASSERT_EQ(set("t", config, std::nullopt), "");
  for (const int64_t offset : {1, 2})
    EXPECT_THAT(produce(t, at(offset, "conditional")).error_message.value_or(""),
                testing::HasSubstr("a producer must send 0"));
  EXPECT_EQ(produce(t, at(0, "ordinary")).base_offset, Offset(1));
}

TEST_F(OffsetCheck, QueuedAndRecompressedBatchesKeepTheirCondition) {
  start_with_topic({{"compression.type", "zstd"},
                    {"cleanup.policy", "compact"},
                    {"message.timestamp.type", "LogAppendTime"}});
  const BatchOptions gzip{.codec = Codec::kGzip};
  const Responses got = produce_all(
      t, {at(0, "a", gzip), at(1, "b", gzip), at(1, "rival", gzip), at(1, "plain"), at(2, "c")});
  expect_conflict(got[2], 2);
  expect_conflict(got[3], 2);
  EXPECT_EQ(values(t), (Values{{0, "a"}, {1, "b"}, {2, "c"}}));
}

TEST_F(OffsetCheck, ARetryAfterATimeoutMeetsItsUncommittedOriginal) {
  start_with_topic();
  ASSERT_EQ(produce(t, at(0, "a")).error_code, Code::kNone);
  cut_off(leader_of(t));
  const Responses got = produce_all(t, {at(1, "b"), at(1, "b")}, 50_ms);
  EXPECT_EQ(got[0].error_code, Code::kRequestTimedOut);
  expect_conflict(got[1], 2);
}

TEST_F(OffsetCheck, ALeaderThatIsCutOffDoesNotReportTheEnd) {
  start();
  const client::ReplicaLists replicas{{BrokerId(2), BrokerId(1), BrokerId(3)}};
  ASSERT_EQ(create({.name = "t", .configs = {{config, "true"}}, .replicas = replicas}), "");
  ASSERT_EQ(create({.name = "ordinary", .replicas = replicas}), "");
  ASSERT_EQ(leader_of(t), 1u);
  run([&](Task& task) { EXPECT_EQ(end_at(task, 1, t), Offset(0)); });
  cut_off(1);
  run([&](Task& task) {
    EXPECT_EQ(end_at(task, 1, {"ordinary", 0}), Offset(0));
    EXPECT_EQ(end_at(task, 1, t), std::nullopt);
  });
}

TEST_F(OffsetCheck, ADuplicateGetsTheOffsetOfItsOriginal) {
  start_with_topic();
  const BatchOptions first{.producer_id = ProducerId(7),
                           .producer_epoch = ProducerEpoch(0),
                           .base_sequence = Sequence(0)};
  const Responses got = produce_all(t, {at(0, "a"), at(1, "b", first), at(1, "b", first)});
  EXPECT_EQ(got[2].error_code, Code::kNone);
  EXPECT_EQ(got[2].base_offset, Offset(1));
  EXPECT_EQ(values(t).size(), 2u);
}

TEST_F(OffsetCheck, ATransactionCanEndButNotBegin) {
  start_with_topic({{config, "false"}});
  with_client([&](Task& task, client::Cluster& client) {
    const Instant deadline = client.runtime().now() + 60_s;
    client::TransactionalProducer producer(client, {.id = "x"});
    const auto write = [&]() -> Result<Offset> {
      TRY(producer.begin());
      return TRY(producer.send(task, "t", 0, {"k", "v"})).wait(task, deadline);
    };
    EXPECT_TRUE(producer.init(task, deadline));
    EXPECT_TRUE(write());
    EXPECT_TRUE(client::Admin(client).alter_topic(task, "t", {{config, "true"}}, deadline));
    (void)client.runtime().sleep_for(task, 1_s);
    EXPECT_TRUE(producer.commit(task, deadline));
    const Result<Offset> refused = write();
    EXPECT_THAT(refused ? "" : refused.error().message,
                testing::HasSubstr("does not accept transactions"));
    (void)producer.abort(task, deadline);
    producer.close(task);
  });
  // The first transaction's marker has taken offset 1, and the second has none.
  expect_conflict(produce(t, at(1, "a")), 2);
  EXPECT_EQ(produce(t, at(2, "a")).error_code, Code::kNone);
}

TEST_F(OffsetCheck, TheNewConfigsWaitForTheLastBrokerOfAnEarlierRelease) {
  options.config.format_limit = 2;
  start();
  ASSERT_EQ(create({"t", 1, 3}), "");
  for (const std::string key : {"taffrail.check.offsets", "confluent.value.schema.validation"})
    for (const std::string value : {"true", "false"}) {
      EXPECT_THAT(set("t", key, value), testing::HasSubstr("needs taffrail.version 3"));
      EXPECT_THAT(create({"u", 1, 3, {{key, value}}}),
                  testing::HasSubstr("needs taffrail.version 3"));
    }
  for (uint32_t i = 0; i < 3; ++i) {
    EXPECT_NE(set("t", config, "true"), "");
    cluster->set_format_limit(i, 3);
    world.kill(cluster->broker(i));
    world.restart(cluster->broker(i));
    world.run_for(20_s);
  }
  EXPECT_EQ(set("t", config, "true"), "");
}

TEST_F(OffsetCheck, ACoordinatorsTopicCannotHaveTheConfig) {
  start();
  EXPECT_THAT(create({"__consumer_offsets", 1, 3, {{config, "true"}}}),
              testing::HasSubstr("cannot be enabled"));
}

/// Each record names the offset that its writer expected.
void race_for_offsets(uint64_t seed) {
  ProduceWorld w(seed);
  w.start();
  const client::TopicPartition t{"t", 0};
  ASSERT_EQ(w.create({"t", 1, 3, {{"taffrail.check.offsets", "true"}}}), "");
  std::map<int64_t, std::string> acknowledged;
  size_t conflicts = 0;
  bool stops = false;
  for (int writer = 0; writer < 3; ++writer)
    w.world.spawn(w.cluster->client(0), "writer", [&, writer](Task& task, Runtime& runtime) {
      uint32_t broker = 0;
      while (!stops) {
        (void)runtime.sleep_for(task, 20_ms);
        const std::optional<Offset> end = w.end_at(task, broker, t);
        if (!end) broker = (broker + 1) % 3;
        if (!end) continue;
        const std::string value = fmt::format("{} by {}", end->value, writer);
        const auto got =
            w.send(task, broker, t, {batch_of({{"k", value}}, {.base_offset = *end})}, 1_s)[0];
        conflicts += got.error_code == protocol::ErrorCode::kInvalidRecord;
        if (got.error_code != protocol::ErrorCode::kNone) continue;
        EXPECT_EQ(got.base_offset, *end);
        EXPECT_TRUE(acknowledged.emplace(end->value, value).second) << value;
      }
    });
  for (int round = 0; round < 4; ++round) {
    w.world.run_for(1_s);
    const uint32_t leader = w.leader_of(t);
    if (round % 2 == 0)
      w.cut_off(leader);
    else
      w.world.power_cut(w.cluster->broker(leader));
    w.world.run_for(4_s);
    w.world.heal();
    if (round % 2 == 1) w.world.restart(w.cluster->broker(leader));
  }
  stops = true;
  w.world.run_for(10_s);
  std::map<int64_t, std::string> log = w.values(t);
  for (const auto& [offset, value] : log) EXPECT_EQ(std::stoll(value), offset);
  for (const auto& [offset, value] : acknowledged) EXPECT_EQ(log[offset], value);
  EXPECT_GT(acknowledged.size(), 100u);
  EXPECT_GT(conflicts, 10u);
}

TEST(OffsetCheckRace, NoOffsetIsWonTwiceThroughFailovers) {
  for (uint64_t seed = 0; seed < 3; ++seed) {
    SCOPED_TRACE(seed);
    race_for_offsets(seed);
  }
}

}  // namespace
}  // namespace taffrail::test
