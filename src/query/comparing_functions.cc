// The functions behind comparisons.h, and the order of the column `value`.
#include <sqlite3.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "query/comparisons.h"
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

// What remains a text is reported if it is ordered, or if it is a truth value.
Datum beside_number(Engine& engine, const Datum& datum, bool is_ordered) {
  const Datum found = by_value(engine, datum);
  if (found.type < Datum::kText) return found;
  if (!is_ordered && resembles_truth(found.bytes))
    engine.warn("->> gives 1 and 0 for true and false; write these words without quotes", found);
  if (is_ordered)
    engine.reject(
        "a number was ordered against text or bytes, which count as greater than every number",
        found);
  return found;
}

constexpr std::string_view kSortedAsText =
    "numbers in text were sorted as text; to sort them by value, add + 0";

void check_order_of_texts(Engine& engine, const Datum& a, const Datum& b) {
  if (is_json_number(a.bytes) && is_json_number(b.bytes) &&
      order_of_numbers(number_datum(engine, a.bytes), number_datum(engine, b.bytes)) !=
          three_way(a.bytes, b.bytes))
    engine.warn(kSortedAsText, a);
  const auto begins_like_time = [](std::string_view text) {
    constexpr std::string_view kForm = "0000-00-00T00:00";
    return std::ranges::equal(
        text.substr(0, kForm.size()), kForm.substr(0, text.size()), [](char c, char form) {
          return form == '0' ? is_digit(c) : c == form || (form == 'T' && c == ' ');
        });
  };
  // The start of a time, such as a month, is ordered rightly.
  for (const auto& [time, other] : {std::pair(a, b), std::pair(b, a)})
    if (time.bytes.size() >= 10 && time.bytes[4] == '-' &&
        time.bytes.size() + other.bytes.size() < 100 &&
        (!begins_like_time(other.bytes) ||
         (other.bytes.size() > 16 && other.bytes.size() != time.bytes.size() &&
          !parse_date_time(other.bytes))) &&
        parse_date_time(time.bytes))
      engine.warn("a time was ordered as text against what is not ISO 8601", other);
}

void check_year(Engine& engine, const Datum& text) {
  const bool may_be_day =
      text.bytes.size() == 8 && (text.bytes.starts_with("19") || text.bytes.starts_with("20"));
  if ((text.bytes.size() == 4 || may_be_day) && std::ranges::all_of(text.bytes, is_digit))
    engine.warn(
        "digits were compared as a number; for a time, write a whole date such as '2026-12-18'",
        text);
}

enum class Question : uint8_t {
  kOrder,
  kSameTime,  ///< Two texts are equal if they spell the same time.
  kSame,
};

// Nothing if either is NULL. What cannot be compared by value has SQLite's order of types.
std::optional<int> order_of(Engine& engine, sqlite3_value* left, sqlite3_value* right,
                            Question question = Question::kOrder) {
  // This is the most frequent case, and needs no checks.
  if (sqlite3_value_type(left) == SQLITE_INTEGER && sqlite3_value_type(right) == SQLITE_INTEGER &&
      !engine.has_converted_times)
    return three_way(sqlite3_value_int64(left), sqlite3_value_int64(right));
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
  if (a.type == Datum::kText && b.type == Datum::kText) {
    if (question == Question::kOrder) check_order_of_texts(engine, a, b);
    return question == Question::kSame ? a.bytes.compare(b.bytes)
                                       : order_of_texts(a.bytes, b.bytes);
  }
  if (a.is_number() != b.is_number()) {
    Datum& other = a.is_number() ? b : a;
    const Datum& number = a.is_number() ? a : b;
    if (question == Question::kOrder &&
        std::abs(number.real + static_cast<Real>(number.integer)) >= 1000 * kOneDayMs)
      check_year(engine, other);
    other = beside_number(engine, other, question == Question::kOrder);
  }
  if (a.is_number() && b.is_number()) return order_of_numbers(a, b);
  return a.type == b.type ? three_way(a.bytes, b.bytes) : three_way(a.type, b.type);
}

