// Goal: an operator's mistake, a missing right or a shared name loses nothing and admits nobody.
// Method: west follows east's topic "t", and clients make one such mistake in each test.
#include "mirror/support/desk.h"
#include "partition/mirror/mirroring.h"
#include "protocol/messages/delete_records.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/world/sim_net.h"

namespace taffrail::admin {
namespace {

TEST_F(MirrorMistakes, AnUnsealEndsAPromotionThatStillWaits) {
  act([](Desk& d) {
    d.create(d.east, "out");
    d.begin();
    client::TransactionalProducer writer(d.east, {"x"});
    EXPECT_TRUE(writer.init(d.task, d.soon()) && writer.begin());
    EXPECT_TRUE(writer.send(d.task, "out", 0, {"k", "v"}).value().wait(d.task));
    PromotionOptions options{.which = {"east", "t"}, .source = &d.east};
    bool has_unsealed = false;
    options.on_progress = [&](Task& task, const std::string& step) {
      if (!step.contains("open transaction") || std::exchange(has_unsealed, true)) return;
      EXPECT_TRUE(unseal_topics(task, d.east, "t", d.soon()) && writer.commit(task, d.soon()));
    };
    EXPECT_THAT(d.promote(options), HasSubstr("no longer sealed"));
    EXPECT_EQ(verdict_of(cancel_promotion(d.task, d.west, options.which, &d.east, d.soon())), "ok");
    EXPECT_EQ(d.promote(options), "ok");
    writer.close(d.task);
  });
}

TEST_F(MirrorMistakes, AnUnsealAtTheLastMomentIsReported) {
  act([](Desk& d) {
    d.begin();
    PromotionOptions options{.which = {"east"}, .source = &d.east};
    options.on_progress = [&](Task& task, const std::string& step) {
      if (step.contains("takes the writes")) (void)unseal_topics(task, d.east, "t", d.soon());
    };
    EXPECT_THAT(d.promote(options), HasSubstr("both clusters"));
    EXPECT_THAT(d.promote(options), HasSubstr("both clusters"));
  });
}

TEST_F(MirrorMistakes, ARepeatedAddBringsNoRevokedRuleBack) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    d.begin();
    EXPECT_THAT(d.force(), testing::StartsWith("ok"));
    EXPECT_TRUE(client::AccessAdmin(d.west).remove_rules(d.task, {{.name = "payroll"}}, d.soon()));
    EXPECT_THAT(d.add(), HasSubstr("promoted"));
    EXPECT_EQ(d.rules(), 0U);
  });
}

TEST_F(MirrorMistakes, OnlyTheWayBackCopiesRulesAgain) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.spec.topics = "t";
    d.begin();
    EXPECT_EQ(d.force(), "ok");
    d.create(d.west, "u");
    EXPECT_TRUE(add_mirror(d.task, d.east, {"other", "west", "u"}, d.soon()));
    EXPECT_TRUE(promote_mirror(d.task, d.east, {.which = {"other"}, .source = &d.west}, d.soon()));
    d.reserve(d.east, ResourceType::kTopic, "payroll");
    EXPECT_THAT(d.add(), HasSubstr("promoted"));
    EXPECT_EQ(d.rules(), 0U);
    EXPECT_EQ(d.rejoin(), "ok");
    EXPECT_TRUE(promote_mirror(d.task, d.east, {.which = {"west"}}, d.soon()));
    EXPECT_EQ(
        verdict_of(rejoin_mirror(
            d.task, d.west,
            {.name = "east", .source = "east", .topics = ".*", .copies_access = true}, d.soon())),
        "ok");
    d.pass_rounds();
    EXPECT_EQ(d.rules(), 1U);
  });
}

TEST_F(MirrorMistakes, HiddenCoordinatorsAllowNoPromotion) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.east, 0);
    d.reserve(d.east, ResourceType::kTopic, "__consumer_offsets");
    EXPECT_THAT(d.add(), HasSubstr("Describe on topic __consumer_offsets"));
    EXPECT_THAT(d.promote({.which = {"east"}}), HasSubstr("Describe on topic __consumer_offsets"));
  });
}

