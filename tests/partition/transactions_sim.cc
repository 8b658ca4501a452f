// Goal: what a partition takes of a transaction was agreed on with its coordinator and will be
// ended; readers of committed records see nothing else, whoever leads, and after any restart.
// Method: three replicas in a simulated world, and a coordinator made by hand.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "partition/support/partition_world.h"
#include "partition/support/transactional.h"

namespace taffrail::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr TransactionMark mark_of(int64_t producer, int16_t epoch, bool commit,
                                  int64_t coordinator = 1) {
  TransactionMark mark;
  mark.producer = ProducerId(producer);
  mark.epoch = ProducerEpoch(epoch);
  mark.commit = commit;
  mark.coordinator = Term(coordinator);
  return mark;
}

TransactionMark of_version_1(TransactionMark mark, int64_t start) {
  mark.version = 1;
  mark.start = start;
  return mark;
}

class TransactionWorld : public PartitionWorld {
 public:
  explicit TransactionWorld(uint64_t seed, const ConfigMap& configs = {},
                            uint64_t snapshot_entries = 10'000)
      : PartitionWorld(seed, configs, snapshot_entries) {
    coordinators.at_once = Joined{JoinVerdict::kJoined, 1, Term(1)};
    set_coordinators();
  }
  ~TransactionWorld() {
    for (uint32_t i = 0; i < 3; ++i)
      if (Partition* p = replica(i)) p->set_coordinators(nullptr);
  }
  void set_coordinators() {
    for (uint32_t i = 0; i < 3; ++i)
      if (Partition* p = replica(i)) p->set_coordinators(&coordinators);
  }
  /// What becomes of a client's batch.
  std::optional<Fault> send(uint32_t broker, Slice batch, Offset* at = nullptr,
                            uint8_t version = 2) {
    std::optional<Fault> fault;
    on(broker, [&](Task& task, Runtime& runtime) {
      const Instant deadline = runtime.now() + 5_s;
      const TransactionRef named{.id = "tx", .version = version};
      auto begun = replica(broker)->begin_append(std::move(batch), Acks::kAll, true, &named);
      if (const auto* pending = std::get_if<std::shared_ptr<PendingAppend>>(&begun)) {
        ASSERT_TRUE((*pending)->done.wait(task, deadline).has_value()) << "nobody answered";
        begun = *(*pending)->result;
      }
      const auto& appended = std::get<Faulty<Appended>>(begun);
      if (!appended) {
        fault = appended.error();
        return;
      }
      if (at != nullptr) *at = appended->base_offset;
      fault = replica(broker)->wait_acknowledged(task, *appended, Acks::kAll, deadline);
    });
    return fault;
  }
  std::optional<Marked> mark(uint32_t broker, const TransactionMark& order) {
    auto told = std::make_shared<std::optional<Marked>>();
    on(broker, [&](Task&, Runtime&) {
      replica(broker)->mark(order, [told](Marked marked) { *told = marked; });
    });
    EXPECT_TRUE(world.run_until([&] { return told->has_value(); }, 5_s));
    return *told;
  }
  struct Seen {
    std::vector<int64_t> batches;  ///< Base offsets.
    std::vector<AbortedTransaction> aborted;
    std::optional<PartitionFault> fault;
  };
  Seen read(uint32_t broker, Offset from, std::optional<ReadView> view = {}) {
    Seen seen;
    on(broker, [&](Task& task, Runtime&) {
      Partition* p = replica(broker);
      const auto batches =
          p->read_committed(task, from, view.value_or(p->view()), 1_MiB, true, seen.aborted);
      if (!batches) {
        seen.fault = batches.error().what;
        return;
      }
      for (const Slice& batch : *batches)
        seen.batches.push_back(BatchView::parse(batch)->base_offset().value);
    });
    return seen;
  }
  Offset stable(uint32_t broker) { return replica(broker)->view().last_stable; }
  void expect_tables_agree() {
    for (uint32_t i = 1; i < 3; ++i)
      EXPECT_EQ(replica(i)->producer_table().encode(), replica(0)->producer_table().encode())
          << "broker " << i + 1;
  }

  CoordinatorsByHand coordinators;
};

TEST(Transactional, AFirstBatchWaitsForItsCoordinatorAndHoldsNobodyElseUp) {
  TransactionWorld w(1);
  const uint32_t leader = *w.leader();
  w.coordinators.at_once.reset();
  w.on(leader, [&](Task& task, Runtime& runtime) {
    Partition* p = w.replica(leader);
    const TransactionRef named{.id = "tx"};
    const auto begin = [&](Slice batch) {
      auto begun = p->begin_append(std::move(batch), Acks::kAll, true, &named);
      auto* pending = std::get_if<std::shared_ptr<PendingAppend>>(&begun);
      return pending == nullptr ? nullptr : *pending;
    };
    const auto first = begin(transactional_batch(1, 0, 0));
    const auto second = begin(transactional_batch(1, 0, 1));
    ASSERT_TRUE(first != nullptr && second != nullptr);
    ASSERT_EQ(w.coordinators.questions.size(), 1u) << "one question is enough";
    EXPECT_EQ(w.coordinators.questions[0].transaction.id, "tx");
    EXPECT_EQ(w.coordinators.questions[0].transaction.producer, ProducerId(1));
    EXPECT_EQ(p->view().log_end, Offset(0));
    ASSERT_TRUE(p->append(producer_batch(2, 0, 0), Acks::kAll, true).has_value());
    EXPECT_EQ(p->view().log_end, Offset(1));

    w.coordinators.questions[0].done({JoinVerdict::kJoined, 1, Term(1)});
    ASSERT_TRUE(first->done.wait(task, runtime.now() + 1_s).has_value());
    EXPECT_EQ((*first->result)->base_offset, Offset(1));
    ASSERT_TRUE(second->done.wait(task, runtime.now() + 1_s).has_value());
    EXPECT_EQ((*second->result)->base_offset, Offset(2));
    EXPECT_EQ(begin(transactional_batch(1, 0, 2)), nullptr) << "the partition takes part by now";
    EXPECT_EQ(w.coordinators.questions.size(), 1u);
  });
}

TEST(Transactional, ABatchThatTheCoordinatorRefusesIsNotAppended) {
  TransactionWorld w(2);
  const uint32_t leader = *w.leader();
  const std::pair<JoinVerdict, PartitionFault> refusals[] = {
      {JoinVerdict::kNotJoined, PartitionFault::kNoTransaction},
      {JoinVerdict::kFenced, PartitionFault::kInvalidProducerEpoch},
      {JoinVerdict::kUnknownProducer, PartitionFault::kUnknownProducer},
      {JoinVerdict::kConcurrent, PartitionFault::kConcurrent},
      {JoinVerdict::kNoCoordinator, PartitionFault::kUnverified}};
  for (const auto& [verdict, fault] : refusals) {
    w.coordinators.at_once = Joined{verdict, 0, Term(1)};
    const auto refused = w.send(leader, transactional_batch(1, 0, 0));
    ASSERT_TRUE(refused.has_value());
    EXPECT_EQ(refused->what, fault);
  }
  EXPECT_EQ(w.replica(leader)->view().log_end, Offset(0));
  // A batch that names no transaction, or came damaged, is refused without a question.
  w.coordinators.questions.clear();
  w.on(leader, [&](Task&, Runtime&) {
    const auto unnamed =
        w.replica(leader)->begin_append(transactional_batch(1, 0, 0), Acks::kAll, true);
    EXPECT_EQ(std::get<Faulty<Appended>>(unnamed).error().what, PartitionFault::kNoTransactions);
  });
  Slice bent = transactional_batch(1, 0, 0);
  bent.mutable_view()[BatchLayout::kProducerId + 7] ^= 1;
  EXPECT_EQ(w.send(leader, bent)->what, PartitionFault::kBatch);
  EXPECT_THAT(w.coordinators.questions, IsEmpty());
}

TEST(Transactional, APendingBatchFailsWhenLeadershipIsLost) {
  TransactionWorld w(3);
  const uint32_t leader = *w.leader();
  w.coordinators.at_once.reset();
  std::shared_ptr<PendingAppend> pending;
  w.on(leader, [&](Task&, Runtime&) {
    const TransactionRef named{.id = "tx"};
    auto begun =
        w.replica(leader)->begin_append(transactional_batch(1, 0, 0), Acks::kAll, true, &named);
    pending = std::get<std::shared_ptr<PendingAppend>>(begun);
  });
  w.world.isolate(w.cluster.broker(leader));
  ASSERT_TRUE(w.world.run_until([&] { return pending->result.has_value(); }, 30_s));
  EXPECT_EQ(pending->result->error().what, PartitionFault::kNotLeader);
  w.on(leader, [&](Task&, Runtime&) {
    w.coordinators.questions[0].done({JoinVerdict::kJoined, 1, Term(1)});
  });
  w.world.heal();
  w.settle();
  EXPECT_EQ(w.replica(leader)->view().log_end, Offset(0));
}

TEST(Transactional, ReadersOfCommittedRecordsWaitForMarkers) {
  TransactionWorld w(4);
  const uint32_t leader = *w.leader();
  ASSERT_FALSE(w.write(leader, producer_batch(9, 0, 0)).has_value());      // 0
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0)).has_value());  // 1
  ASSERT_FALSE(w.write(leader, producer_batch(9, 0, 1)).has_value());      // 2
  EXPECT_EQ(w.stable(leader), Offset(1));
  EXPECT_EQ(w.replica(leader)->view().high_watermark, Offset(3));
  EXPECT_THAT(w.read(leader, Offset(0)).batches, ElementsAre(0));
  EXPECT_THAT(w.read(leader, Offset(1)).batches, IsEmpty());
  EXPECT_EQ(w.replica(leader)->readable_bytes(Offset(1), ReadLimit::kStable), 0u)
      << "a long poll would come back at once, without end";
  EXPECT_GT(w.replica(leader)->readable_bytes(Offset(1)), 0u);
  EXPECT_EQ(w.mark(leader, mark_of(1, 1, false)), Marked::kWritten);  // 3
  const auto seen = w.read(leader, Offset(0));
  EXPECT_THAT(seen.batches, ElementsAre(0, 1, 2, 3));
  EXPECT_THAT(seen.aborted, ElementsAre(AbortedTransaction{ProducerId(1), Offset(1)}));
  EXPECT_THAT(w.read(leader, Offset(2)).aborted, ElementsAre(seen.aborted[0]));
  const auto producers = w.replica(leader)->producers();
  ASSERT_EQ(producers.size(), 2u);
  EXPECT_EQ(producers[0].open, kNoOffset);
  EXPECT_EQ(producers[0].coordinator, Term(1));
  w.settle();
  for (uint32_t i = 0; i < 3; ++i) EXPECT_EQ(w.stable(i), Offset(4));
  w.expect_tables_agree();
}

