// Goal: each fault has its effect, exposes the mistake that it is meant for, and lets a correct
// application pass. Method: whole runs, whose pump and application live in a second world.
#include <gmock/gmock.h>

#include "outside/support/programs.h"
#include "sim/kafka/outside/plan.h"

namespace taffrail::sim::outside {
namespace {

using testing::Contains;
using testing::HasSubstr;

RunSpec upload_test(Promise promise) {
  RunSpec spec = billing_test(promise);
  spec.inputs.clear();
  return spec;
}

// Runs the plan up to its first failure.
void expect_found(RunSpec spec, const Main& application, std::string_view fault,
                  std::string_view cause) {
  spec = calibrated(spec, application);
  for (const std::string& line : default_plan(spec).faults) {
    const Outcome outcome = run_with(spec, application, line);
    if (outcome.status == Status::kOk) continue;
    const std::string explanation = print_explanation(outcome);
    EXPECT_EQ(outcome.status, Status::kBroken) << outcome.summary << "\n" << explanation;
    EXPECT_EQ(line, fault);
    EXPECT_EQ(outcome.cause, cause) << explanation;
    EXPECT_LE(std::ranges::count(explanation, '\n'), 15);
    EXPECT_THAT(explanation, HasSubstr(R"({"order":)"));
    return;
  }
  ADD_FAILURE() << "the plan has found nothing";
}

Outcome expect_passed(const RunSpec& spec, const Main& application, const std::string& fault) {
  Outcome outcome = run_with(spec, application, fault);
  EXPECT_EQ(outcome.status, Status::kOk) << fault << ": " << outcome.summary << "\n"
                                         << print_explanation(outcome);
  return outcome;
}

TEST(RequestFaults, OvertakeFindsAnEarlyCommit) {
  expect_found(billing_test(), billing({.commits_first = true}), "overtake on=produce:invoices#1",
               "commit-before-write");
}

TEST(RequestFaults, RefuseFindsAnIgnoredError) {
  expect_found(billing_test(), billing({.ignores_errors = true}), "refuse on=produce:invoices#1",
               "ignored-write-error");
}

TEST(RequestFaults, RefuseFindsAnAbortWithoutARewind) {
  expect_found(billing_test(Promise::kExactlyOnce), transactional_billing(true),
               "refuse on=produce:invoices#1", "abort-without-rewind");
}

TEST(RequestFaults, TerminateFindsACommitOfUnfinishedWork) {
  expect_found(billing_test(), billing({.abandons_batch = true}), "terminate on=produce:invoices#1",
               "commit-on-shutdown");
}

TEST(RequestFaults, ARestartFindsAConsumerThatBeginsAtTheEnd) {
  RunSpec spec = calibrated(billing_test(), billing({.begins_at_end = true}));
  EXPECT_EQ(run_with(spec, billing({.begins_at_end = true}), "crash on=fetch#2").cause,
            "skipped-input");
  // All input is written while the write is held, so the next instance has nothing to commit.
  EXPECT_EQ(run_with(spec, billing({.begins_at_end = true}), "overtake on=produce for=60s").cause,
            "skipped-input");
}

TEST(RequestFaults, LoseLeaderFindsWeakAcks) {
  for (const int16_t acks : {0, 1})
    expect_found(upload_test(Promise::kAtLeastOnce), uploader({.acks = acks, .idempotent = false}),
                 "lose_leader on=produce:invoices#1", "weak-acks");
}

TEST(RequestFaults, LoseResponseFindsRetriesWithoutIdempotence) {
  expect_found(upload_test(Promise::kExactlyOnce),
               uploader({.idempotent = false, .codec = Codec::kZstd, .produce_version_max = 7}),
               "lose_response on=produce:invoices#1", "retry-without-idempotence");
}

TEST(RequestFaults, CrashDropsTheRequestUnlessItComesAfter) {
  const RunSpec spec = calibrated(billing_test(Promise::kExactlyOnce), billing());
  const Outcome before = run_with(spec, billing(), "crash on=commit:billing#3");
  EXPECT_EQ(before.summary, "invoices has 3 duplicates");
  EXPECT_EQ(before.cause, "redelivery");
  const Outcome after = expect_passed(spec, billing(), "crash on=commit:billing#3 after=1");
  EXPECT_EQ(after.restarts, 1u);
  EXPECT_LT(after.length, 10_s) << "the dead member is evicted";
}

TEST(RequestFaults, EvictAndZombieRepeatUncommittedWork) {
  const RunSpec spec = calibrated(billing_test(), billing());
  for (const char* fault : {"evict on=commit#3", "zombie on=produce#4"})
    EXPECT_THAT(expect_passed(spec, billing(), fault).summary, HasSubstr("3 duplicates")) << fault;
}

TEST(RequestFaults, DelayLetsATransactionExpire) {
  const RunSpec spec = calibrated(billing_test(Promise::kExactlyOnce), transactional_billing());
  EXPECT_EQ(expect_passed(spec, transactional_billing(), "delay on=end_txn#2 for=1s").restarts, 0u);
  EXPECT_EQ(expect_passed(spec, transactional_billing(), "delay on=end_txn#2 for=8s").restarts, 1u);
}

TEST(RequestFaults, MoveLeaderMakesTheOldLeaderRefuse) {
  const Main gives_up = uploader({.retries_max = 0});
  RunSpec spec;
  spec.faults = {"move_leader on=produce#5"};
  const Outcome outcome = FakeHost(spec, gives_up).pump_to_end();
  EXPECT_EQ(outcome.faults[0].state, FaultStatus::State::kStruck);
  EXPECT_EQ(outcome.behaviour.written.at("invoices"), 4u);
}

TEST(RequestFaults, CorrectApplicationsPassThePlanAndSeeds) {
  const std::pair<RunSpec, Main> cases[] = {
      {billing_test(), billing()},
      {billing_test(Promise::kExactlyOnce), transactional_billing()},
      {upload_test(Promise::kExactlyOnce), uploader({})}};
  for (const auto& [test, application] : cases) {
    RunSpec spec = calibrated(test, application);
    for (const std::string& fault : default_plan(spec).faults)
      expect_passed(spec, application, fault);
    for (uint64_t seed = 0; seed < 10; ++seed) {
      spec.faults = faults_of_seed(spec, seed);
      const Outcome outcome = FakeHost(spec, application, seed).pump_to_end();
      EXPECT_EQ(outcome.status, Status::kOk)
          << testing::PrintToString(spec.faults) << outcome.summary << "\n"
          << print_explanation(outcome);
    }
  }
}

TEST(RequestFaults, AFaultThatNeverStrikesIsReported) {
  const Outcome outcome =
      run_with(calibrated(billing_test(), billing()), billing(), "crash on=commit#99");
  EXPECT_EQ(outcome.status, Status::kNotStruck);
  EXPECT_EQ(outcome.summary, "the fault never struck: only 10 such requests came");
}

TEST(BrokerFaults, LastUntilAHealOrARestart) {
  for (const std::string kind : {"kill", "power_cut", "pause", "isolate"})
    for (const bool heals : {true, false}) {
      RunSpec spec;
      spec.topics = {"invoices"};
      spec.faults = {kind + " node=1", kind + " node=2"};
      FakeHost host(spec, uploader({}));
      host.pump_for(5_s);
      EXPECT_FALSE(host.run().is_over()) << kind;
      if (heals)
        host.run().heal();
      else
        EXPECT_EQ(host.run().arm("restart node=2").value(), 3u);
      const Outcome outcome = host.pump_to_end();
      EXPECT_EQ(outcome.status, Status::kOk) << kind << print_explanation(outcome);
      EXPECT_EQ(outcome.behaviour.written.at("invoices"), uint64_t{kOrders}) << kind;
    }
}

TEST(BrokerFaults, HealingCancelsArmedAndDrawnFaults) {
  RunSpec spec;
  spec.seed = 3;
  FakeHost host(spec, nullptr);
  ASSERT_TRUE(host.run().arm("lose_response on=join"));
  host.pump_for(30_s);
  EXPECT_THAT(std::exchange(host.said, {}), Contains(HasSubstr("struck: ")));
  host.run().heal();
  host.pump_for(30_s);
  EXPECT_THAT(host.said, testing::IsEmpty());
  EXPECT_EQ(host.run().faults().at(0).state, FaultStatus::State::kCancelled);
  EXPECT_EQ(host.run().finish().status, Status::kOk);
}

TEST(FaultLines, MistakesAreNamed) {
  FakeHost host({}, nullptr);
  const std::pair<const char*, const char*> cases[] = {
      {"", "begin with one of"},
      {"lose_respons on=produce", "did you mean lose_response?"},
      {"evict", "name a request"},
      {"evict on=poll", "on= takes one of"},
      {"evict on=commit#0", "a number from 1"},
      {"evict on=commit:", "a name must follow"},
      {"evict on=commit on=join", "given twice"},
      {"evict on=commit for=1s", "does not take for="},
      {"refuse on=commit", "needs on=produce"},
      {"delay on=commit", "give a time"},
      {"delay on=commit for=2h", "from 1ms to 1h"},
      {"crash on=fetch after=1", "leave out after=1"},
      {"crash on=commit", "its command must be given"},
      {"kill", "name a broker"},
      {"kill node=4", "1, 2 or 3"},
      {"kill \x1b[2J", "\\x1b[2J does not have the form"}};
  for (const auto& [line, words] : cases) {
    const Result<uint32_t> armed = host.run().arm(line);
    ASSERT_FALSE(armed) << line;
    EXPECT_THAT(armed.error().message, HasSubstr(words));
  }
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(host.run().arm("evict on=join"));
  EXPECT_FALSE(host.run().arm("evict on=join"));
}

}  // namespace
}  // namespace taffrail::sim::outside
