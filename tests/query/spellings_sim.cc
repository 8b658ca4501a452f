// Goal: the answer to a query depends on its meaning, and not on its spelling, and what cannot be
// answered rightly is reported. Method: exact results in a simulated cluster.
// tests/conformance/drawn_queries draws many more, and compares them with PostgreSQL.
#include <gmock/gmock.h>

#include <string>
#include <utility>

#include "base/schema_id.h"
#include "query/support/expression_body.h"
#include "query/support/query_world.h"

namespace taffrail::test {
namespace {

using Answers = std::initializer_list<std::pair<std::string, std::string>>;

void with_orders(const std::function<void(QueryWorld&, Task&)>& body) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.create(task, "t");
    w.create(task, "u");
    w.write(task, "t",
            {{"7", R"({"first":"A","last":"L","status":"200","customer":7,"amount":100,)"
                   R"("due":"2001-01-01T00:00:00Z","ok":"true"})"},
             {"8", R"({"first":"B","last":"M","status":404,"customer":8,"amount":30,)"
                   R"("refund":true,"due":"2999-01-01T00:00:00Z","ok":false})"}});
    w.write(task, "u", {{"007", R"({"id":"7","ref":"007","due":978307200000})"}});
    body(w, task);
  });
}

void expect_quiet_answers(Answers answers) {
  with_orders([&](QueryWorld& w, Task& task) {
    for (const auto& [sql, rows] : answers) {
      EXPECT_EQ(w.ask(task, sql), rows) << sql;
      EXPECT_THAT(w.progress.warnings, testing::IsEmpty()) << sql;
    }
  });
}