void order_operands(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (const std::optional<int> order = order_of(engine, given[0], given[1]))
    sqlite3_result_int(context, *order);
}

void is_between(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const std::optional<int> low = order_of(engine, given[0], given[1]);
  const std::optional<int> high = order_of(engine, given[0], given[2]);
  if (low.value_or(0) < 0 || high.value_or(0) > 0) return give(context, Datum::of(0));
  if (low && high) give(context, Datum::of(1));
}

// The number of the first further argument that equals the first. Without one, it is 0, or NULL if
// any of them is.
template <Question kQuestion>
void find_equal(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  bool is_known = true;
  for (size_t i = 1; i < given.size(); ++i) {
    const std::optional<int> order = order_of(engine, given[0], given[i], kQuestion);
    if (order == 0) return sqlite3_result_int(context, static_cast<int>(i));
    is_known = is_known && order;
  }
  if (is_known) sqlite3_result_int(context, 0);
}

// The third argument says whether two texts may be times.
bool are_same(Engine& engine, Engine::Arguments given) {
  const Question question =
      sqlite3_value_int(given[2]) != 0 ? Question::kSameTime : Question::kSame;
  const std::optional<int> order = order_of(engine, given[0], given[1], question);
  return order ? order == 0 : sqlite3_value_type(given[0]) == sqlite3_value_type(given[1]);
}

// The other side of a comparison with a number. The second argument says whether it is ordered.
void give_bound(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  engine.guard().work(datum.bytes.size());
  give(context, beside_number(engine, datum, sqlite3_value_int(given[1]) != 0));
}

void give_time_bound(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  engine.guard().work(datum.bytes.size());
  check_year(engine, datum);
  const Datum found = by_value(engine, datum);
  if (found.type >= Datum::kText) engine.reject(kTimestampBesideText);
  give(context, found);
}

void note_sighting(Engine& engine, const Datum& datum, sqlite3_value* place) {
  const auto index = static_cast<uint64_t>(sqlite3_value_int64(place));
  if (index >= engine.sightings.size() || datum.type == Datum::kNull) return;
  uint8_t& seen = engine.sightings[index];
  const uint8_t before = seen;
  seen |= datum.is_number() ? kSawNumber : kSawText;
  if (datum.type == Datum::kText) {
    engine.guard().work(datum.bytes.size());
    if ((seen & kIsSorted) != 0 && is_json_number(datum.bytes)) engine.warn(kSortedAsText, datum);
    if ((seen & (kSawNumberInText | kIsSorted)) == 0 && by_value(engine, datum).is_number())
      seen |= kSawNumberInText;
  }
  if (seen != before) report_sightings(engine, seen, datum);
}

// Gives a text that is the usual spelling of a number as that number. Different texts stay so.
void give_matched(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  const Datum number = datum.type == Datum::kText && is_json_number(datum.bytes)
                           ? number_datum(engine, datum.bytes)
                           : Datum();
  if (number.type == Datum::kInteger
          ? datum.bytes != "-0"
          : number.type == Datum::kReal && number.real != std::floor(number.real) &&
                engine.digits_of(number.real) == datum.bytes)
    return give(context, number);
  give(context, datum);
  // The two sides of the comparison have neighbouring places, of which the first is even.
  const auto place = static_cast<uint64_t>(sqlite3_value_int64(given[1]));
  if ((place | 1U) >= engine.sightings.size()) return;
  engine.guard().work(datum.bytes.size());
  const uint8_t own = datum.is_number()                     ? kSawNumber
                      : by_value(engine, datum).is_number() ? kSawNumberInText
                                                            : 0;
  engine.sightings[place] |= own;
  if (own != 0) report_sightings(engine, own | (engine.sightings[place ^ 1U] & ~own), datum);
}

