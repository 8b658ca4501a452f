// Goal: a mirror keeps copying through failures, obeys its rate, fills a long link, and costs
// little while idle. Method: two simulated clusters, in which times and counts do not depend on the
// machine.
#include "admin/mirror/mirrors.h"
#include "api/context.h"
#include "api/mirrors.h"
#include "api/request_meter.h"
#include "client/admin/admin.h"
#include "mirror/support/sites.h"
#include "record/builder.h"

namespace taffrail::test {
namespace {

/// West mirrors east's topic "t".
struct CopySites : Sites {
  CopySites(int32_t count, const sim::ClusterOptions& options, const sim::Knobs& knobs = {})
      : Sites(1, options, knobs), partitions(count) {
    run([&](Task& task, client::Cluster& source, client::Cluster&) {
      ASSERT_TRUE(client::Admin(source).create_topic(task, {"t", count}, in_a_minute(source)));
    });
    world.run_for(3_s);
  }
  static Instant in_a_minute(client::Cluster& at) { return at.runtime().now() + 60_s; }

  void add(int64_t rate_bytes = 0) {
    run([&](Task& task, client::Cluster&, client::Cluster& target) {
      const MirrorSpec spec{
          .name = "east", .source = "east", .topics = "t", .rate_bytes = rate_bytes};
      const auto added = admin::add_mirror(task, target, spec, in_a_minute(target));
      ASSERT_TRUE(added) << added.error().text();
    });
  }
  static PartitionKey key(const sim::SimCluster& site, int32_t p) {
    return {site.newest_controller()->image().find_topic(std::string_view("t"))->id, p};
  }
  static Partition* led(const sim::SimCluster& site, int32_t p) {
    const auto leader = site.leader_of(key(site, p));
    return leader ? site.node(*leader)->find_partition(key(site, p)) : nullptr;
  }
  /// Gives each partition so many batches of one record. East has one shard.
  void write(int batches, ByteCount size = 100) {
    for (int32_t p = 0; p < partitions; ++p)
      world.run_fiber(east.broker(east.leader_of(key(east, p)).value()), [&](Task& t, Runtime& at) {
        for (int i = 0; i < batches; ++i, ++written) {
          BatchBuilder builder;
          builder.add(at.wall_now().ms, "k", std::string(size, 'x'));
          const auto appended = led(east, p)->append(builder.finish(), Acks::kAll, true);
          ASSERT_TRUE(appended);
          ASSERT_FALSE(led(east, p)->wait_acknowledged(t, *appended, Acks::kAll, at.now() + 5_s));
        }
      });
  }
  int64_t copied() const {
    int64_t sum = 0;
    for (int32_t p = 0; p < partitions; ++p)
      if (const Partition* partition = led(west, p)) sum += partition->view().high_watermark.value;
    return sum;
  }
  Duration time_to_copy(int64_t records) {
    const Instant began = world.now();
    while (copied() < records && world.now() < began + 60_s && !world.failure())
      world.run_for(2_ms);
    EXPECT_GE(copied(), records);
    return world.now() - began;
  }
  MirrorFigures figures() const { return west.node(0)->context().mirrors().figures()["east"]; }

