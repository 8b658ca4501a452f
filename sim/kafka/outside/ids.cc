#include "sim/kafka/outside/ids.h"

#include "client/consumer/fetched.h"
#include "query/expressions.h"
#include "registry/references.h"
#include "sim/world/world.h"

namespace taffrail::sim::outside {
namespace {

constexpr size_t kIdBytesMax = 120;

std::string short_id(std::string_view text) {
  std::string id = shown(text, kIdBytesMax);
  if (id.size() > kIdBytesMax) id += fmt::format(" ({:016x})", digest(text));
  return id;
}

class StoredSchemas {
 public:
  explicit StoredSchemas(std::span<const Ledger* const> logs) {
    for (const Ledger* log : logs)
      for (const LedgerRecord& record : log->records) table_.apply(record.key, record.value);
  }

  Result<schema::SchemaPtr> find(const query::SchemaName& name) {
    if (!parsed_.contains(name)) parsed_[name] = parse(name);
    if (!parsed_[name]) return fail(Errc::kNotFound, "there is no valid schema " + name.text());
    return parsed_[name];
  }

  // A schema's id depends on the order of registration, which may differ between runs.
  std::string decoded(const client::ConsumedRecord& record, query::Side side) {
    if (const std::optional<query::Framed> named = query::find_schema(record, side)) {
      const Result<schema::SchemaPtr> found = find(named->schema);
      std::string scratch, text;
      if (found && (*found)->decode(named->payload(scratch), schema::Spelling::kPlain, text))
        return text;
    }
    return (side == query::Side::kKey ? record.key : record.value).value_or("(null)");
  }

 private:
  schema::SchemaPtr parse(const query::SchemaName& name) const {
    const std::vector<int32_t> ids = name.guid ? table_.ids_of(*name.guid) : std::vector{name.id};
    const registry::Table::Id* stored = ids.empty() ? nullptr : table_.find(ids[0]);
    if (stored == nullptr) return nullptr;
    const auto source = registry::resolve(table_, stored->definition);
    if (!source) return nullptr;
    std::vector<schema::Dependency> needed;
    for (const auto& [path, definition] : source->dependencies)
      needed.push_back({path, definition->text});
    return schema::parse(stored->definition->type, stored->definition->text, needed)
        .value_or(nullptr);
  }

  registry::Table table_;
  std::map<query::SchemaName, schema::SchemaPtr> parsed_;
};

struct ReadBatch {
  int32_t partition = 0;
  std::vector<client::ConsumedRecord> records = {};
};

query::Answer<std::vector<RecordId>> evaluate_ids(Task& task, Runtime& runtime,
                                                  const Expectation& expectation,
                                                  std::span<const ReadBatch> batches,
                                                  StoredSchemas& stored) {
  std::unique_ptr<query::Expressions> expression;
  const auto lookup = [&](Task&, const query::SchemaName& name) { return stored.find(name); };
  if (!expectation.id.empty())
    expression = TRY(query::Expressions::compile(runtime, lookup, "", {&expectation.id, 1},
                                                 {.time_max = 100_ms, .shares_loop = false}));
  std::vector<RecordId> ids;
  for (size_t i = 0; i < batches.size(); ++i) {
    for (const client::ConsumedRecord& record : batches[i].records) {
      RecordId& one = ids.emplace_back();
      one.batch = i;
      one.has_key = record.key.has_value();
      one.key = short_id(stored.decoded(record, query::Side::kKey));
      if (expression) {
        const query::Cell cell =
            TRY(expression->evaluate(task, batches[i].partition, record)).cells[0];
        one.is_null = cell.kind == query::Cell::kNull;
        one.id = short_id(cell.bytes);
      }
      // If NULL were an id, a duplicate of one such record would hide the loss of another.
      const bool lacks_id = !expression || one.is_null;
      if (lacks_id) one.id = short_id(stored.decoded(record, query::Side::kValue));
      if (record.key && (lacks_id || expectation.promise == Promise::kLatest))
        one.id = one.key + " => " + one.id;
    }
  }
  return ids;
}

Result<std::vector<RecordId>> identify_read(const Expectation& expectation,
                                            std::span<const ReadBatch> batches,
                                            std::span<const Ledger* const> schemas) {
  query::Answer<std::vector<RecordId>> ids;
  World world(0, {}, std::make_shared<StackPool>(schema::kStackBytes));
  const NodeId machine = world.add_node();
  world.start(machine);
  const auto evaluate = [&](Task& task, Runtime& runtime) {
    StoredSchemas stored(schemas);
    ids = evaluate_ids(task, runtime, expectation, batches, stored);
  };
  const bool has_ended = world.try_fiber(machine, evaluate, 60_min);
  if (has_ended && ids) return *std::move(ids);
  return fail(Errc::kInvalid,
              fmt::format("--id {}={}: {}", shown(expectation.topic), shown(expectation.id),
                          has_ended ? shown(ids.error().error.message, 300) : "it takes too long"));
}

}  // namespace

Result<std::vector<RecordId>> identify(const Expectation& expectation,
                                       std::span<const PlacedBatch> batches,
                                       std::span<const Ledger* const> schemas) {
  std::vector<ReadBatch> all;
  for (const PlacedBatch& batch : batches) {
    all.push_back({batch.partition});
    // No broker has accepted a batch that cannot be read.
    if (auto read = client::read_fetched(batch.bytes, Offset(0), {}))
      all.back().records = std::move(read->records);
  }
  return identify_read(expectation, all, schemas);
}

Result<std::vector<RecordId>> identify_rows(const Expectation& sink,
                                            std::span<const std::string> rows) {
  ReadBatch all;
  for (const std::string& row : rows)
    all.records.push_back({Offset(std::ssize(all.records)), 0, std::nullopt, row, {}});
  return identify_read(sink, {&all, 1}, {});
}

}  // namespace taffrail::sim::outside
