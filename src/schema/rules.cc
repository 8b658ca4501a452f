#include "schema/rules.h"

#include <fmt/core.h>

#include "json/json.h"

namespace taffrail::schema {

Result<bool> check_write_rules(int32_t id, std::string_view rule_set) {
  if (rule_set.empty()) return false;
  const json::Value parsed = TRY(json::parse(rule_set));
  bool skips_condition = false;
  for (const std::string_view list : {"domainRules", "encodingRules"}) {
    const json::Value* rules = parsed.find(list);
    if (rules == nullptr || rules->array() == nullptr) continue;
    for (const json::Value& rule : *rules->array()) {
      const auto has = [&](std::string_view name, const json::Value& value) {
        return rule.find(name) != nullptr && *rule.find(name) == value;
      };
      if (has("disabled", true) || has("mode", "READ")) continue;
      if (!has("kind", "CONDITION"))
        return fail(Errc::kInvalid,
                    fmt::format("schema {} has a rule that encrypts or transforms records, and "
                                "rules are not run here; write with a serializer that runs them",
                                id));
      skips_condition = true;
    }
  }
  return skips_condition;
}

}  // namespace taffrail::schema
