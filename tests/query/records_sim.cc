// Goal: a query shows each record as what it is, and names topics and mistakes as a user would.
// Method: records of every kind in a simulated cluster, and exact results.
#include <gmock/gmock.h>

#include "base/schema_id.h"
#include "query/expressions.h"
#include "query/missing_fields.h"
#include "query/spelling.h"
#include "query/support/query_world.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;

std::string with_id(int32_t id, std::string_view payload) {
  std::string bytes;
  append_schema_id(bytes, id);
  return bytes.append(payload);
}

TEST(Records, OfEveryKindShareATopic) {
  QueryWorld w;
  w.schemas[1] = schema::parse(
      schema::Type::kAvro, R"({"type":"record","name":"R","fields":[{"name":"n","type":"long"}]})");
  w.schemas[2] =
      schema::parse(schema::Type::kProtobuf, "syntax = \"proto3\"; message M { int32 n = 1; }");
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t",
            {{"a", "{\n \"n\": 1}"},
             {"b", with_id(1, "\x04")},
             {"c", with_id(2, std::string("\0\x08\x03", 3))},
             {"d", std::nullopt},
             {"e", R"({"n":5,)"},
             {"f", with_id(1, "\xff")},
             {"g", with_id(9, "")},
             {"h", "{\"n\":8,\"s\":\"\xff\"}"},
             {"i", ""}});
    EXPECT_EQ(w.ask(task, "select value->>'n' from t"), "1;2;3;null;null;null;null;null;null");
    EXPECT_EQ(w.progress.undecoded, 5);
    EXPECT_EQ(w.progress.first_undecoded,
              "the value at offset 4 of t-0: it is not valid JSON at byte 7");
    EXPECT_EQ(w.ask(task, "select value_format, value_schema_id from t where offset < 6"),
              R"("json",null;"avro",1;"protobuf",2;null,null;"text",null;"bytes",null)");
    EXPECT_EQ(w.progress.undecoded, 0);
    EXPECT_EQ(w.ask(task, "select value from t where offset in (0, 3, 4, 6, 8) order by key desc"),
              R"("";{"base64":"AAAAAAk="};"{\"n\":5,";null;{"n":1})");
    EXPECT_EQ(w.ask(task, "select value_error, hex(raw_value) from t where key = 'g'"),
              R"("its schema 9 is not available: unknown","0000000009")");
    EXPECT_EQ(w.ask(task, "select count(*) from t, json_each(t.value)"), "3");
    EXPECT_EQ(
        w.ask(task, "select count(json_set(value, '$.a', 1)), count(json_type(value)) from t"),
        "3,3");
    w.schemas[9] = fail(Errc::kUnavailable, "the registry is down");
    EXPECT_EQ(w.ask(task, "select value from t"),
              "unavailable: schema 9 cannot be looked up: the registry is down");
  });
}

TEST(Records, ProtobufHasTheNamesAndValuesOfItsSchema) {
  QueryWorld w;
  w.schemas[1] = schema::parse(schema::Type::kProtobuf, R"(syntax = "proto3";
      message M { int64 amount_cents = 1; bool paid = 2; E method = 3; } enum E { CARD = 0; })");
  w.schemas[2] = schema::parse(schema::Type::kAvro, R"({"type":"record","name":"R","fields":[
      {"name":"n","type":["null","long"]},
      {"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":3,"scale":1}}]})");
  w.run([&](Task& task) {
    w.create(task, "p");
    w.create(task, "a");
    const std::string first(1, '\0');
    w.write(task, "p", {{"x", with_id(1, first)}, {"y", with_id(1, first + "\x08\x05\x10\x01")}});
    w.write(task, "a", {{{}, with_id(2, "\x02\x0a\x02\x0f")}});
    EXPECT_EQ(w.ask(task, "select key from p where value->>'amount_cents' > 4"), R"("y")");
    EXPECT_EQ(w.ask(task, "select value from p where not value->>'paid'"),
              R"({"amount_cents":0,"paid":false,"method":"CARD"})");
    EXPECT_EQ(
        w.ask(task,
              "select p.key, a.value from p join a on p.value->>'amount_cents' = a.value->>'n'"),
        R"("y",{"n":5,"d":1.5})");
  });
}

