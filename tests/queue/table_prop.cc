// For every sequence of changes, a table gives each offset the last status that it was given, and
// a snapshot gives the same table back. Damaged entries and snapshots are refused, or mean another
// valid table. Late and repeated orders neither bring a queue back nor undo its progress (I-Q7).
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "queue/orders.h"
#include "queue/support/queue_world.h"

namespace taffrail::queue::test {
namespace {

int64_t drawn_below(int64_t end) {
  return *rc::gen::resize(100, rc::gen::inRange<int64_t>(0, end));
}

Change drawn_update(Offset next) {
  Change change{.group = "g", .next = next};
  for (int64_t left = drawn_below(6); left > 0; --left) {
    const Offset first(drawn_below(next.value));
    Status status{static_cast<State>(drawn_below(4))};
    if (status.state >= State::kDying) status.reason = Reason::kRejected;
    if (status.state != State::kFinished) {
      status.deliveries = drawn_below(2) == 0 ? 1 : INT16_MAX;
      status.time_ms = drawn_below(2) * INT64_MAX;
    }
    change.outcomes.push_back({{first, first + 1 + drawn_below(next - first)}, status});
  }
  return change;
}

Table opened_table() {
  Table table;
  table.apply({.kind = Change::Kind::kOpen, .group = "g", .serial = 1});
  return table;
}

RC_GTEST_PROP(QueueTable, GivesEachOffsetItsLastStatusAndSurvivesASnapshot, ()) {
  Table table = opened_table();
  std::vector<Status> model;
  for (int step = 0; step < 10; ++step) {
    model.resize(model.size() + 1 + static_cast<size_t>(drawn_below(5)),
                 Status::finished(Reason::kRejected));
    const Change change = drawn_update(Offset(std::ssize(model)));
    RC_ASSERT(Change::decode(bytes_of(change)).value() == change);
    table.apply(change);
    for (const auto& [span, status] : change.outcomes)
      std::fill(model.begin() + span.first.value, model.begin() + span.end.value, status);
    Queue expected{.serial = 1, .next = change.next};
    size_t ranges = 0;
    for (size_t i = 0; i < model.size(); ++i) {
      const Offset at(static_cast<int64_t>(i));
      expected.set({at, at + 1}, model[i]);
      ranges += model[i].state != State::kFinished && (i == 0 || model[i] != model[i - 1]);
    }
    RC_ASSERT(*table.find("g") == expected);
    RC_ASSERT(expected.ranges() == ranges);
    RC_ASSERT(expected.locked.offsets() ==
              std::ranges::count(model, State::kLocked, &Status::state));
    RC_ASSERT(Table::decode(table.encode()).value() == table);
    RC_ASSERT(table.encoded_bytes_min() <= table.encode().size());
  }
}

std::string damaged(const Slice& bytes) {
  std::string out(as_text(bytes));
  for (int64_t left = drawn_below(3); left >= 0; --left)
    out[static_cast<size_t>(drawn_below(std::ssize(out)))] = static_cast<char>(drawn_below(256));
  return out;
}

RC_GTEST_PROP(QueueTable, DamageIsRefusedOrLeavesAValidTable, ()) {
  Table table = opened_table();
  const Change update = drawn_update(Offset(30));
  table.apply(update);
  const Slice entry = bytes_of(update);
  const Slice snapshot = table.encode();
  for (size_t size = 0; size < entry.size(); ++size) RC_ASSERT(!Change::decode(entry.sub(0, size)));
  for (size_t size = 0; size < snapshot.size(); ++size)
    RC_ASSERT(!Table::decode(snapshot.sub(0, size)));
  for (int i = 0; i < 30; ++i) {
    Table other = Table::decode(as_bytes(damaged(snapshot))).value_or(table);
    if (const Result<Change> change = Change::decode(as_bytes(damaged(entry))))
      other.apply(*change);
    RC_ASSERT(Table::decode(other.encode()).value() == other);
    for (const auto& [group, queue] : other.queues()) {
      const Conditions at{{}, {}, {}, Offset(30), Offset(30)};
      Decider(group, queue, {.orders_by_key = i % 2 == 0}, true, at).next_event(at);
    }
  }
}

TEST(QueueTable, AQueueIsLostIfAChangeWasMissedUntilItIsOpenedAgain) {
  Table table = opened_table();
  table.apply({.group = "g", .next = Offset(5)});
  table.apply({.group = "never opened", .next = Offset(9)});
  EXPECT_TRUE(table.find("never opened")->lost);
  EXPECT_FALSE(table.find("g")->lost);
  table.lose_all();
  table.apply({.group = "g", .next = Offset(8)});
  EXPECT_TRUE(*table.find("g") == (Queue{1, Offset(5), true}));
  table.apply({.kind = Change::Kind::kOpen, .group = "g", .serial = 2});
  EXPECT_FALSE(table.find("g")->lost);
}

TEST(QueueTable, ARestatementReplacesWhateverAReplicaHas) {
  Queue leaders{.serial = 1, .next = Offset(4), .configs = digest_of({.filter = "key=a"})};
  leaders.set({Offset(1), Offset(3)}, {});
  const Change restatement = restatement_of("g", leaders, leaders.configs);
  Table ahead = opened_table();
  ahead.apply({.group = "g", .next = Offset(9), .outcomes = {{{Offset(6), Offset(8)}, {}}}});
  Table lost = ahead;
  lost.lose_all();
  for (Table table : {ahead, lost, Table()}) {
    table.apply(Change::decode(bytes_of(restatement)).value());
    EXPECT_TRUE(*Table::decode(table.encode()).value().find("g") == leaders);
  }
  EXPECT_NE(leaders.configs, digest_of({.filter = "key=b"}));
  EXPECT_NE(digest_of({.dead_letter_topic = "old"}), digest_of({.dead_letter_topic = "new"}));
}

TEST(QueueTable, OffsetsThatAreAssignedAgainAreLookedAtAgain) {
  Table table = opened_table();
  table.apply({.group = "g", .next = Offset(9), .outcomes = {{{Offset(2), Offset(8)}, {}}}});
  table.rewind(Offset(4));
  EXPECT_EQ(table.find("g")->next, Offset(4));
  EXPECT_EQ(table.find("g")->waiting.offsets(), 2);
}

// The coordinator opens, resets and drops one group. Any of its orders arrives at any later time,
// and any number of times.
RC_GTEST_PROP(Orders, LateAndRepeatedOnesChangeNothing, ()) {
  Table table;
  OrderBook book(table);
  std::vector<Change> given;
  size_t newest_confirmed = 0;
  Offset progress;
  for (int step = 0; step < 30; ++step) {
    if (given.empty() || drawn_below(4) == 0) {
      const int64_t index = std::ssize(given) + 1;
      given.push_back({.kind = drawn_below(2) == 0 ? Change::Kind::kOpen : Change::Kind::kDrop,
                       .group = "g",
                       .serial = index,
                       .coordinator = {{}, {LogIndex(index), Term(1)}}});
    }
    if (drawn_below(4) == 0) book = OrderBook(table = Table::decode(table.encode()).value());
    const auto number = static_cast<size_t>(drawn_below(std::ssize(given))) + 1;
    const OrderBook::Verdict verdict = book.judge(given[number - 1]);
    RC_ASSERT(verdict != OrderBook::Verdict::kStale || number < given.size());
    if (verdict == OrderBook::Verdict::kAppend) {
      book.record(given[number - 1]);
      table.apply(given[number - 1]);
    }
    if (verdict != OrderBook::Verdict::kStale && number > newest_confirmed)
      std::tie(newest_confirmed, progress) = std::pair(number, Offset(0));
    const Change& in_force = given[newest_confirmed - 1];
    const Queue* queue = table.find("g");
    RC_ASSERT((queue != nullptr) == (in_force.kind == Change::Kind::kOpen));
    if (queue == nullptr) continue;
    RC_ASSERT(queue->serial == in_force.serial && queue->next == progress);
    table.apply({.group = "g", .next = ++progress});
  }
}

TEST(Orders, EachCoordinatorHasItsOwnFenceAndTermsCountFirst) {
  OrderBook book((Table()));
  const auto drop = [](int32_t partition, int64_t index, int64_t term) {
    return Change{.kind = Change::Kind::kDrop,
                  .coordinator = {{{}, partition}, {LogIndex(index), Term(term)}}};
  };
  book.record(drop(0, 50, 2));
  EXPECT_EQ(book.judge(drop(0, 49, 2)), OrderBook::Verdict::kStale);
  EXPECT_EQ(book.judge(drop(0, 60, 1)), OrderBook::Verdict::kStale);
  EXPECT_EQ(book.judge(drop(0, 7, 3)), OrderBook::Verdict::kAppend);
  EXPECT_EQ(book.judge(drop(1, 1, 1)), OrderBook::Verdict::kAppend);
}

TEST(Orders, AFullPartitionRefusesNewQueuesButResetsItsOwn) {
  OrderBook book((Table()));
  const auto open = [](size_t group, int64_t serial) {
    return Change{.kind = Change::Kind::kOpen, .group = std::to_string(group), .serial = serial};
  };
  for (size_t i = 0; i < kQueuesMax; ++i) book.record(open(i, 1));
  EXPECT_EQ(book.judge(open(kQueuesMax, 1)), OrderBook::Verdict::kTooMany);
  EXPECT_EQ(book.judge(open(0, 2)), OrderBook::Verdict::kAppend);
  book.record({.kind = Change::Kind::kDrop, .group = "0"});
  EXPECT_EQ(book.judge(open(kQueuesMax, 1)), OrderBook::Verdict::kAppend);
}

}  // namespace
}  // namespace taffrail::queue::test
