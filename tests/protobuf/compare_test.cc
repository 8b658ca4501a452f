// Goal: each change has the verdict and the rule name of Confluent's registry. Method: a table of
// changes, and examples of imported types and of the messages.
#include "protobuf/support/schemas.h"

namespace taffrail::schema::protobuf {
namespace {

std::string broken_rules(const SchemaPtr& writer, const SchemaPtr& reader) {
  std::string text;
  const auto reasons = reader->can_read(*writer, Newer::kReader);
  for (const Incompatibility& reason : reasons.value())
    text += (text.empty() ? "" : ", ") + reason.rule + " " + reason.path;
  return text;
}

TEST(ProtobufCompatibility, EachChangeHasItsRule) {
  const auto with = [](const std::string& body) {
    return parsed(proto2("message A {} message B {} enum E { Z = 0; } message M {" + body + "}"));
  };
  const char* cases[][3] = {
      {"optional int32 a = 1;", "optional string b = 2;", ""},
      {"optional int32 a = 1;", "optional E renamed = 1;", ""},
      {"optional string a = 1;", "repeated bytes a = 1;", ""},
      {"optional fixed32 a = 1;", "optional sfixed32 a = 1;", ""},
      {"optional int32 a = 1;", "optional sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED M.a"},
      {"optional float a = 1;", "optional double a = 1;", "FIELD_SCALAR_KIND_CHANGED M.a"},
      {"optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED M.a"},
      {"optional bytes a = 1;", "optional A a = 1;", "FIELD_KIND_CHANGED M.a"},
      {"optional A a = 1;", "optional B a = 1;", "FIELD_NAMED_TYPE_CHANGED M.a"},
      {"map<int32, A> a = 1;", "map<int64, A> b = 1;", ""},
      {"map<int32, A> a = 1;", "", ""},
      {"map<int32, A> a = 1;", "map<int32, B> a = 1;", "FIELD_NAMED_TYPE_CHANGED M.a"},
      {"map<int32, A> a = 1;", "repeated A a = 1;", "FIELD_KIND_CHANGED M.a"},
      {"", "required int32 a = 1;", "REQUIRED_FIELD_ADDED M.a"},
      {"required int32 a = 1;", "", "REQUIRED_FIELD_REMOVED M.a"},
      {"message N {} message O {}", "message P {} message O {} message N {}", ""},
      {"message N {} enum F { Y = 0; }", "", "MESSAGE_REMOVED M.N"},
      {"message N { optional A a = 1; }", "message N { optional E a = 1; }",
       "FIELD_KIND_CHANGED M.N.a"},
      {"optional int32 a = 1;", "oneof o { int32 a = 1; int32 b = 2; }", ""},
      {"oneof o { int32 a = 1; int32 b = 2; }", "oneof p { int32 a = 1; int32 b = 2; }", ""},
      {"oneof o { int32 a = 1; int32 b = 2; }", "optional int32 a = 1; optional int32 b = 2;", ""},
      {"oneof o { int32 a = 1; int32 b = 2; }", "", ""},
      {"oneof o { int32 a = 1; int32 b = 2; }", "oneof o { int32 a = 1; }",
       "ONEOF_FIELD_REMOVED M.b"},
      {"optional int32 a = 1; optional int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }",
       "MULTIPLE_FIELDS_MOVED_TO_ONEOF M.o"},
      {"oneof o { int32 a = 1; } optional int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }",
       "FIELD_MOVED_TO_EXISTING_ONEOF M.o"},
      {"oneof o { int32 a = 1; } oneof p { int32 b = 2; }", "oneof o { int32 a = 1; int32 b = 2; }",
       "FIELD_MOVED_TO_EXISTING_ONEOF M.o"}};
  for (const auto& [before, after, rules] : cases)
    EXPECT_EQ(broken_rules(with(before), with(after)), rules) << before << " to " << after;
  EXPECT_EQ(broken_rules(parsed(proto3("package a; message M {}")),
                         parsed(proto3("package b; message M {}"))),
            "PACKAGE_CHANGED package");
  EXPECT_EQ(broken_rules(parsed(proto3("message M { optional int32 a = 1; }")),
                         parsed(proto3("message M { int32 a = 1; }"))),
            "");
}

TEST(ProtobufCompatibility, ImportedTypesAreComparedWhereTheyAreUsed) {
  const auto with = [](const std::string& type) {
    return parsed(proto3("import 'c'; message Order { Customer customer = 1; }"),
                  {{"c", proto3("message Customer { Customer parent = 1; " + type +
                                " email = 2; } message Unused { " + type + " a = 1; }")}});
  };
  EXPECT_EQ(broken_rules(with("string"), with("bytes")), "");
  EXPECT_EQ(broken_rules(with("string"), with("int32")),
            "FIELD_SCALAR_KIND_CHANGED Order.customer.email");
  EXPECT_THAT(with("int32")->can_read(*with("string"), Newer::kWriter).value().at(0).message,
              HasSubstr("(number 2) is string in the new schema and int32 in the old schema"));
}

TEST(ProtobufCompatibility, ReasonsAndStepsAreLimited) {
  const auto many = parsed(proto3(numbered(150, "message M# {}")));
  EXPECT_EQ(parsed(proto3(""))->can_read(*many, Newer::kReader).value().size(), 100u);

  // One large message is paired with messages of its name from many packages.
  Dependencies small;
  for (int i = 1; i <= 200; ++i)
    small.push_back({std::to_string(i), proto3("package p" + std::to_string(i) + ";message T {}")});
  const auto reader = parsed(
      proto3(numbered(200, "import '#';") + "message M {" + numbered(200, "p#.T f# = #;") + "}"),
      small);
  const auto writer = parsed(proto3("import 't'; message M {" + numbered(200, "T f# = #;") + "}"),
                             {{"t", proto3("message T {" + numbered(6000, "bool f# = #;") + "}")}});
  const auto verdict = reader->can_read(*writer, Newer::kReader);
  ASSERT_FALSE(verdict);
  EXPECT_EQ(verdict.error().code, Errc::kTooLarge);
}

}  // namespace
}  // namespace taffrail::schema::protobuf