TEST(Records, AKeyIsTextWithOrWithoutASchema) {
  QueryWorld w;
  w.schemas[1] = schema::parse(schema::Type::kAvro, R"("string")");
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{"1e1", {}}, {"ada", {}}, {with_id(1, "\6ada"), {}}});
    EXPECT_EQ(w.ask(task, "select key, json_array(key), count(*) from t group by 1"),
              R"("1e1",["1e1"],1;"ada",["ada"],2)");
    EXPECT_EQ(w.ask(task, "select key, key->>'$' from t limit 1"), R"("1e1",10.0)");
    EXPECT_EQ(w.ask(task, "select key_json, length(key_json) from t"),
              R"("1e1",3;"ada",3;"ada",5)");
  });
}

TEST(Records, ABinaryKeyIsUndecodedOnlyIfItIsUsedAsJson) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{"\xff", "{}"}, {with_id(9, ""), "{}"}});
    EXPECT_THAT(w.ask(task, "select * from t where offset = 0"), HasSubstr(R"({"base64":"/w=="})"));
    EXPECT_EQ(w.progress.undecoded, 0);
    for (const char* sql : {"select key->>'a' from t where offset = 0",
                            "select key->'a' from t where offset = 0", "select * from t"}) {
      w.ask(task, sql);
      EXPECT_EQ(w.progress.undecoded, 1) << sql;
    }
  });
}

TEST(Records, AMemberIsFoundHoweverItsNameIsSpelled) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t",
            {{{}, R"({ "caf\u00e9" : [1, 2], "a\/b": "\/"})"},
             {{}, R"({"a\"": 1, "\n": 2, "\\n": 3, "\ud800": 4})"},
             {{}, R"({"2024": [7], "2fa": 8})"}});
    EXPECT_EQ(w.ask(task,
                    "select json_remove(value, '$.café'), json_set(value, '$.a/b', 0), "
                    R"(json_patch(value, '{"c\u0061fé":null}'), )"
                    "(select count(*) from json_each(t.value, '$.café')) from t where offset = 0"),
              R"({"a/b":"\/"},{"café":[1,2],"a/b":0},{"a/b":"\/"},2)");
    EXPECT_EQ(w.ask(task, "select json(value) from t where offset = 1"),
              R"({"a\"":1,"\n":2,"\\n":3,"\ud800":4})");
    EXPECT_EQ(w.ask(task,
                    "select value->'2024'->>0, value->'2024'->'0', value->>'2fa' from t "
                    "where offset = 2"),
              "7,7,8");
  });
}

TEST(Records, LargeIntegersKeepTheirDigits) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{{}, R"({"a":9007199254740993,"b":18446744073709551617,"c":19.99})"}});
    EXPECT_EQ(w.ask(task, "select value->>'a' + 2, value->>'b', value->>'c' from t"),
              "9007199254740995,18446744073709551617,19.99");
    EXPECT_EQ(
        w.ask(task, "select value->'b' as b, json_object('b', value->>'b') from t order by 1"),
        R"(18446744073709551617,{"b":18446744073709551617})");
    EXPECT_EQ(w.ask(task, "select count(*) from t where value->>'b' = '18446744073709551616'"),
              "0");
    EXPECT_THAT(w.ask(task, "select 18446744073709551617"), HasSubstr("would be rounded"));
    EXPECT_EQ(w.ask(task, "select -9223372036854775808, 0.1 + 0.2, 2.0"),
              "-9223372036854775808,0.30000000000000004,2.0");
  });
}

TEST(Records, BuiltJsonIsValid) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{"k", R"({"n":1e999})"}});
    EXPECT_EQ(w.ask(task,
                    "select json_object('n', value->>'n', 'm', 3), json_quote(-1e999), "
                    "json_set('{}', '$.a', value->>'n') from t"),
              R"({"n":9e999,"m":3},-9e999,{"a":9e999})");
    EXPECT_EQ(
        w.ask(task, "select json_array(null, 1, 2.0, key, value, '[\"]', json_object()) from t"),
        R"([null,1,2.0,"k",{"n":1e999},"[\"]",{}])");
    EXPECT_EQ(w.ask(task, "select json_array(x'41'), json_set('{}', '$.b', x'41')->>'b' = x'41'"),
              R"([{"base64":"QQ=="}],1)");
    EXPECT_THAT(w.ask(task, "select json_array(cast(x'ff' as text))"),
                HasSubstr("JSON cannot hold"));
    w.create(task, "binary");
    w.write(task, "binary", {{"\xff", "{}"}});
    EXPECT_THAT(w.ask(task, "select json_array(cast(key as text)) from binary"),
                HasSubstr("JSON cannot hold"));
    EXPECT_THAT(w.ask(task, "select json_object('a')"), HasSubstr("even number"));
    EXPECT_THAT(w.ask(task, "select json_object(1e999, 1)"), HasSubstr("must be text"));
  });
}

