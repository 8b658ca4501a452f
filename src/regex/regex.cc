#include "regex/regex.h"

#include <re2/re2.h>

#include <algorithm>

namespace taffrail {
namespace {

constexpr size_t kExpressionBytesMax = 8192;
constexpr int kInstructionsMax = 5000;
constexpr int kWideClassesMax = 8;
constexpr int kRepetitionsMax = 2000;
/// Compiling takes time in proportion to the square of the optional parts that follow each other.
constexpr int kOperatorsMax = 1000;

// Whether the character that `text` begins with may lie beyond Latin-1. Octal escapes reach \777.
bool may_be_wide(std::string_view text) {
  const bool octal = text.size() > 1 && text[0] == '\\' && text[1] >= '4' && text[1] <= '7';
  return octal || static_cast<uint8_t>(text[0]) >= 0x80 || text.starts_with("\\x{");
}

// RE2 limits only the program. Before that, its parser spells out each class of Unicode characters
// and each counted repetition, so these are counted in the text. The counts may be too high.
bool is_cheap_to_parse(std::string_view expression) {
  if (expression.size() > kExpressionBytesMax) return false;
  const auto is_operator = [](char c) { return c == '?' || c == '*' || c == '+'; };
  if (std::ranges::count_if(expression, is_operator) > kOperatorsMax) return false;
  int wide_classes = 0;
  int repetitions = 0;
  for (size_t i = 0; i + 1 < expression.size(); ++i) {
    const std::string_view rest = expression.substr(i + 1);
    if (expression[i] == '\\' && (rest[0] == 'p' || rest[0] == 'P')) ++wide_classes;
    if (expression[i] == '-' && may_be_wide(rest)) ++wide_classes;
    if (expression[i] != '{') continue;
    int number = 0;
    int largest = 0;
    for (const char c : rest.substr(0, rest.find_first_not_of("0123456789,"))) {
      number = c == ',' ? 0 : std::min(number * 10 + (c - '0'), kRepetitionsMax);
      largest = std::max(largest, number);
    }
    repetitions += largest;
  }
  return wide_classes <= kWideClassesMax && repetitions <= kRepetitionsMax;
}

}  // namespace

std::optional<Regex> Regex::compile(const std::string& expression) {
  if (!is_cheap_to_parse(expression)) return std::nullopt;
  RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  options.set_max_mem(1 << 20);
  auto compiled = std::make_shared<const RE2>(expression, options);
  if (!compiled->ok() || compiled->ProgramSize() > kInstructionsMax) return std::nullopt;
  return Regex(std::move(compiled));
}

bool Regex::matches(std::string_view name) const {
  return RE2::FullMatch({name.data(), name.size()}, *compiled_);
}

int64_t Regex::work_to_match(std::string_view name) const {
  return int64_t{compiled_->ProgramSize()} * (std::ssize(name) + 1);
}

int64_t Regex::work_to_compile() const {
  return 100 * (compiled_->ProgramSize() + std::ssize(compiled_->pattern()));
}

}  // namespace taffrail
