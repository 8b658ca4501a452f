// Exact decimal numbers, for the bounds of JSON Schema.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

namespace taffrail::schema::json_schema {

/// The number `digits` times ten to the power of `exponent`. Equal numbers have equal fields.
struct Decimal {
  /// A schema may not hold a larger exponent. In a record, an exponent beyond ten times this limit
  /// is read as that product, which still compares correctly with every number of a schema.
  static constexpr int64_t kExponentMax = 1'000'000'000;
  static constexpr size_t kDivisorDigitsMax = 18;

  /// `text` is a valid JSON number.
  static Decimal parse(std::string_view text);

  bool is_integer() const { return exponent >= 0; }
  /// `divisor` is not zero, and has at most kDivisorDigitsMax digits.
  bool is_multiple_of(const Decimal& divisor) const;
  /// A JSON number.
  std::string text() const;

  bool operator==(const Decimal&) const = default;
  std::strong_ordering operator<=>(const Decimal& other) const;

  bool negative = false;
  std::string digits;  ///< Without leading and trailing zeros, so empty for zero.
  int64_t exponent = 0;
};

/// Spells a JSON number as Java's BigDecimal does, and so as Confluent's registry stores it: 1.50
/// stays, and 1e3 becomes 1E+3. Empty if the exponent exceeds Decimal::kExponentMax.
std::string spell_as_java(std::string_view number);

}  // namespace taffrail::schema::json_schema