TEST(Records, HeadersAndTimesHaveFunctions) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t",
            {{{},
              R"({"caf\u00e9":"\ud83d\ude00"})",
              {{"a.b", "1"}, {"a.b", "2"}, {"x", "\xff"}, {"y", {}}}}});
    EXPECT_EQ(
        w.ask(task, "select headers, header(headers, 'a.b'), hex(header(headers, 'x')) from t"),
        R"({"a.b":"1","a.b":"2","x":{"base64":"/w=="},"y":null},"2","FF")");
    EXPECT_EQ(w.ask(task, "select value->>'café' from t where timestamp > ago('1m')"), "\"😀\"");
    EXPECT_EQ(w.ask(task,
                    "select iso_time(time_bucket('5m', millis('2026-12-18T10:34:01+01:00'))), "
                    "iso_time(1797586441123), now() / 1000 - unixepoch('now')"),
              R"("2026-12-18T09:30:00.000Z","2026-12-18T09:34:01.123Z",0)");
    EXPECT_THAT(w.ask(task, "select millis('18.12.2026')"), HasSubstr("is not a time"));
    EXPECT_THAT(w.ask(task, "select ago(5)"), HasSubstr("is not a duration"));
    EXPECT_EQ(w.ask(task, "select 1 from t where timestamp > 'yesterday'"), "");
    EXPECT_THAT(w.progress.warnings, testing::ElementsAre(HasSubstr("millis(")));
  });
}

TEST(Names, MayHaveDotsHyphensAndAnyCase) {
  QueryWorld w;
  w.run([&](Task& task) {
    int count = 0;
    for (const char* name : {"orders", "Orders", "shop.eu-1", "sqlite_master", "topics", "order"})
      w.fill(task, name, 1, ++count);
    EXPECT_EQ(w.ask(task,
                    "select (select count(*) from orders), (select count(*) from Orders), "
                    "(select count(*) from SHOP.eu-1), (select count(*) from sqlite_master), "
                    "(select count(*) from \"topics\"), (select count(*) from order)"),
              "1,2,3,4,5,6");
    EXPECT_EQ(w.ask(task,
                    "select Orders.key, orders.key from Orders left join orders "
                    "on Orders.value->>'n' = orders.value->>'n'"),
              R"("0","0";"1",null)");
    EXPECT_EQ(w.ask(task, "with orders as (select 7) select * from orders"), "7");
    EXPECT_EQ(w.ask(task, "select name, partitions from topics() where name like 's%'"),
              R"("shop.eu-1",1;"sqlite_master",1)");
    EXPECT_THAT(w.ask(task, "select * from ORDERS"), HasSubstr("did you mean Orders or orders?"));
    EXPECT_EQ(w.ask(task, "select *\nfrom shop.eu-2"),
              "not_found: topic shop.eu-2 does not exist; did you mean shop.eu-1?\n"
              "line 2: from shop.eu-2\n"
              "             ^");
    EXPECT_EQ(w.ask(task, "select 1 from shop.eu-1 where 'é' = = 1"),
              "invalid: near \"=\": syntax error\n"
              "line 1: select 1 from shop.eu-1 where 'é' = = 1\n"
              "                                            ^");
    EXPECT_THAT(w.ask(task, "select customer from orders"), HasSubstr("value->>'customer'"));
    EXPECT_THAT(w.ask(task, "select 1 from orders where key = \"a\""), HasSubstr("single quotes"));
    EXPECT_THAT(w.ask(task, "select headers['a'] from orders"), HasSubstr("brackets"));
    EXPECT_THAT(w.ask(task, "select key ‘a’ from orders"), HasSubstr("typographic"));
    EXPECT_THAT(w.ask(task, "select 1 -- a\rwhere 0\r"), HasSubstr("line feed"));
  });
}

