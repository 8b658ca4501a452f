// The queues of one partition, as its committed entries make them. A queue is one share group's
// state in the partition. Replicas that have applied the same entries have equal tables (I-Q7).
#pragma once

#include <functional>
#include <map>
#include <string>

#include "base/units.h"
#include "queue/change.h"
#include "queue/config.h"

namespace taffrail::queue {

/// The memory of one range in a map, with the allocator's share.
inline constexpr ByteCount kRangeBytes = 80;

/// Offsets below `next` that are neither listed in the three maps nor parked are finished, and take
/// no space.
struct Queue {
  int64_t serial = 0;  ///< The serial of the order that opened it.
  Offset next = {};    ///< The first offset that the queue has not looked at.
  /// The replica has missed a change. The queue delivers nothing until it is opened again, and the
  /// other fields are the last that were known.
  bool lost = false;
  RangeMap<Status> waiting = {};
  RangeMap<Status> locked = {};
  RangeMap<Status> dying = {};
  uint64_t configs = 0;  ///< digest_of() the configs by which its last leader decided.
  Parking parking = {};

  void set(Span span, const Status& status);
  /// The first offset of the three maps at or after `from`, or else `next`.
  Offset first_listed(Offset from = Offset(0)) const;
  /// The same, but it also stops at an offset that may be parked.
  Offset first_unfinished(Offset from = Offset(0)) const;
  /// Forgets the cancellations of records that the queue will not look at again.
  void trim_cancelled() { parking.cancelled.erase({Offset(0), std::min(next, parking.rule.from)}); }
  size_t ranges() const {
    return waiting.ranges() + locked.ranges() + dying.ranges() + parking.ranges();
  }
  bool operator==(const Queue&) const = default;
};

/// A hash of the configs under which a wrong decision cannot be undone: dead letters, the filter,
/// order, isolation and the delivery limit. It is 0 for their defaults. Bit 5 is left to the topic.
uint64_t digest_of(const Config& config);
/// Stands for a group's id in messages between brokers.
uint64_t group_hash(std::string_view group);
/// The change of the kind kRestate that makes `queue`, which is not lost, with the given `configs`.
Change restatement_of(const std::string& group, const Queue& queue, uint64_t configs);

class Table {
 public:
  using Queues = std::map<std::string, Queue, std::less<>>;

  /// Applies any change that decodes. An update of a queue that was never opened makes a lost one.
  void apply(const Change& change);
  /// Call for an entry that cannot be read: it may have changed any queue.
  void lose_all();
  void lose(const std::string& group) { queues_[group].lost = true; }
  /// Forgets all offsets from `end` on, whose entries are replayed or were given up.
  void rewind(Offset end);

  /// By group id.
  const Queues& queues() const { return queues_; }
  const Queue* find(std::string_view group) const;
  /// The newest order that was carried out, for each partition of __consumer_offsets.
  const std::map<PartitionKey, Coordinator>& fences() const { return fences_; }
  /// True if no order has ever reached the partition.
  bool empty() const { return queues_.empty() && fences_.empty(); }

  /// The memory of all ranges.
  ByteCount memory_bytes() const;
  /// A lower bound of the size of encode(), within a small factor. Neither walks over ranges.
  ByteCount encoded_bytes_min() const;
  Slice encode() const;
  /// Errors: kCorrupt.
  static Result<Table> decode(ByteView bytes);
  bool operator==(const Table&) const = default;

 private:
  Queues queues_;
  std::map<PartitionKey, Coordinator> fences_;
};

}  // namespace taffrail::queue
