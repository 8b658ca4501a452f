#include "schema/avro/reals.h"

#include <bit>
#include <charconv>
#include <cmath>

#include "base/text/numbers.h"
#include "schema/json_schema/decimal.h"

namespace taffrail::schema::avro {
namespace {

/// Rewrites "1.25e+02" as Java prints it.
void write_in_javas_notation(std::string& out, std::string_view scientific) {
  if (scientific.starts_with('-')) {
    out += '-';
    scientific.remove_prefix(1);
  }
  const size_t e = scientific.find('e');
  const char first = scientific[0];
  const std::string_view rest = e > 1 ? scientific.substr(2, e - 2) : "";
  size_t places = 0;
  for (const char digit : scientific.substr(e + 2))
    places = places * 10 + static_cast<size_t>(digit - '0');
  const bool below_one = scientific[e + 1] == '-';

  if (places > (below_one ? 3 : 6)) {
    out.append(1, first).append(".").append(rest.empty() ? "0" : rest);
    out.append(below_one ? "E-" : "E").append(std::to_string(places));
  } else if (below_one) {
    out.append("0.").append(places - 1, '0').append(1, first).append(rest);
  } else if (rest.size() <= places) {
    out.append(1, first).append(rest).append(places - rest.size(), '0').append(".0");
  } else {
    out.append(1, first).append(rest.substr(0, places)).append(".").append(rest.substr(places));
  }
}

template <class Real>
void write_shortest(std::string& out, Real value) {
  if (!std::isfinite(value)) {
    out += std::isnan(value) ? "\"NaN\"" : value < 0 ? "\"-Infinity\"" : "\"Infinity\"";
    return;
  }
  char text[32];
  const char* end = std::to_chars(text, std::end(text), value, std::chars_format::scientific).ptr;
  write_in_javas_notation(out, std::string_view(text, static_cast<size_t>(end - text)));
}

template <class Real, class Bits>
std::optional<uint64_t> parse_bits(std::string_view text) {
  Real value = 0;
  if (!read_number_into(text, value)) return std::nullopt;
  return std::bit_cast<Bits>(value);
}

}  // namespace

void write_real(std::string& out, Kind kind, uint64_t bits) {
  if (kind == Kind::kFloat)
    write_shortest(out, std::bit_cast<float>(static_cast<uint32_t>(bits)));
  else
    write_shortest(out, std::bit_cast<double>(bits));
}

std::optional<uint64_t> parse_real(std::string_view text, Kind kind) {
  return kind == Kind::kFloat ? parse_bits<float, uint32_t>(text)
                              : parse_bits<double, uint64_t>(text);
}

bool is_non_finite(std::string_view text) {
  return text == "NaN" || text == "Infinity" || text == "-Infinity";
}

bool keeps_digits(std::string_view text, Kind kind) {
  if (text.size() <= (kind == Kind::kFloat ? 6u : 15u)) return true;
  const auto given = json_schema::Decimal::parse(text);
  const auto is_kept_by = [&](auto number) {
    char digits[64];
    const auto gives = [&](auto... precision) {
      const auto made = std::to_chars(digits, std::end(digits), *number,
                                      std::chars_format::scientific, precision...);
      return json_schema::Decimal::parse({digits, made.ptr}) == given;
    };
    return number && (gives() || (given.digits.size() <= 40 &&
                                  gives(static_cast<int>(given.digits.size()) - 1)));
  };
  return kind == Kind::kFloat ? is_kept_by(parse_number<float>(text))
                              : is_kept_by(parse_number<double>(text));
}

}  // namespace taffrail::schema::avro
