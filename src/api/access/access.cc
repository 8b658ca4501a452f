#include "api/access/access.h"

#include <fmt/core.h>

#include <map>

#include "api/access/audit.h"
#include "api/context.h"
#include "net/server.h"
#include "runtime/log.h"
#include "security/authorizer.h"
#include "security/identity.h"

namespace taffrail {

using security::AclMode;
using security::Operations;
using security::ResourceType;
using security::Right;

namespace {

const NoteKind kNoteRefusal("api.refuse");

}  // namespace

/// A connection's rights on the topics that it has used. A change of its identity or of
/// host_for_rules() drops them.
struct KnownRights {
  static constexpr size_t kTopicsMax = 64;
  static constexpr size_t kNameBytesMax = 249;
  int64_t revision = 0;
  bool is_suspended = false;
  std::map<std::string, Operations, std::less<>> topics;
};

Access::Access(BrokerContext& broker, ConnectionInfo& connection, std::string_view request)
    : broker_(broker), connection_(&connection), host_(connection.peer.host), request_(request) {}

Access::Access(BrokerContext& broker, const security::Identity& identity, std::string_view host,
               std::string_view request)
    : broker_(broker), identity_(&identity), host_(host), request_(request) {}

std::string_view host_for_rules(const ConnectionInfo& connection) {
  if (connection.software_name == security::kRelayingSoftware) return security::kRelayedHost;
  return connection.peer.host;
}

AclMode Access::mode() const {
  if (principal() == security::kGatewayPrincipal) return AclMode::kEnforce;
  return broker_.config().security.acls;
}

bool Access::is_on() const { return mode() != AclMode::kOff; }

// A re-authentication replaces the connection's identity, so it is looked up each time.
const security::Identity* Access::identity() const {
  return connection_ ? connection_->identity.get() : identity_;
}

std::string_view Access::principal() const {
  return identity() == nullptr ? std::string_view() : identity()->principal;
}

security::Authorizer Access::authorizer() const {
  return {broker_.controller().image().rules(),
          broker_.config().security,
          principal(),
          connection_ != nullptr ? host_for_rules(*connection_) : host_,
          broker_.is_open_access_suspended(),
          groups_of(*identity(), broker_.config().security)};
}

Operations Access::allowed(ResourceType type, std::string_view name) const {
  if (principal().empty()) return 0;
  if (connection_ == nullptr || type != ResourceType::kTopic ||
      name.size() > KnownRights::kNameBytesMax)
    return authorizer().allowed(type, name);
  std::shared_ptr<KnownRights>& known = connection_->rights.known;
  const int64_t revision = broker_.controller().image().rules_revision();
  const bool is_suspended = broker_.is_open_access_suspended();
  if (!known || known->revision != revision || known->is_suspended != is_suspended)
    known = std::make_shared<KnownRights>(KnownRights{revision, is_suspended, {}});
  if (const auto it = known->topics.find(name); it != known->topics.end()) return it->second;
  const Operations operations = authorizer().allowed(type, name);
  if (known->topics.size() < KnownRights::kTopicsMax) known->topics.emplace(name, operations);
  return operations;
}

bool Access::has(const Right& right) const {
  return !is_on() || (allowed(right.type, right.name) & bit_of(right.operation)) != 0;
}

bool Access::has_on_any(security::Operation operation, ResourceType type) const {
  return !is_on() || (!principal().empty() && authorizer().allows_on_any(operation, type));
}

bool Access::check(const Right& right, bool enforced) const {
  if (has(right)) return true;
  const std::string reason =
      principal().empty() ? "the client has not logged in" : authorizer().explain(right).text();
  broker_.runtime().note(kNoteRefusal, [&](Note& note) {
    note.says("{} {} for {} by the rules of entry {}: {}", enforced ? "refuses" : "would refuse",
              right.text(), escaped(principal()), broker_.controller().image().rules_revision(),
              reason);
  });
  broker_.audit().refusal({principal(), host_}, request_, right.text(), reason, enforced);
  return !enforced;
}

bool Access::permits(const Right& right) const { return check(right, mode() == AclMode::kEnforce); }

bool Access::permits_strictly(const Right& right) const { return check(right, true); }

bool Access::is_super_user() const {
  const Right any = security::on_cluster(security::Operation::kAlter);
  return !is_on() || (!principal().empty() &&
                      authorizer().explain(any).reason == security::Verdict::Reason::kSuperUser);
}

bool Access::permits_super_user(std::string_view what) const {
  if (is_super_user()) return true;
  broker_.audit().refusal({principal(), host_}, request_, std::string(what),
                          "it needs a super user", true);
  return false;
}

bool Access::shows(const Right& right) const { return mode() != AclMode::kEnforce || has(right); }

int32_t Access::operations(ResourceType type, std::string_view name) const {
  Operations operations = operations_of(type);
  if (mode() == AclMode::kEnforce) operations &= allowed(type, name);
  return static_cast<int32_t>(operations);
}

int32_t Access::cluster_operations() const {
  if (!shows(security::on_cluster(security::Operation::kDescribe))) return 0;
  return operations(ResourceType::kCluster, security::kClusterName);
}

std::string Access::refusal_text(const Right& right) const {
  return fmt::format("{} needs {}.{}", escaped(principal()), right.text(),
                     broker_.is_open_access_suspended()
                         ? " allow.everyone.if.no.acl.found is suspended; see the broker's log."
                         : "");
}

void Access::audit_change(std::string_view what) const {
  if (!is_on() && (principal().empty() || principal() == security::kAnonymous)) return;
  broker_.audit().change({principal(), host_}, request_, what);
}

}  // namespace taffrail
