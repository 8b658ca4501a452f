// Goal: the oracles of share groups report each wrong history, and allow what faults may cause.
// Method: histories are made up, each with one mistake, and then get the event that excuses it.
#include "sim/kafka/queues/queue_rules.h"

#include <gtest/gtest.h>

#include "sim/kafka/queues/queue_configs.h"
#include "sim/kafka/queues/queue_redrives.h"

namespace taffrail::sim {
namespace {

using enum protocol::AcknowledgeType;
using QueueOutcome = QueueHistory::Outcome;

struct QueueRules : testing::Test {
  QueueRules() {
    h.config.reset = queue::Config::Reset::kEarliest;
    h.config.lock_duration = 1_s;
    h.config.delivery_limit = 3;
    for (const int64_t offset : {0, 1}) record(offset) = {.key = "k", .value = "v"};
  }

  static QueuePlace at(int64_t offset) { return {0, Offset(offset)}; }
  QueueRecord& record(int64_t offset) { return h.records[at(offset)]; }
  /// Each call takes 10 ms, and the next one follows 10 ms later.
  QueueHistory::Call& call(std::string worker) {
    now = now + 20_ms;
    return h.calls.emplace_back(QueueHistory::Call{.worker = std::move(worker),
                                                   .epoch = 1,
                                                   .sent = now - 10_ms,
                                                   .answered = now,
                                                   .succeeded = true,
                                                   .max_records = 5,
                                                   .latest_wall_ms = (now - Instant{}).ms()});
  }
  void also_deliver(int64_t offset, int32_t count) {
    h.stories[at(offset)].deliveries.push_back({h.calls.size() - 1, count, "v", term, term});
  }
  void deliver(std::string worker, int64_t offset, int32_t count) {
    call(std::move(worker));
    also_deliver(offset, count);
  }
  void ack(std::string worker, int64_t offset, protocol::AcknowledgeType type,
           QueueOutcome outcome = QueueOutcome::kConfirmed) {
    call(std::move(worker));
    h.stories[at(offset)].acks.push_back({h.calls.size() - 1, type, outcome});
  }
  void reset(QueueOutcome outcome, int64_t start) {
    now = now + 20_ms;
    h.resets.push_back({now - 10_ms, now, outcome, {{0, Offset(start)}}});
  }
  void drain(int64_t below) {
    h.drained[0] = Offset(below);
    h.drained_at = now + 1_s;
  }
  /// The change is asked for now, and has reached the partition 10 ms later.
  void change(const std::function<void(queue::Config&)>& edit) {
    if (h.configs.empty()) h.configs.push_back({h.config, {}, {}});
    h.configs.back().until[0] = now + 10_ms;
    h.configs.push_back({h.configs.back().value, now, {}});
    edit(h.configs.back().value);
    now = now + 20_ms;
  }
  /// The names of the violated invariants.
  std::string found() const {
    std::string names;
    for (const Violation& wrong : check_queue_history(h)) {
      EXPECT_FALSE(wrong.facts.empty()) << wrong.line();
      names += (names.empty() ? "" : " ") + wrong.invariant;
    }
    return names;
  }

