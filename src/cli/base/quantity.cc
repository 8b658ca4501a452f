#include "cli/base/quantity.h"

#include "base/text/strings.h"

namespace taffrail::cli {

bool has_unit(std::string_view text) {
  const size_t digit = text.find_first_not_of("+-.");
  if (digit == std::string_view::npos || text[digit] < '0' || text[digit] > '9') return false;
  // CLI11 reads hexadecimal numbers, which may end in a letter.
  if (text.starts_with("0x") || text.starts_with("0X")) return false;
  return is_letter(text.back());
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
