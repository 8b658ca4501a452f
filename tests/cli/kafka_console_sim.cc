// Goal: the console producer and consumer do what their properties say, and a group that they read
// for misses nothing. Method: a terminal in a simulated world.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"
#include "client/admin/admin.h"
#include "client/producer/producer.h"
#include "client/producer/transactional_producer.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;

Said read_console(Terminal& t, std::vector<std::string> words) {
  words.insert(words.begin(), {"kafka-console-consumer", "--timeout-ms", "20000"});
  return t.type(words, "", 120_s);
}

TEST(KafkaConsoleConsumer, CommitsInPartitionsThatWereQuiet) {
  for (const char* protocol : {"group.protocol=classic", "group.protocol=consumer"}) {
    Terminal t(1);
    t.ok({"topic", "create", "t", "-p", "2"});
    t.ok({"produce", "t", "-p", "0", "-v", "before"});
    const std::vector<std::string> words{"--topic", "t", "--group", "g", "--command-property",
                                         protocol};
    EXPECT_EQ(read_console(t, words).out, "");
    t.ok({"produce", "t", "-p", "1", "-v", "between"});
    EXPECT_EQ(read_console(t, words).out, "between\n") << protocol;
  }
}

TEST(KafkaConsoleConsumer, CommitsNothingThatWasNotPrinted) {
  Terminal t(2);
  t.ok({"topic", "create", "t"});
  t.ok({"produce", "t"}, "1\n2\n3\n");
  const std::vector<std::string> words{"--topic",        "t", "--group", "g", "--from-beginning",
                                       "--max-messages", "2"};
  t.host.broken_output = Error{Errc::kIo, "the disk is full"};
  EXPECT_EQ(read_console(t, words).code, ExitCode::kFailed);
  t.host.broken_output.reset();
  EXPECT_EQ(read_console(t, words).out, "1\n2\n");
  EXPECT_EQ(read_console(t, words).out, "3\n");
}

TEST(KafkaConsoleConsumer, TakesItsPropertiesFromFilesAndOptions) {
  Terminal t(3);
  t.ok({"topic", "create", "t"});
  t.ok({"produce", "t", "-v", "plain"});
  const auto leave_open = [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    client::TransactionalProducer producer(cluster, {.id = "open", .timeout = 600_s});
    EXPECT_TRUE(producer.init(task, runtime.now() + 30_s) && producer.begin());
    const auto sent = producer.send(task, "t", 0, {std::nullopt, "open"});
    EXPECT_TRUE(sent && sent->wait(task));
    producer.close(task);
    cluster.close(task);
  };
  ASSERT_TRUE(t.world.run_fiber(t.cluster.client(0), leave_open, 60_s));
  EXPECT_EQ(read_console(t, {"--topic", "t", "--from-beginning"}).out, "plain\nopen\n");
  EXPECT_EQ(read_console(t, {"--topic", "t", "--from-beginning", "--consumer-property",
                             "isolation.level=read_committed"})
                .out,
            "plain\n");
  t.host.files["c"] = "group.id=g\nisolation.level: read_committed\nauto.offset.reset earliest\n";
  EXPECT_EQ(read_console(t, {"--topic", "t", "--consumer.config", "c"}).out, "plain\n");
  EXPECT_EQ(read_console(t, {"--topic", "t", "--group", "g"}).out, "open\n");
  EXPECT_THAT(read_console(t, {"--topic", "__consumer_offsets", "--from-beginning", "--formatter",
                               "org.apache.kafka.tools.consumer.OffsetsMessageFormatter"})
                  .out,
              HasSubstr(R"({"key":{"type":1,"data":{"group":"g","topic":"t","partition":0}},)"));
}

TEST(KafkaConsoleConsumer, FindsATopicThatIsCreatedLaterAndOutlivesADeletedOne) {
  for (const char* group : {"group.id=", "group.id=g"}) {
    Terminal t(4);
    t.ok({"topic", "create", "t-early"});
    t.host.files["c"] = group;
    const auto write_later = [&](Task& task, Runtime& runtime) {
      if (!runtime.sleep_for(task, 8_s)) return;
      client::Cluster cluster(runtime, t.cluster.bootstrap());
      EXPECT_TRUE(client::Admin(cluster).delete_topic(task, "t-early", runtime.now() + 5_s));
      client::Producer producer(cluster, {});
      const auto sent = producer.send(task, "t-late", 0, {std::nullopt, "late"});
      EXPECT_TRUE(sent && sent->wait(task));
      producer.close(task);
      cluster.close(task);
    };
    t.meanwhile = write_later;
    EXPECT_EQ(read_console(t, {"--include", "t-.*", "--command-config", "c"}).out, "late\n")
        << group;
  }
}

TEST(KafkaConsoleProducer, GivesUpAfterItsRetries) {
  Terminal t(5, 3);
  t.ok({"topic", "create", "t", "-r", "3", "-C", "min.insync.replicas=3"});
  t.ok({"produce", "t", "-v", "while all are there"});
  t.world.kill(t.cluster.broker(2));
  t.world.run_for(60_s);
  const Said said = t.type(
      {"kafka-console-producer", "--topic", "t", "--message-send-max-retries", "2"}, "x\n", 20_s);
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(said.error, HasSubstr("NOT_ENOUGH_REPLICAS"));
}

TEST(KafkaConsoleProducer, SendsInTurnWithTheRoundRobinPartitioner) {
  Terminal t(6);
  t.ok({"topic", "create", "t", "-p", "2"});
  t.ok({"kafka-console-producer", "--topic", "t", "--producer-property",
        "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner"},
       "a\nb\nc\n");
  EXPECT_EQ(t.ok({"kafka-get-offsets", "--topic", "t"}), "t:0:2\nt:1:1\n");
}

}  // namespace
}  // namespace taffrail::cli::test
