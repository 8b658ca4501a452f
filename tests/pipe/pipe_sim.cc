// Goal: a pipe either handles what happens to its records, topics and group, or stops and says why.
// Method: one situation at a time, against a simulated broker.
#include <gmock/gmock.h>

#include "client/admin/cluster_admin.h"
#include "client/consumer/fetched.h"
#include "client/producer/transactional_producer.h"
#include "pipe/errors.h"
#include "pipe/offsets.h"
#include "pipe/support/pipe_world.h"

namespace taffrail::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

TEST(PipeWaits, ACoordinatorsErrorIsPutIntoWords) {
  EXPECT_EQ(
      pipe::explain_wait(client::kafka_error(protocol::ErrorCode::kNotCoordinator, "g"), "group g"),
      "the coordinator of group g is starting, or moving to another broker (NOT_COORDINATOR)");
  EXPECT_EQ(pipe::explain_wait({Errc::kTimedOut, "timed out"}, "group g"), "timed out");
}

class Pipes : public testing::Test {
 protected:
  Pipes() {
    w.create("in", 2);
    w.create("out", 2);
    w.create("errors", 1);
  }
  static std::string why(const Result<>& outcome) {
    return outcome ? "no error" : outcome.error().text();
  }
  void replace(const std::string& topic, std::map<std::string, std::string> configs) {
    w.remove(topic);
    w.create(topic, 2, std::move(configs));
  }
  void trim(int32_t partition, int64_t before) {
    w.with_kafka([&](Task& task, client::Cluster& kafka) {
      EXPECT_TRUE(client::ClusterAdmin(kafka).trim(task, {"in", partition}, Offset(before),
                                                   kafka.runtime().now() + 10_s));
    });
  }
  void begin_at_end() {
    options.first_offset = [this](Task& task, const client::TopicPartition& at) {
      client::Cluster kafka(w.world.runtime(w.machine(0)), w.bootstrap());
      const auto range = client::Admin(kafka).offsets(task, at, Instant::never());
      kafka.close(task);
      return Result<Offset>(range->end);
    };
  }
  /// Starts a pipe on machine 0, and returns while it has a transaction open with the value "held".
  void hold_a_transaction() {
    pipe::Options slow = options;
    slow.commit_interval = 20_s;
    w.start(0, slow);
    w.world.run_for(2_s);
    w.write_values(1, {"held"});
    w.world.run_for(1_s);
  }

  PipeWorld w;
  pipe::Options options = PipeWorld::options();
};

TEST_F(Pipes, PassRecordsByteForByte) {
  const std::vector<client::Record> records = {
      {std::nullopt, std::string("\0\xff", 2), {{"a", "1"}, {"a", std::nullopt}, {"", ""}}, 7},
      {"", "", {}, -1},
      {"key", std::nullopt, {}, 5}};
  w.write(1, records);
  options.keep_partitions = true;
  ASSERT_EQ(why(w.drain(options)), "no error");
  std::vector<client::Record> results;
  const auto partitions = w.read("out");
  for (const client::ConsumedRecord& r : partitions[1])
    results.push_back({r.key, r.value, r.headers, r.timestamp_ms});
  EXPECT_TRUE(results == records);
}

TEST_F(Pipes, RefuseTopicsThatCannotWork) {
  const auto with = [&](std::string output, std::string errors) {
    options.output = std::move(output);
    options.errors = std::move(errors);
    return why(w.drain(options));
  };
  EXPECT_THAT(with("in", ""), HasSubstr("cannot write to its input"));
  EXPECT_THAT(with("out", "in"), HasSubstr("cannot write to its input"));
  EXPECT_THAT(with("out", "out"), HasSubstr("must differ"));
  EXPECT_THAT(with("out", "absent"), HasSubstr("topic absent"));
  options.keep_partitions = true;
  EXPECT_THAT(with("errors", ""), HasSubstr("needs 2 partitions"));
}

TEST_F(Pipes, AdvanceWhileNothingMatches) {
  w.start(0, options);
  w.write_values(0, {"drop", "drop", "drop"});
  w.world.run_for(3_s);
  EXPECT_EQ(w.committed(0), 3);
  const uint64_t commits = w.noted("pipe.commit");
  w.world.run_for(10_s);
  EXPECT_EQ(w.noted("pipe.commit"), commits) << "an idle pipe commits";
}

