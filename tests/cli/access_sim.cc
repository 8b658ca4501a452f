// Goal: an administrator can add users and give them exactly the rights that they need, learns of
// every broker that lacks a change, and a refused user learns which right is missing. Method:
// commands as they are typed, against three simulated brokers with TLS, SCRAM and enforced rules.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "admin/access/grants.h"
#include "cli/kafka/text.h"
#include "cli/support/typed.h"
#include "security/credentials.h"
#include "security/scram.h"

namespace taffrail::cli::test {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

class AccessCommands : public testing::Test {
 protected:
  using Words = std::vector<std::string>;

  void start(security::AclMode mode = security::AclMode::kEnforce,
             bool open_without_rules = false) {
    terminal.emplace(1, [&](sim::World& world) {
      Entropy& entropy = world.entropy();
      constexpr WallTime kLast{7'000'000'000'000};
      authority = crypto::make_authority(entropy, {"authority", {}, {0}, kLast}).value();
      sim::ClusterOptions options;
      options.config.listeners["PLAINTEXT"].security = {
          security::Protocol::kSaslSsl,
          {security::Mechanism::kScramSha256, security::Mechanism::kScramSha512}};
      options.config.security.acls = mode;
      options.config.security.allow_without_rules = open_without_rules;
      options.config.security.super_users = {"User:admin"};
      options.credentials = [this, &entropy, kLast](uint32_t, const std::string& host) {
        auto made = std::make_shared<security::Credentials>();
        const auto own = crypto::issue_certificate(entropy, authority, {host, {host}, {0}, kLast});
        made->listeners["PLAINTEXT"] = crypto::make_server_context(entropy, {own.value()}).value();
        constexpr auto kHash = security::ScramHash::kSha256;
        made->users["admin"][kHash] = security::make_scram_keys(kHash, "root", "salt", 4096);
        made->token_key = "the key of tokens";
        return made;
      };
      return options;
    });
    // The trust store also holds a key, which no other user may get.
    files()["store.pem"] = authority.chain_pem + authority.key_pem;
    files()["admin"] = login("admin", "root");
    terminal->world.run_for(10_s);
    admin({"topic", "create", "orders", "-p", "1"});
  }

  static std::string login(const std::string& user, const std::string& password,
                           const std::string& mechanism = "SCRAM-SHA-256") {
    return fmt::format(
        "security.protocol=SASL_SSL\nssl.ca.location=store.pem\nsasl.mechanism={}\n"
        "sasl.username={}\nsasl.password={}\n",
        mechanism, user, password);
  }
  std::map<std::string, std::string>& files() { return terminal->host.files; }
  /// `file` is the client.properties.
  Said as(const std::string& file, Words words, const std::string& input = {}) {
    words.insert(words.end(), {"--command-config", file});
    return terminal->type(words, input);
  }
  Said admin(const Words& words, const std::string& input = {}) {
    const Said said = as("admin", words, input);
    EXPECT_EQ(said.code, ExitCode::kOk) << testing::PrintToString(words) << said.out << said.error;
    return said;
  }
  void add_user(const std::string& name) { admin({"user", "add", name, "--write-config", name}); }
  /// Runs the commands that `text` suggests, and returns their number.
  size_t paste(const std::string& text) {
    size_t count = 0;
    for (std::string line : pieces_of(text, "\n")) {
      const size_t at = line.find("taffrail acl ");
      if (at == std::string::npos) continue;
      std::erase(line, '\'');
      admin(pieces_of(line.substr(at + 9), " "));
      ++count;
    }
    return count;
  }

