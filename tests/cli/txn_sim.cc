// Goal: people can write a transaction, see which one holds readers back, and end it. Method:
// commands as they are typed, against simulated brokers and a producer that dies in a transaction.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "client/producer/transactional_producer.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

/// The id "dead" writes "open" to topic t and never ends. Returns its producer id.
std::string leave_open(Terminal& t, Duration timeout = 600_s) {
  t.ok({"topic", "create", "t", "-p", "1"});
  std::string id;
  const auto body = [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    client::TransactionalProducer producer(cluster, {.id = "dead", .timeout = timeout});
    EXPECT_TRUE(producer.init(task, runtime.now() + 30_s) && producer.begin());
    client::Record record;
    record.value = "open";
    const auto sent = producer.send(task, "t", 0, record);
    EXPECT_TRUE(sent && sent->wait(task));
    id = std::to_string(producer.producer_id().value);
    producer.close(task);
    cluster.close(task);
  };
  EXPECT_TRUE(t.world.run_fiber(t.cluster.client(0), body, 60_s));
  t.ok({"produce", "t", "-v", "later"});
  return id;
}

std::string committed(Terminal& t) { return t.ok({"consume", "t", "-e", "--read-committed"}); }

TEST(Txn, ProduceCommitsAllOfItsInput) {
  Terminal t(1, 3);
  t.ok({"topic", "create", "t", "-p", "1"});
  EXPECT_THAT(t.type({"txn", "ls"}).error, HasSubstr("no transactions yet"));
  EXPECT_THAT(t.type({"produce", "t", "--txn", "load"}, "a\nb\n").error,
              HasSubstr("2 records committed to t"));
  t.ok({"produce", "t", "--txn", "load", "-v", "c"});
  EXPECT_EQ(committed(t), "a\nb\nc\n");
  EXPECT_EQ(t.ok({"consume", "t", "-e", "--read-committed", "-g", "g"}), "a\nb\nc\n");
  EXPECT_THAT(t.ok({"txn", "ls"}), ContainsRegex("load +CompleteCommit"));
  EXPECT_EQ(t.ok({"txn", "ls", "--open"}), "");
}

