// Goal: mapping rules give the names that Kafka gives. Method: rules are applied to subjects.
#include "security/principal_rules.h"

#include <gtest/gtest.h>

namespace taffrail::security {
namespace {

std::string mapped(std::string_view rules, std::string_view subject) {
  const auto parsed = PrincipalRules::parse(rules);
  if (!parsed) return "invalid";
  return parsed->apply(subject).value_or("refused");
}

TEST(PrincipalRules, TheFirstRuleThatMatchesTheWholeSubjectGivesTheName) {
  const char* rules = "RULE:^CN=(.*?),OU=Apps.*$/$1/L, RULE:CN=(\\w+),O=(\\w+)/$1@$2/U,\n DEFAULT";
  EXPECT_EQ(mapped(rules, "CN=Billing,OU=Apps,O=Shop"), "billing");
  EXPECT_EQ(mapped(rules, "CN=ann,O=shop"), "ANN@SHOP");
  EXPECT_EQ(mapped(rules, "CN=ann,O=shop,C=NZ"), "CN=ann,O=shop,C=NZ");
  EXPECT_EQ(mapped("RULE:CN=(a)/$1/", "CN=ab"), "refused");
  EXPECT_EQ(mapped("RULE:CN=(.*)/$1/,DEFAULT", "CN="), "refused");
  EXPECT_EQ(mapped("DEFAULT", ""), "refused");
}

TEST(PrincipalRules, ReplacementsAreReadAsJavaReadsThem) {
  EXPECT_EQ(mapped("RULE:^CN=(a)\\/(b)$/$2\\/$1,\\$1/", "CN=a/b"), "b/a,$1");
  EXPECT_EQ(mapped("RULE:^CN=(a)$/$12$7$0/", "CN=a"), "a2$7CN=a");
  EXPECT_EQ(mapped("RULE:^CN=(x)?(a)$/$1$2/", "CN=a"), "a");
  EXPECT_EQ(mapped("RULE:(.*)/<$1>/", "CN=a"), "<CN=a><>");
}

TEST(PrincipalRules, ALetterWhoseOtherCaseIsUnknownIsRefused) {
  EXPECT_EQ(mapped("RULE:^CN=(.*)$/$1/L", "CN=ÅSA×é東"), "åsa×é東");
  EXPECT_EQ(mapped("RULE:^CN=(.*)$/$1/U", "CN=åsa÷"), "ÅSA÷");
  EXPECT_EQ(mapped("RULE:^CN=(.*)$/$1/L", "CN=Łukasz"), "refused");
  EXPECT_EQ(mapped("RULE:^CN=(.*)$/$1/U", "CN=groß"), "refused");
}

TEST(PrincipalRules, ARuleThatCannotBeHonouredIsAnError) {
  for (const char* rules :
       {"", " , ", "default", "DEFAULT/L", "RULE:a/b", "RULE:a/b/LU", "RULE:a/b\\", "RULE:(/b/",
        "RULE:(?=a)a/b/", "RULE:(a)\\1/b/", "RULE:a*+/b/", "RULE:[a-z&&[^b]]/b/", "RULE:(?U)a/b/",
        "RULE:[[:alpha:]]/b/", "RULE:(a)/${x}/", "RULE:(a)/$/"})
    EXPECT_EQ(mapped(rules, "a"), "invalid") << rules;
  EXPECT_EQ(mapped(",, DEFAULT ,", "a"), "a");
}

}  // namespace
}  // namespace taffrail::security
