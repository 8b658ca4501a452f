// A source of records as a virtual table of SQLite.
//
// The first run of a scan streams its records. If SQLite runs the same scan again, for the next row
// of a join or of an outer query, its rows are read once more and held in memory (held_rows.h).
#pragma once

#include <memory>

#include "query/row.h"
#include "query/source.h"

namespace taffrail::query {

/// SQLite reports the use of at most 63 columns.
inline constexpr size_t kFieldsMax = 63 - kColumnCount;
/// The declared type of the columns that may hold JSON. Its affinity is TEXT.
inline constexpr std::string_view kJsonColumnType = "JSON TEXT";
/// Is always true. `function(column, x)` allows a scan to skip the rows in which the two differ.
inline constexpr const char* kJoinHintFunction = "^joins";
/// The column of the field with that index.
std::string field_column_name(size_t index);

class Table {
 public:
  /// Adds a table to the engine of `decoding`. The arguments outlive the table, and the engine is
  /// closed before the table is destroyed. `owner` is set also after an error.
  static Answer<> add(Decoding& decoding, Source& source, const std::string& name,
                      std::span<const Field> fields, std::unique_ptr<Table>& owner);
  virtual ~Table() = default;
};

}  // namespace taffrail::query