TEST(Names, TheFormsOfOtherDialectsGetAdvice) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    const std::pair<const char*, const char*> cases[] = {
        {"select * from t EMIT CHANGES", "--follow"},
        {"select * from t where 1 emit changes;", "--follow"},
        {"select (value->>'n')::int from t", "cast(x as integer)"},
        {"select key::text from t", "cast(x as integer)"},
        {"select 1 from t where timestamp > now() - interval '1 hour'", "ago('1h')"},
        {"select now() - interval '1 hour'", "ago('1h')"},
        {"describe t", "select * from TOPIC limit 1"}};
    for (const auto& [sql, advice] : cases) EXPECT_THAT(w.ask(task, sql), HasSubstr(advice)) << sql;
    EXPECT_EQ(w.ask(task, "select interval 'a', '::' from (select 1 as interval)"), R"(1,"::")");
  });
}

TEST(Names, AFieldOfASubqueryIsNotTakenFromAnOuterTopic) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.fill(task, "t", 1, 1);
    EXPECT_EQ(w.ask(task, R"(select (select value->>'n' from (select '{"n":7}' as value)) from t)"),
              "7");
    EXPECT_EQ(
        w.ask(task, R"(select j.value->>'n', t.value->>'n' from t, json_each('[{"n":7}]') j)"),
        "7,0");
    EXPECT_THAT(w.ask(task, "select 1 from t where exists (select 1 from json_each(value))"),
                HasSubstr("json_each() has its own column value"));
    EXPECT_EQ(w.ask(task, "select count(*) from json_each((select value from t)) where key = 'n'"),
              "1");
  });
}

TEST(Names, AFieldThatNoRecordHadIsReported) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{{}, R"({"user_id":1,"a":{}})"}, {{}, R"({"rare":null,"list":[]})"}});
    const auto note = [&](std::string_view sql) {
      EXPECT_EQ(w.ask(task, sql), "");
      return w.progress.missing_fields;
    };
    const std::string start = "no record that was examined had the field ";
    EXPECT_EQ(note("select 1 from t where value->>'totl' > 1"), start + R"("totl")");
    EXPECT_EQ(note("select 1 from t where value->'userId' or json_extract(value, '$.a.b.c')"),
              start + R"x("userId" (did you mean "user_id"?) or "b")x");
    EXPECT_EQ(note("select 1 from t where value->>'rare' or value->>'$.list[3]'"), "");

    query::MissingFields missing;
    const auto made = query::Expressions::compile(
        w.kafka->runtime(), nullptr, "value->>'n' or value->>'totl'", {}, w.limits, &missing);
    ASSERT_TRUE(made);
    for (const char* value : {"{}", R"({"n":0})", "{}"})
      ASSERT_TRUE((*made)->evaluate(task, 0, {Offset(0), -1, {}, value, {}}));
    EXPECT_EQ(missing.take_note(), start + R"("totl")");
    EXPECT_EQ(missing.take_note(), "");
  });
}

TEST(Expressions, EvaluateOneRecordAtATime) {
  QueryWorld w;
  w.run([&](Task& task) {
    const auto compile = [&](std::string_view condition, std::vector<std::string> values) {
      return query::Expressions::compile(w.kafka->runtime(), nullptr, condition, values, w.limits);
    };
    const auto made =
        compile("value->>'n' > 1 -- why", {"json_object('m', abs(value->>'n'))", "offset"});
    ASSERT_TRUE(made);
    const auto evaluate = [&](std::string value) {
      const auto done = (*made)->evaluate(task, 0, {Offset(4), -1, {}, value, {}});
      if (!done) return done.error().error.message;
      std::string text(done->undecoded);
      for (const query::Cell& cell : done->cells) query::append_json(text, cell);
      return text;
    };
    EXPECT_EQ(evaluate(R"({"n":2})"), R"({"m":2}4)");
    EXPECT_EQ(evaluate("plain"), "the value does not decode: it is text, and not JSON");
    EXPECT_EQ(evaluate(R"({"n":1})"), "");
    EXPECT_EQ(evaluate(R"({"n":3})"), R"({"m":3}4)");
    for (const char* text :
         {"1) or (1", "1, 2", "count(*)", "1 /*", "1; select 1", "nothing", "1 +"}) {
      const auto refused = compile("", {"1", text});
      ASSERT_FALSE(refused) << text;
      EXPECT_EQ(refused.error().text_index, 2u) << text;
    }
  });
}