void transactions_survive(uint64_t seed, uint64_t snapshot_entries) {
  TransactionWorld w(seed, {}, snapshot_entries);
  uint32_t leader = *w.leader();
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0)).has_value());  // 0
  EXPECT_EQ(w.mark(leader, mark_of(1, 1, false)), Marked::kWritten);       // 1
  ASSERT_FALSE(w.send(leader, transactional_batch(2, 0, 0)).has_value());  // 2
  for (int32_t i = 0; i < 20; ++i)
    ASSERT_FALSE(w.write(leader, producer_batch(9, 0, i)).has_value()) << i;
  w.settle();
  w.world.run_for(1_s);
  w.world.power_cut_all();
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  ASSERT_TRUE(w.cluster.await_serving(60_s));
  w.settle();
  w.set_coordinators();
  leader = *w.leader();
  EXPECT_EQ(w.stable(leader), Offset(2)) << "the transaction is still open";
  EXPECT_THAT(w.read(leader, Offset(0)).aborted,
              ElementsAre(AbortedTransaction{ProducerId(1), Offset(0)}));
  w.coordinators.questions.clear();
  Offset at;
  ASSERT_FALSE(w.send(leader, transactional_batch(2, 0, 1), &at).has_value());
  EXPECT_EQ(at, Offset(23));
  EXPECT_THAT(w.coordinators.questions, IsEmpty()) << "it takes part already";
  EXPECT_EQ(w.mark(leader, mark_of(2, 1, true)), Marked::kWritten);
  EXPECT_EQ(w.stable(leader), Offset(25));
  w.settle();
  w.expect_tables_agree();
}

