// Goal: every version of every served request needs exactly the rights that Kafka asks for.
// Method: a case lists a request's needs with their codes. It is sent with all of them, and then
// without each one. A row of the table that has no case fails the test.
#include <deque>

#include "access/support/ruled_broker.h"
#include "api/table.h"
#include "controller/trash_messages.h"
#include "protocol/messages.h"

namespace taffrail::test {
namespace rights_matrix {

using namespace protocol;
using enum security::Operation;
using security::ResourceType;

struct Need {
  security::Rule rule;
  int code = 0;  ///< 0: the version has no place for the error.
};
Need topic(security::Operation operation) {
  return {allow(operation, ResourceType::kTopic, "t"), 29};
}
Need group(security::Operation operation) {
  return {allow(operation, ResourceType::kGroup, "g"), 30};
}
Need transaction(security::Operation operation) {
  return {allow(operation, ResourceType::kTransactionalId, "x"), 53};
}
Need cluster(security::Operation operation) { return {allow_on_cluster(operation), 31}; }

struct Case {
  ApiKey key;
  std::vector<Need> needs;
  std::function<std::set<int>(int16_t version)> ask;
  int16_t first = 0;
  int16_t last = INT16_MAX;
};

class Cases {
 public:
  explicit Cases(RuledBroker& broker) : broker_(broker), id_(broker.id_of("t")) {}

  template <class Request>
  Case& add(std::vector<Need> needs, std::function<void(Request&, int16_t)> fill = nullptr) {
    return all.emplace_back(Request::kApi.key, std::move(needs), [this, fill](int16_t version) {
      Request request;
      if constexpr (requires { request.group_id; } && !requires { request.groups; })
        request.group_id = "g";
      if (fill) fill(request, version);
      return codes_in(broker_.ask(request, version));
    });
  }
  // Appends topic "t" with partition 0.
  template <class List, class Topic = typename List::value_type>
  Topic& name_topic(List& list, bool by_id = false) const {
    Topic& out = list.emplace_back();
    if constexpr (requires { out.topic_id; })
      if (by_id) out.topic_id = id_;
    if constexpr (requires { out.name; }) {
      if (!by_id) out.name = "t";
    } else if constexpr (requires { out.topic_name; }) {
      out.topic_name = "t";
    } else if (!by_id) {
      out.topic = "t";
    }
    if constexpr (requires { out.partitions; }) out.partitions.emplace_back();
    if constexpr (requires { out.partition_indexes; }) out.partition_indexes.push_back(0);
    return out;
  }
  template <class Request>
  Case& add_with_topic(std::vector<Need> needs, int16_t by_id_since = INT16_MAX) {
    return add<Request>(std::move(needs), [this, by_id_since](Request& r, int16_t version) {
      if constexpr (requires { r.transactional_id; }) r.transactional_id = "x";
      name_topic(r.topics, version >= by_id_since);
    });
  }
  template <class Request>
  void add_configs(security::Operation operation) {
    const auto of = [](ConfigResourceType type, std::string name) {
      return [type, name](Request& r, int16_t) {
        r.resources.push_back({.resource_type = type, .resource_name = name});
      };
    };
    add<Request>({topic(operation)}, of(ConfigResourceType::kTopic, "t"));
    add<Request>({group(operation)}, of(ConfigResourceType::kGroup, "g"));
    for (const auto type : {ConfigResourceType::kBroker, ConfigResourceType::kBrokerLogger,
                            ConfigResourceType::kClientMetrics})
      add<Request>({cluster(operation)}, of(type, "1"));
  }

  void add_partitions();
  void add_topics();
  void add_groups();
  void add_transactions();
  void add_cluster();
  void add_open();

  std::deque<Case> all;

 private:
  std::set<int> acknowledge_in_session(int16_t version);

