// For every config and history of members, clocks, deletions and failovers, a queue treats each
// record as a plain list of records does: it hands out only those that are due (I-Q4) and first of
// their keys (I-Q6), withholds none, and finishes all in the end (I-Q1). If members hear of a
// decision only after its commit, no lock overlaps another (I-Q3) and no accepted record comes
// again (I-Q2), whatever entries a failover loses.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <set>

#include "queue/headers.h"
#include "queue/support/queue_world.h"

namespace taffrail::queue::test {
namespace {

int64_t below(int64_t end) { return *rc::gen::resize(100, rc::gen::inRange<int64_t>(0, end)); }
bool one_in(int64_t n) { return below(n) == n - 1; }
std::string any_member() { return std::string(1, static_cast<char>('x' + below(3))); }

class ListModel {
 public:
  ListModel() : w_(drawn_config(), one_in(2)), always_fails_over_(one_in(5)) {}

  void step() {
    const int64_t what = below(20);
    if (what < 4)
      produce();
    else if (what < 9)
      fetch(any_member());
    else if (what < 14)
      acknowledge(any_member());
    else if (what < 16)
      pass(Duration::from_ms(100 * (1 + below(15))));
    else if (what < 17)
      end_session(any_member());
    else if (what < 18)
      lose_a_decision();
    else if (what < 19)
      remove_records();
    else
      write_letters();
    if (always_fails_over_) fail_over();
    compare();
  }

  void drain() {
    for (int round = 0; w_.lag() > 0; ++round) {
      RC_ASSERT(round < 2000);
      const std::vector<int64_t> got = fetch("x");
      for (const int64_t offset : got) {
        RC_ASSERT(w_.acknowledge("x", offset, offset, kAccept) == "ok");
        at(offset).state = State::kFinished;
      }
      write_letters();
      if (got.empty()) pass(1_s);
      compare();
    }
    for (const Record& r : records_) RC_ASSERT(r.state == State::kFinished || r.is_skipped);
    w_.decider->advance(w_.at);
    RC_ASSERT(w_.decider->memory_bytes() == 0u);
  }

 private:
  struct Record {
    char key = 0;
    bool is_skipped = false;  ///< A marker, aborted, filtered or compacted away.
    bool is_removable = false;
    Instant due = {};
    Instant delayed_until = {};  ///< A batch waits for the earlier ones.
    State state = State::kWaiting;
    int16_t deliveries = 0;
    int16_t failures = 0;
    std::string owner = {};
    Instant deadline = {};
  };

  static Config drawn_config() {
    Config c{.lock_duration = 2_s};
    c.delivery_limit = 1 + static_cast<int32_t>(below(5));
    c.read_committed = one_in(2);
    c.orders_by_key = one_in(2);
    if (one_in(2)) c.locks_max = 1 + static_cast<int32_t>(below(6));
    if (one_in(3)) c.waiting_max = 1 + static_cast<int32_t>(below(6));
    if (one_in(2)) c.dead_letter_topic = "dead";
    if (one_in(2)) std::tie(c.backoff, c.backoff_max) = std::pair(300_ms, 1_s);
    if (one_in(4)) c.delay = 700_ms;
    if (one_in(4)) c.filter = "key=[ab]";
    return c;
  }
  Record& at(int64_t offset) { return records_.at(static_cast<size_t>(offset)); }

