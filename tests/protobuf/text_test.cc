// Goal: every spelling of a schema has one canonical text, which keeps the positions of messages,
// and a mistake is reported with its place. Method: examples.
#include "base/base64.h"
#include "protobuf/support/schemas.h"
#include "schema/protobuf/builtin.h"

namespace taffrail::schema::protobuf {
namespace {

void expect_stable(const SchemaPtr& schema, const Dependencies& dependencies = {}) {
  EXPECT_EQ(parsed(schema->canonical(), dependencies)->canonical(), schema->canonical());
  EXPECT_EQ(parsed(schema->serialized(), dependencies)->canonical(), schema->canonical());
  EXPECT_EQ(parsed(schema->normalized(), dependencies)->normalized(), schema->normalized());
}

TEST(ProtobufText, SourceAndDescriptorHaveOneCanonicalText) {
  const auto schema = parsed(
      "\xef\xbb\xbf// An order.\r\nsyntax='proto3';\r\npackage shop; option java_package='a';"
      "import 'google/type/money.proto'; enum State { NEW=0; reserved 5 to max; }"
      "message Order { oneof to { string shop=4; } optional int32 line_count=2 "
      "[json_name='lineCount']; State state=1 [json_name='s', debug_redact=true];"
      "map<string, google.type.Money> prices=3; reserved 9, 11 to 12; reserved 'old'; }"
      "service Till { rpc Ring(stream Order) returns (Order); }");
  EXPECT_EQ(schema->name(), "shop.Order");
  EXPECT_EQ(schema->canonical(), R"(syntax = "proto3";
package shop;

import "google/type/money.proto";

option java_package = "a";

message Order {
  reserved 9;
  reserved 11 to 12;
  reserved "old";
  optional int32 line_count = 2;
  .shop.State state = 1 [json_name = "s", debug_redact = true];
  map<string, .google.type.Money> prices = 3;
  oneof to {
    string shop = 4;
  }
}

enum State {
  reserved 5 to max;
  NEW = 0;
}

service Till {
  rpc Ring(stream .shop.Order) returns (.shop.Order);
}
)");
  expect_stable(schema);
}

TEST(ProtobufText, AcceptsWhatConfluentAcceptsIfRecordsAreUnambiguous) {
  const std::string both = kFirst + varint(1, 1) + varint(2, 2);
  const std::pair<std::string, const char*> cases[] = {
      {proto3("message M { int32 _id = 1; int32 id = 2; }"), R"({"_id":1,"id":2})"},
      {proto3("message M { int32 deleted = 1; optional int32 __deleted = 2; }"),
       R"({"deleted":1,"__deleted":2})"},
      {proto3("message M { A a = 1; B b = 2; } enum A { U = 0; X = 1; } enum B { U = 0; X = 2; }"),
       R"({"a":"X","b":"X"})"},
      {proto2("message M { optional A a = 1; optional .B b = 2 [default = X]; }"
              "enum A { X = 1; } enum B { X = 2; }"),
       R"({"a":"X","b":"X"})"},
      {proto3("message M { E a = 1; E b = 2; E c = 3; } enum E { X = 1; Y = 2; }"),
       R"({"a":"X","b":"Y","c":"X"})"},
      {proto3("message M { oneof a { int32 a = 1; } int32 b = 2; reserved 2; }"),
       R"({"a":1,"b":2})"}};
  for (const auto& [text, expected] : cases) {
    const SchemaPtr schema = parsed(text);
    EXPECT_EQ(decoded(schema, both, Spelling::kForQueries), expected);
    EXPECT_THAT(encoded(schema, expected), testing::StartsWith(both));
    expect_stable(schema);
  }
  EXPECT_THAT(parsed(proto3("enum E { X = 1; }"))->canonical(), HasSubstr("E {\n  X = 1;\n}"));
  EXPECT_THAT(refusal(proto3("message M { int32 a = 1; int32 a = 2; }")),
              HasSubstr("line 2, column 32: \"a\" is already defined"));
  EXPECT_THAT(refusal(proto3("message M { int32 a_b = 1; int32 aB = 2; }")), HasSubstr("JSON"));
  EXPECT_THAT(refusal(proto3("enum E { X = 0; X = 1; }")), HasSubstr("\"X\" is already defined"));
  EXPECT_THAT(refusal(proto3("enum E { X = 1; Y = 0; }")), HasSubstr("must be zero"));
}

TEST(ProtobufText, ARepeatedOptionMayBeAList) {
  const auto with = [](const std::string& meta) {
    return proto3("message M { int32 a = 1 [(confluent.field_meta)" + meta + "]; }");
  };
  EXPECT_EQ(parsed(with(".tags=['=[',']']"))->canonical(),
            parsed(with(" = { tags: '=[' tags: ']' }"))->canonical());
  EXPECT_THAT(refusal(with(".doc = ['a']")), HasSubstr("unexpected ["));
}

TEST(ProtobufText, ADescriptorsNameAndDefaultJsonNamesDoNotCount) {
  const std::string field = sized(1, "a_b") + varint(3, 1) + varint(4, 1) + varint(5, 9);
  const std::string file = sized(1, "x.proto") +
                           sized(4, sized(1, "M") + sized(2, field + sized(10, "aB"))) +
                           sized(12, "proto3");
  EXPECT_EQ(parsed(to_base64(file))->canonical(),
            parsed(proto3("message M { string a_b = 1; }"))->canonical());
}

TEST(ProtobufText, MapsAndGroupsKeepThePositionsOfMessages) {
  const auto schema = parsed(proto2(R"(
    message M {
      message A {} map<int32, A> z = 9; message B {} map<int32, A> y = 1; message C {}
    }
    message N {
      extensions 100 to 200;
      optional group G = 7 { message In {} } message D {}
      extend N { optional group X = 100 {} } message E {}
      oneof o { group H = 3 {} int32 i = 2; } map<int32, D> m = 1; message F {}
    }
    extend N { repeated group Y = 101 {} }
    message Last {})"));
  expect_stable(schema);
  const std::pair<const char*, std::string> positions[] = {
      {"M.A", {4, 0, 0}}, {"M.B", {4, 0, 4}},       {"M.C", {4, 0, 8}},  {"N.D", {4, 2, 2}},
      {"N.E", {4, 2, 6}}, {"N.G.In", {6, 2, 0, 0}}, {"N.F", {4, 2, 12}}, {"Last", {2, 6}}};
  for (const std::string& text : {schema->canonical(), schema->normalized(), schema->serialized()})
    for (const auto& [name, indexes] : positions)
      EXPECT_EQ(encoded(parsed(text), "{}", name), indexes) << name << " in " << text;
}

TEST(ProtobufText, JavasMapEntriesStayOnlyWhereTheyDecideAPosition) {
  const std::string entry =
      "message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }";
  const auto with = [](const std::string& body) {
    return parsed(proto3("message M {" + body + "}"));
  };
  EXPECT_EQ(with("repeated TagsEntry tags = 1; message In {}" + entry)->canonical(),
            with("message In {} map<string, int32> tags = 1;")->canonical());
  const auto spelled = with("repeated TagsEntry tags = 1;" + entry + "message In {}");
  EXPECT_THAT(spelled->canonical(), HasSubstr("option map_entry = true;"));
  EXPECT_EQ(parsed(spelled->canonical())->canonical(), spelled->canonical());
  EXPECT_EQ(spelled->normalized(), with("map<string, int32> tags = 1; message In {}")->canonical());
}

TEST(ProtobufText, NormalizingSortsWhatHasNoOrder) {
  const auto a = parsed(proto2(R"(import "google/type/date.proto"; import "confluent/meta.proto";
    message M { optional int32 b = 2; optional int32 a = 1; reserved 9, 8; }
    enum F { X = 5; Z = 2; Y = 1; } enum E { W = 0; })"));
  const auto b = parsed(proto2(R"(import "confluent/meta.proto"; import "google/type/date.proto";
    message M { optional int32 a = 1; optional int32 b = 2; reserved 8, 9; }
    enum E { W = 0; } enum F { X = 5; Y = 1; Z = 2; })"));
  EXPECT_NE(a->canonical(), b->canonical());
  EXPECT_EQ(a->normalized(), b->canonical());
}

TEST(ProtobufText, CustomOptionsHaveOneSpelling) {
  const Dependencies options = {{"o.proto", proto3(R"(package o;
    import "google/protobuf/descriptor.proto";
    message Rule { sint32 min = 1; double max = 2; repeated string in = 3; Rule not = 4;
                   map<string, bool> flags = 5; }
    extend google.protobuf.FieldOptions { Rule rule = 5000; repeated int32 n = 5001; })")}};
  const auto with = [&](const std::string& list) {
    return parsed(proto3("import 'o.proto'; message M { int32 a = 1 [" + list + "]; }"), options);
  };
  const auto schema = with(R"((o.n) = 2, (o.rule).max = 1e30, (o.rule).not.min = -0x10, (o.n) = 1,
    (o.rule).in = 'a"', (o.rule).in = 'é', (o.rule).min = 0)");
  EXPECT_THAT(schema->canonical(),
              HasSubstr(R"([(o.rule) = { max: 1e30, in: ["a\"", "é"], not: { min: -16 } }, )"
                        "(o.n) = 2, (o.n) = 1]"));
  expect_stable(schema, options);
  EXPECT_EQ(with("(o.rule) = { flags { key: 'b' } flags: <key: 'a', value: true> }")->canonical(),
            with("(.o.rule) = { flags: [{ value: true key: 'a' }, { key: 'b' }] }")->canonical());
}

TEST(ProtobufText, ConfluentsOptionsNeedNoImport) {
  const auto schema =
      parsed(proto3("message M { int32 a = 1 [(confluent.field_meta).tags = 'PII']; }"));
  EXPECT_THAT(schema->canonical(), HasSubstr(R"([(confluent.field_meta) = { tags: ["PII"] }])"));
  expect_stable(schema);
}

TEST(ProtobufText, EveryBuiltInFileCanBeImportedOrRegistered) {
  for (const std::string name : {"confluent/meta",
                                 "confluent/type/decimal",
                                 "confluent/types/decimal",
                                 "confluent/type/variant",
                                 "google/type/calendar_period",
                                 "google/type/color",
                                 "google/type/date",
                                 "google/type/datetime",
                                 "google/type/dayofweek",
                                 "google/type/decimal",
                                 "google/type/expr",
                                 "google/type/fraction",
                                 "google/type/interval",
                                 "google/type/latlng",
                                 "google/type/localized_text",
                                 "google/type/money",
                                 "google/type/month",
                                 "google/type/phone_number",
                                 "google/type/postal_address",
                                 "google/type/quaternion",
                                 "google/type/timeofday"}) {
    EXPECT_EQ(refusal(proto3("import '" + name + ".proto';")), "accepted") << name;
    EXPECT_EQ(refusal(common_source(name + ".proto")), "accepted") << name;
  }
}

TEST(ProtobufText, AReferenceMayHaveABuiltInName) {
  const std::string date = proto3("package google.type; message Date { int32 week = 4; }");
  const std::string time =
      proto3("package google.protobuf; message Timestamp { int64 seconds = 1; int32 nanos = 2; }");
  const auto schema =
      parsed(proto3("import 'google/type/date.proto'; import 'google/protobuf/timestamp.proto';"
                    "message M { google.type.Date d = 1; google.protobuf.Timestamp t = 2; }"),
             {{"google/type/date.proto", parsed(date)->serialized()},
              {"google/protobuf/timestamp.proto", parsed(time)->canonical()}});
  EXPECT_EQ(decoded(schema, kFirst + sized(1, varint(4, 7)) + sized(2, "")),
            R"({"d":{"week":7},"t":"1970-01-01T00:00:00Z"})");
}

TEST(ProtobufText, MistakesAreReportedWithTheirPlaceAndNothingIsLogged) {
  testing::internal::CaptureStderr();
  const std::pair<std::string, const char*> cases[] = {
      {proto3("message M {\n  int32 a 1;\n}"), "invalid: line 3, column 11: Missing field number"},
      {proto3("message M {\n  Nope a = 1;\n}"), "line 3, column 3: \"Nope\" is not defined"},
      {proto3("import 'x.proto';"), "line 2, column 1: the import \"x.proto\" is neither"},
      {proto3("option (x) = 1;"), "line 2, column 8: option (x): it is unknown"},
      {proto3("option deprecated = 7;"), "is not a value of type bool"},
      {proto3("option go_package = 'a'; option go_package = 'b';"), "is set twice"},
      {proto3("message M { option map_entry = true; }"), "no field declares the map entry"},
      {"edition = \"2023\";", "unsupported: line 1, column 1: Protobuf editions"},
      {to_base64(sized(12, "editions")), "unsupported: Protobuf editions"},
      {to_base64(sized(4, sized(1, "a b"))), "\"a b\" is not a valid name"},
      {to_base64(sized(8, varint(7777, 1))), "no imported file declares option 7777"},
      // The verdicts on the next three must not depend on the version of the library.
      {to_base64(sized(12, "proto4") + varint(14, 1000)), "proto4"},
      {proto3("option php_generic_services = true;"), "accepted"},
      {proto3("message M { bool a = 1 [targets=TARGET_TYPE_FILE, targets=TARGET_TYPE_ENUM]; }"),
       "accepted"},
      {"////", "base64, but not a file's descriptor"},
      {" \n", "the schema is empty"},
      {"message WithoutSyntax { optional int32 a = 1; }", "accepted"}};
  for (const auto& [text, expected] : cases) EXPECT_THAT(refusal(text), HasSubstr(expected));
  const std::string imports = proto3("import 'a';");
  EXPECT_THAT(refusal(imports, {{"b", proto3("message")}, {"a", proto3("import 'b';")}}),
              HasSubstr("invalid: in b: line 2, column 8"));
  EXPECT_THAT(refusal(imports, {{"a", imports}}), HasSubstr("circular"));
  EXPECT_THAT(refusal(imports, {{"a", proto3("")}, {"a", proto2("")}}), HasSubstr("two different"));
  EXPECT_EQ(testing::internal::GetCapturedStderr(), "");
}

}  // namespace
}  // namespace taffrail::schema::protobuf
