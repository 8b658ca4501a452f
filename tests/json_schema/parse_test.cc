// Goal: a JSON Schema is stored as Confluent's registry stores it, a wrong keyword is refused with
// its place, and every reference is resolved without fetching. Method: examples; a reference is
// shown to reach its target by the values that the schema then accepts.
#include "json_schema/support/schemas.h"

namespace taffrail::schema::test {
namespace {

using testing::HasSubstr;

TEST(JsonSchemaText, IsCompactAndKeepsItsOrder) {
  const SchemaPtr schema = schema_of(
      "\xef\xbb\xbf{ 'title': 'x',\r\n 'enum': [{'b':1,'a':2}, 1.50, 1e3, 1e-07, 12e-4, -0],"
      " 'title': 'Order' }");
  EXPECT_EQ(schema->name(), "Order");
  EXPECT_EQ(schema->canonical(),
            as_json("{'title':'Order','enum':[{'b':1,'a':2},1.50,1E+3,1E-7,0.0012,0]}"));
  EXPECT_EQ(schema->normalized(),
            as_json("{'enum':[{'a':2,'b':1},1.50,1E+3,1E-7,0.0012,0],'title':'Order'}"));
  EXPECT_EQ(schema_of(schema->canonical())->canonical(), schema->canonical());
  EXPECT_EQ(schema_of(" true ")->canonical(), "true");
}

TEST(JsonSchemaText, AWrongKeywordIsRefusedWithItsPlace) {
  const std::pair<std::string, std::string> cases[] = {
      {"{", "invalid JSON at line 1"},
      {"[]", "# must be a schema"},
      {"{'type':'text'}", "#/type must be null, boolean"},
      {"{'type':['null',1]}", "#/type/1 must be"},
      {"{'properties':{'a':{'required':true}}}", "#/properties/a/required must be an array"},
      {"{'properties':{'a':'string'}}", "#/properties/a must be a schema"},
      {"{'type':'string','minimum':'1'}", "#/minimum must be a number"},
      {"{'maxLength':1.5}", "must be a whole number"},
      {"{'minItems':-1}", "must be a whole number"},
      {"{'multipleOf':0}", "greater than 0"},
      {"{'exclusiveMaximum':true}", "must be a number"},
      {"{" + kDraft4 + "'exclusiveMaximum':3}", "must be true or false"},
      {"{" + kDraft2020 + "'items':[{}]}", "#/items must be a schema"},
      {"{'oneOf':{}}", "#/oneOf must be an array"},
      {"{'pattern':'(a'}", "unbalanced parentheses"},
      {"{'definitions':{'unused':{'enum':1}}}", "#/definitions/unused/enum"},
      {"{'properties':{'\\u001b':1}}", "#/properties/\\x1b must"},
      {"{'$ref':'#/definitions/a'}", "does not exist in the schema"},
      {"{'allOf':[{},{'$ref':'#/allOf/00'}]}", "does not exist"},
      {"{'const':{'$anchor':'a'},'not':{'$ref':'#a'}}", "does not exist"},
      {"{'$ref':'#'}", "cycle of references"},
      {"{'$ref':'https://example.com/a.json'}", "never fetched, so register that schema"},
  };
  for (const auto& [text, problem] : cases)
    EXPECT_THAT(outcome(try_schema(text)),
                testing::AllOf(testing::StartsWith("invalid"), HasSubstr(problem)))
        << text;
}

void expect_null_only(const std::string& text, std::vector<Dependency> others = {}) {
  const SchemaPtr schema = schema_of(text, std::move(others));
  EXPECT_EQ(encoding(schema, "null"), "ok") << text;
  EXPECT_THAT(encoding(schema, "1"), HasSubstr("must be null")) << text;
}

TEST(JsonSchemaReferences, PointersAnchorsAndIdsAreResolved) {
  expect_null_only("{'$ref':'#/$defs/a~1b~0c%20d','$defs':{'a/b~c d':{'type':'null'}}}");
  expect_null_only("{'$ref':'#/$defs/a','definitions':{'a':{'type':'null'}}}");
  expect_null_only("{'$ref':'#/x/1','x':[1,{'type':'null'}]}");
  expect_null_only("{'$ref':'#a','definitions':{'enum':{'$id':'#a','type':'null'}}}");
  expect_null_only("{" + kDraft4 + "'$ref':'#a','definitions':{'x':{'id':'#a','type':'null'}}}");
  expect_null_only("{" + kDraft2020 + "'$ref':'#a','$defs':{'x':{'$anchor':'a','type':'null'}}}");
  expect_null_only(
      "{'$id':'http://h/a/b.json','$ref':'../c/d.json#/$defs/x','$defs':{'x':true,"
      "'d':{'$id':'/c/d.json','$defs':{'x':{'$ref':'#/$defs/y'},'y':{'type':'null'}}}}}");
}

TEST(JsonSchemaReferences, DependenciesAreFoundByNameAndById) {
  const std::string null = "{'type':'null'}";
  expect_null_only("{'$ref':'./n.json'}", {{"n.json", null}});
  expect_null_only("{'$id':'http://h/a/b','$ref':'n.json'}", {{"n.json", null}});
  expect_null_only("{'$id':'http://h/a/b','$ref':'n.json'}", {{"http://h/a/n.json", null}});
  expect_null_only("{'$ref':'urn:n'}", {{"other", "{'$id':'urn:n','type':'null'}"}});
  expect_null_only("{'$ref':'d/m#/definitions/x'}",
                   {{"n", null}, {"d/m", "{'definitions':{'x':{'$ref':'n'}}}"}});
  EXPECT_THAT(outcome(try_schema("{'$ref':'n'}", {{"n", "{'type':1}"}})), HasSubstr("n#/type"));
  EXPECT_THAT(outcome(try_schema("{}", {{"n", "{"}})), HasSubstr("the reference n"));
}

TEST(JsonSchemaReferences, KeywordsBesideAReferenceCountSinceDraft2019) {
  const std::string rest = "'$ref':'#/$defs/n','maximum':3,'$defs':{'n':{'type':'number'}}}";
  EXPECT_EQ(encoding(schema_of("{" + rest), "4"), "ok");
  EXPECT_THAT(encoding(schema_of("{" + kDraft2020 + rest), "4"), HasSubstr("maximum"));
}

}  // namespace
}  // namespace taffrail::schema::test
