// Goal: the private request reaches the right shard, gives current answers, and checks rights.
// Method: single requests to chosen brokers of simulated clusters.
#include "access/support/keys.h"
#include "admin/mirror/mirrors.h"
#include "mirror/support/sites.h"
#include "sim/world/sim_net.h"

namespace taffrail::test {
namespace {

using protocol::ErrorCode;
using Action = MirrorRequest::Action;
using ChangeKind = MirrorChange::Kind;

constexpr ErrorCode kDenied = ErrorCode::kClusterAuthorizationFailed;

MirrorReply ask_west(Sites& sites, const MirrorRequest& request, uint32_t broker = 0) {
  MirrorReply reply;
  sites.run([&](Task& task, client::Cluster&, client::Cluster& west) {
    const BrokerId id = sim::id_of_broker(broker);
    west.learn_broker(id, {sites.west.internal(broker).host, sim::SimCluster::kKafkaPort}, {});
    const auto got = admin::ask_about_mirrors(task, west, request, west.runtime().now() + 20_s, id);
    reply = got ? *got : MirrorReply{client::kafka_code(got.error()), got.error().message};
    EXPECT_TRUE(got || reply.error != ErrorCode::kNone) << reply.message;
  });
  return reply;
}

MirrorRequest changing(MirrorChange change) {
  return {.action = Action::kChange, .change = std::move(change)};
}

void submit_to_west(Sites& sites, const ControllerCommand& command) {
  sites.world.run_fiber(sites.west.broker(0), [&](Task& task, Runtime& runtime) {
    ClusterView& controller = sites.west.node(0)->context().controller();
    EXPECT_EQ(controller.submit(task, command, runtime.now() + 10_s).value().items.at(0).message,
              "");
  });
}

TEST(MirrorRequests, DescribeAllShardsThroughAControllerWithoutWaitingForADeadBroker) {
  Sites sites(1, {.brokers = 4, .seeds = 1, .config = {}, .shards = {1, 2, 3}, .controllers = 1});
  const MirrorReply made = ask_west(sites, changing({ChangeKind::kCreate, {}, {{"t", {}, 24}}}), 1);
  ASSERT_EQ(made.topics.size(), 1U) << made.message;
  sites.world.run_for(2_s);
  sites.world.power_cut(sites.west.broker(3));
  sites.world.run_for(4_s);
  const Instant asked = sites.world.now();
  const MirrorReply seen = ask_west(sites, {Action::kDescribe}, 2);
  EXPECT_LT(sites.world.now() - asked, 1_s);
  ASSERT_EQ(seen.partitions.size(), 24U) << seen.message;
  for (const MirrorPartition& partition : seen.partitions)
    EXPECT_EQ(partition.state.serial, made.topics[0].mirror.serial);
}

TEST(MirrorRequests, AnIsolatedMetadataLeaderListsNothing) {
  Sites sites;
  const uint32_t leader = sites.west.leader_of(kMetadataPartition).value();
  EXPECT_EQ(ask_west(sites, {Action::kList}, leader).error, ErrorCode::kNone);
  for (uint32_t other = 0; other < 3; ++other)
    if (other != leader)
      sites.world.net().block(sites.west.broker(leader).value, sites.west.broker(other).value);
  EXPECT_NE(ask_west(sites, {Action::kList}, leader).error, ErrorCode::kNone);
}

TEST(MirrorRequests, BadInputIsRefused) {
  Sites sites(1, {.brokers = 1, .config = {}});
  const SourceIdentity own = ask_west(sites, {}).identity;
  for (const MirrorRequest& invalid : std::vector<MirrorRequest>{
           {Action::kComplete},
           {Action::kAppend},
           {Action::kAppend, std::string(5000, 'm')},
           {.action = Action::kForks, .change = {.mirror = {{"m", "../east"}}}},
           changing({ChangeKind::kSync}),
           changing({ChangeKind::kAdd, {{"m", "west"}, own}}),
           changing({ChangeKind::kAdd, {{"m", "east", "("}, {"other"}}})})
    EXPECT_EQ(ask_west(sites, invalid).error, ErrorCode::kInvalidRequest);
  EXPECT_EQ(ask_west(sites, {Action::kList, std::string(9_MiB, 'm')}).error,
            ErrorCode::kMessageTooLarge);
  EXPECT_EQ(ask_west(sites, {Action::kDescribe, "m"}).error, ErrorCode::kResourceNotFound);
  EXPECT_EQ(ask_west(sites, {Action::kAccess}).error, ErrorCode::kSecurityDisabled);
}

TEST(MirrorRequests, AnAppendNeedsAnUndeleteThatHasLostNothing) {
  Sites sites(1, {.brokers = 1, .config = {}});
  const MirrorTopic topic =
      ask_west(sites, changing({ChangeKind::kCreate, {}, {{"t", {}, 1}}})).topics.at(0);
  sites.world.run_for(1_s);
  MirrorRequest append{.action = Action::kAppend, .partitions = {{.key = {topic.id, 0}}}};
  EXPECT_EQ(ask_west(sites, append).error, ErrorCode::kNone);
  append.batches.assign(9_MiB, '\2');
  EXPECT_EQ(ask_west(sites, append).error, ErrorCode::kInvalidRecord);
  append.batches.clear();
  append.partitions[0].end = Offset(1);
  EXPECT_EQ(ask_west(sites, append).error, ErrorCode::kOffsetOutOfRange);
  ask_west(sites, changing({ChangeKind::kPromote, {}, {topic}, true}));
  EXPECT_EQ(ask_west(sites, append).error, ErrorCode::kPolicyViolation);
}

TEST(MirrorRequests, EachActionNeedsItsRight) {
  using security::Operation;
  sim::ClusterOptions options{.brokers = 1, .config = {}};
  options.config.security.acls = security::AclMode::kEnforce;
  Sites sites(1, options);
  const auto needs = [&](Operation operation, const std::vector<Action>& actions) {
    for (const Action action : actions) EXPECT_EQ(ask_west(sites, {action}).error, kDenied);
    submit_to_west(sites, CreateRulesCommand{{{.type = security::ResourceType::kCluster,
                                               .name = "kafka-cluster",
                                               .principal = "User:*",
                                               .operation = operation}}});
    for (const Action action : actions) EXPECT_NE(ask_west(sites, {action}).error, kDenied);
  };
  EXPECT_TRUE(ask_west(sites, {}).identity.is_taffrail);
  needs(Operation::kDescribe, {Action::kList, Action::kDescribe});
  needs(Operation::kDescribeConfigs, {Action::kAccess});
  needs(Operation::kAlter, {Action::kCheck, Action::kChange, Action::kFinalRound, Action::kForks});
  EXPECT_EQ(ask_west(sites, {Action::kAppend}).error, kDenied);
  EXPECT_EQ(ask_west(sites, changing({ChangeKind::kCreate})).error, kDenied);
  EXPECT_EQ(ask_west(sites, changing({ChangeKind::kAdd, {{.copies_access = true}}})).error,
            kDenied);
}

TEST(MirrorRequests, OnlyASuperUserGetsKeysAndOnlyOverTls) {
  for (const bool has_tls : {false, true})
    for (const bool is_super : {false, true}) {
      std::optional<Keys> keys;
      const auto secured = [&](sim::World& world) {
        if (!keys) keys.emplace(world);
        sim::ClusterOptions options =
            keys->cluster(has_tls ? security::Protocol::kSsl : security::Protocol::kPlaintext);
        options.brokers = 1;
        options.config.security.acls = security::AclMode::kWarn;
        if (is_super) options.config.security.super_users = {"User:ANONYMOUS"};
        return options;
      };
      Sites sites(secured, 1);
      const std::string key(32, 'k');
      const SetCredential ann{.user = "ann", .keys = security::ScramKeys{"salt", key, key}};
      submit_to_west(sites, AlterCredentialsCommand{{ann}, key});
      const MirrorReply reply = ask_west(sites, {Action::kAccess});
      EXPECT_EQ(reply.access.users.size(), 1U);
      EXPECT_EQ(reply.access.has_keys, has_tls && is_super);
      EXPECT_EQ(encode_mirror_reply(reply).contains(key), has_tls && is_super);
    }
}

}  // namespace
}  // namespace taffrail::test
