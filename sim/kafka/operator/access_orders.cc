// Orders that change access rules and users, and their models.
#include "controller/configs/features.h"
#include "protocol/messages/alter_user_scram_credentials.h"
#include "protocol/messages/create_acls.h"
#include "protocol/messages/delete_acls.h"
#include "sim/kafka/operator/order.h"

namespace taffrail::sim {

using protocol::ErrorCode;

// The rules allow a user to read or to write a topic.
Order OrderDraws::alter_rule() {
  if (!enforces_rules && !one_in(8)) return alter_user();
  constexpr const char* kPrincipal = "User:desk";
  const std::string name = desk();
  const bool removes = one_in(2);
  const bool removes_all = removes && one_in(2);
  const int8_t operation = removes_all ? 1 : one_in(2) ? 3 : 4;
  int8_t permission = 3;
  Order order;
  order.text = fmt::format("{} the right {} on {}", removes ? "revoke" : "grant", operation, name);
  if (!removes) spoil(order, {{ErrorCode::kInvalidRequest, [&] { permission = 1; }}});
  order.model = [=, is_enforced = enforces_rules](Ruling& r) {
    r.refuse_if(!is_enforced, ErrorCode::kSecurityDisabled);
    r.refuse_if(feature_level(r.image, kFormatVersion) < 3, ErrorCode::kUnsupportedVersion);
    const std::string fact =
        fmt::format("rule {}/{}", name, removes_all ? "" : std::to_string(operation));
    r.facts[fact] = kPrincipal;
    if (removes) erase_facts(r.facts, fact);
  };
  if (removes)
    order.carry(protocol::DeleteAclsRequest{{{2, name, 3, kPrincipal, "*", operation, permission}}},
                [](const auto& response) { return response.filter_results.at(0).error_code; });
  else
    order.carry(protocol::CreateAclsRequest{{{2, name, 3, kPrincipal, "*", operation, permission}}},
                [](const auto& response) { return response.results.at(0).error_code; });
  return order;
}

Order OrderDraws::alter_user() {
  const std::string name = desk();
  const int8_t hash = one_in(3) ? 2 : 1;
  const auto iterations = static_cast<int32_t>(draws.draw_between(4'096, 16'384, "iterations"));
  const bool removes = one_in(3);
  const Slice key(as_bytes(std::string(hash == 1 ? 32 : 64, 'k')));
  protocol::AlterUserScramCredentialsRequest request{{}, {{name, hash, iterations, key, key}}};
  auto& set = request.upsertions[0];
  Order order;
  order.text = fmt::format("{} the password {} of {}", removes ? "delete" : "set", hash, name);
  constexpr ErrorCode kUnacceptable = ErrorCode::kUnacceptableCredential;
  if (removes)
    request = {{{name, hash}}};
  else
    spoil(order, {{kUnacceptable, [&] { set.name.clear(); }},
                  {kUnacceptable, [&] { set.name.resize(400, 'x'); }},
                  {kUnacceptable, [&] { set.iterations = one_in(2) ? 4'095 : 16'385; }},
                  {ErrorCode::kUnsupportedSaslMechanism, [&] { set.mechanism = 3; }},
                  {ErrorCode::kDuplicateResource, [&] { request.upsertions.push_back(set); }}});
  order.model = [=, fact = fmt::format("user {}/{}", name, hash)](Ruling& r) {
    r.refuse_if(feature_level(r.image, kFormatVersion) < 3, ErrorCode::kUnsupportedVersion);
    r.refuse_if(removes && r.facts.erase(fact) == 0, ErrorCode::kResourceNotFound);
    if (!removes) r.facts[fact] = std::to_string(iterations);
  };
  order.carry(request, [](const auto& response) { return response.results.at(0).error_code; });
  return order;
}

}  // namespace taffrail::sim