TEST(Transactional, OpenAndAbortedTransactionsSurviveRestarts) { transactions_survive(5, 10'000); }

TEST(Transactional, TransactionsSurviveRestartsWithFrequentSnapshots) {
  transactions_survive(6, 2);
}

TEST(Transactional, NothingIsStableBeforeItIsApplied) {
  TransactionWorld w(7);
  ASSERT_FALSE(w.send(*w.leader(), transactional_batch(1, 0, 0)).has_value());
  for (int32_t i = 0; i < 100; ++i)
    ASSERT_FALSE(w.write(*w.leader(), producer_batch(9, 0, i, 500)).has_value()) << i;
  w.settle();
  w.world.power_cut_all();
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  // What is committed is known before the transaction is read that holds all of it up.
  Offset most;
  const bool settled = w.world.run_until(
      [&] {
        bool all = true;
        for (uint32_t i = 0; i < 3; ++i) {
          Partition* p = w.replica(i);
          if (p != nullptr) most = std::max(most, p->view().last_stable);
          all = all && p != nullptr && p->producer_table().oldest_open().has_value() &&
                p->view().high_watermark == Offset(101);
        }
        return all;
      },
      60_s);
  EXPECT_TRUE(settled);
  EXPECT_EQ(most, Offset(0));
}

TEST(Transactional, ANewLeaderKnowsWhatTheOldOneHadOpen) {
  for (uint64_t seed = 11; seed <= 15; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    TransactionWorld w(seed);
    const uint32_t old = *w.leader();
    ASSERT_FALSE(w.send(old, transactional_batch(1, 0, 0)).has_value());
    // Power goes while the marker is on its way: some of the others have it, and some do not.
    w.on(old, [&](Task&, Runtime&) { w.replica(old)->mark(mark_of(1, 1, false), [](Marked) {}); });
    w.world.run_for(Duration::from_ms(static_cast<int64_t>(seed % 5)));
    w.world.power_cut(w.cluster.broker(old));
    const uint32_t fresh = w.await_leader_but(old);
    // The coordinator orders it again, and again: it is there once.
    for (int i = 0; i < 3; ++i)
      EXPECT_EQ(w.mark(fresh, mark_of(1, 1, false)), Marked::kWritten) << i;
    EXPECT_EQ(w.replica(fresh)->view().log_end, Offset(2));
    EXPECT_EQ(w.stable(fresh), Offset(2));
    EXPECT_EQ(w.send(fresh, transactional_batch(1, 0, 1))->what,
              PartitionFault::kInvalidProducerEpoch);
    w.world.restart(w.cluster.broker(old));
    w.settle();
    w.expect_tables_agree();
  }
}

TEST(Transactional, OrdersForAnotherLeaderOrOfAnOldCoordinatorAreNotCarriedOut) {
  TransactionWorld w(21);
  const uint32_t leader = *w.leader();
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0)).has_value());
  TransactionMark mark = mark_of(1, 1, true, 5);
  mark.leader = w.replica(leader)->epoch() + 1;
  EXPECT_EQ(w.mark(leader, mark), Marked::kNotHere);
  EXPECT_EQ(w.mark((leader + 1) % 3, mark_of(1, 1, true, 5)), Marked::kNotHere);
  mark.leader = w.replica(leader)->epoch();
  EXPECT_EQ(w.mark(leader, mark), Marked::kWritten);
  EXPECT_EQ(w.mark(leader, mark_of(1, 2, false, 4)), Marked::kReplaced);
  EXPECT_EQ(w.replica(leader)->view().log_end, Offset(2));
}

