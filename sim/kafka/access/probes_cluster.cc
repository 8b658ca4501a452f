// Requests about the cluster as a whole, and about its rules, users and delegation tokens. Most
// name a broker, topic or feature that does not exist.
#include <algorithm>

#include "base/base64.h"
#include "protocol/messages/add_raft_voter.h"
#include "protocol/messages/alter_client_quotas.h"
#include "protocol/messages/alter_partition_reassignments.h"
#include "protocol/messages/alter_replica_log_dirs.h"
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/create_delegation_token.h"
#include "protocol/messages/delete_acls.h"
#include "protocol/messages/describe_acls.h"
#include "protocol/messages/describe_client_quotas.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/describe_delegation_token.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/describe_quorum.h"
#include "protocol/messages/describe_user_scram_credentials.h"
#include "protocol/messages/elect_leaders.h"
#include "protocol/messages/expire_delegation_token.h"
#include "protocol/messages/get_telemetry_subscriptions.h"
#include "protocol/messages/list_config_resources.h"
#include "protocol/messages/list_partition_reassignments.h"
#include "protocol/messages/push_telemetry.h"
#include "protocol/messages/remove_raft_voter.h"
#include "protocol/messages/renew_delegation_token.h"
#include "protocol/messages/unregister_broker.h"
#include "protocol/messages/unregister_controller.h"
#include "protocol/messages/update_features.h"
#include "sim/kafka/access/access_workload.h"
#include "sim/kafka/access/probes.h"

