// A shard's verified reads of objects. It keeps recent footers, and remembers damage.
#pragma once

#include <list>
#include <map>

#include "tier/cold/damage.h"
#include "tier/object/object.h"
#include "tier/parts.h"

namespace taffrail::tier {

/// A partition's table at one moment. It stays valid across waits.
struct ColdTable {
  PartitionKey key = {};
  std::shared_ptr<const TierState> state = nullptr;
};
inline ColdTable cold_table_of(const Partition& partition) {
  return {partition.key(), partition.tiering().applied()};
}

class ColdObjects {
 public:
  explicit ColdObjects(Shard& shard) : shard_(shard) {}
  /// The footers' share of the shard's memory.
  ByteCount footer_bytes_max() const { return shard_.broker().config().tier.memory / 16; }

  /// Its arguments outlive it. It prefers the kept footers.
  FooterSource footers(Task& task, const ColdTable& table, Instant deadline);
  // These always read the bucket.
  Result<Footer> footer(Task& task, const ColdTable& table, const ObjectId& id, Instant deadline);
  Result<std::vector<Slice>> block(Task& task, const ColdTable& table, const ObjectId& id,
                                   const Block& block, Instant deadline);
  struct Whole {
    std::shared_ptr<void> memory;
    Slice bytes;
    Footer footer;
  };
  /// Waits for the uploads' memory, and allows `time` for each request.
  Result<Whole> whole(Task& task, const ColdTable& table, const ObjectId& id, Duration time);

  /// Forgets footers and damage that no longer matter, and reads one damaged part again.
  void review(Task& task, Instant deadline);
  /// Tells the metadata of the damage that was found. The next call repeats what has failed.
  void record(Task& task);
  bool has_damage(const PartitionKey& key) const;
  void report(TierReply& reply) const;
  void count(TierFigures& figures) const;

 private:
  using Key = std::pair<PartitionKey, uint64_t>;  ///< With the object's random number.
  struct Kept {
    Key key;
    std::shared_ptr<const Footer> footer;
    ByteCount size_bytes = 0;
  };
  struct Damage {
    ObjectId id;
    std::optional<Block> block;  ///< Without one, it is the footer.
    std::string text;
  };
  struct Place {
    std::shared_ptr<s3::Bucket> bucket;
    std::string folder;
    std::string key;
  };

  Result<Place> place_of(Task& task, const ColdTable& table, const ObjectId& id);
  template <class T>
  Result<T> read_part(Task& task, const ColdTable& table, const ObjectId& id,
                      const std::optional<Block>& block,
                      const std::function<Result<T>(const Place&)>& read);
  bool matters(const PartitionKey& key, const ObjectId& id) const;
  void drop_footer(std::list<Kept>::iterator kept);
  /// A remainder has replaced the object.
  void forget(const Key& key);

  Shard& shard_;
  std::list<Kept> kept_;  ///< The least recently used first.
  std::map<Key, std::list<Kept>::iterator> kept_by_key_;
  ByteCount kept_bytes_ = 0;
  std::map<Key, Damage> damage_;
  std::map<PartitionKey, DamageItem> unrecorded_;
  Key reviewed_;
  uint64_t read_bytes_ = 0;
};

/// "orders-3".
std::string cold_subject(const Partition& partition);

}  // namespace taffrail::tier
