#include "cli/kafka/text.h"

#include <fmt/core.h>
#include <re2/re2.h>

#include <array>
#include <charconv>
#include <cmath>

#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail::cli {
namespace {

RE2::Options quiet_regex() {
  RE2::Options options;
  options.set_log_errors(false);
  return options;
}

template <class Real>
std::string java_real_text(Real value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  const bool plain = value == 0 || (std::abs(value) >= Real(1e-3) && std::abs(value) < Real(1e7));
  std::array<char, 64> buffer{};
  const auto format = plain ? std::chars_format::fixed : std::chars_format::scientific;
  const std::string text(
      buffer.data(),
      std::to_chars(buffer.data(), buffer.data() + buffer.size(), value, format).ptr);
  const size_t exponent = text.find('e');
  std::string digits = text.substr(0, exponent);
  if (!digits.contains('.')) digits += ".0";
  if (plain) return digits;
  return fmt::format("{}E{}", digits, parse_java_number(text.substr(exponent + 1)).value_or(0));
}

}  // namespace

std::vector<std::string> pieces_of(std::string_view text, std::string_view separator) {
  if (text.empty() || separator.empty()) return {std::string(text)};
  std::vector<std::string_view> pieces = split_at(text, separator);
  while (!pieces.empty() && pieces.back().empty()) pieces.pop_back();
  return {pieces.begin(), pieces.end()};
}

std::string java_text(double value) { return java_real_text(value); }
std::string java_text(float value) { return java_real_text(value); }

std::optional<std::string> fault_of_regex(const std::string& expression) {
  const RE2 compiled(expression, quiet_regex());
  if (compiled.ok()) return std::nullopt;
  return compiled.error().substr(0, compiled.error().find(": "));
}

Result<TopicFilter> TopicFilter::of(std::string_view filter) {
  TopicFilter made;
  if (filter.empty()) return made;
  std::string expression(filter);
  std::erase_if(expression, [](char c) { return c == ' ' || c == '"' || c == '\''; });
  bool in_braces = false;  // The comma of "a{1,2}" separates no names.
  for (char& c : expression) {
    if (c == '{' || c == '}') in_braces = c == '{';
    if (c == ',' && !in_braces) c = '|';
  }
  made.compiled_ = std::make_shared<const RE2>(expression, quiet_regex());
  if (!made.compiled_->ok())
    return fail(Errc::kInvalid, fmt::format("{} is an invalid regex.", expression));
  return made;
}

bool TopicFilter::matches(std::string_view name) const {
  if (!compiled_) return false;
  return RE2::FullMatch(re2::StringPiece(name.data(), name.size()), *compiled_);
}

}  // namespace taffrail::cli
