// Goal: a mirror copies what only Apache Kafka or a faulty source sends, stops only on evidence,
// and bounds its memory. Method: a simulated broker follows a source whose log the test edits. That
// source grants no fetch sessions, and serves too little for rounds.
#include <gmock/gmock.h>

#include "admin/mirror/mirrors.h"
#include "client/admin/admin.h"
#include "mirror/support/sites.h"
#include "partition/mirror/mirroring.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/describe_configs.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "record/builder.h"

namespace taffrail::test {
namespace {

using namespace protocol;
using testing::HasSubstr;

/// One broker with the topic "t".
struct ScriptedKafka {
  struct Log {
    std::vector<Slice> batches;
    Offset start;
    Offset end;
    int32_t epoch = 1;
    std::map<int32_t, Offset> ended;  ///< The earlier epochs.
    ErrorCode error = ErrorCode::kNone;

    void add(int32_t offsets, const std::string& value = "a") {
      BatchBuilder builder(
          {.base_offset = end, .leader_epoch = epoch, .last_offset_delta = offsets - 1});
      for (int32_t i = 0; i < offsets && !value.empty(); ++i) builder.add(1000, "k", value);
      batches.push_back(builder.finish());
      end += offsets;
    }
    void put(std::string_view key, bool has_value = true) {
      BatchBuilder builder({.base_offset = end, .leader_epoch = epoch});
      builder.add(1000, as_bytes(key), has_value ? std::optional(as_bytes(key)) : std::nullopt);
      batches.push_back(builder.finish());
      end += 1;
    }
    void drop_last() {
      end = BatchView::of(batches.back())->base_offset();
      batches.pop_back();
    }
    void elect() { ended[epoch++] = end; }
    ErrorCode check(int32_t asked) const {
      return asked == epoch ? error : ErrorCode::kFencedLeaderEpoch;
    }
  };
  std::vector<Log> logs{2};
  std::string cluster = "kafka";
  TopicId id{1, 1};
  ErrorCode topic_error = ErrorCode::kNone;
  int16_t fetch_version = 13;
  std::optional<std::string> delete_retention_ms = "86400000";
  std::string policy = "delete";
  ByteCount sent_bytes = 0;
  /// If set, a comparison gets one batch at a time, and only when it asks for it again.
  std::optional<Offset> loaded;
  /// If set, it counts the fetches of comparisons, and five of six are throttled.
  std::optional<int> limited_fetches;
  /// If set, a fetch gets one batch, and a connection ends after so many fetches.
  std::optional<int> fetches_per_connection;
  /// Only a comparison gets the batches from this offset on, so the copy keeps catching up.
  Offset held_from = Offset(INT64_MAX);

