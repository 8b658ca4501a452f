#include "query/datum.h"

#include <sqlite3.h>

#include <cmath>

namespace taffrail::query {

std::string_view text_of(sqlite3_value* value) {
  const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
  if (text == nullptr) return "";
  return {text, static_cast<size_t>(sqlite3_value_bytes(value))};
}

Datum datum_of(sqlite3_value* value) {
  switch (sqlite3_value_type(value)) {
    case SQLITE_INTEGER:
      return Datum::of(sqlite3_value_int64(value));
    case SQLITE_FLOAT:
      return {.type = Datum::kReal, .real = sqlite3_value_double(value)};
    case SQLITE_TEXT:
      return Datum::text(text_of(value), static_cast<uint8_t>(sqlite3_value_subtype(value)));
    case SQLITE_BLOB: {
      const auto* bytes = static_cast<const char*>(sqlite3_value_blob(value));
      if (bytes == nullptr) return Datum::blob("");
      return Datum::blob({bytes, static_cast<size_t>(sqlite3_value_bytes(value))});
    }
    default:
      return {};
  }
}

Datum without_infinity(const Datum& datum) {
  if (datum.type != Datum::kReal || !std::isinf(datum.real)) return datum;
  return Datum::text(datum.real < 0 ? "-9e999" : "9e999", kJsonSubtype);
}

void give(sqlite3_context* context, const Datum& datum) {
  // A null pointer would make the result NULL.
  const char* bytes = datum.bytes.empty() ? "" : datum.bytes.data();
  switch (datum.type) {
    case Datum::kNull:
      return sqlite3_result_null(context);
    case Datum::kInteger:
      sqlite3_result_int64(context, datum.integer);
      break;
    case Datum::kReal:
      sqlite3_result_double(context, datum.real);
      break;
    case Datum::kText:
      sqlite3_result_text64(context, bytes, datum.bytes.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
      break;
    case Datum::kBlob:
      sqlite3_result_blob64(context, bytes, datum.bytes.size(), SQLITE_TRANSIENT);
      break;
  }
  if (datum.subtype != 0) sqlite3_result_subtype(context, datum.subtype);
}

}  // namespace taffrail::query
