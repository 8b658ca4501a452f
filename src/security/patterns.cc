#include "security/patterns.h"

#include <fmt/core.h>

#include "base/printable.h"

namespace taffrail::security {

std::optional<std::string> why_no_wildcard(const Rule& rule) {
  // A certificate's subject may have a star elsewhere, as in CN=*.example.org.
  if (rule.principal.ends_with('*') && rule.principal != kEveryUser)
    return fmt::format(
        "{} would match nobody, because a principal cannot be a prefix; name each one, "
        "or {} for all users",
        printable(rule.principal), kEveryUser);
  if (rule.type == ResourceType::kTopic && rule.name.contains('*') &&
      (rule.name != kWildcard || rule.pattern != PatternType::kLiteral))
    return fmt::format("{} would match no topic; use a prefixed pattern without the *",
                       printable(rule.name));
  return std::nullopt;
}

}  // namespace taffrail::security
