// A leader's decisions for one queue. It decides on a copy of the applied queue, and collects the
// outcomes in an update, which makes every replica's queue equal to that copy. The caller appends
// the updates in order, and tells no client of a decision before its update is committed. A decider
// ends with its leadership. Nothing here waits, or reads a log or a clock.
//
//     new --examine--> waiting --lock--> locked --accept--------------------> finished
//                         ^                | |                                   ^
//                         +--release, time-+ +--reject, limit--> dying --letter--+
//
// A new record that cannot run yet may be parked first (queue/parking.h).
//
// Owners, deadlines and keys are only in the decider's memory: clients give up their
// acknowledgements when the leader changes, and a new leader reads the keys again.
#pragma once

#include <deque>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <set>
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
  bool has_memory = true;  ///< False while each queue may have only kOwnRanges.
  /// The cluster has format level 5, and so reads parking, cancellations and chosen delays.
  bool may_park = false;
  bool is_draining = false;  ///< No record is acquired, because the leadership is about to move.
};

/// A queue may have so many ranges, whatever memory the other queues use.
inline constexpr int64_t kOwnRanges = 64;

/// The parked records that a queue is ready to admit.
struct Search {
  std::shared_ptr<const Rules> rules;
  ParkedBy by = ParkedBy::kNothing;
  Span offsets = {};  ///< The index must cover them all, or a record could be passed over (I-Q10).
  std::vector<Places> ranges = {};
  size_t most = 0;  ///< The number of records for each range.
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
  /// Finishes the records below `end`, also the locked ones. Dying records still get their letters.
  void discard_below(Offset end);
  /// When time alone next changes what advance() or has_work() gives.
  Instant next_event(const Conditions& at) const;

  // --- Acknowledging (decider_locks.cc). ---

  /// Carries out all acknowledgements or none. Returns whether a lock was renewed. As in Kafka,
  /// offsets below the queue's start succeed without an effect. A renewal there does so only if the
  /// record is deleted, and an acceptance only if the queue has no dead letters. The cost follows
  /// the ranges and types, not the offsets that they name.
  std::expected<bool, Refusal> acknowledge(Member member, std::span<const Acknowledgement> all,
                                           bool may_renew, const Conditions& at);
  /// Releases the member's records, with a failure each but for Config::free_closes. With order per
  /// key, the locks of a member that is only disconnected run out instead (I-Q6).
  void end_session(Member member, SessionEnd how, const Conditions& at);
  /// Releases those records of `span` that the member holds and has not seen, without a failure.
  void give_back(Member member, Span span, const Conditions& at);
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

  // --- Parking (decider_parking.cc). One fiber makes the searches, one after the other. ---

  bool wants_search(const Conditions& at) const;
  /// Call if wants_search(). A search may be abandoned.
  Search begin_search(const Conditions& at);
  /// Takes the result for one of the search's ranges. `runs` has one record for each place.
  void admit_found(const Search& search, const Places& range, const FoundPlaces& found,
                   std::span<const Run> runs, const Conditions& at);
  /// The offsets among which the oldest record that is parked by time has to be found.
  std::optional<Span> wanted_for_oldest() const;
  void offer_for_oldest(const BatchFacts& facts);
  /// The offsets of `run` that still await a delivery. It was examined under the present rules.
  RangeSet pending_in(const Run& run) const;
  /// Finishes the record of `run`, which has one offset, without a delivery.
  std::expected<void, Refusal> cancel(const Run& run, const Conditions& at);

  // --- Updates. ---

  bool has_update() const {
    return !outcomes_.empty() || queue_.next != taken_next_ ||
           queue_.parking.rule != parking_update_.rule || parking_update_.ranges() > 0;
  }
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
  /// Whether a member of this leader holds a lock.
  bool has_holders() const { return !holders_.empty(); }
  bool is_holder(Member member) const { return holders_.contains(member); }
  ByteCount memory_bytes() const;

