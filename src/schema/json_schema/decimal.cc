#include "schema/json_schema/decimal.h"

#include <algorithm>

namespace taffrail::schema::json_schema {
namespace {

/// Keeps the trailing zeros, and the exponent of a zero.
Decimal parse_with_scale(std::string_view text) {
  Decimal number;
  number.negative = text.starts_with('-');
  const size_t e = std::min(text.find_first_of("eE"), text.size());
  for (const char c : text.substr(e))
    if (c >= '0' && c <= '9')
      number.exponent = std::min(number.exponent * 10 + (c - '0'), 10 * Decimal::kExponentMax);
  if (text.substr(e).contains('-')) number.exponent = -number.exponent;
  bool in_fraction = false;
  for (const char c : text.substr(0, e)) {
    if (c == '.') in_fraction = true;
    if (c == '.' || c == '-') continue;
    if (in_fraction) --number.exponent;
    if (c != '0' || !number.digits.empty()) number.digits += c;
  }
  if (number.digits.empty()) number.negative = false;
  return number;
}

std::string spell(bool negative, std::string digits, int64_t exponent) {
  if (digits.empty()) digits = "0";
  const int64_t leading = std::ssize(digits) + exponent - 1;
  if (exponent > 0 || leading < -6) {
    if (digits.size() > 1) digits.insert(1, ".");
    digits += (leading < 0 ? "E" : "E+") + std::to_string(leading);
  } else if (exponent < 0) {
    if (leading < 0) digits.insert(0, static_cast<size_t>(-leading), '0');
    digits.insert(static_cast<size_t>(std::ssize(digits) + exponent), ".");
  }
  return negative ? "-" + digits : digits;
}

}  // namespace

Decimal Decimal::parse(std::string_view text) {
  Decimal number = parse_with_scale(text);
  if (number.digits.empty()) return {};
  for (; number.digits.back() == '0'; ++number.exponent) number.digits.pop_back();
  return number;
}

bool Decimal::is_multiple_of(const Decimal& divisor) const {
  if (digits.empty()) return true;
  if (exponent < divisor.exponent) return false;
  uint64_t modulus = 0;
  for (const char c : divisor.digits) modulus = modulus * 10 + static_cast<uint64_t>(c - '0');
  uint64_t rest = 0;
  for (const char c : digits) rest = (rest * 10 + static_cast<uint64_t>(c - '0')) % modulus;
  // The modulus has fewer than 64 factors of two or five, so further zeros change nothing.
  for (int64_t i = std::min<int64_t>(exponent - divisor.exponent, 64); i > 0; --i)
    rest = rest * 10 % modulus;
  return rest == 0;
}

std::string Decimal::text() const {
  if (exponent > 0 && exponent <= 20)
    return spell(negative, digits + std::string(static_cast<size_t>(exponent), '0'), 0);
  return spell(negative, digits, exponent);
}

std::strong_ordering Decimal::operator<=>(const Decimal& other) const {
  if (negative != other.negative) return other.negative <=> negative;
  if (digits.empty() || other.digits.empty()) return digits.size() <=> other.digits.size();
  auto order = std::ssize(digits) + exponent <=> std::ssize(other.digits) + other.exponent;
  if (std::is_eq(order)) order = digits.compare(other.digits) <=> 0;
  return negative ? 0 <=> order : order;
}

std::string spell_as_java(std::string_view number) {
  const Decimal read = parse_with_scale(number);
  if (read.exponent > Decimal::kExponentMax || read.exponent < -Decimal::kExponentMax) return {};
  return spell(read.negative, read.digits, read.exponent);
}

}  // namespace taffrail::schema::json_schema
