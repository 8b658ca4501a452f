// Goal: decoding keeps a record's digits, and encoding refuses a value that the schema excludes,
// naming the property. Method: for each keyword, a value that passes and a value that fails.
#include "json_schema/support/schemas.h"

namespace taffrail::schema::test {
namespace {

using testing::HasSubstr;

TEST(JsonSchemaRecords, DecodingGivesOneLineWithEveryDigit) {
  const SchemaPtr schema = schema_of("{'type':'null'}");
  std::string out = ">";
  ASSERT_TRUE(schema->decode("{\n \"a\": [1.10, 12345678901234567890123]\n}", {}, out));
  EXPECT_EQ(out, ">{\"a\":[1.10,12345678901234567890123]}");
  EXPECT_THAT(outcome(schema->decode("{} x", {}, out)), HasSubstr("corrupt: invalid JSON"));
  EXPECT_EQ(schema->decode(std::string(200, '['), {}, out).error().code, Errc::kTooLarge);
}

TEST(JsonSchemaRecords, EncodingAppendsOnlyAValidValue) {
  const SchemaPtr schema = schema_of("{'type':'number'}");
  std::string out = ">";
  EXPECT_TRUE(schema->encode(json::Number{"1.50"}, "", out));
  EXPECT_FALSE(schema->encode("text", "", out));
  EXPECT_FALSE(schema->encode(1, "Order", out));
  EXPECT_EQ(out, ">1.50");
}

TEST(JsonSchemaRecords, EachKeywordIsChecked) {
  const struct {
    std::string schema, valid, invalid, problem;
  } cases[] = {
      {"{'type':'integer'}", "1.0e2", "1.5", "the record must be an integer"},
      {"{'type':['null','string']}", "null", "1", "must be null or a string, but is a number"},
      {"{'enum':[{'a':1,'b':[2]}]}", "{'b':[2.0],'a':1}", "{'a':1}", "enum"},
      {"{'const':0}", "-0.0", "false", "the constant 0"},
      {"{'maximum':0.3}", "'text'", "0.30000000000000001", "maximum 0.3"},
      {"{'exclusiveMinimum':0}", "1e-99999999999999999999", "0", "exclusiveMinimum"},
      {"{" + kDraft4 + "'minimum':1,'exclusiveMinimum':true}", "2", "1", "exclusiveMinimum"},
      {"{'multipleOf':0.01}", "19.99", "0.015", "multiple of 0.01"},
      {"{'multipleOf':1024}", "1e300", "1e9", "multiple of 1024"},
      {"{'maxLength':1}", "'\\ud83d\\ude00'", "'ab'", "maxLength 1 with 2"},
      {"{'pattern':'b+$'}", "'abb'", "'ba'", "pattern b+$"},
      {"{'required':['a']}", "{'a':null}", "{'b':1}", "lacks the required property 'a'"},
      {"{'title':'T','properties':{'a':{'items':{'type':['null','object'],'properties':{'b':false}}"
       "}}}",
       "{'a':[{}]}", "{'a':[null,{'b':1}]}", "'T.a[1].b' is not allowed"},
      {"{'properties':{'a':{'type':'null'}}}", "{'a':null}", "{'a':1,'a':null}", "must be null"},
      {"{'patternProperties':{'^x':true},'additionalProperties':false}", "{'xy':1}", "{'yx':1}",
       "'yx' is not allowed"},
      {"{'minProperties':2}", "{'a':1,'b':1}", "{'a':1,'a':1}", "minProperties"},
      {"{'propertyNames':{'maxLength':1}}", "{'a':1}", "{'ab':1}", "propertyNames"},
      {"{'dependencies':{'a':['b']}}", "{'b':1}", "{'a':1}", "property 'b'"},
      {"{'dependencies':{'a':{'maxProperties':1}}}", "{'a':1}", "{'a':1,'b':1}", "maxProperties"},
      {"{'items':[true],'additionalItems':false}", "[1]", "[1,2]", "'[1]' is not allowed"},
      {"{'uniqueItems':true}", "[1,'1']", "[1,1.0]", "repeats item 1"},
      {"{'contains':{'const':1}}", "[0,1]", "[0]", "contains"},
      {"{" + kDraft2020 + "'contains':true,'minContains':0,'maxContains':1}", "[]", "[1,2]",
       "maxContains"},
      {"{'allOf':[{'minimum':1},{'maximum':2}]}", "2", "3", "maximum"},
      {"{'anyOf':[{'const':1},{'const':2}]}", "2", "3", "the constant 1 or the constant 2"},
      {"{'oneOf':[{'minimum':1},{'maximum':2}]}", "3", "2", "more than one"},
      {"{'not':{'type':'null'}}", "1", "null", "`not`"},
      {"{'if':{'minimum':5},'then':{'const':6},'else':{'const':1}}", "1", "7", "constant 6"},
      {"{'type':'array','items':{'$ref':'#'}}", "[[[]]]", "[[1]]", "'[0][0]' must be an array"},
  };
  for (const auto& c : cases) {
    const SchemaPtr schema = schema_of(c.schema);
    EXPECT_EQ(encoding(schema, c.valid), "ok") << c.schema;
    EXPECT_THAT(encoding(schema, c.invalid), HasSubstr(c.problem)) << c.schema;
  }
}

TEST(JsonSchemaRecords, AKeywordThatIsNotCheckedNeverCausesARefusal) {
  for (const std::string schema :
       {"{'oneOf':[{'format':'date'},{'format':'email'}]}", "{'not':{'pattern':'(?=b)'}}",
        "{'pattern':'(?=b)'}", "{'if':{'format':'date'},'then':false}"})
    EXPECT_EQ(encoding(schema_of(schema), "'a@example.com'"), "ok") << schema;
  EXPECT_EQ(
      encoding(schema_of("{" + kDraft2020 + "'$dynamicRef':'#/$defs/a','$defs':{'a':false}}"), "1"),
      "ok");
}

}  // namespace
}  // namespace taffrail::schema::test
