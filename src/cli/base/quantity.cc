#include "cli/base/quantity.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <numeric>
#include <span>
#include <vector>

namespace taffrail::cli {
namespace {

struct NamedUnit {
  std::string_view name;
  int64_t worth;  ///< In nanoseconds, or in bytes.
};

constexpr int64_t kSecondNs = 1'000'000'000;
constexpr std::array<NamedUnit, 6> kTimeUnits{{{"ms", kSecondNs / 1000},
                                               {"s", kSecondNs},
                                               {"m", 60 * kSecondNs},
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
  if (std::from_chars(all.data(), all.data() + all.size(), out.digits).ec != std::errc())
    return std::nullopt;
  for (size_t i = 0; i < fraction.size(); ++i)
    if (__builtin_mul_overflow(out.scale, 10, &out.scale)) return std::nullopt;
  return out;
}

std::unexpected<Error> refuse_spelling(std::string_view text, bool is_size,
                                       std::span<const NamedUnit> units) {
  std::vector<std::string_view> names;
  for (const NamedUnit& unit : units) names.push_back(unit.name);
  return fail(Errc::kInvalid,
              fmt::format("\"{}\" is not a {}; write a plain number, or digits and one of {}", text,
                          is_size ? "size" : "duration", fmt::join(names, ", ")));
}

}  // namespace

bool has_unit(std::string_view text) {
  const size_t digit = text.find_first_not_of("+-.");
  if (digit == std::string_view::npos || text[digit] < '0' || text[digit] > '9') return false;
  // CLI11 reads hexadecimal numbers, which may end in a letter.
  if (text.starts_with("0x") || text.starts_with("0X")) return false;
  const char last = text.back();
  return (last >= 'a' && last <= 'z') || (last >= 'A' && last <= 'Z');
}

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

Result<std::string> without_unit(std::string_view text, BaseUnit base) {
  if (!has_unit(text)) return std::string(text);
  return std::to_string(TRY(parse_quantity(text, base)));
}

std::string rewrite_as_seconds(std::string& text) {
  Result<std::string> plain = without_unit(text, BaseUnit::kSeconds);
  if (!plain) return plain.error().message;
  text = *std::move(plain);
  return {};
}

std::optional<BaseUnit> unit_of_config(std::string_view name) {
  if (name.ends_with(".ms")) return BaseUnit::kMilliseconds;
  for (const std::string_view end :
       {".bytes", ".bytes.per.second", ".throttled.rate", ".buffer.size"})
    if (name.ends_with(end)) return BaseUnit::kBytes;
  return std::nullopt;
}

}  // namespace taffrail::cli
