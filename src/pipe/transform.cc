#include "pipe/transform.h"

#include <memory>
#include <set>
#include <utility>

#include "query/connect_json.h"
#include "query/expressions.h"
#include "query/json_text.h"
#include "query/labelled_text.h"

namespace taffrail::pipe {
namespace {

/// A transaction stays open meanwhile, so this is well below its timeout.
constexpr Duration kTimePerRecordMax = 2_s;
/// After many unknown ids, compiled expressions stop looking schemas up for a while, and valid
/// records would fail. They are therefore compiled again well before that.
constexpr int kUnknownSchemasMax = 16;

// A single labelled value that is wanted as text, and not as JSON.
std::string bare_text_of(std::string_view json) {
  const query::LabelledText found = query::take_labels(json);
  if (!found.notation.is_time())
    if (std::optional<std::string> common = found.common_form()) return *std::move(common);
  std::string scratch;
  return std::string(found.value.starts_with('"') ? query::unquote_json(found.value, scratch)
                                                  : found.value);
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
        runtime, [this](Task& task, const query::SchemaName& name) { return look_up(task, name); },
        shape.where, values, {.time_max = kTimePerRecordMax}, shape.missing_fields));
    unknown_schemas = 0;
    warning_count = 0;
    return {};
  }

  Result<schema::SchemaPtr> look_up(Task& task, const query::SchemaName& name) {
    Result<schema::SchemaPtr> found = schemas(task, name);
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
    for (; warning_count < expressions->warnings().size(); ++warning_count)
      warn(task, expressions->warnings()[warning_count]);
    if (!evaluated->undecoded.empty()) return failed_because(evaluated->undecoded);
    if (!evaluated->fault.empty()) return failed_because(evaluated->fault);
    if (evaluated->matches) return reshape(task, evaluated->cells, record);
    if (!record.value && record.key && !expressions->handles_null_value(0))
      warn(task, "the condition has dropped a tombstone; `or value is null` passes deletions on");
    return Outcome();
  }

  void warn(Task& task, std::string_view text) {
    if (shape.warn && !warned.contains(text)) shape.warn(task, *warned.emplace(text).first);
  }

  Result<std::optional<std::string>> bytes_of(Task& task, const query::Cell& cell, size_t index,
                                              const Encode& encode) {
    if (cell.kind == query::Cell::kNull) return std::nullopt;
    schema::Provenance from = expressions->provenance_of(index);
    from.has_labels = from.has_labels && query::has_labels(cell.bytes) &&
                      (cell.kind == query::Cell::kJson ||
                       (cell.kind == query::Cell::kText && !query::json_mistake(cell.bytes)));
    std::string bytes;
    if (encode) {
      TRY(encode(bytes = cell.bytes, from));
      return bytes;
    }
    if (!from.has_labels && !from.has_converted_times) return std::string(cell.bytes);
    if (from.has_labels && cell.kind == query::Cell::kText &&
        cell.bytes.starts_with(schema::kLabelOpening))
      return bare_text_of(cell.bytes);
    std::string envelope;
    const bool is_envelope =
        cell.kind != query::Cell::kBlob && TRY(connect.fit(cell.bytes, from, envelope));
    const std::string_view text = is_envelope ? envelope : cell.bytes;
    if (!from.has_labels) return std::string(text);
    if (query::append_without_labels(bytes, text, query::Form::kWritten) && !is_envelope &&
        from.kind >= schema::Provenance::kComputed)
      warn(task,
           "a copied time has lost its type, and is a bare number of days, microseconds or "
           "nanoseconds; add --schema, or write iso_time(...)");
    return bytes;
  }

  bool is_deletion(Task& task, const query::Cell& cell, const client::ConsumedRecord& record) {
    if (!record.value && !expressions->handles_null_value(shape.key.empty() ? 1 : 2)) {
      if (cell.kind != query::Cell::kNull)
        warn(task, "a tombstone stays a tombstone, unless --value tests `value is null`");
      return true;
    }
    if (cell.kind != query::Cell::kJson || cell.bytes != "null" || shape.value == "value_json")
      return false;
    warn(task, "--value has given JSON's null, which is written as a tombstone");
    return true;
  }

  Outcome reshape(Task& task, std::span<const query::Cell> cells, client::ConsumedRecord& record) {
    Outcome outcome{.kind = Outcome::kOutput};
    client::Record& made = outcome.record;
    const auto make_parts = [&]() -> Result<> {
      if (!shape.key.empty()) made.key = TRY(bytes_of(task, cells.front(), 0, shape.encode_key));
      if (!shape.value.empty() && !is_deletion(task, cells.back(), record))
        made.value = TRY(bytes_of(task, cells.back(), cells.size() - 1, shape.encode_value));
      return {};
    };
    if (const Result<> done = make_parts(); !done) return failed_because(done.error().message);
    if (!shape.key.empty() && made.key != record.key)
      query::remove_schema_header(record.headers, query::Side::kKey);
    if (!shape.value.empty() && made.value != record.value)
      query::remove_schema_header(record.headers, query::Side::kValue);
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
  query::ConnectJson connect = {};
  size_t warning_count = 0;  ///< Those of `expressions` that were passed on.
  std::set<std::string, std::less<>> warned = {};
};

}  // namespace

query::Answer<Transform> compile_transform(Runtime& runtime, query::SchemaLookup schemas,
                                           Shape shape) {
  // An encoder takes JSON, which is what these columns give for a record of any format.
  if (shape.encode_key && shape.key.empty()) shape.key = "key_json";
  if (shape.encode_value && shape.value.empty()) shape.value = "value_json";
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
