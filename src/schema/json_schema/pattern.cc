#include "schema/json_schema/pattern.h"

#include <re2/re2.h>

#include <algorithm>

namespace taffrail::schema::json_schema {
namespace {

constexpr size_t kPatternSizeMax = 4096;

/// RE2 writes ECMAScript's \uXXXX as \x{XXXX}.
std::string in_re2_syntax(std::string_view text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    const std::string_view rest = text.substr(i);
    if (rest.starts_with("\\u") && rest.size() >= 6 && rest[2] != '{') {
      out.append("\\x{").append(rest.substr(2, 4)).append("}");
      i += 5;
    } else if (rest[0] == '\\') {
      out += rest.starts_with("\\u{") ? "\\x" : rest.substr(0, 2);
      ++i;
    } else {
      out += rest[0];
    }
  }
  return out;
}

/// RE2 limits only the compiled program. Before that, its parser spells out each class of Unicode
/// characters and each counted repetition, so this estimates them from the text.
size_t cost_of_parsing(std::string_view text) {
  size_t cost = 16 * text.size();
  size_t count = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    const std::string_view rest = text.substr(i);
    if (rest.starts_with("\\p") || rest.starts_with("\\P")) cost += 16'384;
    // Folding the case of a wide range visits each of its letters.
    if (rest[0] == '-' && rest.size() > 1 && (rest[1] == '\\' || (rest[1] & 0x80) != 0))
      cost += 8192;
    if (rest[0] == '}') cost += 128 * count;
    if (rest[0] >= '0' && rest[0] <= '9')
      count = std::min<size_t>(count * 10 + static_cast<size_t>(rest[0] - '0'), 1000);
    else if (rest[0] != ',')
      count = 0;
  }
  return cost;
}

}  // namespace

Result<Pattern> Pattern::compile(std::string_view text, Budget& budget) {
  Pattern pattern;
  pattern.text_ = text;
  if (text.size() > kPatternSizeMax) return pattern;
  const std::string translated = in_re2_syntax(text);
  RE2::Options options;
  options.set_log_errors(false);
  options.set_never_capture(true);
  // RE2 fills its allowance with cached states, so a small pattern gets a small allowance.
  for (const size_t memory_bytes : {16u << 10, 64u << 10}) {
    if (!budget.spend(memory_bytes + cost_of_parsing(text))) break;
    options.set_max_mem(static_cast<int64_t>(memory_bytes));
    auto compiled = std::make_shared<const RE2>(translated, options);
    const RE2::ErrorCode code = compiled->error_code();
    if (code == RE2::ErrorMissingParen || code == RE2::ErrorUnexpectedParen)
      return fail(Errc::kInvalid, "has unbalanced parentheses");
    if (code == RE2::ErrorTrailingBackslash) return fail(Errc::kInvalid, "ends with a backslash");
    if (code == RE2::ErrorPatternTooLarge) continue;
    if (!compiled->ok()) break;
    // Compiling takes time in proportion to the square of the optional parts in a row.
    const auto size = static_cast<size_t>(compiled->ProgramSize());
    budget.spend(size * size / 16);
    pattern.compiled_ = std::move(compiled);
    break;
  }
  return pattern;
}

std::optional<bool> Pattern::search(std::string_view subject, Budget& budget) const {
  if (compiled_ == nullptr) return std::nullopt;
  const auto size = static_cast<size_t>(compiled_->ProgramSize());
  if (!budget.spend(4 + size * (subject.size() + 1) / 32)) return std::nullopt;
  return RE2::PartialMatch({subject.data(), subject.size()}, *compiled_);
}

}  // namespace taffrail::schema::json_schema
