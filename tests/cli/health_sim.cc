// Goal: what people are told of a cluster is so now, says what to do, and ends when they end it.
// Method: commands as they are typed, against simulated clusters in which something is wrong.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "client/admin/cluster_admin.h"
#include "coordinator/kinds.h"
#include "group/service.h"
#include "record/builder.h"
#include "sim/kafka/watches/presence_watch.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

void await_all(Terminal& t) {
  ASSERT_TRUE(t.cluster.await_serving(60_s));
  ASSERT_EQ(t.cluster.await_settled(60_s), std::nullopt);
}

// The two that hold a partition with the one that is away are needed; within the 30 s in which its
// leaders still hope for it, too.
TEST(Health, ABrokerIsNeededWhileAnotherReplicaIsAway) {
  Terminal t(1, 5);
  t.ok({"topic", "create", "t", "-p", "5", "-r", "3"});
  await_all(t);
  t.ok({"cluster", "safe-to-restart", "4"});
  t.world.kill(t.cluster.broker(4));
  t.world.run_for(5_s);
  const Said said = t.type({"cluster", "safe-to-restart", "4"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, HasSubstr("no writes"));
  t.world.restart(t.cluster.broker(4));
  await_all(t);
  t.world.run_for(5_s);
  t.ok({"cluster", "safe-to-restart", "4"});
}

// Its last word was that it had everything.
TEST(Health, ASilentVoterDoesNotCount) {
  Terminal t(2, 3);
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(5_s);
  const Said said = t.type({"cluster", "safe-to-restart", "2"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, HasSubstr("1 of 3 voters would remain"));
}

TEST(Health, ABrokerThatClientsCannotReachIsWrong) {
  Terminal t(20, 3);
  await_all(t);
  t.ok({"cluster", "health"});
  t.world.block(t.cluster.client(0), t.cluster.broker(2));
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, AllOf(HasSubstr("broker unreachable"), HasSubstr("broker 3")));
}

// Which broker survives decides whether it led the metadata.
TEST(Health, NamesTheBrokersToStartWhenTheMajorityIsDown) {
  for (const auto& [survivor, others] : {std::pair(0u, "2 or 3"), {1u, "1 or 3"}, {2u, "1 or 2"}}) {
    Terminal t(23, 3);
    t.ok({"topic", "create", "t", "-p", "3", "-r", "3"});
    await_all(t);
    t.world.kill(t.cluster.broker((survivor + 1) % 3));
    t.world.power_cut(t.cluster.broker((survivor + 2) % 3));
    t.world.run_for(10_s);
    const std::string start = std::string("2 are needed: start broker ") + others;
    const Said health = t.type({"cluster", "health"});
    EXPECT_EQ(health.code, ExitCode::kUnhealthy);
    EXPECT_THAT(health.out,
                AllOf(testing::ContainsRegex("no majority +metadata log"), HasSubstr(start),
                      HasSubstr("broker away"), Not(HasSubstr("election")),
                      Not(HasSubstr("unreachable")), Not(HasSubstr("decommission"))));
    const Said shown = t.type({"cluster", "show"});
    EXPECT_EQ(shown.code, ExitCode::kUnhealthy);
    EXPECT_THAT(shown.error, AllOf(HasSubstr("no majority"), HasSubstr(start)));
    EXPECT_EQ(std::ranges::count(shown.out, ':'), 1) << "one address is listed: " << shown.out;
  }
}

// The command may ask the isolated broker first.
TEST(Health, AnIsolatedBrokerIsCutOffAndTheOthersHaveAMajority) {
  Terminal t(24, 3);
  t.ok({"topic", "create", "t", "-p", "3", "-r", "3"});
  await_all(t);
  for (const uint32_t other : {1u, 2u}) t.world.block(t.cluster.broker(0), t.cluster.broker(other));
  t.world.run_for(10_s);
  for (int turn = 0; turn < 10; ++turn) {
    EXPECT_THAT(t.type({"cluster", "health"}).out,
                AllOf(testing::ContainsRegex("broker cut off +broker 1"),
                      Not(HasSubstr("broker away")), Not(HasSubstr("no majority")),
                      Not(HasSubstr("no controller")), Not(HasSubstr("no leader"))));
    t.ok({"cluster", "show"});
  }
}

// One broker leads everything and hears both others, so all replicas stay in sync.
TEST(Health, OneBrokenLinkIsReportedAndTheBrokerBetweenIsNeeded) {
  for (const bool both_ways : {true, false}) {
    Terminal t(29, 3);
    t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
    await_all(t);
    const uint32_t hub = t.cluster.leader_of(kMetadataPartition).value();
    const uint32_t a = hub == 0 ? 1 : 0;
    const uint32_t b = hub == 2 ? 1 : 2;
    const auto id = [](uint32_t broker) { return std::to_string(broker + 1); };
    t.ok({"topic", "move", "t", "0", id(hub), id(a), id(b)});
    t.ok({"topic", "elect", "t", "0"});
    t.world.block(t.cluster.broker(a), t.cluster.broker(b));
    if (both_ways) t.world.block(t.cluster.broker(b), t.cluster.broker(a));
    t.world.run_for(5_s);
    const std::string pair = "brokers " + id(a) + " and " + id(b);
    for (int turn = 0; turn < 6; ++turn) {
      const Said health = t.type({"cluster", "health"});
      EXPECT_THAT(health.out, testing::ContainsRegex("link broken +" + pair));
      EXPECT_THAT(health.error, HasSubstr("1 problem found")) << health.out;
      const Said restart = t.type({"cluster", "safe-to-restart", id(hub)});
      EXPECT_EQ(restart.code, ExitCode::kUnhealthy);
      EXPECT_THAT(restart.out, AllOf(HasSubstr("metadata log"), HasSubstr("t-0"),
                                     HasSubstr(pair + " cannot reach each other")));
      t.ok({"cluster", "safe-to-restart", id(a)});
    }
  }
}

// Three of the four remaining brokers hear each other until a second link breaks.
TEST(Health, ARestartNeedsAMajorityInMutualContactAndNotEveryLink) {
  Terminal t(30, 5);
  await_all(t);
  const uint32_t hub = t.cluster.leader_of(kMetadataPartition).value();
  const auto cut = [&](uint32_t a, uint32_t b) {
    t.world.block(t.cluster.broker((hub + a) % 5), t.cluster.broker((hub + b) % 5));
    t.world.run_for(5_s);
    return t.type({"cluster", "safe-to-restart", std::to_string(hub + 1)});
  };
  EXPECT_EQ(cut(1, 2).code, ExitCode::kOk);
  EXPECT_THAT(cut(3, 4).out, HasSubstr("could reach each other, and at least 3 must"));
}

TEST(Health, BrokersThatMakeContactWithinAMomentHaveNoBrokenLink) {
  Terminal t(31, 3);
  await_all(t);
  const uint32_t hub = t.cluster.leader_of(kMetadataPartition).value();
  const sim::NodeId a = t.cluster.broker((hub + 1) % 3);
  const sim::NodeId b = t.cluster.broker((hub + 2) % 3);
  t.world.block(a, b);
  t.world.run_for(1500_ms);
  t.meanwhile = [&](Task& task, Runtime& runtime) {
    if (runtime.sleep_for(task, 700_ms)) t.world.net().unblock(a.value, b.value, /*at_once=*/true);
  };
  t.ok({"cluster", "health"});
}

TEST(Health, BrokersThatHaveJustStartedHaveNoBrokenLink) {
  Terminal t(32, 5);
  await_all(t);
  for (uint32_t stopped = 1; stopped <= 5; ++stopped) {
    for (uint32_t i = 0; i < stopped; ++i) t.world.kill(t.cluster.broker(i));
    t.world.run_for(10_s);
    for (uint32_t i = 0; i < stopped; ++i) t.world.restart(t.cluster.broker(i));
    for (int turn = 0; turn < 10; ++turn) {
      EXPECT_THAT(t.type({"cluster", "health"}).out,
                  AllOf(Not(HasSubstr("link broken")), Not(HasSubstr("cut off"))));
      t.world.run_for(20_ms);
    }
    await_all(t);
  }
}

// The registration of a restarted broker is such an entry, as is the first one of a new leader.
TEST(Health, AnEntryOnItsWayMakesNoVoterLackZeroEntries) {
  Terminal t(25, 3);
  await_all(t);
  for (uint32_t i = 0; i < 3; ++i)
    t.world.disk(t.cluster.broker(i)).slow_down(1'000'000, t.world.now() + 60_s);
  t.type({"--timeout", "1", "topic", "create", "t"});
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, AllOf(HasSubstr("is being elected"), Not(HasSubstr("lacks 0")),
                              Not(HasSubstr("0 of 3"))));
}

