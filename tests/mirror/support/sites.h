// Two simulated clusters in one world. The brokers of both have the sources "east" and "west".
#pragma once

#include <gtest/gtest.h>

#include "controller/configs/features.h"
#include "controller/controller.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {

struct Sites {
  /// Returns once both clusters serve at the newest format level that they admit to.
  explicit Sites(uint64_t seed = 1, const sim::ClusterOptions& options = {},
                 const sim::Knobs& knobs = {})
      : Sites([&](sim::World&) { return options; }, seed, knobs) {}
  /// `options` is called for east, and then for west.
  Sites(const std::function<sim::ClusterOptions(sim::World&)>& options, uint64_t seed,
        const sim::Knobs& knobs = {})
      : world(seed, knobs), east(world, options(world)), west(world, options(world)) {
    for (sim::SimCluster* site : {&east, &west}) {
      site->mirror_sources = [this](uint32_t,
                                    const std::string& name) -> Result<client::ClusterOptions> {
        if (name != "east" && name != "west") return fail(Errc::kNotFound, "no such source");
        return (name == "east" ? east : west).bootstrap();
      };
      const auto has_level = [site] {
        const Controller* newest = site->newest_controller();
        return newest != nullptr && feature_level(newest->image(), kFormatVersion) ==
                                        std::min(kFormatLevelMax, site->format_limit(0));
      };
      EXPECT_TRUE(site->await_serving(60_s));
      EXPECT_TRUE(world.run_until(has_level, 60_s));
    }
  }

  /// Runs `body` on west's first client machine, with a client of each cluster.
  void run(const std::function<void(Task&, client::Cluster& east, client::Cluster& west)>& body,
           Duration limit = 300_s) {
    const auto with_clients = [this, body](Task& task, Runtime& runtime) {
      client::Cluster to_east(runtime, east.bootstrap());
      client::Cluster to_west(runtime, west.bootstrap());
      body(task, to_east, to_west);
      to_east.close(task);
      to_west.close(task);
    };
    world.run_fiber(west.client(0), with_clients, limit);
  }

  sim::World world;
  sim::SimCluster east;
  sim::SimCluster west;
};

}  // namespace taffrail::test