TEST(Txn, ProduceCommitsNothingIfOneRecordIsRefused) {
  Terminal t(2);
  t.ok({"topic", "create", "t", "-p", "1", "-C", "max.message.bytes=1000"});
  const Said said = t.type({"produce", "t", "--txn", "load"}, "a\n" + std::string(99'000, 'x'));
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(said.error, AllOf(HasSubstr("line 2"), HasSubstr("nothing was committed")));
  t.ok({"produce", "t", "-v", "later"});
  EXPECT_EQ(t.ok({"consume", "t", "-e"}), "a\nlater\n");
  EXPECT_EQ(committed(t), "later\n");
}

// The input is so long that its end is sent after another producer has raised the epoch, as the
// timeout does.
TEST(Txn, ProduceNamesTheTimeoutWhenALateRecordIsRefused) {
  Terminal t(6);
  t.ok({"topic", "create", "t", "-p", "1"});
  t.ok({"produce", "t", "--txn", "other", "-v", "first"});
  std::string input;
  for (int i = 0; i < 400'000; ++i) input += "a\n";
  t.meanwhile = [&](Task& task, Runtime& runtime) {
    while (t.host.input.size() == input.size())
      if (!runtime.sleep_for(task, 1_ms)) return;
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    client::TransactionalProducer producer(cluster, {.id = "load"});
    (void)producer.init(task, runtime.now() + 30_s);
    producer.close(task);
    cluster.close(task);
  };
  const Said said = t.type({"produce", "t", "--txn", "load"}, input);
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(
      said.error,
      HasSubstr(
          "--txn-timeout has passed, or another producer took over the transactional id: line"));
}

TEST(Txn, HealthNamesWhatHoldsReadersBackAndAbortEndsIt) {
  Terminal t(3, 3);
  const std::string producer = leave_open(t);
  EXPECT_THAT(t.type({"cluster", "health"}).out, Not(HasSubstr("dead"))) << "it is young";
  t.world.run_for(15_s);
  EXPECT_EQ(committed(t), "");
  EXPECT_THAT(t.ok({"cluster", "health"}),
              ContainsRegex("transaction open +t 0 +dead .producer " + producer));
  EXPECT_THAT(t.ok({"txn", "show", "dead"}), AllOf(HasSubstr("Ongoing"), HasSubstr("t 0")));
  EXPECT_EQ(t.ok({"txn", "hanging"}), "");
  EXPECT_EQ(t.type({"txn", "abort", "--producer", producer, "--yes"}).code, ExitCode::kNotFound);
  t.ok({"txn", "abort", "dead", "--yes"});
  EXPECT_EQ(committed(t), "later\n");
  EXPECT_THAT(t.ok({"cluster", "health"}), Not(HasSubstr("dead")));
  EXPECT_EQ(t.type({"txn", "abort", "dead", "--yes"}).code, ExitCode::kNotFound);
}

TEST(Txn, TheirTopicIsDeletedOnlyWhileNoneIsUnfinished) {
  Terminal t(4, 3);
  leave_open(t);
  const Said refused = t.type({"topic", "rm", "__transaction_state", "--yes"});
  EXPECT_NE(refused.code, ExitCode::kOk);
  EXPECT_THAT(refused.error, AllOf(HasSubstr("of dead is unfinished"), HasSubstr("txn abort")));
  const Instant asked = t.world.now();
  t.ok({"produce", "t", "--txn", "other", "-v", "last"});
  EXPECT_LT(t.world.now() - asked, 10_s) << "a refused deletion holds no transaction up";
  t.ok({"txn", "abort", "dead", "--yes"});
  t.ok({"topic", "rm", "__transaction_state", "--yes"});
  t.ok({"produce", "t", "--txn", "other", "-v", "anew"});
  EXPECT_EQ(committed(t), "later\nlast\nanew\n");
}

TEST(Txn, OneThatItsCoordinatorHasLostHangsUntilItIsAborted) {
  Terminal t(5);
  const std::string producer = leave_open(t, 10_s);
  t.cluster.force_deletion_of_transactions();
  t.world.run_for(20_s);
  EXPECT_EQ(t.type({"txn", "hanging"}).code, ExitCode::kUnhealthy);
  t.ok({"produce", "t", "--txn", "other", "-v", "last"});
  EXPECT_EQ(committed(t), "");
  const Said found = t.type({"txn", "hanging"});
  EXPECT_EQ(found.code, ExitCode::kUnhealthy);
  EXPECT_THAT(found.out, ContainsRegex("t +0 +0 +" + producer));
  EXPECT_THAT(t.type({"cluster", "health"}).out, HasSubstr("abort --producer " + producer));
  t.ok({"txn", "abort", "--producer", producer, "--yes"});
  EXPECT_EQ(committed(t), "later\nlast\n");
  t.ok({"txn", "hanging"});
}

TEST(Txn, MistakesAreRefused) {
  Terminal t(4);
  EXPECT_EQ(t.type({"txn", "show", "nobody"}).code, ExitCode::kNotFound);
  EXPECT_EQ(t.type({"txn", "abort", "x"}).code, ExitCode::kUsage);
  EXPECT_EQ(t.type({"txn", "abort", "--yes"}).code, ExitCode::kUsage);
  EXPECT_EQ(t.type({"produce", "t", "--txn", "", "-v", "a"}).code, ExitCode::kUsage);
  EXPECT_EQ(t.type({"produce", "t", "--txn", "x", "--acks", "1"}).code, ExitCode::kUsage);
  EXPECT_THAT(t.type({"produce", "t", "--txn", "x", "--txn-timeout", "9000"}).error,
              HasSubstr("INVALID_TRANSACTION_TIMEOUT"));
}

}  // namespace
}  // namespace taffrail::cli::test
