// Goal: results outside Kafka are judged like a topic, and the plan strikes where such an
// application is vulnerable. Method: whole plans against consumers whose database is a vector.
#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "client/consumer/group_member.h"
#include "outside/support/programs.h"
#include "sim/kafka/outside/plan.h"

namespace taffrail::sim::outside {
namespace {

struct Database {
  std::vector<std::string> rows;
  std::map<client::TopicPartition, Offset> positions;
};

Outcome run_on(Database& database, RunSpec spec, const Main& application,
               std::vector<std::string> faults = {}) {
  database = {};
  spec.faults = std::move(faults);
  FakeHost host(spec, application);
  host.sink_rows = [&] { return database.rows; };
  return host.pump_to_end();
}

RunSpec sink_test(Promise promise) {
  RunSpec spec = billing_test(promise);
  spec.expectations = {{"rows", promise, "value->>'order'", "print the rows"}};
  return spec;
}

/// The first run of the default plan that fails; otherwise one that has passed.
Outcome first_failure(Database& database, Promise promise, const Main& application) {
  RunSpec spec = sink_test(promise);
  Outcome outcome = run_on(database, spec, application);
  EXPECT_EQ(outcome.status, Status::kOk) << outcome.summary;
  spec.calm = outcome.behaviour;
  for (const std::string& fault : default_plan(spec).faults) {
    outcome = run_on(database, spec, application, {fault});
    if (outcome.status != Status::kOk && outcome.status != Status::kNotStruck) return outcome;
  }
  return {};
}

// Its client commits every second, whatever it has handed to the application or has finished.
Main timed_committer(Database& database, bool commits_only_finished) {
  return [&database, commits_only_finished](const Process& p) {
    client::GroupMember member(p.cluster, {.group = "billing", .topics = {"orders"}});
    std::map<client::TopicPartition, Offset> due;
    Instant next = p.after(1_s);
    const auto commit_if_due = [&] {
      if (p.after({}) < next) return;
      next = next + 1_s;
      if (!due.empty()) (void)member.commit(p.task, {due.begin(), due.end()}, p.after(5_s));
    };
    const Result<> result = [&]() -> Result<> {
      TRY(member.stay_joined(p.task));
      for (next = p.after(1_s); !p.is_terminated; commit_if_due()) {
        const std::vector<client::Polled> batches = TRY(member.poll(p.task, p.after(2_ms)));
        for (const client::Polled& batch : batches)
          for (const client::ConsumedRecord& order : batch.records) {
            if (!commits_only_finished) due[batch.from] = order.offset + 1;
            p.pause(5_ms);
            commit_if_due();
            database.rows.push_back(*order.value);
            due[batch.from] = order.offset + 1;
          }
      }
      return {};
    }();
    member.close(p.task);
    return result;
  };
}

// It keeps its positions in the database, and makes no request between its two writes.
Main own_positions(Database& database, Duration between_writes) {
  return [&database, between_writes](const Process& p) {
    client::GroupMember member(p.cluster, {.group = "billing", .topics = {"orders"}});
    const Result<> result = [&]() -> Result<> {
      TRY(member.stay_joined(p.task));
      while (!p.is_terminated) {
        const std::vector<client::Polled> batches = TRY(member.poll(p.task, p.after(100_ms)));
        for (const client::Polled& batch : batches)
          for (const client::ConsumedRecord& order : batch.records) {
            Offset& position = database.positions.try_emplace(batch.from, 0).first->second;
            if (order.offset < position) continue;
            p.pause(2_ms);
            position = order.offset + 1;
            if (between_writes > Duration{}) p.pause(between_writes);
            database.rows.push_back(*order.value);
          }
      }
      return {};
    }();
    member.close(p.task);
    return result;
  };
}

TEST(Sinks, APeriodicCommitIsMadeToFallAmidTheWork) {
  Database database;
  const Outcome outcome =
      first_failure(database, Promise::kAtLeastOnce, timed_committer(database, false));
  EXPECT_THAT(outcome.summary, testing::StartsWith("rows lacks"));
  EXPECT_EQ(outcome.cause, "commit-before-work");
  EXPECT_EQ(first_failure(database, Promise::kAtLeastOnce, timed_committer(database, true)).summary,
            "");
}

TEST(Sinks, CrashesFallBetweenTwoWritesOfTheDatabase) {
  Database database;
  const Outcome outcome =
      first_failure(database, Promise::kExactlyOnce, own_positions(database, 2_ms));
  EXPECT_THAT(outcome.faults.at(0).line, testing::StartsWith("crashes"));
  EXPECT_EQ(outcome.cause, "position-before-work");
  EXPECT_EQ(first_failure(database, Promise::kExactlyOnce, own_positions(database, {})).summary,
            "");
}

// It commits each batch after its work. It may leave a batch at SIGTERM, or mark a record too
// early.
Main batch_worker(Database& database, bool leaves_batch, bool marks_first) {
  return [=, &database](const Process& p) {
    client::GroupMember member(p.cluster, {.group = "billing", .topics = {"orders"}});
    const Result<> result = [&]() -> Result<> {
      TRY(member.stay_joined(p.task));
      while (!p.is_terminated) {
        const std::vector<client::Polled> batches = TRY(member.poll(p.task, p.after(100_ms)));
        if (p.is_terminated) break;
        for (const client::Polled& batch : batches) {
          for (const client::ConsumedRecord& order : batch.records) {
            Offset& done = database.positions.try_emplace(batch.from, 0).first->second;
            if (order.offset < done || (leaves_batch && p.is_terminated)) continue;
            if (marks_first) done = order.offset + 1;
            p.pause(4_ms);
            database.rows.push_back(*order.value);
            done = order.offset + 1;
          }
          TRY(member.commit(p.task, {{batch.from, batch.position}}, p.after(5_s)));
        }
      }
      return {};
    }();
    member.close(p.task);
    return result;
  };
}

TEST(Sinks, FaultsFallInTheMidstOfABatch) {
  Database database;
  const auto cause = [&](bool leaves_batch, bool marks_first) {
    const Main worker = batch_worker(database, leaves_batch, marks_first);
    return first_failure(database, Promise::kExactlyOnce, worker).cause;
  };
  EXPECT_EQ(cause(true, false), "commit-on-shutdown");
  EXPECT_EQ(cause(false, true), "position-before-work");
  EXPECT_EQ(cause(false, false), "");
}

TEST(Sinks, TheRowsOfAnEarlierRunHideNoLoss) {
  Database database;
  RunSpec spec = sink_test(Promise::kAtLeastOnce);
  const Main worker = batch_worker(database, false, true);
  spec.calm = run_on(database, spec, worker).behaviour;
  spec.faults = {"crashes on=fetch"};
  FakeHost host(spec, worker);
  host.sink_rows = [&] { return database.rows; };
  EXPECT_THAT(host.pump_to_end().summary, testing::HasSubstr("before the application starts"));
}

TEST(Sinks, ASlowStartIsAllowedForAtEachRestart) {
  Database database;
  RunSpec spec = sink_test(Promise::kExactlyOnce);
  const Main slow = [worker = batch_worker(database, false, false)](const Process& p) {
    p.pause(20_s);
    return worker(p);
  };
  spec.calm = run_on(database, spec, slow).behaviour;
  const Outcome outcome = run_on(database, spec, slow, {"crashes on=fetch"});
  EXPECT_EQ(outcome.status, Status::kOk) << outcome.summary;
  EXPECT_GT(outcome.length, spec.timeout);
}

TEST(Sinks, EveryDamagedRowIsListed) {
  Database database;
  const Outcome outcome =
      first_failure(database, Promise::kExactlyOnce, timed_committer(database, true));
  EXPECT_EQ(outcome.cause, "redelivery");
  ASSERT_GT(outcome.damage.size(), 1U);
  for (const Damage& one : outcome.damage) {
    const std::string row = fmt::format(R"({{"order":{}}})", one.id);
    EXPECT_EQ(std::ranges::count(database.rows, row), one.count + 1);
    EXPECT_THAT(print_damage(outcome), testing::HasSubstr("duplicated  rows  " + one.id));
  }
  EXPECT_THAT(outcome.conclusion.at(0), testing::StartsWith("Duplicated: id "));
}

TEST(Sinks, ATotalThatHasFallenIsNoRepetition) {
  const Main forgetful = [](const Process& p) {
    int total = 0;
    return billing({.invoice = [&](const std::string&) {
      return client::Record{"total", std::to_string(++total)};
    }})(p);
  };
  const RunSpec spec = calibrated(billing_test(Promise::kLatest), forgetful);
  EXPECT_EQ(run_with(spec, forgetful, "crash on=commit#5").cause, "lost-state");
}

TEST(Sinks, InputWithKeysKeepsTheOrderOfEachKey) {
  RunSpec spec = billing_test();
  for (int i = 0; i < kOrders; ++i) spec.inputs[0].keys.emplace_back(i % 2 == 0 ? "even" : "odd");
  std::vector<int> last = {-1, -1};
  const Main ordered = billing({.invoice = [&](const std::string& order) {
    const int number = std::stoi(order.substr(order.find(':') + 1));
    EXPECT_LT(std::exchange(last[static_cast<size_t>(number % 2)], number), number);
    return client::Record{{}, order};
  }});
  EXPECT_EQ(calibrated(spec, ordered).calm->written.at("invoices"), uint64_t{kOrders});
}

// A service that is sent its orders, and answers before or after it has written them.
TEST(Sinks, AServiceIsStruckWhileItIsFed) {
  for (const bool answers_first : {true, false}) {
    int sent = 0, answered = 0;
    const Main service = [&](const Process& p) {
      client::Producer producer(p.cluster, {});
      for (; !p.is_terminated; p.pause(5_ms)) {
        if (answered == sent) continue;
        const client::Record order{{}, std::to_string(answered)};
        answered += answers_first ? 1 : 0;
        const auto delivery = producer.send(p.task, "invoices", 0, order);
        if (delivery && delivery->wait(p.task) && !answers_first) ++answered;
      }
      producer.close(p.task);
      return Result<>();
    };
    RunSpec spec = billing_test();
    spec.inputs.clear();
    spec.has_feed = spec.is_planned = true;
    const auto run = [&](std::vector<std::string> faults, bool retries) {
      sent = answered = 0;
      spec.faults = std::move(faults);
      FakeHost host(spec, service);
      host.programs[Program::kFeed] = [&](const Process& p) -> Result<> {
        for (const Instant end = p.after(retries ? 60_s : 300_ms); answered < 5; p.pause(5_ms)) {
          if (p.after({}) > end) return fail(Errc::kTimedOut, "there is no answer");
          sent = answered + 1;
        }
        return {};
      };
      return host.pump_to_end();
    };
    spec.calm = run({}, true).behaviour;
    const std::string fault = "overtake on=produce:invoices#1";
    EXPECT_THAT(default_plan(spec).faults, testing::Contains(fault));
    EXPECT_EQ(run({fault}, true).cause, answers_first ? "answer-before-write" : "");
    const Outcome given_up = run({fault}, false);
    EXPECT_EQ(given_up.status, Status::kNotStruck);
    EXPECT_THAT(given_up.remarks, testing::Contains(testing::HasSubstr("not judged")));
  }
}

}  // namespace
}  // namespace taffrail::sim::outside
