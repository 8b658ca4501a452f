#include "protocol/messages/create_acls.h"

#include "api/access/access.h"
#include "api/access/rule_changes.h"
#include "api/routing/pace.h"

namespace taffrail::handlers {

Outcome<protocol::CreateAclsResponse> create_acls(const Request& request,
                                                  protocol::CreateAclsRequest message) {
  using Response = protocol::CreateAclsResponse;
  // Rules that are not enforced must not appear to be accepted.
  if (!has_authorizer(request.broker))
    return Response{
        .results = std::vector<Response::Result>(
            message.creations.size(), {protocol::ErrorCode::kSecurityDisabled, kNoAuthorizer, {}})};
  CreateRulesCommand command;
  for (auto& asked : message.creations)
    command.rules.push_back({static_cast<security::ResourceType>(asked.resource_type),
                             static_cast<security::PatternType>(asked.resource_pattern_type),
                             std::move(asked.resource_name), std::move(asked.principal),
                             std::move(asked.host),
                             static_cast<security::Operation>(asked.operation),
                             static_cast<security::Permission>(asked.permission_type)});
  return Outcome<Response>::later(
      [&broker = request.broker, command = std::move(command),
       access = Access(request.broker, request.connection, "CreateAcls")](Task& task) {
        Pace pace(task);
        for (const security::Rule& rule : command.rules) {
          access.audit_change("add the rule \"" + rule.text() + "\"");
          pace.step(kStepsPerAuditLine);
        }
        Response response;
        for (const ItemReply& item : change_rules(task, broker, command, command.rules.size()))
          response.results.push_back({item.error, message_of(item), {}});
        return response;
      });
}

}  // namespace taffrail::handlers
