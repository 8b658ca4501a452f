// Goal: a command that moves a leadership says that it waits for a running job, and does not time
// out meanwhile. Method: a worker of simulated brokers takes longer than --timeout for its job.
#include <gmock/gmock.h>

#include "cli/support/queues.h"
#include "client/share/consumer.h"

namespace taffrail::cli::test {
namespace {

Result<> run_slow_job(Task& task, Runtime& runtime, client::ShareConsumer& consumer, bool& runs) {
  const auto polled = TRY(consumer.poll(task, 1, runtime.now() + 20_s));
  runs = true;
  TRY(runtime.sleep_for(task, 20_s));
  TRY(consumer.acknowledge(polled.at(0), client::AcknowledgeType::kAccept));
  const auto results = TRY(consumer.commit(task, runtime.now() + 10_s));
  return results.at({"jobs", 0});
}

void expect_outlasts_job(std::vector<std::string> command) {
  NodeConfig config;
  config.leader_return = false;
  Terminal t(1, 4, config);
  t.ok({"queue", "create", "jobs", "-p", "1"});
  t.ok({"topic", "move", "jobs", "0", "1", "2", "3"});
  t.ok({"topic", "elect", "jobs", "0"});
  t.ok({"topic", "move", "jobs", "0", "2", "1", "3"});
  t.ok({"produce", "jobs"}, job_lines(1));
  bool runs = false;
  std::optional<Result<>> accepted;
  t.world.spawn(t.cluster.client(0), "worker", [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    client::ShareConsumer consumer(cluster, {.group = "jobs", .topics = {"jobs"}});
    const Result<> outcome = run_slow_job(task, runtime, consumer, runs);
    consumer.close(task);
    cluster.close(task);
    accepted = outcome;
  });
  ASSERT_TRUE(t.world.run_until([&] { return runs; }, 60_s));
  command.insert(command.begin(), {"--timeout", "5"});
  const Said said = t.type(command);
  EXPECT_EQ(said.code, ExitCode::kOk) << said.error;
  EXPECT_THAT(said.error, testing::HasSubstr("jobs-0 waits for the running jobs of queue jobs"));
  ASSERT_TRUE(t.world.run_until([&] { return accepted.has_value(); }, 60_s));
  EXPECT_TRUE(*accepted) << accepted->error().text();
}

TEST(RunningJobs, AnElectionOutlastsThem) { expect_outlasts_job({"topic", "elect", "jobs", "0"}); }
TEST(RunningJobs, AMoveOutlastsThem) {
  expect_outlasts_job({"topic", "move", "jobs", "0", "2", "3", "4"});
}
TEST(RunningJobs, ADrainOutlastsThem) { expect_outlasts_job({"cluster", "drain", "1"}); }
TEST(RunningJobs, ADecommissionOutlastsThem) {
  expect_outlasts_job({"cluster", "decommission", "1"});
}

}  // namespace
}  // namespace taffrail::cli::test
