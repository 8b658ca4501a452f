// Goal: a promotion, a rejoin and the removal of a mirror leave nothing behind without a word.
// Method: west follows east's topic "t", and each test tries to strand one kind of thing.
#include "client/admin/cluster_admin.h"
#include "mirror/support/desk.h"
#include "sim/kafka/aimed/node_strikes.h"

namespace taffrail::admin {
namespace {

using MirrorLeftovers = MirrorMistakes;

void revoke_all(const Desk& d, Cluster& at, const std::string& topic) {
  EXPECT_TRUE(client::AccessAdmin(at).remove_rules(d.task, {{.name = topic}}, d.soon()));
}

TEST_F(MirrorLeftovers, AMirrorOwnsItsNamesUntilItsPromotion) {
  act([](Desk& d) {
    d.spec.exclude = "own";
    d.begin();
    EXPECT_THAT(verdict_of(client::Admin(d.west).create_topic(d.task, {"u", 1}, d.soon())),
                HasSubstr("add u to its --exclude"));
    (void)d.west.topic(d.task, "u", d.west.runtime().now() + 3_s, /*create=*/true);
    d.create(d.west, "own");
    d.create(d.east, "u");
    EXPECT_EQ(d.health(), "");
    EXPECT_EQ(d.promote({.which = {"east"}}), "ok");
    d.create(d.west, "v");
  });
}

TEST_F(MirrorLeftovers, ANamesakeIsReportedAndRefusesBeforeTheSeal) {
  act([](Desk& d) {
    d.create(d.west, "u");
    d.begin();
    d.create(d.east, "u");
    EXPECT_THAT(d.health(), testing::StartsWith("!Topic u is not copied"));
    PromotionOptions options{.which = {"east"}, .source = &d.east};
    EXPECT_THAT(d.promote(options), HasSubstr("add --accept records:u"));
    d.write();
    options.accepted = {"records:u"};
    EXPECT_THAT(d.promote(options), testing::StartsWith("okTopic u is not copied"));
    EXPECT_THAT(d.health(), testing::StartsWith("!Topic u"));
  });
}

TEST_F(MirrorLeftovers, ARescueBeginsAtTheStartIfTheOldPrimaryHasReusedOffsets) {
  const sim::NodeId east = sites.east.broker(0);
  act([](Desk& d) { d.begin(); });
  sim::DiskImage earlier =
      sim::copy_of(sites.world.disk(east), sites.world.stream(sim::StreamKind::kWorkload));
  act([](Desk& d) {
    d.write();
    d.pass_rounds();
    EXPECT_THAT(d.force(), testing::StartsWith("ok"));
  });
  sites.world.power_cut(east);
  sites.world.disk(east).image() = std::move(earlier);
  sites.world.restart(east);
  ASSERT_TRUE(sites.east.await_serving(60_s));
  act([](Desk& d) {
    d.write();
    d.write();
    const Rejoin done = rejoin_mirror(d.task, d.east, {"west", "west"}, d.soon()).value();
    EXPECT_EQ(done.topics.at(0).rescue_from, MirrorFrom::kStart);
    EXPECT_THAT(done.topics.at(0).why_not, HasSubstr("other records than its copy"));
  });
}

class MirrorsOfOneOperator : public MirrorMistakes {
 protected:
  MirrorsOfOneOperator() : MirrorMistakes(/*is_super_user_at_east=*/true) {}
};

TEST_F(MirrorsOfOneOperator, ARejoinInheritsFiltersAndRemovesRevokedRules) {
  act([](Desk& d) {
    d.spec.exclude = "own";
    d.spec.copies_access = true;
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    for (Cluster* site : {&d.east, &d.west}) d.create(*site, "own");
    d.begin();
    EXPECT_THAT(d.force(), testing::StartsWith("ok"));
    revoke_all(d, d.west, "payroll");
    for (const bool is_dry_run : {true, false}) {
      const auto rejoin = rejoin_mirror(
          d.task, d.east, {.name = "west", .source = "west", .is_dry_run = is_dry_run}, d.soon());
      ASSERT_EQ(verdict_of(rejoin), "ok");
      EXPECT_EQ(rejoin->topics.size(), 1U);
      EXPECT_THAT(rejoin->warnings, testing::ElementsAre(HasSubstr("payroll")));
      d.pass_rounds();
      EXPECT_EQ(client::AccessAdmin(d.east).rules(d.task, {}, d.soon()).value().size(), is_dry_run);
    }
  });
}

TEST_F(MirrorsOfOneOperator, ARejoinWithoutOptionsToInheritMustChooseTheRules) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    d.begin();
    EXPECT_THAT(d.force(), testing::StartsWith("ok"));
    EXPECT_TRUE(remove_mirror(d.task, d.west, "east", d.soon()));
    EXPECT_THAT(verdict_of(rejoin_mirror(d.task, d.east, {"west", "west"}, d.soon())),
                HasSubstr("--access or --no-access"));
  });
}

