// The rows of a scan that SQLite repeats, as the inner side of a join. They are kept in memory with
// a hash index, because SQLite builds no index on a virtual table.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "query/engine.h"

namespace taffrail::query {

/// Adds a value to a hash. Two values that SQL finds equal give the same hash, whatever affinity
/// and collation the comparison has. Nothing for NULL, which equals no value.
std::optional<uint64_t> loose_hash(Engine& engine, uint64_t hash, const Datum& datum);

class HeldRows {
 public:
  static constexpr uint32_t kNone = UINT32_MAX;
  explicit HeldRows(Guard& guard) : guard_(guard), charge_(guard) {}

  // The functions that return bool return false if the guard has stopped the query.

  /// Adds a cell to the next row.
  void append(const Datum& datum);
  bool finish_row(int64_t row_id, uint64_t hash);
  /// After the last row.
  bool build_index();

  /// The rows of one hash come in the order in which they were added.
  uint32_t first_with(uint64_t hash) const;
  uint32_t next_after(uint32_t row) const;
  int64_t row_id(uint32_t row) const { return rows_[row].row_id; }
  Datum cell(uint32_t row, int index) const;

 private:
  struct Entry {
    const char* cells;
    int64_t row_id;
    uint32_t hash;
    uint32_t next;
  };
  uint32_t matching_from(uint32_t row, uint32_t hash) const;

  Guard& guard_;
  Charge charge_;
  std::string pending_;
  std::deque<std::string> blocks_;
  std::deque<Entry> rows_;
  std::vector<uint32_t> buckets_;
};

}  // namespace taffrail::query
