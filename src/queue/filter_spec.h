// The value of taffrail.share.filter, which says what records a share group takes.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "regex/regex.h"

namespace taffrail::queue {

struct FilterSpec {
  std::optional<std::string> header;  ///< The name of the header to match; nothing: the key.
  Regex expression;

  /// Reads "key=EXPRESSION" or "header.NAME=EXPRESSION". The name ends at the first "=". It costs
  /// Regex::work_to_compile(). Errors: kInvalid, with the reason.
  static Result<FilterSpec> parse(std::string_view text);
};

}  // namespace taffrail::queue
