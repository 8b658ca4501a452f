// Goal: a gap is judged by the configs that the source has now, even if it arrives before them.
// Method: two simulated clusters. The source begins to compact while the topic is paused.
#include "admin/mirror/mirrors.h"
#include "client/admin/admin.h"
#include "mirror/support/sites.h"
#include "partition/mirror/mirroring.h"
#include "record/builder.h"

namespace taffrail::test {
namespace {

class LateGap : public testing::Test, public Sites {
 protected:
  LateGap() : Sites(1, options()) {}
  static sim::ClusterOptions options() {
    sim::ClusterOptions one{.brokers = 1, .config = {}};
    one.config.housekeeping_interval = 500_ms;
    return one;
  }
  static Instant soon(client::Cluster& at) { return at.runtime().now() + 60_s; }
  static Partition& led(const sim::SimCluster& site) {
    return *site.node(0)->find_partition(
        {site.newest_controller()->image().find_topic(std::string_view("t"))->id, 0});
  }
  void write(std::string_view key, std::optional<ByteView> value) {
    world.run_fiber(east.broker(0), [&](Task&, Runtime& at) {
      BatchBuilder builder;
      builder.add(at.wall_now().ms, as_bytes(key), value);
      ASSERT_TRUE(led(east).append(builder.finish(), Acks::kAll, true));
    });
  }

  /// The copy has a key, which the source then replaces and deletes.
  void compact_during_a_pause(const std::string& delete_retention_ms, bool raises = false,
                              bool is_hidden = false) {
    run([&](Task& task, client::Cluster& source, client::Cluster& target) {
      client::NewTopic topic{"t", 1};
      if (raises && !is_hidden) topic.configs["delete.retention.ms"] = delete_retention_ms;
      ASSERT_TRUE(client::Admin(source).create_topic(task, topic, soon(source)));
      const MirrorSpec spec{.name = "east", .source = "east", .topics = "t"};
      ASSERT_TRUE(admin::add_mirror(task, target, spec, soon(target)));
    });
    world.run_for(3_s);
    write("a", as_bytes("1"));
    world.run_for(10_s);
    run([&](Task& task, client::Cluster& source, client::Cluster& target) {
      ASSERT_TRUE(admin::pause_mirror(task, target, {"east", "t"}, soon(target)));
      ASSERT_TRUE(client::Admin(source).alter_topic(task, "t",
                                                    {{"cleanup.policy", "compact"},
                                                     {"max.compaction.lag.ms", "1"},
                                                     {"delete.retention.ms", delete_retention_ms}},
                                                    soon(source)));
    });
    world.run_for(1_s);
    write("a", as_bytes("2"));
    write("a", std::nullopt);
    write("b", as_bytes("3"));
    world.run_for(20_s);
    if (raises)
      run([&](Task& task, client::Cluster& source, client::Cluster&) {
        ASSERT_TRUE(client::Admin(source).alter_topic(
            task, "t", {{"delete.retention.ms", is_hidden ? "86400000" : "9000000"}},
            soon(source)));
      });
    resume();
  }
  void resume() {
    run([](Task& task, client::Cluster&, client::Cluster& target) {
      ASSERT_TRUE(admin::resume_mirror(task, target, {"east", "t"}, false, soon(target)));
    });
    world.run_for(20_s);
  }
};

TEST_F(LateGap, StopsIfTheNewConfigLetsATombstoneExpire) {
  compact_during_a_pause("1000");
  EXPECT_EQ(led(west).view().log_end, Offset(1));
  EXPECT_EQ(led(west).mirroring().applied().stop, MirrorStop::kMissedTombstones);
}

TEST_F(LateGap, IsNotHiddenByRaisingTheConfig) {
  compact_during_a_pause("1000", /*raises=*/true);
  resume();
  EXPECT_EQ(led(west).mirroring().applied().stop, MirrorStop::kMissedTombstones);
}

TEST_F(LateGap, IsNotHiddenByLoweringAndRestoringTheConfig) {
  compact_during_a_pause("1000", /*raises=*/true, /*is_hidden=*/true);
  EXPECT_EQ(led(west).view().log_end, Offset(1));
  EXPECT_EQ(led(west).mirroring().applied().stop, MirrorStop::kMissedTombstones);
  run([](Task& task, client::Cluster&, client::Cluster& target) {
    ASSERT_TRUE(admin::resume_mirror(task, target, {"east", "t"}, true, soon(target)));
  });
  world.run_for(5_s);
  EXPECT_EQ(led(west).view().log_end, Offset(4));
}

TEST_F(LateGap, ARaisedConfigFollowsTheRecords) {
  compact_during_a_pause("600000", /*raises=*/true);
  EXPECT_EQ(led(west).config().delete_retention_ms, 9'000'000);
}

TEST_F(LateGap, IsCopiedIfTheNewConfigKeepsTheTombstone) {
  compact_during_a_pause("600000");
  EXPECT_EQ(led(west).view().log_end, Offset(4));
  EXPECT_GE(led(west).mirroring().applied().gap_end, Offset(2));
  EXPECT_FALSE(led(west).mirroring().applied().is_incomplete);
}

}  // namespace
}  // namespace taffrail::test