TEST(Transactional, ALateOrderOfVersion1DoesNotEndTheNextTransaction) {
  TransactionWorld w(22);
  const uint32_t leader = *w.leader();
  w.coordinators.at_once->start = 100;
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0), nullptr, 1).has_value());
  const TransactionMark first = of_version_1(mark_of(1, 0, true), 100);
  EXPECT_EQ(w.mark(leader, first), Marked::kWritten);
  EXPECT_EQ(w.mark(leader, first), Marked::kWritten);
  EXPECT_EQ(w.replica(leader)->view().log_end, Offset(2)) << "one marker is enough";
  w.coordinators.at_once->start = 200;
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 1), nullptr, 1).has_value());
  EXPECT_EQ(w.coordinators.questions.size(), 2u) << "it has to be added to each";
  EXPECT_EQ(w.mark(leader, first), Marked::kWritten);
  EXPECT_EQ(w.stable(leader), Offset(2)) << "the second is still open";
  EXPECT_EQ(w.mark(leader, of_version_1(mark_of(1, 0, false), 200)), Marked::kWritten);
  EXPECT_EQ(w.stable(leader), Offset(4));
  // The partition remembers only its last marker, and the order is older than that by now.
  w.coordinators.at_once->start = 300;
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 2), nullptr, 1).has_value());
  EXPECT_EQ(w.mark(leader, first), Marked::kWritten);
  EXPECT_EQ(w.stable(leader), Offset(4)) << "the third is still open";
}

