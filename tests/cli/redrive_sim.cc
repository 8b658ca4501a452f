// Goal: a redrive sends each dead letter back exactly once, or says why it cannot. Method: real
// dead letters of simulated brokers; redrives are repeated, cut short at many moments, and run
// together.
#include <gmock/gmock.h>

#include "admin/dead_letters.h"
#include "cli/support/queues.h"
#include "client/producer/producer.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

/// More than two transactions hold.
constexpr int kManyLetters = 1200;

void queue_with_letters(Terminal& t, int count, std::vector<std::string> flags = {}) {
  flags.insert(flags.begin(), {"queue", "create", "jobs", "-p", "1"});
  t.ok(flags);
  t.ok({"produce", "jobs"}, job_lines(count));
  reject_jobs(t, "jobs", count);
}

Result<> redrive_jobs(Task& task, client::Cluster& cluster) {
  admin::RedriveCounts counts;
  return admin::redrive(task, cluster, {"jobs", "dlq.jobs", 10_s}, {.sources = {"jobs"}}, counts);
}

TEST(Redrive, SendsEachLetterBackOnce) {
  Terminal t(1, 3);
  queue_with_letters(t, 3);
  EXPECT_THAT(t.ok({"queue", "dead", "jobs"}), ContainsRegex("jobs +0 +2 +1 .*rejected.* job-2"));
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs", "-n", "1"}), ContainsRegex("redriven +1"));
  EXPECT_THAT(t.ok({"queue", "dead", "jobs"}), AllOf(Not(HasSubstr("job-0")), HasSubstr("job-1")));
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs"}), ContainsRegex("redriven +2"));
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs"}), ContainsRegex("redriven +0"));
  EXPECT_EQ(take_all(t, "jobs"), job_lines(3));
  EXPECT_EQ(t.ok({"queue", "dead", "jobs"}), "");
  EXPECT_THAT(t.ok({"-o", "json", "queue", "dead", "jobs", "--all"}),
              HasSubstr(R"("value":"job-0")"));
}

TEST(Redrive, KeepsTheRecordAndAddressesOnlyItsQueue) {
  Terminal t(2);
  t.ok({"queue", "create", "jobs", "-p", "2"});
  t.ok({"queue", "create", "audit", "-t", "jobs", "--dead-letters", "dlq.jobs"});
  t.ok({"produce", "jobs", "-p", "1", "-k", "key", "-v", "value", "-H", "trace=7"});
  reject_jobs(t, "audit", 1);
  for (int round = 0; round < 2; ++round) {
    reject_jobs(t, "jobs", 1);
    EXPECT_THAT(t.ok({"queue", "redrive", "jobs"}), ContainsRegex("redriven +1"));
  }
  EXPECT_THAT(
      t.ok({"queue", "take", "jobs", "--idle", "3", "-f", "%p %k %v %h\\n"}),
      testing::MatchesRegex("1 key value trace=7,taffrail-group=jobs,taffrail-redrive=[0-9]+\n"));
  EXPECT_EQ(take_all(t, "audit"), "");
  EXPECT_THAT(t.ok({"queue", "dead", "audit"}), HasSubstr("value"));
}

TEST(Redrive, DoesNotHideARecordThatAWorkerPassesOnWithItsHeaders) {
  Terminal t(30);
  queue_with_letters(t, 1);
  t.ok({"queue", "create", "next", "-p", "1"});
  t.ok({"queue", "create", "audit", "-t", "jobs"});
  t.ok({"queue", "redrive", "jobs"});
  const std::string copy = t.ok({"queue", "take", "jobs", "-n", "1", "-f", "%h %v\\n"});
  ASSERT_THAT(copy, HasSubstr("taffrail-group=jobs"));
  for (const char* topic : {"next", "jobs"}) t.ok({"produce", topic, "-f", "%h %v\\n"}, copy);
  EXPECT_EQ(take_all(t, "next"), job_lines(1));
  EXPECT_EQ(take_all(t, "audit"), job_lines(1));
}

TEST(Redrive, NamesTheFilterAndLeavesItsProgressBehind) {
  Terminal t(31);
  queue_with_letters(t, 1);
  t.ok({"queue", "alter", "jobs", "--filter", "key=b"});
  EXPECT_THAT(t.type({"queue", "redrive", "jobs"}).error, HasSubstr("match its filter key=b"));
  EXPECT_THAT(t.type({"queue", "rm", "jobs", "--yes"}).error, HasSubstr("dlq.jobs.redriven"));
}

TEST(Redrive, LosesAndDoublesNothingWhenItIsKilled) {
  Terminal t(3, 3);
  queue_with_letters(t, kManyLetters);
  int killed = 0;
  Result<> done = fail(Errc::kCancelled);
  for (Duration life = 1_ms; !done && life < 60_s; life = life + life / 8, ++killed)
    as_queue_client(t, [&](Task& task, Runtime& runtime, client::Cluster& cluster) {
      Scope scope;
      runtime.spawn(scope, "redrive", [&](Task& inner) { done = redrive_jobs(inner, cluster); });
      EXPECT_TRUE(runtime.sleep_for(task, life));
      scope.cancel();
      scope.join(task);
    });
  EXPECT_TRUE(done);
  EXPECT_GT(killed, 10);
  EXPECT_EQ(in_any_order(take_all(t, "jobs")), in_any_order(job_lines(kManyLetters)));
}