  ApiVersionsResponse answer(const ApiVersionsRequest&) const {
    return {.api_keys = {
                {1, 4, fetch_version}, {2, 1, 7}, {3, 0, 12}, {18, 0, 3}, {23, 2, 4}, {32, 1, 4}}};
  }
  DescribeConfigsResponse answer(const DescribeConfigsRequest&) const {
    DescribeConfigsResponse out;
    out.results.emplace_back().resource_name = "t";
    out.results[0].configs.push_back({"delete.retention.ms", delete_retention_ms});
    out.results[0].configs.push_back({"cleanup.policy", policy});
    return out;
  }
  MetadataResponse answer(const MetadataRequest&) const {
    MetadataResponse out{.brokers = {{BrokerId(1), "kafka", 9092}},
                         .cluster_id = cluster,
                         .topics = {{topic_error, "t", id}}};
    for (int32_t p = 0; const Log& log : logs)
      out.topics[0].partitions.push_back({ErrorCode::kNone, p++, BrokerId(1), log.epoch});
    return out;
  }
  ListOffsetsResponse answer(const ListOffsetsRequest& request) const {
    ListOffsetsResponse out{.topics = {{.name = "t"}}};
    for (const auto& asked : request.topics.at(0).partitions) {
      const Log& log = logs.at(asked.partition_index);
      out.topics[0].partitions.push_back({asked.partition_index,
                                          log.check(asked.current_leader_epoch), -1,
                                          asked.timestamp == -2 ? log.start : log.end});
    }
    return out;
  }
  OffsetForLeaderEpochResponse answer(const OffsetForLeaderEpochRequest& request) const {
    OffsetForLeaderEpochResponse out{.topics = {{.topic = "t"}}};
    for (const auto& asked : request.topics.at(0).partitions) {
      const Log& log = logs.at(asked.partition);
      std::pair<int32_t, Offset> found{-1, kNoOffset};
      if (asked.leader_epoch == log.epoch) found = {log.epoch, log.end};
      if (asked.leader_epoch < log.epoch) found = *--log.ended.upper_bound(asked.leader_epoch);
      out.topics[0].partitions.push_back(
          {log.check(asked.current_leader_epoch), asked.partition, found.first, found.second});
    }
    return out;
  }
  // As in Kafka, the limits cut every batch but the first.
  FetchResponse answer(const FetchRequest& request) {
    if (request.topics.empty()) return {};
    if (limited_fetches && request.isolation_level == IsolationLevel::kReadCommitted &&
        ++*limited_fetches % 6 != 0)
      return {.throttle_time_ms = 1};
    FetchResponse out{.responses = {{"t", request.topics[0].topic_id}}};
    int64_t left = request.max_bytes;
    for (const auto& asked : request.topics[0].partitions) {
      const Log& log = logs.at(asked.partition);
      auto& part = out.responses[0].partitions.emplace_back();
      part = {asked.partition, log.check(asked.current_leader_epoch), log.end, log.end, log.start};
      if (asked.fetch_offset < log.start || asked.fetch_offset > log.end)
        part.error_code = ErrorCode::kOffsetOutOfRange;
      if (fetch_version >= 13 && request.topics[0].topic_id != id)
        part.error_code = ErrorCode::kUnknownTopicId;
      int64_t space = std::min<int64_t>(left, asked.partition_max_bytes);
      if (loaded && request.isolation_level == IsolationLevel::kReadCommitted)
        space = std::exchange(*loaded, asked.fetch_offset) == asked.fetch_offset ? 1 : 0;
      if (fetches_per_connection) space = 1;
      for (const Slice& batch : log.batches) {
        if (part.error_code != ErrorCode::kNone || space <= 0) break;
        const auto view = BatchView::of(batch);
        if (view && view->last_offset() < asked.fetch_offset) continue;
        if (view && view->base_offset() >= held_from && request.min_bytes > 0) break;
        const int64_t whole = std::ssize(batch);
        const int64_t size = left == request.max_bytes ? whole : std::min(whole, space);
        part.records.add(batch.sub(0, size));
        if (size == whole && request.min_bytes > 0) sent_bytes += size;
        space -= size;
        left -= size;
      }
    }
    return out;
  }

  template <class Request, class... Others>
  Result<protocol::Chain> respond(const RequestFrame& frame) {
    if constexpr (sizeof...(Others) > 0)
      if (ApiKey{frame.header.request_api_key} != Request::kApi.key)
        return respond<Others...>(frame);
    const int16_t version = frame.header.request_api_version;
    const Request request = TRY(decode<Request>(frame.body, version));
    return encode_response(frame.header.correlation_id, answer(request), version);
  }
  static Result<Slice> read(Task& task, Connection& from, size_t size) {
    const Slice bytes = Slice::make(size, [](MutableBytes) {});
    for (MutableBytes rest = bytes.mutable_view(); !rest.empty();) {
      const size_t count = TRY(from.read(task, rest));
      if (count == 0) return fail(Errc::kClosed);
      rest = rest.subspan(count);
    }
    return bytes;
  }
  Result<> serve(Task& task, Connection& peer) {
    for (int fetches = 0;;) {
      const Slice size = TRY(read(task, peer, 4));
      const auto frame = TRY(decode_request_header(TRY(read(task, peer, ByteReader(size).u32()))));
      if (fetches_per_connection && ApiKey{frame.header.request_api_key} == ApiKey::kFetch &&
          ++fetches > *fetches_per_connection)
        return {};
      const auto response =
          TRY(respond<ApiVersionsRequest, MetadataRequest, ListOffsetsRequest,
                      OffsetForLeaderEpochRequest, FetchRequest, DescribeConfigsRequest>(frame));
      TRY(peer.write(task, response.pieces));
    }
  }
  void listen(Task& task, Runtime& runtime) {
    const auto listener = runtime.net().listen(task, {"kafka", 9092});
    Scope scope;
    while (auto accepted = (*listener)->accept(task))
      runtime.spawn(scope, "peer", [this, peer = std::shared_ptr(*std::move(accepted))](Task& one) {
        (void)serve(one, *peer);
      });
  }
};

class ScriptedSource : public testing::Test {
 protected:
  static sim::ClusterOptions options() {
    sim::ClusterOptions one{.brokers = 1, .config = {}};
    one.config.mirror.memory = 1_MiB;
    return one;
  }
  static sim::Knobs slow_disks() {
    sim::Knobs knobs;
    knobs.disk.sync = {20_ms, 1_ms};
    return knobs;
  }

