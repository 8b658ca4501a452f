// Goal: health says what one failure would stop, and reports each cause once.
// Method: commands as they are typed, against simulated clusters; racks as plain values.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/health/checks.h"
#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

TEST(HealthRisks, TopicsThatNeedEveryReplicaAreNotes) {
  Terminal t(1, 3);
  t.ok({"topic", "create", "safe", "-r", "3"});
  t.ok({"topic", "create", "one", "-r", "1"});
  t.ok({"topic", "create", "strict", "-r", "3", "-C", "min.insync.replicas=3"});
  const auto warns = AllOf(HasSubstr("ends reads and writes"), HasSubstr("--replicas 3"));
  EXPECT_THAT(t.type({"topic", "create", "a", "-p", "3", "-r", "2"}).error, warns);
  EXPECT_THAT(
      t.type({"kafka-topics", "--create", "--topic", "b", "--replication-factor", "2"}).error,
      warns);
  t.world.run_for(5_s);
  EXPECT_THAT(t.ok({"cluster", "health"}),
              AllOf(warns, ContainsRegex("few replicas +a, b +with 2"),
                    ContainsRegex("few replicas +one +with 1"),
                    ContainsRegex("all replicas required +strict "), Not(HasSubstr("safe")),
                    Not(HasSubstr("few voters"))));
  EXPECT_THAT(t.type({"cluster", "safe-to-restart", "1"}).out, warns);
}

TEST(HealthRisks, OneDeadBrokerIsThreeRowsHoweverManyTopicsItHas) {
  Terminal t(2, 3);
  for (const char* name : {"a", "b", "c"}) t.ok({"topic", "create", name, "-p", "4"});
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(10_s);
  const Said said = t.type({"cluster", "health"});
  EXPECT_THAT(said.out, HasSubstr("a-0 and 11 more in 3 topics"));
  EXPECT_THAT(said.error, HasSubstr("3 problems found"));
}

TEST(HealthRisks, EqualNoticesOfShardsAndBrokersAreOneRow) {
  admin::Presence presence;
  for (const int32_t id : {1, 2}) {
    client::BrokerHealth& health = presence.brokers.emplace_back();
    health.broker.id = BrokerId(id);
    health.alive = true;
    health.notices = {{"what", "why"}, {"what", "why"}, {"what", std::to_string(id)}};
  }
  admin::Findings findings;
  admin::check_brokers(presence, {}, findings);
  const auto merged = admin::merge_by_cause(findings);
  ASSERT_EQ(merged.size(), 3u);
  EXPECT_EQ(merged[0].places, "broker 1, broker 2");
}

TEST(HealthRisks, AMoveHasTwoMajorities) {
  Terminal t(3, 5);
  t.ok({"kafka-topics", "--create", "--topic", "stuck", "--replica-assignment", "1:4"});
  t.ok({"kafka-topics", "--create", "--topic", "served", "--replica-assignment", "1"});
  t.world.kill(t.cluster.broker(3));
  t.world.run_for(10_s);
  t.type({"topic", "move", "stuck", "0", "1", "2"});
  t.type({"topic", "move", "served", "0", "4"});
  EXPECT_THAT(t.type({"cluster", "health"}).out,
              AllOf(ContainsRegex("no majority +stuck-0 +1 of the replicas that it moves from"),
                    ContainsRegex("not all in sync +served-0"), Not(HasSubstr("election"))));
}

/// The notes for nodes in `racks`, one letter each. The first `count` vote and hold the offsets.
std::string risks_in_racks(std::string_view racks, size_t count) {
  admin::Presence presence;
  for (const char rack : racks) {
    client::BrokerView& broker = presence.brokers.emplace_back().broker;
    broker.id = BrokerId(static_cast<int32_t>(presence.brokers.size()));
    broker.rack = std::string(1, rack);
    if (presence.voters.size() < count) presence.voters.push_back(broker.id);
  }
  client::TopicView topic;
  topic.name = "__consumer_offsets";
  topic.partitions.emplace_back().replicas = presence.voters;
  admin::Findings findings;
  admin::check_single_failures(presence, {topic}, {}, findings);
  std::string text;
  for (const admin::Finding& one : findings.all) {
    EXPECT_FALSE(one.wrong);
    text += one.what + ": " + one.where + ". ";
  }
  return text;
}

TEST(HealthRisks, NamesFewVotersAndARackThatAMajorityNeeds) {
  const std::string rack = "depends on a rack: group 0. depends on a rack: __consumer_offsets. ";
  EXPECT_EQ(risks_in_racks("abcaabc", 5), rack);
  EXPECT_EQ(risks_in_racks("aabc", 4), rack);
  EXPECT_EQ(risks_in_racks("ab", 1), "few voters: group 0. few replicas: __consumer_offsets. ");
  for (const char* fine : {"abcab", "aaa", "a"}) EXPECT_EQ(risks_in_racks(fine, 5), "") << fine;
}

}  // namespace
}  // namespace taffrail::cli::test
