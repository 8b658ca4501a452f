// Goal: JAAS text means what it means to Java, and an error never shows a password.
// Method: examples, and every prefix of a valid text.
#include "security/jaas.h"

#include <gtest/gtest.h>

namespace taffrail::security {
namespace {

using JaasOptions = std::map<std::string, std::string>;

JaasOptions jaas_options_of(std::string_view text) {
  const auto modules = parse_jaas_config(text);
  EXPECT_TRUE(modules) << modules.error().message;
  return modules ? modules->front().options : JaasOptions();
}

std::string jaas_error_of(std::string_view text) {
  const auto modules = parse_jaas_config(text);
  return modules ? "accepted" : modules.error().message;
}

TEST(Jaas, ReadsModulesWithTheirOptions) {
  const auto modules = parse_jaas_config(
      "a.b.Plain REQUIRED username=\"ann\" password = 'p w' user_bo-b=x1 n=1 n=2; c.D$E optional;");
  ASSERT_TRUE(modules);
  const std::vector<JaasModule> wanted{
      {"a.b.Plain", {{"username", "ann"}, {"password", "p w"}, {"user_bo-b", "x1"}, {"n", "2"}}},
      {"c.D$E", {}}};
  EXPECT_EQ(*modules, wanted);
}

TEST(Jaas, ReadsEscapesAsJavaDoes) {
  EXPECT_EQ(jaas_options_of(R"(M required p="a\"b\\c\t\q\101\477\351";)").at("p"),
            "a\"b\\c\tqA'7\xc3\xa9");
}

TEST(Jaas, SkipsCommentsButNotInsideQuotes) {
  EXPECT_EQ(jaas_options_of("M /* a=1 */ required // b=2\n c=\"//;/*\" \"user_a@b\"=\"\";"),
            (JaasOptions{{"c", "//;/*"}, {"user_a@b", ""}}));
}

TEST(Jaas, AnErrorGivesThePlaceAndNoneOfTheText) {
  EXPECT_EQ(jaas_error_of(""), "line 1, column 1: expected the class of a login module");
  EXPECT_EQ(jaas_error_of("M hunter2;"),
            "line 1, column 3: expected required, requisite, sufficient or optional");
  EXPECT_EQ(jaas_error_of("M required\n p=\"hunter2;\n"),
            "line 2, column 13: expected a closing quote");
  EXPECT_EQ(jaas_error_of("M required p=hunter 2;"), "line 1, column 22: expected an equals sign");
  EXPECT_EQ(jaas_error_of("M required p=\"x\""),
            "line 1, column 17: expected an option or a semicolon");
  EXPECT_NE(jaas_error_of("M required; /* open"), "accepted");
}

TEST(Jaas, AHashThatBeginsAWordIsExplained) {
  EXPECT_EQ(jaas_error_of("# users\nM required;"),
            "line 1, column 1: a comment must begin with //, not with #");
  EXPECT_EQ(jaas_error_of("M required\n # users\n;"),
            "line 2, column 2: a comment must begin with //, not with #");
  EXPECT_EQ(jaas_error_of("M required p=hunter#2;"),
            "line 1, column 20: expected an option or a semicolon");
}

TEST(Jaas, ReadsTheSectionsOfAFile) {
  const auto file = parse_jaas_file(
      "// users\nKafkaServer {\n A required user_a=\"1\";\n B required;\n};\nssl.KafkaServer {};");
  ASSERT_TRUE(file);
  EXPECT_EQ(*file, (JaasFile{{"KafkaServer", {{"A", {{"user_a", "1"}}}, {"B", {}}}},
                             {"ssl.KafkaServer", {}}}));
}

TEST(Jaas, RefusesAFileThatJavaWouldRefuseOrReadDifferently) {
  EXPECT_FALSE(parse_jaas_file("A { M required; }; A { M required; };"));
  EXPECT_FALSE(parse_jaas_file("A { M required p=\"${secret}\"; };"));
  EXPECT_EQ(jaas_options_of("M required p=\"${secret}\";").at("p"), "${secret}");
  const std::string_view whole = R"(A { M required p="a\1\"" /* c */ q='x'; };)";
  ASSERT_TRUE(parse_jaas_file(whole));
  for (size_t size = 1; size < whole.size(); ++size)
    EXPECT_FALSE(parse_jaas_file(whole.substr(0, size))) << size;
}

}  // namespace
}  // namespace taffrail::security
