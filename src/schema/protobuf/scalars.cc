#include "schema/protobuf/scalars.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <limits>

#include "base/text/numbers.h"
#include "base/text/times.h"
#include "base/varint.h"

namespace taffrail::schema::protobuf {
namespace {

constexpr int32_t kNanosMax = 999'999'999;
constexpr int64_t kDurationSecondsMax = 315'576'000'000;

bool is_wide(Kind kind) {
  return kind == Kind::kInt64 || kind == Kind::kUint64 || kind == Kind::kSint64 ||
         kind == Kind::kFixed64 || kind == Kind::kSfixed64 || kind == Kind::kDouble;
}

template <class T>
void append_digits(std::string& out, T number) {
  char digits[32];
  out.append(digits, std::to_chars(digits, digits + sizeof digits, number).ptr);
}

template <class T>
void append_real(std::string& out, T number, bool shows_fraction) {
  if (!std::isfinite(number)) {
    out += std::isnan(number) ? "\"NaN\"" : number > 0 ? "\"Infinity\"" : "\"-Infinity\"";
    return;
  }
  const size_t begin = out.size();
  append_digits(out, number);
  if (shows_fraction && out.find_first_of(".e", begin) == std::string::npos) out += ".0";
}

template <class T, class Bits>
std::optional<uint64_t> real_bits(std::string_view text) {
  using Range = std::numeric_limits<T>;
  if (text == "NaN") return std::bit_cast<Bits>(Range::quiet_NaN());
  if (text == "Infinity") return std::bit_cast<Bits>(Range::infinity());
  if (text == "-Infinity") return std::bit_cast<Bits>(-Range::infinity());
  const auto number = parse_number<T>(text);
  if (!number || !std::isfinite(*number)) return std::nullopt;
  return std::bit_cast<Bits>(*number);
}

// Reads a whole number without a sign exactly, also if it is written as 1.0 or 1e3.
std::optional<uint64_t> parse_magnitude(std::string_view text) {
  if (const auto plain = parse_number<uint64_t>(text)) return plain;
  int64_t exponent = 0;
  if (const size_t e = text.find_first_of("eE"); e != text.npos) {
    const auto given =
        parse_number<int16_t>(text.substr(e + (text.substr(e + 1, 1) == "+" ? 2 : 1)));
    if (!given) return std::nullopt;
    exponent = *given;
    text = text.substr(0, e);
  }
  std::string digits(text);
  if (const size_t dot = digits.find('.'); dot != digits.npos) {
    digits.erase(dot, 1);
    exponent -= static_cast<int64_t>(digits.size() - dot);
  }
  for (; digits.size() > 1 && digits.back() == '0'; ++exponent) digits.pop_back();
  if (digits == "0") return 0;
  if (digits.empty() || exponent < 0 || exponent > 20) return std::nullopt;
  return parse_number<uint64_t>(digits.append(static_cast<size_t>(exponent), '0'));
}

std::optional<uint64_t> integer_bits(Kind kind, std::string_view text) {
  const bool negative = text.starts_with('-');
  const auto magnitude = parse_magnitude(text.substr(negative ? 1 : 0));
  uint64_t most = is_wide(kind) ? UINT64_MAX : UINT32_MAX;
  if (is_signed(kind))
    most = most / 2 + (negative ? 1 : 0);
  else if (negative)
    most = 0;
  if (!magnitude || *magnitude > most) return std::nullopt;
  const uint64_t value = negative ? 0 - *magnitude : *magnitude;
  const bool zigzags = kind == Kind::kSint32 || kind == Kind::kSint64;
  return zigzags ? zigzag(static_cast<int64_t>(value)) : value;
}

std::optional<uint64_t> enum_bits(const Enum& type, std::string_view text) {
  if (const auto found = type.numbers.find(text); found != type.numbers.end())
    return static_cast<uint64_t>(int64_t{found->second});
  const auto bits = integer_bits(Kind::kEnum, text);
  if (bits && type.is_closed && !type.names.contains(static_cast<int32_t>(*bits)))
    return std::nullopt;
  return bits;
}

constexpr int64_t kFirstSecond = -62'135'596'800;  // The year 1 begins.
constexpr int64_t kEndSecond = 253'402'300'800;    // The year 10000 begins.

// `text` is empty, or a dot and one to nine digits.
std::optional<int32_t> parse_fraction(std::string_view text) {
  if (text.empty()) return 0;
  if (text[0] != '.' || text.size() < 2 || text.size() > 10) return std::nullopt;
  return parse_number<uint32_t>(std::string(text.substr(1)).append(10 - text.size(), '0'));
}

}  // namespace

bool is_signed(Kind kind) {
  return kind == Kind::kInt32 || kind == Kind::kInt64 || kind >= Kind::kEnum;
}

uint64_t scalar_value(Kind kind, uint64_t bits) {
  if (kind == Kind::kBool) return bits != 0 ? 1 : 0;
  if (!is_wide(kind)) bits &= UINT32_MAX;
  if (kind == Kind::kSint32 || kind == Kind::kSint64) return static_cast<uint64_t>(unzigzag(bits));
  if (is_wide(kind) || !is_signed(kind)) return bits;
  return static_cast<uint64_t>(int64_t{static_cast<int32_t>(bits)});
}

void append_scalar(std::string& out, const Field& field, uint64_t bits, bool is_for_queries) {
  const uint64_t value = scalar_value(field.kind, bits);
  if (field.kind == Kind::kDouble)
    return append_real(out, std::bit_cast<double>(value), is_for_queries);
  if (field.kind == Kind::kFloat)
    return append_real(out, std::bit_cast<float>(static_cast<uint32_t>(value)), is_for_queries);
  if (field.kind == Kind::kBool) {
    out += value != 0 ? "true" : "false";
    return;
  }
  if (const Enum* type = field.enumeration) {
    if (type->is_null) {
      out += "null";
      return;
    }
    if (const auto name = type->names.find(static_cast<int32_t>(value)); name != type->names.end())
      return json::write_string(out, name->second);
  }
  const bool is_quoted = !is_for_queries && is_wide(field.kind);
  if (is_quoted) out += '"';
  if (is_signed(field.kind))
    append_digits(out, static_cast<int64_t>(value));
  else
    append_digits(out, value);
  if (is_quoted) out += '"';
}

Result<uint64_t> scalar_bits(const Field& field, const json::Value& value) {
  const Enum* type = field.enumeration;
  const std::string* text = value.number() != nullptr ? &value.number()->text : value.string();
  std::optional<uint64_t> bits;
  if (field.kind == Kind::kBool) {
    if (value.boolean() != nullptr) bits = *value.boolean() ? 1 : 0;
  } else if (text != nullptr) {
    bits = type != nullptr               ? enum_bits(*type, *text)
           : field.kind == Kind::kDouble ? real_bits<double, uint64_t>(*text)
           : field.kind == Kind::kFloat  ? real_bits<float, uint32_t>(*text)
                                         : integer_bits(field.kind, *text);
  } else if (type != nullptr && type->is_null && value.is_null()) {
    bits = 0;
  }
  if (bits) return *bits;
  return fail(Errc::kInvalid,
              fmt::format("{} is not a value of type {}",
                          text != nullptr ? excerpt(value.text()) : std::string(value.kind_name()),
                          type != nullptr ? type->full_name : keyword_of(field.kind)));
}

std::optional<std::string> timestamp_text(Seconds time) {
  if (time.seconds < kFirstSecond || time.seconds >= kEndSecond || time.nanos < 0 ||
      time.nanos > kNanosMax)
    return std::nullopt;
  return utc_text(time.seconds, time.nanos);
}

std::optional<std::string> duration_text(Seconds time) {
  if (time.seconds < -kDurationSecondsMax || time.seconds > kDurationSecondsMax ||
      time.nanos < -kNanosMax || time.nanos > kNanosMax)
    return std::nullopt;
  const bool negative = time.seconds < 0 || time.nanos < 0;
  if (negative && (time.seconds > 0 || time.nanos > 0)) return std::nullopt;
  return fmt::format("{}{}{}s", negative ? "-" : "", std::abs(time.seconds),
                     fraction_text(std::abs(time.nanos)));
}

std::optional<Seconds> parse_timestamp(std::string_view text) {
  const std::optional<DateTime> time = parse_date_time(text);
  if (!time || !time->is_rfc3339 || time->fraction_digits > 9 || time->seconds < kFirstSecond ||
      time->seconds >= kEndSecond)
    return std::nullopt;
  return Seconds{time->seconds, time->nanos};
}

std::optional<Seconds> parse_duration(std::string_view text) {
  if (!text.ends_with('s')) return std::nullopt;
  text.remove_suffix(1);
  const int sign = text.starts_with('-') ? -1 : 1;
  if (sign < 0) text.remove_prefix(1);
  const size_t dot = std::min(text.find('.'), text.size());
  const auto seconds = parse_number<uint64_t>(text.substr(0, dot));
  const auto nanos = parse_fraction(text.substr(dot));
  if (!seconds || !nanos || *seconds > uint64_t{kDurationSecondsMax}) return std::nullopt;
  return Seconds{sign * static_cast<int64_t>(*seconds), sign * *nanos};
}

}  // namespace taffrail::schema::protobuf
