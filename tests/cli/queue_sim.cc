// Goal: people can create a queue, work on it, see why it stands still, and are told what to do
// after a mistake. Method: commands as they are typed, against simulated brokers.
#include <gmock/gmock.h>

#include "admin/health/health.h"
#include "admin/queues.h"
#include "cli/support/queues.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

TEST(Queue, DeliversWhatIsProducedBeforeItsFirstWorker) {
  Terminal t(1, 3);
  EXPECT_THAT(t.type({"queue", "ls"}).error, HasSubstr("no queues yet"));
  EXPECT_THAT(t.ok({"queue", "create", "jobs", "-p", "6"}), HasSubstr("dlq.jobs"));
  t.ok({"produce", "jobs"}, job_lines(250));
  EXPECT_THAT(t.ok({"queue", "ls"}), ContainsRegex("jobs +jobs +0 +250 .*no_members"));
  EXPECT_EQ(in_any_order(take_all(t, "jobs")), in_any_order(job_lines(250)));
  EXPECT_EQ(take_all(t, "jobs"), "");
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}),
              AllOf(HasSubstr("members 0"), HasSubstr("lag: 0 records"), Not(HasSubstr("still"))));
}

TEST(Queue, BeginsAfterExistingRecordsUnlessToldOtherwise) {
  Terminal t(2);
  t.ok({"produce", "t", "-v", "old"});
  EXPECT_THAT(t.type({"queue", "create", "late", "-t", "t"}).error, HasSubstr("--to start"));
  t.ok({"queue", "create", "early", "-t", "t", "--from", "start"});
  t.ok({"produce", "t", "-v", "new"});
  EXPECT_EQ(take_all(t, "late"), "new\n");
  EXPECT_EQ(in_any_order(take_all(t, "early")), in_any_order("old\nnew\n"));
}

TEST(Queue, TakeLocksNoMoreRecordsThanItPrints) {
  Terminal t(3, 3);
  t.ok({"queue", "create", "jobs", "-p", "3"});
  for (const char* partition : {"0", "1", "2"})
    t.ok({"produce", "jobs", "-p", partition}, "a\nb\n");
  for (int i = 0; i < 6; ++i)
    EXPECT_THAT(t.ok({"-o", "json", "queue", "take", "jobs", "-n", "1"}),
                testing::StartsWith(R"({"delivery_count":1,"topic":"jobs")"));
  EXPECT_EQ(take_all(t, "jobs"), "");
}

TEST(Queue, TakeAcceptsNothingThatItCouldNotWrite) {
  Terminal t(4);
  t.ok({"queue", "create", "jobs", "-p", "1", "--backoff", "0"});
  t.ok({"produce", "jobs"}, "a\nb\n");
  t.host.broken_output = Error{Errc::kNoSpace, "the disk is full"};
  const Said said = t.type({"queue", "take", "jobs"});
  EXPECT_EQ(said.code, ExitCode::kFailed);
  EXPECT_THAT(said.error, HasSubstr("used up an attempt"));
  t.host.broken_output.reset();
  EXPECT_EQ(take_all(t, "jobs"), "a\nb\n");
}

TEST(Queue, TakeKeepsItsLocksWhileItsReaderIsSlow) {
  Terminal t(16, 3);
  t.ok({"queue", "create", "jobs", "-p", "3", "--lock", "15s"});
  for (const char* partition : {"0", "1", "2"}) t.ok({"produce", "jobs", "-p", partition}, "a\n");
  t.meanwhile = [&](Task&, Runtime& runtime) {
    t.host.before_output = [&runtime](Task& task) { return runtime.sleep_for(task, 20_s); };
  };
  const Said said = t.type({"queue", "take", "jobs", "-n", "3"}, "", 120_s);
  t.meanwhile = nullptr;
  t.host.before_output = nullptr;
  EXPECT_EQ(said.code, ExitCode::kOk) << said.error;
  EXPECT_EQ(said.out, "a\na\na\n");
  EXPECT_EQ(take_all(t, "jobs"), "");
}

TEST(Queue, TakeRejectsNothingWithoutDeadLetters) {
  Terminal t(17);
  t.ok({"queue", "create", "jobs", "-p", "1", "--no-dead-letters"});
  t.ok({"produce", "jobs", "-v", "a"});
  EXPECT_THAT(t.type({"queue", "take", "jobs", "--reject", "-n", "1"}).error,
              HasSubstr("keeps no dead letters"));
  EXPECT_EQ(take_all(t, "jobs"), "a\n");
}

