// Goal: what no client should ask is refused with the code that Kafka has for it, and changes
// nothing. Method: one broker, asked over the wire; tests/conformance/differential asks Kafka
// itself the same.
#include "broker/support/broker_world.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;

TEST(Refusals, ATypeOfCoordinatorThatIsNone) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    protocol::FindCoordinatorRequest find;
    find.coordinator_keys = {"g"};
    find.key_type = static_cast<protocol::CoordinatorType>(7);
    EXPECT_EQ(wire.ask(find, 6).coordinators.at(0).error_code, ErrorCode::kInvalidRequest);
  });
}

TEST(Refusals, ATypeOfElectionThatIsNone) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    protocol::ElectLeadersRequest elect;
    elect.election_type = 7;
    elect.topic_partitions.emplace().push_back({"t", {0}, {}});
    const auto answer = wire.ask(elect, 2);
    EXPECT_EQ(answer.error_code, ErrorCode::kInvalidRequest);
    EXPECT_EQ(answer.replica_election_results.at(0).partition_result.at(0).error_code,
              ErrorCode::kInvalidRequest);
    elect.topic_partitions.reset();
    EXPECT_EQ(wire.ask(elect, 2).error_code, ErrorCode::kInvalidRequest);
  });
}

TEST(Refusals, PlacesWhereNoPageOfTopicsCanHaveEnded) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    const auto refused = [&](const std::string& topic, int32_t partition) {
      protocol::DescribeTopicPartitionsRequest describe;
      describe.topics.push_back({"t", {}});
      describe.cursor = protocol::TopicPartitionsCursor{topic, partition, {}};
      const auto answer = wire.ask(describe, 0);
      return answer.topics.size() == 1 && answer.topics[0].error_code == ErrorCode::kInvalidRequest;
    };
    EXPECT_TRUE(refused("a", 0)) << "before all that was asked for";
    EXPECT_TRUE(refused("z", 0));
    EXPECT_TRUE(refused("t", -1));
    EXPECT_FALSE(refused("t", 9)) << "beyond the last may be a topic that was made anew";
  });
}

TEST(Refusals, NamesThatNoTopicGroupOrTransactionHas) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    protocol::DescribeProducersRequest producers;
    producers.topics.push_back({"", {0}, {}});
    EXPECT_EQ(wire.ask(producers, 0).topics.at(0).partitions.at(0).error_code,
              ErrorCode::kInvalidTopicException);
    protocol::OffsetDeleteRequest offsets;
    offsets.topics.push_back({"t", {{0, {}}}, {}});
    EXPECT_EQ(wire.ask(offsets, 0).error_code, ErrorCode::kInvalidGroupId);
    protocol::InitProducerIdRequest init;
    init.transactional_id = "";
    EXPECT_EQ(wire.ask(init, 5).error_code, ErrorCode::kInvalidRequest);
    init.transactional_id.reset();
    init.producer_epoch = ProducerEpoch(3);
    EXPECT_EQ(wire.ask(init, 5).error_code, ErrorCode::kInvalidRequest) << "an epoch of nobody";
    protocol::AddRaftVoterRequest voter;
    voter.voter_id = BrokerId(1);
    EXPECT_EQ(wire.ask(voter, 1).error_code, ErrorCode::kInvalidRequest) << "no directory";
    protocol::RemoveRaftVoterRequest gone;
    gone.voter_id = BrokerId(-1);
    EXPECT_EQ(wire.ask(gone, 0).error_code, ErrorCode::kInvalidRequest);
  });
}

TEST(Refusals, ATimeThatMeansNothing) {
  BrokerWorld w(1, 1);
  w.create_topic("t");
  w.run([&](Wire& wire) {
    EXPECT_EQ(wire.offset_at("t", -9, 11).error_code, ErrorCode::kUnsupportedVersion);
    // Each place has a version from which on it is one.
    using T = protocol::ListOffsetsTimestamp;
    const std::pair<int64_t, int16_t> places[] = {
        {T::kLatest, 1},        {T::kEarliest, 1},     {T::kMaxTimestamp, 7},
        {T::kEarliestLocal, 8}, {T::kLatestTiered, 9}, {T::kEarliestPendingUpload, 11}};
    for (const auto& [place, first] : places)
      for (int16_t version = 1; version <= 11; ++version)
        EXPECT_EQ(wire.offset_at("t", place, version).error_code,
                  version < first ? ErrorCode::kUnsupportedVersion : ErrorCode::kNone)
            << place << " v" << version;
  });
}

