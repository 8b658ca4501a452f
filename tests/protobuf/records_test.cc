// Goal: records follow Protobuf's encoding and its JSON mapping, and bad records are reported with
// their field. Method: examples whose bytes are written by hand.
#include "protobuf/support/schemas.h"

namespace taffrail::schema::protobuf {
namespace {

SchemaPtr every_kind() {
  return parsed(proto3(R"(package p;
    import "google/protobuf/any.proto"; import "google/protobuf/struct.proto";
    import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
    import "google/protobuf/wrappers.proto"; import "google/protobuf/field_mask.proto";
    message M {
      int32 small_int = 1; sint64 s = 2; uint64 u = 3; float f = 4; bytes raw = 5; string text = 6;
      E e = 7; optional bool flag = 8; repeated int32 list = 9; map<int32, string> names = 10;
      M next = 11; oneof pick { int32 x = 12; M y = 13; }
      google.protobuf.Any any = 14; google.protobuf.Value value = 15;
      google.protobuf.Timestamp at = 16; google.protobuf.Duration took = 17;
      google.protobuf.Int64Value count = 18; google.protobuf.FieldMask mask = 19;
      message In { string a = 1; }
    }
    enum E { ZERO = 0; ONE = 1; })"));
}

TEST(ProtobufRecords, BytesAndJsonCorrespond) {
  const auto schema = every_kind();
  const std::pair<std::string, std::string> cases[] = {
      {"{}", ""},
      {R"({"smallInt":-1,"s":"-2"})", varint(1, UINT64_MAX) + varint(2, 3)},
      {R"({"u":"18446744073709551615"})", varint(3, UINT64_MAX)},
      {R"({"f":0.1})", "\x25\xcd\xcc\xcc\x3d"},
      {R"({"f":"-Infinity"})", {0x25, 0, 0, '\x80', '\xff'}},
      {R"({"raw":"+/8=","text":"é\n"})", sized(5, "\xfb\xff") + sized(6, "é\n")},
      {R"({"e":"ONE","flag":false})", varint(7, 1) + varint(8, 0)},
      {R"({"e":9,"list":[1,2],"x":0})", varint(7, 9) + sized(9, "\1\2") + varint(12, 0)},
      {R"({"names":{"7":"a"}})", sized(10, varint(1, 7) + sized(2, "a"))},
      {R"({"any":{"@type":"t/p.M.In","a":"b"}})",
       sized(14, sized(1, "t/p.M.In") + sized(2, sized(1, "b")))},
      {R"({"any":{"@type":"t/google.protobuf.Duration","value":"2s"}})",
       sized(14, sized(1, "t/google.protobuf.Duration") + sized(2, varint(1, 2)))},
      {R"({"any":{"@type":"t/Other","@value":"YQ=="}})",
       sized(14, sized(1, "t/Other") + sized(2, "a"))},
      {R"({"value":{"k":[null]}})",
       sized(15, sized(5, sized(1, sized(1, "k") + sized(2, sized(6, sized(1, varint(1, 0)))))))},
      {R"({"at":"2000-02-29T00:00:01.500Z"})",
       sized(16, varint(1, 951'782'401) + varint(2, 500'000'000))},
      {R"({"took":"-0.000000001s"})", sized(17, varint(2, UINT64_MAX))},
      {R"({"count":"0","mask":"aB.c,d"})",
       sized(18, "") + sized(19, sized(1, "a_b.c") + sized(1, "d"))}};
  for (const auto& [text, bytes] : cases) {
    EXPECT_EQ(decoded(schema, kFirst + bytes), text);
    EXPECT_EQ(encoded(schema, text), kFirst + bytes) << text;
    EXPECT_EQ(encoded(schema, decoded(schema, kFirst + bytes, Spelling::kForQueries)),
              kFirst + bytes)
        << text;
  }
}

TEST(ProtobufRecords, QueriesSeeDeclaredNamesNumbersAndDefaults) {
  const auto schema = parsed(proto3(R"(import "google/protobuf/wrappers.proto";
    message M {
      int64 amount_cents = 1; bool is_paid = 2; string note = 3; E method = 4;
      repeated fixed64 ids = 5; map<int64, M> parts = 6; M next = 7; optional int32 tip = 8;
      oneof pick { int32 x = 9; } google.protobuf.UInt64Value count = 10; repeated M more = 11;
    }
    enum E { CARD = 0; CASH = 1; })"));
  const std::string start =
      R"({"amount_cents":0,"is_paid":false,"note":"","method":"CARD","ids":[],)";
  const std::string empty = start + R"("parts":{},"more":[]})";
  const std::pair<std::string, std::string> cases[] = {
      {empty, ""},
      {R"({"amount_cents":-9007199254740993,"is_paid":false,"note":"","method":"CASH",)"
       R"("ids":[18446744073709551615],"parts":{},"tip":0,"count":7,"more":[]})",
       varint(1, 0 - uint64_t{9007199254740993}) + varint(4, 1) + sized(5, std::string(8, '\xff')) +
           varint(8, 0) + sized(10, varint(1, 7))},
      {start + R"("parts":{"5":)" + empty + R"(},"next":)" + empty + R"(,"more":[]})",
       sized(6, varint(1, 5) + sized(2, "")) + sized(7, "")}};
  for (const auto& [text, bytes] : cases) {
    EXPECT_EQ(decoded(schema, kFirst + bytes, Spelling::kForQueries), text);
    EXPECT_EQ(encoded(schema, text), kFirst + bytes) << text;
  }
  EXPECT_EQ(decoded(schema, kFirst + varint(2, 0) + sized(5, ""), Spelling::kForQueries), empty);
}

TEST(ProtobufRecords, ADeclaredNameNeverStandsForAnotherField) {
  const auto schema = parsed(R"(syntax = "proto2"; message M {
    optional int32 a = 1 [json_name = "b"]; optional int32 b = 2 [json_name = "c"];
    optional int32 unset = 3 [default = 5]; })");
  const std::string payload = kFirst + varint(1, 1) + varint(2, 2);
  EXPECT_EQ(decoded(schema, payload, Spelling::kForQueries), R"({"a":1,"c":2})");
  EXPECT_EQ(encoded(schema, R"({"a":1,"c":2})"), payload);
}

TEST(ProtobufRecords, EncodingAcceptsTheMappingsOtherSpellings) {
  const auto schema = every_kind();
  EXPECT_EQ(decoded(schema, encoded(schema, R"({"at":"1970-01-01T00:30:00+01:00","raw":"-_8",
      "small_int":"1.50e2","u":7,"e":1,"text":"","next":null,"list":[]})")),
            R"({"smallInt":150,"u":"7","raw":"+/8=","e":"ONE","at":"1969-12-31T23:30:00Z"})");
}

TEST(ProtobufRecords, RepeatedOccurrencesAreMergedAndUnknownFieldsLeftOut) {
  const auto entry = [](uint64_t key, const char* value) {
    return sized(10, varint(1, key) + sized(2, value));
  };
  EXPECT_EQ(decoded(every_kind(),
                    kFirst + entry(10, "a") + sized(11, varint(7, 1)) + sized(13, varint(7, 1)) +
                        varint(12, 1) + sized(13, varint(1, 4)) + varint(9, 3) + varint(99, 1) +
                        entry(UINT64_MAX, "b") + entry(9, "c") + entry(10, "d") + sized(9, "\4") +
                        sized(11, varint(1, 2)) + varint(1, 5) + varint(1, 0) + sized(10, "")),
            R"({"list":[3,4],"names":{"-1":"b","0":"","9":"c","10":"d"},)"
            R"("next":{"smallInt":2,"e":"ONE"},"y":{"smallInt":4}})");
}

TEST(ProtobufRecords, IndexesNameTheMessage) {
  const auto schema = every_kind();
  const std::string nested = std::string{4, 0, 2} + sized(1, "b");
  for (const char* name : {"M.In", "p.M.In", ".p.M.In"})
    EXPECT_EQ(encoded(schema, R"({"a":"b"})", name), nested);
  EXPECT_EQ(decoded(schema, nested), R"({"a":"b"})");
  EXPECT_EQ(decoded(schema, std::string{4, 0, 0} + sized(1, "b")), R"({"a":"b"})")
      << "Java does not count the map's entry";
  EXPECT_EQ(decoded(schema, {2, 0}), "{}");
  EXPECT_THAT(decoded(schema, {2, 2}), HasSubstr("no message with the indexes [1]"));
  EXPECT_THAT(decoded(schema, ""), HasSubstr("no valid message indexes"));
  EXPECT_THAT(decoded(schema, {4, 0}), HasSubstr("no valid message indexes"));
  EXPECT_THAT(encoded(schema, "{}", "M.NamesEntry"), HasSubstr("declares no message"));
}

TEST(ProtobufRecords, Proto2HasGroupsExtensionsAndRequiredFields) {
  const auto schema = parsed(proto2(R"(
    message M { required int32 id = 1; repeated group G = 2 { optional E e = 3; } extensions 9; }
    enum E { A = 4; } extend M { repeated int32 more = 9; })"));
  const std::string text = R"({"id":0,"g":[{"e":"A"},{}],"[more]":[1,2]})";
  const std::string bytes =
      kFirst + varint(1, 0) + "\x13" + varint(3, 4) + "\x14\x13\x14" + varint(9, 1) + varint(9, 2);
  EXPECT_EQ(encoded(schema, text), bytes);
  EXPECT_EQ(decoded(schema, bytes), text);
  EXPECT_THAT(decoded(schema, kFirst), HasSubstr("M.id: the required field is missing"));
  EXPECT_THAT(encoded(schema, "{}"), HasSubstr("the required field id is missing"));
  EXPECT_THAT(encoded(schema, R"({"id":1,"g":[{"e":5}]})"), HasSubstr("M.g.e: 5 is not a value"));
}

TEST(ProtobufRecords, BadBytesAreReportedWithFieldAndByte) {
  const auto schema = every_kind();
  const std::pair<std::string, const char*> cases[] = {
      {sized(11, sized(6, "\xff")), "corrupt: M.next.text: the string at byte 5 is not UTF-8"},
      {sized(11, "\x32\x05"), "M.next: field 6 at byte 3 is incomplete"},
      {varint(6, 1), "M.text: the value at byte 2 has wire type 0"},
      {sized(9, "\x80"), "M.list: the packed list at byte 3 is incomplete"},
      {sized(16, varint(1, INT64_MAX)), "M.at: the Timestamp at byte 4 is out of range"},
      {"\x0c", "a group that never began"},
      {"\x07", "no valid field begins at byte 1"}};
  for (const auto& [bytes, expected] : cases)
    EXPECT_THAT(decoded(schema, kFirst + bytes), HasSubstr(expected));
}

TEST(ProtobufRecords, BadJsonIsRefusedWithItsField) {
  const auto schema = every_kind();
  const std::pair<const char*, const char*> cases[] = {
      {R"({"next":{"texd":1}})", R"(M.next: p.M has no field "texd"; did you mean text?)"},
      {R"({"smallInt":2147483648})", "M.small_int: 2147483648 is not a value of type int32"},
      {R"({"smallInt":1.5})", "is not a value"},
      {R"({"u":-1})", "is not a value"},
      {R"({"f":1e39})", "is not a value"},
      {R"({"e":"TWO"})", "\"TWO\" is not a value of type p.E"},
      {R"({"smallInt":1,"small_int":2})", "given twice"},
      {R"({"names":{"1":"a","1.0":"b"}})", "given twice"},
      {R"({"x":1,"y":{}})", "x and y are in the oneof pick"},
      {R"({"list":[null]})", "M.list: null is not a value"},
      {R"({"raw":"*"})", "not base64"},
      {R"({"at":"2001-02-29T00:00:00Z"})", "is not a Timestamp"},
      {R"({"any":{"@type":"t/Other"}})", "does not declare or import t/Other"},
      {"[]", "M: expected an object, found an array"}};
  for (const auto& [text, expected] : cases)
    EXPECT_THAT(encoded(schema, text), HasSubstr(expected));
}

}  // namespace
}  // namespace taffrail::schema::protobuf
