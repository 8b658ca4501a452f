// What a pipe does to one record. It keeps no state between records, so a record can be read again.
#pragma once

#include <functional>
#include <string>

#include "client/record.h"
#include "query/missing_fields.h"
#include "query/query.h"

namespace taffrail::pipe {

struct Outcome {
  enum Kind : uint8_t { kDropped, kOutput, kFailed };
  Kind kind = kDropped;
  client::Record record = {};  ///< With kOutput.
  std::string reason = {};     ///< With kFailed.
};

/// For kOutput it may move parts out of the record. An error is that of a schema's lookup, and not
/// the record's fault: a schema registry that is unavailable must not send valid records to the
/// topic for errors.
using Transform = std::function<Result<Outcome>(Task&, int32_t partition, client::ConsumedRecord&)>;

/// Replaces the JSON of a result. Its errors are the record's fault.
using Encode = std::function<Result<>(std::string&, const schema::Provenance&)>;

/// Expressions of SQL. If `key` or `value` is empty, that part keeps its content, as the timestamp
/// and the headers do. A part that is replaced loses the header that names its schema. A tombstone
/// stays one, unless `value` itself tests for it.
struct Shape {
  std::string where = {};
  std::string key = {};
  std::string value = {};
  Encode encode_key = nullptr;
  Encode encode_value = nullptr;
  /// Gets each warning once. The text is not escaped.
  std::function<void(Task&, const std::string&)> warn = nullptr;
  /// If set, it learns which fields the records have. It outlives the transform.
  query::MissingFields* missing_fields = nullptr;
  /// Called once, when enough records have been seen to report the missing fields.
  std::function<void(Task&)> after_first_records = nullptr;
};

/// Only kNotFound from `schemas` makes a record fail. Failure::text_index is 0 for `where`, 1 for
/// `key` and 2 for `value`.
query::Answer<Transform> compile_transform(Runtime& runtime, query::SchemaLookup schemas,
                                           Shape shape);

}  // namespace taffrail::pipe