TEST(Spellings, AFieldIsOneOperand) {
  expect_quiet_answers(
      {{"select value->>'first' || ' ' || value->>'last' from t", R"("A L";"B M")"},
       {"select sum(case when value->>'refund' then -value->>'amount' else value->>'amount' end) "
        "from t",
        "70"},
       {"select '#' || v->'a'->>0, ~v->>'$.a[0]' from (select '{\"a\":[5]}' v)", R"("#5",-6)"},
       {"select '[' || offset || ']' ->> 0 from t", "0;1"}});
}

TEST(Spellings, ANumberAndItsTextAreEqualInEverySpelling) {
  for (const std::string where :
       {"(value->>'status') = 200", "coalesce(value->>'customer', '0') = '7'",
        "case value->>'customer' when '7' then 1 end", "timestamp > (value->>'due')",
        "value->>'customer' in (select value->>'id' from u)", "value->>'status' is 200",
        "value->>'customer' in (select key + 0 from u)", "nullif(value->>'status', 200) is null",
        "exists (select 1 from u where u.value->>'ref' = t.value->>'customer')",
        "offset + 7 in (select value->>'ref' from u)", "value->>'ok'", "value->>'ok' is true"})
    expect_quiet_answers({{"select offset from t where " + where, "0"}});
  std::string many;
  for (int i = 500; i < 700; ++i) many += fmt::format(", {}", i);
  expect_quiet_answers(
      {{"select t.offset from t join u on t.value->>'customer' = u.value->>'id'", "0"},
       {"select t.offset from t join u on t.value->>'due' = u.value->>'due'", "0"},
       {"select count(*) from u join (select cast(7 as numeric) n group by 1) on key = n", "1"},
       {"select count(*) from t join (select j.value v from json_each('[7.0,8]') j) on key = v",
        "2"},
       {"select count(*) from (select key k from t group by 1), json_each('[7.0,8]') j where k = "
        "j.value",
        "2"},
       {R"(select 'x' in (select value from json_each('[5,"007"]')) from t)", "0;0"},
       {R"(select key in (select value from json_each('[5,"007"]')) from t)", "0;0"},
       {"select offset <> 0 and 10 / offset > 1, offset = 0 or 1 / offset from t", "0,1;1,1"},
       {"select case offset when 0 then 'a' when 1 / offset then 'b' end from t", R"("a";"b")"},
       {"select offset <> 0 and (10 / offset > 1 or key = 'x') from t", "0;1"},
       {"select case offset + 7 when value->>'k' then 0 when trim(key) then 1 end from t", "1;1"},
       {"select cast(999999999999999999 as decimal(18)) > 0", "1"},
       {"select value->>'status' as s from t where s = 200", R"("200")"},
       {"select count(*) from (select value->>'status' s from t) where s between 1 and 300", "1"},
       {"select offset from t where value->>'status' in (200" + many + ")", "0"},
       {"select offset from t where value->>'customer' in ('7', 'x'" + many + ")", "0"},
       {"with c as (select value->>'id' from u) select 7 in c, '7' not in c", "1,0"},
       {"select value->>'id' in (1, null), value->>'id' not in (7, null) from u", "null,0"}});
}

TEST(Spellings, ADeclaredFractionStaysOne) {
  expect_quiet_answers(
      {{"select cast('100.00' as decimal(10,2)) / 8, cast(2.125 as numeric(4, 2))", "12.5,2.13"},
       {"select cast(count(*) filter (where offset = 0) as numeric) / count(*) from t", "0.5"},
       {"select cast(9007199254740993 as numeric), cast('1e3' as integer)",
        "9007199254740993,1000"},
       {"select cast('7' as numeric), sum(x) / 2 from (select cast(7 as decimal(9, 0)) x)",
        "7,3.5"},
       {"select round(1250, -2), datetime(1700000000000)", R"(1300.0,"2023-11-14 22:13:20")"},
       {"select 7 / 2, cast(value->>'amount' / 8 as integer) from t", "3,12;3,3"}});
  QueryWorld w;
  w.schemas[1] = schema::parse(schema::Type::kProtobuf, R"(syntax = "proto3";
      import "google/protobuf/struct.proto";
      message M { double total = 1; int32 count = 2; float rate = 3;
                  google.protobuf.Value free = 4; })");
  std::string value;
  append_schema_id(value, 1);
  ASSERT_TRUE(w.schemas[1].value()->encode(
      json::parse(R"({"total":90,"count":4,"rate":1,"free":7})").value(), "", value));
  w.run([&](Task& task) {
    w.create(task, "t");
    w.write(task, "t", {{{}, value}});
    EXPECT_EQ(w.ask(task,
                    "select value->>'total' / value->>'count', value->>'rate' / 2, value->>'free' "
                    "from t"),
              "22.5,0.5,7");
  });
}

TEST(Spellings, ChecksKeepTheNamesAndTheOrderOfResults) {
  expect_quiet_answers(
      {{R"(select "value->>'amount' + 1" from (select value->>'amount' + 1 from t))", "101;31"},
       {"select a from (select distinct (a) from (select value->>'amount' a from t))", "100;30"},
       {"select t.value->>'amount' from t union select 50 order by t.value->>'amount' desc",
        "100;50;30"},
       {"select value->>'first' as value from t where value->>'amount' > 50", R"("A")"},
       {"select value->>'k' from (select '{\"k\":1}' as value) where exists (select 1 from t)",
        "1"},
       {"select lower(value->>'first') collate nocase x from t where x = 'B'", R"("b")"},
       {"select key, max(offset), value->>'first' from t", R"("8",1,"B")"},
       {"select try_number('n/a'), try_number(' 1.5'), cast('abc' as varchar(2))",
        R"(null,1.5,"ab")"}});
}

TEST(Spellings, WhatPostgresqlWouldAnswerOtherwiseIsReported) {
  const Answers warnings = {
      {"select value->>'amount' / 8 from t", "dropped its remainder"},
      {"select 1 / offset from t", "division by zero"},
      {"select 5.5 % 2", "mod() keeps it"},
      {"select sqrt(-1)", "no finite result"},
      {"select abs(value->>'first') from t", "not a number"},
      {"select date(value->>'first') from t", "neither ISO 8601"},
      {"select 1 from t where value->>'first'", "neither true"},
      {"select cast(1e30 as integer)", "nearest integer"},
      {"select cast(7 as string)", "unknown type"},
      {"select count(*) from t group by value->>'status'", "grouped or matched"},
      {"select value->>'customer' from t intersect select value->>'id' from u", "or matched"},
      {"select 1 from t join (select value->>'id' i from u group by 1) on i = value->>'customer'",
       "or matched"},
      {"select (value->>'status', 1) = (200, 1) from t", "or matched"},
      {"select max(value->>'first', 5) from t", "among text"},
      {"select rank() over (order by value->>'status') from t", "sorted as text"},
      {"select value->>'status' > '30' from t", "sorted as text"},
      {"select value->'first' = 'A' from t", "has its quotes"},
      {"select raw_key = '7' from t", "bytes equal no text"},
      {"select date(0 + 1e12, '+1 dya')", "unknown modifier"},
      {"select strftime('%y', 1e12)", "a format"},
      {"select json(value->>'first') from t", "not JSON"},
      {"select printf('%s %.2f', 1, value->>'first') from t", "not a number"},
      {"select value->>'due' > 'Jan 1 2027' from t", "not ISO 8601"},
      {"select value->>'due' = '2001-1-1' from t", "not in ISO 8601"},
      {"select value->>'due' = 2001-01-01 from t", "a subtraction"},
      {"select count(*) over (order by value->>'due' range 9 preceding) from t", "not a number"},
      {"select cast(12 as decimal(3, 2))", "more digits"},
      {"select 1 in ((select offset from t))", "the first row"},
      {"select 1 < offset < 9 from t", "add parentheses"},
      {"select 1 between 0 and 2 <= 1", "add parentheses"},
      {"select offset = 1 or 2 from t", "counts as true"},
      {"select 1 from t order by 'offset'", "no single quotes"},
      {"select 1 || 2 + 3", "add parentheses"},
      {"select 1 = 1 in (0)", "add parentheses"},
      {"select 1 union select 2 intersect select 2", "INTERSECT"},
      {"select value->>'first', count(*) from t group by partition", "any row"}};
  with_orders([&](QueryWorld& w, Task& task) {
    for (const auto& [sql, warning] : warnings) {
      const std::string rows = w.ask(task, sql);
      EXPECT_THAT(w.progress.warnings, testing::Contains(testing::HasSubstr(warning)))
          << sql << " gives " << rows;
    }
  });
}

TEST(Spellings, ARefusalNamesItsLimitOrAnotherWay) {
  const auto times = [](std::string_view text, int count) {
    std::string all;
    for (int i = 0; i < count; ++i) all += text;
    return all;
  };
  const Answers answers = {
      {"select " + times("(", 60'000), "nested more than 100 deep"},
      {"select " + times("- ", 60'000) + "1", "nested more than 100 deep"},
      {"with u as (select 1" + times(",1", 600) + ") select 1", "more than 500 columns"},
      {"with t as (select 1 " + times("n", 9000) + "), u as (select *" + times(",*", 200) +
           " from t), v as (select *" + times(",*", 200) + " from u) select 1",
       "columns in all"},
      {"select extract(hour from value->>'due') from t", "strftime("},
      {"select date_trunc('hour', timestamp) from t", "time_bucket("},
      {"select 1" + times("+1", 60'000), "more than 500 levels"},
      {"select " + times("abs(", 40) + "1" + times(")", 40), "30 calls"},
      {"select " + times("(", 90) + "1" + times(")", 90) + times("+1", 490), "491"},
      {"select " + times("abs(", 30) + "'-5'" + times(")", 30), "5"},
      {times("select * from (", 14) + "select 5" + times(")", 14), "5"}};
  with_orders([&](QueryWorld& w, Task& task) {
    for (const auto& [sql, answer] : answers)
      EXPECT_THAT(w.ask(task, sql).substr(0, 150), testing::HasSubstr(answer)) << sql.substr(0, 60);
  });
}

TEST(Spellings, WhatSqliteReadsIsParsedAndChecked) {
  with_orders([&](QueryWorld& w, Task& task) {
    for (const char* text :
         {"(select 1 'a', 2 end from record as offset not indexed natural left join record)",
          "(select sum(key) filter (where 1) over w from record window w as (order by 1))",
          "(select count(*) over (rows between 1 preceding and current row exclude no others))",
          "(select record.* from (select 1) record limit 1, 2)", "key not null notnull isnull",
          "(select 1 from (record a cross join record b using (key)) where a.key = b.value)",
          "(with recursive c(i) as not materialized (values (1)) select all i from c)",
          "key between 1 = 1 and not 2 in ()", "cast(key as) is not distinct from 0x1e+1",
          "like('a', key) not like 'b' escape 'c'", "'record'.key in json_each('[]') or 1",
          "value % 7 \v", "0x1or 0xe-'7'", "cast((select 1 window) as text)",
          "0 and (select 1 from record indexed by i)"})
      EXPECT_EQ(misreading_of(task, w.kafka->runtime(), text), "") << text;
    CounterRandom random(1);
    for (int i = 0; i < 6000; ++i) {
      std::string bytes(1 + random.next() % 5, ' ');
      const unsigned only_words = i % 2 == 0 ? 128U : 0U;
      for (char& byte : bytes) byte = static_cast<char>(random.next() | only_words);
      EXPECT_EQ(misreading_of(task, w.kafka->runtime(), sql_of_bytes(bytes)), "")
          << sql_of_bytes(bytes);
    }
  });
}

}  // namespace
}  // namespace taffrail::test
