#include "base/text/quantity.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <span>

#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail {
namespace {

struct NamedUnit {
  std::string_view name;
  int64_t worth;  ///< In nanoseconds, or in bytes.
};

constexpr int64_t kSecondNs = 1'000'000'000;
constexpr std::array<NamedUnit, 9> kTimeUnits{{{"ns", 1},
                                               {"us", 1000},
                                               {"ms", kSecondNs / 1000},
                                               {"s", kSecondNs},
                                               {"m", 60 * kSecondNs},
                                               {"min", 60 * kSecondNs},
                                               {"h", 3600 * kSecondNs},
                                               {"d", 86'400 * kSecondNs},
                                               {"w", 604'800 * kSecondNs}}};
// "K", "M" and "G" are left out, because other programs disagree about what they are worth.
constexpr std::array<NamedUnit, 9> kSizeUnits{{{"B", 1},
                                               {"KiB", int64_t{1} << 10},
                                               {"MiB", int64_t{1} << 20},
                                               {"GiB", int64_t{1} << 30},
                                               {"TiB", int64_t{1} << 40},
                                               {"kB", 1'000},
                                               {"MB", 1'000'000},
                                               {"GB", 1'000'000'000},
                                               {"TB", 1'000'000'000'000}}};

/// In the order of BaseUnit.
constexpr std::array<NamedUnit, 4> kBaseUnits{
    {{"nanoseconds", 1}, {"milliseconds", kSecondNs / 1000}, {"seconds", kSecondNs}, {"bytes", 1}}};

/// An amount as digits / scale, where scale is a power of ten.
struct Decimal {
  int64_t digits = 0;
  int64_t scale = 1;
};

/// `text` is digits with at most one point. Returns nothing if there are too many.
std::optional<Decimal> read_decimal(std::string_view text) {
  const size_t point = std::min(text.find('.'), text.size());
  std::string_view fraction = text.substr(std::min(point + 1, text.size()));
  while (fraction.ends_with('0')) fraction.remove_suffix(1);
  const std::string all = fmt::format("0{}{}", text.substr(0, point), fraction);
  Decimal out;
  if (!read_number_into(all, out.digits)) return std::nullopt;
  for (size_t i = 0; i < fraction.size(); ++i)
    if (__builtin_mul_overflow(out.scale, 10, &out.scale)) return std::nullopt;
  return out;
}

std::unexpected<Error> refuse_spelling(std::string_view text, bool is_size,
                                       std::span<const NamedUnit> units) {
  return fail(Errc::kInvalid,
              fmt::format("\"{}\" is not a {}; write a plain number, or digits and one of {}", text,
                          is_size ? "size" : "duration", joined(units, ", ", &NamedUnit::name)));
}

}  // namespace

Result<int64_t> parse_quantity(std::string_view text, BaseUnit base) {
  const bool is_size = base == BaseUnit::kBytes;
  std::span<const NamedUnit> units = kTimeUnits;
  if (is_size) units = kSizeUnits;
  const std::string_view number = text.substr(0, text.find_first_not_of(".0123456789"));
  const auto unit = std::ranges::find(units, text.substr(number.size()), &NamedUnit::name);
  if (unit == units.end() || number.empty() || number == "." || std::ranges::count(number, '.') > 1)
    return refuse_spelling(text, is_size, units);

  const NamedUnit& wanted = kBaseUnits[static_cast<size_t>(base)];
  const std::optional<Decimal> amount = read_decimal(number);
  if (!amount) return fail(Errc::kInvalid, fmt::format("\"{}\" has too many digits", text));
  // The result is digits * worth / (scale * wanted.worth). Dividing first keeps every step in range
  // if the result is.
  int64_t digits = amount->digits;
  int64_t worth = unit->worth;
  for (int64_t divisor : {wanted.worth, amount->scale}) {
    const int64_t common = std::gcd(worth, divisor);
    worth /= common;
    divisor /= common;
    if (digits % divisor != 0)
      return fail(Errc::kInvalid,
                  fmt::format("\"{}\" is not a whole number of {}", text, wanted.name));
    digits /= divisor;
  }
  int64_t result = 0;
  if (__builtin_mul_overflow(digits, worth, &result))
    return fail(Errc::kInvalid,
                fmt::format("\"{}\" is more than {} {}", text, INT64_MAX, wanted.name));
  return result;
}

std::string size_text(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  size_t unit = 0;
  for (; bytes >= 1024 * 1024; ++unit) bytes /= 1024;
  const std::string tenths = bytes % 1024 == 0 ? "" : fmt::format(".{}", bytes % 1024 * 10 / 1024);
  return fmt::format("{}{} {}iB", bytes / 1024, tenths, "KMGTPE"[unit]);
}

}  // namespace taffrail
