// What a queue needs to know of a stored batch, and the part of it that travels to a member.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/units.h"
#include "queue/change.h"
#include "queue/filter.h"

namespace taffrail::queue {

/// The configs that decide what a batch means to a queue.
struct Rules {
  std::string group = {};
  bool read_committed = false;
  bool orders_by_key = false;
  bool obeys_headers = false;  ///< The topic's taffrail.share.headers.
  std::optional<Filter> filter = {};
  std::string filter_error = {};  ///< Why the configured filter cannot be used; else empty.
  /// Parked records must be recognized even when the config that parked them is off.
  ParkedBy parked_by = ParkedBy::kNothing;

  bool needs_keys() const { return orders_by_key || parked_by == ParkedBy::kKey; }
  bool needs_times() const { return obeys_headers || parked_by == ParkedBy::kTime; }
  bool need_records() const { return needs_keys() || needs_times() || filter; }
};

/// Neighbouring offsets that a queue treats alike.
struct Run {
  static constexpr int64_t kMalformedTime = -1;

  Span span;
  Reason skip = Reason::kNone;  ///< Why they are finished without a delivery, if they are.
  uint64_t key = 0;             ///< If the rules need it, the key's hash; 0 for a null key.
  int64_t deliver_at_ms = 0;
  /// False if only a raised max.message.bytes lets the batch be read, because that may change.
  bool can_park = true;
  bool operator==(const Run&) const = default;
};

struct BatchFacts {
  /// A batch of more runs is inspected in several steps, which bounds the memory.
  static constexpr size_t kRunsMax = 8192;

  std::shared_ptr<const Rules> rules;
  Offset base;  ///< The batch's base offset.
  ByteCount size_bytes = 0;
  int64_t timestamp_ms = -1;  ///< Its newest.
  std::vector<Run> runs;      ///< Ascending, without gaps, and never empty.
  bool is_too_large = false;  ///< Its keys and headers were not read for that reason.

  Span span() const { return {runs.front().span.first, runs.back().span.end}; }
  /// The facts of one offset of span().
  Run run_at(Offset offset) const;
};

struct Inspection {
  /// The first offset of interest. The batch is the first that ends after it, so compaction has
  /// removed any offsets in between.
  Offset from;
  bool aborted = false;  ///< The batch belongs to an aborted transaction, which the queue skips.
  /// False if the queue has already examined all of the batch, and asks only what is left of it.
  bool examines = true;
};

/// Whether inspect() reads the batch's records. Otherwise its cost is constant.
bool must_unpack(const BatchView& batch, const Rules& rules, const Inspection& how);

/// Offsets without a record are skipped, so members never get gaps: Java's client forgets a
/// delivery that has only gaps, and franz-go acknowledges gaps out of order. Records that cannot be
/// decoded are all delivered, as if they had no keys or headers; the members give them up.
/// Errors: kCancelled, if `limits.keep_going` says so. With order per key, kTooLarge beyond
/// `limits.max_bytes`, because members can read those records and rely on their order (I-Q6).
Result<BatchFacts> inspect(const BatchView& batch, std::shared_ptr<const Rules> rules,
                           const Inspection& how, const CodecLimits& limits = {});

/// Kafka's AcquiredRecords.
struct Acquired {
  Span span;
  int16_t deliveries = 0;
  bool operator==(const Acquired&) const = default;
};

/// What a member must get of `batch`, given all ranges that it has acquired, in order: nothing if
/// it has no record there. An uncompressed batch of which at most half is acquired is cut down to
/// those records, in the form that compaction would give it.
Slice part_to_deliver(const Slice& batch, std::span<const Acquired> acquired);

}  // namespace taffrail::queue
