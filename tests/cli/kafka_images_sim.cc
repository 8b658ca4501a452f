// Goal: each variable, file and special case of Kafka's images does what its row says, and
// references resolve as in Kafka. Method: the tables are enumerated on a simulated machine, and
// variables are compared with the file that the image would write.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/broker_properties.h"
#include "base/base64.h"
#include "cli/kafka/config_providers.h"
#include "cli/kafka/formatted_users.h"
#include "cli/kafka/image_variables.h"
#include "cli/kafka/node.h"
#include "cli/security/login_modules.h"
#include "cli/support/typed.h"
#include "security/scram.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;

Texts texts_of_properties(const KafkaProperties& properties) {
  Texts texts;
  for (const auto& [key, value] : properties) texts[key] = value.text;
  return texts;
}

class KafkaImages : public testing::Test {
 protected:
  void on_machine(const std::function<void(Task&, Runtime&)>& body) {
    EXPECT_TRUE(t.world.run_fiber(t.cluster.client(0), body));
  }

  /// What a secured node of Bitnami's image comes to, without the notes, with `more` variables.
  std::string outcome(Texts more) {
    more.insert({{"KAFKA_CFG_LISTENERS", "SSL://:1,SASL_SSL://:2"},
                 {"KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL", "SCRAM-SHA-256"},
                 {"KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL", "SCRAM-SHA-256"},
                 {"KAFKA_INTER_BROKER_PASSWORD", "a"},
                 {"KAFKA_CONTROLLER_PASSWORD", "b"},
                 {"KAFKA_CREATE_TOPICS", "a7b"}});
    t.host.set_variables = more;
    std::string text;
    on_machine([&](Task& task, Runtime&) {
      files = find_image_files(task, t.host, Volumes(task, t.host), true);
      const auto node = node_of_kafka(task, t.host, "", std::nullopt, files);
      text = node ? summary(node->settings) : node.error().message;
      if (node) notes = node->settings.notes;
    });
    return text;
  }

  static std::string summary(const KafkaSettings& said) {
    const CredentialSources& sources = said.security.sources;
    std::string text = testing::PrintToString(std::tuple(said.objections, sources.users));
    for (const GivenSetting& one : said.settings) text += one.key + text_of(one.value);
    for (const FirstTopic& topic : said.topics) text += topic.name;
    for (const auto& list : {sources.secret_sources(), sources.public_sources()})
      for (const Source& source : list) text += source.path + source.text;
    return text;
  }

  std::string resolved(const std::string& text, Texts properties = {}) {
    const std::string package = "org.apache.kafka.common.config.provider.";
    properties.insert({{"config.providers", "e, f,d,own"},
                       {"config.providers.e.class", package + "EnvVarConfigProvider"},
                       {"config.providers.f.class", package + "FileConfigProvider"},
                       {"config.providers.d.class", package + "DirectoryConfigProvider"},
                       {"key", text}});
    Result<> done;
    on_machine(
        [&](Task& task, Runtime&) { done = resolve_client_references(task, t.host, properties); });
    return done ? properties.at("key") : done.error().message;
  }

  Terminal t{1};
  ImageFiles files;
  std::vector<std::string> notes;
};

TEST_F(KafkaImages, EveryVariableDoesWhatItsRowSays) {
  t.host.files = {{"/bitnami/kafka/config/certs/kafka.keystore.jks", ""}, {"/value", "7\n"}};
  const std::string usual = outcome({});
  const std::vector<std::string> usual_notes = notes;
  for (const ImageVariable& row : image_variables()) {
    std::string name(row.name);
    if (name.ends_with('*')) name.replace(name.size() - 1, 1, "SSL_CLIENT_AUTH");
    SCOPED_TRACE(name);
    EXPECT_EQ(find_image_variable(name), &row) << "an earlier row hides it";
    const std::string changed = outcome({{name, "7"}});
    switch (row.kind) {
      case ImageVariable::kJava:
        t.host.set_variables[name] = "-Xmx1g -Djava.security.auth.login.config=/j";
        EXPECT_EQ(jaas_file_of_java(t.host).path, "/j");
        [[fallthrough]];
      case ImageVariable::kHarmless:
        EXPECT_EQ(changed, usual);
        EXPECT_EQ(notes, usual_notes);
        break;
      case ImageVariable::kRefused:
        EXPECT_THAT(changed, HasSubstr(name + " is not supported"));
        break;
      case ImageVariable::kSynonym:
        EXPECT_EQ(text_of_property(kafka_properties_of(t.host.variables("KAFKA_")), row.detail),
                  "7");
        EXPECT_TRUE(changed != usual ||
                    classify_broker_property(row.detail) != PropertyClass::kUnknown);
        break;
      default:
        EXPECT_NE(changed, usual);
    }
    EXPECT_TRUE(!row.has_file || outcome({{name + "_FILE", "/value"}}) == changed);
  }
}

TEST_F(KafkaImages, EveryFileActsOrIsNamed) {
  using enum ImagePath::Kind;
  for (const ImagePath& row : image_paths()) {
    const std::string path =
        std::string(row.path) + (row.kind == kCertificates ? "/kafka.keystore.jks"
                                 : row.kind == kScripts    ? "/users.sh"
                                                           : "");
    t.host.files = {{path, "text"}};
    const std::string node = outcome({});
    const std::string said = row.kind == kJaas || row.kind == kCertificates ? node
                             : row.kind == kScript || row.kind == kScripts
                                 ? testing::PrintToString(files.objections)
                             : row.kind == kLastResort ? testing::PrintToString(files.notes)
                                                       : files.properties;
    EXPECT_THAT(said, HasSubstr(path));
    EXPECT_EQ(files.hides_variables, row.kind == kReplacesVariables) << path;
  }
}

