// Access rules as Kafka defines them (KIP-11, KIP-140, KIP-290, KIP-1276), with Kafka's numbers.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace taffrail::security {

// kAny and kMatch occur only in filters.
enum class ResourceType : int8_t {
  kAny = 1,
  kTopic = 2,
  kGroup = 3,
  kCluster = 4,
  kTransactionalId = 5,
  kDelegationToken = 6,
  kUser = 7,
};
enum class PatternType : int8_t { kAny = 1, kMatch = 2, kLiteral = 3, kPrefixed = 4 };
enum class Operation : int8_t {
  kAny = 1,
  kAll = 2,
  kRead = 3,
  kWrite = 4,
  kCreate = 5,
  kDelete = 6,
  kAlter = 7,
  kDescribe = 8,
  kClusterAction = 9,
  kDescribeConfigs = 10,
  kAlterConfigs = 11,
  kIdempotentWrite = 12,
  kCreateTokens = 13,
  kDescribeTokens = 14,
  kTwoPhaseCommit = 15,
};
enum class Permission : int8_t { kAny = 1, kDeny = 2, kAllow = 3 };

inline constexpr std::string_view kClusterName = "kafka-cluster";
/// Every resource of a type, as a literal name; or every host.
inline constexpr std::string_view kWildcard = "*";
inline constexpr std::string_view kEveryUser = "User:*";

/// One bit for each Operation, as in the authorized operations of responses.
using Operations = uint32_t;
constexpr Operations bit_of(Operation operation) { return 1u << static_cast<int>(operation); }
/// The operations that exist on a type of resource.
Operations operations_of(ResourceType type);

struct Rule {
  ResourceType type = ResourceType::kTopic;
  PatternType pattern = PatternType::kLiteral;
  std::string name = {};
  std::string principal = {};  ///< With its type: "User:billing".
  /// "*", an address, or a range such as "10.0.0.0/8". Host names are not resolved.
  std::string host = "*";
  Operation operation = Operation::kAll;
  Permission permission = Permission::kAllow;

  auto operator<=>(const Rule&) const = default;
  /// "Allow User:billing Read on Topic orders from any host". Names are escaped.
  std::string text() const;
};

/// Selects rules. A field that is absent or kAny selects every value. With PatternType::kMatch,
/// `name` selects the literal, wildcard and prefixed rules that apply to a resource of that name.
struct RuleFilter {
  ResourceType type = ResourceType::kAny;
  PatternType pattern = PatternType::kAny;
  std::optional<std::string> name = {};
  std::optional<std::string> principal = {};
  std::optional<std::string> host = {};
  Operation operation = Operation::kAny;
  Permission permission = Permission::kAny;

  bool matches(const Rule& rule) const;
  bool operator==(const RuleFilter&) const = default;
};

/// An operation on one resource. It refers to the name, and does not own it.
struct Right {
  Operation operation;
  ResourceType type;
  std::string_view name;

  /// "Write on Topic orders", "Alter on the cluster". The name is escaped.
  std::string text() const;
};
constexpr Right on_cluster(Operation operation) {
  return {operation, ResourceType::kCluster, kClusterName};
}

/// The message for a rule that cannot be stored, or a filter that cannot be used. Enumerations
/// may hold any number.
std::optional<std::string> why_invalid(const Rule& rule);
std::optional<std::string> why_invalid(const RuleFilter& filter);

/// The names in Kafka's manual: "TransactionalId", "Prefixed", "DescribeConfigs", "Allow". A number
/// without a meaning is "Unknown".
std::string_view name_of(ResourceType type);
std::string_view name_of(PatternType pattern);
std::string_view name_of(Operation operation);
std::string_view name_of(Permission permission);
/// A name as Kafka's tools print it: "DescribeConfigs" gives "DESCRIBE_CONFIGS".
std::string constant_name(std::string_view name);
/// These ignore case, '_' and '-'.
std::optional<ResourceType> parse_resource_type(std::string_view name);
std::optional<PatternType> parse_pattern_type(std::string_view name);
std::optional<Operation> parse_operation(std::string_view name);
std::optional<Permission> parse_permission(std::string_view name);

}  // namespace taffrail::security
