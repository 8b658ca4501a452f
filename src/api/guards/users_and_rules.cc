// Guards of the requests about ACLs and SCRAM credentials. Their handlers audit the changes.
#include <set>

#include "api/guards/lists.h"
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/create_acls.h"
#include "protocol/messages/delete_acls.h"
#include "protocol/messages/describe_acls.h"
#include "protocol/messages/describe_user_scram_credentials.h"

namespace taffrail::handlers {

Ruling<protocol::DescribeAclsResponse> describes_cluster(Guard& guard,
                                                         protocol::DescribeAclsRequest&) {
  const auto denial = guard.check(on_cluster(Operation::kDescribe));
  if (!denial) return {};
  return guard.filled<protocol::DescribeAclsResponse>(*denial);
}

Ruling<protocol::DescribeUserScramCredentialsResponse> describes_cluster(
    Guard& guard, protocol::DescribeUserScramCredentialsRequest& message) {
  const auto denial = guard.check(on_cluster(Operation::kDescribe));
  if (!denial) return {};
  auto response = guard.filled<protocol::DescribeUserScramCredentialsResponse>(*denial);
  // Kafka leaves the names empty.
  response.results.resize(message.users ? message.users->size() : 0);
  for (auto& result : response.results) guard.fill(result, *denial);
  return response;
}

Ruling<protocol::CreateAclsResponse> alters_cluster_strictly(Guard& guard,
                                                             protocol::CreateAclsRequest& message) {
  const auto denial = guard.check_strictly(on_cluster(Operation::kAlter));
  if (!denial) return {};
  protocol::CreateAclsResponse response;
  response.results.resize(message.creations.size());
  for (auto& result : response.results) guard.fill(result, *denial);
  return response;
}

Ruling<protocol::DeleteAclsResponse> alters_cluster_strictly(Guard& guard,
                                                             protocol::DeleteAclsRequest& message) {
  const auto denial = guard.check_strictly(on_cluster(Operation::kAlter));
  if (!denial) return {};
  protocol::DeleteAclsResponse response;
  response.filter_results.resize(message.filters.size());
  for (auto& result : response.filter_results) guard.fill(result, *denial);
  return response;
}

Ruling<protocol::AlterUserScramCredentialsResponse> alters_cluster_strictly(
    Guard& guard, protocol::AlterUserScramCredentialsRequest& message) {
  const auto denial = guard.check_strictly(on_cluster(Operation::kAlter));
  if (!denial) return {};
  std::set<std::string_view> users;
  for (const auto& deletion : message.deletions) users.insert(deletion.name);
  for (const auto& upsertion : message.upsertions) users.insert(upsertion.name);
  if (!message.logout.empty()) users.insert(message.logout);
  protocol::AlterUserScramCredentialsResponse response;
  for (const std::string_view user : users) {
    response.results.emplace_back().user = user;
    guard.fill(response.results.back(), *denial);
  }
  return response;
}

}  // namespace taffrail::handlers
