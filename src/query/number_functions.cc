// The functions behind type_checks.h that take their operands as numbers.
#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>
#include <cmath>
#include <iterator>
#include <optional>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "query/functions.h"
#include "query/type_checks.h"

namespace taffrail::query {
namespace {

constexpr auto kBeyondIntegers = static_cast<Real>(INT64_MAX);

Real real_in(const Datum& number) {
  return number.type == Datum::kReal ? number.real : static_cast<Real>(number.integer);
}

void check_computed_time(Engine& engine, sqlite3_value* value) {
  if (engine.reports_time_arithmetic && may_be_converted_time(engine, value))
    engine.warn("a declared time counts as milliseconds in arithmetic, and not in its stored unit",
                datum_of(value));
}

struct LeadingNumber {
  Datum number;  ///< NULL if the text does not begin with one.
  bool is_all = false;
};

LeadingNumber leading_number(Engine& engine, const Datum& datum) {
  if (datum.type < Datum::kText) return {datum, true};
  engine.guard().work(datum.bytes.size());
  std::string_view text = trimmed(datum.bytes);
  const size_t sign = text.starts_with('+') || text.starts_with('-') ? 1 : 0;
  const size_t first = sign + (text.substr(sign).starts_with('.') ? 1 : 0);
  if (first >= text.size() || !is_digit(text[first])) return {};
  if (text.starts_with('+')) text.remove_prefix(1);
  std::string_view rest = text;
  const bool fits = take_number<Real>(rest).has_value();
  if (fits) text.remove_suffix(rest.size());
  return {number_datum(engine, text), fits && rest.empty()};
}

Datum cast_operand(Engine& engine, sqlite3_value* value) {
  check_computed_time(engine, value);
  const Datum datum = datum_of(value);
  const LeadingNumber found = leading_number(engine, datum);
  if (!found.is_all)
    engine.reject(found.number.is_number() ? "a cast has ignored the text after a number"
                                           : "a cast has given NULL for what is not a number",
                  datum);
  return found.number;
}

// The second argument says whether the target is an integer.
void check_cast(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum number = cast_operand(engine, given[0]);
  if (sqlite3_value_int(given[1]) != 0 && std::abs(number.real) >= kBeyondIntegers)
    engine.reject("a cast has given the nearest integer of 64 bits", datum_of(given[0]));
  give(context, number);
}

// SQLite ignores the places and the digits of a decimal, which are the further arguments.
void fit_decimal(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum both[] = {cast_operand(engine, given[0]), datum_of(given[1])};
  const Datum number = both[0].type == Datum::kReal ? engine.stock("round(?, ?)", both) : both[0];
  const Real digits = sqlite3_value_double(given[2]) - real_in(both[1]);
  // A real would round a long integer up.
  const auto length = static_cast<Real>(fmt::formatted_size("{:+}", number.integer) - 1);
  if (number.integer != 0 ? length > digits : std::abs(number.real) >= std::pow(10, digits))
    engine.reject("a number has more digits than the decimal that it is cast to", number);
  give(context, number);
}

Datum factor_in(Engine& engine, sqlite3_value* value) {
  const Datum datum = datum_of(value);
  check_computed_time(engine, value);
  const LeadingNumber found = leading_number(engine, datum);
  if (found.is_all) return found.number;
  engine.reject("arithmetic has taken what is not a number as 0, or as its first digits", datum);
  return found.number.is_number() ? found.number : Datum::of(0);
}

bool can_divide(Engine& engine, const Datum& dividend, const Datum& divisor) {
  if (!dividend.is_number() || !divisor.is_number()) return false;
  if (real_in(divisor) != 0) return true;
  engine.reject("a division by zero has given NULL; if that is meant, divide by nullif(..., 0)");
  return false;
}

// The third argument is a Division.
void divide_operands(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum a = factor_in(engine, given[0]), b = factor_in(engine, given[1]);
  if (!can_divide(engine, a, b)) return;
  const int division = sqlite3_value_int(given[2]);
  if (a.type == Datum::kReal || b.type == Datum::kReal || division == kDividesFractions ||
      (a.integer == INT64_MIN && b.integer == -1))
    return sqlite3_result_double(context, real_in(a) / real_in(b));
  if (division == kDividesEither && a.integer % b.integer != 0)
    engine.warn(
        "a division of whole numbers has dropped its remainder; multiply by 1.0 first to keep it, "
        "or cast the result to integer",
        a);
  sqlite3_result_int64(context, a.integer / b.integer);
}

void take_remainder(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum both[] = {factor_in(engine, given[0]), factor_in(engine, given[1])};
  if (!can_divide(engine, both[0], both[1])) return;
  if (both[0].type == Datum::kInteger && both[1].type == Datum::kInteger)
    return give(context, Datum::of(both[1].integer == -1 ? 0 : both[0].integer % both[1].integer));
  for (const Datum& operand : both)
    if (operand.real != std::floor(operand.real))
      engine.reject("% has dropped the fraction of an operand; mod() keeps it", operand);
  give(context, engine.stock("? % ?", both));
}

// SQLite takes negative places as none.
void round_to_places(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum both[] = {factor_in(engine, given[0]), factor_in(engine, given[1])};
  if (!both[0].is_number() || real_in(both[1]) >= 0)
    return give(context, engine.stock("round(?, ?)", both));
  const Real unit = std::pow(10, std::min<Real>(std::trunc(-real_in(both[1])), 308));
  sqlite3_result_double(context, std::round(real_in(both[0]) / unit) * unit);
}

// The first argument is an index of kPartialFunctions.
void call_partial_function(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (given.size() < 2 || given.size() > 3) return;
  const auto index = static_cast<uint64_t>(sqlite3_value_int64(given[0]));
  if (index >= std::size(kPartialFunctions)) return;
  const Datum both[] = {factor_in(engine, given[1]),
                        given.size() == 3 ? factor_in(engine, given[2]) : Datum::of(0)};
  const std::string_view name = kPartialFunctions[index];
  const Datum result = engine.stock(fmt::format("{}({})", name, given.size() == 3 ? "?,?" : "?"),
                                    {both, given.size() - 1});
  if (both[0].is_number() && both[1].is_number() &&
      (!result.is_number() || std::isinf(result.real)))
    engine.reject(fmt::format("{}() has no finite result for its argument", name), both[0]);
  give(context, result);
}

void give_truth(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const Datum datum = datum_of(given[0]);
  if (const std::optional<bool> truth = truth_in_text(datum.bytes))
    return give(context, Datum::of(*truth ? 1 : 0));

  const LeadingNumber found = leading_number(engine, datum);
  if (!found.is_all) engine.reject("a condition is neither true, false nor a number", datum);
  if (datum.type != Datum::kNull) give(context, Datum::of(real_in(found.number) != 0 ? 1 : 0));
}

}  // namespace

Datum number_datum(Engine& engine, std::string_view digits) {
  if (const std::optional<int64_t> whole = parse_number(digits)) return Datum::of(*whole);
  return {.type = Datum::kReal, .real = engine.real_of(digits)};
}

void define_number_functions(Engine& engine) {
  using Given = Engine::Arguments;
  engine.define("^factor", 1, [](Engine& e, sqlite3_context* c, Given given) {
    give(c, factor_in(e, given[0]));
  });
  engine.define("^divide", 3, divide_operands);
  engine.define("^remainder", 2, take_remainder);
  engine.define("^partial", -1, call_partial_function);
  engine.define("^cast", 2, check_cast);
  engine.define("^decimal", 3, fit_decimal);
  engine.define("^round", 2, round_to_places);
  engine.define("^truth", 1, give_truth);
  engine.define("try_number", 1, [](Engine& e, sqlite3_context* c, Given given) {
    if (const LeadingNumber found = leading_number(e, datum_of(given[0])); found.is_all)
      give(c, found.number);
  });
}

}  // namespace taffrail::query