  void produce() {
    if (one_in(8)) {
      records_.push_back({.is_skipped = true});
      return w_.marker();
    }
    const bool aborted = one_in(8);
    std::vector<Sent> batch;
    for (int64_t left = below(5); left >= 0; --left) {
      Record r{.key = "\0abc"[below(4)], .is_removable = true};
      r.delayed_until = w_.at.now + w_.config.delay;
      r.is_skipped = (aborted && w_.config.read_committed) ||
                     (!w_.config.filter.empty() && r.key != 'a' && r.key != 'b');
      Sent& sent = batch.emplace_back();
      sent.value.resize(one_in(3) ? 1000 : 1);
      if (r.key != 0) sent.key = std::string(1, r.key);
      if (const int64_t wait_ms = 100 * below(30); one_in(4)) {
        sent.headers.emplace_back(kDeliverAtHeader, std::to_string(w_.at.wall.ms + wait_ms));
        if (w_.obeys_headers) r.due = w_.at.now + Duration::from_ms(wait_ms);
      }
      records_.push_back(r);
    }
    w_.store(batch_of(batch, w_.at.wall.ms), aborted);
  }

  // A record that is gone may or may not hold its key back, unless it is locked.
  bool is_available(int64_t offset, bool surely) {
    const Record& r = at(offset);
    if (r.state != State::kWaiting || r.is_skipped || std::max(r.due, r.delayed_until) > w_.at.now)
      return false;
    for (int64_t i = 0; i < offset && w_.config.orders_by_key && r.key != 0; ++i) {
      const Record& older = at(i);
      const bool is_gone = older.is_skipped || Offset(i) < w_.at.log_start;
      if (older.key == r.key && older.state != State::kFinished &&
          (surely || !is_gone || older.state == State::kLocked))
        return false;
    }
    return true;
  }

  std::vector<int64_t> fetch(const std::string& member) {
    const FetchLimits limits{1 + below(6), one_in(2), one_in(3) ? 150_B : 1_MiB};
    const bool had_work = w_.has_work(member);
    Delivery got = w_.fetch(member, limits);
    // A pass may free work behind its cursor. The leader then wakes the fetch for another pass.
    if (got.acquired.empty() && w_.has_work(member)) got = w_.fetch(member, limits);
    const std::vector<int64_t> offsets = got.offsets();
    RC_ASSERT(std::ranges::is_sorted(offsets));
    RC_ASSERT(!limits.is_exact || std::ssize(offsets) <= limits.records);
    RC_ASSERT(w_.queue().locked.offsets() <= w_.config.locks_max);
    RC_ASSERT(had_work || offsets.empty());
    if (offsets.empty()) RC_ASSERT(!w_.has_work(member));
    const auto is_held = [&](const Record& r) {
      return r.state == State::kLocked && r.owner == member;
    };
    const auto is_last = [&](const Record& r) {
      return r.failures > 0 && r.failures == w_.config.delivery_limit - 1 &&
             (r.state == State::kWaiting || is_held(r));
    };
    const bool may_wait =
        std::ranges::any_of(records_, is_held) && std::ranges::any_of(records_, is_last);
    if (offsets.empty() && w_.stall() == Stall::kNone && !may_wait)
      for (int64_t i = 0; i < std::ssize(records_); ++i) RC_ASSERT(!is_available(i, true));
    std::set<int64_t> sent;
    for (const Slice& batch : got.batches)
      for (auto walk = *RecordWalk::open(*BatchView::parse(batch)); auto record = *walk.next();)
        RC_ASSERT(sent.insert(record->offset.value).second);
    for (const auto& [span, deliveries] : got.acquired)
      for (int64_t i = span.first.value; i < span.end.value; ++i) {
        RC_ASSERT(is_available(i, false) && sent.contains(i));
        Record& r = at(i);
        RC_ASSERT(++r.deliveries == deliveries);
        std::tie(r.state, r.owner, r.deadline) =
            std::tuple(State::kLocked, member, w_.at.now + w_.config.lock_duration);
      }
    for (const Record& r : records_)
      if (is_held(r) && is_last(r)) RC_ASSERT(std::ranges::count_if(records_, is_held) == 1);
    return offsets;
  }

  void give_up(Record& r) {
    r.state = w_.config.dead_letter_topic.empty() ? State::kFinished : State::kDying;
  }
  void fail(Record& r) {
    if (++r.failures >= w_.config.delivery_limit) return give_up(r);
    r.state = State::kWaiting;
    r.due =
        w_.at.now + std::min(w_.config.backoff * (1 << (r.failures - 1)), w_.config.backoff_max);
  }

