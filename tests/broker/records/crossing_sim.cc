// Goal: a request for another shard costs one message each way, and a connection that only writes
// there moves there. Method: a simulated broker of two shards, whose messages are counted.
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"
#include "node/shard/listeners.h"
#include "node/shard/shard.h"

namespace taffrail::test {
namespace {

class Crossing : public testing::Test {
 protected:
  static NodeConfig two_shards() {
    NodeConfig config = small_config();
    config.shards = 2;
    config.server.connections_max = 40;
    config.storage.memory = 1_MiB;
    return config;
  }
  /// Runs `body` on a new connection, with the partition of its own shard and that of the other.
  void run(const std::function<void(Wire&, int32_t own, int32_t other)>& body) {
    const TopicId id = brokers.create_topic("orders", 2);
    brokers.world.run_for(1_s);
    brokers.run([&](Wire& wire) {
      (void)wire.fetch("orders", 0);
      const int32_t own = shard_of({id, 0}, 2) == connected_shard() ? 0 : 1;
      (void)mail();
      body(wire, own, 1 - own);
    });
  }
  ShardId connected_shard() {
    return ShardId(brokers.cluster.node(0)->shards()[0]->listeners().connection_count() == 1 ? 0
                                                                                             : 1);
  }
  /// Messages and wake-ups since the last call.
  std::pair<int, int> mail() {
    const sim::MailStats before =
        std::exchange(seen, brokers.world.mail(brokers.cluster.broker(0)));
    return {seen.messages - before.messages, seen.wake_ups - before.wake_ups};
  }
  /// Sends `count` batches of one producer in one write, and takes their answers.
  void pipeline(Wire& wire, int32_t partition, int count) {
    std::string frames;
    for (int i = 0; i < count; ++i)
      frames += as_text(wire.frame_of(
          produce_request("orders", partition, batch_from(7, 0, sent[partition] + i)), 8));
    wire.send(as_bytes(frames));
    for (int i = 0; i < count; ++i) {
      const auto frame = wire.receive();
      ASSERT_TRUE(frame.has_value());
      const auto header = protocol::decode_response_header(*frame, protocol::ApiKey::kProduce, 8);
      const auto answer = protocol::decode<protocol::ProduceResponse>(header->body, 8);
      ASSERT_EQ(answer->responses[0].partition_responses[0].base_offset, Offset(sent[partition]++));
    }
  }

  BrokerWorld brokers{1, 1, two_shards()};
  sim::MailStats seen;
  std::map<int32_t, int32_t> sent;
};

TEST_F(Crossing, CostsOneMessageAndOneWakeUpEachWay) {
  run([&](Wire& wire, int32_t own, int32_t other) {
    pipeline(wire, own, 1);
    EXPECT_EQ(mail(), std::pair(0, 0));
    pipeline(wire, other, 1);
    EXPECT_EQ(mail(), std::pair(2, 2));
    EXPECT_GT(wire.fetch("orders", 0, other).records.size_bytes(), 0u);
    EXPECT_EQ(mail(), std::pair(2, 2));
    pipeline(wire, other, 8);
    const auto [messages, wake_ups] = mail();
    EXPECT_EQ(messages, 16);
    EXPECT_LE(wake_ups, 8) << "requests that arrive together cross together";
  });
}

TEST_F(Crossing, AConnectionMovesToTheShardThatItWritesTo) {
  run([&](Wire& wire, int32_t own, int32_t other) {
    const ShardId first = connected_shard();
    pipeline(wire, other, 200);
    EXPECT_NE(connected_shard(), first);
    EXPECT_EQ(mail().first, 2 * 64 + 1);
    pipeline(wire, own, 200);
    EXPECT_EQ(connected_shard(), first);
    EXPECT_EQ(mail().first, 2 * 128 + 1);
  });
}

TEST_F(Crossing, AConnectionThatWritesToBothOrHasASessionStays) {
  run([&](Wire& wire, int32_t own, int32_t other) {
    const ShardId first = connected_shard();
    for (int i = 0; i < 3; ++i) {
      pipeline(wire, other, 63);
      pipeline(wire, own, 1);
    }
    auto request = fetch_request("orders", own, 0);
    request.session_epoch = 0;
    ASSERT_NE(wire.ask(request, 12).session_id, 0);
    pipeline(wire, other, 100);
    EXPECT_EQ(connected_shard(), first);
  });
}

TEST_F(Crossing, ACrowdedShardSendsAConnectionBackOnce) {
  run([&](Wire& wire, int32_t, int32_t other) {
    BrokerShard& crowded = *brokers.cluster.node(0)->shards()[1 - connected_shard().value];
    std::vector<Wire> crowd;
    while (crowded.listeners().connection_count() < 10) {
      crowd.push_back(brokers.connect(wire));
      ASSERT_TRUE(wire.runtime().sleep_for(wire.task(), 10_ms));
    }
    (void)mail();
    pipeline(wire, other, 500);
    EXPECT_EQ(crowded.listeners().connection_count(), 10u);
    EXPECT_EQ(mail().first, 2 * 500 + 2);
  });
}

TEST_F(Crossing, AReaderBehindTheTailIsSentTheFilesOfBothShards) {
  run([&](Wire& wire, int32_t, int32_t) {
    std::map<int32_t, Slice> from_memory;
    for (int i = 0; i < 16; ++i) {
      (void)wire.produce("orders", batch_of({std::string(300'000, static_cast<char>('a' + i))}), -1,
                         8, i % 2);
      if (i < 2) from_memory[i] = wire.fetch("orders", 0, i).records.flat();
    }
    const sim::DiskStats& disk = brokers.world.disk(brokers.cluster.broker(0)).stats();
    EXPECT_EQ(disk.sent_bytes, 0u);
    auto request = fetch_request("orders", 0, 0);
    request.topics[0].partitions[0].partition_max_bytes = 400'000;
    request.topics[0].partitions.push_back(request.topics[0].partitions[0]);
    request.topics[0].partitions[1].partition = 1;
    const auto answer = wire.ask(request, 12);
    for (const auto& partition : answer.responses[0].partitions)
      EXPECT_TRUE(partition.records.flat() == from_memory[partition.partition_index]);
    EXPECT_EQ(disk.sent_bytes, 2 * from_memory[0].size());
  });
}

}  // namespace
}  // namespace taffrail::test