// Without values, a condition runs in a scan that stays open. With a value, it never does.
TEST(Expressions, AConditionAloneGivesTheSameResults) {
  QueryWorld w;
  w.limits.memory_max = 8_MiB;
  w.run([&](Task& task) {
    const auto large = [](char name) {
      return R"({")" + std::string(1, name) + R"(":")" + std::string(1200_KiB, 'x') + R"("})";
    };
    const std::optional<std::string> values[] = {R"({"n":2,"p":"$.n"})",
                                                 "plain",
                                                 R"({"n":1,"p":"$.p"})",
                                                 R"({"n":-9223372036854775808})",
                                                 R"({"n":3,"p":"$["})",
                                                 "\xff",
                                                 std::nullopt,
                                                 large('a'),
                                                 large('b'),
                                                 large('c'),
                                                 R"({"n":2})",
                                                 R"({"n":5})"};
    for (const char* condition :
         {"", "value->>'n' > 1 -- why", "abs(value->>'n') = 2", "value->>(value->>'p') = 2",
          "value->>'n' in (1, 5) or offset = 1", "value->>'n' = 2 and partition = 1",
          "value->>'n' and 1 = 0", "value->>'n' and offset < 0",
          "value->>'n' = 7 and timestamp > millis('never')", "(select max(offset) from record) = 2",
          "timestamp = now()", "timestamp = \"AGO\"('1s') + 1000",
          "unixepoch(current_timestamp) = timestamp / 1000",
          "case offset when 7 then value->>'a' || 'x' when 8 then value->>'b' || 'x' "
          "else value->>'c' || 'x' end is not null"}) {
      Runtime& runtime = w.kafka->runtime();
      const std::string one[] = {"1"};
      const auto alone = query::Expressions::compile(runtime, nullptr, condition, {}, w.limits);
      const auto other = query::Expressions::compile(runtime, nullptr, condition, one, w.limits);
      ASSERT_TRUE(alone && other) << condition;
      int32_t offset = 0;
      for (const std::optional<std::string>& value : values) {
        const auto evaluate = [&](query::Expressions& expressions) {
          const auto done = expressions.evaluate(
              task, offset % 2, {Offset(offset), runtime.wall_now().ms, {}, value, {}});
          if (!done) return done.error().error.message;
          return (done->matches ? "yes " : "no ") + std::string(done->undecoded);
        };
        EXPECT_EQ(evaluate(**alone), evaluate(**other)) << condition << " at " << offset;
        ASSERT_TRUE(runtime.sleep_for(task, 1_s));
        ++offset;
      }
    }
  });
}

TEST(Spelling, ACsvIsSafeInASpreadsheet) {
  using query::Cell;
  const Cell cells[] = {
      {Cell::kText, " =1+1"},     {Cell::kNumber, "-5"},  {Cell::kNull},
      {Cell::kText, ""},          {Cell::kBlob, "=\xff"}, {Cell::kNumber, "9007199254740993"},
      {Cell::kText, "a;\"\x1b\n"}};
  std::string safe;
  std::string exact;
  query::append_csv_line(safe, cells, query::Csv::kForSpreadsheets);
  query::append_csv_line(exact, cells, query::Csv::kExact);
  EXPECT_EQ(safe, "' =1+1,-5,,\"\",\\x3dff,'9007199254740993,\"a;\"\"\\x1b\n\"\r\n");
  EXPECT_EQ(exact, " =1+1,-5,,\"\",=\xff,9007199254740993,\"a;\"\"\x1b\n\"\r\n");
  const std::string names[] = {"a", "a", "a:2"};
  EXPECT_THAT(query::distinct_names(names), testing::ElementsAre("a", "a:3", "a:2"));
}

}  // namespace
}  // namespace taffrail::test