// The first transaction gets no marker, as if the log had lost it. Returns the next leader.
uint32_t inherit_transaction(TransactionWorld& w) {
  const uint32_t first = *w.leader();
  w.coordinators.at_once->start = 100;
  EXPECT_FALSE(w.send(first, transactional_batch(1, 0, 0), nullptr, 1).has_value());
  w.world.run_for(2_s);
  w.world.power_cut_all();
  for (uint32_t i = 0; i < 3; ++i) w.world.restart(w.cluster.broker(i));
  w.settle();
  w.set_coordinators();
  return *w.leader();
}

TEST(Transactional, OneOfVersion1ThatLostItsMarkerIsAbortedBeforeTheNextOne) {
  for (const int64_t start : {100, 200}) {
    TransactionWorld w(31, {}, /*snapshot_entries=*/1);
    const uint32_t leader = inherit_transaction(w);
    w.coordinators.at_once->start = start;
    ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 1), nullptr, 1).has_value());
    EXPECT_EQ(w.mark(leader, of_version_1(mark_of(1, 0, true), start)), Marked::kWritten);
    EXPECT_EQ(w.read(leader, Offset(0)).aborted.size(), start == 100 ? 0U : 1U);
    EXPECT_THAT(w.read(leader, Offset(2)).aborted, IsEmpty());
    EXPECT_EQ(w.stable(leader), Offset(start == 100 ? 3 : 4));
  }
}

TEST(Transactional, OneOfVersion1WithoutAStartIsAbortedBeforeTheNextEpoch) {
  TransactionWorld w(33);
  const uint32_t leader = *w.leader();
  w.coordinators.at_once->start = 0;
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0), nullptr, 1).has_value());
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 1, 0), nullptr, 1).has_value());
  EXPECT_EQ(w.mark(leader, of_version_1(mark_of(1, 1, true), 0)), Marked::kWritten);
  EXPECT_EQ(w.read(leader, Offset(0)).aborted.size(), 1U);
  EXPECT_THAT(w.read(leader, Offset(2)).aborted, IsEmpty());
}

TEST(Transactional, OneOfVersion1IsNotCommittedByTheMarkerOfTheNextOne) {
  for (const int64_t start : {100, 200}) {
    TransactionWorld w(32);
    const uint32_t leader = inherit_transaction(w);
    EXPECT_EQ(w.mark(leader, of_version_1(mark_of(1, 0, true), start)), Marked::kWritten);
    EXPECT_EQ(w.read(leader, Offset(0)).aborted.size(), start == 100 ? 0U : 1U);
  }
}

