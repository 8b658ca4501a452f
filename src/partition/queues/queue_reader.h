// Reads and inspects the batches that one queue wants. It keeps its last reads for a moment, since
// many members take their records from the same few batches.
#pragma once

#include <array>
#include <optional>
#include <vector>

#include "partition/partition.h"
#include "queue/decider.h"

namespace taffrail {

struct PartitionState;

/// One fiber at a time uses it.
class QueueReader {
 public:
  explicit QueueReader(PartitionState& partition) : p_(partition) {}

  /// It is valid until the next call of any function.
  struct Read {
    const Slice* batch = nullptr;
    const queue::BatchFacts* facts = nullptr;
  };
  /// The batch for Decider::wanted(). `decider` outlives the call, and may change during it.
  /// Faults: kOutOfRange if the log's start has moved past it; kStorage, also for a cancelled task;
  /// kTimedOut at once, while the batch is being loaded from the bucket.
  Faulty<Read> read(Task& task, queue::Span wanted, const queue::Decider& decider);
  /// The same for a caller that needs the keys and headers of any batch. It waits for the bucket.
  Faulty<Read> examine(Task& task, queue::Span wanted, std::shared_ptr<const queue::Rules> rules);

  /// The base offset of the batch at which the last read has failed because of its size.
  std::optional<Offset> oversized() const {
    return failed_by_size_ ? std::optional(oversized_.first) : std::nullopt;
  }
  /// Whether that batch exceeds the broker's limit of memory, and not the topic's limit.
  bool lacks_memory() const { return lacks_memory_; }

  ByteCount kept_bytes() const;
  /// When the first of the kept batches are too old; never() if there are none.
  Instant expires_at() const;
  /// Drops the batches that are too old at `now`.
  void expire(Instant now);

 private:
  struct Stored {
    Slice bytes;
    Offset end;
    bool aborted = false;
  };
  /// The batches of one read.
  struct Window {
    queue::Span span = {};
    bool read_committed = false;
    std::vector<Stored> batches = {};
    ByteCount size_bytes = 0;
    Instant expires_at = Instant::never();
  };

  Faulty<Window> read_window(Task& task, Offset from, ByteCount max, bool read_committed);
  Faulty<const Stored*> stored_at(Task& task, queue::Span wanted, bool is_new, bool read_committed,
                                  bool waits);
  Faulty<Read> facts_of(Task& task, const Stored& stored,
                        const std::shared_ptr<const queue::Rules>& rules, queue::Inspection how);
  Result<queue::BatchFacts> inspect(Task& task, const BatchView& batch,
                                    const std::shared_ptr<const queue::Rules>& rules,
                                    const queue::Inspection& how);

  PartitionState& p_;
  /// One for new records and one for retries, so that neither evicts the other.
  std::array<Window, 2> windows_;
  /// The facts of the last batch that was unpacked, with whether it was examined. They stay for as
  /// long as a window does.
  std::optional<queue::BatchFacts> unpacked_;
  bool unpacked_examines_ = false;
  std::optional<queue::BatchFacts> plain_;
  /// A batch, and the limit that it exceeds. Otherwise every fetch would decompress it again.
  std::pair<Offset, size_t> oversized_{kNoOffset, 0};
  bool failed_by_size_ = false;
  bool lacks_memory_ = false;
};

}  // namespace taffrail
