// Goal: dead letters, back-off, kept work and delays act as their configs say, also over failures.
// Method: workers send single requests to simulated brokers, and the test reads the clock.
#include "admin/queues.h"
#include "base/internal_topics.h"
#include "broker/support/queue_world.h"
#include "partition/queues/queues.h"

namespace taffrail::test {
namespace queue_extras {

using namespace protocol;
using enum ErrorCode;

/// Creates "dlq.t" with one replica, on a broker other than the leader of t-0, and returns that.
uint32_t turn_on_dead_letters(QueueCluster& w) {
  const uint32_t broker = (w.leader() + 1) % 3;
  CreateTopicsRequest create;
  create.timeout_ms = 5000;
  create.topics.push_back({"dlq.t",
                           -1,
                           -1,
                           {{0, {w.cluster.node(broker)->context().id()}}},
                           {{"errors.deadletterqueue.group.enable", "true"}}});
  EXPECT_EQ(w.wire_to(0).ask(create, 7).topics.at(0).error_code, kNone);
  w.configure({{"errors.deadletterqueue.topic.name", "dlq.t"},
               {"errors.deadletterqueue.copy.record.enable", "true"}});
  return broker;
}

/// The headers of each letter, and its value under the name "value".
std::vector<std::map<std::string, std::string>> dead_letters(QueueCluster& w) {
  std::vector<std::map<std::string, std::string>> letters;
  const Slice bytes = w.wire_to(w.leader(0, "dlq.t")).fetch("dlq.t", 0).records.flat();
  BatchWalk batches(bytes);
  while (const std::optional<BatchView> batch = batches.next().value()) {
    RecordWalk records = RecordWalk::open(*batch).value();
    while (std::optional<RecordView> record = records.next().value()) {
      auto& letter = letters.emplace_back();
      letter["value"] = as_text(record->value.value_or(ByteView()));
      while (const std::optional<RecordHeader> header = record->headers.next())
        letter[std::string(as_text(header->key))] = as_text(header->value.value_or(ByteView()));
    }
  }
  return letters;
}

TEST(QueueExtras, RejectedAndExhaustedRecordsBecomeDeadLetters) {
  QueueCluster w({.group = {{"share.delivery.count.limit", "2"}}});
  w.play([&] {
    turn_on_dead_letters(w);
    w.produce(batch_of({"fine", "rejected", "failing"}));
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0-2:1");
    EXPECT_EQ(a.acknowledge({accepts(0, 0), rejects(1, 1), releases(2, 2)}), kNone);
    EXPECT_EQ(a.take(), "2:2");
    EXPECT_EQ(a.acknowledge({releases(2, 2)}), kNone);
    EXPECT_EQ(a.take(500, 2_s), "");
    EXPECT_EQ(w.lag(), 0);
    auto letters = dead_letters(w);
    ASSERT_EQ(letters.size(), 2u);
    EXPECT_EQ(letters[0]["value"], "rejected");
    EXPECT_EQ(letters[1]["value"], "failing");
    EXPECT_EQ(letters[1]["__dlq.errors.topic"], "t");
    EXPECT_EQ(letters[1]["__dlq.errors.offset"], "2");
    EXPECT_EQ(letters[1]["__dlq.errors.group"], "g");
    EXPECT_EQ(letters[1]["__dlq.errors.delivery.count"], "2");
  });
}

// Kafka drops a dead letter after five failed writes.
TEST(QueueExtras, ADeadLetterWaitsAnHourForItsTopic) {
  QueueCluster w;
  w.play(
      [&] {
        const uint32_t broker = turn_on_dead_letters(w);
        w.produce(batch_of({"rejected", "fine"}));
        w.world.kill(w.cluster.broker(broker));
        QueueWorker a(w, "a");
        EXPECT_EQ(a.take(1), "0:1");
        EXPECT_EQ(a.acknowledge({rejects(0, 0)}), kNone);
        EXPECT_EQ(a.take(), "1:1");
        EXPECT_EQ(a.close({accepts(1, 1)}), kNone);
        w.pause(3600_s);
        EXPECT_EQ(w.lag(), 1);
        w.world.restart(w.cluster.broker(broker));
        w.pause(60_s);
        EXPECT_EQ(w.lag(), 0);
        auto letters = dead_letters(w);
        ASSERT_EQ(letters.size(), 1u);
        EXPECT_EQ(letters[0]["value"], "rejected");
      },
      4000_s);
}

// The queue is open before the config names its topic.
TEST(QueueExtras, NoDeadLetterGoesIntoTheTopicOfItsRecord) {
  NodeConfig config = queue_node_config();
  config.static_configs["errors.deadletterqueue.topic.name.prefix"] = "";
  QueueCluster w({.partitions = 1,
                  .topic = {{"errors.deadletterqueue.group.enable", "true"}},
                  .config = config});
  w.play([&] {
    w.configure({{"errors.deadletterqueue.topic.name", "t"}});
    w.produce(batch_of({"rejected"}));
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0:1");
    EXPECT_EQ(a.acknowledge({rejects(0, 0)}), kNone);
    EXPECT_EQ(a.take(500, 20_s), "");
    EXPECT_EQ(w.lag(), 1);
    turn_on_dead_letters(w);
    w.pause(10_s);
    EXPECT_EQ(w.lag(), 0);
    EXPECT_EQ(dead_letters(w).size(), 1u);
  });
}

TEST(QueueExtras, ADeletionThatWaitsForALetterAsksForNoWorker) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.configure({{"errors.deadletterqueue.topic.name", "dlq.missing"}});
    w.produce(batch_of({"rejected", "new"}));
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(1), "0:1");
    EXPECT_EQ(a.close({rejects(0, 0)}), kNone);
    Wire wire = w.wire_to(0);
    EXPECT_EQ(wire.ask(DeleteGroupsRequest{{"g"}}, 2).results.at(0).error_code,
              kCoordinatorNotAvailable);
    client::Cluster cluster(wire.runtime(), w.cluster.bootstrap());
    const auto read = [&] {
      return admin::read_queue(wire.task(), cluster, "g", wire.runtime().now() + 10_s);
    };
    const admin::QueueReport queue = read().value_or(admin::QueueReport());
    EXPECT_EQ(admin::totals_of(queue.partitions).lag, 2);
    for (const admin::QueuePartition& p : queue.partitions)
      EXPECT_EQ(admin::stall_name_in(p.state), "deleting");
    for (const admin::QueueStall& stall : admin::stalls_of(queue))
      EXPECT_NE(stall.cause, admin::QueueStall::kNoMembers);
    EXPECT_EQ(w.lag(), -1) << "Kafka's tools are shown a queue that is being dropped";
    w.configure({{"errors.deadletterqueue.topic.name", ""}});
    w.pause(10_s);
    const auto gone = read();
    EXPECT_TRUE(!gone && gone.error().code == Errc::kNotFound);
    cluster.close(wire.task());
  });
}