TEST(Queue, CountsTheLagOfAPartitionThatWasAddedWithoutWorkers) {
  Terminal t(21, 3);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"topic", "grow", "jobs", "2"});
  t.world.run_for(1_s);
  t.ok({"produce", "jobs", "-p", "1"}, job_lines(7));
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}), HasSubstr("lag: 7 records"));
}

TEST(Queue, OpensInAnAddedPartitionOnceItsCoordinatorCanAppendAgain) {
  Terminal t(24);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"topic", "alter", "__consumer_offsets", "-C", "max.message.bytes=100"});
  t.ok({"topic", "grow", "jobs", "2"});
  t.world.run_for(1_s);
  t.ok({"produce", "jobs", "-p", "1"}, job_lines(7));
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}), HasSubstr("lag: 0 records"));
  t.ok({"topic", "alter", "__consumer_offsets", "-C", "max.message.bytes=1000000"});
  t.world.run_for(3_s);
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}), HasSubstr("lag: 7 records"));
}

TEST(Queue, SeekCoversAPartitionThatWasAddedWithoutWorkers) {
  Terminal t(18);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"topic", "grow", "jobs", "2"});
  t.world.run_for(1_s);
  t.ok({"produce", "jobs", "-p", "1", "-v", "old"});
  t.ok({"queue", "seek", "jobs", "--to", "end"});
  EXPECT_EQ(take_all(t, "jobs"), "");
}

TEST(Queue, AlterLeavesCopyingOffAndWarnsOfATopicThatDeletesLetters) {
  Terminal t(19);
  t.ok({"queue", "create", "jobs", "-C", "errors.deadletterqueue.copy.record.enable=false"});
  t.ok({"topic", "create", "dlq.other", "-C", "retention.ms=60000"});
  EXPECT_THAT(t.type({"queue", "alter", "jobs", "--dead-letters", "dlq.other"}).error,
              HasSubstr("retention.ms=60000, so it can delete dead letters"));
  EXPECT_THAT(t.ok({"queue", "show", "jobs", "--configs"}),
              ContainsRegex("copy.record.enable +false"));
}

TEST(Queue, CreateNamesWhatItInheritsAndWhatItMoves) {
  Terminal t(20);
  t.ok({"queue", "create", "jobs", "-p", "1", "--filter", "key=a"});
  t.ok({"group", "rm", "jobs", "--yes"});
  EXPECT_THAT(t.type({"queue", "create", "jobs", "--from", "7"}).error,
              AllOf(HasSubstr("taffrail.share.filter=key=a"), HasSubstr("7 is out of range")));
}

