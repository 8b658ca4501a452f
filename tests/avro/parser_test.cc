// Goal: schemas are accepted, refused and spelled as Confluent's registry does. Method: examples.
// tests/conformance/avro compares the canonical text with Avro's library on random schemas.
#include "avro/support/schemas.h"

namespace taffrail::schema {
namespace {

using testing::HasSubstr;

TEST(AvroText, IgnoresLayoutCommentsAndTheOrderOfAttributes) {
  const SchemaPtr schema = avro_of(
      "\xef\xbb\xbf/* a 'licence */\r\n{'z':1e2,'aliases':['shop.Old','x.Y','Old'],'fields':[ // "
      "'\r\n{'p':{'b':1,'a':-0,'b':2},'aliases':['n'],'order':'IGNORE','default':'1.50','doc':'a"
      "\\'//b','type':{'type':'double'},'name':'f'}],'doc':'','name':'shop.Order','type':'error'}");
  const std::string expected = dq(
      "{'type':'error','name':'Order','namespace':'shop','doc':'','fields':[{'name':'f','type':"
      "'double','doc':'a\\'//b','default':1.5,'order':'ignore','aliases':['n'],'p':{'b':2,'a':0}}]"
      ",'z':100.0,'aliases':['Old','x.Y']}");
  EXPECT_EQ(schema->canonical(), expected);
  EXPECT_EQ(avro_of(expected)->canonical(), expected);
  EXPECT_EQ(schema->name(), "shop.Order");
}

TEST(AvroText, NormalizingSortsPropertiesAndAliasesAfterTheLogicalType) {
  const std::string decimal =
      "{'type':'bytes','scale':2,'a':0,'precision':4,'logicalType':'decimal'}";
  const std::string text =
      record("R", field("d", decimal, "'aliases':['y','x'],'q':{'b':1,'a':2},'p':1") + "," +
                      field("u", "{'type':'int','logicalType':'unknown','a':0}") + "," +
                      field("f", "'float'", "'default':1"));
  const std::string expected = dq(record(
      "R", field("d", "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2,'a':0}",
                 "'aliases':['x','y'],'p':1,'q':{'a':2,'b':1}") +
               "," + field("u", "{'type':'int','a':0,'logicalType':'unknown'}") + "," +
               field("f", "'float'", "'default':1.0")));
  EXPECT_EQ(avro_of(text)->canonical(), dq(text));
  EXPECT_EQ(avro_of(text)->normalized(), expected);
  EXPECT_EQ(avro_of(expected)->normalized(), expected);
}

TEST(AvroText, KeepsTheMeaningOfUnusualNames) {
  for (const std::string text : {
           "{'type':'fixed','name':'F','namespace':'my-db.public','size':1,'aliases':['.G']}",
           "[{'type':'fixed','name':'int','namespace':'a','size':1},{'type':'record','name':'R',"
           "'namespace':'a','fields':[{'name':'größe','type':'a.int'},{'name':'e','type':{'type':"
           "'enum','name':'E','namespace':'','symbols':['A']}},{'name':'again','type':'E'}]}]",
       })
    EXPECT_EQ(avro_of(text)->canonical(), dq(text));
}

// Apache Avro's Java library accepts this up to 1.12.0, so registries can hold such schemas.
TEST(AvroParser, FindsAnOuterRecordWithoutANamespaceFromWithinOne) {
  EXPECT_EQ(refusal_of(record("R", field("a", record("n.S", field("b", "['null','R']"))))),
            "accepted");
}

TEST(AvroReferences, AreWrittenByName) {
  const std::string colour = "{'type':'enum','name':'Colour','symbols':['RED']}";
  const std::string item =
      dq(record("shop.Item", field("c", colour) + "," + field("s", record("Size", ""))));
  const std::vector<Dependency> needs = {{"shop.Item", item}, {"again", item}};
  const SchemaPtr schema =
      avro_of(record("shop.Order", field("i", "'shop.Item'") + "," + field("c", "'Colour'") + "," +
                                       field("s", "{'type':'Size'}")),
              needs);
  EXPECT_EQ(
      schema->canonical(),
      dq("{'type':'record','name':'Order','namespace':'shop','fields':[" + field("i", "'Item'") +
         "," + field("c", colour) + "," + field("s", "'Size'") + "]}"));
  EXPECT_EQ(avro_of(schema->canonical(), needs)->canonical(), schema->canonical());
  EXPECT_EQ(avro_of("['null', 'shop.Item']", needs)->canonical(), dq("['null','shop.Item']"));
  EXPECT_THAT(refusal_of("'int'", {{"bad", "{}"}}), HasSubstr("in the reference \"bad\""));
}

TEST(AvroReferences, ANormalizedTextThatRepeatsAReferencedTypeReadsBack) {
  const auto amount = [](const std::string& scale) {
    return "{'type':'fixed','name':'Amount','size':8,'scale':" + scale +
           ",'precision':9,'logicalType':'decimal'}";
  };
  const std::vector<Dependency> needs = {{"Money", dq(record("Money", field("a", amount("2"))))}};
  const std::string text = avro_of(record("Order", field("a", "'Amount'")), needs)->normalized();
  EXPECT_EQ(refusal_of(text, needs), "accepted");
  EXPECT_THAT(refusal_of(amount("3"), needs), HasSubstr("already defined"));
}

TEST(AvroText, NeverWritesANameThatMeansAnotherType) {
  const std::string outer = "{'type':'enum','name':'E','namespace':'','symbols':['X']}";
  const std::string inner = "{'type':'enum','name':'E','symbols':['Y']}";
  const std::string twice = field("a", outer) + "," + field("b", outer);
  EXPECT_EQ(refusal_of(record("n.R", twice + "," + field("c", inner))), "accepted");
  EXPECT_THAT(refusal_of(record("n.R", field("c", inner) + "," + twice)),
              HasSubstr("its name means \"n.E\""));
}

TEST(AvroParser, ARecordMayBeDefinedAgainInTheSameWay) {
  const auto outer = [](const std::string& a, const std::string& b) {
    return record("Outer", field("a", a) + "," + field("b", b));
  };
  const auto inner = [](const std::string& type, const std::string& more = "") {
    return record("Inner", field("n", type, more));
  };
  const std::string list = "{'type':'array','items':['null','Inner']}";
  for (const std::string& type : {std::string("'int'"), list, record("Deep", field("d", "'int'"))})
    EXPECT_EQ(avro_of(outer(inner(type), inner(type, "'doc':'x','aliases':['m']")))->canonical(),
              avro_of(outer(inner(type), "'Inner'"))->canonical());
  const std::string plain = inner("'int'");
  EXPECT_EQ(decoded(outer(plain, inner("{'type':'int'}")), "\x02\x04"),
            dq("{'a':{'n':1},'b':{'n':2}}"));
  EXPECT_EQ(refusal_of(outer(plain, plain), {{"Inner", dq(plain)}}), "accepted");
  for (const auto& [a, b] : std::vector<std::pair<std::string, std::string>>{
           {plain, inner("'long'")},
           {plain, inner("{'type':'int','logicalType':'date'}")},
           {plain, inner("'int'", "'default':1")},
           {plain, inner("'int'", "'order':'ignore'")},
           {plain, inner("'int'", "'p':1")},
           {plain, record("Inner", field("m", "'int'"))},
           {plain, record("Inner", "")},
           {inner("'int'", "'default':1"), inner("'int'", "'default':2")},
           {inner(list), inner("{'type':'array','items':['Inner','null']}")},
           {inner(record("A", "")), inner(record("B", ""))}})
    EXPECT_THAT(refusal_of(outer(a, b)), HasSubstr("Outer.b: the type \"Inner\" is already")) << b;
  const std::string n = field("n", "'int'");
  EXPECT_THAT(refusal_of(record("R", n + "," + field("r", record("R", n)))), HasSubstr("already"));
}

TEST(AvroParser, SaysWhatIsWrongAndWhere) {
  const std::pair<std::string, const char*> cases[] = {
      {"{\n'type' 1}", "line 2"},
      {"'int' /* open", "invalid JSON"},
      {"['int',null]", "not null; write \"null\""},
      {"{'type':{'type':'int'}}", "needs the attribute \"type\""},
      {"{'type':'array'}", "needs the attribute \"items\""},
      {"['int',['long']]", "cannot directly contain a union"},
      {"['int',{'type':'int','a':1}]", "branch \"int\" occurs twice"},
      {"{'type':'fixed','name':'F','size':-1}", "F: the fixed needs the attribute \"size\""},
      {"{'type':'fixed','name':'long','size':1}", "name of a primitive type"},
      {"{'type':'enum','name':'E','symbols':['A','A']}", "E: the symbol \"A\" occurs twice"},
      {"{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "not among its symbols"},
      {record("1R", ""), "not a valid name of a type"},
      {record("R", field("a\\u001b", "'int'")), "\"a\\x1b\" is not a valid name of a field"},
      {record("R", "1"), "R: field 1 must be an object"},
      {record("R", field("a", "'int'") + "," + field("a", "'int'")), "field \"a\" occurs twice"},
      {record("R", field("a", record("R", ""))), "R.a: the type \"R\" is already defined"},
      {record("R", field("a", "'map'")), "R.a: \"map\" alone is not a type"},
      {record("R", field("a", "'int'", "'order':1")), "R.a: \"order\" must be"},
      {record("R", field("a", "'int'", "'aliases':'b'")), "R.a: \"aliases\" must be"},
      {record("R", field("a", "'float'", "'default':'x'")), "R.a: the default \"x\" is not a"},
      {record("n.R", field("a", record("S", field("b", "'T'")))), "R.a.b: the type \"n.T\" is not"},
  };
  for (const auto& [text, message] : cases)
    EXPECT_THAT(refusal_of(text), AllOf(testing::StartsWith("invalid"), HasSubstr(message)));
}

TEST(AvroParser, ATypeMayBeUsedBeforeItsDefinition) {
  const std::string rig = "{'type':'enum','name':'Rig','symbols':['A','B']}";
  const auto ship = [](const std::string& first, const std::string& second) {
    return record("n.Ship", field("a", "['null'," + first + "]") + "," + field("b", second));
  };
  EXPECT_EQ(avro_of(ship("'Rig'", rig))->canonical(), avro_of(ship(rig, "'Rig'"))->canonical());
  EXPECT_EQ(decoded(ship("'Rig'", rig), "\2\2\2"), dq("{'a':{'n.Rig':'B'},'b':'B'}"));
  // At its first use, n.Rig would hide the other Rig from the field b.
  const std::string hides =
      record("n.R", field("a", "'n.Rig'") + "," + field("b", "'Rig'") + "," + field("c", rig));
  EXPECT_THAT(refusal_of("[" + rig + "," + hides + "]"), HasSubstr("may also mean \"n.Rig\""));
  const std::string chain = list_of(2000, [](int i, const std::string& number) {
    return record("R" + number, field("next", "'R" + std::to_string((i + 1) % 2000) + "'"));
  });
  EXPECT_THAT(refusal_of("[" + chain + "]"), HasSubstr("more than 256 levels deep"));
}

TEST(AvroDefaults, AreCheckedOnlyOnRequest) {
  const auto check = [](const std::string& type, const std::string& value) {
    const Result<> checked =
        avro_of(record("R", field("a", type, "'default':" + value)))->check_defaults();
    return checked ? "" : checked.error().message;
  };
  EXPECT_EQ(check("'string'", "null"),
            "R.a: the schema's default cannot be used: null does not fit the type string");
  EXPECT_THAT(check("'int'", "2147483648"), HasSubstr("out of range"));
  EXPECT_THAT(check("['null','int']", "{'int':1}"), HasSubstr("does not fit"));
  EXPECT_THAT(check(record("S", field("b", "'int'")), "{}"), HasSubstr("R.a.b"));
  EXPECT_EQ(check("['null','int']", "1"), "");
  EXPECT_EQ(check("{'type':'fixed','name':'F','size':2}", "''"), "");
  EXPECT_EQ(check("'double'", "'NaN'"), "");
}

TEST(AvroParser, RefusesSchemasBeyondItsLimits) {
  std::string deep = "'int'";
  for (int i = 0; i < 256; ++i) deep = "{'type':'array','items':" + deep + "}";
  EXPECT_EQ(avro_of(deep)->canonical(), dq(deep));
  EXPECT_THAT(refusal_of("[" + deep + "]"), HasSubstr("too_large: JSON is nested"));
  EXPECT_THAT(refusal_of(record(std::string(1025, 'a'), "")), HasSubstr("more than 1024 bytes"));
  const std::string aliases = list_of(100'000, [](int, std::string) { return "'a'"; });
  EXPECT_THAT(refusal_of("{'type':'fixed','size':1,'name':'" + std::string(1000, 'n') +
                         ".F','aliases':[" + aliases + "]}"),
              HasSubstr("bytes in all"));
}

TEST(AvroParser, ReadsAMebibyteOfPropertiesOrComments) {
  const std::string text =
      "{'type':'int'," + list_of(90'000, [](int, std::string n) { return "'" + n + "':0"; }) + "}";
  EXPECT_EQ(avro_of(text)->normalized().size(), text.size());
  EXPECT_EQ(avro_of("'int'" + std::string(1'000'000, '/'))->canonical(), "\"int\"");
}

}  // namespace
}  // namespace taffrail::schema