TEST(QueueExtras, AnOpeningThatCannotBeStoredIsRepeatedSeldom) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    const auto limit_records = [&](const std::string& bytes) {
      IncrementalAlterConfigsRequest request;
      request.resources.push_back({ConfigResourceType::kTopic, std::string(kOffsetsTopic)});
      request.resources[0].configs.push_back({"max.message.bytes", AlterConfigOp::kSet, bytes});
      EXPECT_EQ(w.wire_to(0).ask(request, 1).responses.at(0).error_code, kNone);
      w.pause(2_s);
    };
    limit_records("100");
    CreatePartitionsRequest grow;
    grow.timeout_ms = 5000;
    grow.topics.push_back({.name = "t", .count = 2, .assignments = std::nullopt});
    EXPECT_EQ(w.wire_to(0).ask(grow, 3).results.at(0).error_code, kNone);
    w.produce(3, 1);
    w.pause(320_s);
    EXPECT_EQ(w.lag(1), -1);
    const size_t attempts = w.log_lines("cannot store a record").size();
    EXPECT_GE(attempts, 5u);
    EXPECT_LE(attempts, 15u);
    limit_records("1000000");
    EXPECT_EQ(w.lag(1), 3);
  });
}

/// A new worker's one long poll must give `expected`, about `after` from `since`.
void expect_delivery(QueueWorker& worker, QueueCluster& w, const std::string& expected,
                     Instant since, Duration after) {
  EXPECT_EQ(worker.take(500, 100_s), expected);
  EXPECT_GT(w.world.now() - since, after - 500_ms);
  EXPECT_LT(w.world.now() - since, after + 2_s);
}

TEST(QueueExtras, BackOffDoublesUpToItsLimitAndSurvivesAFailover) {
  QueueCluster w({.group = {{"taffrail.share.backoff.ms", "20000"},
                            {"taffrail.share.backoff.max.ms", "50000"}}});
  w.play([&] {
    w.produce(1);
    std::optional<QueueWorker> worker(std::in_place, w, "a");
    EXPECT_EQ(worker->take(), "0:1");
    int count = 1;
    for (const Duration pause : {20_s, 40_s, 50_s}) {
      EXPECT_EQ(worker->acknowledge({releases(0, 0)}), kNone);
      const Instant released = w.world.now();
      w.pause(5_s);
      w.fail_over();
      worker.emplace(w, "a");
      expect_delivery(*worker, w, fmt::format("0:{}", ++count), released, pause);
    }
  });
}

