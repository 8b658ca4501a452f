// What one client may do, decided as Kafka's StandardAuthorizer does. A super user may do
// everything. Otherwise a rule that denies wins over any rule that allows. Allowing Read, Write,
// Delete or Alter also allows Describe, and allowing AlterConfigs also allows DescribeConfigs.
// The rules of the client's groups count as its own.
// The rights of kGatewayPrincipal are fixed, and no rule or setting changes them.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "security/config.h"
#include "security/rules.h"

namespace taffrail::security {

/// Stands for the address of a client whose requests a gateway relays. A rule that names a host
/// then applies if it denies, and never if it allows, so the client has only the rights that it
/// would have at every address.
inline constexpr std::string_view kRelayedHost = "(relayed)";

struct Identity;

/// The groups of a client. If they are unknown, a rule of any group applies if it denies, and never
/// if it allows, so the client has only the rights that it would have in every group.
struct Groups {
  std::span<const std::string> names = {};  ///< As Identity::groups.
  bool are_unknown = false;
};
/// Only the issuer knows the present groups of a delegation token's owner. The result refers to
/// `identity`.
Groups groups_of(const Identity& identity, const SecurityConfig& config);

struct Verdict {
  enum class Reason : uint8_t {
    kSuperUser,
    kAllowedByRule,
    kNoRules,  ///< The resource has no rules, and SecurityConfig::allow_without_rules is set.
    kDeniedByRule,
    kNotGranted,
    kFixedRight,  ///< This reason and the next are only for kGatewayPrincipal.
    kNoFixedRight,
  };
  Reason reason = Reason::kNotGranted;
  /// The deciding rule. With kNotGranted: the narrowest rule for any host that would grant the
  /// right.
  std::optional<Rule> rule = {};

  bool allowed() const {
    return reason != Reason::kDeniedByRule && reason != Reason::kNotGranted &&
           reason != Reason::kNoFixedRight;
  }
  /// A clause such as "no rule allows it". Names are escaped.
  std::string text() const;
};

/// It refers to its arguments, and is cheap to make. SecurityConfig::acls is the caller's business.
class Authorizer {
 public:
  /// `host` is the client's address. If it is empty, only the rules for every host apply.
  /// `is_suspended` overrides SecurityConfig::allow_without_rules.
  Authorizer(const Rules& rules, const SecurityConfig& config, std::string_view principal,
             std::string_view host, bool is_suspended = false, Groups groups = {});

  Operations allowed(ResourceType type, std::string_view name) const;
  bool allows(const Right& right) const {
    return (allowed(right.type, right.name) & bit_of(right.operation)) != 0;
  }
  /// Whether the operation is allowed on at least one resource of the type, which need not exist.
  /// It reads all the client's rules of that type.
  bool allows_on_any(Operation operation, ResourceType type) const;
  /// The same decision as allows(), with its reason.
  Verdict explain(const Right& right) const;

 private:
  bool is_super_user() const;
  /// Calls `visit(principal, may_allow)` for each principal whose rules of the type may apply.
  void each_principal(ResourceType type, const auto& visit) const;
  bool is_from(std::string_view rule_host, Permission permission) const;
  Rules::Named named_in(const Rules::Hosts& hosts) const;
  Rules::Named named_for(ResourceType type, std::string_view name, bool literals_too) const;

  const Rules& rules_;
  const SecurityConfig& config_;
  std::string_view principal_;
  std::string_view host_;
  bool allows_without_rules_;
  Groups groups_;
};

}  // namespace taffrail::security
