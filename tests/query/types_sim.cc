// Goal: numbers, decimals, times and bytes have one form in SQL, and a query reports what it cannot
// use. Method: the same values in each format, in a simulated cluster, and exact results.
#include <gmock/gmock.h>

#include "base/schema_id.h"
#include "query/support/query_world.h"

namespace taffrail::test {
namespace {

std::string by_new_schema(QueryWorld& w, schema::Type type, std::string_view text,
                          std::string_view value) {
  const auto id = static_cast<int32_t>(w.schemas.size() + 1);
  w.schemas[id] = schema::parse(type, text);
  std::string bytes;
  append_schema_id(bytes, id);
  EXPECT_TRUE(w.schemas[id].value()->encode(json::parse(value).value(), "", bytes)) << value;
  return bytes;
}

/// The rows, and then each warning after a bar.
std::string with_warnings(QueryWorld& w, Task& task, const std::string& sql) {
  std::string text = w.ask(task, sql);
  for (const std::string& warning : w.progress.warnings) text += " | " + warning;
  return text;
}

TEST(Types, HaveOneFormInEveryFormat) {
  QueryWorld w;
  const std::string values[] = {
      by_new_schema(w, schema::Type::kAvro, R"({"type":"record","name":"R","fields":[
          {"name":"price","type":{"type":"record","name":"io.debezium.data.VariableScaleDecimal",
           "fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}},
          {"name":"at","type":["null",{"type":"long","logicalType":"timestamp-micros"}]},
          {"name":"day","type":{"type":"int","connect.name":"io.debezium.time.Date"}},
          {"name":"b","type":"bytes"}]})",
                    R"({"price":{"scale":2,"value":"\u0004\u00e2"},"at":1577840400000001,
                        "day":20000,"b":"\u00de\u00ad\u0000\u00ef"})"),
      by_new_schema(w, schema::Type::kProtobuf, R"(syntax = "proto3";
          import "google/protobuf/timestamp.proto"; import "google/type/date.proto";
          import "confluent/type/decimal.proto";
          message M { confluent.type.Decimal price = 1; google.protobuf.Timestamp at = 2;
                      google.type.Date day = 3; bytes b = 4; })",
                    R"({"price":{"scale":2,"value":"BOI="},"at":"2020-01-01T01:00:00.000001Z",
                        "day":{"year":2024,"month":10,"day":4},"b":"3q0A7w=="})"),
      by_new_schema(w, schema::Type::kProtobuf, R"(syntax = "proto3"; package p;
          import "google/protobuf/wrappers.proto";
          message M { message VariableScaleDecimal { int32 scale = 1; bytes value = 2; }
            VariableScaleDecimal price = 1;
            int64 at = 2 [(confluent.field_meta) = {
              params: [{key: "connect.name", value: "io.debezium.time.MicroTimestamp"}]}];
            google.protobuf.Int32Value day = 3 [(confluent.field_meta) = {
              params: [{key: "connect.name", value: "io.debezium.time.Date"}]}];
            bytes b = 4; })",
                    R"({"price":{"scale":2,"value":"BOI="},"at":"1577840400000001",
                        "day":"2024-10-04","b":"3q0A7w=="})"),
      by_new_schema(w, schema::Type::kJson, R"({"properties":{"at":{"format":"date-time"},
          "day":{"format":"date"},"b":{"contentEncoding":"base64"}}})",
                    R"({"price":12.50,"at":"2020-01-01T02:00:00.000001+01:00",
                        "day":"2024-10-04","b":"3q0A7w=="})"),
      R"({"schema":{"type":"struct","fields":[{"field":"price","type":"bytes",
          "name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}},
          {"field":"at","type":"string","name":"io.debezium.time.ZonedTimestamp"},
          {"field":"day","type":"int32","name":"io.debezium.time.Date"},
          {"field":"b","type":"bytes"}]}, "payload":
          {"price":"BOI=","at":"2020-01-01T01:00:00.000001Z","day":20000,"b":"3q0A7w=="}})"};
  w.run([&](Task& task) {
    w.create(task, "t");
    for (const std::string& value : values) w.write(task, "t", {{{}, value}});
    const std::string all = " from (select ifnull(value->'payload', value) as value from t)";
    EXPECT_EQ(w.ask(task, "select distinct json(value)" + all),
              R"({"price":12.50,"at":1577840400000.001,"day":1728000000000,)"
              R"("b":{"base64":"3q0A7w=="}})");
    for (const std::string& from : {all, std::string(" from t where offset < 4")})
      EXPECT_EQ(
          with_warnings(w, task,
                        "select distinct value->>'price' > 100, value->>'at' > ago('1h'), "
                        "iso_time(value->>'at'), time_bucket('1d', value->>'at'), "
                        "date(value->>'day'), value->>'day' = '2024-10-04', hex(value->>'b')" +
                            from),
          R"(0,0,"2020-01-01T01:00:00.000001Z",1577836800000,"2024-10-04",1,"DEAD00EF")");
    for (const std::string where :
         {"value->>'day' = date('2024-10-05', '-1 day')", "value->>'at' like '2020-01-01T%'",
          "datetime(value->>'day' / 1000, 'unixepoch') = '2024-10-04 00:00:00'",
          "strftime('%Y', value->>'day'/1000.0, 'unixepoch', '+1 year') = '2025'",
          "date(value->>'day' / 86400000.0 + 2440587.5) = '2024-10-04'"})
      EXPECT_EQ(with_warnings(w, task, "select count(*) from t where " + where), "4") << where;
    for (const std::string use :
         {"substr(value->>'at', 1, 10)", "value->>'at' || 'x'", "'x' || (value->>'at')",
          "value->>'at' like '%T01%'", "cast(json_extract(value, '$.at') as text)"})
      EXPECT_THAT(with_warnings(w, task, "select " + use + " from t group by 1"),
                  testing::HasSubstr("| a number was used as text"))
          << use;
    EXPECT_EQ(with_warnings(w, task,
                            "select substr(iso_time(value->>'at'), 1, 4), value->>'price' || '' "
                            "from t limit 1"),
              R"("2020","12.5")");
    EXPECT_EQ(w.ask(task, "select sum(value->>'payload.price') from t"), "12.5");
  });
}

