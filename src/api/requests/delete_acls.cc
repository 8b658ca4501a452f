#include "protocol/messages/delete_acls.h"

#include <fmt/core.h>

#include "api/access/access.h"
#include "api/access/rule_changes.h"
#include "api/routing/pace.h"
#include "runtime/log.h"

namespace taffrail::handlers {

using protocol::DeleteAclsResponse;

namespace {

std::string rule_filter_text(const security::RuleFilter& filter) {
  const auto text = [](const std::optional<std::string>& field) {
    return field ? "\"" + escaped(*field) + "\"" : "Any";
  };
  return fmt::format("type={} pattern={} name={} principal={} host={} operation={} permission={}",
                     security::name_of(filter.type), security::name_of(filter.pattern),
                     text(filter.name), text(filter.principal), text(filter.host),
                     security::name_of(filter.operation), security::name_of(filter.permission));
}

DeleteAclsResponse::MatchingAcl deleted_acl(const security::Rule& rule) {
  return {.resource_type = static_cast<int8_t>(rule.type),
          .resource_name = rule.name,
          .pattern_type = static_cast<int8_t>(rule.pattern),
          .principal = rule.principal,
          .host = rule.host,
          .operation = static_cast<int8_t>(rule.operation),
          .permission_type = static_cast<int8_t>(rule.permission)};
}

}  // namespace

Outcome<DeleteAclsResponse> delete_acls(const Request& request,
                                        protocol::DeleteAclsRequest message) {
  if (!has_authorizer(request.broker))
    return DeleteAclsResponse{.filter_results = std::vector<DeleteAclsResponse::FilterResult>(
                                  message.filters.size(),
                                  {protocol::ErrorCode::kSecurityDisabled, kNoAuthorizer, {}, {}})};
  DeleteRulesCommand command;
  for (const auto& asked : message.filters) command.filters.push_back(rule_filter_of(asked));
  return Outcome<DeleteAclsResponse>::later(
      [&broker = request.broker, command = std::move(command),
       access = Access(request.broker, request.connection, "DeleteAcls")](Task& task) {
        Pace pace(task);
        // The filters are audited first, because the reply may never come.
        for (const security::RuleFilter& filter : command.filters) {
          access.audit_change("remove the rules with " + rule_filter_text(filter));
          pace.step(kStepsPerAuditLine);
        }
        DeleteAclsResponse response;
        for (const ItemReply& item : change_rules(task, broker, command, command.filters.size())) {
          auto& out = response.filter_results.emplace_back();
          out.error_code = item.error;
          out.error_message = message_of(item);
          for (const security::Rule& rule : item.rules) {
            out.matching_acls.push_back(deleted_acl(rule));
            access.audit_change("remove the rule \"" + rule.text() + "\"");
            pace.step(kStepsPerAuditLine);
          }
        }
        return response;
      });
}

}  // namespace taffrail::handlers