TEST_F(MirrorsOfOneOperator, TheOldSourceKeepsItsRulesUntilTheLastPromotion) {
  act([](Desk& d) {
    const auto rules_at_east = [&] {
      d.pass_rounds();
      return client::AccessAdmin(d.east).rules(d.task, {}, d.soon()).value().size();
    };
    d.spec.copies_access = true;
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    d.create(d.east, "first");
    d.begin();
    PromotionOptions options{.which = {"east", "first"}, .source = &d.east, .reverse = "west"};
    EXPECT_THAT(d.promote(options), testing::StartsWith("ok"));
    revoke_all(d, d.east, "payroll");
    EXPECT_EQ(rules_at_east(), 0U);
    EXPECT_EQ(verdict_of(add_mirror(d.task, d.west, d.spec, d.soon(), {"rights"})), "ok");
    MirrorSpec back = d.spec;
    back.name = back.source = "west";
    EXPECT_THAT(verdict_of(add_mirror(d.task, d.east, back, d.soon(), {"rights"})),
                HasSubstr("copies this cluster's users and rules"));
    options.which.topics.clear();
    EXPECT_EQ(d.promote(options), "ok");
    d.reserve(d.west, ResourceType::kTopic, "new");
    EXPECT_EQ(rules_at_east(), 1U);
  });
}

TEST_F(MirrorsOfOneOperator, ATakeoverAfterAPartialReversalStillGuardsTheRules) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    d.create(d.east, "first");
    d.begin();
    EXPECT_THAT(d.promote({.which = {"east", "first"}, .source = &d.east, .reverse = "west"}),
                testing::StartsWith("ok"));
    d.create(d.east, "still-primary");
    EXPECT_THAT(d.force(), testing::StartsWith("ok"));
    EXPECT_EQ(verdict_of(rejoin_mirror(d.task, d.east, {"west", "west"}, d.soon())), "ok");
    revoke_all(d, d.west, "payroll");
    EXPECT_THAT(verdict_of(promote_mirror(d.task, d.east, {.which = {"west"}}, d.soon())),
                HasSubstr("--accept rights"));
  });
}

TEST_F(MirrorLeftovers, AGroupThatStaysWithAPromotedTopicRefusesTheNextPromotion) {
  act([](Desk& d) {
    d.create(d.east, "rest");
    d.begin();
    d.commit(d.east, 0);
    EXPECT_EQ(d.promote({.which = {"east", "t"}}), "ok");
    d.commit(d.east, 1);
    EXPECT_THAT(d.health(), HasSubstr("!Group g has gone on to offset 1"));
    EXPECT_THAT(d.promote({.which = {"east"}}), HasSubstr("--accept offsets:g"));
    d.commit(d.west, 1);
    EXPECT_EQ(d.promote({.which = {"east"}}), "ok");
  });
}

TEST_F(MirrorLeftovers, ARejoinDoesNotGuessAmongSeveralMirrors) {
  act([](Desk& d) {
    d.create(d.east, "u");
    d.spec.topics = "t";
    d.begin();
    d.spec = {"second", "east", "u"};
    EXPECT_EQ(d.add(), "ok");
    EXPECT_EQ(d.force(), "ok");
    EXPECT_EQ(d.promote({.which = {"second"}}), "ok");
    EXPECT_THAT(verdict_of(rejoin_mirror(d.task, d.east, {"west", "west"}, d.soon())),
                HasSubstr("second has --topics 'u'"));
    EXPECT_EQ(rejoin_mirror(d.task, d.east, {"west", "west", "u"}, d.soon()).value().spec.groups,
              "");
  });
}

TEST_F(MirrorLeftovers, AFailbackRefusesATopicThatStayedSealed) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.promote({.which = {"east"}, .source = &d.east, .reverse = "west"}), "ok");
    const PromotionOptions back{.which = {"west"}, .source = &d.west, .reverse = "east"};
    EXPECT_EQ(verdict_of(promote_mirror(d.task, d.east, back, d.soon())), "ok");
    d.pass_rounds();
    EXPECT_EQ(d.force(), "ok");
    d.write();
    EXPECT_EQ(d.rejoin(), "ok");
    EXPECT_EQ(compare_mirror(d.task, d.east, {"west"}, d.soon()).value().at(0).name, "records:t");
    EXPECT_THAT(verdict_of(promote_mirror(d.task, d.east, back, d.soon())),
                HasSubstr("are sealed"));
  });
}

