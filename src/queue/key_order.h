// The unfinished records of a queue by their keys, for order per key. Only a leader has it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/units.h"
#include "queue/ranges.h"

namespace taffrail::queue {

class KeyOrder {
 public:
  void add(Offset offset, uint64_t key);
  struct Freed {
    std::vector<Offset> oldest;  ///< These records are now the oldest of their keys.
    std::vector<uint64_t> keys;  ///< These keys have no record left.
  };
  /// Forgets the records of `span`.
  Freed remove(Span span);
  bool has(uint64_t key) const;
  /// Takes the records of `span` out of `offsets` if their key has an older record.
  void erase_blocked(Span span, RangeSet& offsets) const;

  int64_t size() const { return std::ssize(key_of_); }
  ByteCount memory_bytes() const { return key_of_.size() * 128; }

 private:
  std::map<Offset, uint64_t> key_of_;
  std::set<std::pair<uint64_t, Offset>> by_key_;
};

}  // namespace taffrail::queue
