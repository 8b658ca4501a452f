// Goal: however orders are delayed, doubled or lost, and coordinators replaced, each partition ends
// with the queue that the coordinator has recorded, and no queue is opened twice for one order.
// Method: random histories of one group; the partitions judge with their real OrderBook.
#include <gtest/gtest.h>

#include "group/support/share_bench.h"
#include "queue/orders.h"

namespace taffrail::group::test {
namespace {

class ShareHistory {
 public:
  explicit ShareHistory(uint64_t seed) : random_(seed) { bench_.commits_at_once = false; }

  void step() {
    switch (pick(14)) {
      case 0:
        return void(bench_.share_beat(Worker{"a"}.request()));
      case 1:
        return void(Worker{"a"}.leave(bench_));
      case 2:
        return void(bench_.reset(static_cast<int32_t>(pick(2)), 5));
      case 3:
        return void(bench_.drop("t"));
      case 4:
        return void(bench_.delete_group());
      case 5:
        if (pick(3) == 0) bench_.change_leader();
        return;
      case 6:
        bench_.refuse_appends = pick(4) == 0 ? ErrorCode::kNotCoordinator : ErrorCode::kNone;
        return;
      case 7:
        return bench_.pass(5_ms);
      case 8:
      case 9:
        bench_.commit_all();
        return send_copies();
      default:
        if (copies_.empty()) return;
        const bool is_answered = pick(2) == 0;
        deliver(copies_[pick(copies_.size())], is_answered);
    }
  }

  void settle() {
    bench_.refuse_appends = ErrorCode::kNone;
    for (int round = 0; round < 3; ++round) {
      bench_.commit_all();
      send_copies();
      for (const Copy& copy : copies_) deliver(copy, true);
      bench_.pass(2_s);
    }
    bench_.commit_all();
    EXPECT_EQ(bench_.orders_text(), "");
    const auto& shares = bench_.table.shares();
    const ShareQueues recorded(shares.empty() ? std::nullopt : shares.at("g").queues);
    EXPECT_TRUE(recorded.orders().empty());
    EXPECT_EQ(recorded.open_partitions(bench_.topics.id("t")),
              std::vector(open_.begin(), open_.end()));
    if (!shares.empty() && !shares.at("g").exists()) ADD_FAILURE() << "a deleted group has records";
  }

 private:
  struct Copy {
    uint64_t ticket;
    int32_t partition;
    queue::Change change;
    bool adopts;
  };

  size_t pick(size_t count) { return random_.next() % count; }

  void send_copies() {
    using Kind = queue::Change::Kind;
    for (const auto& [ticket, one] : bench_.links.sent) {
      const auto [from, applied] = one.source();
      copies_.push_back({ticket,
                         one.key.partition,
                         {.kind = one.order.drops ? Kind::kDrop : Kind::kOpen,
                          .group = one.group,
                          .serial = one.order.serial,
                          .coordinator = {from, applied}},
                         one.order.adopts});
    }
  }

  void deliver(const Copy& copy, bool is_answered) {
    using Verdict = queue::OrderBook::Verdict;
    queue::OrderBook& book = books_.try_emplace(copy.partition, queue::Table()).first->second;
    const Verdict verdict = book.judge(copy.change, queue::kQueuesMax, copy.adopts);
    if (verdict == Verdict::kStale) return;
    if (verdict == Verdict::kAppend) {
      book.record(copy.change);
      open_.erase(copy.partition);
      if (copy.change.kind == queue::Change::Kind::kOpen) {
        open_.insert(copy.partition);
        EXPECT_TRUE(opened_.emplace(copy.partition, copy.change.serial).second);
      }
    }
    if (is_answered) bench_.links.confirm(copy.ticket);
  }

  CounterRandom random_;
  ShareBench bench_;
  std::vector<Copy> copies_;  ///< Each may arrive at any time, and more than once.
  std::map<int32_t, queue::OrderBook> books_;
  std::set<int32_t> open_;
  std::set<std::pair<int32_t, int64_t>> opened_;
};

TEST(ShareOrders, LeaveEachPartitionWithTheRecordedQueue) {
  for (uint64_t seed = 0; seed < 2000 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ShareHistory history(seed);
    for (int step = 0; step < 80; ++step) history.step();
    history.settle();
  }
}

}  // namespace
}  // namespace taffrail::group::test