  void acknowledge(const std::string& member) {
    const auto holds = [&](int64_t i) {
      return at(i).state == State::kLocked && at(i).owner == member;
    };
    const int64_t start = std::max(w_.queue().first_unfinished(), w_.at.log_start).value;
    const bool errs = one_in(6);
    std::vector<Acknowledgement> all;
    bool is_valid = true;
    for (int64_t i = 0; i < std::ssize(records_); ++i) {
      if (holds(i) ? one_in(4) : !errs || !one_in(6)) continue;
      const auto type = static_cast<int8_t>(below(5));
      const bool may_return = type == 1 && !w_.config.dead_letter_topic.empty();
      is_valid = is_valid &&
                 (holds(i) || (!may_return && i < (type == 4 ? w_.at.log_start.value : start)));
      if (all.empty() || all.back().last != Offset(i - 1)) all.push_back({Offset(i), {}, {}});
      all.back().last = Offset(i);
      all.back().types.push_back(type);
    }
    RC_ASSERT((w_.acknowledge(member, all) == "ok") == is_valid);
    for (const auto& [first, last, types, delay_ms] : all)
      for (int64_t i = first.value; i <= last.value && is_valid; ++i) {
        if (!holds(i)) continue;
        const auto type = static_cast<AcknowledgeType>(types[static_cast<size_t>(i - first.value)]);
        if (type == kRenew)
          at(i).deadline = w_.at.now + w_.config.lock_duration;
        else if (type == kRelease)
          fail(at(i));
        else if (type == kReject || type == kGap)
          give_up(at(i));
        else
          at(i).state = State::kFinished;
      }
  }

  void pass(Duration duration) {
    for (; duration > Duration{}; duration = duration - 100_ms) {
      w_.pass(100_ms);
      for (Record& r : records_) {
        if (r.state != State::kLocked || r.deadline > w_.at.now) continue;
        if (r.owner.empty())
          r.state = State::kWaiting;
        else
          fail(r);
      }
    }
  }

  void end_session(const std::string& member) {
    const SessionEnd how = one_in(2) ? SessionEnd::kClosed : SessionEnd::kDisconnected;
    w_.end_session(member, how);
    if (how == SessionEnd::kDisconnected && w_.config.orders_by_key) return;
    for (Record& r : records_)
      if (r.state == State::kLocked && r.owner == member) fail(r);
  }

  void fail_over() {
    w_.fail_over();
    for (Record& r : records_) {
      if (r.state != State::kLocked) continue;
      if (!w_.config.orders_by_key) r.state = State::kWaiting;
      r.owner.clear();
      r.deadline = w_.at.now + w_.config.lock_duration;
    }
  }

  void lose_a_decision() {
    w_.commits_at_once = false;
    w_.end_session(any_member(), SessionEnd::kClosed);
    w_.fetch(any_member(), 3);
    w_.commits_at_once = true;
    fail_over();
  }

  void remove_records() {
    if (records_.empty()) return;
    const int64_t offset = below(std::ssize(records_));
    if (one_in(3)) return w_.delete_below(offset + 1);
    if (!std::exchange(at(offset).is_removable, false)) return;
    w_.compact(offset);
    at(offset).is_skipped = true;
  }

  void write_letters() {
    w_.decider->finish_dying(kAllOffsets, /*has_letter=*/true);
    w_.settle();
    for (Record& r : records_)
      if (r.state == State::kDying) r.state = State::kFinished;
  }