TEST(Transactional, ANewCoordinatorOfVersion1LeavesItsTermInTheLog) {
  TransactionWorld w(22);
  const uint32_t leader = *w.leader();
  w.coordinators.at_once->start = 100;
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0), nullptr, 1).has_value());
  const TransactionMark old = of_version_1(mark_of(1, 0, true), 100);
  TransactionMark repeated = old;
  repeated.coordinator = Term(old.coordinator.value + 1);
  EXPECT_EQ(w.mark(leader, old), Marked::kWritten);
  EXPECT_EQ(w.mark(leader, repeated), Marked::kWritten);
  EXPECT_EQ(w.mark(leader, old), Marked::kReplaced);
}

TEST(Transactional, APermissionOfVersion1IsVoidOnceAMarkerCame) {
  TransactionWorld w(23);
  const uint32_t leader = *w.leader();
  w.coordinators.at_once.reset();
  w.on(leader, [&](Task&, Runtime&) {
    Partition* p = w.replica(leader);
    const TransactionRef named{.id = "tx", .version = 1};
    auto begun = p->begin_append(transactional_batch(1, 0, 0), Acks::kAll, true, &named);
    const auto pending = std::get<std::shared_ptr<PendingAppend>>(begun);
    p->mark(of_version_1(mark_of(1, 0, false), 100), [](Marked) {});
    w.coordinators.questions[0].done({JoinVerdict::kJoined, 100, Term(1)});
    ASSERT_TRUE(pending->result.has_value());
    EXPECT_EQ(pending->result->error().what, PartitionFault::kUnverified);
  });
}

TEST(Transactional, ADuplicateIsAcknowledgedOnlyInTheTransactionOfItsOriginal) {
  TransactionWorld w(27);
  const uint32_t leader = *w.leader();
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0)).has_value());
  Offset at;
  EXPECT_FALSE(w.send(leader, transactional_batch(1, 0, 0), &at).has_value());
  EXPECT_EQ(at, Offset(0));
  EXPECT_EQ(w.coordinators.questions.back().transaction.version, 1) << "it only verifies";
  for (const Joined& answer :
       {Joined{JoinVerdict::kNotJoined, 0, Term(2)}, Joined{JoinVerdict::kJoined, 2, Term(2)}}) {
    w.coordinators.at_once = answer;
    const auto refused = w.send(leader, transactional_batch(1, 0, 0));
    ASSERT_TRUE(refused.has_value());
    EXPECT_EQ(refused->what, PartitionFault::kNoTransaction);
  }
}

TEST(Transactional, NoBatchFollowsADuplicateUntilTheCoordinatorConfirmsOne) {
  TransactionWorld w(28);
  const uint32_t leader = *w.leader();
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0)).has_value());
  w.coordinators.at_once = Joined{JoinVerdict::kNoCoordinator, 0, Term(1)};
  EXPECT_TRUE(w.send(leader, transactional_batch(1, 0, 0)).has_value());
  EXPECT_TRUE(w.send(leader, transactional_batch(1, 0, 1)).has_value());
  w.coordinators.at_once = Joined{JoinVerdict::kJoined, 1, Term(1)};
  w.coordinators.questions.clear();
  EXPECT_FALSE(w.send(leader, transactional_batch(1, 0, 1)).has_value());
  EXPECT_FALSE(w.send(leader, transactional_batch(1, 0, 2)).has_value());
  EXPECT_EQ(w.coordinators.questions.size(), 1u);
}