TEST(Queue, KeepsDeadLettersWhateverTheClustersDefaults) {
  Terminal t(33);
  t.ok({"cluster", "config", "-C", "log.retention.bytes=1000", "-C", "log.segment.bytes=1MiB", "-C",
        "log.cleanup.policy=compact"});
  EXPECT_THAT(t.type({"queue", "create", "jobs", "-p", "1"}).error,
              AllOf(HasSubstr("jobs inherits retention.bytes=1000"), Not(HasSubstr("compacted"))));
  t.ok({"topic", "alter", "jobs", "-C", "retention.bytes=1GiB"});
  EXPECT_EQ(t.type({"queue", "show", "jobs"}).error, "");
  for (int i = 0; i < 6; ++i) t.ok({"produce", "jobs"}, std::string(500'000, 'x'));
  reject_jobs(t, "jobs", 6);
  t.world.run_for(600_s);
  EXPECT_THAT(t.ok({"queue", "redrive", "jobs"}), ContainsRegex("redriven +6"));
}

// A command whose offset is out of range writes a note about it between its plan and its change.
TEST(Queue, OpensAPartitionThatIsAddedWhileItsTopicJoins) {
  Terminal t(34, 3);
  const std::vector<std::string> commands[] = {
      {"queue", "create", "jobs", "--from", "7", "-t", "first"},
      {"queue", "seek", "jobs", "--to", "7", "-t", "second"}};
  for (const auto& words : commands) {
    const std::string& topic = words.back();
    t.ok({"topic", "create", topic, "-p", "1"});
    t.world.run_for(1_s);
    const auto grow = [&](Task& task, client::Cluster& cluster, Instant deadline) {
      EXPECT_TRUE(client::Admin(cluster).grow_topic(task, topic, 2, deadline));
    };
    const Said said = t.type_with_step(words, grow);
    EXPECT_EQ(said.code, ExitCode::kOk) << said.error;
    t.ok({"produce", topic, "-p", "1", "-v", "a"});
    EXPECT_EQ(t.ok({"queue", "take", "jobs", "--idle", "12"}), "a\n") << topic;
  }
}

TEST(Queue, CreateDoesNotResetAQueueThatWasCreatedMeanwhile) {
  Terminal t(35);
  t.ok({"topic", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  const auto open = [](Task& task, client::Cluster& cluster, Instant deadline) {
    EXPECT_TRUE(client::QueueAdmin(cluster).set_offsets(task, "jobs", {{{"jobs", 0}, Offset(0)}},
                                                        deadline));
  };
  EXPECT_EQ(t.type_with_step({"queue", "create", "jobs", "--from", "7"}, open).code, ExitCode::kOk);
  EXPECT_EQ(take_all(t, "jobs"), "a\n");
}

TEST(Queue, NamesItsDelayAndTheRecordsThatASeekSkips) {
  Terminal t(36);
  t.ok({"queue", "create", "jobs", "-p", "1", "--delay", "90"});
  t.ok({"produce", "jobs"}, job_lines(5));
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}),
              AllOf(HasSubstr("delay: 90000 ms"), HasSubstr("taffrail queue dead jobs")));
  EXPECT_THAT(t.type({"queue", "seek", "jobs", "--to", "2"}).error, HasSubstr("2 unfinished"));
  EXPECT_THAT(t.type({"queue", "seek", "jobs", "--to", "end"}).error, HasSubstr("3 unfinished"));
  EXPECT_EQ(t.type({"queue", "seek", "jobs", "--to", "start"}).error, "");
}

TEST(Queue, AReleaseUsesUpOneAttempt) {
  Terminal t(5);
  t.ok({"queue", "create", "jobs", "-p", "1", "--backoff", "0"});
  t.ok({"produce", "jobs", "-v", "a"});
  EXPECT_EQ(t.ok({"queue", "take", "jobs", "--release", "-n", "9"}), "a\n");
  EXPECT_THAT(t.ok({"-o", "json", "queue", "take", "jobs", "-n", "1"}),
              HasSubstr(R"("delivery_count":2)"));
}

TEST(Queue, TakeLeavesItsGroupAtCtrlC) {
  Terminal t(6);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  const Said said = t.type({"queue", "take", "jobs"}, "", 10_s);
  EXPECT_EQ(said.code, ExitCode::kOk) << said.error;
  EXPECT_EQ(said.out, "a\n");
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}), AllOf(HasSubstr("members 0"), HasSubstr("lag: 0")));
}