TEST_F(MirrorMistakes, OffsetsThatTheSourceHasDeletedGoHereToo) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.east, 1);
    d.open_queue(d.east, "q", "t");
    d.open_queue(d.east, "kept", "t");
    d.open_queue(d.west, "local", "t");
    d.pass_rounds();
    EXPECT_EQ(d.offsets() + d.queues("q"), 2U);
    client::GroupAdmin groups(d.east);
    EXPECT_TRUE(groups.forget_offsets(d.task, "g", {{"t", 0}}, d.soon()));
    EXPECT_TRUE(groups.remove(d.task, "q", d.soon()));
    d.pass_rounds();
    EXPECT_EQ(d.offsets() + d.queues("q"), 0U);
    d.commit(d.east, 1);
    d.open_queue(d.east, "q", "t");
    d.pass_rounds();
    EXPECT_EQ(d.offsets() + d.queues("q") + d.queues("kept") + d.queues("local"), 4U);
    EXPECT_TRUE(groups.remove(d.task, "g", d.soon()));
    EXPECT_EQ(d.promote({.which = {"east"}, .source = &d.east}), "ok");
    EXPECT_EQ(d.offsets(), 0U);
  });
}

TEST_F(MirrorMistakes, OffsetsStayUnlessTheSourceHasDeletedJustThem) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.east, 1);
    d.pass_rounds();
    d.spec.groups = "other";
    EXPECT_EQ(d.add(), "ok");
    EXPECT_EQ(d.offsets(), 1U);
    d.spec.groups = ".*";
    EXPECT_EQ(d.add(), "ok");
    EXPECT_TRUE(client::Admin(d.east).delete_topic(d.task, "t", d.soon()));
    for (int i = 0; i < 3; ++i) d.pass_rounds();
    EXPECT_EQ(d.offsets(), 1U);
  });
}

TEST_F(MirrorMistakes, AQueueStaysWhenItsSourceHasLostAPartition) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.east, 1);
    EXPECT_EQ(d.set(d.west, {Resource::kBroker, ""}, "taffrail.mirror.interval.ms", "1000"), "ok");
  });
  const sim::NodeId east = sites.east.broker(0);
  sim::DiskImage older =
      sim::copy_of(sites.world.disk(east), sites.world.stream(sim::StreamKind::kWorkload));
  act([](Desk& d) {
    EXPECT_TRUE(client::Admin(d.east).grow_topic(d.task, "t", 2, d.soon()));
    d.pass_rounds();
    EXPECT_TRUE(client::QueueAdmin(d.east).set_offsets(
        d.task, "q", {{{"t", 0}, Offset(1)}, {{"t", 1}, Offset(0)}}, d.soon()));
    d.pass_rounds();
    EXPECT_EQ(d.queues("q"), 2U);
  });
  sites.world.power_cut(east);
  sites.world.disk(east).image() = std::move(older);
  sites.world.restart(east);
  act([](Desk& d) {
    d.pass_rounds();
    EXPECT_EQ(d.queues("q"), 2U);
  });
}

TEST_F(MirrorMistakes, AHiddenGroupKeepsItsOffsets) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.east, 1);
    d.pass_rounds();
    d.reserve(d.east, ResourceType::kGroup, "g");
    d.reserve(d.east, ResourceType::kCluster, "kafka-cluster");
    d.pass_rounds();
    EXPECT_EQ(d.offsets(), 1U);
  });
}

TEST_F(MirrorMistakes, AGroupThatHasMovedKeepsTheCopiesForItsIdlePartitions) {
  act([](Desk& d) {
    d.create(d.east, "u");
    d.begin();
    d.commit(d.east, 1);
    d.pass_rounds();
    EXPECT_TRUE(client::GroupAdmin(d.west).set_offsets(d.task, "g", {{{"u", 0}, {}}}, d.soon()));
    EXPECT_TRUE(client::GroupAdmin(d.east).remove(d.task, "g", d.soon()));
    EXPECT_THAT(d.promote({.which = {"east"}}), HasSubstr("okGroup g has an offset in t-0 here"));
    EXPECT_EQ(d.offsets(), 2U);
  });
}