// For the other side of a join with a key, which SQLite compares as text.
void give_as_key(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  const bool is_whole = datum.type == Datum::kReal && datum.real == std::floor(datum.real) &&
                        std::abs(datum.real) < 1e15;
  engine.guard().work(datum.bytes.size());
  give(context, is_whole ? Datum::of(static_cast<int64_t>(datum.real)) : datum);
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
  const Datum a = datum_of(given[0]), b = datum_of(given[1]);
  if (a.type != Datum::kText || b.type != Datum::kText)
    return order_operands(engine, context, given);
  engine.guard().work(a.bytes.size() + b.bytes.size());
  sqlite3_result_int(context,
                     collate_values(nullptr, static_cast<int>(a.bytes.size()), a.bytes.data(),
                                    static_cast<int>(b.bytes.size()), b.bytes.data()));
}

}  // namespace

std::optional<bool> truth_in_text(std::string_view text) {
  if (equal_ignoring_case(text, "true")) return true;
  return equal_ignoring_case(text, "false") ? std::optional(false) : std::nullopt;
}

bool resembles_truth(std::string_view text) {
  return std::ranges::any_of(
      std::initializer_list<std::string_view>{"t", "f", "y", "n", "yes", "no", "on", "off"},
      [&](std::string_view word) { return equal_ignoring_case(text, word); });
}

Datum by_value(Engine& engine, const Datum& datum) {
  if (datum.type != Datum::kText || datum.bytes.empty()) return datum;
  if (const char first = lower_case(datum.bytes[0]);
      is_letter(first) && first != 't' && first != 'f' && first != 'i')
    return datum;
  const std::string_view text = trimmed(datum.bytes);
  if (const std::optional<bool> truth = truth_in_text(text)) return Datum::of(*truth ? 1 : 0);
  if (text == "Infinity") return number_datum(engine, "9e999");
  if (text == "-Infinity") return number_datum(engine, "-9e999");
  if (text.empty() || (!is_digit(text[0]) && text[0] != '-' && text[0] != '.')) return datum;
  if (is_digit(text.back()) && parse_number<Real>(text)) return number_datum(engine, text);
  const Datum time = time_in_text(engine, text);
  return time.is_number() ? time : datum;
}

void report_sightings(Engine& engine, uint8_t seen, const Datum& example) {
  if ((seen & kSawNumber) == 0) return;
  if ((seen & kIsSorted) != 0 && (seen & kSawText) != 0)
    engine.reject("numbers were sorted among text, which comes after every number", example);
  else if ((seen & kSawNumberInText) != 0)
    engine.reject(
        "numbers were grouped or matched with numbers in text, which count as different; cast both "
        "to one type",
        example);
}

void define_comparing_functions(Engine& engine) {
  using Given = Engine::Arguments;
  engine.define("^order", 2, order_operands);
  engine.define("^order_values", 2, order_values);
  engine.define("^between", 3, is_between);
  engine.define("^among", -1, find_equal<Question::kSame>);
  engine.define("^among_times", -1, find_equal<Question::kSameTime>);
  engine.define("^is", 3, [](Engine& e, sqlite3_context* c, Given given) {
    sqlite3_result_int(c, are_same(e, given) ? 1 : 0);
  });
  engine.define("^nullif", 3, [](Engine& e, sqlite3_context* c, Given given) {
    if (!are_same(e, given)) sqlite3_result_value(c, given[0]);
  });
  engine.define("^bound", 2, give_bound);
  engine.define("^time_bound", 1, give_time_bound);
  engine.define("^key", 1, give_as_key);
  engine.define("^matched", 2, give_matched);
  engine.define("^watched", 2, [](Engine& e, sqlite3_context* c, Given given) {
    // Unlike sqlite3_result_value(), give() uses the memory of the last result again.
    const Datum datum = datum_of(given[0]);
    datum.is_number() ? sqlite3_result_value(c, given[0]) : give(c, datum);
    note_sighting(e, datum, given[1]);
  });
  sqlite3_create_collation(engine.db(), kValueCollation, SQLITE_UTF8, nullptr, collate_values);
}

}  // namespace taffrail::query
