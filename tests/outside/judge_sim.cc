// Goal: a run fails only on a declared promise, and any other end says what went wrong. Method:
// whole runs of odd applications, on a host that stalls or cannot kill them.
#include <gmock/gmock.h>

#include "client/consumer/group_member.h"
#include "outside/support/programs.h"
#include "sim/kafka/outside/plan.h"

namespace taffrail::sim::outside {
namespace {

using testing::Contains;
using testing::HasSubstr;

void expect_end(const Outcome& outcome, Status status, const char* words) {
  EXPECT_EQ(outcome.status, status);
  EXPECT_THAT(outcome.summary, HasSubstr(words));
}

TEST(Judge, OutputThatVariesNeedsAnId) {
  int serial = 0;
  const Main stamping = billing({.invoice = [&](const std::string& order) {
    return client::Record{{}, fmt::format(R"({{"of":{},"serial":{}}})", order, ++serial)};
  }});
  RunSpec spec = billing_test();
  const auto calm_run = [&] { return FakeHost(spec, stamping).pump_to_end(); };
  const Baseline differing = compare_calm_runs(spec, calm_run(), calm_run());
  EXPECT_FALSE(differing.behaviour);
  EXPECT_THAT(differing.lines, Contains(HasSubstr("--id")));
  spec.expectations[0].id = "value->'of'->>'order'";
  const Baseline agreeing = compare_calm_runs(spec, calm_run(), calm_run());
  EXPECT_EQ(agreeing.behaviour.value().ids.at("invoices").at("17"), 1u);
  spec.expectations[0].id = "value->>'ordre'";
  expect_end(calm_run(), Status::kUnusable, "--id is NULL");
  spec.expectations[0].id = "value->>";
  EXPECT_FALSE(check_spec(spec));
}

TEST(Judge, IdenticalRecordsAreCountedUnlessOnlyTheLatestMatters) {
  const Main constant = billing({.commits_first = true, .invoice = [](const std::string&) {
                                   return client::Record{"key", "\x1b[2J\n"};
                                 }});
  const Outcome counted =
      run_with(calibrated(billing_test(), constant), constant, "crash on=produce#4");
  expect_end(counted, Status::kBroken, "invoices lacks 3 records");
  EXPECT_EQ(counted.conclusion.at(0), "Missing: key => \\x1b[2J\\x0a and 2 more.");
  const RunSpec latest = calibrated(billing_test(Promise::kLatest), constant);
  EXPECT_EQ(run_with(latest, constant, "crash on=produce#4").status, Status::kOk);
}

TEST(Judge, LatestFindsAWrongTotal) {
  int total = 0;
  const Main counting = billing({.invoice = [&](const std::string&) {
    return client::Record{"total", std::to_string(++total)};
  }});
  const RunSpec spec = calibrated(billing_test(Promise::kLatest), counting);
  total = 0;
  const Outcome outcome = run_with(spec, counting, "crash on=commit#2");
  EXPECT_THAT(outcome.conclusion, Contains("Found: total => 33"));
  EXPECT_EQ(outcome.cause, "redelivery");
}

TEST(Judge, AnExitWithZeroDoesNotHideUncommittedInput) {
  const Main quitting = [](const Process& p) {
    (void)billing()(p);
    return Result<>();
  };
  const RunSpec spec = calibrated(billing_test(Promise::kExactlyOnce), quitting);
  const auto last_commit =
      fmt::format("evict on=commit#{}", spec.calm->requests.at("commit:billing"));
  expect_end(run_with(spec, quitting, last_commit), Status::kBroken, "duplicate");
}

TEST(Judge, OnlyDeclaredDeadLettersExcuseMissingRecords) {
  const Main careful = billing({.writes_dead_letters = true});
  RunSpec spec = calibrated(billing_test(), careful);
  EXPECT_EQ(run_with(spec, careful, "refuse on=produce#4").status, Status::kBroken);
  spec.dead_letters = "dead";
  const Outcome outcome = run_with(spec, careful, "refuse on=produce#4");
  EXPECT_EQ(outcome.status, Status::kOk);
  EXPECT_THAT(outcome.remarks, Contains(HasSubstr("more than in the calm runs")));
  const Main careless = billing({.ignores_errors = true});
  EXPECT_EQ(run_with(spec, careless, "refuse on=produce#4").status, Status::kBroken);
}

TEST(Judge, APromiseThatCouldNotFailIsRefused) {
  expect_end(FakeHost(billing_test(Promise::kLatest), billing()).pump_to_end(), Status::kUnusable,
             "have no keys");
  RunSpec spec = billing_test();
  spec.expectations[0].topic = "orders";
  expect_end(FakeHost(spec, billing()).pump_to_end(), Status::kUnusable, "wrote nothing to orders");
}

TEST(Judge, SetupFeedAndCheckRunInOrderAndAreSpared) {
  int count = -1;
  RunSpec spec;
  spec.is_test = spec.has_setup = spec.has_feed = spec.has_check = true;
  spec.topics = {"orders"};
  const auto run = [&](std::vector<std::string> faults) {
    spec.faults = std::move(faults);
    FakeHost host(spec, billing({.invoice = [&](const std::string&) {
                    return client::Record{{}, std::to_string(++count)};
                  }}));
    host.programs[Program::kSetup] = [&](const Process&) {
      count = 0;
      return Result<>();
    };
    host.programs[Program::kFeed] = uploader({}, "orders");
    host.programs[Program::kCheck] = [&](const Process&) {
      return count == kOrders ? Result<>() : fail(Errc::kInvalid, "a wrong count");
    };
    return host.pump_to_end();
  };
  spec.calm = run({}).behaviour;
  EXPECT_EQ(run({"lose_response on=produce:orders"}).status, Status::kNotStruck);
  const Outcome outcome = run({"crash on=commit#2"});
  expect_end(outcome, Status::kBroken, "--check has failed with status 1");
  EXPECT_THAT(outcome.output, Contains("a wrong count"));
  EXPECT_EQ(outcome.cause, "lost-or-repeated");
}

TEST(Judge, AStalledApplicationIsRestartedAndNotBlamed) {
  const Outcome outcome = run_with(calibrated(billing_test(), billing()),
                                   billing({.hangs_once = true}), "move_leader on=produce");
  EXPECT_EQ(outcome.status, Status::kOk) << outcome.summary;
  EXPECT_EQ(outcome.restarts, 1u);
}

TEST(Judge, AStalledPumpExpiresNothing) {
  FakeHost host(calibrated(billing_test(Promise::kExactlyOnce), billing()), billing());
  for (int i = 0; i < 5; ++i) {
    host.pump_for(100_ms);
    host.stall(200_s);
  }
  const Outcome outcome = host.pump_to_end();
  EXPECT_EQ(outcome.status, Status::kOk) << outcome.summary;
  EXPECT_EQ(outcome.restarts, 0u);
}

TEST(Judge, UnusableApplicationsAreToldApart) {
  RunSpec spec = billing_test();
  spec.timeout = 8_s;
  const auto run = [&](const Main& application) {
    return FakeHost(spec, application).pump_to_end();
  };
  const Main sleeper = [](const Process& p) {
    p.pause(60_min);
    return Result<>();
  };
  expect_end(run(sleeper), Status::kUnended, "never connected");
  expect_end(run([](const Process&) { return Result<>(); }), Status::kUnusable, "never connected");
  expect_end(run(uploader({})), Status::kUnusable, "before it had read all input");
  spec.expectations[0].topic = "bills";
  expect_end(run(billing()), Status::kUnusable, "wrote nothing to bills");
  spec.inputs[0].topic = "sales";
  spec.topics = {"orders"};
  const Outcome outcome = run(billing());
  expect_end(outcome, Status::kUnended, "never fetched from sales");
  EXPECT_THAT(outcome.conclusion, Contains(HasSubstr("It asked for orders")));
}

TEST(Judge, AFeedOfAnotherTopicIsNamed) {
  RunSpec spec = billing_test();
  spec.inputs.clear();
  spec.topics = {"orders", "order"};
  spec.has_feed = true;
  for (const Duration timeout : {20_s, 120_s}) {
    spec.timeout = timeout;
    FakeHost host(spec, billing());
    host.programs[Program::kFeed] = uploader({}, "order");
    EXPECT_THAT(host.pump_to_end().conclusion,
                Contains("--feed wrote to order, but the application reads orders."));
  }
}

TEST(Judge, ACalmRunWaitsForSlowOutputOrRemarksOnIt) {
  RunSpec spec = billing_test();
  const auto run = [&] {
    return FakeHost(spec, billing({.commits_first = true, .hangs_once = true})).pump_to_end();
  };
  spec.settle = 1_s;
  EXPECT_THAT(run().remarks, Contains(HasSubstr("fewer records than it read")));
  spec.settle = 40_s;
  EXPECT_EQ(run().behaviour.written.at("invoices"), uint64_t{kOrders});
}

// It reads all orders, writes one invoice, and then writes only to "beats".
Main beating_filter(Duration interval) {
  return [interval](const Process& p) {
    client::Producer producer(p.cluster, {});
    client::GroupMember member(p.cluster, {.group = "billing", .topics = {"orders"}});
    const Result<> result = [&]() -> Result<> {
      TRY(member.stay_joined(p.task));
      for (std::string topic = "invoices"; !p.is_terminated; topic = "beats") {
        TRY(TRY(producer.send(p.task, topic, 0, {{}, "x"})).wait(p.task));
        for (const Instant next = p.after(interval); p.after({}) < next;) {
          const std::vector<client::Polled> batches = TRY(member.poll(p.task, next));
          for (const client::Polled& batch : batches)
            TRY(member.commit(p.task, {{batch.from, batch.position}}, p.after(60_s)));
        }
      }
      return {};
    }();
    member.close(p.task);
    producer.close(p.task);
    return result;
  };
}

TEST(Judge, HeartbeatsKeepARunFromEndingOnlyIfACheckMightReadThem) {
  RunSpec spec = billing_test();
  spec.topics = {"beats"};
  spec.timeout = 60_s;
  const Outcome outcome = FakeHost(spec, beating_filter(1_s)).pump_to_end();
  EXPECT_EQ(outcome.status, Status::kOk) << outcome.summary;
  EXPECT_LT(outcome.length, 40_s);
  spec.has_check = true;
  EXPECT_THAT(FakeHost(spec, beating_filter(1_s)).pump_to_end().conclusion,
              Contains(HasSubstr("stop writing to beats.")));
}

// It takes its work from elsewhere, and never exits.
Main relay() {
  return [](const Process& p) -> Result<> {
    TRY(uploader({})(p));
    while (!p.is_terminated) p.pause(100_ms);
    return {};
  };
}

TEST(Judge, ARelayIsNotAwaitedLongAfterItsOutput) {
  RunSpec spec = billing_test();
  spec.inputs.clear();
  const Outcome first = FakeHost(spec, relay()).pump_to_end();
  EXPECT_EQ(first.behaviour.written.at("invoices"), uint64_t{kOrders});
  EXPECT_LT(first.length, 16_s);
  spec.first_output = kOrders;
  EXPECT_LT(FakeHost(spec, relay()).pump_to_end().length, 6_s);
}

TEST(Judge, AConsumerThatNeverCommitsIsNotAwaitedLong) {
  const Main careless = [](const Process& p) {
    client::Producer producer(p.cluster, {});
    client::GroupMember member(p.cluster, {.group = "billing", .topics = {"orders"}});
    const Result<> result = [&]() -> Result<> {
      TRY(member.stay_joined(p.task));
      while (!p.is_terminated) {
        const std::vector<client::Polled> batches = TRY(member.poll(p.task, p.after(100_ms)));
        for (const client::Polled& batch : batches)
          for (const client::ConsumedRecord& record : batch.records)
            TRY(TRY(producer.send(p.task, "invoices", 0, {{}, record.value})).wait(p.task));
      }
      return {};
    }();
    member.close(p.task);
    producer.close(p.task);
    return result;
  };
  const Outcome outcome = FakeHost(billing_test(), careless).pump_to_end();
  EXPECT_EQ(outcome.behaviour.written.at("invoices"), uint64_t{kOrders});
  EXPECT_LT(outcome.length, 22_s);
  EXPECT_THAT(outcome.remarks, Contains(HasSubstr("committed no offset")));
}

TEST(Judge, ServeEndsBeforeItsDisksFillTheMemory) {
  RunSpec spec;
  spec.command = "upload";
  spec.stored_bytes_max = 32_MiB;
  const Main endless = [](const Process& p) -> Result<> {
    client::Producer producer(p.cluster, {});
    for (int i = 0; i < 100; ++i)
      if (const auto sent = producer.send(p.task, "invoices", 0, {{}, std::string(500'000, 'x')}))
        (void)sent->wait(p.task);
    producer.close(p.task);
    return {};
  };
  spec.topics = {"invoices"};
  expect_end(FakeHost(spec, endless).pump_to_end(), Status::kNoVerdict, "kept in memory");
}

TEST(Judge, AConnectionThatOutlivesAKillGivesNoVerdict) {
  RunSpec spec = calibrated(billing_test(), billing());
  spec.faults = {"crash on=commit"};
  FakeHost host(spec, billing());
  host.kills_processes = false;
  expect_end(host.pump_to_end(), Status::kNoVerdict, "has outlived its process");
}

TEST(Judge, ALimitEndsATestButOnlyTheChecksOfServe) {
  for (const bool is_test : {true, false}) {
    FakeHost host(is_test ? billing_test() : RunSpec(), uploader({}));
    host.run().opened(1000, Entrance::kBroker, 0);
    for (int i = 0; i < 17; ++i) host.run().received(1000, std::string(1_MiB, '\x16'));
    const Outcome outcome = host.pump_to_end();
    if (is_test) {
      expect_end(outcome, Status::kNoVerdict, "16 MiB");
      continue;
    }
    expect_end(outcome, Status::kNoVerdict, "a limit has ended the checks");
    EXPECT_THAT(host.said, Contains(HasSubstr("not a Kafka request")));
    EXPECT_THAT(host.said, Contains(HasSubstr("stops recording and checking")));
    EXPECT_EQ(outcome.behaviour.requests.at("produce"), uint64_t{kOrders});
  }
}

TEST(Inputs, AreSplitIntoLinesOrRefused) {
  EXPECT_THAT(parse_input("t", "a\r\n\n \nb").value().lines, testing::ElementsAre("a", "b"));
  EXPECT_FALSE(parse_input("t", "\n"));
  EXPECT_FALSE(parse_input("t", std::string(2_MiB, 'x')));
  RunSpec spec = billing_test();
  spec.inputs.push_back(spec.inputs[0]);
  EXPECT_FALSE(check_spec(spec));
  spec.inputs[1].topic = "a b";
  EXPECT_FALSE(check_spec(spec));
}

}  // namespace
}  // namespace taffrail::sim::outside
