// Goal: large schemas stay within the budgets, and schemas that are built to be expensive are
// refused. Method: generated schemas near the size limit. The budgets count steps, so quadratic
// work shows as an error, on a machine of any speed.
#include "json_schema/support/schemas.h"

namespace taffrail::schema::test {
namespace {

using testing::HasSubstr;

/// `count` definitions, each of which refers to the next.
std::string chain(int count, const std::string& link, const std::string& last = "{'type':'null'}") {
  return "{'$ref':'#/$defs/0','$defs':{" + repeated(count, "'@':" + link) + ",'" +
         std::to_string(count) + "':" + last + "}}";
}

TEST(JsonSchemaLimits, WideSchemasAreComparedWithinTheBudget) {
  for (const std::string& wide :
       {"{'properties':{" + repeated(30'000, "'p@':{'type':'null'}") + "}}",
        "{'enum':[" + repeated(100'000, "@") + "]}", chain(25'000, "{'$ref':'#/$defs/+'}")})
    EXPECT_EQ(broken_rules(wide, wide), "");
}

TEST(JsonSchemaLimits, ALargeUnionMayGainABranchOrChangeItsTitles) {
  const std::string branches = repeated(20'000, "{'const':@}");
  const std::string old = "{'oneOf':[" + branches + "]}";
  EXPECT_EQ(broken_rules(old, "{'oneOf':[{'const':-1}," + branches + "]}"), "");
  EXPECT_EQ(broken_rules(old, "{'oneOf':[" + repeated(20'000, "{'const':@,'title':''}") + "]}"),
            "");
  EXPECT_EQ(encoding(schema_of(old), "19999"), "ok");
}

TEST(JsonSchemaLimits, AtMostAHundredShortReasonsAreGiven) {
  const std::string many = "{'properties':{" + repeated(500, "'p@':{'type':'null'}") + "}}";
  const auto nested = [](const std::string& inner) {
    return schema_of("{'properties':{'" + std::string(100'000, 'n') + "':" + inner + "}}");
  };
  const auto reasons = nested(many)->can_read(*nested("{'type':'object'}"), Newer::kReader);
  ASSERT_EQ(reasons->size(), 100u);
  EXPECT_LT(reasons->back().message.size(), 500u);
}

TEST(JsonSchemaLimits, SharedDefinitionsAreComparedOnce) {
  const std::string link = "{'items':[{'$ref':'#/$defs/+'},{'$ref':'#/$defs/+'}]}";
  EXPECT_EQ(broken_rules(chain(200, link), chain(200, link, "false")), "TYPE_CHANGED");
}

TEST(JsonSchemaLimits, AnExpensiveComparisonIsRefused) {
  const std::string deep = chain(5000, "{'items':{'$ref':'#/$defs/+'}}");
  EXPECT_THAT(broken_rules(deep, deep), HasSubstr("more than 1000 levels"));
  const std::string branches = repeated(3000, "{'const':@}");
  const std::string shifted =
      repeated(3000, "{'const':-1@}") + "," + repeated(3000, "{'const':@,'title':''}");
  EXPECT_THAT(broken_rules("{'anyOf':[" + branches + "]}", "{'anyOf':[" + shifted + "]}"),
              HasSubstr("more than 10000000 steps"));
}

TEST(JsonSchemaLimits, AnExpensiveValidationIsRefused) {
  const std::string twice = "{'allOf':[{'$ref':'#/$defs/+'},{'$ref':'#/$defs/+'}]}";
  EXPECT_THAT(encoding(schema_of(chain(60, twice)), "null"), HasSubstr("steps"));
  EXPECT_THAT(encoding(schema_of("{'not':{'$ref':'#'}}"), "null"), HasSubstr("1000 levels"));
  EXPECT_EQ(encoding(schema_of("{'uniqueItems':true}"), "[" + repeated(50'000, "@") + "]"), "ok");
}

TEST(JsonSchemaLimits, AnExpensiveSchemaIsRefused) {
  const std::string long_id = "{'$id':'http://h/" + std::string(400'000, 'a') + "/',";
  for (const std::string& text :
       {long_id + "'allOf':[" + repeated(20'000, "{'$id':'@'}") + "]}",
        "{'allOf':[" + repeated(20'000, "{'pattern':'@'}") + "]}",
        "{'allOf':[" + repeated(2000, "{'pattern':'(a?b?){1000}@'}") + "]}",
        "{'enum':[" + repeated(150'000, "1e-6") + "]}", std::string("{'minimum':1e-9999999999}"),
        std::string("{'multipleOf':0.1234567890123456789}")})
    EXPECT_THAT(outcome(try_schema(text)), testing::StartsWith("too_large")) << text.substr(0, 40);
}

}  // namespace
}  // namespace taffrail::schema::test
