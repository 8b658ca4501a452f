// The ways in which schemas write times, decimals and bytes. Each meaning has one common form, so
// any notation can be converted to any other of the same meaning. Nothing is ever rounded.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "json/json.h"

namespace taffrail::schema {

enum class Meaning : uint8_t {
  kNone,
  kInstant,  ///< The common form is a JSON number of milliseconds since 1970, in UTC.
  kSpan,     ///< A duration or a time of day, as a JSON number of milliseconds.
  kDecimal,  ///< A JSON number.
  kBytes,    ///< The bytes themselves.
};

struct Notation {
  /// The kinds are grouped by meaning.
  enum Kind : uint8_t {
    kNone,
    kText,
    kReal32,
    kReal64,

    kDays,
    kMillis,
    kMicros,
    kNanos,
    kInstantText,  ///< "2026-12-18T10:30:00Z"
    kDateText,     ///< "2026-12-18"
    kDateParts,    ///< {"year": 2026, "month": 12, "day": 18}

    kSpanMillis,
    kSpanMicros,
    kSpanNanos,
    kSecondsText,  ///< "1.5s"
    kClockText,    ///< "10:30:00Z"
    kClockParts,   ///< {"hours": 10, "minutes": 30, "seconds": 0, "nanos": 0}

    kNumber,
    kNumberText,    ///< {"value": "12.50"}
    kUnscaled,      ///< "BOI=", with `scale` from the schema.
    kScaledBase64,  ///< {"scale": 2, "value": "BOI="}
    kScaledLatin1,  ///< The same with the bytes of Avro.

    kBase64,
    kLatin1,  ///< Each byte is the character with its number.
  };
  Kind kind = kNone;
  int16_t scale = 0;

  Meaning meaning() const {
    return kind < kDays         ? Meaning::kNone
           : kind < kSpanMillis ? Meaning::kInstant
           : kind < kNumber     ? Meaning::kSpan
           : kind < kBase64     ? Meaning::kDecimal
                                : Meaning::kBytes;
  }
  bool has_meaning() const { return kind >= kDays; }
  bool is_time() const { return kind >= kDays && kind < kNumber; }
  /// The unit of a time that is written as a whole number; otherwise 0.
  int64_t unit_nanos() const;
  bool operator==(const Notation&) const = default;
};

/// For a logical type of Avro, a name of Connect or Debezium, or a message of Protobuf.
Notation notation_named(std::string_view name);

/// Nothing if `value` is not written in this notation.
std::optional<std::string> to_common_form(Notation notation, const json::Value& value);
/// Errors: kInvalid if the notation cannot hold the value exactly.
Result<json::Value> from_common_form(Notation notation, std::string_view common);

}  // namespace taffrail::schema