TEST(Types, AValueThatIsOneNumberIsComparedAsANumber) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "plain");
    w.create(task, "avro");
    for (const char* number : {"9.5", "10", "100.25"}) {
      w.write(task, "plain", {{"7", number}});
      w.write(task, "avro",
              {{by_new_schema(w, schema::Type::kAvro, R"("long")", "7"),
                by_new_schema(w, schema::Type::kAvro, R"("double")", number)}});
    }
    const std::pair<const char*, const char*> cases[] = {
        {"value > 30", "2"},
        {"30 >= t.value", "0;1"},
        {"value = 10", "1"},
        {"value != 10.0", "0;2"},
        {"value not in (10, 9.50)", "2"},
        {"not value between 9 and 5 * 2 and key < 10", "2"},
        {"value not between 10 and null", "0"},
        {"case when value < 10 then value end < 10", "0"},
        {"value > (select '9.75')", "1;2"},
        {"-value * 2+1 < 0 - value - 9", "2"},
        {"1 order by value desc", "2;1;0"}};
    for (const std::string topic : {"plain", "avro"})
      for (const auto& [where, rows] : cases)
        EXPECT_EQ(with_warnings(w, task, "select offset from " + topic + " t where " + where), rows)
            << topic << " " << where;
    EXPECT_EQ(w.ask(task, "select max(value), typeof(key) from avro"), R"(100.25,"integer")");
    EXPECT_EQ(w.ask(task, "select count(*) from avro join plain on avro.key = plain.key"), "9");
    EXPECT_EQ(w.ask(task, "select count(*) from avro where key in (select key from plain)"), "3");
    for (const std::string from :
         {"avro join plain using (key)", "plain p join avro a on p.key is a.key",
          "(select key as k from avro) join plain on k = key"})
      EXPECT_EQ(with_warnings(w, task, "select count(*) from " + from), "9") << from;
    EXPECT_EQ(w.ask(task, "select key from avro except select key from plain"), "");
    EXPECT_THAT(with_warnings(w, task, "select max(key) from avro join plain using (key)"),
                testing::HasSubstr("key + 0"));
    EXPECT_THAT(with_warnings(w, task, "select count(*) from avro join plain using (value)"),
                testing::HasSubstr("ON a.value = b.value"));
  });
}