TEST(MirrorQueues, AGapDeletesNothingWhileAFurtherQueueIsOpening) {
  sim::ClusterOptions site{.brokers = 1, .config = {}, .shards = {1}};
  site.config.queues.per_partition_max = 1;
  test::Sites(1, site).run([](Task& task, Cluster& east, Cluster& west) {
    const Desk d{task, east, west};
    const auto start = [&] { return client::Admin(west).offsets(task, {"t", 0}, d.soon())->begin; };
    d.begin();
    EXPECT_EQ(d.set(east, {Resource::kTopic, "t"}, "cleanup.policy", "compact,delete"), "ok");
    EXPECT_EQ(d.set(west, {Resource::kTopic, "t"}, "taffrail.share.retain", "true"), "ok");
    client::QueueAdmin queues(west);
    EXPECT_TRUE(queues.set_offsets(task, "done", {{{"t", 0}, Offset(1)}}, d.soon()));
    (void)queues.set_offsets(task, "opening", {{{"t", 0}, Offset(0)}}, d.soon());
    d.pass_rounds();
    EXPECT_TRUE(pause_mirror(task, west, {"east"}, d.soon()));
    d.pass_rounds();
    d.write();
    const protocol::DeleteRecordsRequest deletion{{{"t", {{0, Offset(2)}}}}, 5000};
    EXPECT_TRUE(east.call(task, sim::id_of_broker(0), deletion, d.soon()));
    EXPECT_TRUE(resume_mirror(task, west, {"east"}, false, d.soon()));
    d.pass_rounds();
    EXPECT_EQ(start(), Offset(0));
    EXPECT_TRUE(client::GroupAdmin(west).remove(task, "opening", d.soon()));
    d.pass_rounds();
    EXPECT_EQ(start(), Offset(2));
  });
}

TEST_F(MirrorMistakes, AGroupThatCannotBeReadKeepsItsWarning) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.west, 1);
    d.commit(d.east, 0);
    d.pass_rounds();
    d.reserve(d.east, ResourceType::kGroup, "g");
    d.pass_rounds();
    EXPECT_THAT(d.force(), HasSubstr("Group g is in use"));
  });
}

TEST_F(MirrorMistakes, AMirrorDoesNotConfigureTheQueueOfAnother) {
  act([](Desk& d) {
    const std::string filter = "taffrail.share.filter";
    d.spec.topics = "t";
    d.begin();
    d.open_queue(d.east, "q", "t");
    d.pass_rounds();
    EXPECT_TRUE(pause_mirror(d.task, d.west, {"east"}, d.soon()));
    d.create(d.east, "u");
    d.open_queue(d.east, "q", "u");
    EXPECT_EQ(d.set(d.east, {Resource::kGroup, "q"}, filter, "key=a"), "ok");
    d.spec = {"second", "east", "u", "", ".*"};
    EXPECT_EQ(d.add(), "ok");
    EXPECT_EQ(d.config({Resource::kGroup, "q"}, filter), "");
    EXPECT_THAT(d.promote({.which = {"second"}}), testing::ContainsRegex("^ok.*Queue q"));
  });
}

TEST_F(MirrorMistakes, ACopyRetainsItsJobsForItsFirstQueue) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.set(d.west, {Resource::kTopic, "t"}, "taffrail.share.retain", "true"), "ok");
    const protocol::DeleteRecordsRequest deletion{{{"t", {{0, Offset(1)}}}}, 5000};
    EXPECT_TRUE(d.east.call(d.task, sim::id_of_broker(0), deletion, d.soon()));
    d.pass_rounds();
    EXPECT_EQ(client::Admin(d.west).offsets(d.task, {"t", 0}, d.soon()).value().begin.value, 0);
  });
}

TEST_F(MirrorMistakes, ARepeatedAddRemovesNoLocalRule) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.create(d.east, "u");
    d.begin();
    EXPECT_THAT(d.force("t"), HasSubstr("users and rules"));
    d.reserve(d.west, ResourceType::kTopic, "payroll");
    EXPECT_TRUE(client::Admin(d.east).delete_topic(d.task, "u", d.soon()));
    EXPECT_TRUE(client::Admin(d.west).delete_topic(d.task, "u", d.soon()));
    EXPECT_THAT(d.add(), HasSubstr("would remove"));
    EXPECT_EQ(d.rules(), 1U);
  });
}

TEST_F(MirrorMistakes, ANewTopicWaitsForTheRulesThatProtectIt) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.begin();
    const std::vector<security::Rule> rules{{.name = "payroll", .principal = "User:ANONYMOUS"},
                                            {.type = ResourceType::kCluster,
                                             .name = "kafka-cluster",
                                             .principal = "User:*",
                                             .operation = security::Operation::kAlter}};
    client::AccessAdmin access(d.east);
    EXPECT_TRUE(access.add_rules(d.task, rules, d.soon()));
    d.create(d.east, "payroll");
    d.pass_rounds();
    EXPECT_EQ(d.rules(), 0U);
    EXPECT_EQ(describe_mirrors(d.task, d.west, "east", d.soon()).value().topics.size(), 1U);
    EXPECT_TRUE(access.remove_rules(d.task, {{.name = "kafka-cluster"}}, d.soon()));
    d.pass_rounds();
    EXPECT_EQ(describe_mirrors(d.task, d.west, "east", d.soon()).value().topics.size(), 2U);
  });
}

