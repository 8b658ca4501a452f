#include "cli/kafka/text.h"

#include <fmt/core.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "cli/words.h"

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
  return fmt::format("{}E{}", digits, long_from(text.substr(exponent + 1)).value_or(0));
}

}  // namespace

std::optional<int64_t> long_from(std::string_view text) {
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

std::optional<int32_t> int_from(std::string_view text) {
  const auto value = long_from(text);
  if (!value || *value < INT32_MIN || *value > INT32_MAX) return std::nullopt;
  return static_cast<int32_t>(*value);
}

std::vector<std::string> pieces_of(std::string_view text, std::string_view separator) {
  if (text.empty() || separator.empty()) return {std::string(text)};
  std::vector<std::string> pieces;
  for (size_t at = 0; at <= text.size();) {
    const size_t end = std::min(text.find(separator, at), text.size());
    pieces.emplace_back(text.substr(at, end - at));
    at = end + separator.size();
  }
  while (!pieces.empty() && pieces.back().empty()) pieces.pop_back();
  return pieces;
}

std::string joined_by(const std::vector<std::string>& pieces, std::string_view separator) {
  std::string text;
  for (const std::string& piece : pieces) {
    if (&piece != &pieces.front()) text += separator;
    text += piece;
  }
  return text;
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