TEST_F(MirrorLeftovers, AFindingStaysIfItsTopicIsOnlyHidden) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.promote({.which = {"east"}}), "ok");
    d.write();
    d.pass_rounds();
    d.reserve(d.east, ResourceType::kTopic, "t");
    EXPECT_THAT(d.health(), HasSubstr("!Partition t-0"));
    revoke_all(d, d.east, "t");
    EXPECT_TRUE(client::Admin(d.east).delete_topic(d.task, "t", d.soon()));
    EXPECT_EQ(d.health(), "");
  });
}

TEST_F(MirrorLeftovers, ATopicThatCannotBeCreatedRefusesBeforeTheSeal) {
  act([](Desk& d) {
    d.create(d.west, "a_b");
    d.begin();
    d.create(d.east, "a.b");
    EXPECT_THAT(d.health(), testing::StartsWith("!This cluster has refused"));
    PromotionOptions options{.which = {"east"}, .source = &d.east};
    EXPECT_THAT(d.promote(options), HasSubstr("add --accept records:a.b"));
    d.write();
    options.accepted = {"records:a.b"};
    EXPECT_THAT(d.promote(options), testing::StartsWith("ok"));
  });
}

TEST_F(MirrorLeftovers, KeepingACopyChangesNothingElse) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    d.create(d.east, "gone");
    d.begin();
    EXPECT_TRUE(client::Admin(d.east).delete_topic(d.task, "gone", d.soon()));
    for (int i = 0; i < 2; ++i) d.pass_rounds();
    EXPECT_EQ(d.force("gone"), "ok");
    revoke_all(d, d.east, "payroll");
    d.pass_rounds();
    EXPECT_EQ(d.rules(), 0U);
  });
}

TEST_F(MirrorLeftovers, AccessResumesOnlyIfItsDifferencesAreAccepted) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    d.create(d.east, "first");
    d.begin();
    EXPECT_THAT(d.promote({.which = {"east", "first"}}), HasSubstr("ends the copying"));
    revoke_all(d, d.east, "payroll");
    EXPECT_THAT(d.health(), HasSubstr("!Only this cluster has these rules"));
    EXPECT_THAT(d.promote({.which = {"east"}}), HasSubstr("--accept rights"));
    EXPECT_THAT(d.add(), HasSubstr("--accept rights"));
    MirrorSpec without = d.spec;
    without.copies_access = false;
    EXPECT_THAT(verdict_of(add_mirror(d.task, d.west, without, d.soon())),
                HasSubstr("--no-access"));
    EXPECT_EQ(verdict_of(add_mirror(d.task, d.west, without, d.soon(), {"rights"})), "ok");
    EXPECT_THAT(d.add(), HasSubstr("payroll"));
    EXPECT_EQ(d.rules(), 1U);
    EXPECT_EQ(verdict_of(add_mirror(d.task, d.west, d.spec, d.soon(), {"rights"})), "ok");
    EXPECT_EQ(d.health(), "");
    EXPECT_EQ(d.rules(), 0U);
  });
}

TEST_F(MirrorLeftovers, AQueueThatWasUsedInBothClustersRefuses) {
  act([](Desk& d) {
    d.begin();
    d.open_queue(d.west, "q", "t");
    EXPECT_TRUE(
        client::QueueAdmin(d.east).set_offsets(d.task, "q", {{{"t", 0}, Offset(1)}}, d.soon()));
    EXPECT_THAT(d.promote({.which = {"east"}}), HasSubstr("--accept offsets:q"));
  });
}

TEST_F(MirrorLeftovers, AForcedPromotionTakesAPauseThatNoRoundHasCopied) {
  act([](Desk& d) {
    const client::ConfigResource topic{Resource::kTopic, "t"};
    d.begin();
    EXPECT_TRUE(pause_mirror(d.task, d.west, {"east"}, d.soon()));
    EXPECT_EQ(d.set(d.east, topic, "taffrail.retention.paused", "true"), "ok");
    EXPECT_THAT(d.force(), HasSubstr("gets the source's pause"));
    EXPECT_EQ(d.config(topic, "taffrail.retention.paused"), "true");
  });
}

TEST_F(MirrorLeftovers, StrandedRecordsOutlastARestartWithoutTheSource) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.promote({.which = {"east"}}), "ok");
    d.write();
    d.pass_rounds();
  });
  sites.world.kill(sites.east.broker(0));
  sites.world.restart(sites.west.broker(0));
  sites.world.run_for(10_s);
  act([](Desk& d) {
    const std::string health = d.health();
    EXPECT_THAT(health, HasSubstr("!Partition t-0 was promoted at offset 1, but ends at 2"));
    EXPECT_THAT(health, HasSubstr("The source east cannot be read"));
    EXPECT_THAT(verdict_of(remove_mirror(d.task, d.west, "east", d.soon())),
                HasSubstr("--accept stranded:t"));
    EXPECT_EQ(verdict_of(remove_mirror(d.task, d.west, "east", d.soon(), {"stranded:t"})), "ok");
  });
}

}  // namespace
}  // namespace taffrail::admin
