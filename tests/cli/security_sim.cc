// Goal: every security setting of a node or a client acts or is refused by name, and no secret is
// printed. Method: the commands and the loader run on a simulated machine, with files in memory.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/client_options.h"
#include "cli/node/node_file.h"
#include "cli/node/serve.h"
#include "cli/security/loader.h"
#include "cli/support/typed.h"
#include "client/security.h"

namespace taffrail::cli::test {
namespace {

using security::AclMode;
using security::Mechanism;
using security::Protocol;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

constexpr const char* kSecuredNode = "taffrail-secure/a/node.toml";
constexpr const char* kLongSecret = "0123456789abcdef0123456789abcdef";
constexpr const char* kPlainJaas =
    "org.apache.kafka.common.security.plain.PlainLoginModule required ";

/// A machine on which `taffrail secure init a b` has run.
class Secured : public testing::Test {
 protected:
  Secured() { printed = t.ok({"secure", "init", "a", "b"}); }

  /// It runs on the broker's machine, where an error in the log does not fail the run.
  void in_session(const std::function<void(Task&, Session&)>& body,
                  const GlobalOptions& global = {}) {
    EXPECT_TRUE(t.world.run_fiber(
        t.cluster.broker(0),
        [&](Task& task, Runtime& runtime) {
          Event stop;
          Out out(t.host, Format::kTable);
          Session session{runtime, t.host, stop, out, global};
          body(task, session);
        },
        600_s));
  }

  /// What `taffrail serve` would run.
  struct Started {
    NodeConfig config;
    CredentialSources sources;
    security::Credentials credentials;
    std::string error;
  };
  Started start(const Serve& options) {
    Started out;
    in_session([&](Task& task, Session& session) {
      const auto run = [&]() -> Result<> {
        const NodePlan plan = TRY(serve_config(task, session, options));
        out.config = plan.config;
        if (plan.credential_sources) out.sources = *plan.credential_sources;
        out.credentials = *TRY(CredentialLoader(session.runtime, t.host, out.sources).load(task));
        return {};
      };
      if (const Result<> done = run(); !done) out.error = done.error().message;
    });
    return out;
  }
  Started start_toml(const std::string& rest) {
    t.host.files["taffrail-secure/a/n.toml"] =
        "node.id = 1\nnode.data = \"/d\"\ncluster.seeds = [\"a:1\"]\ninternal.bind = \"a:1\"\n" +
        rest;
    return start({.config_file = "taffrail-secure/a/n.toml"});
  }
  Started start_kafka(const std::string& lines) {
    t.host.files["s.properties"] = "log.dirs=/d\n" + lines;
    return start({.config_file = "s.properties"});
  }
  Result<client::ClusterOptions> client_of(const std::string& text, bool default_bootstrap = true) {
    t.host.files["c"] = text;
    Result<client::ClusterOptions> options;
    in_session([&](Task& task,
                   Session& session) { options = cluster_options_of_file(task, session, "c"); },
               {.bootstrap_is_default = default_bootstrap});
    return options;
  }

  std::string& file(const std::string& name) { return t.host.files.at("taffrail-secure/" + name); }

