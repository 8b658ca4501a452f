// Goal: a query can only read topics, ends at its own limits, and shares its loop.
// Method: statements that would otherwise run for hours, under a clock that advances only when the
// query looks at it. A step that never looked would hang the test.
#include <gmock/gmock.h>

#include "query/support/query_world.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

constexpr std::string_view kCounting =
    "with recursive c(i) as (select 1 union all select i + 1 from c";

std::string repeated(std::string_view text, int count) {
  std::string all;
  for (int i = 0; i < count; ++i) all += text;
  return all;
}

TEST(Guards, OnlyOneReadingStatementRuns) {
  QueryWorld w;
  w.run([&](Task& task) {
    w.fill(task, "t", 1, 1);
    for (const char* sql :
         {"attach 'other.db' as x", "vacuum into 'copy.db'", "pragma temp_store",
          "create table x(a)", "with x as (select 1) delete from t", "select 1; select 2",
          "select load_extension('x')", "select * from pragma_database_list()",
          "select 1 in pragma_temp_store", "select (1, 1, 1, 1, 1) in sqlite_master",
          "select fts3_tokenizer('simple')", "select ?", "explain select 1", "", "select '"})
      EXPECT_THAT(w.ask(task, sql), StartsWith("invalid: ")) << sql;
    EXPECT_EQ(w.ask(task, "\xef\xbb\xbf/* a */ select 1;; -- b"), "1");
  });
}

TEST(Guards, LongStepsEndAtTheTimeLimit) {
  QueryWorld w;
  w.limits.time_max = 100_us;
  w.run([&](Task& task) {
    const std::string zeros = "hex(zeroblob(1000000))";
    for (const std::string& sql :
         {std::string(kCounting) + ") select count(*) from c",
          fmt::format("select {} like '%' || hex(zeroblob(500000)) || '1'", zeros),
          fmt::format("select {} glob '*[' || {} || ']1'", zeros, zeros),
          fmt::format("select trim({0}, replace({0}, '00', 'ab') || '0')", zeros),
          "with c(x) as (select 1) select 1 from (" +
              repeated("select x + x + x + x as x from (", 11) + "select random() as x" +
              repeated(")", 12) + ", (" + std::string(kCounting) +
              ") select i from c) where i < 0"})
      EXPECT_THAT(w.ask(task, sql), HasSubstr("time limit")) << sql;
    w.limits.time_max.reset();
    EXPECT_EQ(w.ask(task, fmt::format("select instr({0}, substr({0}, 9) || '1'), "
                                      "length(replace({0}, substr({0}, 1000000) || '1', ''))",
                                      zeros)),
              "0,2000000");
    EXPECT_THAT(w.ask(task, "select json_extract(json_array(" + zeros + ")" +
                                repeated(", '$[#-2]'", 100) + ")"),
                HasSubstr("too many paths"));
    EXPECT_THAT(w.ask(task, "select printf('%.*c', 2000000000, 'x')"), HasSubstr("widths"));
    EXPECT_THAT(w.ask(task, fmt::format("select replace({0}, '0', {0})", zeros)),
                StartsWith("too_large"));
    EXPECT_THAT(w.ask(task, "select " + repeated("length(x) + ", 400) + "1 from (select " + zeros +
                                " x limit 1)"),
                HasSubstr("the limit for this query"));
  });
}

TEST(Guards, DeepTreesDoNotOverflowTheStack) {
  QueryWorld w;
  w.run([&](Task& task) {
    std::string chain = "with c0(x) as (select random())";
    for (int i = 1; i <= 100; ++i)
      chain += fmt::format(", c{}(x) as (select x{} from c{})", i, repeated("+1", 450), i - 1);
    EXPECT_THAT(w.ask(task, chain + " select x is null from c100"),
                testing::AnyOf("0", HasSubstr("nested too deeply")));
    EXPECT_THAT(
        w.ask(task, "select json_set('{}', '$' || replace(hex(zeroblob(99999)), '0', '.a'), 1)"),
        HasSubstr("path is longer"));
    EXPECT_EQ(w.ask(task, "select replace(hex(zeroblob(99999)), '0', '[') ->> 0"), "null");
  });
}

TEST(Guards, EachQueryHasItsOwnMemory) {
  QueryWorld w;
  w.limits.memory_max = 8_MiB;
  w.run([&](Task& task) {
    w.fill(task, "t", 1, 1);
    const auto sorting = [](int rows) {
      return fmt::format(
          "{} limit {}) select count(*) from (select randomblob(400) from t, c "
          "order by 1 limit -1)",
          kCounting, rows);
    };
    // Together they need more than the limit.
    const int sizes[] = {6000, 6000, 40'000, 6000, 6000};
    std::string results[5];
    Scope scope;
    for (size_t i = 0; i < 5; ++i)
      w.kafka->runtime().spawn(scope, "query",
                               [&, i](Task& own) { results[i] = w.ask(own, sorting(sizes[i])); });
    scope.join(task);
    EXPECT_THAT(results, testing::ElementsAre("6000", "6000", HasSubstr("memory limit of 8 MiB"),
                                              "6000", "6000"));
    for (w.limits.memory_max = 1000; w.limits.memory_max < 400_KiB; w.limits.memory_max += 3001)
      EXPECT_THAT(
          w.ask(task,
                "select a.value->>'n', printf('%d', 1) from t a join t b using (key) order by 1"),
          testing::AnyOf("0,\"1\"", StartsWith("too_large")));
  });
}

TEST(Guards, GroupingHoldsFieldsAndNotWholeValues) {
  QueryWorld w;
  w.limits.memory_max = 4_MiB;
  w.run([&](Task& task) {
    w.create(task, "t");
    CounterRandom random(1);
    std::vector<client::Record> records(1200);
    for (client::Record& record : records) {
      record.value = R"({"a":1,"noise":")";
      for (int i = 0; i < 400; ++i) *record.value += std::to_string(random.next());
      *record.value += "\"}";
    }
    w.write(task, "t", records);
    EXPECT_EQ(w.ask(task, "select value->>'a', count(*) from t group by 1"), "1,1200");
    EXPECT_THAT(w.ask(task, "select count(*) from t group by value"), HasSubstr("memory limit"));
  });
}

TEST(Guards, ARunningQueryLetsOthersCancelIt) {
  QueryWorld w;
  w.run([&](Task& task) {
    Scope scope;
    std::string result;
    w.kafka->runtime().spawn(scope, "query", [&](Task& own) {
      result = w.ask(own, std::string(kCounting) + ") select count(*) from c");
    });
    EXPECT_TRUE(w.kafka->runtime().sleep_for(task, 5_ms));
    scope.cancel();
    scope.join(task);
    EXPECT_THAT(result, StartsWith("cancelled"));
  });
}

TEST(Guards, ACrashInsideSqliteLeavesItUsable) {
  QueryWorld w;
  w.world.spawn(w.cluster->client(0), "doomed", [&](Task& task, Runtime& runtime) {
    client::Cluster kafka(runtime, w.cluster->bootstrap());
    Collected rows;
    (void)query::run(task, kafka, nullptr, std::string(kCounting) + ") select i from c order by -i",
                     {}, rows);
  });
  w.world.run_for(10_ms);
  w.world.restart(w.cluster->client(0));
  w.run([&](Task& task) { EXPECT_EQ(w.ask(task, "select 1"), "1"); });
}

}  // namespace
}  // namespace taffrail::test