TEST(Redrive, LosesAndDoublesNothingBesideAnotherRedrive) {
  int taken_over = 0;
  for (const int64_t later_ms : {0, 20, 60, 150}) {
    Terminal t(4, 3);
    queue_with_letters(t, kManyLetters);
    t.ok({"queue", "redrive", "jobs", "-n", "1"});
    as_queue_client(t, [&](Task& task, Runtime& runtime, client::Cluster& cluster) {
      Scope scope;
      for (const Duration delay : {Duration(), Duration::from_ms(later_ms)})
        runtime.spawn(scope, "redrive", [&, delay](Task& inner) {
          EXPECT_TRUE(runtime.sleep_for(inner, delay));
          const Result<> done = redrive_jobs(inner, cluster);
          if (done) return;
          EXPECT_EQ(done.error().code, Errc::kFenced) << done.error().text();
          ++taken_over;
        });
      scope.join(task);
    });
    EXPECT_EQ(in_any_order(take_all(t, "jobs")), in_any_order(job_lines(kManyLetters)));
  }
  EXPECT_GT(taken_over, 0);
}

TEST(Redrive, ReadsALetterWithoutACopyFromItsTopic) {
  Terminal t(5);
  queue_with_letters(t, 2, {"-C", "errors.deadletterqueue.copy.record.enable=false"});
  EXPECT_THAT(t.ok({"queue", "dead", "jobs"}), HasSubstr("(not copied)"));
  t.ok({"queue", "redrive", "jobs"});
  EXPECT_EQ(take_all(t, "jobs"), job_lines(2));
}

TEST(Redrive, RefusesALetterWhoseRecordIsGone) {
  Terminal t(6);
  queue_with_letters(t, 2, {"-C", "errors.deadletterqueue.copy.record.enable=false"});
  t.ok({"topic", "trim", "jobs", "--before", "1", "--yes"});
  const Said said = t.type({"queue", "redrive", "jobs"});
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(said.error,
              AllOf(HasSubstr("offset 0 of jobs-0 has been deleted"), HasSubstr("--skip-refused")));
  EXPECT_EQ(take_all(t, "jobs"), "");
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs", "--skip-refused"}),
              ContainsRegex("redriven +1\nskipped +1"));
  EXPECT_EQ(take_all(t, "jobs"), "job-1\n");
}

TEST(Redrive, RefusesOnlyTheLetterThatItsTopicRefuses) {
  Terminal t(11);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs"}, "a\n" + noisy_job(5000) + "\nb\n");
  reject_jobs(t, "jobs", 3);
  t.ok({"topic", "alter", "jobs", "-C", "max.message.bytes=2000"});
  t.world.run_for(1_s);
  const Said said = t.type({"queue", "redrive", "jobs"});
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(said.error, HasSubstr("offset 1 of dlq.jobs-0 is refused by topic jobs"));
  EXPECT_THAT(said.error, ContainsRegex("-C max.message.bytes=.*--skip-refused"));
  EXPECT_EQ(take_all(t, "jobs"), "a\n");
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs", "--skip-refused"}),
              ContainsRegex("redriven +1\nskipped +1"));
  EXPECT_EQ(take_all(t, "jobs"), "b\n");
  EXPECT_EQ(t.ok({"queue", "dead", "jobs"}), "");
}

TEST(Redrive, KeepsAnOldJobThatFitsOnlyWhenItIsCompressed) {
  Terminal t(40);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  const std::string large(3'000'000, 'x');
  as_queue_client(t, [&](Task& task, Runtime& runtime, client::Cluster& cluster) {
    client::Producer producer(cluster, {.codec = Codec::kZstd});
    const int64_t old_ms = runtime.wall_now().ms - 8 * 86'400'000;
    EXPECT_TRUE(producer.send(task, "jobs", 0, {"k", large, {}, old_ms})->wait(task));
    producer.close(task);
  });
  reject_jobs(t, "jobs", 1);
  t.world.run_for(100_s);
  EXPECT_EQ(t.ok({"consume", "jobs", "-e"}).size(), 0u);
  t.ok({"topic", "alter", "jobs", "-C", "taffrail.share.retain=false", "--yes"});
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs"}), ContainsRegex("redriven +1"));
  t.world.run_for(100_s);
  EXPECT_TRUE(take_all(t, "jobs") == large + "\n");
}