// One of any two voters holds all that is committed, however many entries are on their way.
TEST(Health, AnEntryOnItsWayLeavesVotersUpToDateForARestart) {
  Terminal t(25, 3);
  await_all(t);
  int changes = 0;
  t.meanwhile = [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    while (client::ClusterAdmin(cluster).alter_configs(
        task, std::nullopt, {{"log.retention.ms", std::to_string(1'000'000 + changes)}},
        runtime.now() + 10_s))
      ++changes;
    cluster.close(task);
  };
  for (int turn = 0; turn < 20; ++turn)
    EXPECT_THAT(t.type({"cluster", "safe-to-restart", "1"}).out, Not(HasSubstr("0 of 3")));
  EXPECT_GT(changes, 0);
}

TEST(Health, NotesBootstrapAddressesOfDifferentClusters) {
  Terminal t(29, 3);
  await_all(t);
  EXPECT_THAT(t.ok({"cluster", "health"}), Not(HasSubstr("different clusters")));
  sim::SimCluster other(t.world, {.brokers = 1, .clients = 0, .config = {}});
  ASSERT_TRUE(other.await_serving(60_s));
  const std::string both = "n1:9092," + other.bootstrap().bootstrap.front().text();
  EXPECT_THAT(t.ok({"--bootstrap", both, "cluster", "health"}),
              testing::ContainsRegex("different clusters +bootstrap addresses +n1:9092 and "));
}

