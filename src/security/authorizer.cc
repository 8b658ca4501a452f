#include "security/authorizer.h"

#include <algorithm>

#include "security/address_range.h"
#include "security/identity.h"

namespace taffrail::security {
namespace {

constexpr Operations kEveryOperation = ~Operations{0};

Operations with_all(Operations named) {
  return (named & bit_of(Operation::kAll)) != 0 ? kEveryOperation : named;
}

Operations with_implied(Operations named) {
  using enum Operation;
  if ((named & (bit_of(kRead) | bit_of(kWrite) | bit_of(kDelete) | bit_of(kAlter))) != 0)
    named |= bit_of(kDescribe);
  if ((named & bit_of(kAlterConfigs)) != 0) named |= bit_of(kDescribeConfigs);
  return with_all(named);
}

Operations allowed_to_gateway(ResourceType type, std::string_view name) {
  using enum Operation;
  if (type != ResourceType::kTopic || name != kSchemasTopic) return 0;
  return with_implied(bit_of(kCreate) | bit_of(kAlterConfigs) | bit_of(kRead) | bit_of(kWrite));
}

}  // namespace

Groups groups_of(const Identity& identity, const SecurityConfig& config) {
  return {identity.groups, !identity.token_id.empty() && !config.oauth.groups_claim.empty()};
}

std::string Verdict::text() const {
  switch (reason) {
    case Reason::kSuperUser:
      return "the principal is a super user";
    case Reason::kAllowedByRule:
      return "it is allowed by the rule \"" + rule->text() + "\"";
    case Reason::kNoRules:
      return "the resource has no rules, and everyone may use such resources";
    case Reason::kDeniedByRule:
      return "it is denied by the rule \"" + rule->text() + "\"";
    case Reason::kFixedRight:
      return "it is a right of the gateway's own login";
    case Reason::kNoFixedRight:
      return "the gateway's own login may use only the topic _schemas, and may not delete it";
    case Reason::kNotGranted:
      break;
  }
  return "no rule allows it";
}

Authorizer::Authorizer(const Rules& rules, const SecurityConfig& config, std::string_view principal,
                       std::string_view host, bool is_suspended, Groups groups)
    : rules_(rules),
      config_(config),
      principal_(principal),
      host_(host),
      allows_without_rules_(config.allow_without_rules && !is_suspended),
      groups_(groups) {}

void Authorizer::each_principal(ResourceType type, const auto& visit) const {
  visit(principal_, true);
  visit(kEveryUser, true);
  // A token may name hundreds of groups, of which few have rules. The others are skipped.
  for (auto own = groups_.names.begin(); own != groups_.names.end();) {
    const std::string_view ruled = rules_.first_principal(type, *own);
    if (ruled.empty()) break;
    if (ruled == *own) visit(ruled, true);
    own = std::lower_bound(own + 1, groups_.names.end(), ruled);
  }
  if (!groups_.are_unknown) return;
  for (std::string_view group = rules_.first_principal(type, kGroupPrefix);
       group.starts_with(kGroupPrefix); group = rules_.next_principal(type, group))
    visit(group, false);
}

bool Authorizer::is_super_user() const {
  return std::ranges::find(config_.super_users, principal_) != config_.super_users.end();
}

bool Authorizer::is_from(std::string_view rule_host, Permission permission) const {
  if (rule_host == kWildcard) return true;
  if (host_ == kRelayedHost) return permission == Permission::kDeny;
  if (rule_host == host_) return !host_.empty();
  const std::optional<AddressRange> range = AddressRange::parse(rule_host);
  // An address of IPv6 may end with a zone, as in "fe80::1%eth0".
  const std::optional<IpAddress> address = parse_ip(host_.substr(0, host_.find('%')));
  return range && address && range->contains(*address);
}

Rules::Named Authorizer::named_in(const Rules::Hosts& hosts) const {
  Rules::Named all;
  for (const auto& [host, named] : hosts) {
    if (named.allowed != 0 && is_from(host, Permission::kAllow)) all.allowed |= named.allowed;
    if (named.denied != 0 && is_from(host, Permission::kDeny)) all.denied |= named.denied;
  }
  return all;
}

// Without `literals_too`, the result is that for all names with the prefix `name`.
Rules::Named Authorizer::named_for(ResourceType type, std::string_view name,
                                   bool literals_too) const {
  Rules::Named all;
  each_principal(type, [&](std::string_view principal, bool may_allow) {
    const auto add = [&](PatternType pattern, const std::string& key, const Rules::Hosts& hosts) {
      if (!literals_too && pattern == PatternType::kLiteral && key != kWildcard) return;
      const Rules::Named named = named_in(hosts);
      if (may_allow) all.allowed |= named.allowed;
      all.denied |= named.denied;
    };
    rules_.each_applying(principal, type, name, std::cref(add));
  });
  return all;
}

Operations Authorizer::allowed(ResourceType type, std::string_view name) const {
  if (principal_ == kGatewayPrincipal) return allowed_to_gateway(type, name);
  if (is_super_user() || (allows_without_rules_ && !rules_.covers(type, name)))
    return kEveryOperation;
  const Rules::Named named = named_for(type, name, true);
  return with_implied(named.allowed) & ~with_all(named.denied);
}

bool Authorizer::allows_on_any(Operation operation, ResourceType type) const {
  if (principal_ == kGatewayPrincipal) return allows({operation, type, kSchemasTopic});
  // Kafka tries this very name first, which serves super users and resources without rules.
  if (allows({operation, type, "hardcode"})) return true;
  bool found = false;
  const auto look = [&](PatternType pattern, const std::string& name, const Rules::Hosts& hosts) {
    if (found || (with_all(named_in(hosts).allowed) & bit_of(operation)) == 0) return;
    // The wildcard is cancelled only by a wildcard, and a prefix only by a prefix of it.
    const bool literal = pattern == PatternType::kLiteral;
    const std::string_view resource = literal && name == kWildcard ? std::string_view() : name;
    found = (with_all(named_for(type, resource, literal).denied) & bit_of(operation)) == 0;
  };
  each_principal(type, [&](std::string_view principal, bool may_allow) {
    if (may_allow) rules_.each_of(principal, type, std::cref(look));
  });
  return found;
}

Verdict Authorizer::explain(const Right& right) const {
  using enum Verdict::Reason;
  if (principal_ == kGatewayPrincipal) return {allows(right) ? kFixedRight : kNoFixedRight};
  if (is_super_user()) return {kSuperUser};
  if (allows_without_rules_ && !rules_.covers(right.type, right.name)) return {kNoRules};
  Verdict verdict{kNotGranted, Rule{right.type, PatternType::kLiteral, std::string(right.name),
                                    std::string(principal_), "*", right.operation}};
  each_principal(right.type, [&](std::string_view principal, bool may_allow) {
    for (const Rule& rule : rules_.matching(
             {right.type, PatternType::kMatch, std::string(right.name), std::string(principal)})) {
      const bool denies = rule.permission == Permission::kDeny;
      const Operations named = bit_of(rule.operation);
      if (!is_from(rule.host, rule.permission) ||
          ((denies ? with_all(named) : with_implied(named)) & bit_of(right.operation)) == 0)
        continue;
      if (denies && verdict.reason != kDeniedByRule) verdict = {kDeniedByRule, rule};
      if (may_allow && verdict.reason == kNotGranted) verdict = {kAllowedByRule, rule};
    }
  });
  return verdict;
}

}  // namespace taffrail::security
