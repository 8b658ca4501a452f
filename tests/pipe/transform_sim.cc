// Goal: a transform changes only what its expressions name, and blames a record only for its own
// faults. Method: single records, in a fiber of a simulated machine.
#include <gmock/gmock.h>

#include "base/schema_id.h"
#include "pipe/transform.h"
#include "sim/world/world.h"

namespace taffrail::test {
namespace {

Result<pipe::Outcome> transformed(pipe::Shape shape, client::ConsumedRecord record,
                                  Errc lookup_error = Errc::kNotFound) {
  sim::World world(1, {}, std::make_shared<StackPool>(schema::kStackBytes));
  const sim::NodeId node = world.add_node();
  world.start(node);
  Result<pipe::Outcome> outcome = fail(Errc::kInvalid, "it does not compile");
  world.run_fiber(node, [&](Task& task, Runtime& runtime) {
    const auto transform = pipe::compile_transform(
        runtime,
        [&](Task&, const query::SchemaName&) -> Result<schema::SchemaPtr> {
          return fail(lookup_error);
        },
        shape);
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
  EXPECT_EQ(transformed(shape, input, Errc::kNotFound).value().kind, pipe::Outcome::kFailed);
  for (const Errc code : {Errc::kUnavailable, Errc::kTimedOut, Errc::kRefused}) {
    const Result<pipe::Outcome> outcome = transformed(shape, input, code);
    ASSERT_FALSE(outcome);
    EXPECT_EQ(outcome.error().code, code);
  }
  EXPECT_EQ(transformed({}, input, Errc::kUnavailable).value().record.value, input.value);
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

TEST(Transform, WarnsOfATimeThatLosesItsUnit) {
  const std::string data =
      R"({"schema":{"type":"int32","name":"io.debezium.time.Date"},"payload":7})";
  const std::pair<const char*, const char*> cases[] = {
      {"nullif(value->>'payload', 0)", "604800000 with a warning"},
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
