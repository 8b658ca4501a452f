#include "security/rules.h"

#include <algorithm>
#include <bit>

namespace taffrail::security {
namespace {

auto& names_of(auto& patterns, PatternType pattern) {
  return pattern == PatternType::kPrefixed ? patterns.prefixed : patterns.literal;
}

auto& mask_of(auto& named, Permission permission) {
  return permission == Permission::kDeny ? named.denied : named.allowed;
}

void visit_named(const auto& patterns, PatternType pattern, std::string_view name,
                 const auto& visit) {
  const auto& names = names_of(patterns, pattern);
  if (const auto it = names.find(name); it != names.end()) visit(pattern, it->first, it->second);
}

void visit_applying(const auto& patterns, std::string_view name, const auto& visit) {
  visit_named(patterns, PatternType::kLiteral, name, visit);
  if (name != kWildcard) visit_named(patterns, PatternType::kLiteral, kWildcard, visit);
  // The last key that does not follow `name` is either its longest prefix, or shares with it a
  // beginning that contains all of its prefixes. So each step shortens `name`.
  while (!name.empty()) {
    auto it = patterns.prefixed.upper_bound(name);
    if (it == patterns.prefixed.begin()) return;
    const std::string& key = (--it)->first;
    const auto shared = static_cast<size_t>(std::ranges::mismatch(key, name).in1 - key.begin());
    if (shared == key.size()) visit(PatternType::kPrefixed, key, it->second);
    name = name.substr(0, shared == key.size() ? shared - 1 : shared);
  }
}

void visit_all(const auto& patterns, const auto& visit) {
  for (const PatternType pattern : {PatternType::kLiteral, PatternType::kPrefixed})
    for (const auto& [name, value] : names_of(patterns, pattern)) visit(pattern, name, value);
}

// Appends the rules of one principal that the filter selects. `rule` has their type and principal.
void collect_rules(const auto& patterns, const RuleFilter& filter, Rule& rule,
                   std::vector<Rule>& out, size_t& steps) {
  const auto visit = [&](PatternType pattern, const std::string& name, const Rules::Hosts& hosts) {
    rule.pattern = pattern;
    rule.name = name;
    for (const auto& [host, named] : hosts) {
      rule.host = host;
      for (const Permission permission : {Permission::kDeny, Permission::kAllow})
        for (Operations left = mask_of(named, permission); left != 0; left &= left - 1) {
          rule.permission = permission;
          rule.operation = static_cast<Operation>(std::countr_zero(left));
          ++steps;
          if (filter.matches(rule)) out.push_back(rule);
        }
    }
  };
  ++steps;
  if (!filter.name) return visit_all(patterns, visit);
  if (filter.pattern == PatternType::kMatch) return visit_applying(patterns, *filter.name, visit);
  visit_named(patterns, PatternType::kLiteral, *filter.name, visit);
  visit_named(patterns, PatternType::kPrefixed, *filter.name, visit);
}

}  // namespace

const Rules::Patterns<Rules::Hosts>* Rules::find(std::string_view principal,
                                                 ResourceType type) const {
  const auto& principals = types_.at(static_cast<size_t>(type)).principals;
  const auto it = principals.find(principal);
  return it == principals.end() ? nullptr : &it->second;
}

bool Rules::contains(const Rule& rule) const {
  const Patterns<Hosts>* patterns = why_invalid(rule) ? nullptr : find(rule.principal, rule.type);
  if (patterns == nullptr) return false;
  const auto& names = names_of(*patterns, rule.pattern);
  const auto hosts = names.find(rule.name);
  if (hosts == names.end()) return false;
  const auto named = hosts->second.find(rule.host);
  return named != hosts->second.end() &&
         (mask_of(named->second, rule.permission) & bit_of(rule.operation)) != 0;
}

bool Rules::add(const Rule& rule) {
  if (why_invalid(rule) || contains(rule)) return false;
  OfType& of_type = types_[static_cast<size_t>(rule.type)];
  Named& named = names_of(of_type.principals[rule.principal], rule.pattern)[rule.name][rule.host];
  mask_of(named, rule.permission) |= bit_of(rule.operation);
  ++names_of(of_type.counts, rule.pattern)[rule.name];
  ++size_;
  text_bytes_ += text_bytes_of(rule);
  return true;
}

bool Rules::remove(const Rule& rule) {
  if (!contains(rule)) return false;
  OfType& of_type = types_[static_cast<size_t>(rule.type)];
  Patterns<Hosts>& patterns = of_type.principals[rule.principal];
  auto& names = names_of(patterns, rule.pattern);
  Hosts& hosts = names[rule.name];
  Named& named = hosts[rule.host];
  mask_of(named, rule.permission) &= ~bit_of(rule.operation);
  if (named == Named()) hosts.erase(rule.host);
  if (hosts.empty()) names.erase(rule.name);
  if (patterns.literal.empty() && patterns.prefixed.empty())
    of_type.principals.erase(rule.principal);
  auto& counts = names_of(of_type.counts, rule.pattern);
  if (--counts[rule.name] == 0) counts.erase(rule.name);
  --size_;
  text_bytes_ -= text_bytes_of(rule);
  return true;
}

std::vector<Rule> Rules::matching(const RuleFilter& filter, size_t* steps) const {
  std::vector<Rule> out;
  size_t uncounted = 0;
  size_t& counted = steps == nullptr ? uncounted : *steps;
  Rule rule;
  for (size_t type = 0; type < types_.size(); ++type) {
    rule.type = static_cast<ResourceType>(type);
    if (filter.type != ResourceType::kAny && filter.type != rule.type) continue;
    const auto& principals = types_[type].principals;
    auto [it, end] = filter.principal ? principals.equal_range(*filter.principal)
                                      : std::pair(principals.begin(), principals.end());
    for (; it != end; ++it) {
      rule.principal = it->first;
      collect_rules(it->second, filter, rule, out, counted);
    }
  }
  std::ranges::sort(out);
  return out;
}

void Rules::each_applying(std::string_view principal, ResourceType type, std::string_view name,
                          const Visit& visit) const {
  if (const auto* patterns = find(principal, type)) visit_applying(*patterns, name, visit);
}

void Rules::each_of(std::string_view principal, ResourceType type, const Visit& visit) const {
  if (const auto* patterns = find(principal, type)) visit_all(*patterns, visit);
}

std::string_view Rules::first_principal(ResourceType type, std::string_view from) const {
  const auto& principals = types_.at(static_cast<size_t>(type)).principals;
  const auto it = principals.lower_bound(from);
  return it == principals.end() ? std::string_view() : it->first;
}

std::string_view Rules::next_principal(ResourceType type, std::string_view after) const {
  const auto& principals = types_.at(static_cast<size_t>(type)).principals;
  const auto it = principals.upper_bound(after);
  return it == principals.end() ? std::string_view() : it->first;
}

bool Rules::covers(ResourceType type, std::string_view name) const {
  bool found = false;
  visit_applying(types_.at(static_cast<size_t>(type)).counts, name,
                 [&](PatternType, const std::string&, size_t) { found = true; });
  return found;
}

std::string Rules::find_example(ResourceType type,
                                const std::function<bool(std::string_view)>& test) const {
  const Patterns<size_t>& all = types_.at(static_cast<size_t>(type)).counts;
  // No longer pattern may apply to the example of a prefix.
  const auto extended = [&](const std::string& prefix) {
    std::string name = prefix + '*';
    while (name.back() != 0 &&
           (all.prefixed.contains(name) || (name != kWildcard && all.literal.contains(name))))
      --name.back();
    return name;
  };
  if (std::string name = extended(""); test(name)) return name;
  for (const auto& [name, count] : all.literal)
    if (test(name)) return name;
  for (const auto& [prefix, count] : all.prefixed)
    if (std::string name = extended(prefix); test(name)) return name;
  return {};
}

}  // namespace taffrail::security
