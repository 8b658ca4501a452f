// Goal: a transactional producer says that a transaction was committed only if it was, and knows
// when nobody can say. Method: scripted brokers refuse, and lose answers; what the coordinator did
// and the log in memory are compared with what the producer said.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/producer/transactional_producer.h"
#include "client/support/fake_cluster.h"

namespace taffrail::client::test {
namespace {

using protocol::ApiKey;
using protocol::ErrorCode;
using testing::ElementsAre;

TransactionalOptions transactional(uint8_t version = 2) {
  TransactionalOptions options;
  options.id = "tx";
  options.version = version;
  options.producer.request_timeout = 1_s;
  options.producer.delivery_timeout = 5_s;
  return options;
}

/// One machine with a producer that has its id.
struct Bench {
  explicit Bench(uint64_t seed) : world(seed), brokers(world, 2) { brokers.add_topic("t", 2); }
  void run(const TransactionalOptions& options,
           const std::function<void(Task&, TransactionalProducer&, Instant)>& body) {
    run_client(world, brokers, [&](Task& task, Runtime& runtime, Cluster& cluster) {
      TransactionalProducer producer(cluster, options);
      const Instant deadline = runtime.now() + 60_s;
      EXPECT_TRUE(producer.init(task, deadline).has_value());
      body(task, producer, deadline);
      producer.close(task);
    });
  }
  BatchView batch(size_t i, int32_t partition = 0) {
    return *BatchView::parse(brokers.log("t", partition).batches.at(i));
  }
  sim::World world;
  FakeCluster brokers;
};

Result<> write(Task& task, TransactionalProducer& producer, const std::string& value,
               int32_t partition = 0) {
  TRY(producer.begin());
  TRY(producer.send(task, "t", partition, {.key = {}, .value = value}));
  return {};
}

TEST(TransactionalProducer, ACommitWhoseAnswerIsLostIsToldOnce) {
  Bench b(1);
  b.run(transactional(), [&](Task& task, TransactionalProducer& producer, Instant deadline) {
    ASSERT_TRUE(write(task, producer, "a").has_value());
    b.brokers.next(ApiKey::kEndTxn, {Script::kActAndDrop}, 2);
    EXPECT_TRUE(producer.commit(task, deadline).has_value());
    ASSERT_TRUE(write(task, producer, "b").has_value());
    EXPECT_TRUE(producer.abort(task, deadline).has_value());
  });
  EXPECT_THAT(b.brokers.transactions["tx"].ended, ElementsAre(true, false));
  EXPECT_TRUE(b.batch(0).is_transactional());
  EXPECT_EQ(b.batch(0).producer_epoch(), ProducerEpoch(0));
  EXPECT_EQ(b.batch(1).producer_epoch(), ProducerEpoch(1)) << "each transaction has its own";
  EXPECT_EQ(b.batch(1).base_sequence(), Sequence(0));
}

TEST(TransactionalProducer, ATransactionWithAFailedRecordCannotCommit) {
  Bench b(2);
  b.run(transactional(), [&](Task& task, TransactionalProducer& producer, Instant deadline) {
    b.brokers.next(ApiKey::kProduce, {Script::kRefuse, ErrorCode::kInvalidRecord});
    ASSERT_TRUE(write(task, producer, "a").has_value());
    const auto committed = producer.commit(task, deadline);
    ASSERT_FALSE(committed.has_value());
    EXPECT_EQ(committed.error().code, Errc::kInvalid);
    EXPECT_TRUE(producer.abort(task, deadline).has_value());
    ASSERT_TRUE(write(task, producer, "b").has_value());
    EXPECT_TRUE(producer.commit(task, deadline).has_value());
  });
  EXPECT_THAT(b.brokers.transactions["tx"].ended, ElementsAre(false, true));
  EXPECT_THAT(b.brokers.values("t"), ElementsAre("b"));
}

TEST(TransactionalProducer, AFencedCommitIsRefusedOrUnknownAfterARetry) {
  Bench b(3);
  b.run(transactional(), [&](Task& task, TransactionalProducer& producer, Instant deadline) {
    const Script fenced{Script::kRefuse, ErrorCode::kProducerFenced};
    ASSERT_TRUE(write(task, producer, "a").has_value());
    b.brokers.next(ApiKey::kEndTxn, fenced);
    EXPECT_EQ(producer.commit(task, deadline).error().code, Errc::kRefused);
    EXPECT_FALSE(producer.begin().has_value());
    ASSERT_TRUE(producer.init(task, deadline).has_value());
    ASSERT_TRUE(write(task, producer, "b").has_value());
    b.brokers.next(ApiKey::kEndTxn, {Script::kActAndDrop});
    b.brokers.next(ApiKey::kEndTxn, fenced);
    EXPECT_EQ(producer.commit(task, deadline).error().code, Errc::kUnavailable)
        << "it was committed, and then somebody else took the id";
  });
}

TEST(TransactionalProducer, Version1AddsPartitionsAndKeepsItsSequence) {
  Bench b(4);
  b.run(transactional(1), [&](Task& task, TransactionalProducer& producer, Instant deadline) {
    ASSERT_TRUE(write(task, producer, "a").has_value());
    ASSERT_TRUE(producer.send(task, "t", 0, {.key = {}, .value = "b"}).has_value());
    EXPECT_TRUE(producer.commit(task, deadline).has_value());
    ASSERT_TRUE(write(task, producer, "c").has_value());
    EXPECT_TRUE(producer.commit(task, deadline).has_value());
  });
  const TopicPartition t0{"t", 0};
  EXPECT_THAT(b.brokers.transactions["tx"].added, ElementsAre(t0, t0));
  EXPECT_EQ(b.batch(1).producer_epoch(), ProducerEpoch(0));
  EXPECT_EQ(b.batch(1).base_sequence(), Sequence(2));
}

TEST(TransactionalProducer, NobodyIsAskedAboutATransactionWithoutRecords) {
  Bench b(5);
  b.run(transactional(), [&](Task& task, TransactionalProducer& producer, Instant deadline) {
    ASSERT_TRUE(producer.begin().has_value());
    EXPECT_TRUE(producer.commit(task, deadline).has_value());
  });
  EXPECT_EQ(b.brokers.asked[ApiKey::kEndTxn], 0);
}

}  // namespace
}  // namespace taffrail::client::test