void create_led_by_second(Terminal& t) {
  t.ok({"kafka-topics", "--bootstrap-server", "n1:9092", "--create", "--topic", "t",
        "--replica-assignment", "2:1:3"});
  await_all(t);
}

std::string described_by_first(Terminal& t) {
  return t.ok({"kafka-topics", "--bootstrap-server", "n1:9092", "--describe", "--topic", "t"});
}

TEST(Survivor, ThatIsOnlyCutOffGoesOnNamingTheLeader) {
  for (const auto& [out, in] : {std::pair(true, true), {true, false}, {false, true}}) {
    Terminal t(32, 3);
    create_led_by_second(t);
    for (const uint32_t other : {1u, 2u}) {
      if (out) t.world.block(t.cluster.broker(0), t.cluster.broker(other));
      if (in) t.world.block(t.cluster.broker(other), t.cluster.broker(0));
      t.world.block(t.cluster.client(0), t.cluster.broker(other));
    }
    t.world.run_for(70_s);
    EXPECT_THAT(described_by_first(t), HasSubstr("Leader: 2")) << out << in;
  }
}

// The two run, and wait for the metadata before they answer. Starting them is not the remedy.
TEST(Health, SaysWhatAClusterWithMostDisksLostNeeds) {
  Terminal t(28, 3);
  await_all(t);
  for (const uint32_t i : {1u, 2u}) t.world.wipe(t.cluster.broker(i));
  for (const uint32_t i : {1u, 2u}) t.world.restart(t.cluster.broker(i));
  t.world.run_for(10_s);
  for (int turn = 0; turn < 6; ++turn)
    EXPECT_THAT(t.type({"cluster", "health"}).out,
                AllOf(HasSubstr("--unclean"), Not(HasSubstr("start broker"))));
}

