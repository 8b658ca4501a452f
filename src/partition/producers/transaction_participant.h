// A partition leader's side of transactions. No batch of a transaction is appended before the
// coordinator has committed that this partition participates, so every transaction that is open
// here will be ended (I-T4). Nothing in this class waits.
//
// A log that loses a marker has that transaction open again, and it must not share the outcome of
// its producer's next one. With version 1 both have the same epoch, so an entry before the first
// batch names the transaction's start. A later leader compares that with the coordinator's.
//
// A coordinator that loses the end of its log gives out an epoch again, so id and epoch do not
// prove that a write belongs to the transaction that is open here. Only a batch that continues the
// sequence does, because a new owner of the epoch begins at 0. The coordinator is asked about any
// other write: a duplicate, or a group's offsets. Until it confirms one, the batches that follow
// are doubted too, because a client takes their success for that of the earlier batch (I-T15).
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "partition/append.h"
#include "partition/producers/producers.h"
#include "partition/producers/transactions.h"

namespace taffrail {

struct PartitionState;

class TransactionParticipant {
 public:
  explicit TransactionParticipant(PartitionState& partition) : p_(partition) {}

  void set_coordinators(TransactionCoordinators* coordinators) { coordinators_ = coordinators; }
  bool has_coordinators() const { return coordinators_ != nullptr; }

  /// Whether the batch must wait for its coordinator, or for earlier batches that do. It notes
  /// duplicates, so call it for each batch of a transaction, even if the batch is then refused.
  bool must_wait_on_arrival(const BatchView& batch);
  /// Queues such a batch, and appends it once the partition has joined. Faults: kOverloaded.
  std::optional<Fault> enqueue(TransactionRef transaction, IncomingBatch batch);
  /// The reason why a transactional batch may not be appended now, if there is one.
  std::optional<Fault> refuse(const BatchView& batch) const;
  /// See Partition::join() and Partition::mark().
  void join(const TransactionRef& transaction, std::function<void(std::optional<Fault>)> then);
  void mark(const TransactionMark& order, std::function<void(Marked)> done);

  /// Completes the calls of mark() whose markers are applied by now.
  void report_applied_markers();
  void on_producer_expired(ProducerId producer) {
    ended_.erase(producer);
    doubted_.erase(producer);
  }
  void on_producers_forgotten();
  /// Fails everything that waits for a coordinator or a marker, and forgets all permissions.
  void end_leadership(const Fault& fault);
  bool has_waiters() const { return !joining_.empty() || !marking_.empty(); }

 private:
  /// A batch, or a call of join(), that waits while the coordinator is asked to add this partition.
  struct JoiningItem {
    TransactionRef transaction;
    IncomingBatch batch;
    std::function<void(std::optional<Fault>)> then;  ///< Set for a call of join(); otherwise null.
    ByteCount size_bytes() const { return batch.bytes.size() + transaction.id.size(); }
    void refuse(const Fault& fault) const;
  };
  struct Joining {
    std::deque<JoiningItem> items;  ///< The pending request is for the first item's transaction.
    uint64_t question = 0;
    bool confirms = false;   ///< It asks whether the open transaction is still the producer's.
    bool overtaken = false;  ///< A marker of the producer was appended since the request.
    bool is_void = false;    ///< Its transaction has ended since, without a marker.
  };
  /// The coordinator's permission for a producer, valid until the producer's next marker.
  struct Permission {
    ProducerEpoch epoch;
    uint8_t version = 2;
    int64_t start = 0;
  };
  /// The last transaction of version 1 that was ended. Its marker may be ordered again.
  struct Ended {
    ProducerEpoch epoch;
    int64_t start = 0;
    EntryId marker;
  };
  /// An order whose marker is being replicated.
  struct Marking {
    EntryId marker;
    std::function<void(Marked)> done;
  };

  bool takes_part(ProducerId producer, ProducerEpoch epoch) const;
  /// Whether the transaction is open here, and needs no permission to continue.
  bool is_under_way(ProducerId producer, ProducerEpoch epoch) const;
  bool has_to_ask(const BatchView& batch, ProducerVerdict::Kind kind, bool is_permitted) const;
  bool is_duplicate(const JoiningItem& item) const;
  bool needs_confirmation(const JoiningItem& item) const;
  /// Appends or answers `item`, or queues it for its producer's coordinator.
  void proceed(JoiningItem item);
  void carry_out(JoiningItem item);
  void ask_coordinator(JoiningItem item);
  void on_joined(ProducerId producer, uint64_t question, const Joined& answer);
  std::optional<Fault> fault_of(const Joining& asked, const Joined& answer) const;
  /// Prepares the log for the batches of a transaction that the coordinator has permitted.
  std::optional<Fault> begin(const TransactionRef& transaction, const Joined& answer);
  /// The start of the producer's transaction here; 0 if it is unknown.
  int64_t known_start(ProducerId producer) const;
  /// The start of an open transaction for which this leader has no permission; otherwise 0.
  int64_t inherited_start(ProducerId producer) const;
  bool would_commit_earlier_transaction(const TransactionMark& order) const;
  void end_without_marker(const TransactionMark& order, std::function<void(Marked)> done);
  void note_lost_marker(ProducerId producer) const;
  /// An existing log entry that shows that the order was carried out.
  std::optional<EntryId> find_marker(const TransactionMark& order) const;
  void note_order(const NoteKind& kind, const TransactionMark& order, const char* outcome,
                  std::optional<EntryId> marker) const;

  PartitionState& p_;
  TransactionCoordinators* coordinators_ = nullptr;
  std::map<ProducerId, Joining> joining_;
  ByteCount joining_bytes_ = 0;
  uint64_t questions_ = 0;
  /// Expires with this object, because coordinators may answer later.
  std::shared_ptr<char> alive_ = std::make_shared<char>();
  std::map<ProducerId, Permission> permitted_;
  std::set<ProducerId> doubted_;  ///< They have sent a duplicate that is not confirmed.
  std::map<ProducerId, Ended> ended_;
  std::map<ProducerId, Marking> marking_;
};

}  // namespace taffrail