TEST(Transactional, RetentionStopsWhereOneIsOpenAndDeleteRecordsDoesNot) {
  TransactionWorld w(24, {{"retention.bytes", "5000"}, {"segment.bytes", "1048576"}});
  const uint32_t leader = *w.leader();
  for (int32_t i = 0; i < 20; ++i)
    ASSERT_FALSE(w.write(leader, producer_batch(9, 0, i, 500)).has_value()) << i;
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0)).has_value());  // 20
  for (int32_t i = 20; i < 80; ++i)
    ASSERT_FALSE(w.write(leader, producer_batch(9, 0, i, 500)).has_value()) << i;
  w.settle();
  w.world.run_for(5_s);
  EXPECT_GT(w.replica(leader)->view().log_start, Offset(0))
      << "the test is about what retention does";
  EXPECT_LE(w.replica(leader)->view().log_start, Offset(20));
  w.on(leader, [&](Task& task, Runtime& runtime) {
    const auto start = w.replica(leader)->delete_records(task, Offset(30), runtime.now() + 10_s);
    ASSERT_TRUE(start.has_value()) << start.error().message;
  });
  EXPECT_EQ(w.stable(leader), Offset(30));
  EXPECT_EQ(w.mark(leader, mark_of(1, 1, false)), Marked::kWritten);
  EXPECT_EQ(w.stable(leader), Offset(82));
}

TEST(Transactional, AbortedRecordsBelowTheStartAreOutOfRange) {
  TransactionWorld w(25);
  const uint32_t leader = *w.leader();
  const uint32_t full = (leader + 1) % 3;
  ASSERT_FALSE(w.send(leader, transactional_batch(1, 0, 0)).has_value());
  EXPECT_EQ(w.mark(leader, mark_of(1, 1, false)), Marked::kWritten);
  for (int32_t i = 0; i < 10; ++i)
    ASSERT_FALSE(w.write(leader, producer_batch(9, 0, i)).has_value()) << i;
  w.settle();
  const ReadView before = w.replica(full)->view();
  EXPECT_EQ(w.read(full, Offset(0), before).aborted.size(), 1u);
  // The log still has the records, for lack of space; what is known of them is gone.
  w.world.disk(w.cluster.broker(full)).limit_space(0);
  w.on(leader, [&](Task& task, Runtime& runtime) {
    ASSERT_TRUE(
        w.replica(leader)->delete_records(task, Offset(5), runtime.now() + 10_s).has_value());
  });
  ASSERT_TRUE(
      w.world.run_until([&] { return w.replica(full)->view().log_start == Offset(5); }, 5_s));
  ASSERT_EQ(w.replica(full)->log().start_offset(), Offset(0));
  EXPECT_EQ(w.read(full, Offset(0), before).fault, PartitionFault::kOutOfRange);
  w.world.disk(w.cluster.broker(full)).unlimit_space();
}

TEST(Transactional, ABrokerAppendsItsOwnBatchesAfterJoining) {
  TransactionWorld w(26);
  const uint32_t leader = *w.leader();
  w.on(leader, [&](Task&, Runtime&) {
    Partition* p = w.replica(leader);
    BatchBuilder staged(
        {.producer_id = ProducerId(1), .producer_epoch = ProducerEpoch(0), .transactional = true});
    staged.add(-1, "k", "v");
    const Slice batch = staged.finish();
    EXPECT_EQ(p->append(batch, Acks::kAll, true).error().what, PartitionFault::kUnverified);
    int joined = 0;
    const TransactionRef transaction{"tx", ProducerId(1), ProducerEpoch(0), 2};
    p->join(transaction, [&](std::optional<Fault> fault) { joined += fault ? 0 : 1; });
    EXPECT_TRUE(p->append(batch, Acks::kAll, true).has_value());
    p->join(transaction, [&](std::optional<Fault> fault) { joined += fault ? 0 : 1; });
    EXPECT_EQ(joined, 2);
    ASSERT_EQ(w.coordinators.questions.size(), 2u);
    EXPECT_EQ(w.coordinators.questions[1].transaction.version, 1) << "the second only verifies";
  });
  EXPECT_EQ(w.mark(leader, mark_of(1, 1, true)), Marked::kWritten);
  EXPECT_EQ(w.stable(leader), Offset(2));
}

}  // namespace
}  // namespace taffrail::test