TEST_F(MirrorMistakes, AListThatMayHideGroupsAllowsNoPromotion) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.east, 0);
    d.reserve(d.east, ResourceType::kGroup, "g");
    d.reserve(d.east, ResourceType::kCluster, "kafka-cluster");
    EXPECT_THAT(d.add(), HasSubstr("Describe on the cluster"));
    EXPECT_THAT(d.promote({.which = {"east"}}), HasSubstr("Describe on the cluster"));
  });
}

TEST_F(MirrorMistakes, AQueueInUseHereDoesNotGetTheFilterOfItsNamesake) {
  act([](Desk& d) {
    const std::string filter = "taffrail.share.filter";
    d.spec.exclude = "jobs";
    d.begin();
    d.create(d.west, "jobs");
    d.open_queue(d.west, "local", "jobs");
    d.open_queue(d.west, "moved", "t");
    for (const char* name : {"local", "moved", "copied"}) {
      EXPECT_EQ(d.set(d.east, {Resource::kGroup, name}, filter, "key=a"), "ok");
      d.open_queue(d.east, name, "t");
    }
    d.pass_rounds();
    EXPECT_EQ(d.config({Resource::kGroup, "local"}, filter), "");
    EXPECT_EQ(d.config({Resource::kGroup, "moved"}, filter), "");
    EXPECT_EQ(d.config({Resource::kGroup, "copied"}, filter), "key=a");
    EXPECT_THAT(d.promote({.which = {"east"}}), testing::ContainsRegex("^ok.*Queue local"));
  });
}

TEST_F(MirrorMistakes, OnlyTheSourceDecidesWhatACopyDeletes) {
  act([](Desk& d) {
    const client::ConfigResource topic{Resource::kTopic, "t"};
    d.begin();
    EXPECT_THAT(d.set(d.west, topic, "cleanup.policy", "compact"), HasSubstr("follows mirror"));
    EXPECT_THAT(d.set(d.west, topic, "retention.ms", std::nullopt), HasSubstr("follows mirror"));
    EXPECT_EQ(d.set(d.west, topic, "min.insync.replicas", "1"), "ok");
    EXPECT_EQ(d.force(), "ok");
    EXPECT_EQ(d.set(d.west, topic, "cleanup.policy", "compact"), "ok");
  });
}

TEST_F(MirrorMistakes, APlannedPromotionNamesWhatItsLastRoundLeftOut) {
  act([](Desk& d) {
    d.create(d.west, "taken");
    d.begin();
    d.commit(d.west, 1);
    d.commit(d.east, 0);
    d.create(d.east, "taken");
    EXPECT_THAT(d.promote({.which = {"east"}, .source = &d.east}),
                testing::AllOf(HasSubstr("Group g"), HasSubstr("Topic taken")));
  });
}

TEST_F(MirrorMistakes, AForcedPromotionNamesThatAlsoAfterTheSourceIsLost) {
  act([](Desk& d) {
    d.create(d.west, "taken");
    d.begin();
    d.commit(d.west, 1);
    d.commit(d.east, 0);
    d.create(d.east, "taken");
    d.pass_rounds();
  });
  sites.world.power_cut(sites.east.broker(0));
  sites.world.run_for(60_s);
  act([](Desk& d) {
    EXPECT_THAT(d.force(), testing::AllOf(HasSubstr("Group g"), HasSubstr("Topic taken")));
  });
}

TEST_F(MirrorMistakes, ATopicThatTheSourceGetsAfterThePromotionIsNamed) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.force(), "ok");
    d.create(d.east, "late");
    d.pass_rounds();
    const MirrorReply seen = describe_mirrors(d.task, d.west, "east", d.soon()).value();
    EXPECT_EQ(joined(seen.mirrors.at(0).remarks, " ", &MirrorRemark::text),
              "Topic late exists only at the old source.");
  });
}

TEST_F(MirrorMistakes, AGapThatArrivesDuringAForcedPromotionIsNamed) {
  act([](Desk& d) { d.begin(); });
  const uint32_t from = sites.west.broker(0).value;
  const uint32_t to = sites.east.broker(0).value;
  sites.world.net().block(from, to);
  sites.world.run_for(2_s);
  act([&](Desk& d) {
    d.write();
    const protocol::DeleteRecordsRequest deletion{{{"t", {{0, Offset(2)}}}}, 5000};
    EXPECT_TRUE(d.east.call(d.task, sim::id_of_broker(0), deletion, d.soon()));
    PromotionOptions options{.which = {"east"}, .is_forced = true};
    options.on_progress = [&](Task&, const std::string& step) {
      if (!step.contains("lacks")) return;
      sites.world.net().unblock(from, to, /*at_once=*/true);
      d.pass_rounds();
    };
    EXPECT_THAT(d.promote(options), HasSubstr("keys may be missing in t-0"));
  });
}

