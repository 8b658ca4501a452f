// Goal: a transform changes only what its expressions name, and blames a record only for its own
// faults. Method: single records, in a fiber of a simulated machine.
#include <gmock/gmock.h>

#include "base/schema_id.h"
#include "pipe/transform.h"
#include "sim/world/world.h"

namespace taffrail::test {
namespace {

Result<pipe::Outcome> transformed(pipe::Shape shape, client::ConsumedRecord record,
                                  Result<schema::SchemaPtr> found = fail(Errc::kNotFound)) {
  sim::World world(1, {}, std::make_shared<StackPool>(schema::kStackBytes));
  const sim::NodeId node = world.add_node();
  world.start(node);
  Result<pipe::Outcome> outcome = fail(Errc::kInvalid, "it does not compile");
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    const auto transform = pipe::compile_transform(
        runtime,
        [&](Task&, const query::SchemaName&) -> Result<schema::SchemaPtr> { return found; }, shape);
    if (transform) outcome = (*transform)(task, 3, record);
  });
  return outcome;
}

TEST(Transform, ChangesOnlyWhatItsExpressionsName) {
  const std::string spaced = R"({ "id": 9007199254740993,  "total": 1.50 })";
  const client::ConsumedRecord input{Offset(7), 42, "\xff", spaced, {{"h", std::nullopt}}};
  const auto result = [&](pipe::Shape shape) { return transformed(shape, input).value().record; };
  EXPECT_TRUE(result({.where = "value->>'total' > 1"}) ==
              (client::Record{"\xff", spaced, input.headers, 42}));
  EXPECT_TRUE(result({.key = "value->>'id'"}) ==
              (client::Record{"9007199254740993", spaced, input.headers, 42}));
  EXPECT_TRUE(result({.value = "NULL"}) == (client::Record{"\xff", {}, input.headers, 42}));
  EXPECT_TRUE(result({.key = "'k'", .value = "x'00'"}) ==
              (client::Record{"k", std::string(1, '\0'), input.headers, 42}));
  EXPECT_EQ(transformed({.where = "value->>'total' > 2"}, input).value().kind,
            pipe::Outcome::kDropped);
}

TEST(Transform, FailsARecordAtWhichAnExpressionGoesWrong) {
  const client::ConsumedRecord input{Offset(0), 0, "k", R"({"a":"x","b":"y","n":0})", {}};
  for (const char* text : {"cast(value->>'a' as real)", "value->>'a' + 1", "1 / value->>'n'",
                           "iso_time(value->>'a')", "value->>'a' > 1", "max(value->>'a', 1)",
                           "max(key, 1)", "json(value->>'a')", "date(timestamp + 1e12, '1 week')"})
    for (const pipe::Shape& shape : {pipe::Shape{.where = text}, {.key = text}, {.value = text}})
      EXPECT_EQ(transformed(shape, input).value().kind, pipe::Outcome::kFailed) << text;
  EXPECT_THAT(transformed({.value = "value->>'b' * 2"}, input).value().reason,
              testing::EndsWith("the value is 'y'"));
  const std::pair<const char*, std::optional<std::string>> rightly[] = {
      {"value->>'a' || ' ' || value->>'b'", "x y"},
      {"value->>'a' = 1", "0"},
      {"value->>'gone' + 1", std::nullopt},
      {"try_number(value->>'a')", std::nullopt},
      {"1 / nullif(value->>'n', 0)", std::nullopt}};
  for (const auto& [text, value] : rightly) {
    const pipe::Outcome outcome = transformed({.value = text}, input).value();
    EXPECT_EQ(outcome.kind, pipe::Outcome::kOutput) << text;
    EXPECT_EQ(outcome.record.value, value) << text;
  }
}