  void restart_source() {
    if (world.up(host)) world.kill(host);
    world.start(host);
    world.spawn(host, "listen", [this](Task& t, Runtime& runtime) { kafka.listen(t, runtime); });
  }
  void follow(Duration then = 3_s) {
    restart_source();
    sites.west.mirror_sources = [](uint32_t, const std::string&) {
      return client::ClusterOptions{.bootstrap = {{"kafka", 9092}}, .connection = {}};
    };
    sites.run([&](Task& task, client::Cluster&, client::Cluster& west) {
      const Instant by = west.runtime().now() + 30_s;
      const auto partitions = static_cast<int32_t>(kafka.logs.size());
      ASSERT_TRUE(client::Admin(west).create_topic(task, {"t", partitions, 1, configs}, by));
      using enum MirrorChange::Kind;
      for (const auto kind : {kAdd, kSeal, kFollow}) {
        MirrorChange change{kind, {{.name = "kafka", .source = "kafka"}, {"kafka"}}, {}, true};
        TopicMirror wanted = topic().mirror;
        wanted.source_topic = "t";
        wanted.source_id = kafka.id;
        wanted.first_offsets.resize(kafka.logs.size());
        if (kind != kAdd) change.topics = {{"t", topic().id, partitions, wanted}};
        const auto done = admin::ask_about_mirrors(
            task, west, {.action = MirrorRequest::Action::kChange, .change = change}, by);
        ASSERT_TRUE(done) << done.error().text();
      }
    });
    world.run_for(then);
  }
  void follow_two_batches() {
    log().add(2);
    log().add(2);
    follow();
    ASSERT_EQ(after(0_s).end, Offset(4));
  }
  /// The copy has "a" and "b". It has compared them, and has crossed one gap of two. The source has
  /// replaced "a" by its last record.
  void catch_up_halfway() {
    log().put("a");
    log().put("b");
    follow();
    log().batches.erase(log().batches.begin());
    for (const char* key : {"c", "a"}) {
      log().end += 1;
      log().put(key);
    }
    kafka.held_from = Offset(4);
    ASSERT_EQ(after(3_s).end, Offset(4));
  }
  void release_the_rest() {
    kafka.held_from = Offset(INT64_MAX);
    restart_source();
  }
  const TopicRecord& topic() {
    return *sites.west.newest_controller()->image().find_topic(std::string_view("t"));
  }
  ScriptedKafka::Log& log() { return kafka.logs[0]; }
  MirrorPartition after(Duration time, size_t partition = 0) {
    world.run_for(time);
    MirrorPartition found;
    sites.run([&](Task& task, client::Cluster&, client::Cluster& west) {
      const auto reply = admin::describe_mirrors(task, west, "kafka", west.runtime().now() + 30_s);
      ASSERT_TRUE(reply) << reply.error().text();
      found = reply->partitions.at(partition);
    });
    return found;
  }
  void expect_at(int64_t end, MirrorStop stop = MirrorStop::kNone, const char* trouble = "") {
    const MirrorPartition found = after(20_s);
    EXPECT_EQ(found.end.value, end) << found.trouble;
    EXPECT_EQ(found.state.stop, stop) << found.state.stop_text << found.trouble;
    EXPECT_THAT(found.trouble, HasSubstr(trouble));
  }

