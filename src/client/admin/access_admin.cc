#include "client/admin/access_admin.h"

#include <set>

#include "client/admin/admin_calls.h"
#include "client/coordinator_link.h"
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/create_acls.h"
#include "protocol/messages/delete_acls.h"
#include "protocol/messages/describe_acls.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_groups.h"
#include "protocol/messages/describe_user_scram_credentials.h"
#include "protocol/messages/metadata.h"
#include "security/scram.h"

namespace taffrail::client {

using calls::verdict;
using protocol::ErrorCode;
using security::Rule;
using security::RuleFilter;

namespace {

constexpr size_t kRulesSortedInPlace = 10'000;

/// Sends `request`, and returns what `read` makes of the response.
template <class Request, class Read>
auto ask_about_access(Task& task, Cluster& cluster, std::optional<BrokerId> broker,
                      const Request& request, Instant deadline, Read read) {
  const auto once = [&]() -> decltype(read(typename Request::Response())) {
    return read(TRY(cluster.call(task, broker, request, deadline)));
  };
  return broker ? once() : calls::until_level_allows(task, cluster, deadline, once);
}

Result<> verdict_on_rules(const auto& answer) {
  Result<> result = verdict(answer, "access rules");
  if (answer.error_code == ErrorCode::kSecurityDisabled) result.error().code = Errc::kUnsupported;
  return result;
}

template <class Filter>
Filter filter_on_wire(const RuleFilter& filter) {
  return {.resource_type_filter = static_cast<int8_t>(filter.type),
          .resource_name_filter = filter.name,
          .pattern_type_filter = static_cast<int8_t>(filter.pattern),
          .principal_filter = filter.principal,
          .host_filter = filter.host,
          .operation = static_cast<int8_t>(filter.operation),
          .permission_type = static_cast<int8_t>(filter.permission)};
}

Rule rule_from_wire(const auto& resource, const auto& entry) {
  return {static_cast<security::ResourceType>(resource.resource_type),
          static_cast<security::PatternType>(resource.pattern_type),
          resource.resource_name,
          entry.principal,
          entry.host,
          static_cast<security::Operation>(entry.operation),
          static_cast<security::Permission>(entry.permission_type)};
}

}  // namespace

Result<std::vector<Rule>> AccessAdmin::rules(Task& task, const RuleFilter& filter, Instant deadline,
                                             std::optional<BrokerId> broker) {
  const auto read = [](const protocol::DescribeAclsResponse& answer) -> Result<std::vector<Rule>> {
    TRY(verdict_on_rules(answer));
    std::vector<Rule> all;
    for (const auto& resource : answer.resources)
      for (const auto& entry : resource.acls) all.push_back(rule_from_wire(resource, entry));
    return all;
  };
  std::vector<Rule> all =
      TRY(ask_about_access(task, cluster_, broker,
                           filter_on_wire<protocol::DescribeAclsRequest>(filter), deadline, read));
  // A gateway must serve its other callers while a long list is sorted.
  if (all.size() > kRulesSortedInPlace)
    cluster_.runtime().compute(task, [&] { std::ranges::sort(all); });
  else
    std::ranges::sort(all);
  return all;
}

Result<> AccessAdmin::add_rules(Task& task, const std::vector<Rule>& rules, Instant deadline) {
  protocol::CreateAclsRequest request;
  for (const Rule& rule : rules)
    request.creations.push_back({static_cast<int8_t>(rule.type), rule.name,
                                 static_cast<int8_t>(rule.pattern), rule.principal, rule.host,
                                 static_cast<int8_t>(rule.operation),
                                 static_cast<int8_t>(rule.permission)});
  const auto read = [&](const protocol::CreateAclsResponse& answer) -> Result<> {
    if (answer.results.size() != rules.size()) return mismatched_response("CreateAcls");
    for (const auto& result : answer.results) TRY(verdict_on_rules(result));
    return {};
  };
  return ask_about_access(task, cluster_, {}, request, deadline, read);
}

Result<std::vector<Rule>> AccessAdmin::remove_rules(Task& task,
                                                    const std::vector<RuleFilter>& filters,
                                                    Instant deadline) {
  protocol::DeleteAclsRequest request;
  for (const RuleFilter& filter : filters)
    request.filters.push_back(filter_on_wire<protocol::DeleteAclsRequest::Filter>(filter));
  std::set<Rule> removed;
  const auto read = [&](const protocol::DeleteAclsResponse& answer) -> Result<> {
    if (answer.filter_results.size() != filters.size()) return mismatched_response("DeleteAcls");
    for (const auto& result : answer.filter_results) {
      TRY(verdict_on_rules(result));
      for (const auto& match : result.matching_acls) {
        TRY(verdict_on_rules(match));
        removed.insert(rule_from_wire(match, match));
      }
    }
    return {};
  };
  TRY(ask_about_access(task, cluster_, {}, request, deadline, read));
  return std::vector(removed.begin(), removed.end());
}

Result<StoredUsers> AccessAdmin::users(Task& task, const std::optional<std::string>& name,
                                       Instant deadline, std::optional<BrokerId> broker) {
  protocol::DescribeUserScramCredentialsRequest request;
  if (name) request.users->emplace_back().name = *name;
  const auto read =
      [](const protocol::DescribeUserScramCredentialsResponse& answer) -> Result<StoredUsers> {
    TRY(verdict(answer, "users"));
    StoredUsers all;
    for (const auto& result : answer.results) {
      if (result.error_code == ErrorCode::kResourceNotFound) continue;
      TRY(verdict(result, "users"));
      for (const auto& each : result.credential_infos) {
        const auto hash = static_cast<security::ScramHash>(each.mechanism);
        if (hash != security::ScramHash::kSha256 && hash != security::ScramHash::kSha512)
          return fail(Errc::kUnsupported, "a user has a password of an unknown SCRAM mechanism");
        all[result.user][hash] = each.iterations;
      }
    }
    return all;
  };
  return ask_about_access(task, cluster_, broker, request, deadline, read);
}

Result<> AccessAdmin::change_passwords(Task& task, const std::string& user,
                                       const std::vector<PasswordChange>& changes,
                                       Instant deadline) {
  protocol::AlterUserScramCredentialsRequest request;
  for (const PasswordChange& change : changes) {
    const auto mechanism = static_cast<int8_t>(change.hash);
    if (!change.password) {
      request.deletions.push_back({user, mechanism});
      continue;
    }
    if (change.iterations < security::kIterationsMin ||
        change.iterations > security::kIterationsMax)
      return fail(Errc::kInvalid,
                  fmt::format("Too {} iterations: {} to {} are allowed",
                              change.iterations < security::kIterationsMin ? "few" : "many",
                              security::kIterationsMin, security::kIterationsMax));
    const std::string salt = security::new_salt(cluster_.runtime().entropy());
    std::string salted;
    cluster_.runtime().compute(task, [&] {
      salted = security::salted_password(change.hash, *change.password, salt, change.iterations);
    });
    request.upsertions.push_back(
        {user, mechanism, change.iterations, Slice(as_bytes(salt)), Slice(as_bytes(salted))});
  }
  const auto read = [](const protocol::AlterUserScramCredentialsResponse& answer) -> Result<> {
    if (answer.results.size() != 1) return mismatched_response("AlterUserScramCredentials");
    return verdict(answer.results[0], "users");
  };
  return ask_about_access(task, cluster_, {}, request, deadline, read);
}

Result<WallTime> AccessAdmin::log_out(Task& task, const std::string& user, Instant deadline) {
  const protocol::AlterUserScramCredentialsRequest request{.logout = user};
  const auto read =
      [](const protocol::AlterUserScramCredentialsResponse& answer) -> Result<WallTime> {
    if (answer.results.empty())
      return fail(Errc::kUnsupported, "a logout needs Taffrail 0.5 or later on every broker");
    TRY(verdict(answer.results[0], "logout"));
    return WallTime{answer.logout_ms};
  };
  return ask_about_access(task, cluster_, {}, request, deadline, read);
}

Result<WallTime> AccessAdmin::last_logout(Task& task, const std::string& user, Instant deadline,
                                          BrokerId broker) {
  protocol::DescribeUserScramCredentialsRequest request{.include_logouts = true};
  request.users->emplace_back().name = user;
  const auto answer = TRY(cluster_.call(task, broker, request, deadline));
  TRY(verdict(answer, "users"));
  if (answer.results.size() != 1) return mismatched_response("DescribeUserScramCredentials");
  return WallTime{answer.results[0].logout_ms};
}

Result<security::Operations> AccessAdmin::own_rights(Task& task, security::ResourceType type,
                                                     const std::string& name, Instant deadline) {
  int32_t reported = 0;
  if (type == security::ResourceType::kCluster) {
    protocol::DescribeClusterRequest request;
    request.include_cluster_authorized_operations = true;
    reported = TRY(cluster_.call_any(task, request, deadline)).cluster_authorized_operations;
  } else if (type == security::ResourceType::kTopic) {
    protocol::MetadataRequest request;
    request.topics.emplace().emplace_back().name = name;
    request.allow_auto_topic_creation = false;
    request.include_topic_authorized_operations = true;
    const auto answer = TRY(cluster_.call_any(task, request, deadline));
    if (!answer.topics.empty()) reported = answer.topics[0].topic_authorized_operations;
  } else if (type == security::ResourceType::kGroup) {
    const FoundCoordinator found = TRY(find_coordinator(task, cluster_, name, deadline));
    if (found.error != ErrorCode::kNone) return 0;
    const auto connection = TRY(cluster_.connect(task, found.node, deadline));
    const protocol::DescribeGroupsRequest request{{name}, true};
    // Later versions report an error, and no rights, unless a classic group has that name.
    const auto answer = TRY(connection->call(task, request, deadline, 5));
    if (!answer.groups.empty()) reported = answer.groups[0].authorized_operations;
  }
  return static_cast<security::Operations>(std::max(reported, 0));
}

Result<> AccessAdmin::check_that_all_is_visible(Task& task, Instant deadline) {
  protocol::DescribeClusterRequest request;
  request.include_cluster_authorized_operations = true;
  const auto read = [](const protocol::DescribeClusterResponse& answer) -> Result<> {
    TRY(verdict(answer, "DescribeCluster"));
    const int32_t rights = answer.cluster_authorized_operations;
    if (rights == protocol::kNoAuthorizedOperations ||
        (static_cast<security::Operations>(rights) & bit_of(security::Operation::kDescribe)) != 0)
      return {};
    return std::unexpected(
        kafka_error(ErrorCode::kClusterAuthorizationFailed, "the cluster may not be described"));
  };
  TRY(ask_about_access(task, cluster_, {}, request, deadline, read));
  // No topic can have this name. A broker checks the right before the name.
  const std::string every(security::kWildcard);
  TRY(cluster_.refresh(task, {every}, deadline));
  const TopicView* probe = cluster_.find_topic(every);
  if (probe == nullptr || probe->error != ErrorCode::kTopicAuthorizationFailed) return {};
  return std::unexpected(kafka_error(probe->error, "some topics may be hidden from this client"));
}

}  // namespace taffrail::client
