// The blocks that a shard has loaded for its readers. Loads outlive the requests that began them.
//
// Loads get memory in the order of their asking. A block is safe from them for a moment after its
// arrival, unless it has been read to its end, so any number of readers make progress in turns.
// Reading ahead takes only memory that nobody waits for.
#pragma once

#include <deque>

#include "controller/configs/throttles.h"
#include "tier/cold/objects.h"

namespace taffrail::tier {

class BlockCache {
 public:
  BlockCache(Shard& shard, ColdObjects& objects)
      : broker_(shard.broker()), runtime_(broker_.runtime()), objects_(objects) {}

  ColdReads::Load ask(Partition& partition, Offset from);
  /// As ColdReads::read().
  Faulty<ColdReads::Batches> read(Task& task, Partition& partition, Offset from, ByteCount max,
                                  Instant deadline);
  void set_rate(ByteCount bytes_per_second) { rate_ = bytes_per_second; }
  /// Frees the blocks that nobody has used for a while.
  void expire();
  ByteCount used_bytes() const { return loading_.bytes + unread_.bytes + read_.bytes; }
  void stop(Task& task);

 private:
  struct Key {
    PartitionKey partition;
    bool is_located = false;  ///< Else only one offset of the block is known.
    /// The random number of the table's row. An unclean election may reuse offsets, but not rows.
    uint64_t row = 0;
    Offset last = {};
    auto operator<=>(const Key&) const = default;
  };
  struct Piece;
  struct Shelf {
    std::list<Piece*> pieces;  ///< In the order of their arrival.
    ByteCount bytes = 0;
  };
  /// While it is on `loading_`, only its loader may remove it.
  struct Piece {
    Key key;
    Offset base = {};
    ObjectId object = {};
    std::vector<Slice> batches = {};
    AbortedRanges aborted = {};
    int ahead = 0;  ///< So many later blocks are to be loaded too.
    bool was_ahead = false;
    bool is_awaited = false;
    bool has_failed = false;  ///< It stays set during the next attempt.
    Instant used_at = {};

    Shelf* shelf = nullptr;
    std::list<Piece*>::iterator place = {};
    Instant shelved_at = {};
    ByteCount size_bytes = 0;
  };

  static std::optional<Key> key_of(const ColdTable& table, Offset offset);
  ByteCount bytes_max() const {
    return broker_.config().tier.memory / 2 - objects_.footer_bytes_max();
  }
  Piece* find(const Key& key);
  void shelve(Piece& piece, Shelf* shelf, ByteCount size_bytes);
  void remove(Piece& piece);
  Piece& begin_load(const Key& key);
  void read_ahead(const PartitionKey& of, Offset from, int blocks);
  ColdReads::Batches take(const ColdTable& table, Offset from, ByteCount max);
  void run_loader(Task& task);
  Result<bool> load(Task& task, Piece& piece);
  Result<Block> locate(Task& task, const ColdTable& table, Piece& piece);
  Result<bool> admit(Task& task, Piece& piece, ByteCount block_bytes);

  BrokerContext& broker_;
  Runtime& runtime_;
  ColdObjects& objects_;
  std::map<Key, Piece> pieces_;
  Shelf loading_;
  Shelf failed_;
  Shelf unread_;
  Shelf read_;
  std::deque<Piece*> queue_;  ///< The loads that have no loader yet.
  size_t loaders_ = 0;
  Mutex admitting_;  ///< A load holds it while it waits for memory or for the rate.
  ThrottleBucket throttle_;
  ByteCount rate_ = UINT64_MAX;
  WaitQueue changed_;
  Scope scope_;
};

}  // namespace taffrail::tier