TEST(Queue, EscapesRecordsOnlyForATerminal) {
  Terminal t(7);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs"}, "\x1b[2J\n\x1b[2J\n");
  EXPECT_EQ(t.ok({"queue", "take", "jobs", "-n", "1"}), "\x1b[2J\n");
  t.host.on_terminal = true;
  EXPECT_EQ(t.ok({"queue", "take", "jobs", "-n", "1", "--reject", "-f", "%V %v\\n"}),
            "4 \\x1b[2J\n");
  t.world.run_for(3_s);
  EXPECT_THAT(t.ok({"queue", "dead", "jobs"}),
              AllOf(HasSubstr("\\x1b[2J"), Not(HasSubstr("\x1b"))));
}

TEST(Queue, SeekDeliversRecordsAgain) {
  Terminal t(8);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs"}, "a\nb\nc\n");
  EXPECT_EQ(take_all(t, "jobs"), "a\nb\nc\n");
  EXPECT_THAT(t.ok({"queue", "seek", "jobs", "--to", "1", "--dry-run"}),
              ContainsRegex("jobs +0 +3 +1"));
  EXPECT_EQ(take_all(t, "jobs"), "");
  t.ok({"queue", "seek", "jobs", "--to", "1"});
  EXPECT_EQ(take_all(t, "jobs"), "b\nc\n");
}

TEST(Queue, RemovalKeepsTheTopicsAndForgetsTheConfigs) {
  Terminal t(9);
  t.ok({"queue", "create", "jobs", "-p", "1", "--backoff", "2s", "--delay", "1"});
  t.ok({"queue", "alter", "jobs", "--attempts", "3"});
  EXPECT_THAT(t.ok({"queue", "show", "jobs", "--configs"}),
              AllOf(ContainsRegex("backoff.ms +2000 +yes"), ContainsRegex("count.limit +3 +yes")));
  t.ok({"produce", "other", "-v", "x"});
  t.ok({"queue", "seek", "jobs", "-t", "other", "--to", "start"});
  EXPECT_THAT(t.ok({"queue", "ls"}), HasSubstr("jobs,other"));
  t.ok({"queue", "rm", "jobs", "-t", "other", "--yes"});
  EXPECT_THAT(t.ok({"queue", "ls"}), Not(HasSubstr("other")));
  EXPECT_THAT(t.type({"queue", "rm", "jobs", "--yes"}).error, HasSubstr("kept: jobs, dlq.jobs"));
  EXPECT_EQ(t.ok({"queue", "ls", "--names"}), "");
  t.ok({"queue", "create", "jobs"});
  // A config that Kafka lacks is described only while it is set.
  EXPECT_THAT(t.ok({"queue", "show", "jobs", "--configs"}),
              AllOf(ContainsRegex("backoff.ms +5000"), Not(HasSubstr("delay.ms")),
                    ContainsRegex("count.limit +5 +no")));
}

TEST(Queue, MistakesSayWhatToDoAndLeaveNothingBehind) {
  Terminal t(10);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  t.ok({"produce", "other", "-v", "a"});
  t.ok({"consume", "jobs", "-e", "-g", "readers"});
  const std::string topics = t.ok({"topic", "ls", "--names"});
  const std::pair<std::vector<std::string>, const char*> mistakes[] = {
      {{"queue", "create", "jobs", "--attempts", "3"}, "taffrail queue alter"},
      {{"queue", "create", "jobs", "-t", "other"}, "other topics"},
      {{"queue", "create", "readers"}, "readers is a consumer group"},
      {{"queue", "create", "q", "-t", "absent"}, "absent"},
      {{"queue", "create", "q", "--attempts", "999"}, "share.delivery.count.limit"},
      {{"queue", "create", "q", "--attempts", "3", "-C", "share.delivery.count.limit=4"}, "twice"},
      {{"queue", "create", "q", "-C", "taffrail.share.backof.ms=1"}, "did you mean"},
      {{"queue", "create", "q", "-C", "retention.ms=1"}, "taffrail topic alter"},
      {{"queue", "create", "q", "--dead-letters", "failed"}, "must begin with"},
      {{"queue", "create", "q", "-t", "dlq.jobs", "--dead-letters", "dlq.jobs"}, "cannot go there"},
      {{"queue", "seek", "jobs", "-t", "dlq.jobs", "--to", "start"}, "cannot read it"},
      {{"queue", "alter", "jobs", "--default", "backoff"}, "mean taffrail.share.backoff.ms?"},
      {{"queue", "seek", "jobs", "-t", "jobs", "-p", "7", "--to", "end"}, "queue show jobs"},
      {{"queue", "seek", "jobs", "-t", "other", "-p", "0", "--to", "start"}, "whole topic"},
      {{"queue", "create", std::string(240, 'q')}, "too long"},
      {{"queue", "create", "q", "-C", "share.auto.offset.reset=earliest"}, "--from start"},
      {{"topic", "alter", "jobs", "-C", "taffrail.share.order=key"}, "taffrail queue alter"},
      {{"consume", "jobs", "-g", "jobs"}, "taffrail queue take jobs"},
      {{"queue", "ls", "--json"}, "-o json"},
      {{"queue", "take", "job"}, "taffrail queue create"},
      {{"queue", "take", "jobs", "--reject"}, "need --count"},
      {{"queue", "rm", "jobs"}, "--yes"},
      {{"queue", "rm", "readers", "--yes"}, "readers is a consumer group"},
      {{"group", "seek", "jobs", "--to", "start"}, "taffrail queue seek"}};
  for (const auto& [words, hint] : mistakes) {
    const Said said = t.type(words);
    EXPECT_NE(said.code, ExitCode::kOk) << testing::PrintToString(words);
    EXPECT_THAT(said.error, HasSubstr(hint));
  }
  EXPECT_EQ(t.ok({"topic", "ls", "--names"}), topics);
  EXPECT_EQ(t.ok({"group", "ls", "--names"}), "jobs\nreaders\n");
}

TEST(Queue, QuotesItsNameInASuggestedCommand) {
  Terminal t(32);
  t.ok({"produce", "jobs", "-v", "a"});
  EXPECT_THAT(t.type({"queue", "create", "a b;c", "-t", "jobs", "--no-dead-letters"}).error,
              HasSubstr("queue seek 'a b;c' --to start"));
}

TEST(Queue, ANumberInAFlagMeansSeconds) {
  Terminal t(23);
  EXPECT_THAT(
      t.ok({"queue", "create", "jobs", "--delay", "60", "--backoff", "0.5", "--lock", "45"}),
      AllOf(ContainsRegex("delay.ms.+60000"), ContainsRegex("backoff.ms.+500"),
            ContainsRegex("duration.ms.+45000")));
  const std::pair<std::vector<std::string>, const char*> mistakes[] = {
      {{"queue", "alter", "jobs", "--delay", "5mins"}, "--delay"},
      {{"queue", "alter", "jobs", "--attempts", "five"}, "--attempts"},
      {{"queue", "alter", "jobs", "--filter", "header.region = eu"}, "without spaces"},
      {{"queue", "alter", "jobs", "--order-by-key=false"}, "--default taffrail.share.order"}};
  for (const auto& [words, hint] : mistakes) {
    const Said said = t.type(words);
    EXPECT_EQ(said.code, ExitCode::kUsage) << hint;
    EXPECT_THAT(said.error, HasSubstr(hint));
  }
}

TEST(Queue, HasNoLagAfterItsRedrivenRecordIsAccepted) {
  Terminal t(24);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  reject_jobs(t, "jobs", 1);
  const std::vector<std::string> letters{"-o", "json", "queue", "dead", "jobs", "--all"};
  EXPECT_THAT(t.ok(letters), HasSubstr(R"("pending":true)"));
  t.ok({"queue", "redrive", "jobs"});
  EXPECT_THAT(t.ok(letters), HasSubstr(R"("pending":false)"));
  t.ok({"queue", "take", "jobs", "-n", "1"});
  t.world.run_for(4_s);
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}), AllOf(HasSubstr("lag: 0"), Not(HasSubstr("still"))));
}