  std::map<std::string, std::string> configs;
  ScriptedKafka kafka;
  Sites sites{1, options(), slow_disks()};
  sim::World& world = sites.world;
  sim::NodeId host = world.add_node({.name = "kafka"});
};

TEST_F(ScriptedSource, CopiesAcrossGapsEmptyBatchesAndElections) {
  follow_two_batches();
  log().end += 10;
  log().add(1);
  log().add(5, "");
  expect_at(20);
  log().elect();
  log().add(1);
  expect_at(21);
}

TEST_F(ScriptedSource, AGapWaitsForTheSourcesPresentConfig) {
  follow_two_batches();
  kafka.delete_retention_ms.reset();
  log().end += 10;
  log().add(1);
  kafka.logs[1].add(3);
  expect_at(4, MirrorStop::kNone, "configs");
  EXPECT_EQ(after(0_s, 1).end, Offset(3));
  kafka.delete_retention_ms = "1000";
  expect_at(4, MirrorStop::kNone, "delete.retention.ms");
}

TEST_F(ScriptedSource, FillsAnEmptyTailOnlyIfTheSourceCompacts) {
  follow_two_batches();
  log().end += 10;
  expect_at(4);
  kafka.policy = "compact";
  expect_at(14);
  log().add(1);
  expect_at(15);
}

TEST_F(ScriptedSource, VerifiesACopyWhoseLastBatchWasCompactedAway) {
  kafka.policy = "compact";
  log().put("a");
  log().put("b", /*has_value=*/false);
  follow();
  log().batches.pop_back();
  restart_source();
  EXPECT_TRUE(after(20_s).is_verified);
}

TEST_F(ScriptedSource, ADamagedOffsetAtTheEndOfAResponseIsNoGap) {
  follow_two_batches();
  log().add(1);
  for (int i = 0; i < 3; ++i) log().add(1, std::string(1_MiB, 'x'));
  for (const int64_t offset : {4, 5}) {
    set_base_offset(log().batches[offset - 2].mutable_view(), Offset(offset + 2));
    expect_at(offset, MirrorStop::kNone, "does not confirm");
    set_base_offset(log().batches[offset - 2].mutable_view(), Offset(offset));
  }
  expect_at(8);
  EXPECT_EQ(after(0_s).state.gap_end, Offset(0));
}

TEST_F(ScriptedSource, BeginsAtTheBatchThatHoldsTheSourcesStart) {
  log().end = Offset(100);
  log().add(10);
  log().start = Offset(105);
  follow();
  expect_at(110);
  EXPECT_GE(after(0_s).start, Offset(100));
}

TEST_F(ScriptedSource, AnErrorDeletesNothingAndHoldsUpNoOtherPartition) {
  follow_two_batches();
  log().error = ErrorCode::kOffsetOutOfRange;
  kafka.logs[1].add(3);
  expect_at(4, MirrorStop::kNone, "OFFSET_OUT_OF_RANGE");
  EXPECT_EQ(after(0_s).start, Offset(0));
  EXPECT_GT(after(0_s).lag_ms, 19'000);
  EXPECT_EQ(after(0_s, 1).end, Offset(3));
  EXPECT_THAT(after(0_s, 1).lag_ms, testing::AllOf(testing::Ge(0), testing::Lt(1000)));
}

TEST_F(ScriptedSource, WaitsOutAFallenWatermark) {
  follow_two_batches();
  log().elect();
  log().end = Offset(2);
  expect_at(4);
  EXPECT_FALSE(after(0_s).is_verified);
  log().end = Offset(4);
  log().add(1);
  expect_at(5);
}

TEST_F(ScriptedSource, StopsAfterATruncationAlthoughTheLastBatchIsEqual) {
  follow_two_batches();
  log().drop_last();
  log().elect();
  log().add(2);
  log().add(2);
  expect_at(4, MirrorStop::kDiverged);
}

TEST_F(ScriptedSource, StopsIfTheNewLeaderNeverHadTheEpoch) {
  follow_two_batches();
  log().ended[0] = Offset(4);
  log().epoch = 2;
  log().add(2);
  expect_at(4, MirrorStop::kDiverged);
}

TEST_F(ScriptedSource, StopsIfARestoredSourceRepeatsItsEpoch) {
  follow_two_batches();
  log().drop_last();
  log().add(2, "b");
  log().add(2);
  restart_source();
  expect_at(4, MirrorStop::kDiverged);
}

TEST_F(ScriptedSource, StopsIfARestoredSourceHasCompactedTheLastOffset) {
  follow_two_batches();
  log().drop_last();
  log().put("new");
  log().end += 1;
  log().add(1);
  restart_source();
  expect_at(4, MirrorStop::kDiverged);
}

TEST_F(ScriptedSource, ACopyThatHasDeletedEverythingStillNoticesARestoredSource) {
  follow_two_batches();
  world.run_fiber(sites.west.broker(0), [&](Task&, Runtime& at) {
    Mirroring& copy = sites.west.node(0)->find_partition({topic().id, 0})->mirroring();
    EXPECT_FALSE(copy.complete(copy.ticket().value(), {Offset(4), Offset(4), {}, at.wall_now()}));
  });
  ASSERT_EQ(after(20_s).start, Offset(4));
  restart_source();
  EXPECT_TRUE(after(20_s).is_verified);
  log().drop_last();
  log().add(2, "b");
  log().add(2);
  restart_source();
  expect_at(4, MirrorStop::kDiverged);
}

TEST_F(ScriptedSource, AnEmptyCopyStopsIfItsLastBatchProvesNothing) {
  follow_two_batches();
  world.run_fiber(sites.west.broker(0), [&](Task&, Runtime& at) {
    Mirroring& copy = sites.west.node(0)->find_partition({topic().id, 0})->mirroring();
    EXPECT_FALSE(copy.complete(copy.ticket().value(), {Offset(4), Offset(4), {}, at.wall_now()}));
  });
  ASSERT_EQ(after(20_s).start, Offset(4));
  log().drop_last();
  log().put("new");
  log().end += 1;
  log().add(1);
  restart_source();
  expect_at(4, MirrorStop::kMissedRecords);
}

TEST_F(ScriptedSource, NoticesAMissedTombstoneOnAnUnbrokenConnection) {
  log().put("deleted");
  log().put("kept");
  follow();
  log().batches.erase(log().batches.begin());
  log().end += 1;
  log().put("later");
  expect_at(2, MirrorStop::kMissedTombstones);
}

TEST_F(ScriptedSource, AComparisonGoesOnAfterASlowRead) {
  follow_two_batches();
  kafka.loaded = kNoOffset;
  log().end += 10;
  log().add(1);
  expect_at(15);
}

TEST_F(ScriptedSource, AComparisonGoesOnAfterThrottledFetches) {
  follow_two_batches();
  kafka.loaded = kNoOffset;
  kafka.limited_fetches = 0;
  log().end += 10;
  log().add(1);
  expect_at(15);
}

TEST_F(ScriptedSource, AFirstCopyCrossesGapsAlthoughConnectionsEnd) {
  for (int key = 0; key < 60; ++key) {
    log().end += 1;
    log().put(std::to_string(key));
  }
  kafka.fetches_per_connection = 10;
  follow();
  expect_at(120);
}

TEST_F(ScriptedSource, AComparisonResumesAfterAReconnection) {
  for (int key = 0; key < 40; ++key) log().put(std::to_string(key));
  follow();
  kafka.fetches_per_connection = 10;
  log().batches.erase(log().batches.begin());
  for (int key = 0; key < 20; ++key) {
    log().end += 1;
    log().put(std::to_string(key));
  }
  expect_at(80);
}

TEST_F(ScriptedSource, AResumedComparisonFindsAMissedTombstone) {
  for (int key = 0; key < 40; ++key) log().put(std::to_string(key));
  follow();
  kafka.fetches_per_connection = 10;
  log().batches.erase(log().batches.begin() + 20);
  log().end += 1;
  log().put("later");
  expect_at(40, MirrorStop::kMissedTombstones);
}

TEST_F(ScriptedSource, ComparesAgainAfterALongBreak) {
  catch_up_halfway();
  world.kill(host);
  world.run_for(30_s);
  log().batches.erase(log().batches.begin());
  release_the_rest();
  expect_at(4, MirrorStop::kMissedTombstones);
}

TEST_F(ScriptedSource, ComparesAgainWithAnotherLeader) {
  catch_up_halfway();
  log().batches.erase(log().batches.begin());
  log().elect();
  release_the_rest();
  expect_at(4, MirrorStop::kMissedTombstones);
}

TEST_F(ScriptedSource, ComparesAgainIfOlderDisksLackASuccessor) {
  catch_up_halfway();
  log().drop_last();
  log().put("d");
  release_the_rest();
  expect_at(4, MirrorStop::kMissedTombstones);
}

TEST_F(ScriptedSource, AnUnknownEpochProvesNothing) {
  follow_two_batches();
  log().epoch = 0;
  log().add(1);
  expect_at(4, MirrorStop::kNone, "leader epoch 1");
}

TEST_F(ScriptedSource, CompactionOfTheLastBatchIsNoDivergence) {
  follow_two_batches();
  BatchBuilder thinned({.base_offset = Offset(2), .leader_epoch = 1});
  thinned.add_at(1, 1000, as_bytes("k"), as_bytes("a"));
  log().batches.back() = thinned.finish();
  log().add(1);
  restart_source();
  expect_at(5);
}

TEST_F(ScriptedSource, ComparesOnlyOriginalBatchesOfACompactedTopic) {
  configs["cleanup.policy"] = "compact";
  log().add(1);
  BatchBuilder cleaned({.leader_epoch = 1, .delete_horizon_ms = 2000});
  cleaned.add(1000, "k", "a");
  const Slice original = std::exchange(log().batches[0], cleaned.finish());
  follow();
  log().batches[0] = original;
  log().elect();
  log().add(1);
  expect_at(2);
  log().drop_last();
  log().add(1, "b");
  restart_source();
  expect_at(2, MirrorStop::kDiverged);
}

TEST_F(ScriptedSource, RefusesDamagedBatchesUntilTheyAreRepaired) {
  follow_two_batches();
  for (int i = 0; i < 3; ++i) log().add(2);
  for (const size_t at : {BatchLayout::kLength - 1, size_t{3}, BatchLayout::kRecords}) {
    log().batches[2].mutable_view()[at] ^= 1;
    expect_at(4, MirrorStop::kNone, "batch");
    log().batches[2].mutable_view()[at] ^= 1;
  }
  expect_at(10);
}

TEST_F(ScriptedSource, StopsAtAnOldFormat) {
  follow_two_batches();
  log().add(1);
  log().batches.back().mutable_view()[BatchLayout::kMagic] = 1;
  expect_at(4, MirrorStop::kOldFormat);
}

TEST_F(ScriptedSource, NoticesARecreatedTopicWhileFetchingByName) {
  kafka.fetch_version = 12;
  follow_two_batches();
  kafka.id = {2, 2};
  log().add(1);
  expect_at(4, MirrorStop::kTopicRecreated);
}

TEST_F(ScriptedSource, StopsForAMissingTopicOnlyWhileThatLasts) {
  follow_two_batches();
  log().error = kafka.topic_error = ErrorCode::kTopicAuthorizationFailed;
  expect_at(4, MirrorStop::kNone, "TOPIC_AUTHORIZATION_FAILED");
  log().error = kafka.topic_error = ErrorCode::kUnknownTopicOrPartition;
  EXPECT_EQ(after(8_s).state.stop, MirrorStop::kNone);
  expect_at(4, MirrorStop::kTopicDeleted);
  log().error = kafka.topic_error = ErrorCode::kNone;
  log().add(1);
  expect_at(5);
}

TEST_F(ScriptedSource, CopiesNothingFromAnotherCluster) {
  follow_two_batches();
  kafka.cluster = "other";
  log().add(1);
  restart_source();
  expect_at(4, MirrorStop::kOtherCluster);
  kafka.cluster = "kafka";
  expect_at(5);
}

TEST_F(ScriptedSource, FetchedBytesStayWithinTheLimitAtAnyLag) {
  kafka.logs.resize(16);
  follow();
  for (const int batches : {8, 128}) {
    for (ScriptedKafka::Log& each : kafka.logs)
      for (int i = 0; i < batches; ++i) each.add(1, std::string(16_KiB, 'x'));
    const ByteCount batch_bytes = log().batches[0].size();
    ByteCount peak = 0;
    const auto is_copied = [&] {
      int64_t committed = 0;
      for (int32_t p = 0; p < 16; ++p)
        committed +=
            sites.west.node(0)->find_partition({topic().id, p})->view().high_watermark.value;
      peak = std::max(peak, kafka.sent_bytes - committed * batch_bytes);
      return committed == 16 * log().end.value;
    };
    ASSERT_TRUE(world.run_until(is_copied, 60_s));
    RecordProperty(fmt::format("peak_bytes_at_{}_MiB", batches / 4), std::to_string(peak));
    EXPECT_LE(peak, 1_MiB + batch_bytes);
    EXPECT_GT(peak, 512_KiB) << "the disk is too fast for this test";
  }
}

}  // namespace
}  // namespace taffrail::test
