// Goal: until its last node is upgraded, a second site copies and is promoted as in version 0.5.
// Method: both sites stay at format level 5, unless a test upgrades one.
#include "mirror/support/desk.h"

namespace taffrail::admin {
namespace {

class MirrorsBeforeLevel6 : public MirrorMistakes {
 protected:
  MirrorsBeforeLevel6() : MirrorMistakes(/*is_super_user_at_east=*/true, /*limit=*/5) {}
  void upgrade(sim::SimCluster& site) {
    site.set_format_limit(0, INT16_MAX);
    sites.world.kill(site.broker(0));
    sites.world.restart(site.broker(0));
    sites.world.run_for(20_s);
  }
};

TEST_F(MirrorsBeforeLevel6, ADifferenceThatNoCommandCouldAcceptOnlyWarns) {
  act([](Desk& d) {
    d.create(d.west, "u");
    d.begin();
    d.create(d.east, "u");
    d.pass_rounds();
    EXPECT_THAT(d.promote({.which = {"east"}, .source = &d.east}),
                testing::AllOf(testing::StartsWith("ok"), HasSubstr("were not compared"),
                               HasSubstr("opic u ")));
  });
}

TEST_F(MirrorsBeforeLevel6, AReversalKeepsTheRulesThatOnlyTheSourceHas) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.create(d.east, "first");
    d.begin();
    EXPECT_THAT(d.promote({.which = {"east", "first"}, .source = &d.east}),
                testing::StartsWith("ok"));
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    EXPECT_THAT(d.promote({.which = {"east"}, .source = &d.east, .reverse = "west"}),
                HasSubstr("copies no users and rules"));
    d.pass_rounds();
    EXPECT_EQ(client::AccessAdmin(d.east).rules(d.task, {}, d.soon()).value().size(), 1U);
  });
}

TEST_F(MirrorsBeforeLevel6, ALimitOnRecordsIsCopiedOnceTheUpgradeEnds) {
  const client::ConfigResource topic{Resource::kTopic, "t"};
  const std::string limit = "max.decompressed.message.bytes";
  upgrade(sites.east);
  act([&](Desk& d) {
    d.create(d.east, "t");
    EXPECT_EQ(d.set(d.east, topic, limit, "5000"), "ok");
    EXPECT_EQ(d.add(), "ok");
    EXPECT_EQ(d.health(), "");
    EXPECT_NE(d.config(topic, limit), "5000");
  });
  upgrade(sites.west);
  act([&](Desk& d) { EXPECT_EQ(d.config(topic, limit), "5000"); });
}

}  // namespace
}  // namespace taffrail::admin
