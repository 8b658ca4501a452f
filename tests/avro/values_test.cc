// Goal: values convert exactly between Avro's binary encoding and JSON, and bad or hostile values
// are refused with their place. Method: payloads that were worked out from Avro's specification.
#include "avro/support/schemas.h"

namespace taffrail::schema {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;

const std::string kInts = "{'type':'array','items':'int'}";
const std::string kLinkedList = record("L", field("next", "['null','L']"));

TEST(AvroValues, ADecimalIsAnExactNumberInThePlainSpelling) {
  const std::string logical = "'logicalType':'decimal','precision':22,'scale':2}";
  const std::string bytes = "['null',{'type':'bytes'," + logical + "]";
  const std::string fixed = "{'type':'fixed','name':'F','size':2," + logical;
  const std::string alone = "{'type':'bytes'," + logical;
  const std::string cases[][3] = {
      {bytes, "\x02\x04\x04\xe2", "12.50"},
      {bytes, "\x02\x02\0"s, "0.00"},
      {bytes, "\x02\x04\0\x80"s, "1.28"},
      {bytes, "\x02\x02\x80", "-1.28"},
      {bytes, "\x02\x12\x01\0\0\0\0\0\0\0\0"s, "184467440737095516.16"},
      {fixed, "\xff\xff", "-0.01"},
      {alone, "\x04\xe2", "12.50"},
  };
  for (const auto& [schema, payload, value] : cases) {
    EXPECT_EQ(decoded(schema, payload, Spelling::kPlain), value);
    EXPECT_EQ(encoded(schema, value), payload) << value;
  }
  for (const char* same : {"12.5", "12.5000", "1.25e+1", "1250E-2", "'\\u0004â'"})
    EXPECT_EQ(encoded(fixed, same), "\x04\xe2") << same;
  EXPECT_EQ(decoded(fixed, "\x04\xe2"), dq("'\\u0004â'"));
  EXPECT_THAT(encoded(bytes, "0.001"), HasSubstr("more than 2 digits after"));
  EXPECT_THAT(encoded(bytes, "1e-99999999999"), HasSubstr("more than 2 digits after"));
  EXPECT_THAT(encoded(bytes, "1e20"), HasSubstr("more than 20 digits before"));
  EXPECT_THAT(encoded(fixed, "327.68"), HasSubstr("does not fit into 2 bytes"));
  std::string out;
  for (const std::string& schema : {bytes, alone})
    EXPECT_THAT(
        avro_of(schema)->encode_from({Provenance::kWritten}, "9.5", "", out).error().message,
        HasSubstr("without quotes"));
}

TEST(AvroValues, ConvertInBothDirections) {
  const std::string cases[][3] = {
      {"'null'", "", "null"},
      {"'boolean'", "\x01", "true"},
      {"'int'", "\xff\xff\xff\xff\x0f", "-2147483648"},
      {"'long'", "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01", "9223372036854775807"},
      {"'long'", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "-9223372036854775808"},
      {"'float'", "\xcd\xcc\xcc\x3d", "0.1"},
      {"'float'", "\0\0\0\x80"s, "-0.0"},
      {"'float'", "\x80\x96\x18\x4b", "1.0E7"},
      {"'float'", "\0\0\x80\xff"s, "'-Infinity'"},
      {"'double'", "\0\0\0\0\0\0\x59\x40"s, "100.0"},
      {"'double'", "\x01\0\0\0\0\0\0\0"s, "5.0E-324"},
      {"'double'", "\0\0\0\0\0\0\xf8\x7f"s, "'NaN'"},
      {"'string'", "\x06\xc3\xa9\n", "'é\\n'"},
      {"['bytes']", "\0\x08\0\x9b\xff\\"s, "{'bytes':'\\u0000\\u009Bÿ\\\\'}"},
      {"{'type':'fixed','name':'F','size':2}", "a\xe9", "'aé'"},
      {"{'type':'enum','name':'E','symbols':['A','B']}", "\x02", "'B'"},
      {kInts, "\x04\x02\x03\0"s, "[1,-2]"},
      {"{'type':'map','values':'int'}", "\x02\x02k\x06\0"s, "{'k':3}"},
      {kLinkedList, "\x02\0"s, "{'next':{'L':{'next':null}}}"},
      {"'bytes'", "raw", "'raw'"},  // Confluent's serializers write no length here.
  };
  for (const auto& [schema, payload, value] : cases) {
    EXPECT_EQ(decoded(schema, payload), dq(value));
    EXPECT_EQ(encoded(schema, value), payload) << value;
    EXPECT_EQ(encoded(schema, decoded(schema, payload, Spelling::kPlain)), payload) << value;
  }
  EXPECT_EQ(decoded(kLinkedList, "\x02\0"s, Spelling::kPlain), dq("{'next':{'next':null}}"));
  EXPECT_EQ(decoded(kInts, "\x03\x04\x02\x04\x02\x06\0"s), "[1,2,3]");
}

TEST(AvroDecoder, SaysWhatIsWrongAndWhere) {
  const std::string cases[][3] = {
      {record("R", field("a", kInts)), "\x04\x02\x80", "R.a[1], at byte 2: the record ends too"},
      {"'int'", "\x02\x02", "at byte 1: the value ends before the record does"},
      {"'int'", "\x80\x80\x80\x80\x10", "2147483648 is out of range"},
      {"'long'", std::string(9, '\xff') + "\x02", "more than 64 bits"},
      {"'boolean'", "\x02", "not 2"},
      {"'double'", "1234567", "ends within a value of 8 bytes"},
      {"'string'", "\x01", "the length -1 is negative"},
      {"'string'", "\x02\xff", "not UTF-8"},
      {"['int']", "\x01", "no branch number -1"},
      {"{'type':'enum','name':'E','symbols':['A']}", "\x02", "no symbol number 1"},
      {kInts, std::string(9, '\xff') + "\x01\x02", "too short for a block"},
  };
  for (const auto& [schema, payload, message] : cases)
    EXPECT_THAT(decoded(schema, payload),
                AllOf(testing::StartsWith("corrupt"), HasSubstr(message)));
}

/// T0 holds `leaf`, and each further type holds the previous type twice.
std::string doubling(const std::string& leaf, const std::string& attributes) {
  std::string type = record("T0", leaf);
  for (int i = 1; i < 60; ++i)
    type = record("T" + std::to_string(i),
                  field("a", type, attributes) + "," +
                      field("b", "'T" + std::to_string(i - 1) + "'", attributes));
  return type;
}

TEST(AvroDecoder, BoundsValuesThatTakeNoInput) {
  const std::string nulls = "{'type':'array','items':'null'}";
  EXPECT_EQ(decoded(nulls, "\x06\0"s), "[null,null,null]");
  EXPECT_THAT(decoded(nulls, "\xfe\xff\xff\xff\x7f\0"s), HasSubstr("more than 67108864 bytes"));
  EXPECT_THAT(decoded(doubling(field(std::string(1000, 'n'), "'null'"), ""), ""),
              HasSubstr("more than 67108864 bytes"));
  EXPECT_THAT(decoded(record("R", field("r", "'R'")), ""), HasSubstr("more than 1000 levels"));
  EXPECT_THAT(decoded(kLinkedList, std::string(499, '\x02') + '\0'), testing::EndsWith("}}"));
  EXPECT_THAT(decoded(kLinkedList, std::string(100'000, '\x02')), HasSubstr("1000 levels"));
}

TEST(AvroEncoder, FillsInDefaults) {
  const std::string schema = record(
      "R", field("a", "'int'") + "," + field("b", "['float','double']", "'default':0") + "," +
               field("c", "['int',{'type':'map','values':'int'}]", "'default':{'int':1}") + "," +
               field("d", "'int'"));
  EXPECT_EQ(decoded(schema, encoded(schema, "{'d':2,'a':1}")),
            dq("{'a':1,'b':{'float':0.0},'c':{'map':{'int':1}},'d':2}"));
}

TEST(AvroEncoder, SaysWhatIsWrongAndWhere) {
  const std::string r = record("R", field("a", "['null'," + kInts + "]"));
  const std::string cases[][3] = {
      {r, "{}", "R.a: the field is missing"},
      {r, "{'a':null,'b':1}", "R: the record has no field \"b\""},
      {r, "{'a':null,'a':null}", "\"a\" is given twice"},
      {r, "{'a':true}", "R.a: a boolean does not fit the type [null, array]"},
      {r, "{'a':[1,2147483648]}", "R.a[1]: 2147483648 is out of range for an int"},
      {r, "{'a':{'array':[1.5]}}", "R.a[0]: 1.5 must be a whole number"},
      {"'long'", "9223372036854775808", "out of range for a long"},
      {"'float'", "1e39", "out of range for a float"},
      {"'double'", "'1'", "a string does not fit"},
      {"'bytes'", "'€'", "U+0000 to U+00FF"},
      {"{'type':'fixed','name':'F','size':2}", "'é'", "exactly 2 bytes"},
      {"{'type':'enum','name':'E','symbols':['A']}", "'{}'", "no symbol \"{}\""},
      {record("R", field("a", "'int'", "'default':null")), "{}", "default cannot be used"},
  };
  for (const auto& [schema, value, message] : cases)
    EXPECT_THAT(encoded(schema, value), AllOf(testing::StartsWith("invalid"), HasSubstr(message)));
}

TEST(AvroEncoder, PrefersTheStandardSpellingAndThenTheMostExactBranch) {
  const std::string maps = "[{'type':'map','values':'string'},'string','int']";
  const std::string cases[][3] = {
      {maps, "{'string':'x'}", "{'string':'x'}"},
      {maps, "{'int':'x'}", "{'map':{'int':'x'}}"},
      {maps, "{'map':{'string':'x'}}", "{'map':{'string':'x'}}"},
      {"['float','int','long']", "4294967297", "{'long':4294967297}"},
      {"['int','float','double']", "0.1", "{'double':0.1}"},
      {"['double','bytes','string']", "'NaN'", "{'string':'NaN'}"},
      {"[" + record("A", field("x", "'int'")) + "," + record("n.B", field("x", "'string'")) + "]",
       "{'x':'s'}", "{'n.B':{'x':'s'}}"},
  };
  for (const auto& [schema, value, standard] : cases)
    EXPECT_EQ(decoded(schema, encoded(schema, value)), dq(standard));
}

TEST(AvroEncoder, DoesNotRepeatItsSearchInNestedUnions) {
  // A and B differ only in their last field, so at each level the first attempt fails late.
  const std::string b = record("B", field("n", "['null','A','B']") + "," + field("z", "'string'"));
  const std::string a =
      record("A", field("n", "['null','A'," + b + "]") + "," + field("z", "'int'"));
  std::string good = "null", bad = "true";
  for (int i = 0; i < 60; ++i)
    for (std::string* value : {&good, &bad}) *value = "{'n':" + *value + ",'z':''}";
  EXPECT_EQ(encoded(a, "{'n':" + good + ",'z':0}"),
            std::string(60, '\x04') + std::string(62, '\0'));
  EXPECT_THAT(encoded(a, "{'n':" + bad + ",'z':0}"), testing::StartsWith("invalid: A.n"));
}

TEST(AvroEncoder, BoundsDefaultsThatExpandWithoutEnd) {
  const std::string empty = doubling("", "'default':{}");
  EXPECT_THAT(encoded(empty, "{}"), HasSubstr("steps"));
  EXPECT_EQ(avro_of(empty)->check_defaults().error().code, Errc::kTooLarge);
  const std::string text = field("s", "'string'", "'default':'" + std::string(100'000, 'x') + "'");
  EXPECT_THAT(encoded(doubling(text, "'default':{}"), "{}"), HasSubstr("than 67108864 bytes"));
  EXPECT_THAT(encoded(record("R", field("r", "'R'", "'default':{}")), "{}"), HasSubstr("levels"));
}

}  // namespace
}  // namespace taffrail::schema