TEST(Types, AFieldIsComparedByValueOrWithAWarning) {
  QueryWorld w;
  const std::string value =
      by_new_schema(w, schema::Type::kJson,
                    R"({"properties":{"day":{"format":"date"},"at":{"format":"date-time"}}})",
                    R"({"p":"80","n":39.81,"ok":true,"t":"2024-03-01T10:30:00+02:00",
          "day":"2004-03-01","at":"2024-03-01T10:30:00.123457Z"})");
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{{}, value}});
    for (const std::string holds :
         {"value->>'p' = 80", "value->>'ok' = 'True'", "'39.81' = t.value->>'n'",
          "value->'n' = 39.81", "value->>'p' != '80.0'", "value->>'p' in ('x', 80)",
          "value->>'p' not in (8)", "value->>'t' < '2024-03-01 10:00'",
          "value->>'t' = '2024-03-01 08:30'", "max(value->>'n') > 0",
          "date(value->>'day', '+' || 1 || ' day') = '2004-03-02'"})
      EXPECT_EQ(with_warnings(w, task, "select " + holds + " from t"), "1") << holds;
    EXPECT_EQ(
        w.ask(task,
              "select json_set(json_array(value->>'at' + 0), '$[1]', value->>'at' + 1) from t"),
        "[1709289000123.457,1709289000124.457]");
    const std::pair<std::string, const char*> cases[] = {
        {"value->>'ok' = 'yes' from t", "without quotes"},
        {"max(value->>'p') from t", "sorted as text"},
        {"1 from t order by key, value->>'p' desc", "sorted as text"},
        {"key, value->>'p' from t order by 2", "sorted as text"},
        {"value->>'p' as p from t order by p", "sorted as text"},
        {"cast(value->>'at' as date) from t", "write date("},
        {"value->>'day' >= '2005' from t", "a whole date"},
        {"value->>'day' > 19000 from t", "another unit"},
        {"value->>'at' > 1700000000000000 from t", "another unit"},
        {"datetime(offset, 'unix' || 'epoch') from t", "only as a literal"}};
    for (const auto& [sql, warning] : cases)
      EXPECT_THAT(with_warnings(w, task, "select " + sql), testing::HasSubstr(warning)) << sql;
  });
}

TEST(Types, SumsAreRoundedOnce) {
  QueryWorld w;
  w.run([&](Task& task) {
    const auto of = [&](const std::string& what, const std::string& rows) {
      return with_warnings(w, task,
                           "with n(x) as (values " + rows + ") select " + what + " from n");
    };
    EXPECT_EQ(of("sum(x), avg(x), sum(-x)", "(0.1), (0.2), (null)"), "0.3,0.15,-0.3");
    EXPECT_EQ(of("sum(x) over (rows 1 preceding)", "(1), (-0.7), (0.7), (-3), (1)"),
              "1;0.3;0.0;-2.3;-2");
    EXPECT_EQ(of("sum(x)", "(1), (-0.7), (-0.7)"), "-0.4");
    EXPECT_EQ(of("sum(x), total(x)", "(null)"), "null,0.0");
    EXPECT_EQ(of("decimal_sum(x)", "('99999999999999999999.99'), (0.02)"),
              "100000000000000000000.01");
    EXPECT_THAT(of("sum(x)", "(9223372036854775807), (1)"), testing::HasSubstr("overflow"));
    EXPECT_THAT(of("sum(x)", "(1e15), (0.01)"), testing::HasSubstr("| a sum is rounded"));
    EXPECT_THAT(of("avg(x)", "(4), ('2'), ('n/a')"), testing::StartsWith("3.0 | a sum or"));
  });
}

