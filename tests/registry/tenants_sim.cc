// Goal: teams share a registry without hurting each other, and its decisions are audited.
// Method: two users, each with all rights on its own prefix, call simulated gateways.
#include "base/schema_limits.h"
#include "client/admin/config_admin.h"
#include "registry/support/registry_world.h"

namespace taffrail::test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

struct TeamsWorld : RegistryWorld {
  explicit TeamsWorld(GatewaySetup setup = {.logins = true}) : RegistryWorld(std::move(setup)) {
    for (const std::string user : {"ann", "bob"}) {
      set_user(user, "secret");
      add_rule({.pattern = security::PatternType::kPrefixed,
                .name = user,
                .principal = "User:" + user,
                .operation = security::Operation::kAll});
    }
    world.on_log = [this](sim::NodeId, std::string_view line) { log.append(line) += '\n'; };
    act_as("ann");
  }
  ~TeamsWorld() { world.on_log = nullptr; }

  void act_as(const std::string& user) { login = basic(user); }
  void limit(std::string_view config, int64_t bytes) {
    with_kafka([&](Task& task, client::Cluster& kafka) {
      EXPECT_TRUE(
          client::ConfigAdmin(kafka).alter(task, {protocol::ConfigResourceType::kBroker, ""},
                                           {{std::string(config), std::to_string(bytes)}}, soon()));
    });
    world.run_for(1_s);
  }
  // Each call gives another schema, and all are compatible.
  std::string schema_of_size(size_t bytes) {
    return fmt::format(R"({{"type":"record","name":"R","doc":"{}{}","fields":[]}})", ++schemas,
                       std::string(bytes, 'x'));
  }
  int64_t add_10_kb(std::string_view subject) { return add(subject, schema_of_size(9'000)); }
  std::string new_lines() { return std::exchange(log, {}); }

  std::string log;
  int schemas = 0;
};

TEST(RegistryTenants, BytesAreLimitedBySubjectByUserAndInAll) {
  TeamsWorld w;
  w.limit(kSubjectBytesConfig, 25'000);
  w.limit(kUserSchemasBytesConfig, 35'000);
  w.limit(kSchemasBytesConfig, 45'000);
  EXPECT_EQ(w.add_10_kb("ann-1"), 1);
  EXPECT_EQ(w.add_10_kb("ann-1"), 2);
  EXPECT_EQ(w.add_10_kb("ann-1"), -42209);
  EXPECT_THAT(w.last_body, HasSubstr(kSubjectBytesConfig));
  EXPECT_EQ(w.add_10_kb("ann-2"), 3);

  w.act_as("admin");
  EXPECT_EQ(w.remove("/subjects/ann-2/versions/1").code(), 200);
  w.restart_gateway(0);
  w.act_as("ann");
  EXPECT_EQ(w.add_10_kb("ann-3"), -42209) << "a softly deleted version stays with its author";
  EXPECT_THAT(w.last_body, HasSubstr(kUserSchemasBytesConfig));

  w.act_as("bob");
  EXPECT_EQ(w.add_10_kb("bob-1"), 4);
  EXPECT_EQ(w.add_10_kb("bob-2"), -42209);
  EXPECT_THAT(w.last_body, HasSubstr(kSchemasBytesConfig));
  w.act_as("ann");
  EXPECT_EQ(w.remove("/subjects/ann-2?permanent=true").code(), 200);
  EXPECT_EQ(w.add_10_kb("ann-3"), 5);
}

TEST(RegistryTenants, ARegistryAboveItsLimitOpensAndCanBeEmptied) {
  TeamsWorld w;
  EXPECT_EQ(w.add("ann-1", order_with("a")), 1);
  w.limit(kSchemasBytesConfig, 0);
  w.restart_gateway(0);
  EXPECT_EQ(w.add("ann-1", order_with("a")), 1) << "producers go on with their schemas";
  EXPECT_EQ(w.put("/config/ann-2", R"({"compatibility":"NONE"})").code(), 42209);
  EXPECT_EQ(w.put("/mode/ann-1", R"({"mode":"READWRITE"})").code(), 200);
  EXPECT_EQ(w.remove("/subjects/ann-1/versions/1").code(), 200);
  EXPECT_EQ(w.remove("/subjects/ann-1?permanent=true").code(), 200);
  EXPECT_THAT(w.get("/api/v1/registry", w.basic()).body, HasSubstr(R"("stored_bytes":0,)"));
}

TEST(RegistryTenants, EachChangeIsAuditedWithItsCaller) {
  TeamsWorld w;
  w.add("ann-1", order_with("a"));
  EXPECT_THAT(w.new_lines(), HasSubstr(R"(change principal="User:ann" address=)" +
                                       w.world.name(w.cluster().client(0)) +
                                       R"( request="POST /subjects/{subject}/versions": )"
                                       "register version 1 of subject ann-1 with id 1\n"));
  w.add("ann-1", order_with("a"));
  EXPECT_THAT(w.new_lines(), Not(HasSubstr("change ")));
  w.put("/config/ann-1", R"({"compatibility":"NONE"})");
  EXPECT_THAT(w.new_lines(), HasSubstr(": set compatibility=NONE for subject ann-1\n"));
  w.remove("/subjects/ann-1");
  EXPECT_THAT(w.new_lines(), HasSubstr(": delete subject ann-1; delete the config of"));
  w.remove("/api/v1/subjects/ann-1/versions/1?id=1&permanent=true");
  EXPECT_THAT(w.new_lines(), HasSubstr(": permanently delete version 1 of subject ann-1\n"));
  w.act_as("admin");
  w.put("/mode", R"({"mode":"READONLY"})");
  EXPECT_THAT(w.new_lines(), HasSubstr(": set the mode READONLY for the registry\n"));
}

TEST(RegistryTenants, RefusalsAreAuditedAndListsAreNot) {
  TeamsWorld w;
  w.add("ann-1", order_with("a"));
  w.act_as("bob");
  for (const char* path : {"/subjects", "/schemas", "/api/v1/subjects", "/schemas/ids/2"})
    w.read(path);
  EXPECT_THAT(w.new_lines(), Not(HasSubstr("refused")));
  const auto refusal = [](const std::string& right) {
    return ContainsRegex("refused principal=\"User:bob\"[^\n]*\" needs=\"" + right);
  };
  for (const char* path : {"/schemas/ids/1", "/subjects/ann-1/versions/1", "/config/ann-1"}) {
    w.read(path);
    EXPECT_THAT(w.new_lines(), refusal("Describe on Topic ann-1")) << path;
  }
  w.grant("bob", security::Operation::kRead, "ann-1");
  w.add("ann-1", order_with("b"));
  EXPECT_THAT(w.new_lines(), refusal("Write on Topic ann-1"));
  w.remove("/subjects/ann-1");
  EXPECT_THAT(w.new_lines(), refusal("Delete on Topic ann-1"));
  w.remove("/mode");
  EXPECT_THAT(w.new_lines(), refusal("AlterConfigs on "));
  w.get("/subjects", w.basic("bob", "wrong"));
  EXPECT_THAT(w.new_lines(), ContainsRegex("failed-login [^\n]* listener=gateway"));
}

TEST(RegistryTenants, RulesThatOnlyWarnShowWhatTheyWouldRefuse) {
  TeamsWorld w(
      {.logins = true, .adjust_cluster = [](sim::ClusterOptions& options, security::Credentials&) {
         options.config.security.acls = security::AclMode::kWarn;
       }});
  w.add("ann-1", order_with("a"));
  w.act_as("bob");
  w.read("/subjects");
  EXPECT_THAT(w.new_lines(), Not(HasSubstr("would-refuse")));
  EXPECT_EQ(w.read("/schemas/ids/1").code(), 200);
  EXPECT_THAT(w.new_lines(), ContainsRegex("would-refuse [^\n]*Describe on Topic ann-1"));
  EXPECT_EQ(w.remove("/subjects/ann-1").code(), 200);
  EXPECT_THAT(w.new_lines(), ContainsRegex("would-refuse [^\n]*Delete on Topic ann-1"));
  EXPECT_EQ(w.remove("/mode").code(), 200);
  EXPECT_THAT(w.new_lines(), ContainsRegex("would-refuse [^\n]*AlterConfigs on "));
}

TEST(RegistryTenants, ACheckDoesNotWaitForTheChecksOfAnotherUser) {
  for (const size_t size : {100u, 70'000u}) {
    TeamsWorld w;
    std::vector<std::string> finished;
    const auto check = [&](const std::string& user) {
      const http::Request request{.method = "POST",
                                  .path = "/compatibility/subjects/" + user + "/versions",
                                  .authorization = w.basic(user),
                                  .headers = {{"Content-Type", "application/json"}},
                                  .body = schema_body(w.schema_of_size(size))};
      w.world.spawn(w.cluster().client(0), "check", [&, request, user](Task& task, Runtime& own) {
        EXPECT_EQ(http::Client(own, w.url()).send(task, request, w.soon()).value().status, 200);
        finished.push_back(user);
      });
    };
    for (const std::string user : {"ann", "bob"}) {
      w.act_as(user);
      w.add(user, w.schema_of_size(0));
    }
    for (int i = 0; i < 64; ++i) check("ann");
    ASSERT_TRUE(w.world.run_until([&] { return !finished.empty(); }, 30_s));
    check("bob");
    ASSERT_TRUE(w.world.run_until([&] { return finished.size() == 65; }, 30_s));
    EXPECT_LT(std::ranges::find(finished, "bob") - finished.begin(), 16) << size;
  }
}

TEST(RegistryTenants, ARefusedDeletionSaysThatTheReferrerIsHidden) {
  TeamsWorld w;
  w.add("ann-1", order_with("a"));
  w.grant("bob", security::Operation::kDescribe, "ann-1");
  w.act_as("bob");
  EXPECT_EQ(w.add("bob-1", R"(["Order"])", reference_to("Order", "ann-1", 1)), 2);
  w.act_as("ann");
  const Reply refused = w.remove("/subjects/ann-1");
  EXPECT_EQ(refused.code(), 42206);
  EXPECT_THAT(refused.body, testing::AllOf(HasSubstr("hidden"), Not(HasSubstr("bob"))));
  w.act_as("admin");
  EXPECT_THAT(w.remove("/subjects/ann-1").body, Not(HasSubstr("hidden")));
}

TEST(RegistryTenants, TheTopicCanBeCreatedOnlyInAShapeThatWorks) {
  RegistryWorld w({.adjust_cluster = [](sim::ClusterOptions& options, security::Credentials&) {
    options.config.default_partitions = 3;
  }});
  w.with_kafka([&](Task& task, client::Cluster& kafka) {
    client::Admin admin(kafka);
    EXPECT_FALSE(admin.create_topic(task, {"_schemas", 3}, w.soon()));
    EXPECT_FALSE(
        admin.create_topic(task, {"_schemas", 1, 1, {{"cleanup.policy", "delete"}}}, w.soon()));
    EXPECT_FALSE(admin.create_topic(task, {".schemas", 1}, w.soon()));
    EXPECT_TRUE(admin.create_topic(task, {"_schemas", -1, 1, {{"taffrail.check.offsets", "true"}}},
                                   w.soon()));
    EXPECT_FALSE(admin.grow_topic(task, "_schemas", 4, w.soon()));
  });
  EXPECT_EQ(w.add("a", order_with("a")), 1);
}

TEST(RegistryTenants, AFloodOfRefusalsHidesNeitherOtherRequestsNorOtherUsers) {
  TeamsWorld w;
  w.run([&](Task& task, Runtime& runtime) {
    http::Client client(runtime, w.url());
    for (const auto& [user, count] : {std::pair("ann", 210), std::pair("bob", 20)})
      for (int i = 1; i <= count; ++i)
        EXPECT_TRUE(client.send(
            task, {"GET", fmt::format("/config/not-{}-{}", user, i), w.basic(user)}, w.soon()));
  });
  w.remove("/subjects/payroll");
  w.world.run_for(10_s);
  EXPECT_THAT(w.log, HasSubstr("Delete on Topic payroll"));
  EXPECT_THAT(w.log, HasSubstr("Describe on Topic not-bob-20"));
  EXPECT_THAT(w.log, HasSubstr("10 more logins and refusals were not written for User:ann"));
}

}  // namespace
}  // namespace taffrail::test
