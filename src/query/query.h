// SQL over topics, by SQLite. Every text is untrusted: it cannot name a file, and it ends at its
// limits of time and memory. SQLite recurses, so fibers need stacks of schema::kStackBytes, and
// nothing here runs in a broker.
//
// The columns of a topic:
//
//   partition, offset  INTEGER
//   timestamp          INTEGER  Milliseconds since 1970; NULL if the record has none.
//   key, value         TEXT     JSON if the bytes are JSON or decode by their schema; other UTF-8
//                               as it is; a BLOB if they do not decode; NULL if they are null.
//                               Only an object or an array is a Cell::kJson. A string that has a
//                               schema loses its quotes, and a number with a schema is a number.
//   headers            TEXT     A JSON object. A value is a string, null or {"base64": "..."}.
//
// `select *` leaves out these columns:
//
//   raw_key, raw_value              BLOB     The bytes as they are stored. Nothing is decoded.
//   key_format, value_format        TEXT     json, avro, protobuf, text or bytes.
//   key_error, value_error          TEXT     Why it does not decode; NULL if it does.
//   key_json, value_json            TEXT     As key and value, but a string keeps its quotes.
//   key_schema_id, value_schema_id  INTEGER  NULL unless it decodes by a schema that an id names.
//   key_type, value_type            TEXT     The name of its record or message, if it has a schema.
//
// Declared times are milliseconds, decimals are numbers, and bytes are BLOBs (labelled_text.h).
//
// JSON operators and functions return NULL for an argument that is not JSON. A record counts as
// undecoded if its `key` or `value` is read as a BLOB, or is other text and is used as JSON. A
// binary key without a schema id counts only if it is used as JSON.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "client/memory_charge.h"
#include "query/record_schema.h"
#include "runtime/runtime.h"
#include "schema/schema.h"

namespace taffrail::query {

/// Finds the schema that a record names. Errors: kNotFound or kRefused if the record is
/// to count as one that does not decode; every other error ends the query.
using SchemaLookup = std::function<Result<schema::SchemaPtr>(Task&, const SchemaName&)>;

struct Limits {
  /// For a whole query, or for the expressions on one record. Nothing: no limit.
  std::optional<Duration> time_max = {};
  ByteCount memory_max = 256_MiB;
  /// How long a partition may go without a leader that responds.
  Duration broker_time_max = 10_s;
  /// Whether the loop serves others too. SQLite cannot be interrupted between two loops of its
  /// program, so the longest value that a statement may use then shrinks as the statement grows.
  bool shares_loop = true;
  /// If set, the memory is charged to it too. It outlives the query.
  client::MemoryAccount* account = nullptr;
};

/// An error that may have a place in the text of the query.
struct Failure {
  /// kInvalid for a mistake in the SQL; kTimedOut and kTooLarge at the limits; kCancelled; and the
  /// errors of the brokers.
  Error error;
  std::optional<size_t> at = {};  ///< The byte of the text at which the mistake begins.
  size_t text_index = 0;          ///< Which of several expressions it is in.
};
template <class T = void>
using Answer = std::expected<T, Failure>;

/// The message, then the line of `text` that has the mistake, then a caret under its place. Control
/// characters are escaped.
std::string shown_in(const Failure& failure, std::string_view text);

/// One value of a row. It is valid until the next row.
struct Cell {
  enum Kind : uint8_t {
    kNull,
    kNumber,  ///< `bytes` has its digits, as JSON spells them.
    kText,    ///< UTF-8.
    kJson,    ///< Valid JSON text: a decoded key or value, or the result of a JSON function.
    kBlob,
  };
  Kind kind = kNull;
  std::string_view bytes = {};
};

}  // namespace taffrail::query