TEST_F(Pipes, FailOnlyTheRecordThatIsTooLargeToRead) {
  w.write_values(0, {"a"});
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    client::Producer producer(kafka, {.codec = Codec::kZstd});
    EXPECT_TRUE(producer.send(task, "in", 0, {{}, std::string(client::kReadRecordBytesMax, 'x')}));
    EXPECT_TRUE(producer.flush(task));
    EXPECT_EQ(producer.counts().acked, 1u);
    producer.close(task);
  });
  w.write_values(0, {"b"});
  EXPECT_THAT(why(w.drain(options)), HasSubstr("offset 1 of in-0 failed: it is too large"));
  EXPECT_EQ(w.committed(0), 1);
  options.errors = "errors";
  ASSERT_EQ(why(w.drain(options)), "no error");
  EXPECT_THAT(w.values("out"), testing::UnorderedElementsAre("a", "b"));
  const std::vector<client::ConsumedRecord> errors = w.read("errors").at(0);
  ASSERT_EQ(errors.size(), 1u);
  EXPECT_FALSE(errors[0].value);
  EXPECT_EQ(w.committed(0), 3);
}

TEST_F(Pipes, StopAtAFailedRecordAfterCommittingThoseBeforeIt) {
  w.write_values(1, {"a", "b", "fail", "c"});
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_THAT(why(w.drain(options)), HasSubstr("offset 2 of in-1 failed: it says so"));
    EXPECT_THAT(w.values("out"), ElementsAre("a", "b"));
  }
  options.errors = "errors";
  ASSERT_EQ(why(w.drain(options)), "no error");
  EXPECT_THAT(w.values("out"), ElementsAre("a", "b", "c"));
  const auto failed = w.read("errors")[0];
  ASSERT_EQ(failed.size(), 1u);
  EXPECT_EQ(failed[0].value, "fail");
  EXPECT_THAT(failed[0].headers,
              ElementsAre(client::Header{"pipe.error", "it says so"},
                          client::Header{"pipe.topic", "in"}, client::Header{"pipe.partition", "1"},
                          client::Header{"pipe.offset", "2"}, testing::_));
}

TEST_F(Pipes, BlameOnlyTheRecordThatIsTooLarge) {
  replace("out", {{"max.message.bytes", "1000"}});
  const std::string fits(800, 'a'), large(1100, 'b');
  w.write_values(0, {fits, fits, large, fits});
  EXPECT_THAT(why(w.drain(options)),
              HasSubstr("offset 2 of in-0 failed: topic out refused it: MESSAGE_TOO_LARGE"));
  EXPECT_THAT(w.values("out"), ElementsAre(fits, fits));
  replace("errors", {{"max.message.bytes", "1000"}});
  options.errors = "errors";
  EXPECT_THAT(why(w.drain(options)), HasSubstr("; and topic errors refused it"));
  replace("errors", {});
  ASSERT_EQ(why(w.drain(options)), "no error");
  EXPECT_THAT(w.values("out"), ElementsAre(fits, fits, fits));
  EXPECT_THAT(w.values("errors"), ElementsAre(large));
}

TEST_F(Pipes, BlameOnlyTheRecordsThatValidationRefuses) {
  replace("out", {{"cleanup.policy", "compact"}, {"message.timestamp.before.max.ms", "600000"}});
  std::vector<client::Record> records;
  for (int i = 0; i < 1000; ++i)
    records.push_back({i % 2 == 0 ? std::optional(std::to_string(i)) : std::nullopt, "value"});
  records.push_back({"old", "value", {}, 1});
  w.write(0, records);
  options.errors = "errors";
  ASSERT_EQ(why(w.drain(options)), "no error");
  EXPECT_EQ(w.values("out").size(), 500u);
  EXPECT_EQ(w.values("errors").size(), 501u);
}

TEST_F(Pipes, BlameOnlyTheRecordWhoseTimestampIsInTheFuture) {
  replace("in", {{"message.timestamp.after.max.ms", "9000000000000"}});
  replace("out", {{"message.timestamp.after.max.ms", "3600000"}});
  const int64_t future = 5'000'000'000'000;
  w.write(0, {{{}, "a"}, {{}, "x", {}, future}, {{}, "b"}, {{}, "y", {}, future + 1}, {{}, "c"}});
  options.errors = "errors";
  ASSERT_EQ(why(w.drain(options)), "no error");
  EXPECT_THAT(w.values("out"), ElementsAre("a", "b", "c"));
  EXPECT_THAT(w.values("errors"), ElementsAre("x", "y"));
}

TEST_F(Pipes, StopAtAnOutputThatRefusesTransactions) {
  replace("out", {{"taffrail.check.offsets", "true"}});
  w.write_values(0, {"a"});
  options.errors = "errors";
  EXPECT_THAT(why(w.drain(options)), HasSubstr("does not accept transactions"));
  EXPECT_THAT(w.values("errors"), IsEmpty());
}