TEST(QueueExtras, ADelayHoldsRecordsBackByTheirTimestamp) {
  QueueCluster w({.brokers = 1, .group = {{"taffrail.share.delay.ms", "10000"}}});
  w.play([&] {
    const Instant began = w.world.now();
    w.produce(2);
    w.pause(5_s);
    w.produce(1);
    QueueWorker a(w, "a");
    expect_delivery(a, w, "0-1:1", began, 10_s);
    expect_delivery(a, w, "2:1", began, 15_s);
  });
}

TEST(QueueExtras, ADeliveryTimeIsObeyedAndAMalformedOneDeliversAtOnce) {
  QueueCluster w({.topic = {{"taffrail.share.headers", "true"}}});
  w.play([&] {
    const Instant began = w.world.now();
    BatchBuilder builder;
    for (const std::string& at : {std::to_string(w.wall_ms() + 20'000), std::string("tomorrow"),
                                  std::string(), std::string(30, '9')}) {
      const RecordHeader header{as_bytes("taffrail-deliver-at"), as_bytes(at)};
      builder.add(w.wall_ms(), std::nullopt, as_bytes("v"), {&header, 1});
    }
    w.produce(builder.finish());
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "1-3:1");
    EXPECT_EQ(a.acknowledge({accepts(1, 3)}), kNone);
    w.fail_over();
    QueueWorker b(w, "b");
    expect_delivery(b, w, "0:1", began, 20_s);
  });
}

TEST(QueueExtras, RetentionStopsAtUnfinishedWorkOnlyIfTheTopicKeepsIt) {
  for (const bool keeps : {true, false}) {
    QueueCluster w({.brokers = 1,
                    .topic = {{"retention.ms", "10000"},
                              {"segment.ms", "1000"},
                              {"taffrail.share.retain", keeps ? "true" : "false"}}});
    w.play([&] {
      const auto log_start = [&] { return w.replica(0, "t")->view().log_start.value; };
      for (int i = 0; i < 2; ++i, w.pause(3_s)) w.produce(1);
      QueueWorker a(w, "a");
      EXPECT_EQ(a.take(), "0-1:1");
      EXPECT_EQ(a.acknowledge({accepts(0, 0), releases(1, 1)}), kNone);
      w.pause(120_s);
      EXPECT_EQ(log_start() <= 1, keeps);
      EXPECT_EQ(a.take(), keeps ? "1:2" : "");
      EXPECT_EQ(a.acknowledge({accepts(1, 1)}), kNone);
      w.pause(120_s);
      EXPECT_EQ(log_start(), 2);
      EXPECT_EQ(w.lag(), 0);
    });
  }
}

TEST(QueueExtras, ADeadLetterTopicThatABrokerCreatesInheritsNoDeletion) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0:1");
    IncrementalAlterConfigsRequest request;
    request.resources.push_back({ConfigResourceType::kBroker, ""});
    for (const auto& [name, value] :
         QueueSetup::Configs{{"errors.deadletterqueue.auto.create.topics.enable", "true"},
                             {"log.cleanup.policy", "compact,delete"},
                             {"log.retention.bytes", "0"},
                             {"log.retention.ms", "1000"}})
      request.resources[0].configs.push_back({name, AlterConfigOp::kSet, value});
    EXPECT_EQ(w.wire_to(0).ask(request, 1).responses.at(0).error_code, kNone);
    w.configure({{"errors.deadletterqueue.topic.name", "dlq.t"}});
    EXPECT_EQ(a.acknowledge({rejects(0, 0)}), kNone);
    w.pause(120_s);
    EXPECT_EQ(dead_letters(w).size(), 1u);
  });
}

TEST(QueueExtras, ADeadLetterWaitsWhileTheLimitsRefuseItsTopic) {
  QueueCluster w({.brokers = 1});
  const auto set = [&](const char* name, const char* value) {
    const IncrementalAlterConfigsRequest request{
        {{ConfigResourceType::kBroker, "", {{name, AlterConfigOp::kSet, value}}}}};
    EXPECT_EQ(w.wire_to(0).ask(request, 1).responses.at(0).error_code, kNone);
  };
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0:1");
    set("errors.deadletterqueue.auto.create.topics.enable", "true");
    set("taffrail.topic.limits", "retention.ms=..7d");
    w.configure({{"errors.deadletterqueue.topic.name", "dlq.t"}});
    EXPECT_EQ(a.acknowledge({rejects(0, 0)}), kNone);
    w.pause(20_s);
    EXPECT_EQ(w.cluster.node(0)->context().controller().image().find_topic("dlq.t"), nullptr);
    set("taffrail.topic.limits.dlq.", "retention.ms=..");
    w.pause(120_s);
    EXPECT_EQ(dead_letters(w).size(), 1u);
  });
}

