// A leader's decisions for one queue. It decides on a copy of the applied queue, and collects the
// outcomes in an update, which makes every replica's queue equal to that copy. The caller appends
// the updates in order, and tells no client of a decision before its update is committed. A decider
// ends with its leadership. Nothing here waits, or reads a log or a clock.
//
//     new --examine--> waiting --lock--> locked --accept--------------------> finished
//                         ^                | |                                   ^
//                         +--release, time-+ +--reject, limit--> dying --letter--+
//
// Owners, deadlines and keys are only in the decider's memory: clients give up their
// acknowledgements when the leader changes, and a new leader reads the keys again.
#pragma once

#include <deque>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <span>

#include "queue/batches.h"
#include "queue/config.h"
#include "queue/key_order.h"
#include "queue/requests.h"
#include "queue/table.h"

namespace taffrail::queue {

/// The partition and the clocks at the moment of a call.
struct Conditions {
  Instant now;
  WallTime wall;
  Offset log_start;
  Offset last_stable;
  Offset high_watermark;
  bool has_memory = true;  ///< False while no queue may take on new records.
};

/// The records that one fetch has chosen so far. Only Decider changes it. A queue has one selection
/// at a time, because choosing reserves nothing:
///
///   Selection selection{limits, member};
///   while (auto wanted = decider.wanted(selection, now()))
///     decider.offer(selection, inspect(read(wanted->first), ...), now());
///   auto acquired = decider.lock(selection, now());
struct Selection {
  FetchLimits limits;
  Member member = {};
  std::vector<Span> spans = {};  ///< Ascending.
  int64_t records = 0;
  ByteCount bytes = 0;
  ByteCount passed_bytes = 0;     ///< The batches that gave no record.
  Offset last_batch = kNoOffset;  ///< The base offset of the last batch that gave one.
  Offset cursor = {};
  /// For records that have failed often: their failures, and how many may go together.
  int16_t failures = 0;
  int64_t portion = 0;
  bool is_last_attempt = false;  ///< Then the response must get no other record.
  bool is_done = false;
};

class Decider {
 public:
  /// Takes over `applied`, which holds all entries of earlier leaders and is not lost. Their locks
  /// end without a failure: at once, or with order per key after their whole duration.
  Decider(std::string group, Queue applied, Config config, bool obeys_headers,
          const Conditions& at);

  /// Running locks keep their deadlines, and a back-off never gets longer.
  void reconfigure(Config config, bool obeys_headers, const Conditions& at);
  /// Ends locks that have run out, frees records that are due, and finishes deleted ones.
  void advance(const Conditions& at);
  /// When time alone next changes what advance() or has_work() gives.
  Instant next_event(const Conditions& at) const;

  // --- Acknowledging (decider_locks.cc). ---

  /// Carries out all acknowledgements or none. Returns whether a lock was renewed. As in Kafka,
  /// offsets below the queue's start succeed without an effect. A renewal there does so only if the
  /// record is deleted. The cost follows the ranges and types, not the offsets that they name.
  std::expected<bool, Refusal> acknowledge(Member member, std::span<const Acknowledgement> all,
                                           bool may_renew, const Conditions& at);
  /// Releases the member's records, with a failure each. With order per key, the locks of a member
  /// that is only disconnected run out instead (I-Q6).
  void end_session(Member member, SessionEnd how, const Conditions& at);
  /// Finishes dying records, either as kDeadLettered or for the reason that they die of.
  void finish_dying(Span span, bool has_letter);

  // --- Fetching (decider_fetch.cc). ---

  /// The offsets to offer next: the first batch that ends after `first` is needed, and the others
  /// may be. Records that are due come before new ones. Nothing if the selection is complete.
  std::optional<Span> wanted(const Selection& selection, const Conditions& at) const;
  /// Whether a fetch would acquire a record, or get the queue further. Without a member,
  /// that is the fetch of one that holds no lock.
  bool has_work(const Conditions& at, Member member = {}) const;
  /// How to inspect `batch`, which was read for the offset `from`. The caller adds `aborted`.
  Inspection inspection_of(const BatchView& batch, Offset from) const {
    return {.from = from, .examines = batch.next_offset() > examined_};
  }
  /// Takes the facts of the wanted batch. Returns true if the selection now has its first record of
  /// that batch. Facts from other rules than the present ones end the selection.
  bool offer(Selection& selection, const BatchFacts& facts, const Conditions& at);
  /// Locks the selected records, but for those that were deleted meanwhile. Ascending.
  std::vector<Acquired> lock(const Selection& selection, const Conditions& at);
  Stall stall(const Conditions& at) const;

  // --- Updates. ---

