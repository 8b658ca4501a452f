#include "controller/mirror/filters.h"

#include "regex/regex.h"
#include "security/identity.h"

namespace taffrail {

bool passes_filters(const MirrorSpec& spec, std::string_view name) {
  const auto matches = [&](const std::string& text) {
    const std::optional<Regex> pattern = Regex::compile(text);
    return pattern && pattern->matches(name);
  };
  return !name.starts_with("__") && matches(spec.topics) && !matches(spec.exclude);
}

bool copies_schemas(const MirrorSpec& spec) {
  return spec.prefix.empty() && passes_filters(spec, security::kSchemasTopic);
}

}  // namespace taffrail