TEST(Queue, CountsOnlyRetriesAndDelayedRecordsAsWaiting) {
  Terminal t(25);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "late", "-H", "taffrail-deliver-at=99999999999999"});
  t.ok({"produce", "jobs"}, job_lines(10));
  t.ok({"queue", "take", "jobs", "-n", "1", "--release"});
  EXPECT_THAT(t.ok({"-o", "json", "queue", "show", "jobs"}),
              HasSubstr(R"("new":9,"locked":0,"waiting":2)"));
}

TEST(Queue, NamesWhatCanLoseItsRecords) {
  Terminal t(26);
  t.ok({"topic", "create", "t", "-C", "cleanup.policy=compact"});
  const auto risks =
      AllOf(HasSubstr("alter t -C taffrail.share.retain=true"),
            HasSubstr("alter t -C taffrail.share.headers=true"), HasSubstr("is compacted"));
  const Said created = t.type({"queue", "create", "q", "-t", "t", "-t", "t", "--filter", "key=a"});
  EXPECT_THAT(created.error, risks);
  EXPECT_THAT(created.out, Not(HasSubstr("t,t")));
  const Said shown = t.type({"queue", "show", "q"});
  EXPECT_THAT(shown.error, risks);
  EXPECT_THAT(shown.out, HasSubstr("filter: key=a"));
  t.ok({"queue", "create", "jobs"});
  EXPECT_EQ(t.type({"queue", "show", "jobs"}).error, "");
  EXPECT_THAT(t.type({"queue", "alter", "jobs", "--dead-letters", "dlq.new"}).error,
              HasSubstr("stay in topic dlq.jobs"));
}

TEST(Queue, SaysHowToGoOnAfterItsTopicIsDeleted) {
  Terminal t(27);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  reject_jobs(t, "jobs", 1);
  t.ok({"topic", "rm", "jobs", "--yes"});
  t.world.run_for(3_s);
  const auto advice = HasSubstr("taffrail queue seek jobs --topic");
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}), advice);
  EXPECT_THAT(t.type({"queue", "take", "jobs"}).error, AllOf(advice, HasSubstr("deleted")));
  EXPECT_THAT(t.type({"queue", "redrive", "jobs"}).error, advice);
}

