// Goal: the index of rules decides as a plain list does, after any sequence of changes.
// Method: random rules from a few names that are prefixes of each other, and a model that scans.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <set>

#include "base/random.h"
#include "security/authorizer.h"

namespace taffrail::security {
namespace {

using RuleList = std::set<Rule>;

struct RuleDraws {
  template <class T>
  T one_of(std::initializer_list<T> values) {
    return values.begin()[random.below(values.size())];
  }
  std::string name() {
    if (random.chance(1, 12)) return "*";
    std::string out(1 + random.below(4), 'a');
    for (char& c : out) c = one_of({'a', 'b'});
    return out;
  }
  Operation operation() {
    using enum Operation;
    return one_of({kAll, kRead, kWrite, kWrite, kDescribe, kDescribeConfigs, kAlterConfigs});
  }
  Rule rule() {
    Rule out;
    out.type = one_of({ResourceType::kTopic, ResourceType::kTopic, ResourceType::kGroup});
    out.pattern = one_of({PatternType::kLiteral, PatternType::kPrefixed});
    out.name = name();
    out.principal = one_of({"User:a", "User:b", "User:*"});
    out.host = one_of({"*", "*", "10.0.0.1", "10.0.0.0/30", "10.0.1.1"});
    out.operation = operation();
    out.permission = one_of({Permission::kAllow, Permission::kAllow, Permission::kDeny});
    return out;
  }
  CounterRandom random;
};

// The model's client is User:a at 10.0.0.1.
bool is_for_client(const Rule& rule) {
  return rule.principal != "User:b" && rule.host != "10.0.1.1";
}

bool applies_to(const Rule& rule, ResourceType type, std::string_view name) {
  if (rule.type != type) return false;
  return rule.pattern == PatternType::kPrefixed ? name.starts_with(rule.name)
                                                : rule.name == name || rule.name == "*";
}

bool list_allows(const RuleList& list, bool open, const Right& right) {
  using enum Operation;
  bool any = false;
  bool allowed = false;
  for (const Rule& rule : list) {
    if (!applies_to(rule, right.type, right.name)) continue;
    any = true;
    if (!is_for_client(rule)) continue;
    const bool named = rule.operation == kAll || rule.operation == right.operation;
    if (rule.permission == Permission::kDeny && named) return false;
    const bool implied =
        (right.operation == kDescribe && (rule.operation == kRead || rule.operation == kWrite)) ||
        (right.operation == kDescribeConfigs && rule.operation == kAlterConfigs);
    if (rule.permission == Permission::kAllow && (named || implied)) allowed = true;
  }
  return allowed || (open && !any);
}

// A name with an ending that no rule has stands for all the names of a prefix.
bool list_allows_writing_any(const RuleList& list, bool open) {
  std::vector<std::string> names = {"hardcode"};
  for (const Rule& rule : list)
    names.push_back(rule.pattern == PatternType::kPrefixed ? rule.name + "!" : rule.name);
  return std::ranges::any_of(names, [&](const std::string& name) {
    return list_allows(list, open && name == "hardcode",
                       {Operation::kWrite, ResourceType::kTopic, name});
  });
}

RC_GTEST_PROP(RuleIndex, EqualsAPlainListAfterRandomChanges, (uint64_t key, bool open)) {
  RuleDraws draws{CounterRandom(key)};
  SecurityConfig config;
  config.allow_without_rules = open;
  Rules rules;
  RuleList list;
  const Authorizer authorizer(rules, config, "User:a", "10.0.0.1");
  for (int step = 0; step < 120; ++step) {
    Rule rule = draws.rule();
    const bool removes = draws.random.chance(2, 5);
    if (!list.empty() && draws.random.chance(removes ? 9 : 3, 10)) {
      const Operation other = rule.operation;
      rule = *std::next(list.begin(), static_cast<int64_t>(draws.random.below(list.size())));
      if (!removes) rule.operation = other;
    }
    if (removes)
      RC_ASSERT(rules.remove(rule) == (list.erase(rule) == 1));
    else
      RC_ASSERT(rules.add(rule) == list.insert(rule).second);
    RC_ASSERT(rules.size() == list.size());

    const Rule asked = draws.rule();
    const Right right{asked.operation, asked.type, asked.name};
    const Verdict verdict = authorizer.explain(right);
    RC_ASSERT(authorizer.allows(right) == list_allows(list, open, right));
    RC_ASSERT(verdict.allowed() == list_allows(list, open, right));
    if (verdict.rule)
      RC_ASSERT(list.contains(*verdict.rule) == (verdict.reason != Verdict::Reason::kNotGranted));
    RC_ASSERT(authorizer.allows_on_any(Operation::kWrite, ResourceType::kTopic) ==
              list_allows_writing_any(list, open));

    RuleFilter filter;
    filter.pattern = draws.one_of({PatternType::kAny, PatternType::kMatch, asked.pattern});
    if (draws.random.chance(1, 2)) filter.type = asked.type;
    if (draws.random.chance(1, 2)) filter.name = asked.name;
    if (draws.random.chance(1, 2)) filter.principal = asked.principal;
    std::vector<Rule> selected;
    for (const Rule& each : list)
      if (filter.matches(each)) selected.push_back(each);
    RC_ASSERT(rules.matching(filter) == selected);
  }
  Rules anew;
  for (const Rule& rule : list) anew.add(rule);
  RC_ASSERT(anew == rules);
}

}  // namespace
}  // namespace taffrail::security