TEST(Health, TheOracleRefusesOmittedAndInventedTroubles) {
  Terminal t(27, 3);
  await_all(t);
  sim::PresenceWatch watch(t.cluster, /*prompt=*/true);
  const auto verdict = [&](const std::vector<std::pair<std::string, std::string>>& said) {
    for (int second = 0; second < 6; ++second) {
      watch.look();
      t.world.run_for(1_s);
    }
    admin::Findings findings;
    for (const auto& [what, where] : said) findings.bad(what, where, "");
    return line_of(watch.judge(findings, t.world.now()));
  };
  EXPECT_EQ(verdict({}), "");
  EXPECT_THAT(verdict({{"broker away", "broker 1"}}), HasSubstr("broker 1 serves"));
  EXPECT_THAT(verdict({{"broker cut off", "broker 1"}}), HasSubstr("has all its links"));
  EXPECT_THAT(verdict({{"no majority", "group 0"}}), HasSubstr("has a majority"));
  EXPECT_THAT(verdict({{"link broken", "brokers 1 and 2"}}), HasSubstr("invents a broken link"));
  t.world.block(t.cluster.broker(0), t.cluster.broker(1));
  EXPECT_THAT(verdict({}), HasSubstr("omits the broken link between brokers 1 and 2"));
  EXPECT_EQ(verdict({{"link broken", "brokers 1 and 2"}}), "");
  EXPECT_EQ(line_of(watch.judge_restart(0, t.world.now())), "");
  EXPECT_THAT(line_of(watch.judge_restart(2, t.world.now())), HasSubstr("no majority of group 0"));
  t.world.block(t.cluster.broker(0), t.cluster.broker(2));
  EXPECT_THAT(verdict({}), HasSubstr("broker 1 is isolated"));
  t.world.kill(t.cluster.broker(1));
  EXPECT_THAT(verdict({}), HasSubstr("broker 2 is down"));
  EXPECT_THAT(verdict({{"broker away", "broker 2"}}), HasSubstr("group 0 has no majority"));
}

TEST(Elect, SaysThatTheMetadataHasNoLeader) {
  Terminal t(26, 3);
  t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
  await_all(t);
  t.world.kill(t.cluster.broker(0));
  t.world.kill(t.cluster.broker(1));
  t.world.run_for(10_s);
  const std::vector<std::string> elect{"topic", "elect", "t", "0", "--unclean"};
  EXPECT_THAT(t.type(elect).error,
              AllOf(HasSubstr("metadata has no leader"), Not(HasSubstr("is a broker running"))));
  t.world.restart(t.cluster.broker(2));
  t.world.run_for(5_s);
  EXPECT_THAT(t.type(elect).error,
              AllOf(HasSubstr("serve --unclean"), Not(HasSubstr("is a broker running"))));
  t.world.kill(t.cluster.broker(2));
  EXPECT_THAT(t.type(elect).error, HasSubstr("is a broker running"));
}

TEST(Elect, NamesTheLeaderThatWasElected) {
  Terminal t(21, 3);
  t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
  await_all(t);
  for (int turn = 0; turn < 12; ++turn) {
    const auto id = [&](int place) { return std::to_string((turn + place) % 3 + 1); };
    t.ok({"topic", "move", "t", "0", id(0), id(1), id(2)});
    const Said said = t.type({"topic", "elect", "t", "0"});
    EXPECT_EQ(said.code, ExitCode::kOk) << said.error;
    EXPECT_THAT(said.out + said.error, HasSubstr("is led by broker " + id(0)));
  }
}

TEST(Elect, AllBringsBackEveryPartitionOfALostDisk) {
  Terminal t(22, 3);
  t.ok({"topic", "create", "t", "-p", "6", "-r", "2"});
  await_all(t);
  t.world.wipe(t.cluster.broker(2));
  t.world.restart(t.cluster.broker(2));
  ASSERT_TRUE(t.cluster.await_serving(60_s));
  t.world.run_for(10_s);
  EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("mount the disk"));
  const Said said = t.type({"topic", "elect", "--all", "--unclean"});
  EXPECT_EQ(said.code, ExitCode::kOk) << said.error;
  EXPECT_THAT(said.out + said.error, HasSubstr("partitions with a new leader: 4"));
  EXPECT_EQ(t.cluster.await_settled(60_s), std::nullopt);
}