TEST(Redrive, LettersPassAJobThatTheirTopicCannotTake) {
  for (const std::string& large : {noisy_job(5000), std::string(5000, 'x')}) {
    Terminal t(41);
    t.ok({"queue", "create", "jobs", "-p", "1"});
    t.ok({"topic", "alter", "dlq.jobs", "-C", "max.message.bytes=2000", "-C",
          "compression.type=uncompressed"});
    t.ok({"produce", "jobs"}, "a\n" + large + "\nb\nc\n");
    reject_jobs(t, "jobs", 3);
    reject_jobs(t, "jobs", 1);
    t.world.run_for(10_s);
    EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}), "a\nb\nc\n");
    EXPECT_THAT(t.ok({"queue", "show", "jobs"}),
                AllOf(HasSubstr("lag: 1 record"), HasSubstr("record at offset 1"),
                      HasSubstr("max.message.bytes")));
    t.ok({"topic", "alter", "dlq.jobs", "-C", "max.message.bytes=9000"});
    t.world.run_for(10_s);
    EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}), "a\nb\nc\n" + large + "\n");
    EXPECT_THAT(t.ok({"queue", "show", "jobs"}), testing::Not(HasSubstr("still")));
  }
}

TEST(Redrive, ANewDeadLetterTopicTakesTheLargestJob) {
  Terminal t(42);
  t.ok({"topic", "create", "jobs", "-p", "1", "-C", "max.message.bytes=3000100"});
  t.ok({"queue", "create", "jobs"});
  t.ok({"produce", "jobs"}, noisy_job(3'000'000));
  reject_jobs(t, "jobs", 1);
  EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}).size(), 3'000'001u);
}

TEST(Redrive, AForgedLetterDoesNotWidenTheList) {
  Terminal t(12);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "dlq.jobs", "-v", "x", "-H", "__dlq.errors.group=jobs", "-H",
        "__dlq.errors.topic=" + std::string(100'000, 't'), "-H", "__dlq.errors.partition=0", "-H",
        "__dlq.errors.offset=0"});
  EXPECT_THAT(t.ok({"queue", "dead", "jobs"}).size(), AllOf(testing::Gt(0u), testing::Lt(1000u)));
}

TEST(Redrive, RefusesTheRecordOfANewTopicOfTheSameName) {
  Terminal t(7);
  queue_with_letters(t, 1, {"-C", "errors.deadletterqueue.copy.record.enable=false"});
  t.ok({"topic", "rm", "jobs", "--yes"});
  t.ok({"topic", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "unrelated"});
  t.ok({"queue", "seek", "jobs", "-t", "jobs", "--to", "end"});
  EXPECT_THAT(t.type({"queue", "redrive", "jobs"}).error, HasSubstr("newer than the letter"));
  EXPECT_EQ(take_all(t, "jobs"), "");
}

TEST(Redrive, RefusesALetterThatNamesATopicOutsideTheQueue) {
  Terminal t(8);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"topic", "create", "other", "-p", "1"});
  t.ok({"produce", "dlq.jobs", "-v", "x", "-H", "__dlq.errors.group=jobs", "-H",
        "__dlq.errors.topic=other", "-H", "__dlq.errors.partition=0", "-H",
        "__dlq.errors.offset=0"});
  EXPECT_THAT(t.type({"queue", "redrive", "jobs"}).error, HasSubstr("names topic other"));
  EXPECT_EQ(t.ok({"consume", "other", "-e"}), "");
}

TEST(Redrive, BeginsAgainInANewDeadLetterTopic) {
  Terminal t(9);
  queue_with_letters(t, 1);
  t.ok({"queue", "redrive", "jobs"});
  t.ok({"topic", "rm", "dlq.jobs", "--yes"});
  t.ok({"queue", "alter", "jobs", "--dead-letters", "dlq.jobs"});
  reject_jobs(t, "jobs", 1);
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs"}), ContainsRegex("redriven +1"));
}

TEST(Redrive, ReplacesNewerRecordsOfACompactedTopicOnlyIfAllowed) {
  Terminal t(33);
  t.ok({"topic", "create", "jobs", "-p", "1", "-C", "cleanup.policy=compact"});
  t.ok({"queue", "create", "jobs"});
  t.ok({"produce", "jobs", "-k", "key", "-v", "old"});
  reject_jobs(t, "jobs", 1);
  EXPECT_THAT(t.type({"queue", "redrive", "jobs"}).error, HasSubstr("--allow-compacted"));
  EXPECT_EQ(take_all(t, "jobs"), "");
  t.ok({"queue", "redrive", "jobs", "--allow-compacted"});
  EXPECT_EQ(take_all(t, "jobs"), "old\n");
}

TEST(Redrive, RefusesConfigsUnderWhichLettersCouldDouble) {
  Terminal t(10);
  queue_with_letters(t, 1, {"-C", "share.isolation.level=read_uncommitted"});
  EXPECT_THAT(t.type({"queue", "redrive", "jobs"}).error, HasSubstr("--allow-duplicates"));
  t.ok({"topic", "create", "dlq.jobs.redriven", "-p", "1"});
  EXPECT_THAT(t.type({"queue", "redrive", "jobs", "--allow-duplicates"}).error,
              HasSubstr("cleanup.policy=compact"));
  t.ok({"topic", "rm", "dlq.jobs.redriven", "--yes"});
  t.ok({"queue", "redrive", "jobs", "--allow-duplicates"});
  EXPECT_EQ(take_all(t, "jobs"), job_lines(1));
}

}  // namespace
}  // namespace taffrail::cli::test
