// What an entry of a partition's log says about one queue. It holds outcomes, so applying it reads
// no config and no clock. The layout is in docs/internals/formats.md, "Queues".
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"
#include "queue/parking.h"

namespace taffrail::queue {

enum class State : uint8_t {
  kWaiting = 0,   ///< It is delivered once it is due, and once its key's earlier records finish.
  kLocked = 1,    ///< A member has acquired it.
  kDying = 2,     ///< It was given up, and its dead letter is not committed yet.
  kFinished = 3,  ///< It is never delivered again, unless the queue is reset.
};

/// Why a record is dying or finished, or waits in a special way.
enum class Reason : uint8_t {
  kNone = 0,
  kAccepted = 1,
  kGap = 2,        ///< The member found no record at the offset.
  kRejected = 3,   ///< As an ending: without a dead letter.
  kExhausted = 4,  ///< Its failures reached the limit. As an ending: without a dead letter.
  kDeadLettered = 5,
  kDeleted = 6,  ///< The log's start has passed it.
  kCompacted = 7,
  kAborted = 8,
  kMarker = 9,
  kFiltered = 10,
  kOtherGroup = 11,  ///< Its header taffrail-group names another group.
  kCancelled = 12,
  kPostponed = 13,  ///< It waits for the delay that its member chose.
  kReturned = 14,   ///< It waits without a failure, because its member stopped in order.
};
/// The reasons below this number are those of dying and finished records.
inline constexpr size_t kReasons = 13;

/// "accepted", "dead_lettered": for metrics and notes.
std::string_view reason_name(Reason reason);
std::string_view state_name(State state);

struct Status {
  State state = State::kWaiting;
  Reason reason = Reason::kNone;
  int16_t deliveries = 0;  ///< Kafka's delivery count. It stays at INT16_MAX.
  int16_t failures = 0;    ///< The deliveries that count towards the limit.
  /// For a waiting record, when it is due, in ms since 1970; 0 is at once. For a locked one, the
  /// duration of its lock.
  int64_t time_ms = 0;

  /// A finished record has neither counts nor a time.
  static Status finished(Reason reason) { return {State::kFinished, reason}; }
  void encode(ByteWriter& out) const;
  /// Fails `in` if the bytes are no status.
  static Status decode(ByteReader& in);
  bool operator==(const Status&) const = default;
};

struct Outcome {
  Span span;
  Status status;
  bool operator==(const Outcome&) const = default;
};

/// The coordinator that gives an order, and how new its knowledge is.
struct Coordinator {
  PartitionKey partition;  ///< Its partition of __consumer_offsets.
  EntryId applied;         ///< The last entry that it had applied when it made the order.
  /// The revision of its membership at that entry; 0 below format level 5.
  int64_t revision = 0;

  /// An unclean election uses indexes again, and terms too if all disks were lost. New disks come
  /// with a new revision.
  bool is_behind(const Coordinator& other) const {
    return std::tie(revision, applied.term, applied.index) <
           std::tie(other.revision, other.applied.term, other.applied.index);
  }
  void encode(ByteWriter& out) const;
  static Coordinator decode(ByteReader& in);
  bool operator==(const Coordinator&) const = default;
};

struct Change {
  enum class Kind : uint8_t {
    kUpdate = 1,
    kOpen = 2,  ///< Makes a queue without unfinished records, in place of any that the group has.
    kDrop = 3,
    kRestate = 4,  ///< The whole queue as its leader has it, in place of any that the group has.
  };
  Kind kind = Kind::kUpdate;
  std::string group = {};
  /// Not for kDrop: the first offset that the queue has not looked at. The offsets that an
  /// update passes without an outcome are parked, or else finished: they are markers, aborted,
  /// filtered, cancelled or gone.
  Offset next = {};
  /// kUpdate and kRestate, in the order of the decisions. A later outcome replaces an earlier one.
  std::vector<Outcome> outcomes = {};
  int64_t serial = 0;            ///< kOpen and kRestate.
  Coordinator coordinator = {};  ///< kOpen and kDrop.
  uint64_t configs = 0;          ///< kOpen and kRestate: Queue::configs.
  Parking parking = {};          ///< kUpdate and kRestate.

  bool is_order() const { return kind == Kind::kOpen || kind == Kind::kDrop; }
  bool makes_queue() const { return kind == Kind::kOpen || kind == Kind::kRestate; }
  void encode(ByteWriter& out) const;
  /// Takes all of `bytes`. Errors: kCorrupt, kUnsupported.
  static Result<Change> decode(ByteView bytes);
  /// "4..7 locked, 9 finished (accepted), next 12": for notes and failed tests.
  std::string text() const;
  bool operator==(const Change&) const = default;
};

/// Reads a varint from 0 to `max`, or fails `in`.
int64_t read_bounded(ByteReader& in, int64_t max);

}  // namespace taffrail::queue