TEST(Elect, AllWaitsForTheNodesThatReplaceAMajority) {
  Terminal t(22, 3);
  t.ok({"topic", "create", "t", "-p", "6", "-r", "3"});
  await_all(t);
  for (const uint32_t i : {1u, 2u}) t.world.wipe(t.cluster.broker(i));
  for (const uint32_t i : {1u, 2u}) t.world.restart(t.cluster.broker(i));
  t.world.run_for(15_s);
  t.ok({"topic", "elect", "__cluster_metadata", "0", "--unclean"});
  t.ok({"topic", "elect", "--all", "--unclean"});
  EXPECT_EQ(t.cluster.await_settled(60_s), std::nullopt);
}

TEST(Elect, NamesTheGroupsThatWouldSkipNewRecords) {
  Terminal t(22, 3);
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "3"});
  t.ok({"produce", "t"}, "a\nb\n");
  t.ok({"consume", "t", "--group", "readers", "-e"});
  t.world.wipe(t.cluster.broker(2));
  t.world.restart(t.cluster.broker(2));
  ASSERT_TRUE(t.cluster.await_serving(60_s));
  t.world.run_for(10_s);
  EXPECT_THAT(t.type({"topic", "elect", "t", "0", "--unclean"}).error,
              AllOf(HasSubstr("t-0 continues at offset 0"),
                    HasSubstr("`taffrail group seek --topic=t -p 0 --to 0 -- readers`")));
  t.ok({"produce", "t"}, "c\nd\ne\n");
  t.ok({"group", "seek", "--topic=t", "-p", "0", "--to", "0", "--", "readers"});
  EXPECT_EQ(t.ok({"consume", "t", "--group", "readers", "-e"}), "c\nd\ne\n");
  EXPECT_THAT(t.type({"topic", "elect", "t", "0", "--unclean"}).error, Not(HasSubstr("seek")));
}

// The in-sync set keeps such a replica for 30 s.
TEST(Health, AReplicaThatLagsDoesNotCount) {
  Terminal t(10, 3);
  t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
  await_all(t);
  const auto replica = [&](uint32_t i) {
    return t.cluster.node(i)->context().partitions().front();
  };
  const auto leader = static_cast<uint32_t>(replica(0)->leader().value - 1);
  const uint32_t lagging = (leader + 1) % 3;
  t.world.disk(t.cluster.broker(lagging)).slow_down(1'000'000, t.world.now() + 20_s);
  t.ok({"produce", "t", "-v", "x"});
  EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("not all in sync"));
  const Said said = t.type({"cluster", "safe-to-restart", std::to_string(leader + 1)});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, HasSubstr("it has reached"));
}

TEST(Health, ACoordinatorThatDoesNotUnderstandItsLogIsReported) {
  NodeConfig config;
  config.groups.offsets_partitions = 1;
  Terminal t(11, 3, config);
  t.ok({"topic", "create", "t"});
  t.ok({"group", "seek", "g", "--topic", "t", "--to", "start"});
  await_all(t);
  t.ok({"cluster", "health"});
  // The key of an offset, cut short, reaches the coordinator on broker 2 alone.
  const Slice batch = [] {
    const uint8_t key[] = {0, 1, 0x7f};
    BatchBuilder builder(BatchOptions{});
    builder.add(0, ByteView(key), ByteView(key));
    return builder.finish();
  }();
  t.cluster.node(1)->context().coordinators().all<group::Service>().front()->apply(
      *BatchView::parse(batch.view()), {});
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, HasSubstr("coordinator broken"));
  EXPECT_EQ(t.type({"cluster", "safe-to-restart", "1"}).code, ExitCode::kUnhealthy);
  t.ok({"cluster", "safe-to-restart", "2"});
}

TEST(Health, NamesBrokersWhoseRetentionDiffers) {
  Terminal t(12, 3);
  t.ok({"cluster", "config", "--broker", "2", "-C", "log.retention.ms=5000"});
  await_all(t);
  EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("5000 on broker 2; 604800000 on broker 1, 3"));
}