TEST(Types, WhatCannotBeUsedIsReported) {
  QueryWorld w;
  w.run([&](Task& task) {
    const std::pair<std::string, const char*> cases[] = {
        {"cast('' as real)", "null | a cast"},
        {"cast('12,5' as decimal(4, 1))", "12 | a cast"},
        {"2 * 'n/a'", "0 | arithmetic"},
        {"1 = '[\"1,5\"]'->>0 + 0", "1 | arithmetic"},
        {"date(1790000000000 / 1000)", "\"1970-01-21\" | a time falls"},
        {"date(1790000000000 / 1000000, 'unixepoch')", "\"1970-01-21\" | a time falls"},
        {"date(1790000000 * 1000, 'unixepoch')", "null | 'unixepoch' takes"},
        {"'BOI=' > 100", "1 | a number was ordered"},
        {"iso_time(1790000000000000)", "null | a function of times"},
        {"time_bucket('1h', 'noon')", "null | a function of times"}};
    for (const auto& [call, begins] : cases)
      EXPECT_THAT(with_warnings(w, task, "select " + call), testing::StartsWith(begins));
    EXPECT_EQ(with_warnings(w, task,
                            "select cast(' -1.5' as real) < 0, cast('' as text), (1, 2) < (1, 3), "
                            "'B' < 'a' collate nocase, 2 is not 1 < 3"),
              R"(1,"",1,0,1)");
    EXPECT_EQ(with_warnings(w, task, "with date(x) as materialized (select 1) select x from date"),
              "1");
  });
}

TEST(Types, ANameWithDotsComesBeforeAPath) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t",
            {{{}, R"({"a":{"b":1}})"}, {{}, R"({"a":{"b":1},"a.b":2})", {{"pipe.error", "x"}}}});
    EXPECT_EQ(w.ask(task, "select value->>'a.b', value->'$.a.b', headers->>'pipe.error' from t"),
              R"(1,1,null;2,1,"x")");
    EXPECT_EQ(w.progress.missing_fields, "");
  });
}

TEST(Types, DataThatResemblesALabelOrBytesStaysData) {
  QueryWorld w;
  const std::string data = "{\"a\":[\"\ufdd0E\",\"x\"],\"m\":{\"base64\":\"QQ==\"}}";
  const std::string fields = R"({"type":"record","name":"R","fields":[
      {"name":"a","type":{"type":"array","items":"string"}},
      {"name":"m","type":{"type":"map","values":"string"}})";
  const std::string avro = by_new_schema(w, schema::Type::kAvro, fields + "]}", data);
  const std::string clash = by_new_schema(
      w, schema::Type::kAvro, fields + R"(,{"name":"b","type":"bytes","default":""}]})", data);
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{{}, data}, {{}, avro}, {{}, clash}});
    EXPECT_EQ(w.ask(task,
                    "select distinct json(value), value->>'a[1]', value->>'m'->>'base64', "
                    "json_extract(value, '$.m') ->> 'base64' from t where offset < 2"),
              data + R"(,"x","QQ==","QQ==")");
    EXPECT_THAT(w.ask(task, "select value_error from t where offset = 2"),
                testing::HasSubstr("U+FDD0"));
  });
}

TEST(Types, AnObjectThatResemblesBytesIsInDoubtOnlyBesideBytes) {
  QueryWorld w;
  const auto beside = [&](const std::string& field) {
    return by_new_schema(w, schema::Type::kJson, R"({"properties":{"day":{"format":"date"},
                             "b":{"contentEncoding":"base64"}}})",
                         R"({"m":{"base64":"QQ=="},)" + field + "}");
  };
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{{}, beside(R"("day":"2024-10-04")")}, {{}, beside(R"("b":"Qg==")")}});
    const std::string sql = "select typeof(json_extract(value, '$.m')) from t where offset = ";
    EXPECT_EQ(with_warnings(w, task, sql + "0"), R"("text")");
    EXPECT_THAT(with_warnings(w, task, sql + "1"), testing::HasSubstr("may be taken for bytes"));
  });
}

}  // namespace
}  // namespace taffrail::test
