// Goal: whoever asks for the end of a transaction, or for an epoch, gets what KIP-890 promises, in
// each state and however often it asks. Method: the decisions themselves, each on the record that
// the one before it gave.
#include "txn/decide.h"

#include <gtest/gtest.h>

namespace taffrail::txn {
namespace {

using protocol::ErrorCode;
using Wait = Decision::Wait;

constexpr Moment kNow{{1000}, ProducerId(900)};
const PartitionKey kOne{{1, 1}, 0};
const PartitionKey kTwo{{1, 1}, 1};

Identity id(int64_t producer, int epoch) {
  return {ProducerId(producer), ProducerEpoch(static_cast<int16_t>(epoch))};
}

/// An id as its coordinator knows it, and what it is asked.
struct Story {
  std::optional<Transaction> known = {};
  Moment moment = kNow;

  const Transaction* now() const { return known ? &*known : nullptr; }
  Decision take(Decision decided) {
    if (decided.next) known = decided.next;
    return decided;
  }
  Decision init(Identity has = {}) { return take(txn::init(now(), {has, 60'000}, moment)); }
  Decision join(Identity producer, PartitionKey key = kOne, uint8_t version = 2) {
    return take(add(now(), {producer, version, {{key, "t"}}, false}, moment));
  }
  Decision look(Identity producer, PartitionKey key = kOne) {
    return take(add(now(), {producer, 1, {{key, "t"}}, true}, moment));
  }
  Decision end(Identity producer, bool commit, uint8_t version = 2) {
    return take(txn::end(now(), {producer, commit, version}, moment));
  }
  void complete() { known = txn::complete(*known, moment); }
  void time_out() { take(abort(*known, moment)); }
  Status status() const { return known->status; }
  Identity current() const { return known->current(); }

  /// With a producer in this epoch that has written nothing.
  static Story in_epoch(int epoch) {
    Story story;
    story.init();
    story.known->producer.epoch = ProducerEpoch(static_cast<int16_t>(epoch));
    return story;
  }
  static Story ongoing(int epoch = 5, uint8_t version = 2) {
    Story story = in_epoch(epoch);
    story.join(id(900, epoch), kOne, version);
    return story;
  }
};

void expect_error(const Decision& decided, ErrorCode error) {
  EXPECT_EQ(decided.error, error);
  EXPECT_FALSE(decided.next.has_value());
  EXPECT_EQ(decided.wait, Wait::kNo);
}

TEST(InitProducer, ANewIdHasANewProducerInEpoch0) {
  Story story;
  EXPECT_EQ(story.init(id(7, 3)).error, ErrorCode::kNone) << "what it had has expired";
  EXPECT_EQ(story.current(), id(900, 0));
  EXPECT_EQ(story.status(), Status::kEmpty);
  Story without;
  without.moment.spare = kNoProducer;
  EXPECT_EQ(without.init().wait, Wait::kForSpare);
}

TEST(InitProducer, ANewOwnerOfAnIdFencesTheOldOne) {
  Story story = Story::in_epoch(4);
  story.init();
  EXPECT_EQ(story.current(), id(900, 5));
  expect_error(story.init(id(900, 4)), ErrorCode::kProducerFenced);
  expect_error(story.end(id(900, 4), false), ErrorCode::kProducerFenced);
  expect_error(story.join(id(900, 4)), ErrorCode::kProducerFenced);
  expect_error(story.join(id(6, 4)), ErrorCode::kInvalidProducerIdMapping);
}

TEST(InitProducer, TheSameProducerGetsItsNextEpochOnce) {
  Story story = Story::in_epoch(4);
  EXPECT_TRUE(story.init(id(900, 4)).next.has_value());
  EXPECT_EQ(story.current(), id(900, 5));
  const Decision again = story.init(id(900, 4));
  EXPECT_FALSE(again.next.has_value()) << "it has only missed the answer";
  EXPECT_EQ(again.error, ErrorCode::kNone);
  EXPECT_EQ(story.current(), id(900, 5));
}

TEST(InitProducer, AnOngoingTransactionIsAbortedFirst) {
  for (const bool same : {false, true}) {
    Story story = Story::ongoing(5);
    const Identity has = same ? id(900, 5) : Identity{};
    EXPECT_EQ(story.init(has).wait, Wait::kForMarkers);
    EXPECT_EQ(story.status(), Status::kPrepareAbort);
    EXPECT_EQ(story.known->producer, id(900, 6)) << "the markers' epoch";
    EXPECT_EQ(story.init(has).wait, Wait::kForMarkers);
    story.complete();
    EXPECT_EQ(story.init(has).wait, Wait::kNo);
    EXPECT_EQ(story.current(), id(900, same ? 6 : 7));
  }
}

TEST(EndTransaction, AnEmptyAbortRaisesTheEpoch) {
  Story story = Story::in_epoch(5);
  expect_error(story.end(id(900, 5), true), ErrorCode::kInvalidTxnState);
  EXPECT_TRUE(story.end(id(900, 5), false).next.has_value());
  EXPECT_EQ(story.status(), Status::kCompleteAbort);
  EXPECT_EQ(story.current(), id(900, 6)) << "a late batch must not begin a transaction";
  expect_error(story.end(id(900, 5), false), ErrorCode::kNone);
  expect_error(Story().end(id(900, 5), true), ErrorCode::kInvalidProducerIdMapping);
  Story after_init = Story::in_epoch(4);
  after_init.init(id(900, 4));
  expect_error(after_init.end(id(900, 4), false), ErrorCode::kProducerFenced);
}

TEST(EndTransaction, RaisesTheEpochAndAnswersRetries) {
  for (const bool commit : {true, false}) {
    Story story = Story::ongoing(5);
    EXPECT_TRUE(story.end(id(900, 5), commit).next.has_value());
    EXPECT_EQ(story.status(), commit ? Status::kPrepareCommit : Status::kPrepareAbort);
    for (int completed = 0; completed < 2; ++completed) {
      EXPECT_EQ(story.current(), id(900, 6));
      expect_error(story.end(id(900, 5), commit), ErrorCode::kNone);
      expect_error(story.end(id(900, 5), !commit), ErrorCode::kInvalidTxnState);
      if (completed == 0) {
        EXPECT_EQ(story.end(id(900, 6), false).wait, Wait::kForMarkers);
        EXPECT_EQ(story.join(id(900, 6)).wait, Wait::kForMarkers);
        story.complete();
      }
    }
    EXPECT_TRUE(story.known->partitions.empty());
    EXPECT_TRUE(story.join(id(900, 6)).next.has_value());
  }
}

TEST(EndTransaction, ARetryDoesNotEndTheNextOne) {
  Story story = Story::ongoing(5);
  story.end(id(900, 5), true);
  story.complete();
  story.join(id(900, 6));
  expect_error(story.end(id(900, 5), true), ErrorCode::kProducerFenced);
  EXPECT_EQ(story.status(), Status::kOngoing);
}

TEST(EndTransaction, ThatTookTooLongCanOnlyBeAborted) {
  for (const uint8_t version : {uint8_t{1}, uint8_t{2}}) {
    Story story = Story::ongoing(5, version);
    story.time_out();
    EXPECT_EQ(story.known->producer, id(900, 6)) << "or the producer would commit the rest alone";
    const ErrorCode to_commit =
        version == 2 ? ErrorCode::kInvalidTxnState : ErrorCode::kProducerFenced;
    const ErrorCode to_abort = version == 2 ? ErrorCode::kNone : ErrorCode::kProducerFenced;
    expect_error(story.end(id(900, 5), true, version), to_commit);
    expect_error(story.end(id(900, 5), false, version), to_abort);
    expect_error(story.join(id(900, 5), kTwo, version), ErrorCode::kProducerFenced);
    story.complete();
    expect_error(story.end(id(900, 5), true, version), to_commit);
    expect_error(story.end(id(900, 5), false, version), to_abort);
    EXPECT_EQ(story.init(id(900, 5)).error, ErrorCode::kNone) << "and the producer goes on";
    EXPECT_EQ(story.current(), id(900, 6));
  }
}

TEST(Version1, KeepsItsEpoch) {
  Story story = Story::in_epoch(5);
  expect_error(story.end(id(900, 5), false, 1), ErrorCode::kInvalidTxnState);
  story.join(id(900, 5), kOne, 1);
  EXPECT_EQ(story.known->version, 1);
  const int64_t began = story.known->start_ms;
  story.end(id(900, 5), true, 1);
  EXPECT_EQ(story.current(), id(900, 5));
  EXPECT_EQ(story.known->version, 1) << "its markers are told apart by their start alone";
  expect_error(story.end(id(900, 5), true, 1), ErrorCode::kNone);
  expect_error(story.end(id(900, 5), false, 1), ErrorCode::kInvalidTxnState);
  EXPECT_EQ(story.join(id(900, 5), kOne, 1).wait, Wait::kForMarkers);
  story.complete();
  expect_error(story.end(id(900, 5), true, 1), ErrorCode::kNone);
  story.join(id(900, 5), kTwo, 1);
  EXPECT_GT(story.known->start_ms, began) << "though no time has passed";
}

TEST(Version1, APartitionAsksWhetherItWasAdded) {
  Story story = Story::ongoing(5, 1);
  EXPECT_EQ(story.look(id(900, 5)).error, ErrorCode::kNone);
  expect_error(story.look(id(900, 5), kTwo), ErrorCode::kInvalidTxnState);
  expect_error(story.look(id(900, 4)), ErrorCode::kProducerFenced);
  story.end(id(900, 5), true, 1);
  expect_error(story.look(id(900, 5)), ErrorCode::kInvalidTxnState);
}

TEST(Joining, ListsEveryPartitionOnce) {
  Story story = Story::ongoing(5);
  EXPECT_FALSE(story.join(id(900, 5)).next.has_value());
  const int64_t began = story.known->start_ms;
  story.moment.wall.ms += 50;
  EXPECT_TRUE(story.join(id(900, 5), kTwo).next.has_value());
  EXPECT_EQ(story.known->partitions.size(), 2u);
  EXPECT_EQ(story.known->start_ms, began);
}

// There is one way past the last epoch, whatever raises it: the markers have one of their own, and
// the producer goes on with another id.
TEST(Epochs, RunOutOnOnePath) {
  const int last = kEpochMax.value;
  for (const int how : {0, 1, 2}) {
    Story story = Story::ongoing(last);
    story.moment.spare = kNoProducer;
    EXPECT_EQ(story.end(id(900, last), true).wait, Wait::kForSpare);
    EXPECT_EQ(story.status(), Status::kOngoing);
    story.moment.spare = ProducerId(901);
    if (how == 0) story.end(id(900, last), true);
    if (how == 1) story.time_out();
    if (how == 2) story.init(id(900, last));
    EXPECT_EQ(story.known->producer, id(900, last + 1));
    EXPECT_EQ(story.current(), id(901, 0));
    if (how == 0) expect_error(story.end(id(900, last), true), ErrorCode::kNone);
    EXPECT_EQ(story.join(id(901, 0)).wait, Wait::kForMarkers);
    story.complete();
    EXPECT_EQ(story.known->producer, id(901, 0));
    if (how == 0) expect_error(story.end(id(900, last), true), ErrorCode::kNone);
    EXPECT_EQ(story.init(id(900, last)).error, ErrorCode::kNone);
    EXPECT_EQ(story.current(), id(901, 0)) << "it has only missed the answer";
    EXPECT_TRUE(story.join(id(901, 0)).next.has_value());
  }
  Story idle = Story::in_epoch(last);
  idle.moment.spare = ProducerId(901);
  idle.init(id(900, last));
  EXPECT_EQ(idle.current(), id(901, 0));
}

TEST(Ids, AreForgottenWhenNobodyUsesThem) {
  Story story = Story::ongoing(5);
  const Duration week = 604'800_s;
  const WallTime later{kNow.wall.ms + week.ms()};
  EXPECT_FALSE(is_over(*story.known, later, week)) << "a transaction is open";
  story.end(id(900, 5), true);
  EXPECT_FALSE(is_over(*story.known, later, week)) << "its markers are not written";
  story.complete();
  EXPECT_TRUE(is_over(*story.known, later, week));
  EXPECT_FALSE(is_over(*story.known, {later.ms - 1}, week));
}

TEST(Transitions, NoOutcomeChangesAndNoPartitionIsForgotten) {
  Transaction ongoing;
  ongoing.status = Status::kOngoing;
  ongoing.producer = {ProducerId(1), ProducerEpoch(1)};
  ongoing.partitions = {{PartitionKey{}, "t"}};
  Transaction prepared = *txn::abort(ongoing, {}).next;
  Transaction completed = txn::complete(prepared, {});
  EXPECT_TRUE(may_follow(&ongoing, &prepared));
  EXPECT_TRUE(may_follow(&prepared, &completed));
  EXPECT_TRUE(may_follow(&completed, nullptr));
  EXPECT_FALSE(may_follow(&ongoing, nullptr));
  EXPECT_FALSE(may_follow(&ongoing, &completed));
  EXPECT_FALSE(may_follow(&completed, &ongoing)) << "its epoch is over";
  completed.status = Status::kCompleteCommit;
  EXPECT_FALSE(may_follow(&prepared, &completed));
  prepared.partitions.clear();
  EXPECT_FALSE(may_follow(&ongoing, &prepared));
}

}  // namespace
}  // namespace taffrail::txn
