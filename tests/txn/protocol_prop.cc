// Goal: no transaction is torn, and none hangs, whatever the network does to what a coordinator and
// a partition say to each other. Method: every state of a small model is visited: one transactional
// id and one partition, and on the coordinator's side the real decisions. Each append is committed;
// messages are late, lost or doubled, and another coordinator may take over. The partition keeps to
// the rules that src/partition/producers/transactions.h tells, and with one rule less the search
// has to find what it is for.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "txn/decide.h"

namespace taffrail::txn {
namespace {

using protocol::ErrorCode;

const PartitionKey kKey{{1, 1}, 0};
constexpr int kTransactions = 2;
constexpr size_t kStatesMax = 400'000;

/// Which rule the partition or the coordinator leaves out.
enum class Without { kNothing, kAsking, kCommit, kStart, kMarkSince };

struct Message {
  enum Kind { kWrite, kJoined, kMark, kMarked } kind = kWrite;
  int epoch = 0;
  int number = 0;       ///< kWrite: which of the client's transactions it belongs to.
  bool commit = false;  ///< kMark, kMarked.
  int start = 0;
  int term = 0;
  int markers = 0;  ///< kJoined: how many the partition had when it asked.
  auto operator<=>(const Message&) const = default;
};

struct State {
  // The coordinator's log, which has one record, and who writes it.
  Transaction record;
  int term = 1;
  int time_outs = 0;
  // The partition: what the open transaction holds, by the client's numbers.
  std::multiset<int> open;
  int open_start = 0;
  int epoch = 0;  ///< The newest batch or marker has it.
  int markers = 0;
  int marker_term = 0;
  std::multiset<std::pair<int, int>> asking;  ///< Batches that wait: number and epoch.
  // The client, which does one thing after the other.
  int number = 1;
  int has = 0;  ///< Its epoch.
  bool wrote = false;
  bool ending = false;
  int acknowledged = 0;    ///< Batches of the transaction it is in.
  std::set<Message> wire;  ///< One that is lost is one that never arrives.
  int copies = 0;
  // What became of each transaction: batches that were committed and aborted, and what was told.
  std::array<int, kTransactions + 1> committed{};
  std::array<int, kTransactions + 1> aborted{};
  std::array<int, kTransactions + 1> told{};  ///< 1: committed, -1: aborted.

  std::string key() const {
    std::string out = fmt::format("{} {} {} {} {} {} {}|{} {}|{} {} {} {} {}|{} {} {} {} {} {}|",
                                  static_cast<int>(record.status), record.producer.epoch.value,
                                  record.last.epoch.value, record.start_ms, record.version,
                                  record.partitions.size(), time_outs, term, copies, open_start,
                                  epoch, markers, marker_term, asking.size(), number, has, wrote,
                                  ending, acknowledged, open.size());
    for (const int n : open) out += fmt::format("o{}", n);
    for (const auto& [n, e] : asking) out += fmt::format("a{},{}", n, e);
    for (const Message& m : wire)
      out += fmt::format("m{},{},{},{},{},{},{}", static_cast<int>(m.kind), m.epoch, m.number,
                         m.commit, m.start, m.term, m.markers);
    for (int n = 1; n <= kTransactions; ++n)
      out += fmt::format("r{},{},{}", committed[n], aborted[n], told[n]);
    return out;
  }
};

class Search {
 public:
  Search(uint8_t version, Without without) : version_(version), without_(without) {
    State first;
    first.record.producer = {ProducerId(7), ProducerEpoch(0)};
    first.record.start_ms = 0;
    add_state(std::move(first));
  }

  /// What is wrong in the first bad state; empty if there is none.
  std::string run() {
    while (!open_.empty() && wrong_.empty()) {
      if (visited_ == kStatesMax) return "the model has grown past what can be searched";
      const State state = std::move(open_.front());
      open_.pop_front();
      ++visited_;
      client(state);
      coordinator(state);
      network(state);
      check(state);
    }
    return wrong_;
  }
  size_t visited() const { return visited_; }

 private:
  static Moment moment() { return {{0}, ProducerId(8)}; }
  static Identity identity(int epoch) {
    return {ProducerId(7), ProducerEpoch(static_cast<int16_t>(epoch))};
  }
  void add_state(State state) {
    if (seen_.insert(state.key()).second) open_.push_back(std::move(state));
  }

