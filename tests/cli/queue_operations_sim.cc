// Goal: a queue skips no job whatever comes first or is lost, and operators can list, cancel and
// purge its jobs. Method: commands as they are typed, against simulated brokers.
#include <gmock/gmock.h>

#include "cli/support/queues.h"
#include "client/admin/queue_admin.h"
#include "client/coordinator_link.h"
#include "protocol/messages/share_group_heartbeat.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

/// A worker joins the queue "jobs", and is never heard of again.
void join_and_crash(Terminal& t, const std::string& member) {
  as_queue_client(t, [&](Task& task, Runtime& runtime, client::Cluster& cluster) {
    const Instant deadline = runtime.now() + 20_s;
    // This waits until the coordinator is ready.
    (void)client::QueueAdmin(cluster).describe(task, "jobs", deadline);
    const BrokerId coordinator =
        client::find_coordinator(task, cluster, "jobs", deadline).value().node;
    const protocol::ShareGroupHeartbeatRequest join{
        "jobs", member, 0, {}, std::vector<std::string>{"jobs"}};
    EXPECT_EQ(cluster.call(task, coordinator, join, deadline).value().error_code,
              protocol::ErrorCode::kNone);
  });
  t.world.run_for(2_s);
}

TEST(QueueOpening, KeepsTheJobsOfAGroupThatItsCoordinatorHasLost) {
  for (const bool by_worker : {true, false}) {
    Terminal t(1, 3);
    t.ok({"queue", "create", "jobs", "-p", "1"});
    t.ok({"produce", "jobs"}, "a\nb\nc\n");
    t.ok({"queue", "take", "jobs", "-n", "1"});
    t.ok({"topic", "rm", "__consumer_offsets", "--yes"});
    t.world.run_for(2_s);
    if (by_worker)
      join_and_crash(t, "worker");
    else
      EXPECT_THAT(t.type({"queue", "create", "jobs"}).error, HasSubstr("keeps the position"));
    EXPECT_EQ(take_all(t, "jobs"), "b\nc\n");
  }
}

TEST(QueueOpening, ReadsATopicThatIsYoungerThanItsWorkerFromTheStart) {
  Terminal t(2);
  join_and_crash(t, "early");
  t.ok({"produce", "jobs"}, job_lines(20));
  EXPECT_EQ(in_any_order(take_all(t, "jobs")), in_any_order(job_lines(20)));
}

TEST(QueueOpening, CreateCompletesAWorkersGroupAndCanBeRepeated) {
  Terminal t(3, 3);
  join_and_crash(t, "early");
  const std::vector<std::string> create{"queue", "create", "jobs", "-p", "2", "--lock", "2h"};
  const std::string first = t.ok(create);
  t.ok({"produce", "jobs", "-p", "0"}, "a\nb\n");
  t.ok({"topic", "rm", "dlq.jobs", "--yes"});
  t.ok({"queue", "alter", "jobs", "--backoff", "7"});
  EXPECT_EQ(t.ok(create), first);
  EXPECT_THAT(t.ok({"queue", "show", "jobs", "--configs"}),
              AllOf(ContainsRegex("backoff.ms +7000"), HasSubstr("record_limit"),
                    ContainsRegex("free.closes +3")));
  reject_jobs(t, "jobs", 2);
  EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}), "a\nb\n");
  EXPECT_EQ(t.type({"queue", "create", "jobs", "--lock", "1h"}).code, ExitCode::kExists);
}

TEST(QueueOpening, ReadsATopicThatIsCreatedAgainFromTheStart) {
  Terminal t(4, 3);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs"}, job_lines(3));
  EXPECT_THAT(t.type({"topic", "rm", "jobs", "--yes"}).error,
              HasSubstr("queue jobs had 3 unfinished records"));
  t.world.run_for(10_s);
  t.ok({"produce", "jobs", "-v", "new"});
  t.world.run_for(2_s);
  EXPECT_EQ(take_all(t, "jobs"), "new\n");
}

TEST(QueueOperations, DeadWorkersKeepNoPartition) {
  Terminal t(5);
  t.ok({"queue", "create", "jobs", "-p", "6"});
  for (int i = 0; i < 6; ++i) t.ok({"produce", "jobs", "-p", std::to_string(i)}, job_lines(10));
  for (int i = 0; i < 5; ++i) join_and_crash(t, std::to_string(i));
  EXPECT_EQ(in_any_order(take_all(t, "jobs")).size(), 60u);
}