TEST(Health, ATopicIsOneLineHoweverManyPartitionsItHas) {
  Terminal t(8, 3);
  t.ok({"topic", "create", "t", "-p", "12", "-r", "3"});
  await_all(t);
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(5_s);
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, HasSubstr("t-0 and 11 more"));
  EXPECT_THAT(said.out, Not(HasSubstr("t-1 ")));
  EXPECT_THAT(said.error, HasSubstr("3 problems found")) << said.out;
  const std::string json = t.type({"cluster", "health", "-o", "json"}).out;
  EXPECT_THAT(json, HasSubstr("\"t-11\"")) << "programs are told of each";
}

TEST(Health, AFullDiskIsNamedWithTheTopicsThatFillIt) {
  std::string lines;
  for (int i = 0; i < 100; ++i) lines += std::string(40'000, 'x') + "\n";
  for (const uint32_t brokers : {1u, 3u}) {
    Terminal t(3, brokers);
    t.ok({"topic", "create", "big", "-p", "1", "-r", std::to_string(brokers)});
    t.ok({"produce", "big"}, lines);
    EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("healthy"));
    const uint32_t full = brokers - 1;
    t.world.disk(t.cluster.broker(full)).limit_space(0);
    Said written;
    written.code = ExitCode::kOk;
    for (int i = 0; i < 100 && written.code == ExitCode::kOk; ++i)
      written = t.type({"--timeout", "3", "produce", "big", "-v", std::string(900'000, 'x')});
    const Said said = t.type({"cluster", "health"});
    EXPECT_EQ(said.code, ExitCode::kUnhealthy) << brokers;
    EXPECT_THAT(said.out, AllOf(HasSubstr("disk full"), HasSubstr("big "),
                                HasSubstr("broker " + std::to_string(full + 1))));
    if (brokers > 1) continue;
    EXPECT_EQ(written.code, ExitCode::kTimedOut) << written.error;
    EXPECT_THAT(written.error, HasSubstr("taffrail cluster health"));
  }
}

// A producer tries for two minutes: whoever looks on is told after a moment.
TEST(Produce, SaysWhatHoldsTheLinesOfItsInputUp) {
  Terminal t(9);
  t.ok({"topic", "create", "big"});
  std::string lines;
  for (int i = 0; i < 100; ++i) lines += std::string(900'000, 'x') + "\n";
  t.world.disk(t.cluster.broker(0)).limit_space(0);
  const Said said = t.type({"produce", "big"}, lines, 20_s);
  EXPECT_NE(said.code, ExitCode::kOk);
  EXPECT_THAT(said.error, HasSubstr("big-0 is refusing records: ")) << said.error;
  EXPECT_THAT(said.error, HasSubstr("disk is full; still trying"));
}

TEST(GroupReader, SaysHowToReadWhileTheDiskIsFull) {
  Terminal t(10);
  t.ok({"topic", "create", "big", "-p", "1"});
  t.ok({"produce", "big", "-v", "first"});
  t.world.disk(t.cluster.broker(0)).limit_space(0);
  Said written;
  for (int i = 0; i < 100 && written.error.empty(); ++i)
    written = t.type({"--timeout", "3", "produce", "big", "-v", std::string(900'000, 'x')});
  const Said said = t.type({"consume", "big", "-n", "1", "--group", "readers"}, "", 20_s);
  EXPECT_EQ(said.out, "");
  EXPECT_THAT(said.error, AllOf(HasSubstr("a full disk"), HasSubstr("without --group")));
  EXPECT_EQ(t.ok({"consume", "big", "-n", "1"}), "first\n");
}

TEST(GroupReader, EndsAtTheFirstCtrlCAlsoWhileItsGroupCannotBeJoined) {
  Terminal t(4, 3);
  t.ok({"topic", "create", "t", "-r", "3"});
  const std::vector<std::string> read{"consume", "t", "--group", "readers"};
  EXPECT_EQ(t.type(read, "", 10_s).error, "");
  await_all(t);
  // Its group's partition has no leader from here on: two of three replicas are away.
  t.world.kill(t.cluster.broker(1));
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(5_s);
  const Instant began = t.world.now();
  const Said said = t.type(read, "", 12_s);
  EXPECT_LT(t.world.now() - began, 16_s);
  EXPECT_THAT(said.error, HasSubstr("waiting for group readers: "));
}

TEST(Compaction, TopicShowTellsWhatCouldBeCleanedAndWhenItLastWas) {
  Terminal t(5);
  t.ok({"topic", "create", "keys", "-p", "1"});
  t.ok({"produce", "keys", "--key", "a"}, "1\n2\n3\n");
  EXPECT_THAT(t.ok({"topic", "show", "keys"}), Not(HasSubstr("CLEANABLE")));
  t.ok({"topic", "alter", "keys", "-C", "cleanup.policy=compact", "-C", "segment.ms=1000"});
  EXPECT_THAT(t.ok({"topic", "show", "keys", "-o", "json"}),
              testing::ContainsRegex(R"("cleanable": ?[1-9].*"compacted_at": ?null)"));
  t.world.run_for(35_s);
  EXPECT_THAT(t.ok({"topic", "show", "keys", "-o", "json"}),
              testing::ContainsRegex(R"("cleanable": ?0.*"compacted_at": ?[1-9])"));
}

TEST(Decommission, WithoutAnyPlaceToGoEndsAtOnceWithTheReason) {
  Terminal t(6, 3);
  t.ok({"topic", "create", "t", "-r", "3"});
  const Instant began = t.world.now();
  const Said said = t.type({"cluster", "decommission", "3"});
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_LT(t.world.now() - began, 3_s);
  EXPECT_THAT(said.error, AllOf(HasSubstr("t-0 among them"), HasSubstr("Add a broker first")));
}

TEST(Decommission, IsPossibleOnceTheTopicHasFewerReplicas) {
  Terminal t(6, 3);
  t.ok({"topic", "create", "t", "-r", "3"});
  EXPECT_THAT(t.type({"topic", "alter", "t", "--replicas", "4"}).error,
              HasSubstr("only 3 broker(s) accept replicas"));
  EXPECT_THAT(t.type({"topic", "alter", "t", "--replicas", "2"}).error,
              HasSubstr("one stopped broker ends"));
  t.ok({"cluster", "decommission", "3", "--timeout", "30"});
}

// It was accepted while a fourth broker could take what it holds.
TEST(Decommission, ThatDoesNotGoOnSaysWhyAndHowToEndIt) {
  Terminal t(7, 4);
  t.ok({"topic", "create", "t", "-p", "4", "-r", "3"});
  t.world.kill(t.cluster.broker(3));
  t.world.run_for(5_s);
  const Said said = t.type({"cluster", "decommission", "3"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.error, HasSubstr("taffrail cluster decommission 3 --undo"));
  EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("cannot leave"));
}

// Metadata lists all four brokers as replicas while the move runs.
TEST(Decommission, ThatIsOnlySlowReportsItsProgressAndNoObstacle) {
  Terminal t(33, 4);
  t.ok({"topic", "create", "t", "-p", "1", "-r", "3"});
  t.ok({"topic", "move", "t", "0", "1", "2", "4"});
  for (int i = 0; i < 5; ++i) t.ok({"produce", "t", "-v", std::string(500'000, 'x')});
  t.ok({"cluster", "config", "-C", "follower.replication.throttled.rate=0"});
  t.ok({"topic", "alter", "t", "-C", "follower.replication.throttled.replicas=*"});
  const Said said = t.type({"cluster", "decommission", "4"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.error, AllOf(HasSubstr("broker 4 still has 1 replica\n"),
                                HasSubstr("not finished yet"), Not(HasSubstr("cannot be moved"))));
  EXPECT_THAT(t.type({"cluster", "health"}).out,
              AllOf(HasSubstr("it still has 1 replica(s)"), Not(HasSubstr("cannot leave")),
                    Not(HasSubstr("not checked"))));
}

// The replicas on brokers 1 and 3 are in doubt, and wait for broker 2.
void lose_leader_of_cached_topic(Terminal& t) {
  t.ok({"topic", "create", "t", "-p", "1", "-r", "3", "-C", "write.caching=true"});
  t.ok({"topic", "move", "t", "0", "2", "1", "3"});
  t.ok({"topic", "elect", "t", "0"});
  t.ok({"produce", "t", "-v", "x"});
  await_all(t);
  for (uint32_t i = 0; i < 4; ++i) t.world.power_cut(t.cluster.broker(i));
  for (const uint32_t i : {0u, 2u, 3u}) t.world.restart(t.cluster.broker(i));
  t.world.run_for(20_s);
}

TEST(Decommission, NamesThePartitionsThatHaveNoLeader) {
  Terminal t(34, 4);
  lose_leader_of_cached_topic(t);
  EXPECT_THAT(t.type({"cluster", "health"}).out,
              AllOf(HasSubstr("cannot finish while 1 of its partitions has no leader"),
                    Not(HasSubstr("or decommission it"))));
  const Said said = t.type({"cluster", "decommission", "2"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.error, AllOf(HasSubstr("t-0, cannot be moved while they have no leader"),
                                Not(HasSubstr("add a broker"))));
  t.ok({"topic", "elect", "t", "0", "--unclean"});
  t.world.run_for(5_s);
  EXPECT_THAT(t.type({"cluster", "health"}).out, Not(HasSubstr("cannot finish")));
}

// After a restart of all brokers, none knows that the partition has had a leader.
TEST(Health, ReportsAndElectsAPartitionWhoseLeaderIsOnlyGuessed) {
  Terminal t(37, 3);
  t.ok({"topic", "create", "t", "-p", "1", "-r", "1"});
  t.ok({"topic", "move", "t", "0", "3"});
  t.world.run_for(5_s);
  for (uint32_t i = 0; i < 3; ++i) t.world.power_cut(t.cluster.broker(i));
  t.world.disk(t.cluster.broker(2)).image() = {};
  for (uint32_t i = 0; i < 3; ++i) t.world.restart(t.cluster.broker(i));
  t.world.run_for(30_s);
  EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("topic elect t 0 --unclean"));
  EXPECT_THAT(t.type({"topic", "elect", "--all", "--unclean"}).error, HasSubstr("new leader: 1"));
  t.world.run_for(10_s);
  t.ok({"produce", "t", "-v", "x"});
}

TEST(Health, ReplicasInDoubtAreOneLineBelowTheAbsentBroker) {
  Terminal t(35, 4);
  lose_leader_of_cached_topic(t);
  const std::string out = t.type({"cluster", "health"}).out;
  EXPECT_THAT(out, AllOf(HasSubstr("t-0 on broker 1 and 1 more"), HasSubstr("records: start it"),
                         HasSubstr("`topic elect --all --unclean`")));
  EXPECT_LT(out.find("broker away"), out.find("replica in doubt"));
}

TEST(Health, DoesNotAdviseStartingABrokerThatRunsWithAFailedDirectory) {
  NodeConfig config;
  config.shards = 1;
  config.data_dirs = {"/disk-1", "/disk-2"};
  Terminal t(36, 3, config);
  t.ok({"topic", "create", "t", "-p", "6", "-r", "3", "-C", "write.caching=true"});
  for (int p = 0; p < 6; ++p) t.ok({"produce", "t", "-p", std::to_string(p), "-v", "x"});
  await_all(t);
  for (uint32_t i = 0; i < 3; ++i) t.world.power_cut(t.cluster.broker(i));
  t.world.disk(t.cluster.broker(0), 1).fail_reads(1'000'000);
  for (uint32_t i = 0; i < 3; ++i) t.world.restart(t.cluster.broker(i));
  t.world.run_for(20_s);
  EXPECT_THAT(
      t.type({"cluster", "health", "-o", "json"}).out,
      AllOf(HasSubstr("directory failed"), HasSubstr("waits for broker 1, which"),
            HasSubstr("it is running, but its replica is not open"), Not(HasSubstr(": start it"))));
}

}  // namespace
}  // namespace taffrail::cli::test
