// Goal: each action of the requests about mirrors and the bucket needs exactly its rights. Method:
// every number that the action's byte can hold is sent with every combination of rights on the
// cluster. The expectations are written out here, and not read from the product's tables.
#include <map>

#include "access/support/ruled_broker.h"
#include "controller/mirror/messages.h"
#include "controller/tier/messages.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;

enum ClusterRights : uint8_t {
  kMayDescribe = 1,
  kMayDescribeConfigs = 2,
  kMayAlter = 4,
  kIsSuperUser = 8,  ///< No rule gives this.
};
using NeededRights = std::map<int, int>;  ///< By action. No client may send the others.

/// Grants `rights`, and also all the other operations on the cluster that imply none of them.
void grant_on_cluster(RuledBroker& broker, int rights) {
  using security::Operation;
  std::vector<security::Rule> rules;
  for (const Operation other :
       {Operation::kCreate, Operation::kClusterAction, Operation::kIdempotentWrite})
    rules.push_back(allow_on_cluster(other));
  for (const auto& [bit, operation] : {std::pair{kMayDescribe, Operation::kDescribe},
                                       {kMayDescribeConfigs, Operation::kDescribeConfigs},
                                       {kMayAlter, Operation::kAlter}}) {
    rules.push_back(allow_on_cluster(operation));
    if ((rights & bit) == 0) rules.back().permission = security::Permission::kDeny;
  }
  broker.set_rules(rules);
}

std::string reply_to_tag(RuledBroker& broker, uint32_t tag, const std::string& data) {
  protocol::DescribeClusterRequest request;
  request.unknown_tags.add(tag, data);
  const auto response = broker.ask(request, 0);
  const std::string* reply = protocol::find_tag_data(response.unknown_tags, tag);
  return reply == nullptr ? "" : *reply;
}

/// `send` returns the reply to an action.
void expect_rights_of_actions(const NeededRights& needed, const auto& send) {
  RuledBroker broker;
  for (int rights = 0; rights < kIsSuperUser; ++rights) {
    grant_on_cluster(broker, rights);
    const bool has_all = rights == kIsSuperUser - 1;
    for (int action = has_all ? INT8_MIN : -2; action <= (has_all ? INT8_MAX : 20); ++action) {
      SCOPED_TRACE(fmt::format("action {} with the rights {}", action, rights));
      const auto reply = send(broker, static_cast<int8_t>(action));
      if (const auto needs = needed.find(action); needs != needed.end()) {
        EXPECT_EQ(reply.error == ErrorCode::kClusterAuthorizationFailed,
                  (needs->second & ~rights) != 0);
        EXPECT_FALSE(reply.message.starts_with("Only brokers"));
        continue;
      }
      EXPECT_EQ(reply.error, ErrorCode::kInvalidRequest);
      if (action > 9 && action <= 14) EXPECT_EQ(reply.message, "Only brokers send this request.");
    }
  }
}

TEST(PrivateRequests, EachActionAboutMirrorsNeedsExactlyItsRights) {
  const NeededRights needed{{0, 0},
                            {1, kMayDescribe},
                            {2, kMayDescribe},
                            {3, kMayAlter},
                            {4, kMayAlter},
                            {5, kMayAlter},
                            {6, kMayAlter},
                            {7, kMayDescribe | kMayDescribeConfigs},
                            {8, kIsSuperUser},
                            {15, kMayAlter}};
  expect_rights_of_actions(needed, [](RuledBroker& broker, int8_t action) {
    std::string request = encode_mirror_request({.timeout_ms = 100});
    request[1] = static_cast<char>(action);
    return decode_mirror_reply(as_bytes(reply_to_tag(broker, protocol::kMirrorTag, request)))
        .value();
  });
}

TEST(PrivateRequests, EachActionAboutTheBucketNeedsExactlyItsRights) {
  for (const std::string source : {"", "east"}) {
    const NeededRights needed{
        {-1, kMayDescribe}, {0, kMayDescribe}, {1, source.empty() ? kMayDescribe : kMayAlter},
        {2, kMayAlter},     {3, kMayAlter},    {4, kMayAlter},
        {5, kMayAlter},     {6, kIsSuperUser}, {7, kIsSuperUser},
        {8, kIsSuperUser},  {9, kIsSuperUser}, {17, kMayAlter},
        {18, kIsSuperUser}, {19, kMayDescribe}};
    expect_rights_of_actions(needed, [&](RuledBroker& broker, int8_t action) {
      std::string request =
          encode_tier(TierRequest{.timeout_ms = 100, .restore = {.source = source}});
      request[1] = static_cast<char>(action);
      return decode_tier<TierReply>(as_bytes(reply_to_tag(broker, kTierTag, request))).value();
    });
  }
}

}  // namespace
}  // namespace taffrail::test