  int32_t partitions;
  int64_t written = 0;
};

sim::ClusterOptions lone_broker() { return {.brokers = 1, .config = {}}; }

TEST(Copying, GoesOnSoonAfterALeaderOfEitherSideLosesPower) {
  CopySites sites(6, {});
  sites.add();
  sites.write(3, 64_KiB);
  sites.time_to_copy(sites.written);
  for (const sim::SimCluster* site : {&sites.east, &sites.west}) {
    sites.world.power_cut(site->broker(site->leader_of(sites.key(*site, 0)).value()));
    sites.world.run_for(3_s);
    sites.write(3, 64_KiB);
    EXPECT_LT(sites.time_to_copy(sites.written).ms(), 10'000);
  }
}

TEST(Copying, PausesResumesAndReportsItsLag) {
  CopySites sites(2, lone_broker());
  sites.add();
  sites.run([&](Task& task, client::Cluster&, client::Cluster& west) {
    ASSERT_TRUE(admin::pause_mirror(task, west, {"east"}, sites.in_a_minute(west)));
  });
  sites.world.run_for(1_s);
  sites.write(5);
  sites.world.run_for(20_s);
  EXPECT_EQ(sites.copied(), 0);
  EXPECT_GE(sites.figures().lag_ms, 20'000);
  sites.run([&](Task& task, client::Cluster&, client::Cluster& west) {
    ASSERT_TRUE(admin::resume_mirror(task, west, {"east"}, false, sites.in_a_minute(west)));
  });
  EXPECT_LT(sites.time_to_copy(10).ms(), 1000);
  sites.world.run_for(20_s);
  EXPECT_EQ(sites.figures().partitions, 2);
  EXPECT_LT(sites.figures().lag_ms, 1000);
  EXPECT_EQ(sites.figures().copied_bytes, 2 * sites.led(sites.east, 0)->size_bytes());
}

TEST(Copying, TheShardsOfABrokerShareTheRate) {
  for (const int32_t partitions : {1, 12}) {
    CopySites sites(partitions, lone_broker());
    sites.west.set_shards(0, 3);
    sites.world.restart(sites.west.broker(0));
    ASSERT_TRUE(sites.west.await_serving(60_s));
    sites.write(600 / partitions, 10'000);
    sites.add(/*rate_bytes=*/200'000);
    sites.time_to_copy(100);
    EXPECT_NEAR(sites.time_to_copy(300).ms(), 10'000, 1000);
    sites.add();
    EXPECT_LT(sites.time_to_copy(600).ms(), 1000);
  }
}

// The link carries 1 GB/s, and the TCP window is larger than a fetch.
TEST(Copying, OnePartitionExceeds100MBPerSecondAtARoundTripOf80Ms) {
  sim::Knobs far;
  far.net.latency = {40_ms, 0_ms};
  far.net.window_bytes = 16_MiB;
  CopySites sites(1, lone_broker(), far);
  sites.write(2400, 64_KiB);
  sites.add();
  sites.time_to_copy(600);
  const int64_t bytes = (sites.written - sites.copied()) * static_cast<int64_t>(64_KiB);
  ASSERT_GT(bytes, 80'000'000);
  EXPECT_EQ(sites.figures().lag_records, sites.written - sites.copied());
  const int64_t mb_per_second = bytes / 1000 / sites.time_to_copy(sites.written).ms();
  RecordProperty("mb_per_second", std::to_string(mb_per_second));
  EXPECT_GE(mb_per_second, 100);
}

TEST(Copying, IdlePartitionsGetNoEntriesAndAreNotNamedInFetches) {
  CopySites sites(1000, lone_broker());
  sites.write(1);
  sites.add();
  sites.world.run_for(20_s);
  ASSERT_EQ(sites.copied(), 1000);
  const auto count = [&] {
    const auto& fetches =
        sites.east.node(0)->context().requests().apis().at(protocol::ApiKey::kFetch);
    std::map<std::string, uint64_t> all{
        {"fetches", fetches.requests},
        {"fetch_bytes", fetches.request_bytes + fetches.answer_bytes},
        {"all_bytes", sites.world.net().stats().bytes}};
    all["entries"] = sites.west.replica(0, kMetadataPartition)->commit().value;
    for (const Partition* partition : sites.west.node(0)->partitions())
      all["entries"] += partition->log().last_index().value;
    return all;
  };
  auto before = count();
  sites.world.run_for(120_s);
  auto spent = count();
  for (auto& [name, value] : spent) RecordProperty(name, std::to_string(value -= before[name]));
  EXPECT_EQ(spent["entries"], 0u);
  EXPECT_LE(spent["fetches"], 241u);
  EXPECT_LE(spent["fetch_bytes"], 100 * spent["fetches"]);
  sites.write(1);
  EXPECT_LT(sites.time_to_copy(2000).ms(), 100);
}

}  // namespace
}  // namespace taffrail::test