TEST(Queue, GroupCommandsCountUnfinishedRecords) {
  Terminal t(11);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs"}, job_lines(5));
  t.ok({"queue", "take", "jobs", "-n", "2"});
  EXPECT_THAT(t.ok({"group", "ls"}), ContainsRegex("jobs +share +Empty"));
  EXPECT_THAT(t.ok({"group", "show", "jobs"}),
              AllOf(HasSubstr("type share"), HasSubstr("lag: 3 records"), HasSubstr("no members"),
                    HasSubstr("taffrail queue show")));
  EXPECT_THAT(t.ok({"group", "lag", "jobs"}), HasSubstr("total lag: 3 records"));
  t.ok({"group", "rm", "jobs", "--yes"});
  EXPECT_EQ(t.type({"queue", "show", "jobs"}).code, ExitCode::kNotFound);
}

TEST(Queue, IsNeitherRemovedNorResetWhileItsDeadLettersAreStuck) {
  Terminal t(22);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  t.ok({"topic", "rm", "dlq.jobs", "--yes"});
  t.world.run_for(1_s);
  reject_jobs(t, "jobs", 1);
  EXPECT_THAT(t.type({"queue", "rm", "jobs", "--yes"}).error, HasSubstr("--no-dead-letters"));
  EXPECT_THAT(t.type({"queue", "seek", "jobs", "--to", "start"}).error, HasSubstr("1 dead letter"));
  t.ok({"queue", "alter", "jobs", "--no-dead-letters"});
  t.world.run_for(10_s);
  t.ok({"queue", "rm", "jobs", "--yes"});
}

/// Leaves the queue "jobs" with a dead letter in jobs-0 that cannot be written.
void block_a_dead_letter(Terminal& t) {
  t.ok({"queue", "create", "jobs", "-p", "2"});
  t.ok({"topic", "alter", "dlq.jobs", "-C", "errors.deadletterqueue.group.enable=false"});
  t.ok({"produce", "jobs", "-p", "0", "-v", "a"});
  reject_jobs(t, "jobs", 1);
}

/// Sends DeleteGroups without the checks of `queue rm`, as Kafka's tools do.
void delete_jobs_in_vain(Terminal& t) {
  as_queue_client(t, [](Task& task, Runtime& runtime, client::Cluster& cluster) {
    EXPECT_FALSE(client::GroupAdmin(cluster).remove(task, "jobs", runtime.now() + 8_s));
  });
}

TEST(Queue, IsShownWhileItsDeletionWaitsAndEndsWhenItsLettersAreGivenUp) {
  Terminal t(26, 3);
  block_a_dead_letter(t);
  delete_jobs_in_vain(t);
  EXPECT_THAT(t.ok({"group", "ls"}), HasSubstr("jobs"));
  EXPECT_THAT(t.ok({"queue", "ls"}), ContainsRegex("jobs +jobs +0 +1 .*deleting"));
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}),
              AllOf(HasSubstr("stands still in jobs-0"), HasSubstr("is being deleted"),
                    HasSubstr("errors.deadletterqueue.group.enable")));
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, AllOf(ContainsRegex("queue stalled +jobs in jobs-0"),
                              HasSubstr("--no-dead-letters")));
  EXPECT_THAT(t.type({"queue", "rm", "jobs", "--yes"}).error, HasSubstr("--no-dead-letters"));
  t.ok({"queue", "alter", "jobs", "--no-dead-letters"});
  t.world.run_for(10_s);
  EXPECT_THAT(t.type({"queue", "ls"}).error, HasSubstr("no queues yet"));
  EXPECT_THAT(t.ok({"cluster", "health"}), Not(HasSubstr("jobs")));
  EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}), "");
  // The queue keeps no records any more.
  t.ok({"topic", "alter", "jobs", "-C", "retention.ms=1000"});
  t.world.run_for(600_s);
  EXPECT_EQ(t.ok({"consume", "jobs", "-e"}), "");
}

TEST(Queue, IsNeitherTakenFromNorRedrivenWhileItsDeletionWaits) {
  Terminal t(29);
  block_a_dead_letter(t);
  delete_jobs_in_vain(t);
  EXPECT_THAT(t.type({"queue", "take", "jobs", "--idle", "1"}).error,
              HasSubstr("is being deleted"));
  EXPECT_THAT(t.type({"queue", "redrive", "jobs"}).error, HasSubstr("is being deleted"));
  t.ok({"queue", "alter", "jobs", "--no-dead-letters"});
  t.world.run_for(10_s);
  EXPECT_THAT(t.type({"queue", "ls"}).error, HasSubstr("no queues yet"));
}

