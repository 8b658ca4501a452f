#include "cli/access/refusals.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "admin/access/grants.h"
#include "cli/with_cluster.h"
#include "client/admin/access_admin.h"
#include "client/security.h"

namespace taffrail::cli {

using security::Operation;
using security::ResourceType;

namespace {

Needs needs_on_each(Operation operation, ResourceType type, const std::vector<std::string>& names) {
  Needs needs;
  for (const std::string& name : names) needs.push_back({operation, type, name});
  return needs;
}

/// With a certificate or a token, only the broker knows the user's name.
std::string own_user(const client::Cluster& cluster) {
  const client::ClientSecurity* own = cluster.options().connection.security.get();
  if (own == nullptr) return "ANONYMOUS";
  return own->user.empty() || own->is_delegation_token ? "USER" : own->user;
}

/// The needs on the refused type of resource, without those that the brokers report as met.
std::set<Need> missing_needs(Task& task, client::Cluster& cluster, Needs needs, ResourceType type) {
  // A producer without Write on any topic is refused its producer id, with the code of the cluster.
  if (std::ranges::count(needs, type, &Need::type) > 0)
    std::erase_if(needs, [&](const Need& need) { return need.type != type; });
  const Instant deadline = cluster.runtime().now() + 2_s;
  std::set<Need> missing(needs.begin(), needs.end());
  std::erase_if(missing, [&](const Need& need) {
    const auto held = client::AccessAdmin(cluster).own_rights(task, need.type, need.name, deadline);
    return (held.value_or(0) & bit_of(need.operation)) != 0;
  });
  return missing;
}

std::string step_after_refusal(const std::set<Need>& needs, const std::string& user) {
  if (needs.empty()) return "the audit log of the brokers names the missing right";
  std::vector<std::string> rights;
  std::string commands;
  for (const Need& need : needs) {
    const std::string pattern = need.name + (need.is_prefix ? "*" : "");
    const security::Right right{need.operation, need.type, pattern};
    rights.push_back(
        need.name == security::kWildcard
            ? fmt::format("{} on every {}", name_of(need.operation), name_of(need.type))
            : right.text());
    commands +=
        "\n    " +
        admin::acl_command("grant", {.type = need.type,
                                     .pattern = need.is_prefix ? security::PatternType::kPrefixed
                                                               : security::PatternType::kLiteral,
                                     .name = need.name,
                                     .principal = "User:" + user,
                                     .operation = need.operation});
  }
  return fmt::format("this command needs {}. An administrator can run:{}",
                     fmt::join(rights, " and "), commands);
}

}  // namespace

Needs needs_on_topics(Operation operation, const std::vector<std::string>& topics) {
  return needs_on_each(operation, ResourceType::kTopic, topics);
}

Needs needs_on_groups(Operation operation, const std::vector<std::string>& groups) {
  return needs_on_each(operation, ResourceType::kGroup, groups);
}

Needs needs_on_txn(Operation operation, const std::string& id) {
  return {{operation, ResourceType::kTransactionalId, id}};
}

Needs needs_on_cluster(Operation operation) {
  return {{operation, ResourceType::kCluster, std::string(security::kClusterName)}};
}

Needs needs_to_see_all() {
  return needs_on_cluster(Operation::kDescribe) + needs_on_topics(Operation::kDescribe, {"*"});
}

Needs operator+(Needs first, const Needs& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

// The client's errors carry Kafka's name of the code.
std::optional<ResourceType> refused_resource(const Error& error) {
  using enum protocol::ErrorCode;
  if (error.code != Errc::kRefused) return std::nullopt;
  for (const auto& [code, type] :
       {std::pair{kTopicAuthorizationFailed, ResourceType::kTopic},
        {kGroupAuthorizationFailed, ResourceType::kGroup},
        {kTransactionalIdAuthorizationFailed, ResourceType::kTransactionalId},
        {kClusterAuthorizationFailed, ResourceType::kCluster}})
    if (client::kafka_code(error) == code) return type;
  return std::nullopt;
}

Result<ExitCode> with_cluster(
    Task& task, Session& session, const Needs& needs,
    const std::function<Result<ExitCode>(client::Cluster&, Instant deadline)>& body) {
  return with_cluster(task, session, [&](client::Cluster& cluster, Instant deadline) {
    const Result<ExitCode> code = body(cluster, deadline);
    if (const auto type = code ? std::nullopt : refused_resource(code.error());
        type && !needs.empty())
      session.out.suggest(
          step_after_refusal(missing_needs(task, cluster, needs, *type), own_user(cluster)));
    return code;
  });
}

Result<> refuse_partial_view(Task& task, client::Cluster& cluster) {
  const Result<> visible =
      client::AccessAdmin(cluster).check_that_all_is_visible(task, cluster.runtime().now() + 2_s);
  if (!visible && visible.error().code == Errc::kRefused) return visible;
  return {};
}

}  // namespace taffrail::cli
