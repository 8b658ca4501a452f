// Expressions of SQL on one record at a time, for filters and for `taffrail pipe`. They see the
// columns that a topic's table has.
#pragma once

#include <memory>

#include "client/record.h"
#include "query/query.h"

namespace taffrail::query {

class MissingFields;

/// For one fiber at a time.
class Expressions {
 public:
  struct Evaluated {
    bool matches = false;
    /// One for each value, if the record matches. Copied fields keep their labels (carrying.h).
    std::span<const Cell> cells = {};
    /// Not empty if the key or the value was needed and does not decode: the reason.
    std::string_view undecoded = {};
    /// Not empty if an expression could not use a value, and has gone on without it: the reason.
    std::string_view fault = {};
  };

  /// `condition` may be empty, and then every record matches. Each text must be one expression.
  /// Failure::text_index is 0 for the condition, and counts `values` from 1. If `missing_fields` is
  /// given, it outlives the result.
  static Answer<std::unique_ptr<Expressions>> compile(Runtime& runtime, SchemaLookup schemas,
                                                      std::string_view condition,
                                                      std::span<const std::string> values,
                                                      const Limits& limits,
                                                      MissingFields* missing_fields = nullptr);
  virtual ~Expressions() = default;
  /// The result is valid until the next call. After a failure, it can be called again.
  virtual Answer<Evaluated> evaluate(Task& task, int32_t partition,
                                     const client::ConsumedRecord& record) = 0;
  /// For the cell with that index, of the record that has just matched.
  virtual schema::Provenance provenance_of(size_t index) const = 0;
  /// Whether that text itself decides what becomes of a record without a value.
  virtual bool handles_null_value(size_t text_index) const = 0;
  /// As Progress::warnings.
  virtual const std::vector<std::string>& warnings() const = 0;
};

}  // namespace taffrail::query
