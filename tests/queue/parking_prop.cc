// For every history of searches and switched configs (I-Q10), a parked job is not
// lost, early, doubled or out of order. A table that is rewound to any entry loses no job either,
// however far it is replayed. Tiny limits make a queue park after a few records.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <random>

#include "queue/headers.h"
#include "queue/support/queue_world.h"

namespace taffrail::queue::test {
namespace {

class ParkedJobs {
 public:
  explicit ParkedJobs(uint64_t seed)
      : random_(seed), w_({.lock_duration = 60_s, .delivery_limit = 10'000}, true) {
    w_.at.may_park = true;
    w_.config.waiting_max = 1 + static_cast<int32_t>(draw(12));
    w_.config.orders_by_key = draw(2) == 0;
    w_.config.read_committed = true;
    w_.reconfigure();
  }

  void step() {
    const int64_t what = draw(40);
    if (what < 8) return produce();
    if (what < 18) return fetch();
    if (what < 25) return settle_one(draw(4) == 0 ? kRelease : kAccept);
    if (what < 30) return step_search();
    if (what < 31 && !search_) return w_.admit_parked();
    if (what < 35) return w_.pass(100_ms * draw(10));
    if (what < 37) return cancel();
    if (what < 38 && draw(3) == 0) return fail_over();
    if (what < 39 && draw(4) == 0) return switch_config();
    if (draw(8) == 0) w_.delete_below(draw(std::ssize(jobs_) / 2 + 1));
  }

  void drain() {
    for (int round = 0; w_.queue().first_unfinished() < w_.at.high_watermark; ++round) {
      RC_ASSERT(round < 2000);
      w_.admit_parked();
      fetch();
      while (!held_.empty()) settle_one(kAccept);
      w_.pass(1_s);
    }
    for (int64_t i = w_.at.log_start.value; i < std::ssize(jobs_); ++i) RC_ASSERT(job(i).is_done);
    RC_ASSERT(w_.queue().parking == Parking());
  }

  void check_rewind() {
    if (cuts_.empty()) return;
    const auto [first_entry, end] = cuts_[static_cast<size_t>(draw(std::ssize(cuts_)))];
    Table table = w_.table;
    table.rewind(end);
    for (size_t i = first_entry; i < w_.history.size(); ++i) {
      table.apply(Change::decode(w_.history[i]).value());
      const Queue& queue = *table.find("g");
      for (Offset offset = w_.at.log_start; offset < queue.next; ++offset)
        if (const Job& one = job(offset.value);
            !one.is_done && queue.first_listed(offset) != offset)
          RC_ASSERT(queue.parking.parked_from(one.due_ms, one.key) <= offset);
    }
    RC_ASSERT(table == w_.table);
  }

 private:
  struct Job {
    uint64_t key = 0;
    int64_t due_ms = 0;
    bool is_done = false;
    bool may_be_early = false;  ///< Headers were off at some time of its life.
  };

  int64_t draw(int64_t end) { return static_cast<int64_t>(random_() % static_cast<uint64_t>(end)); }
  Job& job(int64_t offset) { return jobs_.at(static_cast<size_t>(offset)); }

  void produce() {
    cuts_.emplace_back(w_.history.size(), w_.at.high_watermark);
    std::vector<Sent> batch;
    for (int64_t left = draw(4); left >= 0; --left) {
      Sent sent{std::to_string(draw(3))};
      if (draw(w_.config.orders_by_key ? 8 : 2) == 0)
        sent.headers.emplace_back(kDeliverAtHeader,
                                  std::to_string(w_.at.wall.ms + 100 * (draw(60) - 10)));
      batch.insert(batch.end(), draw(4) == 0 ? 3 : 1, sent);
    }
    const bool aborted = draw(10) == 0;
    w_.store(batch_of(batch, w_.at.wall.ms), aborted);
    const auto rules =
        std::make_shared<const Rules>(Rules{.orders_by_key = true, .obeys_headers = true});
    for (const Run& run : w_.facts_at(Offset(std::ssize(jobs_)), rules).runs)
      jobs_.resize(static_cast<size_t>(run.span.end.value),
                   {run.key, run.deliver_at_ms, aborted, !w_.obeys_headers});
  }

  void fetch() {
    for (const int64_t offset : w_.fetch("x", 1 + draw(5)).offsets()) {
      const Job& got = job(offset);
      RC_ASSERT(!got.is_done && held_.insert(offset).second);
      RC_ASSERT(got.may_be_early || got.due_ms <= w_.at.wall.ms);
      for (int64_t i = w_.at.log_start.value; i < offset && w_.config.orders_by_key; ++i)
        RC_ASSERT(job(i).is_done || job(i).key != got.key);
    }
  }

  void settle_one(AcknowledgeType type) {
    if (held_.empty()) return;
    const int64_t offset = held_.extract(std::next(held_.begin(), draw(std::ssize(held_)))).value();
    RC_ASSERT(w_.acknowledge("x", offset, offset, type) == "ok");
    job(offset).is_done = type == kAccept;
  }

  void step_search() {
    if (search_)
      w_.end_search(*std::exchange(search_, std::nullopt));
    else if (w_.decider->wants_search(w_.at))
      search_ = w_.decider->begin_search(w_.at);
  }

  void cancel() {
    const int64_t offset = draw(std::ssize(jobs_) + 1) - 1;
    if (offset < w_.at.log_start.value) return;
    const bool is_pending = !job(offset).is_done && !w_.queue().locked.contains(Offset(offset));
    RC_ASSERT(w_.cancel(offset) == is_pending);
    job(offset).is_done |= is_pending;
  }

  void fail_over() {
    search_.reset();
    held_.clear();
    w_.fail_over();
  }

  void switch_config() {
    bool& which = draw(2) == 0 ? w_.obeys_headers : w_.config.orders_by_key;
    which = !which;
    for (Job& one : jobs_) one.may_be_early |= !w_.obeys_headers;
    w_.reconfigure();
  }

  std::mt19937_64 random_;
  QueueWorld w_;
  std::vector<Job> jobs_;
  std::set<int64_t> held_;
  std::optional<Search> search_;
  std::vector<std::pair<size_t, Offset>> cuts_;  ///< The updates and the offsets before each batch.
};

RC_GTEST_PROP(Parking, DeliversEachJobOnceInTimeAndInOrder, ()) {
  ParkedJobs model(*rc::gen::noShrink(rc::gen::resize(100, rc::gen::arbitrary<uint64_t>())));
  for (int step = 1; step <= 200; ++step) {
    model.step();
    if (step % 50 == 0) model.check_rewind();
  }
  model.drain();
}

}  // namespace
}  // namespace taffrail::queue::test
