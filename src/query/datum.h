// Values on their way into and out of SQLite.
#pragma once

#include <cstdint>
#include <string_view>

struct sqlite3_context;
struct sqlite3_value;

namespace taffrail::query {

using Real = double;
/// A real keeps every decimal of this many digits.
inline constexpr size_t kRealDigits = 15;

/// SQLite's subtype for JSON text. Sorting and temporary tables drop a subtype.
inline constexpr uint8_t kJsonSubtype = 'J';
/// A record's key or value that is text, but not JSON. Also a binary key without a schema.
inline constexpr uint8_t kNotJsonSubtype = 'T';
/// The milliseconds of a time that its record writes in another way. Only warnings depend on it.
inline constexpr uint8_t kConvertedTimeSubtype = 'M';

struct Datum {
  enum Type : uint8_t { kNull, kInteger, kReal, kText, kBlob };
  Type type = kNull;
  uint8_t subtype = 0;
  int64_t integer = 0;
  Real real = 0;
  std::string_view bytes = {};

  bool is_number() const { return type == kInteger || type == kReal; }
  static Datum of(int64_t number) { return {.type = kInteger, .integer = number}; }
  static Datum text(std::string_view bytes, uint8_t subtype = 0) {
    return {.type = kText, .subtype = subtype, .bytes = bytes};
  }
  static Datum blob(std::string_view bytes) { return {.type = kBlob, .bytes = bytes}; }
};

/// The result points into `value`.
Datum datum_of(sqlite3_value* value);
/// Converts `value` to text in place. Empty for NULL.
std::string_view text_of(sqlite3_value* value);
/// Turns an infinite real into a JSON number. SQLite would write Inf, which is not JSON.
Datum without_infinity(const Datum& datum);
/// Makes a copy of `datum` the result of a function or a column.
void give(sqlite3_context* context, const Datum& datum);

}  // namespace taffrail::query
