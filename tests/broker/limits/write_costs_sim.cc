// Goal: full batches are written once and share their syncs, whatever the number of shards, and
// their references reach segments in bulk. Method: one broker with the default storage gets a
// steady number of requests in flight, and its simulated disk counts.
#include <gtest/gtest.h>

#include "broker/support/broker_world.h"

namespace taffrail::test {
namespace {

struct WriteLoad {
  uint32_t shards = 1;
  int32_t partitions = 6;
  int32_t batches_in_request = 6;
  size_t records_in_batch = 15;  // Each has 1 KiB.
  int32_t in_flight = 5;
  int32_t requests = 200;
};

struct WriteCosts {
  uint64_t bytes_percent = 0;
  uint64_t syncs = 0;
  uint64_t unsynced_writes = 0;
};

void send_load(Wire& wire, const WriteLoad& load, const Slice& batch) {
  int32_t sent_batches = 0;
  for (int32_t i = 0; i < load.requests + load.in_flight; ++i) {
    if (i >= load.in_flight) {
      ASSERT_TRUE(wire.receive().has_value());
    }
    if (i >= load.requests) continue;
    protocol::ProduceRequest request =
        produce_request("t", sent_batches++ % load.partitions, batch);
    for (int32_t k = 1; k < load.batches_in_request; ++k)
      request.topic_data[0].partition_data.push_back({sent_batches++ % load.partitions, batch, {}});
    wire.send(wire.frame_of(request, 8));
  }
}

WriteCosts write_costs_of(const WriteLoad& load) {
  NodeConfig config;
  config.shards = load.shards;
  config.storage.wal_segment_bytes = 2_MiB;
  sim::Knobs knobs;
  knobs.net.latency = {20_us, {}};
  knobs.disk.sync = {1_ms, {}};
  BrokerWorld w(1, 1, config, knobs);
  w.create_topic("t", load.partitions);
  w.world.run_for(5_s);  // The spare files are filled.
  const Slice batch = batch_of(std::vector(load.records_in_batch, std::string(1_KiB, 'x')));
  const auto stats = [&] { return w.world.disk(w.cluster.broker(0)).stats(); };
  const sim::DiskStats before = stats();
  w.run([&](Wire& wire) { send_load(wire, load, batch); });
  const sim::DiskStats after = stats();
  const auto bytes = static_cast<uint64_t>(load.requests * load.batches_in_request) * batch.size();
  const uint64_t syncs = after.syncs - before.syncs;
  return {100 * (after.written_bytes - before.written_bytes) / bytes, syncs,
          after.writes - before.writes - syncs};
}

TEST(WriteCosts, OneProducersBatchesAreWrittenOnceOnAnyNumberOfShards) {
  for (const uint32_t shards : {1u, 2u, 16u}) {
    const WriteCosts costs = write_costs_of({.shards = shards});
    EXPECT_EQ(costs.bytes_percent, 101u) << shards << " shards";
    EXPECT_LE(costs.syncs, 100u) << "in 200 requests on " << shards << " shards";
  }
}

TEST(WriteCosts, BatchesOfASpreadTopicAreWrittenOnceIfEachShardGetsEnough) {
  const WriteLoad load{.shards = 2, .partitions = 32, .batches_in_request = 32, .requests = 60};
  EXPECT_EQ(write_costs_of(load).bytes_percent, 101u);
}

TEST(WriteCosts, ReferencesReachSegmentsInBulk) {
  const WriteCosts costs = write_costs_of({.partitions = 2,
                                           .batches_in_request = 1,
                                           .records_in_batch = 62,
                                           .in_flight = 8,
                                           .requests = 1000});
  EXPECT_EQ(costs.bytes_percent, 100u);
  EXPECT_LE(costs.unsynced_writes, 10u);
}

}  // namespace
}  // namespace taffrail::test
