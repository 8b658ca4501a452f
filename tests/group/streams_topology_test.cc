// Goal: a topology gives the tasks and internal topics that Kafka derives, a malformed or huge one
// is refused, and the assignor is even, sticky and keeps copies apart. Method: examples, and drawn
// groups for the assignor.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "group/streams/assignor.h"
#include "group/streams/topology.h"
#include "group/support/streams.h"

namespace taffrail::group::test {
namespace {

using testing::HasSubstr;

// The two sides of a foreign-key join write to each other, and a third subtopology aggregates.
Subtopologies foreign_key_join() {
  return {{.subtopology_id = "0",
           .source_topics = {"orders"},
           .repartition_sink_topics = {"asks", "sums"},
           .repartition_source_topics = {{"answers"}},
           .copartition_groups = {{{0}, {}, {0}}}},
          {.subtopology_id = "1",
           .source_topics = {"users"},
           .state_changelog_topics = {{"users-log"}},
           .repartition_sink_topics = {"answers"},
           .repartition_source_topics = {{"asks"}},
           .copartition_groups = {{{0}, {}, {0}}}},
          {.subtopology_id = "2", .repartition_source_topics = {{"sums"}}}};
}

/// Each subtopology reads what the next one writes, so Kafka's method needs a pass for each.
Subtopologies backward_chain(size_t length) {
  Subtopologies all;
  for (size_t i = 0; i < length; ++i) {
    StreamsSubtopology& part = all.emplace_back();
    part.subtopology_id = std::to_string(i);
    if (i > 0) part.repartition_sink_topics = {"r" + std::to_string(i - 1)};
    if (i + 1 < length) part.repartition_source_topics = {{"r" + std::to_string(i)}};
  }
  all.back().source_topics = {"t"};
  return all;
}

TEST(StreamsTopology, DerivesTheInternalTopicsOfACycle) {
  TestTopics topics;
  topics.set("orders", 2);
  EXPECT_EQ(lay_out(foreign_key_join(), topics).obstacle.value().status_detail,
            "Source topics users are missing.");
  topics.set("users", 5);
  const TopologyLayout missing = lay_out(foreign_key_join(), topics);
  EXPECT_EQ(missing.obstacle.value().status_code, StreamsStatusCode::kMissingInternalTopics);
  EXPECT_TRUE(missing.parts.empty());
  std::map<std::string, int32_t> wanted;
  for (const StreamsTopicInfo& topic : missing.missing) wanted[topic.name] = topic.partitions;
  EXPECT_EQ(wanted, (decltype(wanted){{"answers", 2}, {"asks", 5}, {"sums", 2}, {"users-log", 5}}));

  for (const auto& [name, partitions] : wanted) topics.set(name, partitions);
  const TopologyLayout ready = lay_out(foreign_key_join(), topics);
  ASSERT_FALSE(ready.obstacle);
  EXPECT_EQ(ready.parts.at("0").tasks, 2);
  EXPECT_EQ(ready.parts.at("1").tasks, 5);
  EXPECT_FALSE(ready.parts.at("0").is_stateful);
  EXPECT_TRUE(ready.parts.at("1").is_stateful);

  topics.set("users", 6);
  EXPECT_EQ(lay_out(foreign_key_join(), topics).obstacle.value().status_detail,
            "The internal topic asks has 5 partitions, and the topology needs 6.");
}

TEST(StreamsTopology, JoinedTopicsMustAgreeInTheirPartitions) {
  TestTopics topics;
  topics.set("a", 2);
  topics.set("b", 3);
  const Subtopologies sources{
      {.subtopology_id = "0", .source_topics = {"a", "b"}, .copartition_groups = {{{0, 1}}}}};
  const Subtopologies fixed{{.subtopology_id = "0",
                             .source_topics = {"a"},
                             .repartition_source_topics = {{"r", 3}},
                             .copartition_groups = {{{0}, {}, {0}}}}};
  for (const Subtopologies& topology : {sources, fixed}) {
    const TopologyLayout layout = lay_out(topology, topics);
    ASSERT_TRUE(layout.obstacle);
    EXPECT_EQ(layout.obstacle->status_code, StreamsStatusCode::kIncorrectlyPartitionedTopics);
    EXPECT_TRUE(layout.missing.empty());
  }
}

TEST(StreamsTopology, RefusesMalformedTopologies) {
  const auto fault_after = [](const std::function<void(Subtopologies&)>& change) {
    Subtopologies topology = foreign_key_join();
    change(topology);
    EXPECT_TRUE(lay_out(topology, TestTopics()).obstacle);
    return topology_fault(topology).value_or("none");
  };
  EXPECT_EQ(fault_after([](auto&) {}), "none");
  EXPECT_THAT(fault_after([](auto& t) { t[1].subtopology_id = "0"; }), HasSubstr("Two"));
  EXPECT_THAT(fault_after([](auto& t) { t[1].subtopology_id.resize(65); }), HasSubstr("64 bytes"));
  EXPECT_THAT(fault_after([](auto& t) { t[2].repartition_source_topics.clear(); }),
              HasSubstr("reads no topic"));
  EXPECT_THAT(fault_after([](auto& t) { t[1].state_changelog_topics[0].partitions = 1; }),
              HasSubstr("Changelog"));
  EXPECT_THAT(fault_after([](auto& t) { t[2].repartition_source_topics[0].partitions = -1; }),
              HasSubstr("-1 partitions"));
  for (const int16_t index : {int16_t{-1}, int16_t{1}})
    EXPECT_THAT(fault_after([&](auto& t) { t[0].copartition_groups[0].source_topics = {index}; }),
                HasSubstr("copartition"));
  EXPECT_THAT(fault_after([](auto& t) { t[0].repartition_sink_topics = {"asks"}; }),
              HasSubstr("sums cannot be derived"));
  const auto cut_off_the_cycle = [](Subtopologies& all) {
    for (StreamsSubtopology& part : all) {
      part.source_topics.clear();
      part.copartition_groups.clear();
    }
  };
  EXPECT_THAT(fault_after(cut_off_the_cycle), HasSubstr("cannot be derived"));
}

TEST(StreamsTopology, HugeTopologiesMeetTheirLimits) {
  TestTopics topics;
  topics.set("t", 20);
  const TopologyLayout longest = lay_out(backward_chain(kSubtopologiesMax), topics);
  ASSERT_EQ(longest.missing.size(), kSubtopologiesMax - 1);
  EXPECT_EQ(longest.missing[0].partitions, 20);
  EXPECT_THAT(topology_fault(backward_chain(kSubtopologiesMax + 1)).value(), HasSubstr("limit"));

  Subtopologies wide = counting_topology();
  wide[0].source_topics.resize(kTopologyTopicsMax, "t");
  EXPECT_THAT(topology_fault(wide).value(), HasSubstr("more than"));

  const Subtopologies vast{
      {.subtopology_id = "0", .repartition_source_topics = {{"r", INT32_MAX}}}};
  const TopologyLayout refused = lay_out(vast, topics);
  EXPECT_THAT(refused.obstacle.value().status_detail, HasSubstr("2147483647 tasks"));
  EXPECT_TRUE(refused.missing.empty());
}

TopologyLayout layout_with(int32_t stateful, int32_t stateless) {
  TopologyLayout layout;
  layout.parts["0"] = {stateful, true};
  layout.parts["1"] = {stateless, false};
  return layout;
}

void expect_sound_targets(const std::vector<StreamsCandidate>& members,
                          const std::vector<TaskRoles>& targets, size_t tasks, size_t standbys) {
  std::map<StreamsTask, std::set<std::string_view>> copies;
  std::set<std::string_view> processes;
  TaskSet active;
  for (size_t i = 0; i < members.size(); ++i) {
    processes.insert(members[i].process);
    EXPECT_GE(targets[i].active.size(), tasks / members.size());
    EXPECT_LE(targets[i].active.size(), tasks / members.size() + 1);
    for (const StreamsTask& task : targets[i].active) EXPECT_TRUE(active.insert(task).second);
    for (const TaskSet* role : {&targets[i].active, &targets[i].standby})
      for (const StreamsTask& task : *role)
        EXPECT_TRUE(copies[task].insert(members[i].process).second) << "I-G9";
  }
  EXPECT_EQ(active.size(), tasks);
  for (const auto& [task, where] : copies)
    EXPECT_EQ(where.size(), task.subtopology == "0" ? std::min(standbys + 1, processes.size()) : 1);
}

TEST(StreamsAssignor, IsEvenAndKeepsCopiesApart) {
  constexpr std::string_view kProcesses[] = {"p", "q", "r", "s"};
  CounterRandom random(1);
  std::vector<StreamsCandidate> members;
  for (int round = 0; round < 500 && !HasFailure(); ++round) {
    if (members.size() > 1 && random.chance(1, 2))
      members.erase(members.begin() + static_cast<ptrdiff_t>(random.below(members.size())));
    else
      members.push_back({kProcesses[random.below(4)]});
    const auto stateful = static_cast<int32_t>(random.below(12));
    const auto stateless = static_cast<int32_t>(random.below(5));
    const auto standbys = static_cast<int32_t>(random.below(3));
    const TopologyLayout layout = layout_with(stateful, stateless);
    const std::vector<TaskRoles> targets = assign_tasks(layout, members, standbys);
    expect_sound_targets(members, targets, static_cast<size_t>(stateful + stateless),
                         static_cast<size_t>(standbys));
    for (size_t i = 0; i < members.size(); ++i) members[i].previous = targets[i];
    const std::vector<TaskRoles> again = assign_tasks(layout, members, standbys);
    for (size_t i = 0; i < members.size(); ++i) EXPECT_EQ(again[i].active, targets[i].active);
  }
}

TEST(StreamsAssignor, ALostTaskGoesToItsStandby) {
  const std::vector<StreamsCandidate> left{{"p", {{{"0", 0}}, {{"0", 3}}}},
                                           {"q", {{{"0", 1}}, {{"0", 2}}}}};
  const std::vector<TaskRoles> targets = assign_tasks(layout_with(4, 0), left, 1);
  EXPECT_EQ(names_of(targets[0].active), "0_0 0_3");
  EXPECT_EQ(names_of(targets[1].active), "0_1 0_2");
}

TEST(StreamsAssignor, ANewMemberTakesOnlyItsShare) {
  std::vector<StreamsCandidate> members{{"p"}, {"q"}};
  const std::vector<TaskRoles> before = assign_tasks(layout_with(6, 6), members, 0);
  members = {{"p", before[0]}, {"q", before[1]}, {"r"}};
  const std::vector<TaskRoles> after = assign_tasks(layout_with(6, 6), members, 0);
  EXPECT_TRUE(std::ranges::includes(before[0].active, after[0].active));
  EXPECT_TRUE(std::ranges::includes(before[1].active, after[1].active));
  EXPECT_EQ(names_of(after[2].active), "0_4 0_5 1_4 1_5");
}

}  // namespace
}  // namespace taffrail::group::test
