// Goal: what docs/internals/bounds.md refuses is refused in the way that it says and harms nobody
// else, and the large requests of real clients are served. Method: each request is sent to a
// simulated broker, which must go on serving afterwards.
#include <gtest/gtest.h>

#include <numeric>

#include "api/dispatch.h"
#include "api/fetch_sessions.h"
#include "api/items.h"
#include "api/routing/pace.h"
#include "base/crc32c.h"
#include "broker/support/broker_world.h"
#include "broker/support/heap_meter.h"
#include "group/records.h"
#include "node/shard/shard.h"
#include "partition/producers/producers.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;

struct RequestLimits : testing::Test {
  static NodeConfig config() {
    NodeConfig config = small_config();
    config.server.memory = 2_MiB;
    config.groups.offsets_partitions = 1;
    config.groups.initial_rebalance_delay = 30_s;
    return config;
  }
  RequestLimits() {
    w.create_topic("t", 20);
    w.run([](Wire& wire) { (void)wire.ask(protocol::FindCoordinatorRequest{.key = "g"}, 3); });
    w.world.run_for(2_s);
  }

  static std::vector<int32_t> range(int32_t first, size_t count) {
    std::vector<int32_t> all(count);
    std::iota(all.begin(), all.end(), first);
    return all;
  }
  /// The offset of each partition is its place in `partitions`.
  static protocol::OffsetCommitRequest commit_of(const std::string& group,
                                                 const std::vector<int32_t>& partitions,
                                                 const std::string& topic = "t") {
    protocol::OffsetCommitRequest request{.group_id = group, .topics = {{.name = topic}}};
    auto& list = request.topics[0].partitions;
    for (const int32_t partition : partitions)
      list.push_back({.partition_index = partition, .committed_offset = Offset(std::ssize(list))});
    return request;
  }
  static ErrorCode commit(Wire& wire, const std::string& group,
                          const std::vector<int32_t>& partitions) {
    return wire.ask(commit_of(group, partitions), 8).topics.at(0).partitions.back().error_code;
  }
  static auto committed(Wire& wire, const std::string& topic, std::vector<int32_t> partitions) {
    protocol::OffsetFetchRequest request{.group_id = "g"};
    request.topics = {{.name = topic, .partition_indexes = std::move(partitions)}};
    const auto answer = wire.ask(request, 7);
    EXPECT_EQ(answer.topics.size(), 1u);
    return answer.topics.at(0).partitions;
  }
  static Duration time_of_large_produce(Wire& wire) {
    const Instant before = wire.runtime().now();
    EXPECT_EQ(wire.produce("t", batch_of({std::string(200'000, 'x')})).error_code,
              ErrorCode::kNone);
    return wire.runtime().now() - before;
  }
  /// Sends `request` on `count` new connections, one after the other, and reads no answer.
  template <class Request>
  std::vector<Wire> park(Wire& wire, const Request& request, int16_t version, int count) {
    std::vector<Wire> parked;
    for (int i = 0; i < count; ++i) {
      parked.push_back(w.connect(wire));
      parked.back().send(parked.back().frame_of(request, version));
      (void)wire.runtime().sleep_for(wire.task(), 10_ms);
    }
    return parked;
  }
  static protocol::FetchRequest large_poll() {
    protocol::FetchRequest poll = fetch_request("t", 1, 0);
    poll.max_wait_ms = 3'600'000;
    poll.rack_id.assign(32'000, 'r');
    return poll;
  }
  BrokerShard& shard() { return *w.cluster.node(0)->shards().front(); }

  BrokerWorld w{82, 1, config()};
};

// So many and so short that they take more memory than a record of their size is allowed.
std::vector<std::string> dense_names() {
  const std::string_view letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
  std::vector<std::string> names;
  for (size_t i = 0; i < 70'000; ++i)
    names.push_back({letters[i % 52], letters[i / 52 % 52], letters[i / 52 / 52]});
  return names;
}

TEST_F(RequestLimits, AJoinWithTooManyProtocolsIsRefused) {
  w.run([&](Wire& wire) {
    protocol::JoinGroupRequest join{
        .group_id = "g", .session_timeout_ms = 10'000, .protocol_type = "consumer"};
    join.protocols.resize(22'000);
    Wire other = w.connect(wire);
    other.send(other.frame_of(join, 3));
    EXPECT_TRUE(other.is_closed());
    EXPECT_EQ(commit(wire, "other", {0}), ErrorCode::kNone);
  });
  EXPECT_EQ(w.log_lines("more than 1000 items in one request").size(), 1u);
}

TEST_F(RequestLimits, ARecordThatAnEarlierReleaseCannotDecodeIsNotAppended) {
  w.run([&](Wire& wire) {
    protocol::ConsumerGroupHeartbeatRequest beat{.group_id = "g", .member_id = "m"};
    beat.rebalance_timeout_ms = 10'000;
    beat.subscribed_topic_names = dense_names();
    beat.topic_partitions.emplace();
    // Bytes behind a request raise its budget, and do not go into the record.
    wire.send_frame(
        as_bytes(std::string(as_text(wire.frame_of(beat, 1))).substr(4) + std::string(100'000, 0)));
    const auto frame = wire.receive();
    ASSERT_TRUE(frame.has_value());
    EXPECT_EQ(wire.read<protocol::ConsumerGroupHeartbeatResponse>(*frame, 1)->error_code,
              ErrorCode::kUnknownServerError);
    EXPECT_EQ(commit(wire, "other", {0}), ErrorCode::kNone);
    beat.subscribed_topic_names = {"t"};
    EXPECT_EQ(wire.ask(beat, 1).error_code, ErrorCode::kNone);
  });
}

TEST(StoredRecords, AreDecodedHoweverDenseTheyAre) {
  group::MemberRecord member{"g", "m", protocol::ConsumerGroupMemberMetadataValue()};
  member.value->subscribed_topic_names = dense_names();
  const auto [key, value] = group::encode(member);
  EXPECT_FALSE(group::check_new_record(key, *value).has_value());
  const auto stored = group::decode(key, value->view());
  ASSERT_TRUE(stored.has_value()) << stored.error().text();
  EXPECT_TRUE(*stored == group::Record(member));
}

TEST_F(RequestLimits, AnOverlongTopicNameIsAnsweredAsAnUnknownTopic) {
  w.run([&](Wire& wire) {
    const std::string name(32'000, 'x');
    const auto offsets = committed(wire, name, range(0, 20'000));
    ASSERT_EQ(offsets.size(), 20'000u);
    EXPECT_EQ(offsets.back().partition_index, 19'999);
    EXPECT_EQ(offsets.back().committed_offset, kNoOffset);
    EXPECT_EQ(wire.ask(commit_of("g", {0}, name), 8).topics.at(0).partitions.at(0).error_code,
              ErrorCode::kUnknownTopicOrPartition);
  });
}

TEST_F(RequestLimits, AFetchSessionKeepsNoOverlongNameAndDoesNotOutgrowItsLimit) {
  w.run([&](Wire& wire) {
    protocol::FetchRequest overlong = fetch_request(std::string(32'000, 'x'), 0, 0);
    overlong.session_epoch = 0;
    const auto answer = wire.ask(overlong, 12);
    EXPECT_EQ(answer.session_id, 0);
    EXPECT_EQ(answer.responses.at(0).partitions.at(0).error_code,
              ErrorCode::kUnknownTopicOrPartition);

    protocol::FetchRequest growing = fetch_request("none", 0, 0);
    const auto ask_for = [&](int32_t first, size_t count, int32_t epoch) {
      growing.topics[0].partitions.clear();
      for (const int32_t p : range(first, count))
        growing.topics[0].partitions.push_back({.partition = p});
      growing.session_epoch = epoch;
      wire.send(wire.frame_of(growing, 12));
    };
    // Only the head of the answer is read: so many empty partitions exceed a decoder's budget.
    const auto open = [&](size_t count) {
      ask_for(0, count, 0);
      const Slice opened = wire.receive().value();
      constexpr size_t kSessionIdAt = 11;
      return ByteReader(opened.view().subspan(kSessionIdAt)).i32();
    };
    EXPECT_EQ(open(20'001), 0);
    growing.session_id = open(20'000);
    ASSERT_NE(growing.session_id, 0);
    ask_for(20'000, 1, 1);
    EXPECT_EQ(wire.read<protocol::FetchResponse>(wire.receive().value(), 12)->error_code,
              ErrorCode::kFetchSessionIdNotFound);
  });
  EXPECT_EQ(shard().fetch_sessions().partition_count(), 0u);
}

TEST_F(RequestLimits, ALongGroupNameLimitsTheOffsetsOfItsGroup) {
  w.run([&](Wire& wire) {
    const std::string name(32'000, 'g');
    EXPECT_EQ(commit(wire, name, range(0, 20)), ErrorCode::kInvalidCommitOffsetSize);
    EXPECT_EQ(commit(wire, name, range(0, 8)), ErrorCode::kNone);
    EXPECT_EQ(commit(wire, name, {8}), ErrorCode::kInvalidCommitOffsetSize);
    EXPECT_EQ(commit(wire, name, std::vector<int32_t>(10'000, 7)), ErrorCode::kNone);
  });
}

TEST_F(RequestLimits, TheLastAcceptedOffsetOfARepeatedPartitionCounts) {
  w.run([&](Wire& wire) {
    protocol::OffsetCommitRequest request = commit_of("g", {0, 1, 99, 0, 1});
    request.topics[0].partitions[4].committed_metadata = std::string(5000, 'm');
    std::vector<ErrorCode> codes;
    const auto answer = wire.ask(request, 8);
    for (const auto& partition : answer.topics.at(0).partitions)
      codes.push_back(partition.error_code);
    EXPECT_EQ(codes,
              (std::vector{ErrorCode::kNone, ErrorCode::kNone, ErrorCode::kUnknownTopicOrPartition,
                           ErrorCode::kNone, ErrorCode::kOffsetMetadataTooLarge}));
    const auto offsets = committed(wire, "t", {0, 1});
    EXPECT_EQ(offsets.at(0).committed_offset, Offset(3));
    EXPECT_EQ(offsets.at(1).committed_offset, Offset(1));
  });
}

TEST_F(RequestLimits, TheNextRequestDoesNotOvertakeThePartsOfALongProduce) {
  w.run([&](Wire& wire) {
    protocol::ProduceRequest request = produce_request("t", 0, batch_of({"v"}));
    auto& partitions = request.topic_data[0].partition_data;
    while (partitions.size() < 5000) partitions.push_back(partitions[0]);
    Wire other = w.connect(wire);
    const Slice first = other.frame_of(request, 8);
    other.send(as_bytes(
        std::string(as_text(first)) +
        std::string(as_text(wire.frame_of(produce_request("t", 0, batch_of({"last"})), 8)))));
    const auto whole = other.read<protocol::ProduceResponse>(other.receive().value(), 8);
    ASSERT_EQ(whole->responses.size(), 1u);
    for (int64_t i = 0; i < 5000; ++i)
      ASSERT_EQ(whole->responses[0].partition_responses.at(i).base_offset, Offset(i));
    const auto last = wire.read<protocol::ProduceResponse>(other.receive().value(), 8);
    EXPECT_EQ(last->responses.at(0).partition_responses.at(0).base_offset, Offset(5000));
  });
}

TEST_F(RequestLimits, AnAnswerThatCannotBeEncodedClosesTheConnection) {
  w.run([&](Wire& wire) {
    // The short request is answered at once, and the long one in a fiber.
    for (const size_t count : {1, 1000}) {
      protocol::DescribeGroupsRequest request{.groups = {std::string(32'767, 'g')}};
      while (request.groups.size() < count)
        request.groups.push_back(std::to_string(request.groups.size()));
      Wire other = w.connect(wire);
      other.send(other.frame_of(request, 6));
      EXPECT_TRUE(other.is_closed()) << count;
    }
  });
}

TEST_F(RequestLimits, WaitingJoinsDelayNoProducer) {
  w.run([&](Wire& wire) {
    protocol::JoinGroupRequest join{.group_id = "g",
                                    .session_timeout_ms = 60'000,
                                    .rebalance_timeout_ms = 60'000,
                                    .protocol_type = "consumer"};
    join.protocols = {{.name = "range", .metadata = Slice(std::string(105'000, 'm'))}};
    std::vector<Wire> members = park(wire, join, 3, 40);
    EXPECT_LT(time_of_large_produce(wire), 1_s);
    (void)wire.runtime().sleep_for(wire.task(), 10_s);
    EXPECT_LT(time_of_large_produce(wire), 1_s);
    EXPECT_FALSE(members.front().is_closed(1_ms));
  });
}

TEST_F(RequestLimits, LongPollsThatFillTheBudgetDelayNoProducer) {
  w.run([&](Wire& wire) {
    const std::vector<Wire> polls = park(wire, large_poll(), 12, 75);
    EXPECT_GT(shard().memory().used(), 2_MiB);
    for (int i = 0; i < 3; ++i) EXPECT_LT(time_of_large_produce(wire), 1_s);
  });
}

TEST_F(RequestLimits, LongPollsAreClosedBeforeTheyTakeTwiceTheBudget) {
  w.run([&](Wire& wire) {
    const std::vector<Wire> polls = park(wire, large_poll(), 12, 120);
    EXPECT_LT(shard().memory().used(), 4_MiB);
    EXPECT_LT(time_of_large_produce(wire), MemoryBudget::kWaitMax * 3);
  });
  EXPECT_FALSE(w.log_lines("other connections need the memory").empty());
}

TEST_F(RequestLimits, TheControllerRefusesADecisionThatIsTooLarge) {
  const auto request_of = [](size_t groups, size_t name_size) {
    protocol::IncrementalAlterConfigsRequest request;
    for (size_t i = 0; i < groups; ++i)
      request.resources.push_back(
          {.resource_type = protocol::ConfigResourceType::kGroup,
           .resource_name = fmt::format("{:0{}}", i, name_size),
           .configs = {{.name = "consumer.session.timeout.ms", .value = "50000"}}});
    return request;
  };
  w.run([&](Wire& wire) {
    EXPECT_EQ(wire.ask(request_of(20'000, 380), 1).responses.at(0).error_code,
              ErrorCode::kPolicyViolation);
    EXPECT_FALSE(w.connect(wire).try_ask(request_of(300, 32'000), 1).has_value());
    EXPECT_TRUE(shard().controller().image().settings().groups.empty());
    EXPECT_EQ(wire.ask(request_of(100, 380), 1).responses.at(0).error_code, ErrorCode::kNone);
  });
}

struct TurnCount final : TurnWatch {
  void on_turn_end() override { ++count; }
  void on_turn_begin() override {}
  size_t count = 0;
};

TEST_F(RequestLimits, ALongFetchMakesEveryPassInTurnsAndIsWokenByARecord) {
  constexpr size_t kCount = 10'000;
  protocol::FetchRequest fetch = fetch_request("t", 0, 0);
  auto& partitions = fetch.topics[0].partitions;
  partitions.resize(kCount, protocol::FetchRequest::Partition(partitions[0]));
  partitions.back().partition = 1;
  fetch.min_bytes = 1;
  fetch.max_wait_ms = 600'000;
  Slice frame;
  w.run([&](Wire& wire) { frame = wire.frame_of(fetch, 12); });
  TurnCount turns;
  bool answered = false;
  shard().run("test/fetch", [&](Task& task) {
    ConnectionInfo connection;
    connection.listener = shard().config().listeners.begin()->first;
    const auto dispatcher = make_request_handler(shard());
    Begun begun = dispatcher->begin(task, connection, frame.sub(4, frame.size() - 4));
    task.watch_turns(&turns);
    answered = begun.finish(task).size() > 0;
    task.watch_turns(nullptr);
  });
  w.world.run_for(1_s);
  EXPECT_FALSE(answered);
  constexpr size_t kTurnsPerPass = kCount / handlers::Pace::kStepsPerTurn;
  EXPECT_GE(std::exchange(turns.count, 0), 3 * kTurnsPerPass) << "look, watch and look again";
  w.run([](Wire& wire) { wire.produce("t", batch_of({"v"}), -1, 8, 1); });
  EXPECT_TRUE(w.world.run_until([&] { return answered; }, 1_s));
  // The fiber refers to this frame.
  EXPECT_TRUE(w.world.run_until([&] { return answered; }, 600_s));
  EXPECT_GE(turns.count, 2 * kTurnsPerPass) << "look and answer";
  EXPECT_LT(turns.count, 3 * kTurnsPerPass) << "only two partitions were watched";
}

TEST(RepeatedItems, NamesWithOneChecksumAreStillDifferent) {
  // Whatever is followed by its own checksum has the same checksum as all others of that form.
  const auto with_checksum = [](std::string name) {
    const uint32_t sum = crc32c(as_bytes(name));
    for (int shift = 0; shift < 32; shift += 8) name += static_cast<char>(sum >> shift);
    return name;
  };
  const std::string a = with_checksum("a");
  const std::string b = with_checksum("b");
  ASSERT_EQ(crc32c(as_bytes(a)), crc32c(as_bytes(b)));
  std::vector<std::string> names = {b, "c", a, b, a, "c", b};
  handlers::keep_first(names);
  EXPECT_EQ(names, (std::vector<std::string>{b, "c", a}));
}

TEST(LargeProducerTable, IsEncodedWithoutACopy) {
  ProducerTable table;
  for (int64_t id = 1; id <= 5000; ++id) {
    const Slice batch = batch_from(id, 0, 0);
    table.apply(BatchWalk(batch).next().value().value(), {LogIndex(id), Term(1)});
  }
  const HeapMeter meter;
  const Slice encoded = table.encode();
  EXPECT_LT(meter.counts().peak_bytes, static_cast<int64_t>(encoded.size() * 3 / 2));
  ProducerTable decoded;
  ASSERT_TRUE(decoded.decode(encoded));
  EXPECT_TRUE(decoded.applied() == table.applied());
}

TEST_F(RequestLimits, TenThousandPartitionsInOneRequestAreServed) {
  constexpr size_t kCount = 10'000;
  w.run([&](Wire& wire) {
    const std::string name(249, 'w');
    const protocol::CreateTopicsRequest create{
        .topics = {{.name = name, .num_partitions = kCount, .replication_factor = 1}},
        .timeout_ms = 15'000};
    ASSERT_EQ(wire.ask(create, 7).topics.at(0).error_code, ErrorCode::kNone);
    (void)wire.runtime().sleep_for(wire.task(), 2_s);
    protocol::MetadataRequest metadata;
    metadata.topics = {{.name = name}};
    EXPECT_EQ(wire.ask(metadata, 9).topics.at(0).partitions.size(), kCount);

    const auto commits = wire.ask(commit_of(std::string("g"), range(0, kCount), name), 8);
    const auto offsets = committed(wire, name, range(0, kCount));
    protocol::FetchRequest fetch = fetch_request(name, 0, 0);
    for (const int32_t p : range(1, kCount - 1))
      fetch.topics[0].partitions.push_back({.partition = p});
    fetch.session_epoch = 0;
    const auto fetched = wire.ask(fetch, 12);
    EXPECT_NE(fetched.session_id, 0);
    EXPECT_EQ(fetched.responses.at(0).partitions.size(), kCount);
    for (size_t p = 0; p < kCount; ++p) {
      ASSERT_EQ(commits.topics.at(0).partitions.at(p).error_code, ErrorCode::kNone);
      ASSERT_EQ(offsets.at(p).committed_offset.value, static_cast<int64_t>(p));
    }
  });
}

}  // namespace
}  // namespace taffrail::test
