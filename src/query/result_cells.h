// The columns of a statement's result as cells.
#pragma once

#include "query/engine.h"
#include "query/syntax.h"

namespace taffrail::query {

class ResultCells {
 public:
  /// `statement` is needed only during this call. `types` are those of its columns, if known.
  ResultCells(Engine& engine, sqlite3_stmt* statement, std::span<const Type> types);

  std::span<const std::string> names() const { return names_; }
  /// The current row of a statement with the same columns. It is valid until the next step.
  Answer<std::span<const Cell>> read(sqlite3_stmt* statement);

 private:
  struct Slot {
    /// Sorting drops the subtype that marks JSON, so the type is consulted too.
    bool is_json_expression = false;
    bool is_record_part = false;
    std::string digits;
  };

  Engine& engine_;
  std::vector<std::string> names_;
  std::vector<Slot> slots_;
  std::vector<Cell> cells_;
};

}  // namespace taffrail::query