  void client(const State& s) {
    if (s.number > kTransactions) return;
    if (!s.wrote && !s.ending) {
      State next = s;
      // With version 1 the client adds the partition before it writes.
      const Decision added =
          version_ == 1 ? add(&s.record, {identity(s.has), 1, {{kKey, "t"}}, false}, moment())
                        : Decision{};
      if (added.next) next.record = *added.next;
      if (added.error == ErrorCode::kNone && added.wait == Decision::Wait::kNo) {
        next.wrote = true;
        next.wire.insert({.kind = Message::kWrite, .epoch = s.has, .number = s.number});
        add_state(std::move(next));
      } else if (added.error != ErrorCode::kNone) {
        give_up(s);
      }
    }
    if (!s.wrote) return;
    // It commits what was acknowledged, or aborts at any time. The answer may be lost: it asks
    // again.
    for (const bool commit : {true, false}) {
      if ((commit || version_ == 1) && s.acknowledged == 0) continue;
      const Decision ended = end(&s.record, {identity(s.has), commit, version_}, moment());
      if (ended.wait != Decision::Wait::kNo) continue;
      State next = s;
      if (ended.next) next.record = *ended.next;
      if (ended.error != ErrorCode::kNone) {
        if (commit) continue;
        give_up(s);
        continue;
      }
      add_state(next);  // The answer is lost.
      next.told[s.number] = commit ? 1 : -1;
      next.has = next.record.current().epoch.value;
      go_on(std::move(next));
    }
  }

  // A producer that was told that its epoch is over asks for another one.
  void give_up(const State& s) {
    const Decision begun = init(&s.record, {identity(s.has), 1000}, moment());
    if (begun.error != ErrorCode::kNone) return;
    State next = s;
    if (begun.next) next.record = *begun.next;
    if (begun.wait == Decision::Wait::kNo) {
      next.has = next.record.current().epoch.value;
      return go_on(std::move(next));
    }
    if (begun.next) add_state(std::move(next));
  }

  void go_on(State next) {
    ++next.number;
    next.wrote = next.ending = false;
    next.acknowledged = 0;
    add_state(std::move(next));
  }

  void coordinator(const State& s) {
    if (s.record.status == Status::kOngoing && s.time_outs < 1) {
      State next = s;
      ++next.time_outs;
      next.record = *abort(s.record, moment()).next;
      add_state(std::move(next));
    }
    if (s.term < 2) {
      State next = s;
      ++next.term;
      add_state(std::move(next));
    }
    if (s.record.is_being_ended()) order(s, s.record);
    // The order leaves although it is not committed how the transaction ends, and then it ends
    // otherwise.
    if (without_ == Without::kCommit && s.record.status == Status::kOngoing)
      if (const Decision ended = end(&s.record, {s.record.producer, true, version_}, moment());
          ended.next)
        order(s, *ended.next);
  }

  void order(const State& s, const Transaction& ends) {
    const Message mark{.kind = Message::kMark,
                       .epoch = ends.producer.epoch.value,
                       .commit = ends.is_committed(),
                       .start = static_cast<int>(ends.start_ms),
                       .term = s.term,
                       .markers = ends.version};
    if (s.wire.contains(mark)) return;
    State next = s;
    next.wire.insert(mark);
    add_state(std::move(next));
  }

  void network(const State& s) {
    for (const Message& message : s.wire) {
      State next = s;
      next.wire.erase(message);
      arrive(std::move(next), message);
      // With version 1 a client's own late batch is one of its next transaction: nobody can tell.
      if (s.copies > 0 || (version_ == 1 && message.kind == Message::kWrite)) continue;
      State twice = s;
      ++twice.copies;
      arrive(std::move(twice), message);
    }
    // A batch that waits has its coordinator asked.
    for (const auto& [number, epoch] : s.asking) {
      const Decision joined =
          add(&s.record, {identity(epoch), version_, {{kKey, "t"}}, version_ == 1}, moment());
      if (joined.wait != Decision::Wait::kNo) continue;
      State next = s;
      next.asking.erase(next.asking.find({number, epoch}));
      if (joined.next) next.record = *joined.next;
      if (joined.error == ErrorCode::kNone)
        next.wire.insert({.kind = Message::kJoined,
                          .epoch = epoch,
                          .number = number,
                          .start = static_cast<int>(next.record.start_ms),
                          .term = s.term,
                          .markers = s.markers});
      add_state(std::move(next));
    }
  }

