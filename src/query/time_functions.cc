#include <fmt/core.h>
#include <sqlite3.h>

#include "base/text/quantity.h"
#include "query/functions.h"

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
  if (text.type == Datum::kNull) return;
  // SQLite would take a number for a Julian day, and a time of day for one in the year 2000.
  Datum ms;
  if (text.bytes.size() >= 10 && text.bytes[4] == '-')
    ms = engine.stock("cast(round((julianday(?) - 2440587.5) * 86400000) as integer)", {&text, 1});
  if (ms.type != Datum::kNull) return give(context, ms);
  refuse_call(engine, context,
              fmt::format("'{}' is not a time; write it like '2026-12-18', '2026-12-18 10:30' or "
                          "'2026-12-18T10:30:00+01:00'",
                          text_of(given[0]).substr(0, 100)));
}

void write_time(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum ms = datum_of(given[0]);
  if (ms.type == Datum::kInteger || ms.type == Datum::kReal)
    give(context,
         engine.stock("strftime('%Y-%m-%dT%H:%M:%fZ', ? / 1000.0, 'unixepoch')", {&ms, 1}));
}

void round_time_down(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const std::optional<int64_t> width = duration_ms_in(engine, context, given[0]);
  if (!width || sqlite3_value_type(given[1]) != SQLITE_INTEGER) return;
  const int64_t ms = sqlite3_value_int64(given[1]);
  int64_t start = 0;
  if (!__builtin_sub_overflow(ms, (ms % *width + *width) % *width, &start))
    give(context, Datum::of(start));
}

}  // namespace

void define_time_functions(Engine& engine) {
  engine.define("now", 0, [](Engine& e, sqlite3_context* c, Engine::Arguments) {
    give(c, Datum::of(e.guard().started_at().ms));
  });
  engine.define("ago", 1, [](Engine& e, sqlite3_context* c, Engine::Arguments given) {
    if (const auto ms = duration_ms_in(e, c, given[0]))
      give(c, Datum::of(e.guard().started_at().ms - *ms));
  });
  engine.define("millis", 1, read_time);
  engine.define("iso_time", 1, write_time);
  engine.define("time_bucket", 2, round_time_down);
}

}  // namespace taffrail::query