TEST_F(Pipes, StopAtDeletedInputUnlessToldToSkipIt) {
  w.write_values(0, {"before the group"});
  trim(0, 1);
  ASSERT_EQ(why(w.drain(options)), "no error");
  w.write_values(0, {"a", "b", "c"});
  trim(0, 3);
  EXPECT_THAT(why(w.drain(options)), HasSubstr("offsets 1 to 2 of in-0 were deleted"));
  options.skip_deleted = options.until_end = true;
  const auto run = w.start(0, options);
  ASSERT_EQ(why(w.await(run)), "no error");
  EXPECT_THAT(run->reports, HasSubstr("offsets 1 to 2 of in-0 were deleted"));
  EXPECT_THAT(w.values("out"), ElementsAre("c"));
}

TEST_F(Pipes, ReadAnAddedPartitionFromItsStart) {
  w.write_values(0, {"old"});
  begin_at_end();
  const auto run = w.start(0, options);
  w.world.run_for(2_s);
  w.grow("in", 3);
  w.write_values(2, {"added while it runs"});
  w.world.run_for(10_s);
  EXPECT_THAT(w.values("out"), ElementsAre("added while it runs"));
  w.stop(0, run);
  ASSERT_EQ(why(w.await(run)), "no error");
  w.grow("in", 4);
  w.write_values(3, {"added while it is down"});
  w.write_values(1, {"new"});
  w.start(0, options);
  w.world.run_for(3_s);
  EXPECT_THAT(w.values("out"),
              UnorderedElementsAre("added while it runs", "added while it is down", "new"));
}

TEST_F(Pipes, WithAnInstanceIdFindPartitionsThatWereAddedDuringARestart) {
  options.instance = "only";
  options.session_timeout = 60_s;
  w.start(0, options);
  w.world.run_for(2_s);
  w.world.kill(w.machine(0));
  w.grow("in", 3);
  w.write_values(2, {"a"});
  ASSERT_EQ(why(w.drain(options)), "no error");
  EXPECT_THAT(w.values("out"), ElementsAre("a"));
}

TEST_F(Pipes, AbortTheTransactionOfADeadPipeBeforeItsTimeout) {
  // The successor's own transactional id differs from that of the pipe that dies.
  options.instance = "b";
  pipe::Options survivor = options;
  survivor.instance = "a";
  w.start(1, survivor);
  hold_a_transaction();
  w.world.kill(w.machine(0));
  const Instant killed = w.world.now();
  w.world.run_for(options.session_timeout * 2);
  EXPECT_THAT(w.values("out"), ElementsAre("held"));
  EXPECT_LT(w.world.now() - killed, 5_s);
}

TEST_F(Pipes, WithAnInstanceIdResumeWithoutWaitingForTheSession) {
  options.instance = "only";
  options.session_timeout = 60_s;
  hold_a_transaction();
  const Instant killed = w.world.now();
  w.start(0, options);
  w.world.run_for(1_s);
  EXPECT_THAT(w.values("out"), ElementsAre("held"));
  EXPECT_LT(w.world.now() - killed, 2_s);
}

TEST_F(Pipes, StopWhenAnotherProcessTakesTheirInstanceId) {
  options.instance = "only";
  const auto first = w.start(0, options);
  w.world.run_for(2_s);
  w.start(1, options);
  EXPECT_THAT(why(w.await(first)), HasSubstr("another process uses the instance id"));
}

TEST_F(Pipes, CommitWhatIsOpenBeforeARebalanceAndBeforeTheyStop) {
  hold_a_transaction();
  options.commit_interval = 20_s;
  const auto second = w.start(1, options);
  w.world.run_for(2_s);
  EXPECT_EQ(w.committed(1), 1);
  w.world.kill(w.machine(0));
  w.world.run_for(3_s);
  w.write_values(1, {"last"});
  w.world.run_for(1_s);
  w.stop(1, second);
  ASSERT_EQ(why(w.await(second, 1_s)), "no error");
  EXPECT_THAT(w.values("out"), ElementsAre("held", "last"));
  EXPECT_EQ(w.noted("pipe.retry"), 0u);
}

TEST_F(Pipes, AreFencedAfterAPause) {
  options.instance = "a";
  w.start(0, options);
  options.instance = "b";
  w.start(1, options);
  w.world.run_for(3_s);
  // The paused pipe has no open transaction, so only its generation can fence it.
  w.world.pause(w.machine(1));
  w.write_values(1, {"once"});
  w.world.run_for(options.session_timeout + 450_ms);
  w.world.resume(w.machine(1));
  w.world.run_for(5_s);
  EXPECT_THAT(w.values("out"), ElementsAre("once"));
}

