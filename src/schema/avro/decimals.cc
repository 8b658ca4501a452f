#include "schema/avro/decimals.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"

namespace taffrail::schema::avro {
namespace {

// JSON parsers refuse numbers beyond 1.8e308.
constexpr int64_t kDecimalDigitsMax = 300;
constexpr size_t kDecimalBytesMax = 126;

void negate(std::string& bytes) {
  unsigned carry = 1;
  for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte) {
    carry += static_cast<uint8_t>(~*byte);
    *byte = static_cast<char>(carry);
    carry >>= 8;
  }
}

/// The digits of `number` times ten to the `scale`, without a sign or leading zeros.
Result<std::string> unscaled_digits(std::string_view number, Decimal type) {
  const size_t e = std::min(number.find_first_of("eE"), number.size());
  int32_t exponent = 0;
  if (e < number.size()) {
    const std::string_view text = number.substr(e + (number[e + 1] == '+' ? 2 : 1));
    if (!read_number_into(text, exponent)) exponent = text.starts_with('-') ? INT32_MIN : INT32_MAX;
  }
  std::string digits(number.substr(0, e));
  int64_t zeros = int64_t{exponent} + type.scale;
  if (const size_t point = digits.find('.'); point != std::string::npos) {
    digits.erase(point, 1);
    zeros -= static_cast<int64_t>(digits.size() - point);
  }
  digits.erase(0, digits.find_first_not_of("-0"));
  for (; digits.ends_with('0'); ++zeros) digits.pop_back();
  if (digits.empty()) return digits;
  if (zeros < 0)
    return fail(Errc::kInvalid, fmt::format("has more than {} digits after the point", type.scale));
  if (std::ssize(digits) + zeros > type.precision)
    return fail(Errc::kInvalid, fmt::format("has more than {} digits before the point",
                                            type.precision - type.scale));
  return digits.append(static_cast<size_t>(zeros), '0');
}

}  // namespace

std::optional<Decimal> decimal_of(const Node& type) {
  if (type.kind != Kind::kBytes && type.kind != Kind::kFixed) return std::nullopt;
  bool is_decimal = false;
  int64_t precision = 0, scale = 0;
  for (const auto& [name, value] : type.properties) {
    if (name == "logicalType") is_decimal = value == json::Value("decimal");
    if (name == "precision") precision = value.integer().value_or(0);
    if (name == "scale") scale = value.integer().value_or(-1);
  }
  if (!is_decimal || precision < 1 || precision > kDecimalDigitsMax || scale < 0 ||
      scale > precision || (type.kind == Kind::kFixed && type.size_bytes == 0) ||
      type.size_bytes > kDecimalBytesMax)
    return std::nullopt;
  return Decimal{static_cast<uint16_t>(precision), static_cast<uint16_t>(scale)};
}

bool write_decimal(std::string& out, std::string_view bytes, Decimal type) {
  if (bytes.empty() || bytes.size() > kDecimalBytesMax) return false;
  std::string rest(bytes);
  if ((bytes[0] & 0x80) != 0) {
    negate(rest);
    out += '-';
  }
  std::string digits;  // The last comes first.
  while (!rest.erase(0, rest.find_first_not_of('\0')).empty() || digits.size() <= type.scale) {
    unsigned remainder = 0;
    for (char& byte : rest) {
      remainder = remainder << 8 | static_cast<uint8_t>(byte);
      byte = static_cast<char>(remainder / 10);
      remainder %= 10;
    }
    digits += static_cast<char>('0' + remainder);
  }
  if (type.scale > 0) digits.insert(type.scale, 1, '.');
  out.append(digits.rbegin(), digits.rend());
  return true;
}

Result<std::string> decimal_bytes(std::string_view number, Decimal type, size_t size_bytes) {
  const std::string digits = TRY(unscaled_digits(number, type));
  std::string bytes(digits.size() / 2 + 2, '\0');
  for (const char digit : digits) {
    auto carry = static_cast<unsigned>(digit - '0');
    for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte) {
      carry += 10u * static_cast<uint8_t>(*byte);
      *byte = static_cast<char>(carry);
      carry >>= 8;
    }
  }
  if (number.starts_with('-')) negate(bytes);
  const char sign = bytes[0];
  while (bytes.size() > 1 && bytes[0] == sign && (bytes[1] & 0x80) == (sign & 0x80))
    bytes.erase(0, 1);
  if (size_bytes == 0) return bytes;
  if (bytes.size() > size_bytes)
    return fail(Errc::kInvalid, fmt::format("does not fit into {} bytes", size_bytes));
  return bytes.insert(0, size_bytes - bytes.size(), sign);
}

}  // namespace taffrail::schema::avro