TEST(QueueOperations, LongLocksAndOneAttemptNeedNoChangeOfTheCluster) {
  Terminal t(6);
  t.ok({"queue", "create", "jobs", "-p", "1", "--lock", "2h", "--attempts", "1"});
  const std::vector<std::string> configs{"queue", "show", "jobs", "--configs"};
  EXPECT_THAT(t.ok(configs), AllOf(HasSubstr("7200000"), Not(HasSubstr("30000"))));
  t.ok({"produce", "jobs", "-v", "a"});
  t.ok({"queue", "take", "jobs", "--release", "-n", "1"});
  t.world.run_for(2_s);
  EXPECT_EQ(t.ok({"consume", "dlq.jobs", "-e"}), "a\n");
  t.ok({"queue", "alter", "jobs", "--lock", "20", "--default", "share.delivery.count.limit"});
  EXPECT_THAT(t.ok(configs), AllOf(ContainsRegex("\nshare.record.lock.duration.ms +20000"),
                                   ContainsRegex("count.limit +5 +no")));
  t.ok({"cluster", "config", "-C", "group.share.max.record.lock.duration.ms=90000"});
  EXPECT_THAT(t.type({"queue", "alter", "jobs", "--lock", "2h"}).error, HasSubstr("90000"));
}

TEST(QueueOperations, AReleaseByTakeWaitsForTheBackOff) {
  Terminal t(7);
  t.ok({"queue", "create", "jobs", "-p", "1", "-C", "taffrail.share.backoff.ms=60000"});
  t.ok({"produce", "jobs", "-v", "a"});
  for (const char* taken : {"a\n", ""})
    EXPECT_EQ(t.ok({"queue", "take", "jobs", "--release", "-n", "1"}), taken);
}

TEST(QueueOperations, AShortOutageMakesNoDeadLetter) {
  Terminal t(7);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"produce", "jobs", "-v", "a"});
  for (int i = 0; i < 10; ++i)
    t.ok({"queue", "take", "jobs", "--release", "-n", "1", "--idle", "2"});
  EXPECT_EQ(t.ok({"queue", "take", "jobs", "-n", "1"}), "a\n");
}

TEST(QueueOperations, ListsScheduledJobsSoonestFirstAndCancelsThem) {
  Terminal t(8, 3);
  t.ok({"queue", "create", "jobs", "-p", "2"});
  int64_t now_ms = 0;
  as_queue_client(
      t, [&](Task&, Runtime& runtime, client::Cluster&) { now_ms = runtime.wall_now().ms; });
  const auto due = [&](int seconds) { return std::to_string(now_ms + seconds * 1000); };
  for (const auto& [partition, seconds] :
       {std::pair("0", 90), std::pair("1", 80), std::pair("0", 70)})
    t.ok({"produce", "jobs", "-p", partition, "-k", "k", "-v", "in-" + std::to_string(seconds),
          "-H", "taffrail-deliver-at=" + due(seconds)});
  EXPECT_THAT(t.ok({"queue", "scheduled", "jobs"}), ContainsRegex("in-70.*in-80.*in-90"));
  const Said first = t.type({"-o", "json", "queue", "scheduled", "jobs", "-n", "1"});
  EXPECT_EQ(first.out,
            R"({"due":)" + due(70) +
                R"(,"topic":"jobs","partition":0,"offset":1,"key":"k","value":"in-70"})" + "\n");
  EXPECT_THAT(t.type({"queue", "cancel", "jobs", "1"}).error, HasSubstr("--partition"));
  t.ok({"queue", "cancel", "jobs", "1", "-p", "0"});
  EXPECT_EQ(take_all(t, "jobs"), "");
  t.ok({"queue", "cancel", "jobs", "0", "-p", "1"});
  EXPECT_THAT(t.type({"queue", "cancel", "jobs", "0", "-p", "1"}).error, HasSubstr("already"));
  EXPECT_THAT(t.type({"queue", "cancel", "jobs", "9", "-p", "1"}).error, HasSubstr("no record"));
  EXPECT_THAT(t.type({"queue", "cancel", "jobs", "9223372036854775807", "-p", "1"}).error,
              HasSubstr("in range"));
  EXPECT_THAT(
      t.ok({"queue", "show", "jobs"}),
      AllOf(HasSubstr("lag: 1 record"), HasSubstr("no record is due"), Not(HasSubstr("still"))));
  EXPECT_THAT(t.ok({"cluster", "health"}), Not(HasSubstr("jobs")));
  t.world.run_for(100_s);
  EXPECT_EQ(take_all(t, "jobs"), "in-90\n");
}

TEST(QueueOperations, PurgesWhileAWorkerIsAMember) {
  Terminal t(9, 3);
  t.ok({"queue", "create", "jobs", "-p", "2"});
  t.ok({"produce", "jobs"}, job_lines(5));
  t.ok({"produce", "jobs", "-v", "late", "-H", "taffrail-deliver-at=9223372036854775807"});
  EXPECT_THAT(t.ok({"queue", "scheduled", "jobs"}), HasSubstr("late"));
  join_and_crash(t, "worker");
  EXPECT_THAT(t.type({"queue", "seek", "jobs", "--to", "end"}).error, HasSubstr("queue purge"));
  EXPECT_THAT(t.ok({"queue", "purge", "jobs", "--yes"}), ContainsRegex("lag before +6"));
  t.ok({"produce", "jobs", "-v", "new"});
  EXPECT_EQ(take_all(t, "jobs"), "new\n");
  EXPECT_EQ(t.ok({"queue", "scheduled", "jobs"}), "");
}

}  // namespace
}  // namespace taffrail::cli::test