TEST_F(MirrorMistakes, ARejoinDoesNotTakeOverTheShorterRetentionOfACopy) {
  act([](Desk& d) {
    d.spec.has_own_retention = true;
    d.begin();
    EXPECT_EQ(d.set(d.west, {Resource::kTopic, "t"}, "retention.ms", "1000"), "ok");
    EXPECT_TRUE(d.west.runtime().sleep_for(d.task, 120_s));
    EXPECT_EQ(d.force(), "ok");
    const RejoinOptions unwise{.name = "west", .source = "west", .has_own_retention = false};
    EXPECT_THAT(verdict_of(rejoin_mirror(d.task, d.east, unwise, d.soon())),
                HasSubstr("--retention own"));
    EXPECT_EQ(d.rejoin(), "ok");
    d.pass_rounds();
    EXPECT_EQ(client::Admin(d.east).offsets(d.task, {"t", 0}, d.soon()).value().begin.value, 0);
  });
}

TEST_F(MirrorMistakes, RecordsThatAreRescuedFromTheStartDoNotExpire) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.force(), "ok");
    d.write();
    EXPECT_EQ(d.rejoin(), "ok");
    EXPECT_EQ(d.rescue(MirrorFrom::kStart), 0);
    EXPECT_EQ(d.config({Resource::kTopic, "lost.t"}, "retention.ms"), "-1");
  });
}

TEST_F(MirrorMistakes, ASwitchBackLeavesNoDivergedTopicBehind) {
  act([](Desk& d) {
    d.create(d.east, "u");
    d.begin();
    EXPECT_EQ(d.force(), "ok");
    d.write();
    EXPECT_TRUE(rejoin_mirror(d.task, d.east, {"west", "west", ".*"}, d.soon()));
    const PromotionOptions back{.which = {"west"}, .source = &d.west, .reverse = "east"};
    EXPECT_THAT(verdict_of(promote_mirror(d.task, d.east, back, d.soon())),
                HasSubstr("do not follow the source: t."));
    EXPECT_TRUE(client::Admin(d.east).delete_topic(d.task, "t", d.soon()));
    EXPECT_EQ(promote_mirror(d.task, d.east, back, d.soon()).value().after.topics.size(), 2U);
  });
}

TEST_F(MirrorMistakes, ARescueIsNotCompactedAndDoesNotPassForTheNext) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.set(d.east, {Resource::kTopic, "t"}, "cleanup.policy", "compact"), "ok");
    EXPECT_EQ(d.force(), "ok");
    d.write();
    EXPECT_EQ(d.rescue(MirrorFrom::kFork), 1);
    EXPECT_EQ(d.promote({.which = {"rescue"}}), "ok");
    EXPECT_EQ(d.config({Resource::kTopic, "lost.t"}, "cleanup.policy"), "delete");
    d.write();
    EXPECT_THAT(d.add(), HasSubstr("another --prefix"));
    EXPECT_THAT(d.promote({.which = {"rescue"}}), HasSubstr("ends at 3"));
    EXPECT_TRUE(remove_mirror(d.task, d.west, "rescue", d.soon(), {"stranded:lost.t"}));
    EXPECT_THAT(d.add(), HasSubstr("another --prefix"));
  });
}

TEST_F(MirrorMistakes, HealthFailsForTopicsThatAForgottenProducerCreates) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.force(), "ok");
    EXPECT_FALSE(pause_mirror(d.task, d.west, {"east"}, d.soon()));
    EXPECT_TRUE(client::Admin(d.east).delete_topic(d.task, "t", d.soon()));
    EXPECT_EQ(d.health(), "");
    d.create(d.east, "t");
    d.create(d.east, "u");
    EXPECT_THAT(d.health(), testing::AllOf(HasSubstr("!Topic t"), HasSubstr("!Topic u")));
  });
}

TEST_F(MirrorMistakes, HealthFailsOnceTheLoginCannotReadAGroup) {
  act([](Desk& d) {
    d.begin();
    d.commit(d.east, 0);
    d.reserve(d.east, ResourceType::kGroup, "g");
    EXPECT_THAT(d.health(), HasSubstr("!Group g cannot be read"));
  });
}