TEST_F(Pipes, KeepTheirOffsetsWhileTheInputIsIdle) {
  const auto run = w.start(0, options);
  w.write_values(0, {"a"});
  w.world.run_for(PipeWorld::kExpiry + 100_s);
  w.write_values(0, {"b"});  // The transactional id has expired.
  w.world.run_for(5_s);
  EXPECT_THAT(w.values("out"), ElementsAre("a", "b"));
  w.stop(0, run);
  ASSERT_EQ(why(w.await(run)), "no error");
  EXPECT_EQ(run->read, 2);

  options.resume_only = true;
  ASSERT_EQ(why(w.drain(options)), "no error");
  w.world.run_for(PipeWorld::kExpiry + 100_s);
  EXPECT_THAT(why(w.drain(options)), HasSubstr("group g has no offsets for topic in"));
}

TEST_F(Pipes, StopWhenTheInputIsCreatedAgain) {
  w.write_values(0, {"old"});
  const auto run = w.start(0, options);
  w.world.run_for(2_s);
  replace("in", {});
  w.write_values(0, {"new 0", "new 1"});
  EXPECT_THAT(why(w.await(run)), HasSubstr("topic in was deleted and created again"));
  ASSERT_EQ(why(w.drain(options)), "no error");
  EXPECT_THAT(w.values("out"), ElementsAre("old", "new 0", "new 1"));
}

TEST_F(Pipes, RefuseAnOffsetOfAFormerTopic) {
  w.write_values(0, {"a", "b"});
  w.with_kafka([](Task& task, client::Cluster& kafka) {
    const Instant deadline = kafka.runtime().now() + 30_s;
    client::TransactionalProducer late(kafka, {.id = "late"});
    EXPECT_TRUE(late.init(task, deadline) && late.begin() &&
                late.send_offsets(task, "g", {}, {{{"in", 0}, Offset(1)}}, deadline,
                                  pipe::offset_metadata(TopicId{1, 2}, "out")) &&
                late.commit(task, deadline));
    late.close(task);
  });
  EXPECT_THAT(why(w.drain(options)), HasSubstr("has offsets of another topic"));
}

TEST_F(Pipes, RefuseTheGroupOfAPipeToAnotherTopic) {
  w.start(0, options);
  w.world.run_for(2_s);
  options.output = "errors";
  const auto second = w.start(1, options);
  w.write_values(0, {"a"});
  w.write_values(1, {"b"});
  EXPECT_THAT(why(w.await(second)), HasSubstr("belongs to a pipe from in to out"));
  w.world.run_for(5_s);
  EXPECT_THAT(w.values("out"), ElementsAre("a", "b"));
  EXPECT_THAT(w.values("errors"), IsEmpty());
}

TEST_F(Pipes, RefuseTheGroupOfAPipeFromAnotherTopic) {
  ASSERT_EQ(why(w.drain(options)), "no error");
  options.input = "errors";
  EXPECT_THAT(why(w.drain(options)), HasSubstr("group g has offsets for topic in,"));
}

TEST_F(Pipes, StopWhenATopicIsDeleted) {
  for (const std::string topic : {"out", "in"}) {
    const auto run = w.start(0, options);
    w.world.run_for(2_s);
    w.remove(topic);
    if (topic == "out") w.write_values(0, {"a"});
    EXPECT_THAT(why(w.await(run)), HasSubstr("topic " + topic));
    w.create(topic, 2);
  }
  EXPECT_THAT(w.values("out"), ElementsAre("a"));
}

TEST_F(Pipes, BlameNoRecordForTheRegistry) {
  w.write_values(0, {"a", "b"});
  options.errors = "errors";
  int failures = 3;
  const auto unsteady = [&](Task& task, int32_t partition,
                            client::ConsumedRecord& record) -> Result<pipe::Outcome> {
    if (record.value == "b" && failures-- > 0) return fail(Errc::kUnavailable);
    return by_prefix(task, partition, record);
  };
  ASSERT_EQ(why(w.drain(options, unsteady)), "no error");
  EXPECT_THAT(w.values("out"), ElementsAre("a", "b"));

  w.write_values(0, {"c"});
  const auto broken = [](Task&, int32_t, client::ConsumedRecord&) -> Result<pipe::Outcome> {
    return fail(Errc::kInvalid, "it does not parse");
  };
  EXPECT_THAT(why(w.drain(options, broken)), HasSubstr("offset 2 of in-0: it does not parse"));
  EXPECT_THAT(w.values("errors"), IsEmpty());
}

}  // namespace
}  // namespace taffrail::test
