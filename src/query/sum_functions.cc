// Adds numbers by their decimal digits, so that a sum is rounded only once, at its end.
#include <sqlite3.h>

#include <algorithm>
#include <array>

#include "base/text/numbers.h"
#include "query/functions.h"
#include "schema/json_schema/decimal.h"

namespace taffrail::query {
namespace {

using schema::json_schema::Decimal;

constexpr int64_t kLimb = 1'000'000'000;
constexpr int64_t kLimbDigits = 9;
/// Every real has its digits within this many places of the point.
constexpr int64_t kPlacesMax = 38 * kLimbDigits;
constexpr size_t kUnitLimb = kPlacesMax / kLimbDigits;

/// SQLite allocates it as zeros. In each function, `sign` is -1 for a row that leaves a window.
struct ExactSum {
  /// The least significant comes first, and the last holds the sign after carry().
  std::array<int64_t, 2 * kUnitLimb + 4> limbs;
  int64_t count;
  int64_t real_count;
  int64_t infinite_counts[2];
  uint32_t uncarried;
  bool has_long_term;

  void carry() {
    for (size_t i = 0; i + 1 < limbs.size(); ++i) {
      if (limbs[i] >= 0 && limbs[i] < kLimb) continue;
      const int64_t rest = (limbs[i] % kLimb + kLimb) % kLimb;
      limbs[i + 1] += (limbs[i] - rest) / kLimb;
      limbs[i] = rest;
    }
  }

  void add(int64_t number, int64_t sign) {
    for (size_t i = kUnitLimb; number != 0; number /= kLimb) limbs[i++] += sign * (number % kLimb);
  }

  void add(const Decimal& number, int64_t sign) {
    constexpr int64_t kPowers[] = {1,       10,        100,        1000,       10'000,
                                   100'000, 1'000'000, 10'000'000, 100'000'000};
    real_count += sign;
    has_long_term = has_long_term || number.digits.size() > kRealDigits;
    int64_t place = kPlacesMax + number.exponent + std::ssize(number.digits);
    if (place > 2 * kPlacesMax) {
      infinite_counts[number.negative ? 1 : 0] += sign;
      return;
    }
    if (number.negative) sign = -sign;
    for (const char digit : number.digits)
      if (--place >= 0)
        limbs[static_cast<size_t>(place / kLimbDigits)] +=
            sign * (digit - '0') * kPowers[place % kLimbDigits];
  }

  Decimal result() const {
    if (infinite_counts[0] + infinite_counts[1] > 0) return {infinite_counts[1] > 0, "9", 999};
    ExactSum sum = *this;
    // A carry through a negative sum would fill every limb, so the likely sign is taken out first.
    bool is_negative = false;
    for (int pass = 0; pass < 2; ++pass) {
      const auto top = std::find_if(sum.limbs.rbegin(), sum.limbs.rend(), std::identity());
      if (top == sum.limbs.rend()) return {};
      if (*top < 0) {
        is_negative = !is_negative;
        for (int64_t& limb : sum.limbs) limb = -limb;
      }
      sum.carry();
    }
    const int64_t lowest = std::ranges::find_if(sum.limbs, std::identity()) - sum.limbs.begin();
    std::string digits;
    for (auto limb = sum.limbs.rbegin(); limb != sum.limbs.rend() - lowest; ++limb)
      if (*limb != 0 || !digits.empty()) digits.append(std::to_string(kLimb + *limb), 1);
    Decimal number = Decimal::parse(digits);
    number.negative = is_negative;
    number.exponent += lowest * kLimbDigits - kPlacesMax;
    return number;
  }
};

template <int kSign>
void add_term(sqlite3_context* context, int, sqlite3_value** given) {
  Engine& engine = *static_cast<Engine*>(sqlite3_user_data(context));
  auto* sum = static_cast<ExactSum*>(sqlite3_aggregate_context(context, sizeof(ExactSum)));
  Datum term = datum_of(given[0]);
  if (sum == nullptr || term.type == Datum::kNull || term.bytes == "null") return;
  engine.guard().work(term.bytes.size());
  if (term.type == Datum::kText && is_json_number(term.bytes) && !parse_number(term.bytes)) {
    sum->add(Decimal::parse(term.bytes), kSign);
  } else {
    sqlite3_value_numeric_type(given[0]);
    term = datum_of(given[0]);
    if (!term.is_number())
      return engine.reject("a sum or an average has left out what is not a number", term);
    if (term.type == Datum::kInteger)
      sum->add(term.integer, kSign);
    else
      sum->add(Decimal::parse(engine.digits_of(term.real)), kSign);
  }
  sum->count += kSign;
  if (++sum->uncarried == 0) sum->carry();
}

enum class Summary : uint8_t { kSum, kTotal, kAverage, kDigits };

template <Summary kSummary>
void give_sum(sqlite3_context* context) {
  Engine& engine = *static_cast<Engine*>(sqlite3_user_data(context));
  const auto* sum = static_cast<const ExactSum*>(sqlite3_aggregate_context(context, 0));
  // SQLite also calls this while it closes a statement that has not ended.
  if (Guard::current() != &engine.guard()) return;
  if (sum == nullptr || sum->count == 0)
    return give(context, {kSummary == Summary::kTotal ? Datum::kReal : Datum::kNull});
  if (sum->infinite_counts[0] > 0 && sum->infinite_counts[1] > 0) return;
  const Decimal exact = sum->result();
  const std::string digits = exact.text();
  if (kSummary == Summary::kDigits) return give(context, Datum::text(digits, kJsonSubtype));
  if (kSummary == Summary::kSum && sum->real_count == 0) {
    if (const std::optional<int64_t> whole = parse_number(digits))
      return give(context, Datum::of(*whole));
    return sqlite3_result_error(context, "integer overflow; decimal_sum() has no limit", -1);
  }
  Real real = engine.real_of(digits);
  if (kSummary == Summary::kAverage)
    real /= static_cast<Real>(sum->count);
  else if (exact.digits.size() > kRealDigits && !sum->has_long_term)
    engine.warn("a sum is rounded; decimal_sum() keeps all digits", Datum::text(digits));
  give(context, {.type = Datum::kReal, .real = real});
}

}  // namespace

void define_sum_functions(Engine& engine) {
  const auto define = [&](const char* name, void (*finish)(sqlite3_context*)) {
    sqlite3_create_window_function(engine.db(), name, 1, SQLITE_UTF8 | kGivesSubtype, &engine,
                                   add_term<1>, finish, finish, add_term<-1>, nullptr);
  };
  define("sum", give_sum<Summary::kSum>);
  define("total", give_sum<Summary::kTotal>);
  define("avg", give_sum<Summary::kAverage>);
  define("decimal_sum", give_sum<Summary::kDigits>);
}

}  // namespace taffrail::query