TEST_F(MirrorMistakes, ARestartDoesNotHideARoundThatIsHeldUp) {
  act([&](Desk& d) {
    d.begin();
    client::TransactionalProducer writer(d.east, {"x", 600_s});
    EXPECT_TRUE(writer.init(d.task, d.soon()) && writer.begin());
    EXPECT_TRUE(writer.send(d.task, "t", 0, {"k", "v"}).value().wait(d.task));
    sites.world.after({}, [&] { sites.world.power_cut(sites.west.broker(0)); });
    sites.world.after(1_s, [&] { sites.world.restart(sites.west.broker(0)); });
    EXPECT_TRUE(d.west.runtime().sleep_for(d.task, 90_s));
    EXPECT_THAT(d.health(), testing::ContainsRegex("!the offsets of groups.*over a minute"));
    writer.close(d.task);
  });
}

TEST_F(MirrorMistakes, TheRemedyForOneTopicPromotesNoOther) {
  act([](Desk& d) {
    d.spec.copies_access = true;
    d.create(d.east, "a.b");
    d.create(d.east, "a-b");
    d.begin();
    EXPECT_TRUE(client::Admin(d.east).delete_topic(d.task, "a.b", d.soon()));
    d.pass_rounds();
    EXPECT_THAT(d.health(), HasSubstr("promote east --topics a.b --force"));
    EXPECT_THAT(d.force("a.b"), testing::StartsWith("ok"));
    EXPECT_THAT(d.force("a-b"), HasSubstr("ends the copying of users and rules"));
    EXPECT_THAT(d.health(), HasSubstr("rules are no longer copied"));
  });
}

TEST_F(MirrorMistakes, OnlyAGapThatWasReportedIsAccepted) {
  act([](Desk& d) {
    d.spec.has_own_retention = true;
    d.create(d.east, "u");
    d.begin();
    EXPECT_TRUE(pause_mirror(d.task, d.west, {"east"}, d.soon()));
    d.pass_rounds();
    d.write();
    const protocol::DeleteRecordsRequest deletion{{{"t", {{0, Offset(2)}}}}, 5000};
    EXPECT_TRUE(d.east.call(d.task, sim::id_of_broker(0), deletion, d.soon()));
    EXPECT_FALSE(resume_mirror(d.task, d.west, {"east"}, true, d.soon()));
    EXPECT_TRUE(resume_mirror(d.task, d.west, {"east"}, false, d.soon()));
    EXPECT_THAT(d.health(), HasSubstr("resume east --topics t --accept-gap"));
    EXPECT_EQ(joined(resume_mirror(d.task, d.west, {"east"}, true, d.soon()).value()), "t");
    d.pass_rounds();
    EXPECT_THAT(d.promote({.which = {"east"}}), HasSubstr("Topic t has an accepted gap"));
  });
}

TEST_F(MirrorMistakes, ARescueDoesNotTrustTheForkOfADivergedCopy) {
  act([](Desk& d) { d.begin(); });
  sites.world.run_fiber(sites.west.broker(0), [&](Task&, Runtime&) {
    BrokerContext& broker = sites.west.node(0)->context();
    const TopicId id = broker.controller().image().find_topic("t")->id;
    Mirroring& copy = broker.find_partition({id, 0})->mirroring();
    EXPECT_FALSE(copy.stop(copy.ticket().value(), MirrorStop::kDiverged, "offset 0 differs"));
  });
  act([](Desk& d) {
    EXPECT_EQ(d.force(), "ok");
    d.write();
    EXPECT_EQ(d.rescue(MirrorFrom::kFork), 0);
  });
}

TEST_F(MirrorMistakes, ARescueDoesNotTrustAForkFromBeforeARestore) {
  act([](Desk& d) {
    d.begin();
    EXPECT_EQ(d.force(), "ok");
    d.write();
  });
  sites.world.run_fiber(sites.east.broker(0), [&](Task& task, Runtime& runtime) {
    ClusterView& controller = sites.east.node(0)->context().controller();
    const RewindCommand restore{sim::id_of_broker(0), {1, 1}};
    EXPECT_TRUE(controller.submit(task, restore, runtime.now() + 10_s));
  });
  act([](Desk& d) { EXPECT_EQ(d.rescue(MirrorFrom::kFork), 0); });
}

}  // namespace
}  // namespace taffrail::admin