const QueueSetup::Configs kRetaining{
    {"retention.ms", "10000"}, {"segment.ms", "1000"}, {"taffrail.share.retain", "true"}};

/// Gives a partition of "t" an order of which the coordinator knows nothing.
void order_directly(QueueCluster& w, int32_t partition, const QueueOrder& order) {
  const PartitionKey key{w.id, partition};
  BrokerContext& first = w.cluster.node(w.leader(partition))->context();
  first.post(shard_of(key, first.runtime().shape()), [key, order](BrokerContext& there) {
    there.run("order", [&there, key, order](Task& task) {
      EXPECT_TRUE(there.find_partition(key)->queues().order(task, order));
    });
  });
}

TEST(QueueExtras, AnAddedPartitionKeepsItsRecordsBehindABrokenLink) {
  QueueCluster w({.topic = kRetaining});
  w.play([&] {
    const uint32_t coordinator = w.leader(0, std::string(kOffsetsTopic));
    const uint32_t leader = (coordinator + 1) % 3;
    const uint32_t third = (coordinator + 2) % 3;
    const auto id = [&](uint32_t broker) { return w.cluster.node(broker)->context().id(); };
    w.world.block(w.cluster.broker(coordinator), w.cluster.broker(leader));
    w.world.block(w.cluster.broker(leader), w.cluster.broker(coordinator));
    w.pause(20_s);
    CreatePartitionsRequest grow;
    grow.timeout_ms = 5000;
    grow.topics.push_back({.name = "t", .count = 2});
    grow.topics[0].assignments.emplace().push_back({{id(leader), id(third), id(coordinator)}});
    EXPECT_EQ(w.wire_to(third).ask(grow, 3).results.at(0).error_code, kNone);
    w.produce(3, 1);
    // This stands for the queue of another coordinator, which has finished the records.
    order_directly(w, 1, {.group = "fast", .serial = 1});
    w.pause(180_s);
    ASSERT_EQ(w.replica(leader, "t", 1)->queues().table().find("g"), nullptr);
    w.world.heal();
    w.pause(30_s);
    EXPECT_EQ(w.lag(1), 3);
  });
}

TEST(QueueExtras, APartitionKeepsItsRecordsForAnErasedQueueUntilTheGroupIsDeleted) {
  QueueCluster w({.brokers = 1, .topic = kRetaining});
  w.play([&] {
    const auto log_start = [&] { return w.replica(0, "t")->view().log_start.value; };
    w.produce(1);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0:1");
    EXPECT_EQ(a.close({accepts(0, 0)}), kNone);
    w.pause(120_s);
    EXPECT_EQ(log_start(), 1);
    w.produce(2);
    order_directly(w, 0, {.kind = QueueOrder::Kind::kDrop, .group = "g"});
    w.pause(120_s);
    EXPECT_EQ(log_start(), 1) << "the earlier census does not count";
    EXPECT_EQ(w.log_lines("the queue of its group g is not open").size(), 1u);
    EXPECT_EQ(w.wire_to(0).ask(DeleteGroupsRequest{{"g"}}, 2).results.at(0).error_code, kNone);
    w.pause(120_s);
    EXPECT_EQ(log_start(), 3);
  });
}

TEST(QueueExtras, APartitionKeepsItsRecordsForAResetThatWaitsForDeadLetters) {
  QueueCluster w({.brokers = 1,
                  .group = {{"errors.deadletterqueue.topic.name", "dlq.t"}},
                  .topic = kRetaining});
  w.play([&] {
    for (int i = 0; i < 2; ++i, w.pause(2_s)) w.produce(1);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0-1:1");
    EXPECT_EQ(a.close({accepts(0, 0), rejects(1, 1)}), kNone);
    (void)w.wire_to(0).ask(AlterShareGroupOffsetsRequest{"g", {{"t", {{0, Offset(0)}}}}}, 0);
    w.pause(120_s);
    EXPECT_EQ(w.lag(), -1) << "the reset has not acted yet";
    w.configure({{"errors.deadletterqueue.topic.name", ""}});
    w.pause(10_s);
    EXPECT_EQ(QueueWorker(w, "b").take(), "0-1:1");
  });
}

}  // namespace queue_extras
}  // namespace taffrail::test
