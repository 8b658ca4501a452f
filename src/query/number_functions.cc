// The functions behind the edits of type_checks.h, and the order of the column `value`.
#include <sqlite3.h>

#include <algorithm>
#include <cmath>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "query/functions.h"
#include "schema/json_schema/decimal.h"

namespace taffrail::query {
namespace {

template <class T>
int three_way(const T& a, const T& b) {
  return a < b ? -1 : b < a ? 1 : 0;
}

int order_of_numbers(const Datum& a, const Datum& b) {
  if (a.type == b.type)
    return a.type == Datum::kReal ? three_way(a.real, b.real) : three_way(a.integer, b.integer);
  if (a.type == Datum::kReal) return -order_of_numbers(b, a);
  if (b.real >= static_cast<Real>(INT64_MAX)) return -1;
  // The first comparison rounds a large integer, and the second decides a tie.
  const int rough = three_way(static_cast<Real>(a.integer), b.real);
  return rough != 0 ? rough : three_way(a.integer, static_cast<int64_t>(b.real));
}

// The number or the time that a text spells; otherwise the datum itself.
Datum by_value(Engine& engine, const Datum& datum) {
  if (datum.type != Datum::kText) return datum;
  const std::string_view text = trimmed(datum.bytes);
  if (!text.empty() && is_digit(text.back()) && parse_number<Real>(text))
    return number_datum(engine, text);
  if (text == "Infinity") return number_datum(engine, "9e999");
  if (text == "-Infinity") return number_datum(engine, "-9e999");
  const Datum time = time_in_text(engine, text);
  return time.is_number() ? time : datum;
}

// Two times in ISO 8601 may differ in their zones, separators and precision.
int order_of_texts(std::string_view a, std::string_view b) {
  const auto may_be_time = [](std::string_view text) {
    return text.size() >= 10 && text[4] == '-';
  };
  // Times of the same form need no parsing.
  if (!may_be_time(a) || !may_be_time(b) ||
      (a.size() == b.size() &&
       (a.size() == 10 || (a[10] == b[10] && a.back() == 'Z' && b.back() == 'Z'))))
    return a.compare(b);
  const std::optional<DateTime> x = parse_date_time(a), y = parse_date_time(b);
  if (!x || !y) return a.compare(b);
  return three_way(std::pair(x->seconds, x->nanos), std::pair(y->seconds, y->nanos));
}

// Reports a bound whose size suggests the unit in which the time is stored.
void check_bound(Engine& engine, sqlite3_value* time, sqlite3_value* bound) {
  if (sqlite3_value_subtype(time) != kConvertedTimeSubtype ||
      sqlite3_value_subtype(bound) == kConvertedTimeSubtype)
    return;
  const Real ms = std::abs(sqlite3_value_double(time)),
             size = std::abs(sqlite3_value_double(bound));
  if (size >= kYear10000Ms || (ms >= 1000 * kOneDayMs && size > 0 && size < kOneDayMs) ||
      (ms < kOneDayMs && size > kOneDayMs && size < 1000 * kOneDayMs))
    engine.warn("a declared time is milliseconds, but is compared with what seems another unit",
                datum_of(bound));
}

void check_text_beside_number(Engine& engine, const Datum& text, const Datum& number) {
  if (text.bytes == "true" || text.bytes == "false")
    engine.warn("->> gives 1 and 0 for true and false, which equal no text; omit the quotes");
  else if (text.bytes.size() == 4 && std::ranges::all_of(text.bytes, is_digit) &&
           std::abs(number.real + static_cast<Real>(number.integer)) >= 1000 * kOneDayMs)
    engine.warn("four digits were compared as a number; for a year, write a whole date", text);
}

// Nothing if either is NULL. What cannot be compared by value has SQLite's order of types.
std::optional<int> order_of(Engine& engine, sqlite3_value* left, sqlite3_value* right,
                            bool warns = true) {
  Datum a = datum_of(left), b = datum_of(right);
  if (a.type == Datum::kNull || b.type == Datum::kNull) return std::nullopt;
  if (a.is_number() && b.is_number()) {
    if (engine.has_converted_times) {
      check_bound(engine, left, right);
      check_bound(engine, right, left);
    }
    return order_of_numbers(a, b);
  }
  engine.guard().work(a.bytes.size() + b.bytes.size());
  if (a.type == Datum::kText && b.type == Datum::kText) return order_of_texts(a.bytes, b.bytes);
  if (a.is_number() != b.is_number()) {
    Datum& other = a.is_number() ? b : a;
    check_text_beside_number(engine, other, a.is_number() ? a : b);
    other = by_value(engine, other);
    if (warns && !other.is_number())
      engine.warn(
          "a number was ordered against text or bytes, which count as greater than every number",
          other);
  }
  if (a.is_number() && b.is_number()) return order_of_numbers(a, b);
  return a.type == b.type ? three_way(a.bytes, b.bytes) : three_way(a.type, b.type);
}

// This is the most frequent case, and needs no checks.
bool are_two_plain_integers(const Engine& engine, Engine::Arguments given) {
  return given.size() == 2 && !engine.has_converted_times &&
         sqlite3_value_type(given[0]) == SQLITE_INTEGER &&
         sqlite3_value_type(given[1]) == SQLITE_INTEGER;
}

void order_operands(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (are_two_plain_integers(engine, given))
    return sqlite3_result_int(
        context, three_way(sqlite3_value_int64(given[0]), sqlite3_value_int64(given[1])));
  if (const std::optional<int> order = order_of(engine, given[0], given[1]))
    sqlite3_result_int(context, *order);
}

void is_between(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const std::optional<int> low = order_of(engine, given[0], given[1]);
  const std::optional<int> high = order_of(engine, given[0], given[2]);
  if (low.value_or(0) < 0 || high.value_or(0) > 0) return give(context, Datum::of(0));
  if (low && high) give(context, Datum::of(1));
}

// All arguments but the first or the last are literals.
void is_among(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (are_two_plain_integers(engine, given))
    return sqlite3_result_int(
        context, sqlite3_value_int64(given[0]) == sqlite3_value_int64(given[1]) ? 1 : 0);
  if (given.empty() || sqlite3_value_type(given[0]) == SQLITE_NULL ||
      sqlite3_value_type(given.back()) == SQLITE_NULL)
    return;
  const auto is_equal = [&](sqlite3_value* item) {
    return order_of(engine, given[0], item, false) == 0;
  };
  give(context, Datum::of(std::ranges::any_of(given.subspan(1), is_equal) ? 1 : 0));
}

void check_sorted(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  sqlite3_result_value(context, given[0]);
  const Datum datum = datum_of(given[0]);
  if (datum.type == Datum::kText && is_json_number(datum.bytes))
    engine.warn("numbers in text were sorted as text; to sort them by value, add + 0", datum);
}

void check_computed_time(Engine& engine, sqlite3_value* value) {
  if (engine.reports_time_arithmetic && may_be_converted_time(engine, value))
    engine.warn("a declared time counts as milliseconds in arithmetic, and not in its stored unit",
                datum_of(value));
}

void check_cast(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  check_computed_time(engine, given[0]);
  const Datum datum = datum_of(given[0]);
  if (datum.type < Datum::kText) return give(context, datum);
  engine.guard().work(datum.bytes.size());
  std::string_view rest = trimmed(datum.bytes);
  if (rest.starts_with('+') || rest.starts_with('-')) rest.remove_prefix(1);
  const size_t first = rest.starts_with('.') ? 1 : 0;
  if (first >= rest.size() || !is_digit(rest[first]))
    return engine.warn("a cast has given NULL for what is not a number", datum);
  if (take_number<Real>(rest) && !rest.empty())
    engine.warn("a cast has ignored the text after a number", datum);
  give(context, datum);
}

void check_factor(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  give(context, datum);
  if (datum.type < Datum::kText) return check_computed_time(engine, given[0]);
  engine.guard().work(datum.bytes.size());
  std::string_view text = trimmed(datum.bytes);
  if (text.starts_with('+')) text.remove_prefix(1);
  if (text.empty() || !is_digit(text.back()) || !parse_number<Real>(text))
    engine.warn("arithmetic has taken what is not a number as 0, or as its first digits", datum);
}

// Only the same bytes are equal, so grouping and joins are not affected.
int collate_values(void*, int a_size, const void* a_bytes, int b_size, const void* b_bytes) {
  using schema::json_schema::Decimal;
  const std::string_view a(static_cast<const char*>(a_bytes), static_cast<size_t>(a_size));
  const std::string_view b(static_cast<const char*>(b_bytes), static_cast<size_t>(b_size));
  const auto is_number = [](std::string_view text) {
    return text.size() <= 400 && is_json_number(text);
  };
  const bool is_a_number = is_number(a);
  if (is_a_number != is_number(b)) return is_a_number ? -1 : 1;
  const int order = is_a_number ? three_way(Decimal::parse(a), Decimal::parse(b)) : 0;
  return order != 0 ? order : a.compare(b);
}

// Two texts have the order in which the column `value` is sorted.
void order_values(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  std::optional<int> order = order_of(engine, given[0], given[1]);
  const Datum a = datum_of(given[0]), b = datum_of(given[1]);
  if (a.type == Datum::kText && b.type == Datum::kText)
    order = collate_values(nullptr, static_cast<int>(a.bytes.size()), a.bytes.data(),
                           static_cast<int>(b.bytes.size()), b.bytes.data());
  if (order) give(context, Datum::of(*order));
}

}  // namespace

Datum number_datum(Engine& engine, std::string_view digits) {
  if (const std::optional<int64_t> whole = parse_number(digits)) return Datum::of(*whole);
  return {.type = Datum::kReal, .real = engine.real_of(digits)};
}

void define_number_functions(Engine& engine) {
  engine.define("^order", 2, order_operands);
  engine.define("^order_values", 2, order_values);
  engine.define("^factor", 1, check_factor);
  engine.define("^between", 3, is_between);
  engine.define("^among", -1, is_among);
  engine.define("^sorted", 1, check_sorted);
  engine.define("^cast", 1, check_cast);
  sqlite3_create_collation(engine.db(), kValueCollation, SQLITE_UTF8, nullptr, collate_values);
}

}  // namespace taffrail::query
