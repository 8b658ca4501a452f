#include "sim/kafka/access/plain_rules.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::sim {
namespace {

bool rule_covers(const security::Rule& rule, const Right& right) {
  if (rule.type != right.type) return false;
  if (rule.pattern == security::PatternType::kPrefixed) return right.name.starts_with(rule.name);
  return rule.name == "*" || rule.name == right.name;
}

bool rule_names(const security::Rule& rule, const Asker& asker) {
  if (!rule.principal.starts_with("Group:"))
    return rule.principal == asker.principal || rule.principal == "User:*";
  if (asker.is_delegated) return rule.permission == security::Permission::kDeny;
  return std::ranges::count(asker.groups, rule.principal.substr(6)) > 0;
}

// Only a rule that allows an operation implies others.
bool implies(security::Operation granted, security::Operation wanted) {
  using enum security::Operation;
  if (wanted == kDescribe)
    return granted == kRead || granted == kWrite || granted == kDelete || granted == kAlter;
  return wanted == kDescribeConfigs && granted == kAlterConfigs;
}

// Tries a name that no rule has, and for each rule a name that it covers.
bool has_right_on_any(std::span<const security::Rule> rules, const Asker& asker,
                      const Right& right) {
  const auto has_on = [&](std::string name) {
    return has_right(rules, asker, {right.operation, right.type, std::move(name)});
  };
  return has_on("?") || std::ranges::any_of(rules, [&](const security::Rule& rule) {
           return has_on(rule.name +
                         (rule.pattern == security::PatternType::kPrefixed ? "?" : "")) &&
                  rule.type == right.type;
         });
}

}  // namespace

std::string Right::text() const {
  if (name.empty()) return fmt::format("{} on any {}", name_of(operation), name_of(type));
  return fmt::format("{} on {} {}", name_of(operation), name_of(type), name);
}

bool has_right(std::span<const security::Rule> rules, const Asker& asker, const Right& right) {
  if (asker.is_super_user) return true;
  if (right.name.empty()) return has_right_on_any(rules, asker, right);
  bool covered = false;
  bool allowed = false;
  for (const security::Rule& rule : rules) {
    if (!rule_covers(rule, right)) continue;
    covered = true;
    if (!rule_names(rule, asker)) continue;
    if (rule.host != asker.host && rule.host != "*") continue;
    const bool named =
        rule.operation == right.operation || rule.operation == security::Operation::kAll;
    if (rule.permission == security::Permission::kDeny && named) return false;
    if (rule.permission == security::Permission::kAllow)
      allowed = allowed || named || implies(rule.operation, right.operation);
  }
  return allowed || (!covered && asker.allow_without_rules);
}

}  // namespace taffrail::sim
