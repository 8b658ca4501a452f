// Goal: a mirror's connections outlast its tokens, and only one shard reads the token's file.
// Method: a simulated broker of two shards follows a source whose tokens last for ten seconds.
#include "access/support/login_world.h"
#include "admin/mirror/mirrors.h"
#include "client/admin/admin.h"
#include "security/support/issuer.h"

namespace taffrail::test {
namespace {

TEST(MirrorTokens, AreRenewedOnEveryShardWithoutAReconnection) {
  LoginWorld east(security::Protocol::kSaslSsl);
  const security::test::Issuer issuer{"one"};
  east.listener().mechanisms = {security::Mechanism::kOauthBearer};
  east.options.config.security.oauth = security::test::Issuer::config();
  east.keys.common.oauth_keys = issuer.key_set();
  east.start();
  sim::World& world = east.world;
  const auto token = [&](Task&) -> Result<std::string> {
    return issuer.token("app", world.runtime(east.cluster->client(0)).wall_now().ms / 1000 + 10);
  };
  const auto login = east.as("", "", security::Mechanism::kOauthBearer);
  login->bearer_token = token;

  std::vector<const void*> readers;
  const auto of_mirror = std::make_shared<client::ClientSecurity>(*login);
  of_mirror->bearer_token = [&](Task& task) {
    readers.push_back(&task.scheduler());
    return token(task);
  };
  sim::SimCluster west(world, {.brokers = 1, .config = {}, .shards = {2}});
  west.mirror_sources = [&](uint32_t, const std::string&) { return east.bootstrap(of_mirror); };
  ASSERT_TRUE(west.await_serving(60_s));
  world.run_for(10_s);
  east.run([&](Task& task, Runtime& runtime) {
    client::Cluster source(runtime, east.bootstrap(login));
    client::Cluster target(runtime, west.bootstrap());
    EXPECT_TRUE(client::Admin(source).create_topic(task, {"t", 8, 1}, runtime.now() + 30_s));
    const auto added = admin::add_mirror(task, target, {"east", "east", "t"}, runtime.now() + 30_s);
    EXPECT_TRUE(added) << added.error().text();
    source.close(task);
    target.close(task);
  });
  world.run_for(5_s);
  ASSERT_EQ(east.noted("mirror.verify"), 8U);
  world.run_for(120_s);
  EXPECT_EQ(east.noted("mirror.verify"), 8U);
  EXPECT_EQ(std::ranges::count(readers, readers.front()), std::ssize(readers));
}

}  // namespace
}  // namespace taffrail::test
