// Goal: schemas and records at the limits work on a stack of kStackBytes, and those beyond the
// limits are refused. Method: each test runs in a thread with such a stack.
#include <pthread.h>

#include <functional>

#include "base/base64.h"
#include "protobuf/support/schemas.h"

namespace taffrail::schema::protobuf {
namespace {

void on_gateway_stack(std::function<void()> body) {
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, kStackBytes);
  const auto run = [](void* function) -> void* {
    EXPECT_NO_THROW((*static_cast<std::function<void()>*>(function))());
    return nullptr;
  };
  pthread_t thread;
  ASSERT_EQ(pthread_create(&thread, &attributes, run, &body), 0);
  pthread_join(thread, nullptr);
  pthread_attr_destroy(&attributes);
}

std::string nested_descriptor(int depth) {
  std::string message = sized(1, "M");
  for (int i = 1; i < depth; ++i) message = sized(1, "M") + sized(3, message);
  return to_base64(sized(4, message));
}

const std::string kRecursiveOption = proto2(R"(import "google/protobuf/descriptor.proto";
  message R { optional R r = 1; repeated int32 n = 2; }
  extend google.protobuf.FileOptions { optional R r = 5000; })");

TEST(ProtobufLimits, SchemasBeyondALimitAreRefused) {
  on_gateway_stack([] {
    const std::string copied =
        "message M { extensions " + numbered(900, "#,") + "901 [" + numbered(900, "(a)=#,") + "];}";
    const std::pair<std::string, const char*> cases[] = {
        {numbered(50'000, "message M {"), "brackets are nested more than 32 deep"},
        {numbered(50'000, "message M { > "), "closes no bracket"},
        {kRecursiveOption + "option (r) = {" + numbered(50'000, "r <"), "nested more than 32"},
        {kRecursiveOption + "option (r)" + numbered(200, ".r") + " = {};", "nested more than 32"},
        {"package a" + numbered(50'000, ".a") + ";", "more than 512 bytes"},
        {"package a" + numbered(32, ".a") + ";", "more than 32 parts"},
        {numbered(4'001, "message M# {}"), "more than 4000 messages and enums"},
        {"enum E {" + numbered(30'000, "V#=#;") + "}", "more than 30000 declarations"},
        {std::string(300'001, ';'), "more than 300000 tokens"},
        {"message M { reserved " + numbered(1'000, "#,") + "1001; }", "more than 1000 reserved"},
        {"message M { reserved " + numbered(900, "1 to max,") + "1; }", "overlaps another range"},
        {"message M { extensions 1 to 2147483646; }", "outside the valid numbers"},
        {proto3("message M {" + numbered(20'000, "optional bool a = #; message N# {}")),
         "line 2, column 62: \"a\" is already defined"},
        {copied, "more than 300000 tokens"},
        {"message N { optional int32 a = 1 [ ; " + copied + " ] }", "invalid: line 1, column 36"},
        {proto3("package " + std::string(400, 'p') + "; message M {" +
                numbered(3'000, "M f# = #;") + "}"),
         "canonical text has more than 1048576 bytes"},
        {nested_descriptor(32), "nested more than 31 deep"},
        {nested_descriptor(3'000), "nested more than 31 deep"},
        {to_base64(numbered(300'000, sized(4, ""))), "more than 300000 tokens"}};
    for (const auto& [text, expected] : cases)
      EXPECT_THAT(refusal(text), HasSubstr(expected)) << text.substr(0, 80);
    // The end of this range overflows. Later versions of the library notice that themselves.
    EXPECT_THAT(refusal("message M { extensions 1 to 2147483647; }"),
                testing::ContainsRegex("outside the valid numbers|out of bounds"));

    std::string option;
    for (int i = 0; i < 3'000; ++i) option = sized(1, option);
    const std::string file = *from_base64(parsed(kRecursiveOption)->serialized());
    EXPECT_THAT(refusal(to_base64(file + sized(8, sized(5000, option)))),
                HasSubstr("an option is nested more than 32 deep"));
  });
}

TEST(ProtobufLimits, SchemasAtTheLimitsWork) {
  on_gateway_stack([] {
    EXPECT_EQ(refusal(nested_descriptor(31)), "accepted");
    EXPECT_EQ(refusal("message M { extensions 1 to 9; reserved 10 to max; }"), "accepted");
    const std::string chain =
        proto3(numbered(3'998, "message M# { M@ next = 1; }") + "message M3999 { int32 end = 1; }");
    const auto user = parsed(proto3("import 'c'; message U { M1 m = 1; }"), {{"c", chain}});
    EXPECT_TRUE(user->can_read(*user, Newer::kReader).value().empty());
    EXPECT_EQ(decoded(parsed(chain), kFirst + sized(1, "")), R"({"next":{}})");

    Dependencies files = {{"500", proto3("message M {}")}};
    for (int i = 499; i >= 1; --i)
      files.push_back({std::to_string(i), proto3("import public '" + files.back().name + "';")});
    EXPECT_EQ(parsed(proto3("import public '2';"), files)->name(), "M");
    EXPECT_THAT(refusal(proto3("import '1';"), files), HasSubstr("more than 500 files"));
  });
}

TEST(ProtobufLimits, RecordsAreLimitedInDepthAndSize) {
  on_gateway_stack([] {
    const auto schema =
        parsed(proto3("import 'google/protobuf/any.proto'; message M { M m = 1; repeated E e = 2;"
                      "google.protobuf.Any any = 3; } enum E { " +
                      std::string(500, 'Z') + " = 0; }"));
    const std::string deepest = numbered(99, R"({"m":)") + "{}" + std::string(99, '}');
    const std::string bytes = encoded(schema, deepest);
    EXPECT_EQ(decoded(schema, bytes), deepest);
    const auto too_deep = HasSubstr("nested more than 100 deep");
    EXPECT_THAT(encoded(schema, R"({"m":)" + deepest + "}"), too_deep);
    EXPECT_THAT(decoded(schema, kFirst + sized(1, bytes.substr(1))), too_deep);
    EXPECT_THAT(decoded(schema, kFirst + std::string(1'000'000, '\x7b')), too_deep);
    std::string any;
    for (int i = 0; i < 1'000; ++i) any = sized(1, "/google.protobuf.Any") + sized(2, any);
    EXPECT_THAT(decoded(schema, kFirst + sized(3, any)), too_deep);
    EXPECT_THAT(decoded(schema, kFirst + sized(2, std::string(200'000, '\0'))),
                HasSubstr("too_large: M.e: the record takes more than 67108864 bytes"));
    EXPECT_THAT(decoded(schema, kFirst + std::string(8'000'002, '\x78')),
                HasSubstr("more than 4000000 fields"));
  });
}

}  // namespace
}  // namespace taffrail::schema::protobuf
