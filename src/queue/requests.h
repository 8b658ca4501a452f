// What members ask of a queue, and what a queue reports about itself.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/units.h"
#include "queue/change.h"

namespace taffrail::queue {

/// A member of a share group, by a hash of its id.
using Member = Id<struct MemberTag, uint64_t>;
Member member_of(std::string_view id);

/// Kafka's numbers.
enum class AcknowledgeType : int8_t {
  kGap = 0,
  kAccept = 1,
  kRelease = 2,
  kReject = 3,
  kRenew = 4,
};

/// Kafka's AcknowledgementBatch, as the client sent it. Any values are safe.
struct Acknowledgement {
  Offset first;
  Offset last;                ///< It is included.
  std::vector<int8_t> types;  ///< One AcknowledgeType for all offsets, or one for each.
  /// Unless it is -1, released records wait for this long in place of the queue's back-off.
  int64_t release_delay_ms = -1;
};

inline constexpr int64_t kReleaseDelayMaxMs = int64_t{7} * 24 * 3'600'000;
/// A queue remembers at most so many ranges of cancelled records that it has not passed yet.
inline constexpr size_t kCancelledRangesMax = 100'000;

struct Refusal {
  enum class Kind : uint8_t {
    kInvalid,  ///< INVALID_REQUEST.
    kNotHeld,  ///< INVALID_RECORD_STATE.
  };
  Kind kind;
  std::string message;
};

enum class SessionEnd : uint8_t {
  kClosed,        ///< The member has said that it works on no record any more.
  kDisconnected,  ///< The member may still be working.
};

/// What is left of a fetch's limits when it comes to one queue.
struct FetchLimits {
  int64_t records = 0;
  /// True in Kafka's mode record_limit. Otherwise the last batch is acquired to its end.
  bool is_exact = false;
  /// For whole stored batches. The first batch of a response may exceed it (KIP-74).
  ByteCount bytes = 0;
  /// False if the response already has records of another partition.
  bool is_first = true;
};

/// Why a queue holds records back, or cannot finish them.
enum class Stall : uint8_t {
  kNone,
  kLocks,        ///< share.partition.max.record.locks records are locked.
  kWaiting,      ///< taffrail.share.max.waiting is reached.
  kMemory,       ///< The queues of the shard have used up their memory.
  kTransaction,  ///< Under read_committed, a transaction is open.
  kUnknownKey,   ///< With order per key, a locked record is deleted, and its key is not known.
  kFilter,       ///< taffrail.share.filter is invalid.
  kUnreadable,   ///< The log is damaged where the queue reads.
  kDiskFull,
  kDeadLetters,  ///< The last attempt to write dead letters has failed.
  kConfigs,      ///< The leader waits for a clearance, because its predecessor had other configs.
  kLastAttempt,  ///< A record's last attempt waits for a member without locks.
  kParked,       ///< The last search for parked records has failed.
  kHandOver,     ///< The leadership is about to move, once the locks have ended.
  kLost,         ///< The queue's state is lost, and the queue has to be reset.
};
/// "locks", "dead_letters": for metrics.
std::string_view stall_name(Stall stall);

/// Counts of records.
struct Counters {
  uint64_t deliveries = 0;
  uint64_t releases = 0;         ///< By a member, or at the end of its session.
  uint64_t timeouts = 0;         ///< Their locks ran out.
  uint64_t malformed_times = 0;  ///< Their taffrail-deliver-at was no time, and was ignored.
  std::array<uint64_t, kReasons> finished = {};  ///< By Reason.

  uint64_t finished_as(Reason reason) const { return finished[static_cast<size_t>(reason)]; }
};

}  // namespace taffrail::queue
