#include "queue/filter_spec.h"

namespace taffrail::queue {

Result<FilterSpec> FilterSpec::parse(std::string_view text) {
  constexpr std::string_view kOfHeader = "header.";
  const size_t equals = text.find('=');
  const std::string_view subject = text.substr(0, equals);
  const bool is_header = subject.starts_with(kOfHeader) && subject != kOfHeader;
  if (equals == std::string_view::npos || (subject != "key" && !is_header))
    return fail(Errc::kInvalid, "a filter must be key=EXPRESSION or header.NAME=EXPRESSION");
  // A dot also matches a newline. Otherwise "key=.*" would drop records.
  std::optional<Regex> expression = Regex::compile("(?s)" + std::string(text.substr(equals + 1)));
  if (!expression)
    return fail(Errc::kInvalid, "the regular expression is invalid in RE2, or too complex");
  FilterSpec spec{std::nullopt, *std::move(expression)};
  if (is_header) spec.header = subject.substr(kOfHeader.size());
  return spec;
}

}  // namespace taffrail::queue