  bool has_update() const { return !outcomes_.empty() || queue_.next != taken_next_; }
  /// The decisions since the last call. `round` numbers the update, and never falls.
  Change take_update(uint64_t round);
  /// The updates up to `round` are committed. The time of their locks starts now: if it started at
  /// the append, a slow commit could deliver a record whose lock has already gone to another
  /// member.
  void on_committed(uint64_t round, Instant now);

  const Queue& queue() const { return queue_; }
  const Config& config() const { return config_; }
  const std::shared_ptr<const Rules>& rules() const { return rules_; }
  const Counters& counters() const { return counters_; }
  ByteCount memory_bytes() const;

 private:
  struct Lock {
    Member owner;              ///< 0 for a lock of an earlier leader.
    uint64_t acquisition = 0;  ///< It tells a lock from an earlier one on the same offsets.
    Instant deadline;          ///< never() until the acquisition is committed.
    /// Before the commit, an acknowledgement can only mean an earlier lock that has run out. If it
    /// counted, the member would then get a record that is free for others (I-Q3).
    bool is_known_to(Member member) const {
      return owner == member && deadline != Instant::never();
    }
    bool operator==(const Lock&) const = default;
  };
  struct Holder {
    int64_t records = 0;
    bool has_last_attempt = false;  ///< Then that is its only record.
  };
  struct Uncommitted {
    uint64_t round = UINT64_MAX;  ///< Until its update is taken.
    uint64_t acquisition = 0;
    Span span;
    Duration duration;
  };

  // decider.cc
  void take_rules(bool obeys_headers);
  void examine_again();
  void record(Span span, const Status& status);
  void finish(Span span, Reason reason);
  void finish_waiting(Span span, Reason reason);
  void schedule(Span span, const Status& status, const Conditions& at);
  void schedule_all(const Conditions& at);
  void refresh_ready(Span span);
  void fire_timers(std::multimap<int64_t, Span>& timers, int64_t now);
  void follow_log_start(const Conditions& at);
  Duration backoff_after(int16_t failures) const;

  // decider_locks.cc
  void inherit_locks(const Conditions& at);
  void set_lock(Span span, const Lock& lock);
  void unlock(Span span);
  void expire_locks(const Conditions& at);
  bool holds(Member member, Span span) const;
  std::optional<Refusal> check_held(Member member, std::span<const Acknowledgement> all,
                                    const Conditions& at) const;
  void renew(Span span, const Lock& lock, const Conditions& at);
  void settle(Span span, const Lock& lock, AcknowledgeType type, const Conditions& at);
  void release(Span span, bool is_failure, const Conditions& at);
  void give_up(Span span, Status status, Reason reason);

  // decider_fetch.cc
  Offset readable_end(const Conditions& at) const;
  int64_t space() const;
  int64_t key_space() const;
  bool is_crowded() const;
  bool awaits_unknown_key() const;
  Duration delay_left(const Conditions& at) const;
  bool may_examine(const Conditions& at) const;
  void examine(const BatchFacts& facts, const Conditions& at);
  void skip_waiting(const Run& run, const Conditions& at);
  bool examine_unfinished(const Run& run);
  bool admit(const Run& run, int64_t timestamp_ms, const Conditions& at);
  bool is_last_attempt(const Status& status) const;
  bool must_settle_first(Member member) const;
  bool joins(Selection& selection, const Status& status) const;
  bool select(Selection& selection, const BatchFacts& facts) const;

  std::string group_;
  Config config_;
  std::shared_ptr<const Rules> rules_;
  Queue queue_;
  std::vector<Outcome> outcomes_;
  Offset taken_next_;
  Counters counters_;

  RangeMap<Lock> locks_;              ///< It covers the same offsets as queue_.locked.
  std::map<Member, Holder> holders_;  ///< The owners of locks_, but for earlier leaders.
  std::deque<Uncommitted> uncommitted_;
  uint64_t acquisitions_ = 0;
  Instant first_deadline_ = Instant::never();  ///< No lock ends earlier.

  /// The unfinished records below this offset were examined under the present rules.
  Offset examined_;
  Offset unknown_key_ = kNoOffset;  ///< A locked record that could not be examined.
  KeyOrder keys_;
  RangeSet not_due_;
  /// The waiting records that are due, examined, and the oldest of their keys.
  RangeSet ready_;
  std::multimap<int64_t, Span> backoffs_;        ///< By Instant, which a wrong clock cannot move.
  std::multimap<int64_t, Span> delivery_times_;  ///< By WallTime.
  int64_t stale_timers_ = 0;                     ///< At most so many concern finished records.

  /// taffrail.share.delay.ms: the batch that it last held back, by `next` and timestamp.
  std::pair<Offset, int64_t> delayed_{kNoOffset, 0};
  /// All records below the offset had arrived at that time.
  std::pair<Offset, Instant> arrived_;
};

}  // namespace taffrail::queue