  crypto::KeyPair authority;
  std::optional<Terminal> terminal;
};

TEST_F(AccessCommands, AUserLogsInWithBothHashesUntilItIsChangedOrRemoved) {
  start();
  const std::string json = admin({"-o", "json", "user", "add", "ann"}).out;
  const std::string password = json.substr(json.find("\"password\":\"") + 12, 32);
  for (const char* mechanism : {"SCRAM-SHA-256", "SCRAM-SHA-512"}) {
    files()[mechanism] = login("ann", password, mechanism);
    EXPECT_EQ(as(mechanism, {"topic", "ls"}).code, ExitCode::kOk) << mechanism;
  }
  EXPECT_EQ(as("admin", {"user", "add", "ann"}).code, ExitCode::kExists);
  EXPECT_EQ(as("admin", {"user", "passwd", "bob"}).code, ExitCode::kNotFound);
  EXPECT_EQ(as("SCRAM-SHA-256", {"user", "add", "bob"}).code, ExitCode::kNotAllowed);
  EXPECT_THAT(admin({"user", "ls"}).out, ContainsRegex("ann +SCRAM-SHA-256,SCRAM-SHA-512"));

  EXPECT_THAT(admin({"user", "passwd", "ann", "--password-file", "-"}, "second\n").out,
              Not(HasSubstr("second")));
  for (const char* mechanism : {"SCRAM-SHA-256", "SCRAM-SHA-512"})
    EXPECT_EQ(as(mechanism, {"topic", "ls"}).code, ExitCode::kNotAllowed) << mechanism;
  files()["ann"] = login("ann", "second");
  EXPECT_EQ(as("ann", {"topic", "ls"}).code, ExitCode::kOk);

  admin({"acl", "grant", "ann", "--producer-of", "orders"});
  EXPECT_EQ(as("ann", {"kafka-delegation-tokens", "--create", "--max-life-time-period", "-1"}).code,
            ExitCode::kOk);
  EXPECT_THAT(admin({"user", "rm", "ann", "--yes"}).error,
              AllOf(HasSubstr("1 access rule"), Not(HasSubstr("delegation token"))));
  EXPECT_EQ(as("ann", {"topic", "ls"}).code, ExitCode::kNotAllowed);
  EXPECT_EQ(as("admin", {"user", "rm", "ann", "--yes"}).code, ExitCode::kNotFound);
  // The user of the file hides the stored user, whose password therefore never works.
  EXPECT_THAT(as("admin", {"user", "add", "admin"}).error, HasSubstr("security.users_file"));
}

TEST_F(AccessCommands, ALogoutEndsTokensAndNamesTheBrokerThatIsCutOff) {
  start();
  add_user("ann");
  as("ann", {"kafka-delegation-tokens", "--create", "--max-life-time-period", "-1"});
  const Words tokens{"kafka-delegation-tokens", "--describe"};
  EXPECT_THAT(admin(tokens).out, HasSubstr("User:ann"));
  EXPECT_EQ(as("ann", {"user", "logout", "admin", "--yes"}).code, ExitCode::kNotAllowed);
  for (const char* name : {"*", "temp-*", "ANONYMOUS", "Group:sales", "User:"})
    EXPECT_EQ(as("admin", {"user", "logout", name, "--yes"}).code, ExitCode::kFailed) << name;
  admin({"user", "logout", "ann", "--yes"});
  EXPECT_THAT(admin(tokens).out, Not(HasSubstr("User:ann")));
  admin({"user", "logout", "admin", "--yes"});
  Terminal& t = *terminal;
  for (const uint32_t i : {0u, 1u}) {
    t.world.block(t.cluster.broker(i), t.cluster.broker(2));
    t.world.block(t.cluster.broker(2), t.cluster.broker(i));
  }
  t.world.run_for(30_s);
  const Said said = as(
      "admin", {"-b", t.cluster.bootstrap().bootstrap[0].text(), "user", "logout", "ann", "--yes"});
  EXPECT_EQ(said.code, ExitCode::kTimedOut);
  EXPECT_THAT(said.error, ContainsRegex("broker 3 at .* still has the user's sessions"));
}

TEST_F(AccessCommands, ATeamCreatesItsOwnQueueAndGetsCopiesOnlyOfItsTopics) {
  start();
  add_user("team");
  admin({"acl", "grant", "team", "--operation", "all", "--topic", "team-*", "--topic", "dlq.team-*",
         "--group", "team-*"});
  const Said made = as("team", {"queue", "create", "team-jobs", "-p", "1"});
  ASSERT_EQ(made.code, ExitCode::kOk) << made.error;
  admin({"queue", "seek", "team-jobs", "-t", "orders", "--to", "start"});
  admin({"produce", "team-jobs", "-v", "own"});
  admin({"produce", "orders", "-v", "foreign"});
  admin({"queue", "take", "team-jobs", "-n", "2", "--reject"});
  const auto letters = [&] {
    terminal->world.run_for(20_s);
    return as("team", {"consume", "dlq.team-jobs", "-e"}).out;
  };
  EXPECT_EQ(letters(), "own\n");
  EXPECT_THAT(as("admin", {"cluster", "health"}).out, HasSubstr("taffrail.share.copy.topics"));
  const Words widen{"queue", "alter", "team-jobs", "-C",
                    "taffrail.share.copy.topics=team-jobs,orders"};
  EXPECT_EQ(as("team", widen).code, ExitCode::kNotAllowed);
  admin(widen);
  EXPECT_EQ(letters(), "own\nforeign\n");
}

TEST_F(AccessCommands, AdviceNamesOnlyMissingRights) {
  start();
  add_user("team");
  admin({"acl", "grant", "team", "--operation", "all", "--topic", "jobs"});
  admin({"acl", "grant", "team", "--operation", "create", "--operation", "read", "--operation",
         "describe-configs", "--topic", "dlq.jobs"});
  admin({"acl", "grant", "team", "--group", "jobs"});
  const Words create{"queue", "create", "jobs"};
  for (const char* missing :
       {"needs AlterConfigs on Group jobs. An", "needs Write on Topic dlq.jobs. An"}) {
    const std::string advice = as("team", create).error;
    EXPECT_THAT(advice, HasSubstr(missing));
    EXPECT_EQ(paste(advice), 1u) << advice;
  }
  EXPECT_EQ(as("team", create).code, ExitCode::kOk);
}

TEST_F(AccessCommands, KafkasToolCannotStoreADenyThatMatchesNothing) {
  start();
  const auto deny = [&](const char* principal, const char* topic) {
    return as("admin", {"kafka-acls", "--add", "--deny-principal", principal, "--topic", topic})
        .code;
  };
  EXPECT_EQ(deny("User:temp-*", "orders"), ExitCode::kFailed);
  EXPECT_EQ(deny("User:temp", "ord*"), ExitCode::kFailed);
  EXPECT_EQ(deny("User:CN=*.example.org", "*"), ExitCode::kOk);
  admin({"cluster", "config", "-C", "taffrail.strict=false"});
  terminal->world.run_for(1_s);
  EXPECT_EQ(deny("User:temp-*", "orders"), ExitCode::kOk);
  admin({"acl", "revoke", "temp-*", "--all", "--deny"});
}

TEST_F(AccessCommands, TakeRejectsNothingIfItMayNotReadTheQueuesConfigs) {
  start();
  add_user("ann");
  admin({"queue", "create", "orders", "--no-dead-letters"});
  admin({"produce", "orders", "-v", "a"});
  admin({"acl", "grant", "ann", "--consumer-of", "orders", "--group", "orders"});
  const Said said = as("ann", {"queue", "take", "orders", "-n", "1", "--reject"});
  EXPECT_EQ(said.code, ExitCode::kNotAllowed);
  EXPECT_THAT(said.error, HasSubstr("DescribeConfigs"));
  EXPECT_EQ(as("ann", {"queue", "take", "orders", "--idle", "3"}).out, "a\n");
}

TEST_F(AccessCommands, ScheduledRecordsNeedTheRightsOfAWorker) {
  start();
  admin({"queue", "create", "jobs", "-p", "1"});
  admin({"produce", "jobs", "-v", "a", "-H", "taffrail-deliver-at=99999999999999"});
  for (const std::string user : {"topic", "group"}) {
    add_user(user);
    admin({"acl", "grant", user, "--operation", "describe", "--topic", "jobs", "--group", "jobs"});
    admin({"acl", "grant", user, "--operation", "read", "--" + user, "jobs"});
    EXPECT_EQ(as(user, {"queue", "scheduled", "jobs"}).code, ExitCode::kNotAllowed);
    EXPECT_EQ(as(user, {"queue", "cancel", "jobs", "0"}).code, ExitCode::kNotAllowed);
    EXPECT_EQ(as(user, {"queue", "purge", "jobs", "--yes"}).code, ExitCode::kNotAllowed);
  }
  admin({"acl", "grant", "topic", "--operation", "read", "--group", "jobs"});
  EXPECT_EQ(as("topic", {"queue", "cancel", "jobs", "0"}).code, ExitCode::kOk);
}

TEST_F(AccessCommands, ARedriveSkipsNoLetterOfATopicThatItMayNotSee) {
  start();
  add_user("ann");
  admin({"queue", "create", "jobs", "-p", "1"});
  admin({"queue", "seek", "jobs", "-t", "orders", "--to", "start"});
  admin({"produce", "orders", "-v", "a"});
  admin({"queue", "take", "jobs", "-n", "1", "--reject"});
  admin({"acl", "grant", "ann", "--operation", "all", "--topic", "jobs", "--topic", "dlq.jobs*",
         "--group", "jobs", "--txn", "taffrail-redrive-jobs"});
  terminal->world.run_for(3_s);
  const Said said = as("ann", {"queue", "redrive", "jobs", "--skip-refused"});
  EXPECT_EQ(said.code, ExitCode::kNotAllowed);
  EXPECT_THAT(said.error, AllOf(HasSubstr("topic orders"), HasSubstr("needs Describe")));
  EXPECT_THAT(admin({"queue", "redrive", "jobs"}).out, ContainsRegex("redriven +1"));
}

TEST_F(AccessCommands, TheWrittenFileIsPrivateAndHoldsOnlyTheNewUsersLogin) {
  start();
  files()["secret"] = "a \"b\" \\c; \xc3\xa4\xf0\x9f\x94\x91\r\n";
  admin({"user", "add", "a=b,\"c\"", "--password-file", "secret", "--write-config", "new"});
  EXPECT_TRUE(terminal->host.private_files.contains("new"));
  EXPECT_THAT(files()["new"], Not(testing::AnyOf(HasSubstr("PRIVATE"), HasSubstr("store.pem"),
                                                 HasSubstr("admin"))));
  EXPECT_EQ(as("new", {"topic", "ls"}).code, ExitCode::kOk);
  EXPECT_EQ(as("admin", {"user", "add", "other", "--write-config", "new"}).code, ExitCode::kExists);
  EXPECT_EQ(as("admin", {"user", "add", "other", "--password-file", "-"}, "\n").code,
            ExitCode::kFailed);
  EXPECT_EQ(admin({"user", "ls", "--names"}).out, "a=b,\"c\"\n");
}

TEST_F(AccessCommands, ARefusalSuggestsTheGrantsWithWhichTheCommandWorks) {
  start();
  size_t users = 0;
  for (const Words& words :
       std::vector<Words>{{"produce", "orders", "-v", "a"},
                          {"produce", "fresh", "-v", "a"},
                          {"produce", "orders", "-v", "b", "--txn", "load"},
                          {"consume", "orders", "-e"},
                          {"consume", "orders", "-e", "-g", "billing"},
                          {"group", "lag", "billing"},
                          {"group", "seek", "billing", "--topic", "orders", "--to", "start"},
                          {"group", "rm", "billing", "--yes"},
                          {"txn", "show", "load"},
                          {"topic", "create", "more"},
                          {"topic", "alter", "more", "-C", "retention.ms=1d"},
                          {"topic", "rm", "more", "--yes"},
                          {"cluster", "health"},
                          {"cluster", "safe-to-restart", "1"},
                          {"acl", "ls"}}) {
    SCOPED_TRACE(testing::PrintToString(words));
    const std::string user = fmt::format("u{}", ++users);
    add_user(user);
    Said said = as(user, words);
    EXPECT_EQ(said.code, ExitCode::kNotAllowed) << said.error;
    for (int round = 0; round < 2 && said.code == ExitCode::kNotAllowed; ++round) {
      EXPECT_GT(paste(said.error), 0u) << said.error;
      said = as(user, words);
    }
    EXPECT_EQ(said.code, ExitCode::kOk) << said.out << said.error;
  }
}

TEST_F(AccessCommands, ShorthandsSufficeAndARevocationNamesWhatElseItAffects) {
  start();
  add_user("app");
  admin({"acl", "grant", "app", "--producer-of", "ord*", "--txn", "load", "--consumer-of", "orders",
         "--consumer-of", "refunds", "--group", "totals", "--streams-app", "totals"});
  EXPECT_EQ(as("app", {"produce", "orders", "-v", "a", "--txn", "load"}).code, ExitCode::kOk);
  EXPECT_EQ(as("app", {"consume", "orders", "-e", "-g", "totals"}).out, "a\n");
  EXPECT_EQ(as("app", {"topic", "create", "totals-repartition"}).code, ExitCode::kOk);
  EXPECT_EQ(as("app", {"produce", "totals-repartition", "-v", "a", "--txn", "totals-1"}).code,
            ExitCode::kOk);
  EXPECT_EQ(as("app", {"topic", "trim", "totals-repartition", "--before", "end", "--yes"}).code,
            ExitCode::kOk);
  EXPECT_EQ(as("app", {"topic", "rm", "orders", "--yes"}).code, ExitCode::kNotAllowed);

  EXPECT_THAT(admin({"acl", "revoke", "app", "--consumer-of", "orders", "--group", "totals"}).error,
              AllOf(HasSubstr("the Streams application totals needs"),
                    HasSubstr("may still read topics such as refunds")));
  EXPECT_EQ(as("app", {"consume", "orders", "-e"}).code, ExitCode::kNotAllowed);
  const Said other = as("admin", {"acl", "revoke", "app", "--producer-of", "orders"});
  EXPECT_EQ(other.code, ExitCode::kNotFound);
  EXPECT_EQ(as("app", {"produce", "orders", "-v", "b"}).code, ExitCode::kOk);
  paste(other.error.substr(0, other.error.find('\n')));
  EXPECT_EQ(as("app", {"produce", "orders", "-v", "c"}).code, ExitCode::kNotAllowed);

  admin({"acl", "grant", "app", "--deny", "--consumer-of", "secrets"});
  admin({"acl", "revoke", "app", "--all"});
  EXPECT_EQ(
      admin({"-o", "json", "acl", "ls", "app"}).out,
      R"([{"principal":"User:app","permission":"Deny","operation":"Read","resource":"Topic","name":"secrets","pattern":"Literal","host":"*"}])"
      "\n");
}

TEST_F(AccessCommands, ARevocationNamesTheBrokerThatIsCutOff) {
  start();
  admin({"acl", "grant", "app", "--producer-of", "orders"});
  Terminal& t = *terminal;
  for (const uint32_t i : {0u, 1u}) {
    t.world.block(t.cluster.broker(i), t.cluster.broker(2));
    t.world.block(t.cluster.broker(2), t.cluster.broker(i));
  }
  t.world.run_for(30_s);
  const Words revoke{
      "-b",    t.cluster.bootstrap().bootstrap[0].text(), "acl", "revoke", "app", "--producer-of",
      "orders"};
  for (int repeat = 0; repeat < 2; ++repeat) {
    const Said said = as("admin", revoke);
    EXPECT_EQ(said.code, ExitCode::kTimedOut);
    EXPECT_THAT(said.error, AllOf(ContainsRegex("broker 3 at .* still has the old rules"),
                                  HasSubstr("1 broker did not")));
  }
  t.world.heal();
  t.world.run_for(30_s);
  EXPECT_EQ(as("admin", revoke).code, ExitCode::kNotFound);

  t.world.power_cut(t.cluster.broker(2));
  t.world.run_for(30_s);
  EXPECT_THAT(admin({"acl", "grant", "app", "--producer-of", "orders"}).error,
              HasSubstr("could not be asked"));
  EXPECT_EQ(as("admin", revoke).code, ExitCode::kTimedOut);
}

TEST_F(AccessCommands, AGrantToAMistypedUserSaysSo) {
  start();
  add_user("billing");
  EXPECT_THAT(admin({"acl", "grant", "biling", "--producer-of", "orders"}).error,
              HasSubstr("did you mean billing?"));
  EXPECT_THAT(admin({"acl", "grant", "billing", "--producer-of", "orders"}).error,
              Not(HasSubstr("stored user")));
}

TEST_F(AccessCommands, ALogoutNotesAMistypedUserAndAGroupIsNotTakenForOne) {
  start();
  admin({"user", "add", "billing"});
  EXPECT_THAT(admin({"user", "logout", "biling", "--yes"}).error,
              HasSubstr("did you mean billing?"));
  EXPECT_THAT(admin({"acl", "grant", "Group:sales", "--producer-of", "orders"}).error,
              Not(HasSubstr("stored user")));
}

TEST_F(AccessCommands, WhyNamesTheDecidingRuleOrTheMissingGrant) {
  start();
  const Words why{"acl", "why", "app", "write", "orders"};
  const Said missing = as("admin", why);
  EXPECT_EQ(missing.code, ExitCode::kNotAllowed);
  EXPECT_EQ(paste(missing.out), 1u);
  EXPECT_THAT(admin(why).out, HasSubstr("Allow User:app Write on Topic orders"));
  admin({"acl", "grant", "*", "--deny", "--producer-of", "ord*", "--host", "10.0.0.0/8"});
  EXPECT_THAT(admin(why).error, HasSubstr("--host"));
  const Words from_host{"acl", "why", "app", "write", "orders", "--host", "10.1.1.1"};
  const Said denied = as("admin", from_host);
  EXPECT_THAT(denied.out, HasSubstr("denied by the rule"));
  EXPECT_EQ(paste(denied.out), 1u);
  admin(from_host);
  EXPECT_THAT(admin({"acl", "why", "admin", "alter", "--cluster"}).out, HasSubstr("super user"));

  add_user("auditor");
  admin({"acl", "grant", "auditor", "--operation", "describe", "--cluster"});
  EXPECT_THAT(as("auditor", {"acl", "why", "admin", "alter", "--cluster"}).error,
              HasSubstr("settings are unknown"));
}

TEST_F(AccessCommands, TheWarnModeAndOpenResourcesAreReported) {
  start(security::AclMode::kWarn, true);
  const Words why{"-o", "json", "acl", "why", "bob", "read", "orders"};
  EXPECT_THAT(admin(why).out, HasSubstr("allow.everyone.if.no.acl.found"));
  EXPECT_THAT(admin({"acl", "grant", "ann", "--consumer-of", "orders"}).error,
              HasSubstr("other users have lost their access"));
  const Said said = as("admin", why);
  EXPECT_THAT(said.out, HasSubstr(R"("allowed":false,"enforced":false)"));
  EXPECT_THAT(said.error, HasSubstr("carried out"));
  EXPECT_THAT(admin({"acl", "revoke", "ann", "--all"}).error,
              HasSubstr("every user may now use it"));
}

TEST_F(AccessCommands, KafkasToolsManageRulesUsersAndTokens) {
  start();
  admin({"kafka-configs", "--alter", "--user", "ann", "--add-config",
         "SCRAM-SHA-512=[iterations=5000,password=p,q]"});
  admin(
      {"kafka-acls", "--add", "--allow-principal", "User:ann", "--producer", "--topic", "orders"});
  terminal->world.run_for(1_s);
  EXPECT_EQ(
      admin({"kafka-configs", "--describe", "--user", "ann"}).out,
      "SCRAM credential configs for user-principal 'ann' are SCRAM-SHA-512=iterations=5000\n");
  EXPECT_THAT(as("admin", {"kafka-configs", "--alter", "--user", "ann", "--add-config",
                           "SCRAM-SHA512=[password=hidden]"})
                  .error,
              AllOf(HasSubstr("SCRAM-SHA512"), Not(HasSubstr("hidden"))));
  files()["ann"] = login("ann", "p,q", "SCRAM-SHA-512");
  const std::string made =
      as("ann", {"kafka-delegation-tokens", "--create", "--max-life-time-period", "-1"}).out;
  std::istringstream row(made.substr(made.find("MAXDATE") + 7));
  std::string id, hmac;
  row >> id >> hmac;
  files()["token"] = fmt::format(
      "security.protocol=SASL_SSL\nssl.ca.location=store.pem\nsasl.mechanism=SCRAM-SHA-256\n"
      "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
      "username=\"{}\" password=\"{}\" tokenauth=true;\n",
      id, hmac);
  terminal->world.run_for(1_s);
  EXPECT_EQ(as("token", {"produce", "orders", "-v", "a"}).code, ExitCode::kOk);
  EXPECT_EQ(as("ann", {"kafka-delegation-tokens", "--expire", "--hmac", hmac,
                       "--expiry-time-period", "-1"})
                .code,
            ExitCode::kOk);
  terminal->world.run_for(1_s);
  EXPECT_EQ(as("token", {"topic", "ls"}).code, ExitCode::kNotAllowed);
  EXPECT_EQ(as("admin", {"kafka-acls", "--remove", "--topic", "orders"}).code, ExitCode::kFailed);
  EXPECT_THAT(admin({"kafka-acls", "--list"}).out, HasSubstr("operation=WRITE"));
}

TEST(AclFlags, AreRefusedIfTheyCouldNotMeanWhatTheySay) {
  Terminal t(1);
  for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
           {"acl", "grant", "a"},
           {"acl", "grant", "a", "--topic", "t"},
           {"acl", "grant", "a", "--consumer-of", "t,u"},
           {"acl", "grant", "a", "--consumer-of", ""},
           {"acl", "grant", "a", "--consumer-of", "t", "--host", "example.org"},
           {"acl", "grant", "a", "--consumer-of", "t", "--operation", "read"},
           {"acl", "grant", "a", "--operation", "write", "--group", "g"},
           {"acl", "revoke", "a", "--all", "--group", "g"},
           {"acl", "why", "a", "read", "t", "--group", "g"},
           {"acl", "grant", "temp-*", "--consumer-of", "t", "--deny"},
           {"acl", "grant", "Group:*", "--consumer-of", "t"},
           {"user", "add", "*"},
           {"user", "add", "a\x1b[2J"}})
    EXPECT_EQ(t.type(words).code, ExitCode::kUsage) << testing::PrintToString(words);
  EXPECT_THAT(t.ok({"acl", "why", "a", "read", "t"}), HasSubstr("\"off\""));
  EXPECT_THAT(t.type({"acl", "grant", "a", "--group", "g"}).error, HasSubstr("set security.acls"));
}

TEST(AclFlags, ASuggestedCommandKeepsNamesAsText) {
  const auto command = [](const std::string& user, const std::string& group) {
    return admin::acl_command("grant", {.type = security::ResourceType::kGroup,
                                        .name = group,
                                        .principal = "User:" + user,
                                        .operation = security::Operation::kRead});
  };
  EXPECT_EQ(command("-x", "-$(id)'*"),
            "taffrail acl grant User:-x --operation read --group='-$(id)'\\''*' --literal");
  EXPECT_EQ(command("CN=a b", "g\n'"),
            "taffrail acl grant 'CN=a b' --operation read --group $'g\\x0a\\x27'");
}

}  // namespace
}  // namespace taffrail::cli::test
