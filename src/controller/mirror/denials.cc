#include "controller/mirror/denials.h"

#include <fmt/core.h>

#include "base/text/strings.h"

namespace taffrail {

std::string text_of_rules(const std::vector<security::Rule>& rules) {
  std::vector<std::string> texts;
  texts.reserve(rules.size());
  for (const security::Rule& rule : rules) texts.push_back('"' + rule.text() + '"');
  return joined_up_to(10, texts);
}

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
  return fail(Errc::kInvalid,
              fmt::format("the new topics need the denials of their originals, which mirror {} "
                          "would remove; first add these rules at its source: {}",
                          mirror.spec.name, text_of_rules({missing.begin(), missing.end()})));
}

}  // namespace taffrail
