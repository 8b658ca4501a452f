// Compares the records of a copy with its source's, where epochs and configs prove nothing.
//
// Each side compacts by itself, but removes a committed value only for a later record of its key.
// So a value that only one side has needs such a successor. If one of the copy has none, the source
// has removed a tombstone or an abort marker unseen, or has lost the value (I-F2). If one of the
// source has none, the histories differ (I-F1). They also differ if the source keeps a value whose
// tombstone only the copy has.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "mirror/copy/record_source.h"
#include "record/records.h"

namespace taffrail::mirror {

class Comparison {
 public:
  struct Plan {
    Offset start = {};  ///< Both logs begin here or earlier.
    Offset end = {};    ///< The copy's end, which does not move meanwhile.
    /// If set, a common record from here on is proof enough.
    std::optional<Offset> tail = {};
    std::map<ProducerId, Offset> open = {};  ///< The copy's open transactions.
    bool accepts_gap = false;                ///< Only those need successors.
    size_t keys_max = 1;                     ///< More unmatched keys take further passes.
  };
  struct Finding {
    MirrorStop stop = MirrorStop::kNone;
    std::string text = {};
  };
  using Read = std::function<Result<LogExcerpt>(Task&, Offset)>;

  Comparison(Plan plan, Read copy, Read source);
  /// Reads each log at most once. Returns nothing until it is done. Pass the same task until
  /// suspend().
  /// Errors: kBusy and those of the reads, after which it can go on; kCorrupt; kCancelled.
  Result<std::optional<Finding>> step(Task& task);
  /// Lets go of the reads, the task and all batches, and keeps its place.
  void suspend();
  /// The source must have the history that it had, as far as that was read.
  void resume(Read copy, Read source);
  /// It reads the whole log, and may hold much memory.
  bool is_long() const { return !plan_.tail; }
  Offset end() const { return plan_.end; }

 private:
  struct Item {
    Offset offset;
    uint64_t key = 0;  ///< A hash.
    uint32_t content = 0;
    ProducerId producer = kNoProducer;  ///< Set within a transaction.
    enum class Kind : uint8_t { kValue, kTombstone, kCommit, kAbort, kOther } kind = Kind::kOther;
  };
  /// The records of one log, in order.
  struct Cursor {
    Offset next = {};  ///< All below it has been seen.
    std::optional<Item> item = {};
    std::optional<LogExcerpt> excerpt = {};
    std::set<ProducerId> aborting = {};
    Slice bytes = {};
    std::optional<BatchView> batch = {};
    std::optional<RecordWalk> walk = {};

    /// Sets `item`, unless the log has ended. False if that takes a read, and none is left.
    Result<bool> fill(Task& task, const Read& read, bool& may_read);
    Result<> open_batch(Task& task);
    Item item_of(const RecordView& record);
  };
  /// By key, and by the producer if its transaction is open.
  using Unmatched = std::map<std::pair<uint64_t, ProducerId>, Offset>;

  void begin_pass(Offset from);
  bool awaits_marker();
  std::optional<Finding> end_pass();
  void note_unmatched(Unmatched& all, const Item& item, ProducerId open);
  void replace_ours(uint64_t key);
  bool is_open(const Item& item) const;
  void take_ours(const Item& item, bool is_common);
  void take_theirs(const Item& item, bool is_common);

  Plan plan_;
  Read read_copy_;
  Read read_source_;
  Offset suspect_ = kNoOffset;  ///< The first record without a successor in the last pass.
  /// The keys of tombstones that only the source has, after the last common record. If they have
  /// expired here, so have the values. They move to `deleted_` for the passes that check this.
  std::set<uint64_t> tombstones_;
  std::set<uint64_t> deleted_;
  /// The same for the tombstones that only the copy has.
  std::set<uint64_t> our_tombstones_;
  std::set<uint64_t> deleted_here_;

  // These belong to one pass.
  Cursor ours_;
  Cursor theirs_;
  Unmatched only_ours_;
  Unmatched only_theirs_;
  Unmatched undeleted_;            ///< The source's last values of the keys in `deleted_here_`.
  std::set<ProducerId> ended_;     ///< Those of Plan::open of which the source has shown a marker.
  std::optional<Offset> awaited_;  ///< The source's high watermark when it was read to its end.
  Offset covered_;                 ///< Records from here on are left to the next pass.
};

}  // namespace taffrail::mirror