TEST(Queue, IsNotRevivedByASeekOfOnePartitionWhileItsDeletionWaits) {
  Terminal t(29);
  block_a_dead_letter(t);
  delete_jobs_in_vain(t);
  EXPECT_THAT(t.type({"queue", "seek", "jobs", "-t", "jobs", "-p", "1", "--to", "start"}).error,
              HasSubstr("of jobs-0, so nothing was changed"));
  t.ok({"queue", "alter", "jobs", "--no-dead-letters"});
  t.world.run_for(10_s);
  EXPECT_THAT(t.type({"queue", "ls"}).error, HasSubstr("no queues yet"));
}

TEST(Queue, IsDeletedOnceItsLettersCanBeWritten) {
  Terminal t(27);
  block_a_dead_letter(t);
  t.ok({"topic", "rm", "dlq.jobs", "--yes"});
  delete_jobs_in_vain(t);
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}),
              AllOf(HasSubstr("is being deleted"), HasSubstr("taffrail topic create dlq.jobs")));
  t.ok({"topic", "create", "dlq.jobs", "-C", "errors.deadletterqueue.group.enable=true"});
  t.world.run_for(15_s);
  EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}), "a\n");
  EXPECT_THAT(t.type({"queue", "ls"}).error, HasSubstr("no queues yet"));
}

TEST(Queue, SaysThatAResetWaitsForItsDeadLetters) {
  Terminal t(28);
  block_a_dead_letter(t);
  as_queue_client(t, [](Task& task, Runtime& runtime, client::Cluster& cluster) {
    EXPECT_FALSE(client::QueueAdmin(cluster).set_offsets(task, "jobs", {{{"jobs", 0}, Offset(0)}},
                                                         runtime.now() + 8_s));
  });
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}),
              AllOf(HasSubstr("resetting"), HasSubstr("--no-dead-letters")));
  t.ok({"queue", "alter", "jobs", "--no-dead-letters"});
  t.world.run_for(10_s);
  EXPECT_EQ(take_all(t, "jobs"), "a\n");
}

TEST(Queue, ASeekSparesAnotherTopicOfTheSameName) {
  Terminal t(28);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  as_queue_client(t, [](Task& task, Runtime& runtime, client::Cluster& cluster) {
    const Instant deadline = runtime.now() + 20_s;
    const auto seek_with_id_of = [&](const std::string& topic) {
      return client::QueueAdmin(cluster).set_offsets(
          task, "jobs", {{{"jobs", 0}, Offset(0)}}, deadline,
          {{"jobs", cluster.topic(task, topic, deadline).value().id}});
    };
    EXPECT_TRUE(seek_with_id_of("jobs"));
    EXPECT_FALSE(seek_with_id_of("dlq.jobs"));
  });
}

// The config names the topic before the queue opens there.
TEST(Queue, StallsInsteadOfLoopingThroughItsOwnDeadLetters) {
  Terminal t(25);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  as_queue_client(t, [](Task& task, Runtime& runtime, client::Cluster& cluster) {
    EXPECT_TRUE(client::QueueAdmin(cluster).set_offsets(
        task, "jobs", {{{"dlq.jobs", 0}, Offset(0)}}, runtime.now() + 10_s));
  });
  t.ok({"produce", "jobs", "-v", "a"});
  reject_jobs(t, "jobs", 2);
  EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}), "a\n");
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, AllOf(ContainsRegex("queue stalled +jobs in dlq.jobs-0"),
                              HasSubstr("reads its own dead-letter topic")));
  t.ok({"queue", "alter", "jobs", "--dead-letters", "dlq.other"});
  t.world.run_for(10_s);
  EXPECT_EQ(t.ok({"consume", "dlq.other", "-e"}), "a\n");
  EXPECT_THAT(t.ok({"queue", "show", "jobs"}), HasSubstr("lag: 0 records"));
}

TEST(Queue, HealthNamesAMissingDeadLetterTopic) {
  Terminal t(12, 3);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  t.world.run_for(5_s);
  EXPECT_THAT(t.ok({"cluster", "health"}), Not(HasSubstr("dead-letter")));
  t.ok({"topic", "rm", "dlq.jobs", "--yes"});
  t.world.run_for(1_s);
  EXPECT_THAT(t.ok({"cluster", "health"}), HasSubstr("no dead-letter topic")) << "only a note";
  EXPECT_THAT(t.type({"queue", "dead", "jobs"}).error, HasSubstr("taffrail topic create dlq.jobs"));
  reject_jobs(t, "jobs", 1);
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, HasSubstr("taffrail topic create dlq.jobs"));
  t.ok({"queue", "alter", "jobs", "--dead-letters", "dlq.jobs"});
  t.world.run_for(30_s);
  EXPECT_THAT(t.ok({"cluster", "health"}), Not(HasSubstr("dead-letter")));
  EXPECT_THAT(t.ok({"queue", "dead", "jobs"}), HasSubstr("rejected"));
}