  Terminal t{1};
  std::string printed;
};

TEST_F(Secured, InitWritesAClusterThatIsProtectedEverywhere) {
  const Started node = start({.config_file = kSecuredNode});
  ASSERT_EQ(node.error, "");
  const security::ListenerSecurity& listener = node.config.listeners.at("SASL_SSL").security;
  EXPECT_EQ(listener.protocol, Protocol::kSaslSsl);
  EXPECT_THAT(listener.mechanisms,
              ElementsAre(Mechanism::kScramSha256, Mechanism::kScramSha512, Mechanism::kPlain));
  EXPECT_EQ(node.config.security.acls, AclMode::kEnforce);
  EXPECT_TRUE(node.credentials.internal && node.credentials.listeners.at("SASL_SSL"));
  EXPECT_EQ(node.config.shards, t.host.core_count());
  EXPECT_EQ(file("a/secret"), file("b/secret"));
  EXPECT_NE(file("a/node.pem"), file("b/node.pem"));

  const auto client = client_of(file("client.properties"));
  ASSERT_TRUE(client) << client.error().text();
  EXPECT_THAT(client->bootstrap, ElementsAre(Endpoint{"a", 9092}, Endpoint{"b", 9092}));
  const std::string password = client->connection.security->password;
  EXPECT_EQ(password, node.credentials.passwords.at("admin"));
  EXPECT_THAT(printed + t.ok({"serve", "--check", "--config", kSecuredNode}),
              Not(HasSubstr(password)));
  for (const auto& [path, text] : t.host.files)
    EXPECT_EQ(t.host.private_files.contains(path),
              !path.ends_with("/ca.pem") && !path.ends_with(".toml") && path != "c")
        << path;
}

TEST_F(Secured, InitEnablesDelegationTokensOnlyOnRequest) {
  EXPECT_EQ(start({.config_file = kSecuredNode}).credentials.token_key, "");
  t.ok({"secure", "init", "a", "--dir", "with", "--delegation-tokens"});
  EXPECT_NE(start({.config_file = "with/a/node.toml"}).credentials.token_key, "");
}

TEST_F(Secured, InitOverwritesNothingAndRenewOnlyCertificates) {
  const auto before = t.host.files;
  EXPECT_EQ(t.type({"secure", "init", "c"}).code, ExitCode::kExists);
  for (const char* host : {"../x", "a:9092", "0.0.0.0"})
    EXPECT_NE(t.type({"secure", "init", host, "--dir", "other"}).code, ExitCode::kOk) << host;
  EXPECT_EQ(t.host.files, before);
  t.ok({"secure", "renew"});
  for (const auto& [path, text] : t.host.files)
    EXPECT_EQ(text != before.at(path), path.ends_with("/node.pem")) << path;
  EXPECT_EQ(start({.config_file = kSecuredNode}).error, "");
}

TEST_F(Secured, ASettingThatCannotBeHonouredNamesItself) {
  const std::string plain = "listen.X.bind = \"a:2\"\n";
  const std::string ssl = "listen.SSL.bind = \"a:2\"\ninternal.secret_file = \"secret\"\n";
  const std::string tls = ssl + "tls.certificate = \"node.pem\"\n";
  const std::string sasl = "listen.SASL_PLAINTEXT.bind = \"a:2\"\ninternal.plaintext = true\n";
  const std::string open = sasl + "security.acls = \"off\"\n";
  for (const std::string& good : {plain, tls, open}) EXPECT_EQ(start_toml(good).error, "") << good;
  for (const auto& [text, named] : std::vector<std::pair<std::string, std::string>>{
           {ssl, "set tls.certificate"},
           {ssl + "tls.certificate = \"missing\"", "tls.certificate: "},
           {ssl + "tls.certificate = \"users\"", "tls.certificate: taffrail-secure/a/users"},
           {tls + "tls.client_auth = \"required\"", "set tls.trusted"},
           {tls + "tls.trusted = \"../ca.pem\"", "set tls.client_auth"},
           {tls + "listen.SSL.tls.trusted = \"../ca.pem\"", "set listen.SSL.tls.client_auth"},
           {tls + "tls.versions = [\"TLSv1.1\"]", "tls.versions"},
           {tls + "listen.SSL.principal_rules = \"RULE:(\"", "principal_rules"},
           {tls + "listen.SSL.principal_rules = \"RULE:a/b/\"", "principal_rules would have no"},
           {tls + "security.users_file = \"users\"", "security.users_file would have no effect"},
           {plain + "tls.certificate = \"node.pem\"", "no listener uses TLS"},
           {plain + "listen.X.mechanisms = [\"PLAIN\"]", "listen.X.mechanisms"},
           {plain + "http.tls = true", "http.tls needs"},
           {plain + "internal.secret_file = \"../kcat.conf\"", "internal.secret_file"},
           {plain + "security.acls = \"enforce\"\nsecurity.super_users = [\"User:a\"]",
            "no listener identifies"},
           {"listen.SSL.bind = \"a:2\"\ntls.certificate = \"node.pem\"", "internal.secret_file"},
           {sasl, "security.super_users"},
           {sasl + "security.super_users = [\"admin\"]", "User:NAME"},
           {open + "listen.SASL_PLAINTEXT.mechanisms = [\"GSSAPI\"]", "GSSAPI is not supported"},
           {open + "listen.SASL_PLAINTEXT.mechanisms = [\"OAUTHBEARER\"]", "needs oauth.keys"},
           {open + "oauth.issuer = \"i\"", "oauth.* would have no effect"},
           {open + "security.users_file = \"secret\"", "line 1 is not NAME=PASSWORD"}}) {
    const std::string error = start_toml(text).error;
    EXPECT_THAT(error, HasSubstr(named)) << text;
    EXPECT_THAT(error, Not(HasSubstr(file("a/secret").substr(0, 20))));
  }
}

TEST_F(Secured, DefaultsProtectAndSurviveWriting) {
  EXPECT_EQ(start_toml("listen.SSL.bind = \"a:2\"").config.listeners.at("SSL").security.protocol,
            Protocol::kPlaintext)
      << "an earlier version ran with this";
  const std::string sasl = "listen.SASL_PLAINTEXT.bind = \"a:2\"\ninternal.plaintext = true\n";
  const NodeConfig config = start_toml(sasl + "security.acls = \"off\"").config;
  EXPECT_THAT(config.listeners.at("SASL_PLAINTEXT").security.mechanisms,
              Not(testing::Contains(Mechanism::kPlain)));
  const NodeConfig again = parse_node_file(write_node_file(config), "again").value();
  EXPECT_EQ(again.security, config.security);
  EXPECT_EQ(again.listeners, config.listeners);
}

TEST_F(Secured, ChangedFilesAreLoadedAndBrokenOnesKeepTheOldSet) {
  const CredentialSources sources = start({.config_file = kSecuredNode}).sources;
  in_session([&](Task& task, Session& session) {
    CredentialLoader loader(session.runtime, t.host, sources);
    std::vector<security::CredentialsPtr> sets{loader.load(task).value()};
    EXPECT_THAT(loader.find_exposed_files(task), testing::IsEmpty());
    t.host.private_files.erase("taffrail-secure/a/users");
    EXPECT_THAT(loader.find_exposed_files(task), ElementsAre(HasSubstr("a/users")));
    Scope scope;
    session.runtime.spawn(scope, "watch", [&](Task& own) {
      loader.watch(own, [&](security::CredentialsPtr next) { sets.push_back(std::move(next)); });
    });
    const auto count_later = [&] {
      (void)session.runtime.sleep_for(task, 20_s);
      return sets.size();
    };
    EXPECT_EQ(count_later(), 1u);
    file("a/users") += "# A comment\n bob = p=w \n";
    EXPECT_EQ(count_later(), 2u);
    EXPECT_EQ(sets.back()->passwords.at("bob"), "p=w");
    EXPECT_EQ(sets.back()->users.at("admin"), sets.front()->users.at("admin"))
        << "not hashed again";
    const std::string good = std::exchange(file("a/node.pem"), "half");
    EXPECT_EQ(count_later(), 3u);
    EXPECT_THAT(sets.back()->trouble, HasSubstr("a/node.pem"));
    EXPECT_EQ(sets.back()->listeners, sets[1]->listeners);
    file("a/node.pem") = good;
    EXPECT_EQ(count_later(), 4u);
    EXPECT_EQ(sets.back()->trouble, "");
    const auto in_use = sets.back()->listeners;
    file("a/node.pem") = file("b/node.pem");
    EXPECT_EQ(count_later(), 5u);
    EXPECT_THAT(sets.back()->trouble, HasSubstr("clients reach the listener SASL_SSL as a"));
    EXPECT_EQ(sets.back()->listeners, in_use);
    scope.cancel();
    scope.join(task);
  });
}

TEST_F(Secured, KafkasPropertiesMeanWhatTheyMeanToKafka) {
  t.host.set_variables["KAFKA_OPTS"] = "-Xmx1g -Djava.security.auth.login.config=/j.conf -Dx=y";
  t.host.files["/j.conf"] =
      std::string("KafkaServer { ") + kPlainJaas + "user_filed=\"hunter2\"; };";
  const Started node = start_kafka(
      std::string("listeners=A://:1,B://:2,C://:3\n"
                  "listener.security.protocol.map=A:SSL, B: SASL_SSL,C:SASL_PLAINTEXT\n"
                  "ssl.keystore.location=taffrail-secure/a/node.pem\nssl.client.auth=required\n"
                  "ssl.truststore.location=taffrail-secure/ca.pem\nsasl.enabled.mechanisms=PLAIN\n"
                  "listener.name.c.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512\nconnections.max."
                  "reauth.ms=9\n"
                  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                  "super.users=User:CN=a,O=b; User:c\ndelegation.token.secret.key=hunter2\n"
                  "listener.name.b.plain.sasl.jaas.config=") +
      kPlainJaas + "user_own=\"hunter2\";\n");
  ASSERT_EQ(node.error, "");
  EXPECT_EQ(node.sources.listeners.at("A").client_auth, crypto::ClientAuth::kRequired);
  EXPECT_EQ(node.sources.listeners.at("B").client_auth, crypto::ClientAuth::kNone);
  EXPECT_THAT(node.credentials.plain_users.at("B"), ElementsAre(testing::Key("own")));
  EXPECT_THAT(node.credentials.plain_users.at("C"), ElementsAre(testing::Key("filed")));
  EXPECT_EQ(node.config.listeners.at("C").security.mechanisms.size(), 2u);
  EXPECT_EQ(node.config.listeners.at("C").security.reauth_max, 9_ms);
  EXPECT_EQ(node.config.security.acls, AclMode::kEnforce);
  EXPECT_THAT(node.config.security.super_users, ElementsAre("User:CN=a,O=b", "User:c"));
  EXPECT_EQ(node.credentials.token_key, "hunter2");
  EXPECT_THAT(node.sources.files_with_secrets, ElementsAre("/j.conf", "s.properties"));
  EXPECT_THAT(node.config.static_configs, testing::IsEmpty());
  EXPECT_THAT(write_node_file(node.config), Not(HasSubstr("hunter2")));
}

TEST_F(Secured, WhatKafkaWouldDoAndWeCannotStopsTheStart) {
  const std::string sasl = "listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=PLAIN\n";
  const std::string jaas = sasl + "listener.name.sasl_plaintext.plain.sasl.jaas.config=";
  EXPECT_EQ(start_kafka(sasl).config.security.acls, AclMode::kOff);
  t.host.files["/d/node.identity"] = "A node that has run is refused too.";
  for (const auto& [text, named] : std::vector<std::pair<std::string, std::string>>{
           {"listeners=SSL://:1", "ssl.keystore.location"},
           {"listeners=SASL_PLAINTEXT://:1", "GSSAPI, the default, is not supported"},
           {sasl + "listeners=SASL_PLAINTEXT://:1,OUT://:2", "must give OUT one of"},
           {sasl + "authorizer.class.name=com.example.Own", "authorizer.class.name"},
           {sasl + "principal.builder.class=com.example.Own", "principal.builder.class"},
           {sasl + "sasl.server.callback.handler.class=com.example.Own", "com.example.Own"},
           {sasl + "sasl.enabled.mechanisms=OAUTHBEARER", "jwks.endpoint.url"},
           {sasl + "internal.secret=hunter2", "fewer than 32"},
           {jaas + "com.example.Own required p=\"hunter2\";", "com.example.Own"},
           {jaas + kPlainJaas + "user_a=hunter2!;", "sasl.jaas.config: line 1"},
           {jaas + kPlainJaas + "user_a=\"${file:hunter2}\";\nconfig.providers=file",
            "config.providers.file.class"}}) {
    const std::string error = start_kafka(text).error;
    EXPECT_THAT(error, HasSubstr(named)) << text;
    EXPECT_THAT(error, Not(HasSubstr("hunter2")));
  }
}

TEST_F(Secured, KafkasWaiverOfAClaimCountsOnlyIfNoValueIsExpected) {
  const std::string oauth =
      "listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=OAUTHBEARER\n"
      "sasl.oauthbearer.jwks.endpoint.url=http://localhost/k\n"
      "sasl.oauthbearer.expected.issuer=i\nsasl.oauthbearer.allow.unverified.issuer=true\n"
      "sasl.oauthbearer.allow.unverified.audience=";
  EXPECT_THAT(start_kafka(oauth + "false").error, HasSubstr("expected.audience"));
  const auto node = start_kafka(oauth + "true");
  ASSERT_EQ(node.error, "");
  EXPECT_TRUE(node.config.security.oauth.any_audience);
  EXPECT_FALSE(node.config.security.oauth.any_issuer);
}

TEST_F(Secured, AMistypedRestrictionStopsANewNode) {
  const std::string ssl = "listeners=SSL://:1\nssl.keystore.location=taffrail-secure/a/node.pem\n";
  EXPECT_THAT(start_kafka(ssl + "listener.name.SSL.ssl.client.auth=required").error,
              HasSubstr("it names no listener"));
  EXPECT_THAT(start_kafka(ssl + "ssl.client.auht=required").error,
              HasSubstr("Did you mean ssl.client.auth?"));
  EXPECT_THAT(start_kafka(ssl + "listener.name.sl.ssl.enabled.protocols=TLSv1.3").error,
              HasSubstr("it names no listener"));
  EXPECT_THAT(start_kafka(ssl + "listener.name.ssl.ssl.cipher.suite=X").error,
              HasSubstr("Did you mean ssl.cipher.suites?"));
  EXPECT_EQ(start_kafka(ssl + "ssl.protocol=TLSv1.3\nsasl.enabled.mechanisms=PLAIN").error, "");
}

TEST_F(Secured, ANodeWarnsOfSettingsThatWouldShutClientsOut) {
  std::string warnings;
  t.world.on_warning = [&](sim::NodeId, std::string_view line) { warnings += line; };
  start({.config_file = kSecuredNode});
  EXPECT_EQ(warnings, "");
  file("a/node.pem") = file("b/node.pem");
  EXPECT_EQ(start({.config_file = kSecuredNode}).error, "");
  EXPECT_THAT(warnings, HasSubstr("clients that check the name will refuse it"));
  start_kafka("listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=PLAIN");
  EXPECT_THAT(warnings, HasSubstr("has no user_NAME option"));
  t.world.on_warning = nullptr;
}

TEST_F(Secured, AProtectedListenerBetweenKafkasBrokersCallsForASecret) {
  const auto with = [&](const std::string& controller, const std::string& between,
                        const std::string& rest) {
    return start_kafka(
        "node.id=1\nlisteners=C://:1,IN://:2,SASL_PLAINTEXT://:3\ncontroller.listener.names=C\n"
        "inter.broker.listener.name=IN\nsasl.enabled.mechanisms=PLAIN\n"
        "listener.security.protocol.map=C:" +
        controller + ",IN:" + between + "\ncontroller.quorum.voters=1@a:1" + rest);
  };
  const Started open = with("PLAINTEXT", "PLAINTEXT", ",2@b:1");
  EXPECT_EQ(open.error, "");
  EXPECT_FALSE(open.credentials.internal);
  EXPECT_THAT(with("SSL", "PLAINTEXT", ",2@b:1").error, HasSubstr("KAFKA_INTERNAL_SECRET"));
  EXPECT_THAT(with("PLAINTEXT", "SASL_PLAINTEXT", ",2@b:1").error,
              HasSubstr("KAFKA_INTERNAL_SECRET"));
  EXPECT_TRUE(with("SSL", "PLAINTEXT", std::string(",2@b:1\ninternal.secret=") + kLongSecret)
                  .credentials.internal);
  EXPECT_TRUE(with("SSL", "PLAINTEXT", "").credentials.internal) << "the only voter";

  EXPECT_THAT(
      with("PLAINTEXT", "SSL", ",2@b:1\nssl.keystore.location=taffrail-secure/a/node.pem").error,
      HasSubstr("KAFKA_INTERNAL_PLAINTEXT"));
  const auto by_password = [&](const std::string& rest) {
    return with("SASL_SSL", "SASL_PLAINTEXT",
                std::string(",2@b:1\nsasl.mechanism.controller.protocol=PLAIN\nlistener.name.c."
                            "plain.sasl.jaas.config=") +
                    kPlainJaas + rest);
  };
  const Started one = by_password("password=a;");
  EXPECT_FALSE(one.config.security.internal_plaintext);
  EXPECT_NE(one.sources.link_secret, by_password("password=b;").sources.link_secret);
  EXPECT_NE(one.credentials.gateway_keys, by_password("password=a;").credentials.gateway_keys);
  EXPECT_THAT(by_password("password=a;\nlistener.name.c.ssl.client.auth=required").error,
              HasSubstr("KAFKA_INTERNAL_SECRET"));
}

TEST_F(Secured, AnAuthorizerThatAnEarlierVersionIgnoredLocksNobodyOut) {
  const std::string lines =
      "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:a";
  EXPECT_THAT(start_kafka(lines).error, HasSubstr("would be refused everything"));
  t.host.files["/d/node.identity"] = "It has run.";
  const NodeConfig old = start_kafka(lines).config;
  EXPECT_TRUE(old.security.allow_without_rules);
  EXPECT_EQ(old.config_errors.size(), 1u);
  const Started recent = start_kafka(lines + "\ninternal.secret=" + kLongSecret);
  EXPECT_THAT(recent.error, HasSubstr("no listener identifies"));
}

TEST_F(Secured, TheVariablesOfImagesNameTheirFiles) {
  t.host.files["/etc/kafka/secrets/k.pem"] = file("a/node.pem");
  t.host.files["/etc/kafka/secrets/password"] = "unused\n";
  t.host.set_variables = {{"KAFKA_LISTENERS", "SSL://:1"},
                          {"KAFKA_SSL_KEYSTORE_FILENAME", "k.pem"},
                          {"KAFKA_SSL_KEY_CREDENTIALS", "password"}};
  const Started apache = start({});
  ASSERT_EQ(apache.error, "");
  EXPECT_EQ(apache.sources.listeners.at("SSL").key_password.path, "/etc/kafka/secrets/password");

  const std::string certs = "/opt/bitnami/kafka/config/certs/";
  t.host.files[certs + "kafka.keystore.pem"] = file("a/node.pem");
  t.host.files[certs + "kafka.truststore.pem"] = file("ca.pem");
  t.host.set_variables = {{"KAFKA_CFG_LISTENERS", "SSL://:1,SASL_SSL://:2"},
                          {"KAFKA_TLS_TYPE", "PEM"},
                          {"KAFKA_CLIENT_USERS", "a,b"},
                          {"KAFKA_CLIENT_PASSWORDS", "1,2"}};
  const Started bitnami = start({});
  ASSERT_EQ(bitnami.error, "");
  EXPECT_EQ(bitnami.sources.listeners.at("SSL").client_auth, crypto::ClientAuth::kRequired);
  EXPECT_EQ(bitnami.credentials.passwords.at("b"), "2");
}

TEST_F(Secured, AClientFileActsOrIsRefused) {
  const std::string sasl = "security.protocol=sasl_plaintext\n";
  const auto librdkafka = client_of(sasl +
                                        "sasl.mechanisms=PLAIN\nsasl.username=u\nsasl.password=p\n"
                                        "bootstrap.servers=x:1\nacks=1",
                                    false);
  ASSERT_TRUE(librdkafka);
  EXPECT_EQ(librdkafka->connection.security->user, "u");
  EXPECT_THAT(librdkafka->bootstrap, ElementsAre(Endpoint{"127.0.0.1", 9092})) << "-b wins";
  EXPECT_THAT(t.host.error, HasSubstr("no effect here: acks"));
  const std::string scram = sasl + "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=";
  EXPECT_TRUE(client_of(scram + "org.apache.kafka.common.security.scram.ScramLoginModule required "
                                "username=i password=h tokenauth=true;")
                  .value()
                  .connection.security->is_delegation_token);
  for (const auto& [text, named] : std::vector<std::pair<std::string, std::string>>{
           {"security.protocol=TLS", "security.protocol"},
           {"security.protocol=SSL", "set ssl.truststore.location"},
           {"security.protocol=SSL\nenable.ssl.certificate.verification=false", "always verified"},
           {sasl, "GSSAPI"},
           {sasl + "sasl.mechanism=PLAIN", "needs a user and a password"},
           {scram + "com.example.Own required password=hunter2;", "com.example.Own"},
           {sasl + "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://i",
            "file:"}}) {
    const auto options = client_of(text);
    ASSERT_FALSE(options) << text;
    EXPECT_THAT(options.error().message,
                testing::AllOf(HasSubstr(named), Not(HasSubstr("hunter2"))));
  }
  t.host.set_variables[kCommandConfigVariable] = "c";
  EXPECT_THAT(t.type({"kafka-topics", "--list"}).error, HasSubstr("token.endpoint.url"));
  EXPECT_THAT(t.type({"topic", "ls", "--command-config", "c"}).error,
              HasSubstr("token.endpoint.url"));
}

}  // namespace
}  // namespace taffrail::cli::test