TEST(Refusals, RulesAreNeitherToldNorTaken) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    protocol::CreateAclsRequest create;
    create.creations.resize(2);
    protocol::DeleteAclsRequest remove;
    remove.filters.resize(3);
    for (int16_t version = 1; version <= 3; ++version) {
      EXPECT_EQ(wire.ask(protocol::DescribeAclsRequest{}, version).error_code,
                ErrorCode::kSecurityDisabled);
      const auto created = wire.ask(create, version);
      ASSERT_EQ(created.results.size(), 2u);
      EXPECT_EQ(created.results[1].error_code, ErrorCode::kSecurityDisabled);
      EXPECT_EQ(created.results[1].error_message, "No Authorizer is configured.");
      const auto removed = wire.ask(remove, version);
      ASSERT_EQ(removed.filter_results.size(), 3u);
      EXPECT_EQ(removed.filter_results[2].error_code, ErrorCode::kSecurityDisabled);
      EXPECT_EQ(removed.filter_results[2].error_message, "No Authorizer is configured.");
    }
  });
}

TEST(Refusals, SaslAndTokensWhereNobodyIsAskedForThem) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    for (int16_t version = 0; version <= 1; ++version) {
      const auto answer = wire.ask(protocol::SaslHandshakeRequest{"PLAIN", {}}, version);
      EXPECT_EQ(answer.error_code, ErrorCode::kIllegalSaslState);
      EXPECT_TRUE(answer.mechanisms.empty());
    }
    for (int16_t version = 0; version <= 2; ++version)
      EXPECT_EQ(wire.ask(protocol::SaslAuthenticateRequest{}, version).error_code,
                ErrorCode::kIllegalSaslState);
    const auto no_tokens = ErrorCode::kDelegationTokenRequestNotAllowed;
    EXPECT_EQ(wire.ask(protocol::CreateDelegationTokenRequest{}, 3).error_code, no_tokens);
    EXPECT_EQ(wire.ask(protocol::RenewDelegationTokenRequest{}, 2).error_code, no_tokens);
    EXPECT_EQ(wire.ask(protocol::ExpireDelegationTokenRequest{}, 2).error_code, no_tokens);
    EXPECT_EQ(wire.ask(protocol::DescribeDelegationTokenRequest{}, 3).error_code, no_tokens);
  });
}

TEST(Refusals, TransactionsThatAreNotThereAreNotFound) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    const auto described = wire.ask(protocol::DescribeTransactionsRequest{{"a", "b"}, {}}, 0);
    ASSERT_EQ(described.transaction_states.size(), 2u);
    EXPECT_EQ(described.transaction_states[1].transactional_id, "b");
    EXPECT_EQ(described.transaction_states[1].error_code, ErrorCode::kTransactionalIdNotFound);
    protocol::ListTransactionsRequest list;
    list.state_filters = {"Ongoing", "Undecided"};
    for (int16_t version = 0; version <= 2; ++version) {
      const auto listed = wire.ask(list, version);
      EXPECT_EQ(listed.error_code, ErrorCode::kNone);
      EXPECT_TRUE(listed.transaction_states.empty());
      EXPECT_EQ(listed.unknown_state_filters, std::vector<std::string>{"Undecided"});
    }
  });
}

TEST(Refusals, APasswordChangeOfAUserThatDoesNotExist) {
  BrokerWorld w(1, 1);
  w.world.run_for(10_s);  // The cluster raises taffrail.version.
  w.run([&](Wire& wire) {
    protocol::AlterUserScramCredentialsRequest alter;
    alter.deletions = {{"a", 1, {}}, {"b", 1, {}}};
    alter.upsertions = {{"b", 2, 4096, Slice("salt"), Slice("password"), {}}};
    const auto answer = wire.ask(alter, 0);
    ASSERT_EQ(answer.results.size(), 2u) << "one answer for each user";
    EXPECT_EQ(answer.results[1].user, "b");
    EXPECT_EQ(answer.results[1].error_code, ErrorCode::kResourceNotFound);
  });
}

TEST(Refusals, NoUserHasScramCredentials) {
  BrokerWorld w(1, 1);
  w.run([&](Wire& wire) {
    protocol::DescribeUserScramCredentialsRequest describe;
    EXPECT_TRUE(wire.ask(describe, 0).results.empty());
    *describe.users = {{"u", {}}, {"twice", {}}, {"twice", {}}};
    const auto answer = wire.ask(describe, 0);
    EXPECT_EQ(answer.error_code, ErrorCode::kNone);
    ASSERT_EQ(answer.results.size(), 2u);
    EXPECT_EQ(answer.results[0].error_code, ErrorCode::kDuplicateResource);
    EXPECT_EQ(answer.results[1].error_code, ErrorCode::kResourceNotFound);
    describe.users.reset();
    EXPECT_EQ(wire.ask(describe, 0).error_code, ErrorCode::kNone);
  });
}

}  // namespace
}  // namespace taffrail::test
