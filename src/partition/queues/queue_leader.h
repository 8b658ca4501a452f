// A partition's queues during one leadership. This class drives the deciders: it appends their
// updates, tells them the time and what is committed, and wakes their members. Fetching is in
// queue_fetch.cc, parked records are in queue_parking.cc, and dead letters in queue_letters.cc.
//
// Decisions gather in a round. One fiber appends the round when its turn comes, with an entry for
// each queue that has changed, and opens the next.
#pragma once

#include <deque>
#include <list>
#include <map>
#include <memory>
#include <set>

#include "partition/partition_state.h"
#include "partition/queues/queue_reader.h"
#include "queue/decider.h"
#include "queue/orders.h"

namespace taffrail {

/// A fiber that waits holds it by a shared pointer, and checks `is_closed` afterwards.
struct LedQueue {
  std::string group;
  queue::Decider decider;
  QueueReader reader;
  /// It was reset or dropped, or the leadership has ended. The decider must not decide any more.
  bool is_closed = false;
  bool is_in_round = false;  ///< The open round lists it.
  ByteCount counted_bytes = 0;
  ByteCount counted_kept_bytes = 0;

  /// A fetch holds it across its reads. Otherwise all fetches would read the same records, and all
  /// but one in vain.
  Mutex fetching = {};
  bool is_unreadable = false;  ///< The last read has failed.

  int64_t used_since = 0;  ///< The period of following in which its coordinator knows of its use.
  bool reports_use = false;

  struct Waiter {
    FetchWatch* watch;
    queue::Member member;
    Instant since;
  };
  std::list<Waiter> waiters = {};  ///< The longest waiting first.
  queue::Member woken = {};        ///< It has the turn until `woken_until`.
  Instant woken_until = {};

  bool admits = false;            ///< A fiber reads parked records.
  std::string parked_error = {};  ///< Empty unless its last attempt has failed.

  bool writes_letters = false;
  Instant letters_due = {};
  Duration letters_pause = {};     ///< After the last failure.
  std::string letters_error = {};  ///< Empty unless the last attempt has failed.
  /// Letters go on from this offset, past dying records that their topic cannot take.
  Offset letters_from = {};

  /// The start offsets for which oldest_age() knows the timestamp.
  std::pair<queue::Span, int64_t> oldest = {};
};

QueueError queue_error_of(const queue::Refusal& refusal);

class QueueLeader : public std::enable_shared_from_this<QueueLeader> {
 public:
  using Led = std::shared_ptr<LedQueue>;

  /// `table` holds all entries of earlier terms. Call start() next.
  QueueLeader(PartitionState& partition, QueueHost& host, const queue::Table& table)
      : p_(partition), host_(&host), term_(partition.term), orders_(table) {}
  void start(const queue::Table& table);
  /// Fails all that wait. It does not append, so Raft's events may call it.
  void end();
  /// Serves no queue any more until it is reset.
  void close_all();
  void restate_all();

  void set_host(QueueHost& host);
  void on_config_change();
  void on_applied();

  Term term() const { return term_; }
  /// Null if the group has no queue, a lost one, or one that awaits its configs.
  Led find(std::string_view group) const;
  bool awaits_configs(std::string_view group) const { return doubted_.contains(group); }
  queue::Conditions conditions() const;
  /// Call after anything that may have changed the queue. It neither appends nor waits.
  void follow_up(const Led& led, const queue::Conditions& at);
  /// It covers all decisions so far.
  QueueTicket ticket() const;
  Queued<> wait_for_round(Task& task, uint64_t round, Instant deadline);

  /// `order` is a kOpen or kDrop.
  Queued<QueueOrdered> carry_out(queue::Change order, bool adopts);
  /// `order` is a kOpen. It is appended only if the group's queue is missing or lost.
  Queued<QueueOrdered> purge(const queue::Change& order);
  std::vector<std::string> refused_groups() const;
  /// The lowest start offset of all queues, with the decisions that are not committed.
  Offset oldest_needed() const;
  bool take_census(Task& task);
  bool drain(Instant until);

  // queue_fetch.cc
  /// Gives nothing if the queue was closed meanwhile.
  Queued<QueueDelivery> acquire(Task& task, const Led& led, queue::Member member,
                                const queue::FetchLimits& limits);
  void watch(const Led& led, const LedQueue::Waiter& waiter);
  void pass_turn(const Led& led, queue::Member member);

  // queue_parking.cc
  Queued<ScheduledRecords> scheduled(Task& task, const Led& led, Offset from, size_t most);
  Queued<QueueTicket> cancel(Task& task, const Led& led, Offset offset);

 private:
  struct Round {
    uint64_t number = 0;
    LogIndex last = {};
    std::vector<Led> queues = {};
  };

  // queue_leader.cc
  void add_change(queue::Change change);
  void take_over(bool is_cleared);
  void clear_doubts(Task& task);
  bool owes_letters(const std::string& group) const;
  void open(const std::string& group, queue::Queue queue);
  void close(LedQueue& led);
  void poll_idle_queues(Task& task);
  void reconfigure(const Led& led);
  void count_memory(LedQueue& led);
  void wake_by(Instant time);
  void run(Task& task);
  void advance_all();
  void collect_updates();
  bool append_round();

  // queue_fetch.cc
  /// Returns whether a mirror may still reset the queue, and then begins to prevent that.
  bool awaits_coordinator(const Led& led);
  Faulty<std::vector<Slice>> select(Task& task, LedQueue& led, queue::Selection& selection);
  void wake_next(LedQueue& led, const queue::Conditions& at);

  // queue_parking.cc
  void begin_admitting(const Led& led, const queue::Conditions& at);
  Result<> admit_parked(Task& task, const Led& led, QueueReader& reader);
  Result<> follow_oldest(Task& task, const Led& led, QueueReader& reader);

  // queue_letters.cc
  void begin_letters(const Led& led, Instant now);
  Result<> write_letters(Task& task, const Led& led);
  Result<> end_without_letters(Task& task, const Led& led, std::span<const queue::Outcome> dying);

  PartitionState& p_;
  QueueHost* host_;
  const Term term_;
  bool has_ended_ = false;
  bool polls_idle_ = false;  ///< A fiber runs poll_idle_queues().
  Instant census_warning_due_;
  Instant drains_until_;
  queue::OrderBook orders_;
  std::map<std::string, Led, std::less<>> queues_;
  std::set<std::string, std::less<>> doubted_;  ///< The applied queues that are not served yet.
  std::map<std::string, Instant> refused_;

  Round open_round_{.number = 1};
  std::deque<queue::Change> changes_;  ///< The open round's, as far as they are collected.
  bool has_decisions_ = false;         ///< The open round is not empty.
  std::deque<Round> appended_;         ///< Not applied yet.
  IndexGate applied_rounds_;           ///< It counts rounds, not entries.

  /// The log's start, last stable offset and high watermark at the last advance_all().
  std::array<Offset, 3> seen_offsets_ = {};
  Instant advance_at_ = Instant::never();
  WaitQueue wake_;
};

}  // namespace taffrail
