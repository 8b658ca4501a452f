#include "controller/mirror/denials.h"

#include <fmt/core.h>

#include <vector>

#include "base/text/strings.h"

namespace taffrail {

void find_missing_denials(const security::Rules& from, const security::Rules& own,
                          const std::string& original, const std::string& copy,
                          std::set<security::Rule>& missing) {
  const auto denials_on = [](const std::string& name) {
    return security::RuleFilter{.type = security::ResourceType::kTopic,
                                .pattern = security::PatternType::kMatch,
                                .name = name,
                                .permission = security::Permission::kDeny};
  };
  for (security::Rule rule : from.matching(denials_on(original))) {
    if (own.contains(rule) && denials_on(copy).matches(rule)) continue;
    rule.pattern = security::PatternType::kLiteral;
    rule.name = copy;
    if (!own.contains(rule)) missing.insert(std::move(rule));
  }
}

Result<> check_denials_stay(const MirrorRecord& mirror, const std::set<security::Rule>& missing) {
  if (missing.empty() || !mirror.spec.copies_access || mirror.was_promoted) return {};
  std::vector<std::string> texts;
  texts.reserve(missing.size());
  for (const security::Rule& rule : missing) texts.push_back('"' + rule.text() + '"');
  return fail(Errc::kInvalid,
              fmt::format("the new topics need the denials of their originals, which mirror {} "
                          "would remove; first add these rules at its source: {}",
                          mirror.spec.name, joined_up_to(10, texts)));
}

}  // namespace taffrail