  QueueHistory h{.group = "g", .topic = "jobs"};
  Instant now;
  int64_t term = 1;
};

TEST_F(QueueRules, ARecordThatIsFinishedWithoutAnAcceptanceIsLost) {
  deliver("a", 0, 1);
  ack("a", 0, kAccept, QueueOutcome::kRefused);
  drain(1);
  EXPECT_EQ(found(), "I-Q1");
  h.stories[at(0)].acks[0].outcome = QueueOutcome::kUnknown;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, OnlyRecordsThatAreOwedCanBeLost) {
  drain(1);
  EXPECT_EQ(found(), "I-Q1");
  h.config.read_committed = true;
  h.config.filter = "f";
  h.obeys_headers[0].value = true;
  for (const QueueRecord& excused :
       {QueueRecord{.kind = QueueRecord::Kind::kAborted},
        QueueRecord{.kind = QueueRecord::Kind::kMarker}, QueueRecord{.deleted = Instant{}},
        QueueRecord{.may_be_compacted = true}, QueueRecord{.failed_filters = {"f"}},
        QueueRecord{.names_other_group = true}}) {
    record(0) = excused;
    EXPECT_EQ(found(), "");
  }
}

TEST_F(QueueRules, EachLostResponseExplainsOneFailure) {
  deliver("a", 0, 1);
  call("a").unseen = {0};
  drain(1);
  EXPECT_EQ(found(), "I-Q1");
  call("a").unseen = {0};
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, AnAddedPartitionStartsAtItsFirstRecord) {
  h.config.reset = queue::Config::Reset::kLatest;
  deliver("a", 1, 1);
  ack("a", 1, kAccept);
  drain(2);
  EXPECT_EQ(found(), "");
  h.added = {0};
  EXPECT_EQ(found(), "I-Q1");
}

TEST_F(QueueRules, RetentionMustKeepUnfinishedRecordsIfTheTopicSaysSo) {
  deliver("a", 0, 1);
  ack("a", 0, kAccept);
  record(1).written = record(1).deleted = now;
  drain(2);
  EXPECT_EQ(found(), "");
  h.keeps_unfinished = true;
  EXPECT_EQ(found(), "I-Q1");
}

TEST_F(QueueRules, OnlyAConfirmedAcceptanceForbidsAnotherDelivery) {
  deliver("a", 0, 1);
  ack("a", 0, kAccept);
  deliver("b", 0, 2);
  EXPECT_EQ(found(), "I-Q2");
  h.stories[at(0)].acks[0].outcome = QueueOutcome::kUnknown;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, NoDeliveryFollowsTheLastFailure) {
  for (int32_t count = 1; count <= 3; ++count) {
    deliver("a", 0, count);
    ack("a", 0, kRelease);
  }
  EXPECT_EQ(found(), "");
  deliver("a", 0, 4);
  EXPECT_EQ(found(), "I-Q2");
}

TEST_F(QueueRules, AResetUndoesAcceptancesUnlessItIsRefused) {
  deliver("a", 0, 1);
  ack("a", 0, kAccept);
  reset(QueueOutcome::kConfirmed, 0);
  deliver("b", 0, 1);
  EXPECT_EQ(found(), "");
  h.resets[0].outcome = QueueOutcome::kRefused;
  EXPECT_EQ(found(), "I-Q3 I-Q2");
}

TEST_F(QueueRules, AResetActsOnceUnlessAnEarlierOneHasNoResponse) {
  reset(QueueOutcome::kUnknown, 0);
  reset(QueueOutcome::kConfirmed, 0);
  deliver("a", 0, 1);
  deliver("b", 0, 1);
  EXPECT_EQ(found(), "I-Q3");
  h.resets[0].answered = Instant::never();
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, AConfirmedResetSetsTheStart) {
  reset(QueueOutcome::kConfirmed, 1);
  deliver("a", 0, 1);
  drain(2);
  EXPECT_EQ(found(), "I-Q2 I-Q1");
}

TEST_F(QueueRules, LocksOverlapOnlyIfTheLeaderAndTheSessionLasted) {
  deliver("a", 0, 1);
  deliver("b", 0, 2);
  EXPECT_EQ(found(), "");
  call("a");
  EXPECT_EQ(found(), "I-Q3");
  h.stories[at(0)].deliveries[1].term_after = 2;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, ARenewalBeginsTheLockAgain) {
  deliver("a", 0, 1);
  now = now + 600_ms;
  ack("a", 0, kRenew);
  now = now + 600_ms;
  deliver("b", 0, 2);
  call("a");
  EXPECT_EQ(found(), "I-Q3");
  h.stories[at(0)].acks[0].outcome = QueueOutcome::kUnknown;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, ADeliveryMustFitTheLog) {
  h.config.read_committed = true;
  h.config.filter = "f";
  h.obeys_headers[0].value = true;
  deliver("a", 0, 1);
  EXPECT_EQ(found(), "");
  for (const QueueRecord& wrong :
       {QueueRecord{.kind = QueueRecord::Kind::kAborted, .value = "v"},
        QueueRecord{.kind = QueueRecord::Kind::kMarker, .value = "v"},
        QueueRecord{.value = "v", .decided = now + 1_ms},
        QueueRecord{.value = "v", .failed_filters = {"f"}},
        QueueRecord{.value = "v", .names_other_group = true},
        QueueRecord{.value = "v", .deliver_at_ms = 100}, QueueRecord{.value = "other"}}) {
    record(0) = wrong;
    EXPECT_EQ(found(), "I-Q4");
  }
  h.records.clear();
  EXPECT_EQ(found(), "I-Q4");
}

TEST_F(QueueRules, AnOffsetWithoutARecordIsNeverAcquired) {
  record(0).may_be_compacted = true;
  deliver("a", 0, 1);
  EXPECT_EQ(found(), "");
  h.stories[at(0)].deliveries[0].value.reset();
  EXPECT_EQ(found(), "I-Q4");
}

TEST_F(QueueRules, ADeposedLeaderConfirmsNoRenewal) {
  deliver("a", 0, 1);
  ack("a", 0, kRenew);
  QueueHistory::Ack& renewal = h.stories[at(0)].acks[0];
  renewal.term = renewal.committed_term = 1;
  EXPECT_EQ(found(), "");
  renewal.committed_term = 2;
  EXPECT_EQ(found(), "I-Q3");
  renewal.outcome = QueueOutcome::kUnknown;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, ADelayIsJudgedUnlessAClockJumps) {
  h.config.delay = 500_ms;
  deliver("a", 0, 1);
  EXPECT_EQ(found(), "I-Q4");
  h.clocks_jump = true;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, ABackOffDoublesAndIsJudgedUnderOneLeader) {
  deliver("a", 0, 1);
  h.config.backoff = 100_ms;
  ack("a", 0, kRelease);
  now = now + 100_ms;
  deliver("a", 0, 2);
  EXPECT_EQ(found(), "");
  ack("a", 0, kRelease);
  now = now + 100_ms;
  deliver("a", 0, 3);
  EXPECT_EQ(found(), "I-Q4");
  h.stories[at(0)].deliveries[2].term_after = 2;
  EXPECT_EQ(found(), "");
  // A broker without a replica has no term, which proves nothing.
  h.stories[at(0)].deliveries[1].term_before = h.stories[at(0)].deliveries[2].term_after = -1;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, OnlyTheDefaultModeMayExceedMaxRecords) {
  h.batch_records_max = 2;
  deliver("a", 0, 1);
  also_deliver(1, 1);
  h.calls[0].max_records = 1;
  EXPECT_EQ(found(), "");
  h.calls[0].is_exact = true;
  EXPECT_EQ(found(), "I-Q4");
}

TEST_F(QueueRules, TheLastAttemptComesAlone) {
  h.config.delivery_limit = 2;
  deliver("a", 0, 1);
  ack("a", 0, kRelease);
  deliver("a", 0, 2);
  EXPECT_EQ(found(), "");
  also_deliver(1, 1);
  EXPECT_EQ(found(), "I-Q4");
}

TEST_F(QueueRules, ExactlyTheRecordsThatWereGivenUpHaveDeadLetters) {
  h.config.dead_letter_topic = "dlq.jobs";
  deliver("a", 0, 1);
  ack("a", 0, kReject);
  drain(1);
  EXPECT_EQ(found(), "I-Q5");
  h.stories[at(0)].dead_letters = {{}, {}};
  EXPECT_EQ(found(), "");
  h.config.copies_dead_records = true;
  EXPECT_EQ(found(), "I-Q5");
  h.stories[at(0)].dead_letters = {{"v"}};
  EXPECT_EQ(found(), "");
  h.stories[at(1)].dead_letters = {{"v"}};
  EXPECT_EQ(found(), "I-Q5");
}

TEST_F(QueueRules, AKeyWaitsForItsOldestRecord) {
  h.config.orders_by_key = true;
  deliver("a", 0, 1);
  deliver("b", 1, 1);
  ack("a", 0, kAccept);
  EXPECT_EQ(found(), "I-Q6");
  record(1).key = "other";
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, AKeyDoesNotGoBack) {
  h.config.orders_by_key = true;
  deliver("a", 0, 1);
  ack("a", 0, kAccept, QueueOutcome::kUnknown);
  deliver("b", 1, 1);
  EXPECT_EQ(found(), "");
  deliver("b", 0, 2);
  EXPECT_EQ(found(), "I-Q6");
}

TEST_F(QueueRules, WithOrderPerKeyALockOutlastsItsLeaderButNotAClose) {
  h.config.orders_by_key = true;
  deliver("a", 0, 1);
  call("a");
  term = 2;
  deliver("b", 0, 2);
  EXPECT_EQ(found(), "I-Q6");
  h.calls[1].epoch = protocol::kCloseShareSession;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, ARemovedFilterExcusesOnlyTheRecordsThatItMayHaveMet) {
  h.config.filter = "f";
  record(0).failed_filters = {"f"};
  change([](queue::Config& config) { config.filter.clear(); });
  drain(1);
  EXPECT_EQ(found(), "");
  record(0).written = now;
  EXPECT_EQ(found(), "I-Q1");
  h.configs[0].until.clear();
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, DeadLettersAreOwedFromTheirSwitchOnUntilTheirSwitchOff) {
  change([](queue::Config& config) { config.dead_letter_topic = "dlq.jobs"; });
  deliver("a", 0, 1);
  ack("a", 0, kReject);
  drain(1);
  EXPECT_EQ(found(), "I-Q5");
  change([](queue::Config& config) { config.dead_letter_topic.clear(); });
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, ARecordIsGivenUpByTheLimitOfItsLastFailure) {
  h.config.delivery_limit = 2;
  deliver("a", 0, 1);
  ack("a", 0, kRelease);
  change([](queue::Config& config) { config.delivery_limit = 3; });
  deliver("a", 0, 2);
  ack("a", 0, kRelease);
  drain(1);
  EXPECT_EQ(found(), "I-Q1");
  h.configs[0].until[0] = now;
  EXPECT_EQ(found(), "");
}

TEST_F(QueueRules, OrderPerKeyHoldsForRecordsThatWereLockedBeforeIt) {
  deliver("a", 0, 1);
  change([](queue::Config& config) { config.orders_by_key = true; });
  deliver("b", 1, 1);
  EXPECT_EQ(found(), "I-Q6");
  h.configs[0].until[0] = now;
  EXPECT_EQ(found(), "");
}

TEST(QueueConfigTrack, GoesBackOnlyForANewLeaderAfterAChangeWasUndone) {
  const Instant now = Instant{} + 1_s;
  QueueConfigTrack<int> track;
  for (const int value : {1, 2}) track.add(value, static_cast<uint64_t>(value), now);
  EXPECT_TRUE(track.follow(0, 2, /*has_new_leader=*/true, now));
  EXPECT_EQ(track.settings()[0].until.at(0), now);
  EXPECT_FALSE(track.follow(0, 1, /*has_new_leader=*/true, now));
  track.add(1, 1, now);
  EXPECT_TRUE(track.follow(0, 1, /*has_new_leader=*/false, now));
  EXPECT_FALSE(track.follow(0, 2, /*has_new_leader=*/false, now));
  EXPECT_TRUE(track.follow(0, 2, /*has_new_leader=*/true, now));
  EXPECT_FALSE(track.settings()[1].until.contains(0));
}

TEST_F(QueueRules, EachDeadLetterIsSentBackOnce) {
  const auto is_wrong = [this] { return check_redrives(h).has_value(); };
  EXPECT_TRUE(is_wrong()) << "Offset 1 is a copy without a letter.";
  h.stories[at(0)].dead_letters = {{"v"}};
  h.last_redrive = now + 1_s;
  EXPECT_FALSE(is_wrong());
  record(1).key = "other";
  EXPECT_TRUE(is_wrong());
  record(1) = {.kind = QueueRecord::Kind::kAborted, .key = "k", .value = "v"};
  EXPECT_TRUE(is_wrong());
  h.stories[at(0)].dead_letters[0].written_by = h.last_redrive;
  EXPECT_FALSE(is_wrong());
}

}  // namespace
}  // namespace taffrail::sim
