#include "protocol/messages/create_acls.h"

#include "api/access/access.h"
#include "api/access/rule_changes.h"
#include "api/access/strictness.h"
#include "api/routing/pace.h"
#include "security/patterns.h"

namespace taffrail::handlers {
namespace {

// Kafka stores a Deny that matches nothing, and its author believes that access has ended.
std::optional<std::string> why_denial_is_refused(const Request& request, const Access& access,
                                                 const security::Rule& rule) {
  if (rule.permission != security::Permission::kDeny) return std::nullopt;
  const std::optional<std::string> why = why_no_wildcard(rule);
  const bool refuses =
      why && refuses_if_strict(request.broker, {access.principal(), request.connection.peer.host},
                               "CreateAcls", "a Deny that can match");
  return refuses ? why : std::nullopt;
}

protocol::CreateAclsResponse create_rules(Task& task, const Request& request,
                                          const std::vector<security::Rule>& rules) {
  const Access access(request.broker, request.connection, "CreateAcls");
  Pace pace(task);
  protocol::CreateAclsResponse response;
  CreateRulesCommand command;
  for (const security::Rule& rule : rules) {
    pace.step(kStepsPerAuditLine);
    if (auto why = why_denial_is_refused(request, access, rule)) {
      response.results.push_back({protocol::ErrorCode::kInvalidRequest, std::move(why), {}});
      continue;
    }
    response.results.emplace_back();
    access.audit_change("add the rule \"" + rule.text() + "\"");
    command.rules.push_back(rule);
  }
  const std::vector<ItemReply> items =
      change_rules(task, request.broker, command, command.rules.size());
  auto item = items.begin();
  for (auto& result : response.results) {
    if (result.error_code != protocol::ErrorCode::kNone) continue;
    result = {item->error, message_of(*item), {}};
    ++item;
  }
  return response;
}

}  // namespace

Outcome<protocol::CreateAclsResponse> create_acls(const Request& request,
                                                  protocol::CreateAclsRequest message) {
  using Response = protocol::CreateAclsResponse;
  // Rules that are not enforced must not appear to be accepted.
  if (!has_authorizer(request.broker))
    return Response{
        .results = std::vector<Response::Result>(
            message.creations.size(), {protocol::ErrorCode::kSecurityDisabled, kNoAuthorizer, {}})};
  std::vector<security::Rule> rules;
  for (auto& asked : message.creations)
    rules.push_back({static_cast<security::ResourceType>(asked.resource_type),
                     static_cast<security::PatternType>(asked.resource_pattern_type),
                     std::move(asked.resource_name), std::move(asked.principal),
                     std::move(asked.host), static_cast<security::Operation>(asked.operation),
                     static_cast<security::Permission>(asked.permission_type)});
  return Outcome<Response>::later(
      [request, all = std::move(rules)](Task& task) { return create_rules(task, request, all); });
}

}  // namespace taffrail::handlers
