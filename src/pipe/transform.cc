#include "pipe/transform.h"

#include <memory>
#include <utility>

#include "query/expressions.h"

namespace taffrail::pipe {
namespace {

/// A transaction stays open meanwhile, so this is well below its timeout.
constexpr Duration kTimePerRecordMax = 2_s;
/// After many unknown ids, compiled expressions stop looking schemas up for a while, and valid
/// records would fail. They are therefore compiled again well before that.
constexpr int kUnknownSchemasMax = 16;

std::optional<std::string> bytes_of_cell(const query::Cell& cell) {
  if (cell.kind == query::Cell::kNull) return std::nullopt;
  return std::string(cell.bytes);
}

Outcome failed_because(std::string_view reason) {
  return {.kind = Outcome::kFailed, .reason = std::string(reason)};
}

struct SqlTransform {
  query::Answer<> compile() {
    std::vector<std::string> values;
    if (!shape.key.empty()) values.push_back(shape.key);
    if (!shape.value.empty()) values.push_back(shape.value);
    expressions = TRY(query::Expressions::compile(
        runtime, [this](Task& task, int32_t id) { return look_up(task, id); }, shape.where, values,
        {.time_max = kTimePerRecordMax}, shape.missing_fields));
    unknown_schemas = 0;
    return {};
  }

  Result<schema::SchemaPtr> look_up(Task& task, int32_t id) {
    Result<schema::SchemaPtr> found = schemas(task, id);
    if (found) return found;
    if (found.error().code == Errc::kNotFound) {
      ++unknown_schemas;
      return found;
    }
    lookup_error = found.error();
    return fail(Errc::kUnavailable);
  }

  Result<Outcome> apply(Task& task, int32_t partition, client::ConsumedRecord& record) {
    if (record_count++ == query::MissingFields::kRecordsBeforeNote && shape.after_first_records)
      shape.after_first_records(task);
    if (unknown_schemas >= kUnknownSchemasMax)
      if (const auto compiled = compile(); !compiled)
        return std::unexpected(compiled.error().error);
    auto evaluated = expressions->evaluate(task, partition, record);
    // The limit may have passed while the process was suspended.
    if (!evaluated && evaluated.error().error.code == Errc::kTimedOut && !lookup_error)
      evaluated = expressions->evaluate(task, partition, record);
    if (lookup_error) return std::unexpected(*std::exchange(lookup_error, std::nullopt));
    if (!evaluated) {
      const Error& error = evaluated.error().error;
      if (error.code == Errc::kCancelled) return std::unexpected(error);
      return failed_because(error.message);
    }
    if (!evaluated->undecoded.empty()) return failed_because(evaluated->undecoded);
    if (!evaluated->matches) return Outcome();

    Outcome outcome{.kind = Outcome::kOutput};
    client::Record& made = outcome.record;
    if (!shape.key.empty()) made.key = bytes_of_cell(evaluated->cells.front());
    if (!shape.value.empty()) made.value = bytes_of_cell(evaluated->cells.back());
    if (shape.encode)
      if (const Result<> encoded = shape.encode(made); !encoded)
        return failed_because(encoded.error().message);
    if (shape.key.empty()) made.key = std::move(record.key);
    if (shape.value.empty()) made.value = std::move(record.value);
    made.headers = std::move(record.headers);
    made.timestamp_ms = record.timestamp_ms;
    return outcome;
  }

  Runtime& runtime;
  query::SchemaLookup schemas;
  Shape shape;
  std::unique_ptr<query::Expressions> expressions = nullptr;
  std::optional<Error> lookup_error = {};
  int unknown_schemas = 0;
  int64_t record_count = 0;
};

}  // namespace

query::Answer<Transform> compile_transform(Runtime& runtime, query::SchemaLookup schemas,
                                           Shape shape) {
  const auto self =
      std::make_shared<SqlTransform>(SqlTransform{runtime, std::move(schemas), std::move(shape)});
  if (query::Answer<> compiled = self->compile(); !compiled) {
    query::Failure failure = std::move(compiled).error();
    if (failure.text_index == 1 && self->shape.key.empty()) failure.text_index = 2;
    return std::unexpected(std::move(failure));
  }
  return [self](Task& task, int32_t partition, client::ConsumedRecord& record) {
    return self->apply(task, partition, record);
  };
}

}  // namespace taffrail::pipe
