// The regular expressions of `pattern` and `patternProperties`, matched by RE2.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "schema/json_schema/budget.h"

namespace re2 {
class RE2;
}

namespace taffrail::schema::json_schema {

class Pattern {
 public:
  /// `budget` is charged about a step for each byte of memory that the pattern may ever use. An
  /// expression that is too large, or that uses what RE2 lacks (lookaround, backreferences), is no
  /// error, but cannot be matched. Errors: kInvalid if no dialect would accept it.
  static Result<Pattern> compile(std::string_view text, Budget& budget);

  const std::string& text() const { return text_; }
  /// Whether a part of `subject` matches. Nothing if the pattern cannot be matched, or if `budget`
  /// is exceeded.
  std::optional<bool> search(std::string_view subject, Budget& budget) const;

 private:
  std::string text_;
  std::shared_ptr<const re2::RE2> compiled_;
};

}  // namespace taffrail::schema::json_schema