TEST(Transform, JudgesEachRecordByItself) {
  sim::World world(1, {}, std::make_shared<StackPool>(schema::kStackBytes));
  const sim::NodeId node = world.add_node();
  world.start(node);
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    const std::pair<const char*, const char*> cases[] = {
        {"max(value->>0, value->>1) != ''", "oFFoo"}, {"value->>0 = 1 or 1 / 0", "ooooF"}};
    for (const auto& [where, expected] : cases) {
      const auto transform = pipe::compile_transform(runtime, nullptr, {.where = where});
      std::string outcomes;
      for (const char* value : {"[1,2]", R"([1,"a"])", R"([1,"a"])", "[1,2]", R"(["a","b"])"}) {
        client::ConsumedRecord input{Offset(0), 0, {}, value, {}};
        outcomes +=
            transform.value()(task, 0, input).value().kind == pipe::Outcome::kFailed ? 'F' : 'o';
      }
      EXPECT_EQ(outcomes, expected) << where;
    }
  });
}

TEST(Transform, RefusesAConditionThatWouldSearchNoArray) {
  const client::ConsumedRecord input{Offset(0), 0, std::nullopt, R"({"tags":["a"]})", {}};
  const auto has_tag = [&](const std::string& column) {
    return transformed(
        {.where = "exists (select 1 from json_each(" + column + ", '$.tags') where value = 'a')"},
        input);
  };
  EXPECT_FALSE(has_tag("value"));
  EXPECT_EQ(has_tag("record.value").value().kind, pipe::Outcome::kOutput);
}

TEST(Transform, BlamesARecordOnlyForAnUnknownSchema) {
  client::ConsumedRecord input{Offset(0), 0, std::nullopt, "", {}};
  append_schema_id(*input.value, 5);
  input.value->append("\x02");
  const pipe::Shape shape{.where = "value->>'id' = 1"};
  EXPECT_EQ(transformed(shape, input).value().kind, pipe::Outcome::kFailed);
  for (const Errc code : {Errc::kUnavailable, Errc::kTimedOut, Errc::kRefused}) {
    const Result<pipe::Outcome> outcome = transformed(shape, input, fail(code));
    ASSERT_FALSE(outcome);
    EXPECT_EQ(outcome.error().code, code);
  }
  EXPECT_EQ(transformed({}, input, fail(Errc::kUnavailable)).value().record.value, input.value);
}

TEST(Transform, LooksUpSchemasAfterManyUnknownIds) {
  sim::World world(1, {}, std::make_shared<StackPool>(schema::kStackBytes));
  const sim::NodeId node = world.add_node();
  world.start(node);
  int lookups = 0;
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    const auto unknown = [&](Task&, const query::SchemaName&) -> Result<schema::SchemaPtr> {
      ++lookups;
      return fail(Errc::kNotFound);
    };
    const auto transform = pipe::compile_transform(runtime, unknown, {.value = "value"});
    for (int32_t id = 1; id <= 200; ++id) {
      client::ConsumedRecord input{Offset(id), 0, std::nullopt, "", {}};
      append_schema_id(*input.value, id);
      EXPECT_EQ(transform.value()(task, 0, input).value().kind, pipe::Outcome::kFailed);
    }
  });
  EXPECT_EQ(lookups, 200);
}

TEST(Transform, CopiesDataThatResemblesALabel) {
  const std::string data = "{\"a\":[\"\ufdd0E\",1]}";
  for (const char* value : {"value", "json_object('a', value->'a')", "json_remove(value, '$.b')"})
    EXPECT_EQ(transformed({.value = value}, {Offset(0), 0, {}, data, {}}).value().record.value,
              data);
}

TEST(Transform, KeepsTheUnitOfATimeThatJsonExtractCopies) {
  const std::string data =
      R"({"schema":{"type":"int32","name":"io.debezium.time.Date"},"payload":7})";
  const client::Record made = transformed({.key = "json_extract(value, '$.payload')",
                                           .value = "json_array(json_extract(value, '$.payload'))"},
                                          {Offset(0), 0, {}, data, {}})
                                  .value()
                                  .record;
  EXPECT_EQ(made.key, "7");
  EXPECT_EQ(made.value, "[7]");
}