 private:
  /// Parked records are admitted this long before their time, so that their reads do not delay
  /// them.
  static constexpr Duration kAdmissionLead = 1_s;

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
    Offset renewed = kNoOffset;  ///< A long job that it holds, whose end is not worth waiting for.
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
  void follow_log_start(const Conditions& at) { pass_below(at.log_start, Reason::kDeleted); }
  void pass_below(Offset start, Reason reason);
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
  void settle(Span span, const Lock& lock, AcknowledgeType type, int64_t delay_ms,
              const Conditions& at);
  void release(Span span, bool is_failure, const Conditions& at, int64_t delay_ms = -1);
  void take_back(Span span, const Conditions& at);
  void return_unfailed(Span span, const Conditions& at);
  void give_up(Span span, Status status, Reason reason);

  // decider_fetch.cc
  Offset readable_end(const Conditions& at) const;
  int64_t waiting_limit(const Conditions& at) const;
  int64_t space(const Conditions& at) const;
  int64_t key_space() const;
  bool is_crowded() const;
  bool awaits_unknown_key() const;
  Duration delay_left(const Conditions& at) const;
  bool may_examine(const Conditions& at) const;
  void examine(const BatchFacts& facts, const Conditions& at);
  void skip_waiting(const Run& run, const Conditions& at);
  bool examine_unfinished(const Run& run, const Conditions& at);
  void make_waiting(Span span, const Run& run, const Conditions& at);
  bool admit(const Run& run, int64_t timestamp_ms, const Conditions& at);
  bool is_last_attempt(const Status& status) const;
  bool must_settle_first(Member member, const Conditions& at) const;
  void plan_settling(Instant now);
  const RangeSet& ready_for(const Selection& selection, const Conditions& at) const;
  bool joins(Selection& selection, const Status& status) const;
  bool select(Selection& selection, const BatchFacts& facts, const Conditions& at) const;

  // decider_parking.cc
  bool is_unparking() const;
  int64_t unparking_space() const;
  Offset next_to_examine(Offset from) const;
  Span parked_part(const Run& run) const;
  uint64_t admission_time(const Conditions& at, Duration lead) const;
  bool should_park(const Run& run, const Conditions& at);
  void park(const Run& run, const Conditions& at);
  void unpark(Span span, const Run& run, const Conditions& at);
  void set_row(uint64_t key, Offset from);
  void raise_parked_from(Offset from);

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
  /// The waiting records that are due, examined, and the oldest of their keys. Those that are
  /// before their last attempt have their own set.
  RangeSet ready_;
  RangeSet last_attempts_;
  Instant settling_until_ = Instant::never();  ///< See must_settle_first().
  Duration settling_;
  std::multimap<int64_t, Span> backoffs_;        ///< By Instant, which a wrong clock cannot move.
  std::multimap<int64_t, Span> delivery_times_;  ///< By WallTime.
  int64_t stale_timers_ = 0;                     ///< At most so many concern finished records.

  /// taffrail.share.delay.ms: the batch that it last held back, by `next` and timestamp.
  std::pair<Offset, int64_t> delayed_{kNoOffset, 0};
  /// All records below the offset had arrived at that time.
  std::pair<Offset, Instant> arrived_;

  Parking parking_update_;  ///< The rule of the last update, and what has changed since.
  Place earliest_parked_;   ///< No record that is parked by time comes before it.
  Place oldest_parked_ =
      kLastPlace;                 ///< The record that was last seen parked at the rule's `from`.
  std::set<uint64_t> free_keys_;  ///< These parked keys may have no listed record.
  uint64_t awaited_key_ = 0;  ///< The next record has this parked key, and cannot be parked itself.
  /// What was parked since the search began: the earliest place, or each key's first offset.
  Place parked_meanwhile_ = kLastPlace;
  std::map<uint64_t, Offset> keys_meanwhile_;
  /// While other records are ready, so many are delivered or passed before the next search by time.
  int64_t turns_owed_ = 0;
};

}  // namespace taffrail::queue