  void arrive(State s, const Message& m) {
    switch (m.kind) {
      case Message::kWrite:
        if (m.epoch < s.epoch) break;
        if (!s.open.empty() && s.epoch == m.epoch) {
          // The same batch twice is one.
          if (!s.open.contains(m.number)) append(s, m);
        } else if (without_ == Without::kAsking) {
          append(s, m);
        } else if (!s.asking.contains({m.number, m.epoch})) {
          s.asking.insert({m.number, m.epoch});
        }
        break;
      case Message::kJoined:
        if (m.epoch < s.epoch || m.term < s.marker_term || s.open.contains(m.number)) break;
        if (m.markers != s.markers && without_ != Without::kMarkSince) break;
        if (s.open.empty()) s.open_start = m.start;
        append(s, m);
        break;
      case Message::kMark:
        if (m.term < s.marker_term) break;
        if (m.markers == 2 && s.epoch >= m.epoch) {
          s.wire.insert({.kind = Message::kMarked, .epoch = m.epoch, .start = m.start});
          break;
        }
        if (m.markers == 1 && !s.open.empty() && s.open_start > m.start &&
            without_ != Without::kStart)
          break;
        for (const int number : s.open) ++(m.commit ? s.committed : s.aborted)[number];
        s.open.clear();
        s.epoch = m.epoch;
        ++s.markers;
        s.marker_term = m.term;
        s.wire.insert({.kind = Message::kMarked, .epoch = m.epoch, .start = m.start});
        break;
      case Message::kMarked:
        // An answer to an order about another transaction is for nobody.
        if (s.record.is_being_ended() && s.record.producer.epoch.value == m.epoch &&
            s.record.start_ms == m.start)
          s.record = complete(s.record, moment());
        break;
    }
    if (s.markers <= kTransactions + 2) add_state(std::move(s));
  }

  static void append(State& s, const Message& m) {
    s.open.insert(m.number);
    s.epoch = m.epoch;
    if (m.number == s.number && s.wrote) ++s.acknowledged;
  }

  void check(const State& s) {
    for (int n = 1; n <= kTransactions; ++n) {
      if (s.committed[n] > 0 && s.aborted[n] > 0) wrong_ = "a transaction is torn: " + s.key();
      if (s.told[n] > 0 && s.aborted[n] > 0)
        wrong_ = "a transaction was told to be committed, and is aborted: " + s.key();
      if (s.told[n] < 0 && s.committed[n] > 0)
        wrong_ = "a transaction was told to be aborted, and is committed: " + s.key();
    }
    // The coordinator is done with it, and nobody else will ever end it.
    const bool done = s.record.status != Status::kOngoing && !s.record.is_being_ended();
    if (done && !s.open.empty()) wrong_ = "a transaction hangs: " + s.key();
  }

  const uint8_t version_;
  const Without without_;
  std::deque<State> open_;
  std::set<std::string> seen_;
  std::string wrong_;
  size_t visited_ = 0;
};

TEST(Protocol, NoTransactionIsTornAndNoneHangs) {
  Search search(2, Without::kNothing);
  EXPECT_EQ(search.run(), "");
  EXPECT_GT(search.visited(), 1'000u) << "the search no longer gets anywhere";
}

TEST(Protocol, EachRuleIsNeeded) {
  EXPECT_NE(Search(2, Without::kAsking).run(), "");
  EXPECT_NE(Search(2, Without::kCommit).run(), "");
}

TEST(Protocol, Version1TellsTransactionsByTheirStart) {
  EXPECT_EQ(Search(1, Without::kNothing).run(), "");
  EXPECT_NE(Search(1, Without::kStart).run(), "");
  EXPECT_NE(Search(1, Without::kMarkSince).run(), "");
}

}  // namespace
}  // namespace taffrail::txn