schema::SchemaPtr list_of_micros() {
  return schema::
      parse(schema::Type::kAvro,
            R"({"type":"array","items":["null",{"type":"long","logicalType":"timestamp-micros"}]})")
          .value();
}

TEST(Transform, ConvertsOrRefusesTheTimesOfSql) {
  const schema::SchemaPtr target = list_of_micros();
  const auto encode = [&](std::string& text, const schema::Provenance& from) -> Result<> {
    std::string bytes;
    TRY(target->encode_from(from, json::parse(std::exchange(text, {})).value(), "", bytes));
    return target->decode(bytes, schema::Spelling::kPlain, text);
  };
  const client::ConsumedRecord input{Offset(0), 1500, {}, R"({"us":7})", {}};
  const std::pair<std::string, const char*> cases[] = {
      {"timestamp, value->'us'", "[1500000,7]"},
      {"millis('1970-01-01 00:01')", "[60000000]"},
      {"coalesce(null, time_bucket('1s', record.timestamp))", "[1000000]"},
      {"timestamp * 1000, 1000 * (timestamp + 1)", "[1500000,1501000]"},
      {"iso_time(timestamp + 1), 7", "[1501000,7]"},
      {"now() + 60 * 1000", "refused"},
      {"max(timestamp, 0)", "refused"}};
  for (const auto& [items, expected] : cases) {
    const pipe::Shape shape{.value = "json_array(" + items + ")", .encode_value = encode};
    EXPECT_EQ(transformed(shape, input).value().record.value.value_or("refused"), expected)
        << items;
  }
  const pipe::Shape plain{.value = "json_set(value, '$.t', timestamp)"};
  EXPECT_EQ(transformed(plain, input).value().record.value, R"({"us":7,"t":1500})");
  EXPECT_THAT(transformed(plain, {Offset(0), 0, {}, "{\"a\":[\"\ufdd0E\",1]}", {}}).value().reason,
              testing::HasSubstr("U+FDD0"));
}

TEST(Transform, WarnsOfATimeThatLosesItsType) {
  client::ConsumedRecord input{Offset(0), 0, {}, "", {}};
  append_schema_id(*input.value, 1);
  ASSERT_TRUE(list_of_micros()->encode(json::parse("[7]").value(), "", *input.value));
  std::string warning;
  const pipe::Shape shape{.value = "value",
                          .warn = [&](Task&, std::string_view text) { warning = text; }};
  EXPECT_EQ(transformed(shape, input, list_of_micros()).value().record.value, "[7]");
  EXPECT_THAT(warning, testing::HasSubstr("lost its type"));
}

TEST(Transform, WarnsOfATimeThatLosesItsUnit) {
  const std::string data =
      R"({"schema":{"type":"int32","name":"io.debezium.time.Date"},"payload":7})";
  const std::pair<const char*, const char*> cases[] = {
      {"nullif(value->>'payload', 0)", "604800000 with a warning"},
      {"json_array(value->>'payload' / 1000)", "[604800] with a warning"},
      {"value->>'payload' > 1700000000000000", "0 with a warning"},
      {"(select value->>'payload')", "604800000 with a warning"},
      {"json_array((select value->'payload'))", "[604800000] with a warning"},
      {"case when value->>'payload' > 0 then value->>'payload' end", "7"},
      {"max(value->>'payload' > 0, 2)", "2"}};
  for (const auto& [value, expected] : cases) {
    std::string note;
    pipe::Shape shape{.value = value};
    shape.warn = [&](Task&, std::string_view) { note = " with a warning"; };
    const client::Record made = transformed(shape, {Offset(0), 0, {}, data, {}}).value().record;
    EXPECT_EQ(made.value.value() + note, expected) << value;
  }
}

}  // namespace
}  // namespace taffrail::test