TEST(ImageVariables, GiveTheSamePropertiesAsTheFileThatTheyStandFor) {
  for (const std::string value : {"a \\\n  b\n", "a\\\r\nb", R"(\u00e9\\.\t\q)", "=:a", "", "#a",
                                  "a\\", "a\nnum.partitions=3", "a\n# comment"})
    for (const char* name : {"KAFKA_BROKER_RACK", "KAFKA_CFG_BROKER_RACK"})
      EXPECT_EQ(texts_of_properties(kafka_properties_of({{name, value}})),
                texts_of_properties(parse_kafka_properties("broker.rack=" + value, "").value()))
          << value;
}

TEST(ImageVariables, SpecialCasesApplyAndAreNoticedForAnOldNode) {
  struct Case {
    KafkaVariables variables;
    const char* file;
    bool is_ambiguous = true;
  };
  for (const Case& each : std::vector<Case>{
           {{{"KAFKA_CFG_LISTENER_NAME_SASL_SSL_X", "1"}}, "listener.name.sasl_ssl.x=1"},
           {{{"KAFKA_LISTENER_NAME_SASL_SSL_X", "1"}}, "listener.name.sasl.ssl.x=1", false},
           {{{"KAFKA_CFG_LOG_DIRS", "/a"}, {"KAFKA_LOGS_DIRS", "/b"}}, "log.dirs=/b"},
           {{{"KAFKA_CFG_LISTENERS", "CONTROLLER://:1"}},
            "listeners=CONTROLLER://:1\ncontroller.listener.names=CONTROLLER"},
           {{{"KAFKA_CFG_X", ""}, {"KAFKA_INITIAL_CONTROLLERS", "1@a:2:x,2@b:2:y"}},
            "x=\ncontroller.quorum.voters=1@a:2,2@b:2"},
           {{{"KAFKA_SSL_KEYSTORE_KEY", "a\nb=\nc\n"}}, R"(ssl.keystore.key=a\nb=\nc)", false},
           {{{"KAFKA_CLIENT_PASSWORDS", R"(a\b)"}}, R"(client.passwords=a\\b)", false},
           {{{"KAFKA_LOG_DIRS", "${env:A}"}}, "log.dirs=${env:A}"}}) {
    EXPECT_EQ(texts_of_properties(kafka_properties_of(each.variables)),
              texts_of_properties(parse_kafka_properties(each.file, "").value()));
    EXPECT_EQ(!find_ambiguous_variables(each.variables).empty(), each.is_ambiguous) << each.file;
  }
}

TEST_F(KafkaImages, AValueThatCannotBeReadNamesItsVariable) {
  for (const char* name : {"KAFKA_BROKER_RACK", "KAFKA_SSL_KEY_PASSWORD"})
    for (const char* value : {R"(\user)", "_{HOSTNAME_COMMAND}"})
      EXPECT_THAT(outcome({{name, value}}), HasSubstr(name));
}

TEST_F(KafkaImages, ReferencesResolveWithinTheirLimits) {
  t.host.set_variables = {{"A", "${e:B}"}};
  t.host.files = {{"/s/f", "k=v\\\n w\na\\:b=c"}, {"/s/one", "1\n"}, {"/s2/one", "2"}};
  EXPECT_EQ(resolved("${e:A} ${f:/s/f:k}${f:/s/f:a:b} ${x} ${d:/s:one}"), "${e:B} vwc ${x} 1");
  EXPECT_EQ(resolved("${e:A}", {{"config.providers", ""}}), "${e:A}");
  const Texts limits{{"config.providers.d.param.allowed.paths", "/x,/s/"},
                     {"config.providers.e.param.allowlist.pattern", "^B.*"}};
  EXPECT_EQ(resolved("${d:/s:one}", limits), "1");
  for (const auto& [text, named] : Texts{{"${e:A}", "allowlist.pattern"},
                                         {"${e:B}", "B is not set"},
                                         {"${d:/s2:one}", "allowed.paths"},
                                         {"${d:/s/../s2:one}", "allowed.paths"},
                                         {"${d:/s:a/b}", "not the name"},
                                         {"${f:/s/f:x}", "no key x"},
                                         {"${own:x}", "own.class"},
                                         {"${other:x}", "not in config.providers"}})
    EXPECT_THAT(resolved(text, limits), HasSubstr(named));
}

TEST_F(KafkaImages, AFormattedUserHasAPasswordOrItsSaltedForm) {
  on_machine([&](Task&, Runtime& runtime) {
    security::Users users;
    const auto add = [&](const std::string& fields) {
      return add_scram_argument(runtime.entropy(), "SCRAM-SHA-256=[" + fields + "]", users);
    };
    const std::string salted =
        to_base64(security::salted_password(security::ScramHash::kSha256, "p=w", "salt", 4096));
    ASSERT_TRUE(add("name=a:1,password=p=w,salt=c2FsdA=="));
    ASSERT_TRUE(add("name=b,salt=\"c2FsdA==\",iterations=4096,saltedpassword=" + salted));
    EXPECT_EQ(users.at("a:1"), users.at("b"));
    EXPECT_EQ(decode_formatted_users(encode_formatted_users(users)).value(), users);
    for (const char* wrong : {"", "name=a", "password=p", "name=a,password=p,q",
                              "name=a,password=p,iterations=1", "name=a,saltedpassword=YQ=="})
      EXPECT_FALSE(add(wrong)) << wrong;
  });
}

}  // namespace
}  // namespace taffrail::cli::test
