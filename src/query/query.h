// SQL over topics, by SQLite. Every text is untrusted: it cannot name a file, and it ends at its
// limits of time and memory. SQLite recurses, so fibers need stacks of schema::kStackBytes, and
// nothing here runs in a broker.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/runtime.h"
#include "schema/schema.h"

namespace taffrail::query {

/// Finds the schema that the id of a record names. Errors: kNotFound or kRefused if the record is
/// to count as one that does not decode; every other error ends the query.
using SchemaLookup = std::function<Result<schema::SchemaPtr>(Task&, int32_t id)>;

struct Limits {
  /// For a whole query, or for the expressions on one record. Nothing: no limit.
  std::optional<Duration> time_max = {};
  ByteCount memory_max = 256_MiB;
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