  void compare() {
    const Queue& queue = w_.queue();
    for (int64_t i = 0; i < std::ssize(records_); ++i) {
      Record& r = at(i);
      if (r.state == State::kWaiting && Offset(i) < w_.at.log_start) r.state = State::kFinished;
      Status status{Offset(i) < queue.next ? State::kFinished : State::kWaiting};
      for (const RangeMap<Status>* ranges : {&queue.waiting, &queue.locked, &queue.dying})
        if (const auto range = ranges->first_in({Offset(i), Offset(i + 1)})) status = range->value;
      if (r.is_skipped && r.state == State::kWaiting && status.state == State::kFinished)
        r.state = State::kFinished;
      RC_ASSERT(state_name(status.state) == state_name(r.state));
      if (r.state != State::kFinished)
        RC_ASSERT(status.deliveries == r.deliveries && status.failures == r.failures);
    }
  }

  QueueWorld w_;
  bool always_fails_over_;
  std::vector<Record> records_;
};

RC_GTEST_PROP(Queues, TreatEachRecordAsAPlainListDoes, ()) {
  ListModel model;
  for (int64_t left = below(150); left > 0; --left) model.step();
  model.drain();
}

// One key with three records, two workers, and entries that commit late or never.
class TwoWorkers {
 public:
  TwoWorkers() {
    w_.produce_keys("aaa");
    w_.commits_at_once = false;
  }

  void step() {
    const std::string member = one_in(2) ? "x" : "y";
    const int64_t what = below(12);
    if (what < 3) {
      for (const Acquired& got : w_.fetch(member, 9).acquired)
        answers_.push_back({w_.append(), member, got, false});
    } else if (what < 5) {
      acknowledge(member);
    } else if (what < 8) {
      w_.commit(1);
    } else if (what < 10) {
      w_.pass(20_s);
    } else if (what < 11) {
      w_.end_session(member, SessionEnd::kDisconnected);
    } else {
      // The new leader may have entries of which the old one never learned that they committed.
      w_.commit(static_cast<size_t>(below(3)));
      answers_.clear();
      w_.fail_over();
    }
    for (; !answers_.empty() && answers_.front().round <= w_.committed; answers_.pop_front())
      answer(answers_.front());
  }

 private:
  struct Answer {
    uint64_t round;
    std::string member;
    Acquired records;
    bool confirms;
  };

  void acknowledge(const std::string& member) {
    if (!holder_ || holder_->member != member) return;
    const int64_t offset = holder_->records.span.first.value;
    const auto type = static_cast<AcknowledgeType>(1 + below(2) * (1 + 2 * below(2)));
    const bool taken = w_.acknowledge(member, offset, offset, type) == "ok";
    if (type == kRenew && taken) until_ = w_.at.now + w_.config.lock_duration;
    if (type == kAccept && taken) answers_.push_back({w_.append(), member, holder_->records, true});
    if (type != kRenew) holder_.reset();
  }

  void answer(const Answer& given) {
    const Offset offset = given.records.span.first;
    if (given.confirms) return void(accepted_.insert(offset));
    RC_ASSERT(given.records.span.size() == 1);
    RC_ASSERT(!accepted_.contains(offset));
    RC_ASSERT(delivered_.emplace(offset, given.records.deliveries).second);
    RC_ASSERT(w_.queue().first_unfinished() == offset);
    RC_ASSERT(!holder_ || until_ <= w_.at.now);
    holder_ = given;
    until_ = w_.at.now + w_.config.lock_duration;
  }

  QueueWorld w_{{.delivery_limit = 100, .orders_by_key = true}};
  std::deque<Answer> answers_;
  std::optional<Answer> holder_;  ///< The worker that believes that it has the key,
  Instant until_;                 ///< and for how long.
  std::set<Offset> accepted_;
  std::set<std::pair<Offset, int16_t>> delivered_;
};

RC_GTEST_PROP(Queues, GiveAKeyToOneWorkerAtATimeWhateverAFailoverLoses, ()) {
  TwoWorkers model;
  for (int step = 0; step < 80; ++step) model.step();
}

}  // namespace
}  // namespace taffrail::queue::test
