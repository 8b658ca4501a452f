// Goal: each change of a JSON Schema gets Confluent's verdict and rule, with a path and advice.
// Method: pairs of schemas, compared in both directions.
#include "json_schema/support/schemas.h"

namespace taffrail::schema::test {
namespace {

using testing::HasSubstr;

/// `wide` reads `narrow`, and the reverse breaks `rules`.
void expect_wider(const std::string& wide, const std::string& narrow, const std::string& rules) {
  EXPECT_EQ(broken_rules(narrow, wide), "") << wide << " reads " << narrow;
  EXPECT_EQ(broken_rules(wide, narrow), rules) << narrow << " reads " << wide;
}

std::string closed(const std::string& properties, const std::string& more = "") {
  return "{'type':'object','additionalProperties':false,'properties':{" + properties + "}" + more +
         "}";
}

TEST(JsonSchemaRules, BoundsOnlyLoosen) {
  expect_wider("{'maximum':9007199254740993}", "{'maximum':9007199254740992}", "MAXIMUM_DECREASED");
  expect_wider("{'minimum':-0.11}", "{'minimum':-1e-1}", "MINIMUM_INCREASED");
  expect_wider("{'maximum':100}", "{'maximum':1.0e2}", "");
  expect_wider("{'type':'number'}", "{'type':'integer','exclusiveMinimum':0}",
               "TYPE_NARROWED EXCLUSIVE_MINIMUM_ADDED");
  expect_wider("{" + kDraft4 + "'maximum':1}",
               "{" + kDraft4 + "'maximum':1,'exclusiveMaximum':true}", "EXCLUSIVE_MAXIMUM_ADDED");
  expect_wider("{'multipleOf':0.1}", "{'multipleOf':0.3}", "MULTIPLE_OF_EXPANDED");
  EXPECT_EQ(broken_rules("{'multipleOf':2}", "{'multipleOf':3}"), "MULTIPLE_OF_CHANGED");
  expect_wider("{'maxLength':9}", "{'maxLength':8,'pattern':'a'}",
               "PATTERN_ADDED MAX_LENGTH_DECREASED");
  EXPECT_EQ(broken_rules("{'pattern':'a'}", "{'pattern':'b'}"), "PATTERN_CHANGED");
  expect_wider("{'minItems':1}", "{'minItems':2,'uniqueItems':true}",
               "UNIQUE_ITEMS_ADDED MIN_ITEMS_INCREASED");
  expect_wider("{'type':'object'}", "{'type':'object','maxProperties':2}", "MAX_PROPERTIES_ADDED");
}

TEST(JsonSchemaRules, EnumsAndTypesOnlyGrow) {
  expect_wider("{'enum':[1.0,{'a':1,'b':2},'x']}", "{'enum':[{'b':2,'a':1},1]}",
               "ENUM_ARRAY_NARROWED");
  EXPECT_EQ(broken_rules("{'const':1}", "{'const':2}"), "ENUM_ARRAY_CHANGED");
  expect_wider("{'type':'string'}", "{'type':'string','enum':['a']}", "TYPE_CHANGED");
  expect_wider("{'type':['null','string']}", "{'type':'string'}", "TYPE_CHANGED");
  expect_wider("{'type':['null','string','array']}", "{'type':['string','null']}",
               "SUM_TYPE_NARROWED");
  expect_wider("true", "{'type':'null'}", "TYPE_CHANGED");
  expect_wider("{'type':'null'}", "false", "TYPE_CHANGED");
  EXPECT_EQ(broken_rules("{'type':'integer','format':'int64'}", "{'type':'string'}"),
            "TYPE_CHANGED");
}

TEST(JsonSchemaRules, TheContentModelDecidesWhetherPropertiesMayComeAndGo) {
  const std::string a = "'a':{'type':'string'}";
  expect_wider("{'type':'object'}", "{'properties':{" + a + "}}",
               "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL");
  expect_wider("{'type':'object'}", "{'properties':{'a':{}}}", "");
  expect_wider(closed(a), closed(""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL");
  expect_wider(closed("'a':false"), closed(""), "");
  expect_wider("{'type':'object'}", closed(""), "ADDITIONAL_PROPERTIES_REMOVED");
  expect_wider("{'type':'object'}", "{'additionalProperties':{'type':'null'}}",
               "ADDITIONAL_PROPERTIES_NARROWED");
  expect_wider("{'type':'object'}", "{" + kDraft2020 + "'unevaluatedProperties':false}",
               "UNEVALUATED_PROPERTIES_REMOVED");
  for (const std::string partial : {"'additionalProperties':{'type':'number'}",
                                    "'patternProperties':{'^\\\\u006e':{'type':'number'}}"}) {
    expect_wider("{" + partial + "}", "{'properties':{'n':{'type':'integer'}}," + partial + "}",
                 "TYPE_NARROWED PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL");
    expect_wider("{'properties':{'n':true}," + partial + "}", "{" + partial + "}",
                 "TYPE_CHANGED PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL");
  }
}

TEST(JsonSchemaRules, APatternThatCannotBeMatchedCoversNothing) {
  const std::string pattern = ",'patternProperties':{'^(?!x)':{'type':'null'}}";
  const std::string with = closed("'a':{'type':'null'}", pattern);
  EXPECT_EQ(broken_rules(with, with), "");
  EXPECT_THAT(broken_rules(closed("", pattern), with), HasSubstr("ADDED_NOT_COVERED"));
  EXPECT_THAT(broken_rules(with, closed("", pattern)), HasSubstr("REMOVED_NOT_COVERED"));
}

TEST(JsonSchemaRules, ANewRequirementNeedsADefault) {
  const std::string required = ",'required':['a']";
  expect_wider(closed("'a':{}"), closed("'a':{}", required), "REQUIRED_ATTRIBUTE_ADDED");
  expect_wider(closed("'a':{}"), closed("'a':{'default':null}", required), "");
  EXPECT_EQ(broken_rules(closed(""), closed("'a':{}", required)),
            "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL");
  EXPECT_EQ(broken_rules(closed(""), closed("'a':{'default':1}", required)), "");
  expect_wider("{'dependencies':{'a':['b']}}", "{'dependencies':{'a':['c','b'],'b':[],'c':{}}}",
               "DEPENDENCY_ARRAY_EXTENDED DEPENDENCY_ARRAY_ADDED DEPENDENCY_SCHEMA_ADDED");
}

TEST(JsonSchemaRules, TuplesBehaveLikeObjects) {
  expect_wider("{'type':'array'}", "{'items':{'type':'null'}}", "SCHEMA_ADDED");
  expect_wider("{'items':[{}]}", "{'items':[{},{'type':'null'}]}",
               "ITEM_ADDED_TO_OPEN_CONTENT_MODEL");
  expect_wider("{" + kDraft2020 + "'prefixItems':[{},{}],'items':false}",
               "{'items':[{}],'additionalItems':false}", "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL");
}

TEST(JsonSchemaRules, BranchesAreMatchedOneToOne) {
  // The first branch of the writer must give up the partner that it finds first.
  EXPECT_EQ(broken_rules("{'anyOf':[{'maximum':1},{'maximum':8}]}",
                         "{'anyOf':[{'maximum':9},{'maximum':2}]}"),
            "");
  EXPECT_EQ(broken_rules("{'anyOf':[{'maximum':7},{'maximum':8}]}",
                         "{'anyOf':[{'maximum':9},{'maximum':2}]}"),
            "MAXIMUM_DECREASED COMBINED_TYPE_SUBSCHEMAS_CHANGED");
  const std::string two = "[{'maximum':1},{'minimum':0}]}";
  expect_wider("{'anyOf':" + two, "{'oneOf':" + two, "COMBINED_TYPE_CHANGED");
  expect_wider("{'allOf':[{'minimum':0}]}", "{'allOf':" + two, "PRODUCT_TYPE_EXTENDED");
  expect_wider("{'anyOf':[{'const':1},{'const':1}]}", "{'anyOf':[{'const':1}]}", "");
  expect_wider("{'not':{'type':'integer'}}", "{'not':{'type':'number'}}", "NOT_TYPE_EXTENDED");
}

TEST(JsonSchemaRules, AVerdictThatRestsOnAWrongAssumptionIsWithdrawn) {
  // While `a` is compared, `b` looks compatible. The failure of `a` is then hidden by the second
  // branch of `first`, so only `second` can report it.
  const auto schema = [](const std::string& limit, const std::string& first) {
    return "{'properties':{'first':" + first +
           ",'second':{'$ref':'#/$defs/b'}},'$defs':{'b':{'items':{'$ref':'#/$defs/a'}},"
           "'a':{'properties':{'b':{'$ref':'#/$defs/b'},'z':{'maximum':" +
           limit + "}}}}}";
  };
  const std::string writer = schema("2", "{'$ref':'#/$defs/a'}");
  const std::string either = "{'anyOf':[{'$ref':'#/$defs/a'},true]}";
  EXPECT_EQ(broken_rules(writer, schema("1", either)), "MAXIMUM_DECREASED");
  EXPECT_EQ(broken_rules(writer, schema("3", either)), "");
}

TEST(JsonSchemaRules, KeywordsWithoutARuleMayChange) {
  expect_wider("{'type':'string'}", "{'type':'string','format':'date'}", "");
  expect_wider("{'type':'object'}", "{'propertyNames':false,'required':['a']}", "");
  expect_wider("{'if':true,'then':true}", "{'if':true,'then':false}", "");
}

TEST(JsonSchemaRules, AReasonNamesThePropertyAndWhatToDo) {
  const auto order = [](const std::string& properties) {
    return schema_of(
        "{'title':'Order','properties':{'lines':{'items':{'oneOf':[{'type':'null'},"
        "{'type':'object','properties':{" +
        properties + "}}]}}}}");
  };
  const SchemaPtr with = order("'note':{'type':'string'}");
  const Incompatibility added = with->can_read(*order(""), Newer::kReader)->at(0);
  EXPECT_EQ(added.path, "Order.lines[].note");
  EXPECT_THAT(added.message, HasSubstr("the new schema adds the property 'Order.lines[].note'"));
  EXPECT_THAT(added.message, HasSubstr("\"additionalProperties\": false"));
  EXPECT_THAT(with->can_read(*order(""), Newer::kWriter)->at(0).message,
              HasSubstr("the new schema drops the property"));
}

}  // namespace
}  // namespace taffrail::schema::test
