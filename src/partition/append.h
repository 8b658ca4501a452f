// How a leader takes a batch: it checks the batch, gives it its offsets and proposes it to Raft.
// The wait for its copies is in acknowledge.h.
//
// The batches of clients keep their order. If one needs a wait, because it must be decompressed or
// has an unknown schema id, the later ones queue behind it. One fiber runs while any batch is
// queued, and answers each exactly once. Nothing waits between a batch's last check and its append.
#pragma once

#include <list>

#include "partition/partition.h"
#include "partition/producers/first_batches.h"

namespace taffrail {

struct PartitionState;

/// The source of a batch.
enum class Writer : uint8_t {
  kClient,         ///< A client whose request names no transaction.
  kTransactional,  ///< A client whose request names a transaction.
  kBroker,         ///< This broker. Its transactional batches have no sequence.
};

struct IncomingBatch {
  Slice bytes;
  Acks acks = Acks::kAll;
  bool allow_zstd = false;
  Writer writer = Writer::kClient;
  std::string_view principal = {};              ///< It points into `pending` once that is set.
  std::shared_ptr<PendingAppend> pending = {};  ///< Set once the batch is queued.
  uint64_t schema_request = 0;  ///< SchemaIdCache::next_request() when the batch was queued.
  std::optional<BatchView> view = BatchView::of(bytes);  ///< Empty if the header is malformed.

  void make_pending() {
    pending = std::make_shared<PendingAppend>();
    principal = pending->principal.assign(principal);
  }
  /// Reports the result of a queued batch.
  void finish(Faulty<Appended> result) const {
    pending->result = std::move(result);
    pending->done.set();
  }
};

class Appender {
 public:
  explicit Appender(PartitionState& partition) : p_(partition) {}

  /// Appends the batch at once, ahead of any that are queued.
  Faulty<Appended> append(const IncomingBatch& batch);
  /// See Partition::begin_append().
  std::variant<Faulty<Appended>, std::shared_ptr<PendingAppend>> begin_append(
      IncomingBatch& incoming, const TransactionRef* transaction);
  /// Appends the batch, or queues it after the batches that are being decompressed and returns
  /// nothing. The result of a queued batch goes to `batch.pending`, which is created if null.
  std::optional<Faulty<Appended>> append_in_turn(IncomingBatch& batch);
  /// Gives a batch its place at the end of the log, and starts its replication. Its checksum has to
  /// be right, and the role has to allow it (partition/mirror/mirroring.h). Errors: kNotLeader.
  Result<EntryId> put(const Slice& batch);
  /// The reason why this replica appends nothing now, if there is one.
  std::optional<Fault> refuse_all();
  /// Whether a queue of `queued` bytes takes `size` more. A large batch needs only half the space.
  bool has_space(ByteCount queued, ByteCount size) const;
  bool has_waiters() const { return !waiting_.empty(); }

  void begin_leadership();
  void end_leadership() { first_batches_.clear(); }
  /// Transfers the leadership because of the disk. `why` continues "the disk" in the broker's log.
  void hand_over(std::string_view why);
  void forget_first_batches(Instant before) { first_batches_.forget_before(before); }

 private:
  /// Like append(), but other fibers run in the pauses of `limits`.
  Faulty<Appended> append_while_others_run(const IncomingBatch& batch, const CodecLimits& limits);
  bool has_to_unpack(const BatchView& batch) const;
  void run_unpacker(Task& task);
  /// Appends the first batch of the queue. If it has an unknown schema id, this waits for one
  /// catch-up with the registry, and then validates it again.
  Faulty<Appended> append_queued(Task& task, const IncomingBatch& batch);
  ValidateOptions validation_of(const IncomingBatch& batch) const;
  /// Returns the result of a refused or duplicate batch. Otherwise corrects the header's timestamp.
  std::optional<Faulty<Appended>> admit(const IncomingBatch& batch,
                                        const std::expected<ProducedBatch, BatchRefusal>& valid);
  std::optional<Faulty<Appended>> settle(const BatchView& batch, Acks acks);
  std::optional<Fault> refuse_first(const BatchView& batch);
  /// The check of taffrail.check.offsets.
  std::optional<Fault> refuse_misplaced(const BatchView& batch) const;
  /// The topic's compression.type, if the batch has another codec.
  std::optional<Codec> forced_codec(const BatchView& sent) const;
  /// Appends an admitted batch, with `now_ms` as its timestamp under LogAppendTime.
  Faulty<Appended> store(const Slice& batch, const BatchView& view, int64_t now_ms);
  Result<EntryId> put(const Slice& batch, const BatchView& view);

  PartitionState& p_;
  FirstBatches first_batches_;  ///< Leader, this term.
  /// The term in which a leadership transfer was tried, since the disk filled or became slow.
  std::optional<Term> handed_over_;
  std::list<IncomingBatch> waiting_;  ///< A deque would allocate even while it is empty.
  ByteCount waiting_bytes_ = 0;
};

}  // namespace taffrail
