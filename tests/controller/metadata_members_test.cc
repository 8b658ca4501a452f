// Goal: group 0 has as many voters as help, all registered brokers as members, and a disk that was
// replaced loses its place to the new one. Method: members are worked out by hand from small
// images.
#include "controller/balance/metadata_members.h"

#include "controller/support/small_cluster.h"

namespace taffrail {
namespace {

std::vector<ReplicaId> replicas_on(std::initializer_list<int32_t> brokers) {
  std::vector<ReplicaId> all;
  for (const int32_t id : brokers) all.push_back(broker_record(id).replica);
  return all;
}

std::vector<BrokerId> brokers_of(std::initializer_list<int32_t> brokers) {
  std::vector<BrokerId> all;
  for (const int32_t id : brokers) all.push_back(BrokerId(id));
  return all;
}

TEST(MetadataMembers, AnEvenNumberOfVotersIsNotSought) {
  const SmallCluster cluster(4);
  const MetadataMembers wanted = wanted_metadata_members(
      cluster.image, {.voters = replicas_on({1, 2, 3})}, brokers_of({1, 2, 3, 4}));
  EXPECT_EQ(wanted.voters, replicas_on({1, 2, 3})) << "four survive the loss of one, as three do";
  EXPECT_EQ(wanted.learners, replicas_on({4}));
}

TEST(MetadataMembers, UpToFiveVote) {
  const SmallCluster cluster(7);
  const MetadataMembers wanted = wanted_metadata_members(
      cluster.image, {.voters = replicas_on({1, 2, 3})}, brokers_of({1, 2, 3, 4, 5, 6, 7}));
  EXPECT_EQ(wanted.voters, replicas_on({1, 2, 3, 4, 5}));
  EXPECT_EQ(wanted.learners, replicas_on({6, 7}));
}

TEST(MetadataMembers, OneThatIsAwayIsNotGivenAVote) {
  const SmallCluster cluster(7);
  const MetadataMembers wanted = wanted_metadata_members(
      cluster.image, {.voters = replicas_on({1, 2, 3})}, brokers_of({1, 2, 3, 6, 7}));
  EXPECT_EQ(wanted.voters, replicas_on({1, 2, 3, 6, 7}));
  EXPECT_EQ(wanted.learners, replicas_on({4, 5}));
  EXPECT_EQ(wanted_metadata_members(cluster.image, {.voters = replicas_on({1, 2, 3})},
                                    brokers_of({1, 2, 3, 6}))
                .voters,
            replicas_on({1, 2, 3}))
      << "not one alone";
}

TEST(MetadataMembers, OfflineVotersKeepTheirVotes) {
  const SmallCluster cluster(5);
  EXPECT_EQ(
      wanted_metadata_members(cluster.image, {.voters = replicas_on({3, 4, 5})}, brokers_of({1}))
          .voters,
      replicas_on({3, 4, 5}));
}

TEST(MetadataMembers, AFounderThatIsNotRegisteredYetStays) {
  const SmallCluster cluster(1);
  const MetadataMembers wanted =
      wanted_metadata_members(cluster.image, {.voters = replicas_on({1, 2, 3})}, brokers_of({1}));
  EXPECT_EQ(wanted.voters, replicas_on({1, 2, 3}));
  EXPECT_TRUE(wanted.learners.empty());
}

TEST(MetadataMembers, OneVoterAloneIsJoinedByTwoAtOnce) {
  const SmallCluster cluster(3);
  EXPECT_EQ(
      wanted_metadata_members(cluster.image, {.voters = replicas_on({1})}, brokers_of({1, 2, 3}))
          .voters,
      replicas_on({1, 2, 3}));
  const SmallCluster two(2);
  EXPECT_EQ(
      wanted_metadata_members(two.image, {.voters = replicas_on({1})}, brokers_of({1, 2})).voters,
      replicas_on({1}));
}

TEST(MetadataMembers, OneThatWasToldNotToVoteIsReplaced) {
  SmallCluster cluster(4);
  ASSERT_TRUE(cluster.image.apply(SetMetadataVote{BrokerId(2), false}, LogIndex(9)));
  const MetadataMembers wanted = wanted_metadata_members(
      cluster.image, {.voters = replicas_on({1, 2, 3})}, brokers_of({1, 2, 3, 4}));
  EXPECT_EQ(wanted.voters, replicas_on({1, 3, 4}));
  EXPECT_EQ(wanted.learners, replicas_on({2})) << "it still learns";
  ASSERT_TRUE(cluster.image.apply(SetMetadataVote{BrokerId(2), true}, LogIndex(10)));
  EXPECT_EQ(wanted_metadata_members(cluster.image, {.voters = replicas_on({1, 3, 4})},
                                    brokers_of({1, 3, 4}))
                .voters,
            replicas_on({1, 2, 3, 4}))
      << "however many that makes, and whether it is there or not";
}

TEST(MetadataMembers, OneThatLeavesVotesNoMoreAndOneThatIsGoneIsNoMember) {
  SmallCluster cluster(3);
  ASSERT_TRUE(cluster.image.apply(SetBrokerConfigs{BrokerId(3), {{"taffrail.retire", "replicas"}}},
                                  LogIndex(9)));
  MetadataMembers wanted = wanted_metadata_members(
      cluster.image, {.voters = replicas_on({1, 2, 3})}, brokers_of({1, 2, 3}));
  EXPECT_EQ(wanted.voters, replicas_on({1, 2}));
  EXPECT_EQ(wanted.learners, replicas_on({3}));
  ASSERT_TRUE(cluster.image.apply(UnregisterBroker{BrokerId(3)}, LogIndex(10)));
  wanted = wanted_metadata_members(cluster.image, {.voters = replicas_on({1, 2, 3})},
                                   brokers_of({1, 2}));
  EXPECT_EQ(wanted.voters, replicas_on({1, 2}));
  EXPECT_TRUE(wanted.learners.empty());
}

TEST(MetadataMembers, OneThatLeavesVotesUntilOneThatIsAwayCanHaveItsVote) {
  SmallCluster cluster(4);
  ASSERT_TRUE(cluster.image.apply(SetBrokerConfigs{BrokerId(1), {{"taffrail.retire", "replicas"}}},
                                  LogIndex(9)));
  const Configuration now{.voters = replicas_on({1, 2, 3})};
  EXPECT_EQ(wanted_metadata_members(cluster.image, now, brokers_of({1, 2, 3})).voters,
            replicas_on({1, 2, 3}))
      << "of two none may be lost";
  EXPECT_EQ(wanted_metadata_members(cluster.image, now, brokers_of({1, 2, 3, 4})).voters,
            replicas_on({2, 3, 4}));
  ASSERT_TRUE(cluster.image.apply(SetMetadataVote{BrokerId(1), false}, LogIndex(10)));
  EXPECT_EQ(wanted_metadata_members(cluster.image, now, brokers_of({1, 2, 3})).voters,
            replicas_on({2, 3}))
      << "it was told so";
}

TEST(MetadataMembers, SomebodyAlwaysVotes) {
  SmallCluster cluster(1);
  ASSERT_TRUE(cluster.image.apply(SetMetadataVote{BrokerId(1), false}, LogIndex(9)));
  EXPECT_EQ(
      wanted_metadata_members(cluster.image, {.voters = replicas_on({1})}, brokers_of({1})).voters,
      replicas_on({1}));
}

// Nodes join one after the other. A letter names a rack, and a capital a node that is a controller
// only.
std::vector<ReplicaId> voters_after_joins(std::string_view nodes, int32_t down = 0) {
  SmallCluster cluster(0);
  Configuration now{.voters = replicas_on({1})};
  for (int32_t id = 0; const char node : nodes) {
    BrokerRecord record = broker_record(++id);
    record.rack = std::string(1, static_cast<char>(std::tolower(node)));
    record.settings["process.roles"] = std::isupper(node) != 0 ? "controller" : "broker";
    cluster.run(RegisterBrokerCommand{record});
    cluster.alive.emplace_back(id);
    if (id > 5) std::erase(cluster.alive, BrokerId(down));
    for (int step = 0; step < 4; ++step)
      now.voters = wanted_metadata_members(cluster.image, now, cluster.alive, BrokerId(1)).voters;
  }
  return now.voters;
}

TEST(MetadataMembers, VotersSpreadOverRacksWhileAllAreAlive) {
  EXPECT_EQ(voters_after_joins("abcaabc"), replicas_on({1, 2, 3, 5, 6}));
  EXPECT_EQ(voters_after_joins("abcaabc", /*down=*/2), replicas_on({1, 2, 3, 4, 5}));
}

TEST(MetadataMembers, ControllersVoteFirstButNeverOneAlone) {
  EXPECT_EQ(voters_after_joins("Ab"), replicas_on({1, 2}));
  EXPECT_EQ(voters_after_joins("aB"), replicas_on({1}));
  EXPECT_EQ(voters_after_joins("ABCabc"), replicas_on({1, 2, 3}));
  EXPECT_EQ(voters_after_joins("abcabC").back(), broker_record(6).replica);
  EXPECT_EQ(voters_after_joins("abcABC"), replicas_on({4, 5, 6}));
}

}  // namespace
}  // namespace taffrail