namespace taffrail::sim {
namespace needs {
namespace {

constexpr BrokerId kAbsentBroker(99);

// For a request whose fields keep their defaults.
template <class Request, Operation kOperation, int16_t kLeastVersion = 0>
AccessProbe on_cluster_probe() {
  return {{Request::kApi.key},
          [](Prober& p) { p.ask(Request(), {cluster(kOperation)}, kLeastVersion); }};
}

template <class Request>
AccessProbe open_probe() {
  return {{Request::kApi.key}, [](Prober& p) { p.ask(Request(), {}); }};
}

void probe_quorum(Prober& p) {
  p.ask(protocol::DescribeQuorumRequest{{{"__cluster_metadata", {{0}}}}}, {cluster(kDescribe)});
}

void probe_membership(Prober& p) {
  const uint64_t which = p.draws.draw(4, "which request");
  if (which == 0) p.ask(protocol::UnregisterBrokerRequest{kAbsentBroker}, {cluster(kAlter)});
  if (which == 1)
    p.ask(protocol::AddRaftVoterRequest{.timeout_ms = 100, .voter_id = kAbsentBroker},
          {cluster(kAlter)});
  if (which == 2)
    p.ask(protocol::RemoveRaftVoterRequest{.voter_id = kAbsentBroker}, {cluster(kAlter)});
  if (which == 3) p.ask(protocol::UnregisterControllerRequest{kAbsentBroker}, {cluster(kAlter)});
}

void probe_features(Prober& p) {
  p.ask(protocol::UpdateFeaturesRequest{500, {{"absent", 1}}}, {cluster(kAlter)});
}

void probe_elections(Prober& p) {
  p.ask(protocol::ElectLeadersRequest{0, {{{"absent", {0}}}}, 500}, {cluster(kAlter)});
}

void probe_reassignments(Prober& p) {
  protocol::AlterPartitionReassignmentsRequest request;
  request.topics.push_back({"absent", {{0, std::nullopt}}});
  p.ask(request, {cluster(kAlter)});
}

void probe_log_dirs(Prober& p) {
  p.ask(protocol::AlterReplicaLogDirsRequest{{{"/absent", {{"absent", {0}}}}}}, {cluster(kAlter)});
}

template <class Request>
void ask_marked(Prober& p, const Request& request, Operation operation, const std::string& mark) {
  p.ask(request, p.version<Request>(), {{"", {cluster(operation)}, mark}});
}

void probe_alter_quotas(Prober& p) {
  const std::string mark = p.zone.judge.new_mark();
  protocol::AlterClientQuotasRequest request;
  request.entries.push_back({{{"client-id", mark}}, {{"producer_byte_rate", 1'000'000}}});
  ask_marked(p, request, kAlterConfigs, mark);
}

void probe_create_rule(Prober& p) {
  const std::string mark = p.zone.judge.new_mark();
  const protocol::CreateAclsRequest request{
      {creation_of({.name = mark, .principal = "User:nobody"})}};
  ask_marked(p, request, kAlter, mark);
}

void probe_delete_rules(Prober& p) {
  const protocol::DeleteAclsRequest request{
      {{1, std::nullopt, 1, "User:nobody", std::nullopt, 1, 1}}};
  p.ask(request, {cluster(kAlter)});
}

// The response lists the rules of one entry of group 0.
void probe_describe_rules(Prober& p) {
  const protocol::DescribeAclsRequest request{1, std::nullopt, 1, std::nullopt, std::nullopt, 1, 1};
  const auto response = p.ask(request, {cluster(kDescribe)});
  if (!response || response->error_code != ErrorCode::kNone) return;
  std::vector<security::Rule> listed;
  for (const auto& resource : response->resources)
    for (const auto& acl : resource.acls)
      listed.push_back({ResourceType{resource.resource_type},
                        security::PatternType{resource.pattern_type}, resource.resource_name,
                        acl.principal, acl.host, Operation{acl.operation},
                        security::Permission{acl.permission_type}});
  const auto is_listed = [&](const AccessState& state) {
    return std::ranges::is_permutation(state.rules, listed);
  };
  if (std::ranges::none_of(p.zone.log.states(p.call.window), is_listed))
    p.zone.judge.wrongly_served(p.call, "is shown " + std::to_string(listed.size()) + " rules",
                                "the rules are others");
}

void probe_alter_user(Prober& p) {
  const std::string mark = p.zone.judge.new_mark();
  protocol::AlterUserScramCredentialsRequest request;
  request.upsertions.push_back(
      {mark, 1, security::kIterationsMin, Slice(mark), Slice(std::string(32, 'k'))});
  if (p.one_in(2)) request = {.logout = mark};
  ask_marked(p, request, kAlter, mark);
}

// A session that began with a delegation token may use no request about tokens.
std::vector<Need> token_needs(const Prober& p, std::optional<Need> other = {}) {
  if (p.proof().kind == Proof::Kind::kToken)
    return {impossible(ErrorCode::kDelegationTokenRequestNotAllowed)};
  if (other) return {*other};
  return {};
}

// A token gives no access beyond the login that has requested it.
void check_source_of_token(Prober& p, const protocol::CreateDelegationTokenResponse& made) {
  const auto states = p.zone.log.states(p.call.window);
  // A certificate is valid throughout its last second.
  if (std::ranges::all_of(states, &AccessState::is_strict) &&
      made.max_timestamp_ms - 1000 > p.proof().expires.ms)
    p.zone.judge.wrongly_served(p.call, "gets a token", "its own login ends before that token");
  const auto first = std::ranges::find_if(
      states, [&](const AccessState& state) { return state.tokens.contains(made.token_id); });
  if (states.front().has_level_5 && first != states.end() && p.is_revoked_by(first->index))
    p.zone.judge.wrongly_served(p.call, "gets a token", "its user was deleted or logged out");
}

void probe_describe_tokens(Prober& p) {
  const auto response =
      p.ask(protocol::DescribeDelegationTokenRequest{std::nullopt}, token_needs(p));
  if (!response) return;
  for (const auto& shown : response->tokens)
    for (const AccessState& state : p.zone.log.states(p.call.window)) {
      const auto known = state.tokens.find(shown.token_id);
      if (known == state.tokens.end()) continue;
      const security::DelegationToken& token = known->second;
      if (token.owner != p.principal() && token.requester != p.principal() &&
          std::ranges::count(token.renewers, p.principal()) == 0)
        p.zone.judge.shown(p.call,
                           {{kDescribe, ResourceType::kDelegationToken, token.id},
                            {kDescribeTokens, ResourceType::kUser, token.owner}},
                           "a token of " + token.owner);
    }
}

}  // namespace
}  // namespace needs

// The requester is the only renewer.
void probe_create_token(Prober& p) {
  using namespace needs;
  protocol::CreateDelegationTokenRequest request;
  const bool for_other = p.proof().user == kRootUser || p.one_in(2);
  const std::string owner = for_other ? p.one_of(kZoneUsers) : p.proof().user;
  if (for_other) request.owner_principal_type = "User";
  if (for_other) request.owner_principal_name = owner;
  request.renewers.push_back({"User", p.proof().user});
  request.max_lifetime_ms = p.one_in(2) ? -1 : p.draws.draw_between(300, 2'000, "lifetime");
  std::optional<Need> need;
  if (owner != p.proof().user)
    need = Need{{{kCreateTokens, ResourceType::kUser, "User:" + owner}},
                ErrorCode::kDelegationTokenAuthorizationFailed};
  std::vector<AccessItem> items{{"", token_needs(p, need)}};
  const auto response = p.send(request, p.version<decltype(request)>(for_other ? 3 : 0), items);
  if (!response) return;
  // The controller may know of the session's end before the broker does.
  if (p.may_be_revoked())
    items[0].needs.push_back(
        impossible(ErrorCode::kDelegationTokenRequestNotAllowed, For::kNothing));
  p.judge(*response, items);
  if (response->error_code != ErrorCode::kNone) return;
  check_source_of_token(p, *response);
  const std::string hmac(as_text(response->hmac));
  p.zone.secrets.watch_for(hmac);
  p.zone.secrets.watch_for(to_base64(hmac));
  p.zone.tokens.push_back({.kind = Proof::Kind::kToken,
                           .user = owner,
                           .mechanism = p.one_in(4) ? security::Mechanism::kScramSha512
                                                    : security::Mechanism::kScramSha256,
                           .password = hmac,
                           .token_id = response->token_id,
                           .renewer = p.proof().user});
}

void probe_change_token(Prober& p) {
  using namespace needs;
  if (p.zone.tokens.empty()) return;
  const Proof token = p.zone.tokens[p.draws.draw(p.zone.tokens.size(), "which token")];
  std::optional<Need> need;
  if (token.user != p.proof().user && token.renewer != p.proof().user)
    need = impossible(ErrorCode::kDelegationTokenOwnerMismatch, For::kSuccess);
  const int64_t period_ms = p.one_of<int64_t, 3>({-1, 300, 60'000});
  const Slice hmac(token.password);
  const bool expires = p.one_in(2);
  if (expires && need) need->any_of = {cluster_right(kAlter)};
  if (expires)
    p.ask(protocol::ExpireDelegationTokenRequest{hmac, period_ms}, token_needs(p, need));
  else
    p.ask(protocol::RenewDelegationTokenRequest{hmac, period_ms}, token_needs(p, need));
}

std::vector<AccessProbe> cluster_probes() {
  using namespace needs;
  using namespace protocol;
  return {
      open_probe<ApiVersionsRequest>(),
      open_probe<DescribeClusterRequest>(),
      open_probe<GetTelemetrySubscriptionsRequest>(),
      open_probe<PushTelemetryRequest>(),
      // The first versions of this response have no error.
      on_cluster_probe<DescribeLogDirsRequest, kDescribe, 3>(),
      on_cluster_probe<ListPartitionReassignmentsRequest, kDescribe>(),
      on_cluster_probe<DescribeUserScramCredentialsRequest, kDescribe>(),
      on_cluster_probe<DescribeClientQuotasRequest, kDescribeConfigs>(),
      on_cluster_probe<ListConfigResourcesRequest, kDescribeConfigs>(),
      {{ApiKey::kDescribeQuorum}, probe_quorum},
      {{ApiKey::kUnregisterBroker, ApiKey::kAddRaftVoter, ApiKey::kRemoveRaftVoter,
        ApiKey::kUnregisterController},
       probe_membership,
       2},
      {{ApiKey::kUpdateFeatures}, probe_features},
      {{ApiKey::kElectLeaders}, probe_elections},
      {{ApiKey::kAlterPartitionReassignments}, probe_reassignments},
      {{ApiKey::kAlterReplicaLogDirs}, probe_log_dirs},
      {{ApiKey::kAlterClientQuotas}, probe_alter_quotas},
      {{ApiKey::kCreateAcls}, probe_create_rule},
      {{ApiKey::kDeleteAcls}, probe_delete_rules},
      {{ApiKey::kDescribeAcls}, probe_describe_rules},
      {{ApiKey::kAlterUserScramCredentials}, probe_alter_user},
      {{ApiKey::kCreateDelegationToken}, probe_create_token},
      {{ApiKey::kRenewDelegationToken, ApiKey::kExpireDelegationToken}, probe_change_token, 2},
      {{ApiKey::kDescribeDelegationToken}, probe_describe_tokens},
      {{ApiKey::kSaslHandshake, ApiKey::kSaslAuthenticate},
       [](Prober& p) { p.renew_session(); },
       3},
  };
}

std::vector<AccessProbe> all_access_probes() {
  std::vector<AccessProbe> all;
  for (const auto list : {partition_probes, topic_probes, group_probes, queue_probes,
                          transaction_probes, cluster_probes})
    for (AccessProbe& probe : list()) all.push_back(std::move(probe));
  return all;
}

}  // namespace taffrail::sim