TEST(Queue, HealthGivesTheLeadersReasonForAStall) {
  Terminal t(13);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"topic", "alter", "dlq.jobs", "-C", "errors.deadletterqueue.group.enable=false"});
  t.ok({"produce", "jobs", "-v", "a"});
  reject_jobs(t, "jobs", 1);
  const Said said = t.type({"cluster", "health"});
  EXPECT_EQ(said.code, ExitCode::kUnhealthy);
  EXPECT_THAT(said.out, AllOf(ContainsRegex("queue stalled +jobs in jobs-0"),
                              HasSubstr("errors.deadletterqueue.group.enable")));
  EXPECT_THAT(t.ok({"-o", "json", "queue", "show", "jobs"}),
              AllOf(HasSubstr(R"("dying":1)"), HasSubstr(R"("stall":"dead_letters")")));
  EXPECT_THAT(t.ok({"-o", "json", "queue", "ls"}), HasSubstr(R"("stall":"dead_letters")"));
}

TEST(Queue, HealthNamesAQueueBeyondThePartitionsLimit) {
  NodeConfig config;
  config.queues.per_partition_max = 3;
  Terminal t(14, 1, config);
  t.ok({"topic", "create", "t", "-p", "1"});
  for (int i = 0; i < 3; ++i)
    t.ok({"queue", "create", "q" + std::to_string(i), "-t", "t", "--no-dead-letters"});
  const Said created = t.type({"queue", "create", "extra", "-t", "t", "--no-dead-letters"});
  EXPECT_NE(created.code, ExitCode::kOk);
  EXPECT_THAT(created.error, HasSubstr("taffrail queue show"));
  EXPECT_THAT(t.type({"cluster", "health"}).out, ContainsRegex("queue refused +extra in t-0"));
}

TEST(Queue, AnOpeningIsNotTakenForAMissingLeader) {
  Terminal t(23, 3);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  std::map<std::string, admin::QueueStall::Cause> seen;
  t.meanwhile = [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    while (const auto states =
               client::QueueAdmin(cluster).states(task, "jobs", runtime.now() + 5_s))
      for (const auto& [at, state] : *states)
        if (const auto stall = admin::stall_of(state))
          seen[std::string(admin::stall_name_in(state))] = stall->cause;
    cluster.close(task);
  };
  t.ok({"queue", "seek", "jobs", "--to", "end"});
  EXPECT_THAT(seen, testing::ElementsAre(testing::Pair("opening", admin::QueueStall::kRefused)));
  const Error no_leader = client::kafka_error(protocol::ErrorCode::kLeaderNotAvailable, "why");
  EXPECT_EQ(admin::stall_of(std::unexpected(no_leader))->cause, admin::QueueStall::kUnavailable);
}

/// Counts the requests that only a report on queues needs.
class QueueRequestCounter final : public client::WireObserver {
 public:
  explicit QueueRequestCounter(int& count) : count_(count) {}
  void on_request(const std::vector<Slice>& frame) override {
    ByteReader header(frame.front());
    header.i32();
    const auto key = static_cast<protocol::ApiKey>(header.i16());
    count_ += key == protocol::ApiKey::kListGroups || key == protocol::ApiKey::kShareGroupDescribe;
  }
  void on_response(const Slice&) override {}
  int16_t choose_version(protocol::ApiKey, int16_t highest) const override { return highest; }

 private:
  int& count_;
};

TEST(Queue, HealthAsksForQueuesOnlyIfThereAreSome) {
  Terminal t(15, 3);
  t.ok({"produce", "t", "-v", "a"});
  t.ok({"consume", "t", "-e", "-g", "readers"});
  int count = 0;
  t.cluster.observe_clients = [&](const Endpoint&, const std::string&) {
    return std::make_unique<QueueRequestCounter>(count);
  };
  const auto check = [](Task& task, Runtime& runtime, client::Cluster& cluster) {
    EXPECT_TRUE(admin::check_health(task, cluster, runtime.now() + 10_s));
  };
  as_queue_client(t, check);
  EXPECT_EQ(count, 0);
  t.ok({"queue", "create", "jobs"});
  as_queue_client(t, check);
  EXPECT_GT(count, 0);
}

}  // namespace
}  // namespace taffrail::cli::test
