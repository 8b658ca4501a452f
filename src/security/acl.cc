#include "security/acl.h"

#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>
#include <span>

#include "base/text/strings.h"
#include "runtime/log.h"
#include "security/address_range.h"

namespace taffrail::security {
namespace {

// Each list begins with the value 1.
using EnumNames = std::span<const std::string_view>;
constexpr std::string_view kResourceTypeNames[] = {
    "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"};
constexpr std::string_view kPatternTypeNames[] = {"Any", "Match", "Literal", "Prefixed"};
constexpr std::string_view kOperationNames[] = {"Any",           "All",
                                                "Read",          "Write",
                                                "Create",        "Delete",
                                                "Alter",         "Describe",
                                                "ClusterAction", "DescribeConfigs",
                                                "AlterConfigs",  "IdempotentWrite",
                                                "CreateTokens",  "DescribeTokens",
                                                "TwoPhaseCommit"};
constexpr std::string_view kPermissionNames[] = {"Any", "Deny", "Allow"};
constexpr std::string_view kUnknownName = "Unknown";

std::string_view enum_name(EnumNames names, auto value) {
  const int number = static_cast<int>(value);
  return number < 1 || number > std::ssize(names) ? kUnknownName
                                                  : names[static_cast<size_t>(number - 1)];
}

std::string folded_name(std::string_view name) {
  std::string out;
  for (const char c : name)
    if (c != '_' && c != '-') out += upper_case(c);
  return out;
}

template <class Enum>
std::optional<Enum> parse_enum(EnumNames names, std::string_view name) {
  const auto found = std::ranges::find(names, folded_name(name), folded_name);
  if (found == names.end()) return std::nullopt;
  return static_cast<Enum>(found - names.begin() + 1);
}

constexpr Operations bits_of(std::initializer_list<Operation> operations) {
  Operations bits = 0;
  for (const Operation operation : operations) bits |= bit_of(operation);
  return bits;
}

std::string resource_text(ResourceType type, std::string_view name) {
  if (type == ResourceType::kCluster && name == kClusterName) return "the cluster";
  return fmt::format("{} {}", name_of(type), escaped(name));
}

}  // namespace

Operations operations_of(ResourceType type) {
  using enum Operation;
  switch (type) {
    case ResourceType::kTopic:
      return bits_of(
          {kRead, kWrite, kCreate, kDelete, kAlter, kDescribe, kDescribeConfigs, kAlterConfigs});
    case ResourceType::kGroup:
      return bits_of({kRead, kDelete, kDescribe, kDescribeConfigs, kAlterConfigs});
    case ResourceType::kCluster:
      return bits_of({kCreate, kAlter, kDescribe, kClusterAction, kDescribeConfigs, kAlterConfigs,
                      kIdempotentWrite});
    case ResourceType::kTransactionalId:
      return bits_of({kWrite, kDescribe, kTwoPhaseCommit});
    case ResourceType::kDelegationToken:
      return bits_of({kDescribe});
    case ResourceType::kUser:
      return bits_of({kCreateTokens, kDescribeTokens});
    case ResourceType::kAny:
      break;
  }
  return 0;
}

std::string Rule::text() const {
  const std::string resource =
      pattern == PatternType::kPrefixed
          ? fmt::format("every {} that begins with {}", name_of(type), escaped(name))
      : name == kWildcard ? fmt::format("every {}", name_of(type))
                          : resource_text(type, name);
  return fmt::format("{} {} {} on {} from {}", name_of(permission), escaped(principal),
                     name_of(operation), resource, host == kWildcard ? "any host" : escaped(host));
}

std::string Right::text() const {
  return fmt::format("{} on {}", name_of(operation), resource_text(type, name));
}

bool RuleFilter::matches(const Rule& rule) const {
  if (type != ResourceType::kAny && type != rule.type) return false;
  if (operation != Operation::kAny && operation != rule.operation) return false;
  if (permission != Permission::kAny && permission != rule.permission) return false;
  if ((principal && *principal != rule.principal) || (host && *host != rule.host)) return false;
  if (pattern != PatternType::kMatch)
    return (pattern == PatternType::kAny || pattern == rule.pattern) &&
           (!name || *name == rule.name);
  if (!name) return true;
  if (rule.pattern == PatternType::kPrefixed) return name->starts_with(rule.name);
  return rule.name == *name || rule.name == kWildcard;
}

std::optional<std::string> why_invalid(const Rule& rule) {
  const auto invalid = [](std::string_view field, auto value) {
    return fmt::format("Invalid {} {}", field, constant_name(name_of(value)));
  };
  const auto is_definite = [](auto value) {
    return name_of(value) != kUnknownName && value != decltype(value)::kAny;
  };
  if (!is_definite(rule.type)) return invalid("resourceType", rule.type);
  if (!is_definite(rule.pattern) || rule.pattern == PatternType::kMatch)
    return invalid("patternType", rule.pattern);
  if (!is_definite(rule.operation)) return invalid("operation", rule.operation);
  if (!is_definite(rule.permission)) return invalid("permissionType", rule.permission);
  if (rule.type == ResourceType::kCluster && rule.name != kClusterName)
    return fmt::format("The only valid name for the CLUSTER resource is {}", kClusterName);
  if (rule.name.empty()) return "Invalid empty resource name";
  if (!rule.principal.contains(':'))
    return fmt::format("The principal {} has no type. Write it as User:NAME.",
                       escaped(rule.principal));
  if (rule.host.contains('/') && !AddressRange::parse(rule.host))
    return fmt::format("The host {} is not a range of addresses such as 10.0.0.0/8.",
                       escaped(rule.host));
  return std::nullopt;
}

std::optional<std::string> why_invalid(const RuleFilter& filter) {
  if (name_of(filter.type) == kUnknownName || name_of(filter.pattern) == kUnknownName)
    return "Unknown patternFilter.";
  if (name_of(filter.operation) == kUnknownName || name_of(filter.permission) == kUnknownName)
    return "Unknown entryFilter.";
  return std::nullopt;
}

std::string_view name_of(ResourceType type) { return enum_name(kResourceTypeNames, type); }
std::string_view name_of(PatternType pattern) { return enum_name(kPatternTypeNames, pattern); }
std::string_view name_of(Operation operation) { return enum_name(kOperationNames, operation); }
std::string_view name_of(Permission permission) { return enum_name(kPermissionNames, permission); }

std::string constant_name(std::string_view name) {
  std::string out;
  for (const char c : name) {
    if (!out.empty() && c == upper_case(c)) out += '_';
    out += upper_case(c);
  }
  return out;
}

std::optional<ResourceType> parse_resource_type(std::string_view name) {
  return parse_enum<ResourceType>(kResourceTypeNames, name);
}
std::optional<PatternType> parse_pattern_type(std::string_view name) {
  return parse_enum<PatternType>(kPatternTypeNames, name);
}
std::optional<Operation> parse_operation(std::string_view name) {
  return parse_enum<Operation>(kOperationNames, name);
}
std::optional<Permission> parse_permission(std::string_view name) {
  return parse_enum<Permission>(kPermissionNames, name);
}

}  // namespace taffrail::security
