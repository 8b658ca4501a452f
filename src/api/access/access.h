// The one place where a broker asks whether a client has a right. It honours `security.acls`, uses
// the rules that this shard has applied, and writes refusals to the audit log.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "security/acl.h"

namespace taffrail {

class BrokerContext;
struct ConnectionInfo;

namespace security {
class Authorizer;
struct Identity;
enum class AclMode : uint8_t;
}  // namespace security

/// The address by which rules judge a connection: its peer's, or security::kRelayedHost.
std::string_view host_for_rules(const ConnectionInfo& connection);

constexpr security::Right on_topic(security::Operation operation, std::string_view name) {
  return {operation, security::ResourceType::kTopic, name};
}
constexpr security::Right on_group_id(security::Operation operation, std::string_view name) {
  return {operation, security::ResourceType::kGroup, name};
}
constexpr security::Right on_transactional_id(security::Operation operation,
                                              std::string_view name) {
  return {operation, security::ResourceType::kTransactionalId, name};
}

/// The work of one event in the audit log (api/routing/pace.h).
inline constexpr size_t kStepsPerAuditLine = 20;

/// It refers to its arguments, and is cheap to make. Nothing here waits. Each call reads the
/// present rules.
class Access {
 public:
  /// `request` names the request in the audit log. A connection without an identity has no rights.
  Access(BrokerContext& broker, ConnectionInfo& connection, std::string_view request);
  /// For a client of another protocol, at the address `host`.
  Access(BrokerContext& broker, const security::Identity& identity, std::string_view host,
         std::string_view request);

  /// False with `security.acls = "off"`; then everything is permitted. The rights of the gateway's
  /// own login are enforced in every mode.
  bool is_on() const;
  /// For a right that the request needs. A refusal is audited. With "warn" it returns true.
  bool permits(const security::Right& right) const;
  /// The same, but "warn" refuses too: for changes of users and rules.
  bool permits_strictly(const security::Right& right) const;
  /// For a request that no rule can allow. `what` names it in the audit log. "warn" refuses too.
  bool permits_super_user(std::string_view what) const;
  /// The same without an audit.
  bool is_super_user() const;
  /// For leaving items out of a list, which is not audited. With "warn" it returns true.
  bool shows(const security::Right& right) const;
  /// What the rules say, also with "warn", and without an audit: for the first of two rights of
  /// which a request needs either.
  bool has(const security::Right& right) const;
  /// Like has(), for at least one resource of the type.
  bool has_on_any(security::Operation operation, security::ResourceType type) const;
  /// The authorized operations that a response reports.
  int32_t operations(security::ResourceType type, std::string_view name) const;
  /// Those of the cluster are reported only to a client that may describe it.
  int32_t cluster_operations() const;

  /// The error message for a refusal: "User:billing needs Write on Topic orders."
  std::string refusal_text(const security::Right& right) const;
  /// Audits a change that the client may ask for, as Audit::change. It does nothing for an
  /// anonymous client while the rules are off.
  void audit_change(std::string_view what) const;
  /// Empty for a connection without an identity.
  std::string_view principal() const;

 private:
  security::AclMode mode() const;
  const security::Identity* identity() const;
  /// Only for a client with an identity.
  security::Authorizer authorizer() const;
  security::Operations allowed(security::ResourceType type, std::string_view name) const;
  bool check(const security::Right& right, bool enforced) const;

  BrokerContext& broker_;
  ConnectionInfo* connection_ = nullptr;
  const security::Identity* identity_ = nullptr;
  std::string_view host_;
  std::string_view request_;
};

}  // namespace taffrail
