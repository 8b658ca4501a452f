// DescribeAcls reports the rules of the broker that is asked, once all its shards enforce them. A
// client that asks every broker can thus wait for a revocation.
#include "protocol/messages/describe_acls.h"

#include "api/access/rule_changes.h"
#include "api/routing/pace.h"

namespace taffrail::handlers {

using protocol::DescribeAclsResponse;
using protocol::ErrorCode;

namespace {

// The rules are sorted by resource.
DescribeAclsResponse by_resource(std::vector<security::Rule> rules, Pace& pace) {
  DescribeAclsResponse response;
  auto& resources = response.resources;
  for (security::Rule& rule : rules) {
    pace.step();
    const auto type = static_cast<int8_t>(rule.type);
    const auto pattern = static_cast<int8_t>(rule.pattern);
    if (resources.empty() || resources.back().resource_type != type ||
        resources.back().pattern_type != pattern || resources.back().resource_name != rule.name)
      resources.push_back({type, std::move(rule.name), pattern, {}, {}});
    resources.back().acls.push_back({std::move(rule.principal),
                                     std::move(rule.host),
                                     static_cast<int8_t>(rule.operation),
                                     static_cast<int8_t>(rule.permission),
                                     {}});
  }
  return response;
}

}  // namespace

Outcome<DescribeAclsResponse> describe_acls(const Request& request,
                                            protocol::DescribeAclsRequest message) {
  // Mirroring tools and consoles ask for ACLs, and continue without them on this error.
  if (!has_authorizer(request.broker))
    return DescribeAclsResponse{.error_code = ErrorCode::kSecurityDisabled,
                                .error_message = kNoAuthorizer};
  security::RuleFilter filter = rule_filter_of(message);
  if (auto why = why_invalid(filter))
    return DescribeAclsResponse{.error_code = ErrorCode::kInvalidRequest,
                                .error_message = std::move(why)};
  return Outcome<DescribeAclsResponse>::later(
      [&broker = request.broker,
       filter = std::move(filter)](Task& task) -> std::optional<DescribeAclsResponse> {
        // A response is counted only when it is whole, so a shard builds one at a time.
        const Result<Mutex::Lock> alone = broker.memory().building().lock(task);
        if (!alone) return std::nullopt;
        Pace pace(task);
        DescribeAclsResponse response =
            by_resource(broker.controller().image().rules().matching(filter), pace);
        if (await_all_shards(task, broker)) return response;
        return DescribeAclsResponse{.error_code = ErrorCode::kRequestTimedOut,
                                    .error_message = "A shard of this broker does not respond."};
      });
}

}  // namespace taffrail::handlers
