#include "schema/notation.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/base64.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/times.h"
#include "base/text/utf8.h"
#include "schema/avro/decimals.h"
#include "schema/json_schema/decimal.h"
#include "schema/protobuf/scalars.h"

namespace taffrail::schema {
namespace {

__extension__ using Nanos = __int128;
constexpr int64_t kNanosInMilli = 1'000'000;
constexpr int64_t kNanosInSecond = 1000 * kNanosInMilli;
constexpr int64_t kNanosInDay = 86'400 * kNanosInSecond;
constexpr int64_t kScaleMax = 300;

constexpr std::pair<std::string_view, Notation::Kind> kNamedNotations[] = {
    {"google.protobuf.Timestamp", Notation::kInstantText},
    {"google.protobuf.Duration", Notation::kSecondsText},
    {"google.type.Date", Notation::kDateParts},
    {"google.type.TimeOfDay", Notation::kClockParts},
    {"google.type.Decimal", Notation::kNumberText},
    {"confluent.type.Decimal", Notation::kScaledBase64},
    {"date", Notation::kDays},
    {"timestamp-millis", Notation::kMillis},
    {"timestamp-micros", Notation::kMicros},
    {"timestamp-nanos", Notation::kNanos},
    {"local-timestamp-millis", Notation::kMillis},
    {"local-timestamp-micros", Notation::kMicros},
    {"local-timestamp-nanos", Notation::kNanos},
    {"time-millis", Notation::kSpanMillis},
    {"time-micros", Notation::kSpanMicros},
    {"org.apache.kafka.connect.data.Date", Notation::kDays},
    {"org.apache.kafka.connect.data.Timestamp", Notation::kMillis},
    {"org.apache.kafka.connect.data.Time", Notation::kSpanMillis},
    {"org.apache.kafka.connect.data.Decimal", Notation::kUnscaled},
    {"io.debezium.data.VariableScaleDecimal", Notation::kScaledBase64},
    {"io.debezium.time.Date", Notation::kDays},
    {"io.debezium.time.Timestamp", Notation::kMillis},
    {"io.debezium.time.MicroTimestamp", Notation::kMicros},
    {"io.debezium.time.NanoTimestamp", Notation::kNanos},
    {"io.debezium.time.ZonedTimestamp", Notation::kInstantText},
    {"io.debezium.time.IsoTimestamp", Notation::kInstantText},
    {"io.debezium.time.IsoDate", Notation::kDateText},
    {"io.debezium.time.Time", Notation::kSpanMillis},
    {"io.debezium.time.MicroTime", Notation::kSpanMicros},
    {"io.debezium.time.NanoTime", Notation::kSpanNanos},
    {"io.debezium.time.ZonedTime", Notation::kClockText},
    {"io.debezium.time.IsoTime", Notation::kClockText},
    {"io.debezium.time.MicroDuration", Notation::kSpanMicros},
    {"io.debezium.time.NanoDuration", Notation::kSpanNanos},
};

std::optional<Nanos> nanos_of_text(std::string_view text) {
  const std::optional<DateTime> time = parse_date_time(text);
  if (!time || time->fraction_digits > 9) return std::nullopt;
  return Nanos{time->seconds} * kNanosInSecond + time->nanos;
}

std::optional<Nanos> nanos_of_parts(Notation notation, const json::Value& value) {
  const auto part = [&](std::string_view name) {
    return value.find(name) == nullptr ? 0 : value.find(name)->integer().value_or(-1);
  };
  if (notation.kind == Notation::kClockParts)
    return ((Nanos{part("hours")} * 60 + part("minutes")) * 60 + part("seconds")) * kNanosInSecond +
           part("nanos");
  // The year 0 stands for a day that recurs.
  if (notation.kind != Notation::kDateParts || part("year") == 0) return std::nullopt;
  return nanos_of_text(fmt::format("{:04}-{:02}-{:02}", part("year"), part("month"), part("day")));
}

std::optional<Nanos> nanos_of_time(Notation notation, const json::Value& value) {
  if (const int64_t unit = notation.unit_nanos(); unit > 0) {
    const std::optional<int64_t> count = value.integer();
    return count ? std::optional(Nanos{*count} * unit) : std::nullopt;
  }
  if (value.object() != nullptr) return nanos_of_parts(notation, value);
  const std::string* text = value.string();
  if (text == nullptr) return std::nullopt;
  if (notation.kind == Notation::kSecondsText) {
    const auto span = protobuf::parse_duration(*text);
    return span ? std::optional(Nanos{span->seconds} * kNanosInSecond + span->nanos) : std::nullopt;
  }
  if (notation.meaning() == Meaning::kInstant) return nanos_of_text(*text);
  // The zone may move the time into the day before.
  const std::optional<Nanos> time = nanos_of_text("1970-01-09T" + *text);
  return time ? std::optional(*time % kNanosInDay) : std::nullopt;
}

std::string millis_text(Nanos nanos) {
  if (nanos < 0) return "-" + millis_text(-nanos);
  std::string text = fmt::to_string(nanos);
  if (text.size() < 7) text.insert(0, 7 - text.size(), '0');
  text.insert(text.size() - 6, 1, '.');
  text.resize(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) text.pop_back();
  return text;
}

Result<json::Value> time_in_notation(Notation notation, std::string_view millis) {
  const auto refuse = [&](std::string_view why) {
    return fail(Errc::kInvalid, fmt::format("the time of {} ms {}", shortened(millis, 40), why));
  };
  constexpr std::string_view kOutside = "is out of range for its target";
  const auto number = json_schema::Decimal::parse(millis);
  if (std::ssize(number.digits) + number.exponent > 20) return refuse(kOutside);
  if (number.exponent < -6) return refuse("has a fraction of a nanosecond");
  Nanos nanos = 0;
  for (const char digit : number.digits) nanos = nanos * 10 + (digit - '0');
  for (int64_t i = -6; i < number.exponent; ++i) nanos *= 10;
  if (number.negative) nanos = -nanos;

  const bool is_date =
      notation.kind == Notation::kDateText || notation.kind == Notation::kDateParts;
  const int64_t unit = is_date ? kNanosInDay : notation.unit_nanos();
  if (unit > 0 && nanos % unit != 0)
    return refuse("is more precise than its target; iso_time(time_bucket(...)) rounds a time");
  if (unit > 0 && !is_date) return json::Value(json::Number{fmt::to_string(nanos / unit)});

  protobuf::Seconds time{static_cast<int64_t>(nanos / kNanosInSecond),
                         static_cast<int32_t>(nanos % kNanosInSecond)};
  const bool is_duration = notation.kind == Notation::kSecondsText;
  if (!is_duration && time.nanos < 0) time = {time.seconds - 1, time.nanos + 1'000'000'000};
  const auto text = is_duration ? protobuf::duration_text(time) : protobuf::timestamp_text(time);
  if (!text) return refuse(kOutside);
  if (is_duration || notation.kind == Notation::kInstantText) return json::Value(*text);
  const auto part = [&](size_t at) { return leading_number(text->substr(at)).value_or(0); };
  if (notation.kind == Notation::kDateText) return json::Value(text->substr(0, 10));
  if (is_date) return json::Object{{"year", part(0)}, {"month", part(5)}, {"day", part(8)}};
  if (nanos < 0 || nanos >= kNanosInDay) return refuse(kOutside);
  if (notation.kind == Notation::kClockText) return json::Value(text->substr(11));
  return json::Object{
      {"hours", part(11)}, {"minutes", part(14)}, {"seconds", part(17)}, {"nanos", time.nanos}};
}

bool uses_latin1(Notation notation) {
  return notation.kind == Notation::kLatin1 || notation.kind == Notation::kScaledLatin1;
}

std::optional<std::string> bytes_of_string(Notation notation, const json::Value* value) {
  if (value == nullptr || value->string() == nullptr) return std::nullopt;
  if (!uses_latin1(notation)) return from_loose_base64(*value->string());
  std::string bytes;
  for (std::string_view rest = *value->string(); !rest.empty();) {
    const auto character = take_character(rest);
    if (!character || *character > 0xff) return std::nullopt;
    bytes += static_cast<char>(*character);
  }
  return bytes;
}

json::Value bytes_in_notation(Notation notation, std::string_view bytes) {
  if (!uses_latin1(notation)) return to_base64(bytes);
  std::string text;
  for (const char byte : bytes) append_utf8(text, static_cast<uint8_t>(byte));
  return text;
}

std::optional<std::string> digits_of_decimal(Notation notation, const json::Value& value) {
  // Connect writes every decimal as a number if decimal.format is NUMERIC.
  if (value.number() != nullptr) return value.number()->text;
  const json::Value* held = notation.kind == Notation::kUnscaled ? &value : value.find("value");
  if (notation.kind == Notation::kNumberText) {
    if (held == nullptr || held->string() == nullptr) return std::nullopt;
    const Result<json::Value> number = json::parse(*held->string(), {.values_max = 1});
    return number && number->number() ? std::optional(number->number()->text) : std::nullopt;
  }
  const json::Value* given = value.find("scale");
  const int64_t scale = given == nullptr ? notation.scale : given->integer().value_or(INT64_MAX);
  const std::optional<std::string> bytes = bytes_of_string(notation, held);
  std::string text;
  if (!bytes || scale < -kScaleMax || scale > kScaleMax ||
      !avro::write_decimal(text, *bytes, {0, static_cast<uint16_t>(std::max<int64_t>(scale, 0))}))
    return std::nullopt;
  if (scale < 0 && text != "0") text.append(static_cast<size_t>(-scale), '0');
  return text;
}

Result<json::Value> decimal_in_notation(Notation notation, std::string_view digits) {
  if (notation.kind == Notation::kNumber) return json::Value(json::Number{std::string(digits)});
  if (notation.kind == Notation::kNumberText) return json::Object{{"value", digits}};
  auto number = json_schema::Decimal::parse(digits);
  int64_t scale = notation.scale;
  if (notation.kind != Notation::kUnscaled) {
    const size_t last_sign = digits.find_last_of(".eE");
    const bool has_fraction = last_sign != std::string_view::npos && digits[last_sign] == '.';
    scale = std::clamp<int64_t>(
        has_fraction ? std::ssize(digits.substr(last_sign + 1)) : -number.exponent, 0, kScaleMax);
  }
  number.exponent += scale;
  const Result<std::string> bytes = avro::decimal_bytes(number.text(), {kScaleMax, 0}, 0);
  if (!bytes)
    return fail(Errc::kInvalid, fmt::format("the decimal {} does not fit the scale {}",
                                            shortened(digits, 40), scale));
  if (notation.kind == Notation::kUnscaled) return bytes_in_notation(notation, *bytes);
  return json::Object{{"scale", scale}, {"value", bytes_in_notation(notation, *bytes)}};
}

}  // namespace

int64_t Notation::unit_nanos() const {
  if (kind == kMillis || kind == kSpanMillis) return kNanosInMilli;
  if (kind == kMicros || kind == kSpanMicros) return 1000;
  if (kind == kNanos || kind == kSpanNanos) return 1;
  return kind == kDays ? kNanosInDay : 0;
}

Notation notation_named(std::string_view name) {
  for (const auto& [known, kind] : kNamedNotations)
    if (name == known) return {kind};
  return {};
}

std::optional<std::string> to_common_form(Notation notation, const json::Value& value) {
  if (notation.meaning() == Meaning::kBytes) return bytes_of_string(notation, &value);
  if (notation.meaning() == Meaning::kDecimal) return digits_of_decimal(notation, value);
  if (!notation.is_time()) return std::nullopt;
  const std::optional<Nanos> nanos = nanos_of_time(notation, value);
  return nanos ? std::optional(millis_text(*nanos)) : std::nullopt;
}

Result<json::Value> from_common_form(Notation notation, std::string_view common) {
  if (notation.is_time()) return time_in_notation(notation, common);
  if (notation.meaning() == Meaning::kDecimal) return decimal_in_notation(notation, common);
  return bytes_in_notation(notation, common);
}

}  // namespace taffrail::schema