  RuledBroker& broker_;
  TopicId id_;
};

std::set<int> Cases::acknowledge_in_session(int16_t version) {
  std::set<int> codes;
  broker_.connected([&](Task& task, client::KafkaConnection& connection) {
    ASSERT_TRUE(connection.call(task, ShareFetchRequest{"g", "m"}, Instant::never()).has_value());
    ShareAcknowledgeRequest request{"g", "m", 1};
    request.topics = {{id_, {{0, {{Offset(0), Offset(0), {AcknowledgeType::kAccept}}}}}}};
    codes = codes_in(connection.call(task, request, Instant::never(), version).value());
  });
  return codes;
}

void Cases::add_partitions() {
  for (const bool named : {false, true})
    for (const ProducerId producer : {kNoProducer, ProducerId(7)}) {
      if (!named && producer != kNoProducer) continue;
      std::vector<Need> needs = {topic(kWrite)};
      if (producer != kNoProducer) needs.push_back(transaction(kWrite));
      add<ProduceRequest>(needs, [=, this](auto& r, int16_t version) {
        r.acks = -1;
        r.timeout_ms = 100;
        if (named) r.transactional_id = "x";
        name_topic(r.topic_data, version >= 13).partition_data.emplace_back().records =
            one_record(producer, ProducerEpoch(0));
      });
    }
  for (const BrokerId replica : {kNoBroker, BrokerId(1)})
    add<FetchRequest>({topic(kRead)}, [=, this](auto& r, int16_t version) {
      (version >= 15 ? r.replica_state.replica_id : r.replica_id) = replica;
      name_topic(r.topics, version >= 13);
    });
  add<ShareFetchRequest>({group(kRead), topic(kRead)}, [this](auto& r, int16_t) {
    r.member_id = "m";
    r.topics.push_back({id_, {{0}}});
  });
  // An acknowledgement needs a session, and so a fetch on the same connection.
  all.emplace_back(ApiKey::kShareAcknowledge, std::vector{group(kRead), topic(kRead)},
                   [this](int16_t version) { return acknowledge_in_session(version); });
  add_with_topic<ListOffsetsRequest>({topic(kDescribe)});
  add_with_topic<OffsetForLeaderEpochRequest>({topic(kDescribe)});
  add_with_topic<OffsetForLeaderEpochRequest>({{allow_on_cluster(kClusterAction), 29}});
  add_with_topic<DescribeProducersRequest>({topic(kRead)});
  add_with_topic<DeleteRecordsRequest>({topic(kDelete)});
}

void Cases::add_topics() {
  for (const int16_t by_id_since : {int16_t{12}, int16_t{INT16_MAX}})
    add<MetadataRequest>({topic(kDescribe)}, [=, this](auto& r, int16_t version) {
      name_topic(r.topics.emplace(), version >= by_id_since);
    });
  add_with_topic<DescribeTopicPartitionsRequest>({topic(kDescribe)});
  add_with_topic<CreateTopicsRequest>({topic(kCreate)});
  add_with_topic<CreateTopicsRequest>({{allow_on_cluster(kCreate), 29}});
  add_with_topic<CreatePartitionsRequest>({topic(kAlter)});
  for (const auto& rule : {allow(kDelete, ResourceType::kTopic, "u"), allow_on_cluster(kDelete)})
    add<DeleteTopicsRequest>({{rule, 29}}, [](auto& r, int16_t version) {
      r.timeout_ms = 5000;
      if (version >= 6) r.topics.push_back({.name = "u"});
      if (version < 6) r.topic_names = {"u"};
    });
  add_configs<DescribeConfigsRequest>(kDescribeConfigs);
  add_configs<AlterConfigsRequest>(kAlterConfigs);
  add_configs<IncrementalAlterConfigsRequest>(kAlterConfigs);
  const auto retire = [](auto& r, int16_t) {
    r.resources.push_back({.resource_type = ConfigResourceType::kBroker,
                           .resource_name = "1",
                           .configs = {{.name = "taffrail.retire", .value = "none"}}});
  };
  add<AlterConfigsRequest>({cluster(kAlterConfigs), cluster(kAlter)}, retire);
  add<IncrementalAlterConfigsRequest>({cluster(kAlterConfigs), cluster(kAlter)}, retire);
  const auto resize = [](auto& r, int16_t) {
    r.resources.push_back({.resource_type = ConfigResourceType::kTopic,
                           .resource_name = "t",
                           .configs = {{.name = "taffrail.replicas", .value = "1"}}});
  };
  add<AlterConfigsRequest>({topic(kAlterConfigs), cluster(kAlter)}, resize);
  add<IncrementalAlterConfigsRequest>({topic(kAlterConfigs), cluster(kAlter)}, resize);
}

void Cases::add_groups() {
  const auto key = [](CoordinatorType type, std::string name) {
    return [=](FindCoordinatorRequest& r, int16_t version) {
      r.key_type = type;
      if (version < 4) r.key = name;
      if (version >= 4) r.coordinator_keys = {name};
    };
  };
  add<FindCoordinatorRequest>({group(kDescribe)}, key(CoordinatorType::kGroup, "g"));
  add<FindCoordinatorRequest>({transaction(kDescribe)}, key(CoordinatorType::kTransaction, "x"))
      .first = 1;
  add<FindCoordinatorRequest>({cluster(kClusterAction)}, key(CoordinatorType::kShare, "s")).first =
      6;
  add<JoinGroupRequest>({group(kRead)});
  add<SyncGroupRequest>({group(kRead)}, [](auto& r, int16_t version) {
    if (version >= 5) r.protocol_type = r.protocol_name = "consumer";
  });
  add<HeartbeatRequest>({group(kRead)});
  add<LeaveGroupRequest>({group(kRead)});
  add<ConsumerGroupHeartbeatRequest>({group(kRead), topic(kDescribe)},
                                     [](auto& r, int16_t) { r.subscribed_topic_names = {{"t"}}; });
  add_with_topic<OffsetCommitRequest>({group(kRead), topic(kRead)}, 10);
  add<OffsetFetchRequest>({group(kDescribe), topic(kDescribe)}, [this](auto& r, int16_t version) {
    (version < 8 ? r.group_id : r.groups.emplace_back().group_id) = "g";
    if (version < 8) name_topic(*r.topics);
    if (version >= 8) name_topic(*r.groups[0].topics, version >= 10);
  });
  add_with_topic<OffsetDeleteRequest>({group(kDelete), topic(kRead)});
  add<DescribeGroupsRequest>({group(kDescribe)}, [](auto& r, int16_t) { r.groups = {"g"}; });
  add<ConsumerGroupDescribeRequest>({group(kDescribe)},
                                    [](auto& r, int16_t) { r.group_ids = {"g"}; });
  add<StreamsGroupHeartbeatRequest>({group(kRead), topic(kDescribe)}, [](auto& r, int16_t) {
    r.topology = StreamsGroupHeartbeatRequest::Topology{0, {{.source_topics = {"t"}}}};
  });
  add<StreamsGroupDescribeRequest>({group(kDescribe)},
                                   [](auto& r, int16_t) { r.group_ids = {"g"}; });
  add<DeleteGroupsRequest>({group(kDelete)}, [](auto& r, int16_t) { r.groups_names = {"g"}; });
  add<ShareGroupHeartbeatRequest>({group(kRead), topic(kRead)},
                                  [](auto& r, int16_t) { r.subscribed_topic_names = {{"t"}}; });
  add<ShareGroupDescribeRequest>({group(kDescribe)}, [](auto& r, int16_t) { r.group_ids = {"g"}; });
  add<DescribeShareGroupOffsetsRequest>({group(kDescribe), topic(kDescribe)},
                                        [this](auto& r, int16_t) {
                                          r.groups.push_back({.group_id = "g"});
                                          name_topic(r.groups[0].topics.emplace());
                                        });
  // The group "g" has offsets of another type, and an error of the group hides those of topics.
  const auto share_group = [](security::Operation operation) {
    return Need{allow(operation, ResourceType::kGroup, "s"), 30};
  };
  const auto of_share_group = [this](auto& r, int16_t) {
    r.group_id = "s";
    name_topic(r.topics);
  };
  add<AlterShareGroupOffsetsRequest>({share_group(kRead), topic(kRead)}, of_share_group);
  add<DeleteShareGroupOffsetsRequest>({share_group(kDelete), topic(kRead)}, of_share_group);
}

void Cases::add_transactions() {
  const auto named = [](auto& r, int16_t) { r.transactional_id = "x"; };
  add<InitProducerIdRequest>({transaction(kWrite)}, named);
  add<InitProducerIdRequest>({cluster(kIdempotentWrite)});
  add<InitProducerIdRequest>({{topic(kWrite).rule, 31}});
  add<AddPartitionsToTxnRequest>({transaction(kWrite), topic(kWrite)}, [this](auto& r, int16_t) {
    r.v3_and_below_transactional_id = "x";
    name_topic(r.v3_and_below_topics);
  }).last = 3;
  add<AddPartitionsToTxnRequest>({cluster(kClusterAction)}).first = 4;
  add<AddOffsetsToTxnRequest>({transaction(kWrite), group(kRead)}, named);
  add_with_topic<TxnOffsetCommitRequest>({transaction(kWrite), group(kRead), topic(kRead)}, 6);
  add<EndTxnRequest>({transaction(kWrite)}, named);
  add<DescribeTransactionsRequest>({transaction(kDescribe)},
                                   [](auto& r, int16_t) { r.transactional_ids = {"x"}; });
  for (const auto operation : {kAlter, kClusterAction})
    add<WriteTxnMarkersRequest>({cluster(operation)}, [this](auto& r, int16_t) {
      name_topic(r.markers.emplace_back().topics);
    });
}

void Cases::add_cluster() {
  add<DescribeClusterRequest>({cluster(kDescribe)}, [](auto& r, int16_t) {
    r.include_contacts = true;
  }).first = 2;
  add<DescribeLogDirsRequest>({{allow_on_cluster(kDescribe), 0}}).last = 2;
  add<DescribeLogDirsRequest>({cluster(kDescribe)}).first = 3;
  add<DescribeQuorumRequest>({cluster(kDescribe)});
  add<ListPartitionReassignmentsRequest>({cluster(kDescribe)});
  add<DescribeAclsRequest>({cluster(kDescribe)});
  add<DescribeUserScramCredentialsRequest>({cluster(kDescribe)});
  add<ListConfigResourcesRequest>({cluster(kDescribeConfigs)});
  add<DescribeClientQuotasRequest>({cluster(kDescribeConfigs)});
  add<AlterClientQuotasRequest>({cluster(kAlterConfigs)},
                                [](auto& r, int16_t) { r.entries.emplace_back(); });
  add<CreateAclsRequest>({cluster(kAlter)}, [](auto& r, int16_t) { r.creations.emplace_back(); });
  add<DeleteAclsRequest>({cluster(kAlter)}, [](auto& r, int16_t) { r.filters.emplace_back(); });
  add<AlterUserScramCredentialsRequest>({cluster(kAlter)},
                                        [](auto& r, int16_t) { r.deletions.emplace_back(); });
  add<AlterReplicaLogDirsRequest>(
      {cluster(kAlter)}, [this](auto& r, int16_t) { name_topic(r.dirs.emplace_back().topics); });
  add_with_topic<AlterPartitionReassignmentsRequest>({cluster(kAlter)});
  add<ElectLeadersRequest>({cluster(kAlter)},
                           [this](auto& r, int16_t) { name_topic(r.topic_partitions.emplace()); });
  add<UpdateFeaturesRequest>({cluster(kAlter)});
  add<UnregisterBrokerRequest>({cluster(kAlter)});
  add<UnregisterControllerRequest>({cluster(kAlter)});
  add<AddRaftVoterRequest>({cluster(kAlter)});
  add<RemoveRaftVoterRequest>({cluster(kAlter)});
}

// Lists are filtered (rights_sim.cc), and tokens need a login.
void Cases::add_open() {
  add<ApiVersionsRequest>({});
  add<SaslHandshakeRequest>({});
  add<SaslAuthenticateRequest>({});
  add<GetTelemetrySubscriptionsRequest>({});
  add<PushTelemetryRequest>({});
  add<DescribeClusterRequest>({});
  add<ListGroupsRequest>({});
  add<ListTransactionsRequest>({});
  add<CreateDelegationTokenRequest>({});
  add<RenewDelegationTokenRequest>({});
  add<ExpireDelegationTokenRequest>({});
  add<DescribeDelegationTokenRequest>({});
}

std::set<int> refusals_among(std::set<int> codes) {
  std::erase_if(codes, [](int code) { return code != 53 && (code < 29 || code > 31); });
  return codes;
}

TEST(RightsMatrix, EveryVersionOfEveryRequestIsRefusedWithoutEachRight) {
  RuledBroker broker;
  Cases cases(broker);
  cases.add_partitions();
  cases.add_topics();
  cases.add_groups();
  cases.add_transactions();
  cases.add_cluster();
  cases.add_open();
  std::set<std::pair<ApiKey, int16_t>> tested;
  for (const Case& one : cases.all) {
    const ApiInfo& api = api_of(one.key);
    // The last round has every right.
    for (size_t missing = 0; missing <= one.needs.size(); ++missing) {
      std::vector<security::Rule> rules;
      std::set<int> expected;
      for (size_t i = 0; i < one.needs.size(); ++i) {
        if (i != missing) rules.push_back(one.needs[i].rule);
        if (i == missing && one.needs[i].code != 0) expected.insert(one.needs[i].code);
      }
      broker.set_rules(rules);
      const ClusterImage before = broker.image();
      for (int16_t version = std::max(one.first, api.defined.min);
           version <= std::min({one.last, api.defined.max, api.advertised.max}); ++version) {
        SCOPED_TRACE(fmt::format("{} v{} without right {}", api.name, version, missing));
        tested.emplace(one.key, version);
        EXPECT_EQ(refusals_among(one.ask(version)), expected);
        if (expected.empty()) continue;
        EXPECT_TRUE(broker.image() == before);
      }
    }
  }
  for (const handlers::ServedApi& row : handlers::served_apis()) {
    const ApiInfo& api = api_of(row.key);
    for (int16_t version = api.defined.min;
         version <= std::min(api.defined.max, api.advertised.max); ++version)
      EXPECT_TRUE(tested.contains({row.key, version})) << api.name << " v" << version;
  }
}

TEST(RightsMatrix, NoRuleOpensTheTrash) {
  using Action = TrashRequest::Action;
  RuledBroker broker;
  broker.set_rules({cluster(kAll).rule, topic(kAll).rule});
  for (const Action action : {Action::kList, Action::kRead, Action::kPurge})
    for (int16_t version = 2; version <= 5; ++version) {
      const DescribeLogDirsRequest request{.trash = encode_trash_request({action})};
      // Version 2 has no place for the error.
      const ErrorCode code =
          version < 3 ? ErrorCode::kNone : ErrorCode::kClusterAuthorizationFailed;
      EXPECT_TRUE(broker.ask(request, version) == DescribeLogDirsResponse{.error_code = code});
    }
  EXPECT_GT(broker.lines_with("access to the trash"), 0U);
}

}  // namespace rights_matrix
}  // namespace taffrail::test
