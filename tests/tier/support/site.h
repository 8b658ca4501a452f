// A simulated cluster with the bucket "prod", and on request a second cluster.
#pragma once

#include <gtest/gtest.h>

#include "controller/configs/features.h"
#include "controller/controller.h"
#include "sim/kafka/cluster.h"
#include "sim/kafka/tier/object_store.h"

namespace taffrail::test {

/// A few records fill an object, rows fold by two, and nothing is bundled.
inline sim::ClusterOptions tiny_objects(uint32_t brokers = 3) {
  sim::ClusterOptions options{.brokers = brokers, .config = {}};
  options.config.tier.object_bytes = 4_KiB;
  options.config.tier.block_bytes = 1_KiB;
  options.config.tier.bundled_bytes = 0;
  options.config.tier.fold_rows = 2;
  options.config.tier.removal_interval = 10_s;
  options.config.housekeeping_interval = 1_s;
  return options;
}

struct Site {
  using Body = std::function<void(Task&, client::Cluster&)>;

  /// Returns once the cluster serves at the newest format level that it admits to.
  explicit Site(uint64_t seed = 1, const sim::ClusterOptions& options = tiny_objects(),
                const sim::Knobs& knobs = {})
      : world(seed, knobs), store(world), cluster(world, equipped(options, "prod")) {
    await_level(cluster);
  }

  /// It has the source "prod". With an empty `bucket` it has none of its own.
  sim::SimCluster& add_second(const sim::ClusterOptions& options = tiny_objects(),
                              const std::string& bucket = "second") {
    await_level(second.emplace(world, equipped(options, bucket)));
    return *second;
  }

  /// Runs `body` on the cluster's first client machine.
  void run(sim::SimCluster& on, const Body& body, Duration limit = 300_s) {
    const auto with_client = [&on, body](Task& task, Runtime& runtime) {
      client::Cluster client(runtime, on.bootstrap());
      body(task, client);
      client.close(task);
    };
    world.run_fiber(on.client(0), with_client, limit);
  }
  void run(const Body& body, Duration limit = 300_s) { run(cluster, body, limit); }

  sim::World world;
  sim::ObjectStore store;
  sim::SimCluster cluster;
  std::optional<sim::SimCluster> second;

 private:
  sim::ClusterOptions equipped(sim::ClusterOptions options, const std::string& bucket) {
    store.equip(options, bucket);
    return options;
  }
  void await_level(sim::SimCluster& of) {
    const auto has_level = [&of] {
      const Controller* newest = of.newest_controller();
      return newest != nullptr && feature_level(newest->image(), kFormatVersion) ==
                                      std::min(kFormatLevelMax, of.format_limit(0));
    };
    EXPECT_TRUE(of.await_serving(60_s));
    EXPECT_TRUE(world.run_until(has_level, 60_s));
  }
};

}  // namespace taffrail::test
