#include <fmt/core.h>
#include <sqlite3.h>

#include <cmath>

#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "query/functions.h"
#include "schema/labels.h"

namespace taffrail::query {
namespace {

// Reads "15m". Nothing for NULL, and after an error.
std::optional<int64_t> duration_ms_in(Engine& engine, sqlite3_context* context,
                                      sqlite3_value* value) {
  if (sqlite3_value_type(value) == SQLITE_NULL) return std::nullopt;
  const std::string_view text = text_of(value);
  // The bound keeps sums of times and durations in range.
  constexpr int64_t kMsMax = int64_t{INT32_MAX} * 604'800'000;
  const Result<int64_t> ms = parse_quantity(text, BaseUnit::kMilliseconds);
  if (ms && *ms > 0 && *ms <= kMsMax) return *ms;
  refuse_call(engine, context,
              fmt::format("'{}' is not a duration; write a positive number and one of the "
                          "units ms, s, m, h, d and w, such as '15m'",
                          text.substr(0, 100)));
  return std::nullopt;
}

void read_time(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum text = datum_of(given[0]);
  if (text.type < Datum::kText) return give(context, text);
  // SQLite would take a time of day for one in the year 2000.
  const bool has_date = text.bytes.size() >= 10 && text.bytes[4] == '-';
  Datum ms = has_date ? time_in_text(engine, text.bytes) : Datum();
  if (has_date && ms.type == Datum::kNull)
    ms = engine.stock("cast(round((julianday(?) - 2440587.5) * 86400000) as integer)", {&text, 1});
  if (ms.type != Datum::kNull) return give(context, ms);
  refuse_call(engine, context,
              fmt::format("'{}' is not a time; write it like '2026-12-18', '2026-12-18 10:30' or "
                          "'2026-12-18T10:30:00+01:00'",
                          text_of(given[0]).substr(0, 100)));
}

// A time of this century falls into these weeks if it is divided by 1,000 once too often.
void check_time_unit(Engine& engine, Real ms, const Datum& given) {
  if (ms >= 1'000'000'000 && ms < 4'000'000'000)
    engine.warn("a time falls in early 1970; check its unit, since declared times are milliseconds",
                given);
}

// For the argument that precedes the modifier 'unixepoch'.
void check_seconds(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  give(context, datum);
  if (datum.type == Datum::kNull) return;
  if (sqlite3_value_numeric_type(given[0]) >= SQLITE_TEXT)
    return engine.reject("'unixepoch' has given NULL for what is not a number", datum_of(given[0]));
  const Real ms = sqlite3_value_double(given[0]) * 1000;
  check_time_unit(engine, ms, datum_of(given[0]));
  if (ms >= kYear10000Ms)
    engine.reject("'unixepoch' takes seconds, and has given NULL; omit it for milliseconds",
                  datum_of(given[0]));
}

// The microseconds of a time in the years 0 to 9999. Nothing for NULL, and after a warning.
std::optional<int64_t> micros_in(Engine& engine, sqlite3_value* value) {
  const Datum given = datum_of(value);
  if (given.type == Datum::kNull) return std::nullopt;
  const Datum ms = given.type != Datum::kText    ? given
                   : is_json_number(given.bytes) ? number_datum(engine, given.bytes)
                                                 : time_in_text(engine, given.bytes);
  const Real real = ms.type == Datum::kReal ? ms.real : static_cast<Real>(ms.integer);
  if (ms.is_number() && real >= -62'167'219'200'000 && real < kYear10000Ms) {
    if (given.is_number()) check_time_unit(engine, real, given);
    const Real whole = std::floor(real);
    return static_cast<int64_t>(whole) * 1000 +
           std::min<int64_t>(std::llround((real - whole) * 1000), 999);
  }
  engine.reject(
      "a function of times has given NULL for what is neither ISO 8601 nor milliseconds since 1970",
      given);
  return std::nullopt;
}

int64_t divided_down(int64_t number, int64_t divisor) {
  return number / divisor - (number % divisor < 0 ? 1 : 0);
}

void write_time(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const std::optional<int64_t> micros = micros_in(engine, given[0]);
  if (!micros) return;
  const int64_t seconds = divided_down(*micros, 1'000'000);
  std::string text = utc_text(seconds, static_cast<int32_t>(*micros - seconds * 1'000'000) * 1000);
  if (!text.contains('.')) text.insert(text.size() - 1, ".000");
  give(context, Datum::text(text));
}

void round_time_down(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const std::optional<int64_t> width = duration_ms_in(engine, context, given[0]);
  if (const std::optional<int64_t> micros = micros_in(engine, given[1]); width && micros)
    give(context, Datum::of(divided_down(divided_down(*micros, 1000), *width) * *width));
}

// SQLite's own functions take a number for a Julian day, and give NULL for milliseconds. The
// second argument says whether the query computes with Julian days.
void adapt_time(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  constexpr int64_t kJulianDaysEnd = 5'373'485;
  const Datum datum = datum_of(given[0]);
  if (datum.is_number())
    if (const int64_t day = sqlite3_value_int64(given[0]);
        sqlite3_value_int(given[1]) == 0 || day <= 0 || day >= kJulianDaysEnd)
      return write_time(engine, context, given);
  if (datum.type >= Datum::kText && !equal_ignoring_case(datum.bytes, "now") &&
      !time_in_text(engine, datum.bytes).is_number() &&
      !engine.stock("julianday(?)", {&datum, 1}).is_number())
    return write_time(engine, context, given);
  give(context, datum);
}

// For the operand of LIKE, if the pattern begins like a date.
void spell_time(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  const bool is_time = datum.is_number() && std::abs(sqlite3_value_double(given[0])) < kYear10000Ms;
  is_time ? write_time(engine, context, given) : give(context, datum);
}

// For a modifier that is unknown or computed. adapt_time() has run regardless of it.
void check_modifier(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  sqlite3_result_value(context, given[0]);
  const std::string word = lower_case(text_of(given[0]).substr(0, 10));
  if (word == "unixepoch" || word == "julianday" || word == "auto")
    engine.warn("a modifier that names a unit works only as a literal", Datum::text(word));
  else if (const Datum text = datum_of(given[0]); !is_time_modifier(engine, text))
    engine.reject(
        "a function of times has given NULL for an unknown modifier; they are like '-7 days' and "
        "'start of month'",
        text);
}

void check_time_format(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  sqlite3_result_value(context, given[0]);
  if (const Datum text = datum_of(given[0]); !is_time_format(engine, text))
    engine.reject("strftime() has given NULL for a format that it does not know", text);
}

// For a time of SQL's own that becomes a part of a result (carrying.h).
void label_instant(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum ms = datum_of(given[0]);
  if (ms.type != Datum::kInteger) {
    engine.has_converted_times |= ms.is_number();
    return give(context, ms);
  }
  engine.reads_labels = true;
  engine.scratch.clear();
  schema::open_label(engine.scratch, {schema::Notation::kMillis});
  give(context, Datum::text(engine.scratch.append(text_of(given[0])) += ']', kJsonSubtype));
}

// For an operand that is taken as text.
void check_text_operand(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  sqlite3_result_value(context, given[0]);
  if (may_be_converted_time(engine, given[0]))
    engine.warn("a number was used as text; if it is a declared time, write iso_time(...)",
                datum_of(given[0]));
}

// For a part of a result that labels cannot reach (carrying.h).
void check_uncarried(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  sqlite3_result_value(context, given[0]);
  if (may_be_converted_time(engine, given[0]) ||
      (sqlite3_value_subtype(given[0]) == kJsonSubtype && engine.has_converted_times))
    engine.warn(
        "a time that passes through nullif(), min(), max() or a subquery becomes milliseconds; "
        "copy it with CASE, or write iso_time(...)");
}

}  // namespace

// The subtype is missing after sorting, and in JSON that was converted as a whole. The size of the
// number then decides.
bool may_be_converted_time(const Engine& engine, sqlite3_value* value) {
  if (!engine.has_converted_times || !datum_of(value).is_number()) return false;
  const Real size = std::abs(sqlite3_value_double(value));
  return sqlite3_value_subtype(value) == kConvertedTimeSubtype ||
         (size >= kOneDayMs && size < kYear10000Ms);
}

bool is_time_modifier(Engine& engine, const Datum& text) {
  return text.type == Datum::kNull || equal_ignoring_case(text.bytes, "localtime") ||
         equal_ignoring_case(text.bytes, "utc") ||
         engine.stock("julianday('2000-01-01', ?)", {&text, 1}).is_number();
}

bool is_time_format(Engine& engine, const Datum& text) {
  return text.bytes.empty() ||
         engine.stock("strftime(?, '2000-01-01')", {&text, 1}).type != Datum::kNull;
}

Datum time_in_text(Engine& engine, std::string_view text) {
  using schema::Notation;
  if (text.size() < 5 || text.size() > 40) return {};
  const auto ms = schema::to_common_form(
      {text[2] == ':' ? Notation::kClockText : Notation::kInstantText}, text);
  return ms ? number_datum(engine, *ms) : Datum();
}

void define_time_functions(Engine& engine) {
  engine.define("now", 0, [](Engine& e, sqlite3_context* c, Engine::Arguments) {
    give(c, Datum::of(e.guard().started_at().ms));
  });
  engine.define("ago", 1, [](Engine& e, sqlite3_context* c, Engine::Arguments given) {
    if (const auto ms = duration_ms_in(e, c, given[0]))
      give(c, Datum::of(e.guard().started_at().ms - *ms));
  });
  engine.define("^time", 2, adapt_time);
  engine.define("^spelt_time", 1, spell_time);
  engine.define("^seconds", 1, check_seconds);
  engine.define("^modifier", 1, check_modifier);
  engine.define("^time_format", 1, check_time_format);
  engine.define("^instant", 1, label_instant, /*is_deterministic=*/false);
  engine.define("^text", 1, check_text_operand);
  engine.define("^uncarried", 1, check_uncarried);
  engine.define("millis", 1, read_time);
  engine.define("iso_time", 1, write_time);
  engine.define("time_bucket", 2, round_time_down);
}

}  // namespace taffrail::query
