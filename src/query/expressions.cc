#include "query/expressions.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>
#include <set>

#include "query/carrying.h"
#include "query/comparisons.h"
#include "query/fields.h"
#include "query/mistakes.h"
#include "query/result_cells.h"
#include "query/table.h"
#include "query/type_checks.h"
#include "query/typing.h"

namespace taffrail::query {
namespace {

/// An open scan keeps the buffers of earlier records, which count against the memory limit. It is
/// closed once it holds this much.
constexpr size_t kOpenScanMemoryMax = 256_KiB;

/// A table of the one record that is being evaluated.
class OneRecord final : public Source {
 public:
  const std::string& name() const override { return name_; }
  int64_t record_count() const override { return 1; }
  bool may_be_held() const override { return false; }
  int64_t row_id(int32_t, Offset) const override { return 0; }
  std::unique_ptr<Feed> open(const Narrowing&) override {
    was_opened = true;
    return std::make_unique<Pass>(*this);
  }

  Chunk chunk;
  /// Whether a scan goes on with the current `chunk`, instead of ending after its first.
  bool is_endless = false;
  bool was_opened = false;

 private:
  struct Pass final : Feed {
    explicit Pass(const OneRecord& its_source) : source(its_source) {}
    Result<Chunk> next(Task&) override {
      return std::exchange(has_ended, !source.is_endless) ? Chunk() : source.chunk;
    }
    const OneRecord& source;
    bool has_ended = false;
  };
  const std::string name_ = "record";
};

// The text must not reach beyond the parentheses that it will stand in.
Answer<> check_expression(const Tokens& tokens) {
  TRY(check_tokens(tokens));
  if (tokens.size() == 0) return mistake("the expression is empty");
  for (size_t i = 0; i < tokens.size(); ++i) {
    const Token token = tokens[i];
    if (token.is_any({"(", ")"}) && tokens.partner(i) == tokens.size())
      return mistake("this parenthesis has no partner", token.at);
    if (token.is(";") || (token.depth == 0 && token.is_any({",", "select", "with", "values"})))
      return mistake("this must be one expression", token.at);
  }
  return {};
}

// SQLite may evaluate a subquery, the current time or a random bound only once in a scan.
bool needs_scan_per_record(const Tree& tree) {
  return std::ranges::any_of(tree.nodes(), [&](const Node& node) {
    return node.kind == Node::kQuery || node.kind == Node::kInQuery ||
           (node.kind == Node::kColumn && tree.name_of(node).starts_with("current_")) ||
           tree.is_call(node, {"now", "ago", "date", "time", "datetime", "julianday", "strftime",
                               "unixepoch", "timediff", "random", "randomblob"});
  });
}

class CompiledExpressions final : public Expressions {
 public:
  CompiledExpressions(Runtime& runtime, SchemaLookup schemas, const Limits& limits,
                      MissingFields* missing_fields)
      : engine_(runtime, limits), decoding_(engine_, std::move(schemas)) {
    engine_.missing_fields = missing_fields;
    engine_.reports_time_arithmetic = true;
  }
  ~CompiledExpressions() override { engine_.close(); }

  Answer<> compile(std::string_view condition, std::span<const std::string> values) {
    const Guard::Inside inside(engine_.guard(), nullptr);
    TRY(engine_.open());
    TRY(Table::add(decoding_, record_, record_.name(), {}, table_));
    std::string sql = "select ";
    for (size_t i = 0; i < values.size(); ++i) sql += TRY(in_place(values[i], i + 1)) + ",";
    sql += "1 from record";
    std::string where = "1";
    if (!condition.empty()) sql += " where " + (where = TRY(in_place(condition, 0)));
    statement_ = TRY(engine_.prepare(sql));
    TRY(engine_.limit_values_for(sql));
    cells_.emplace(engine_, statement_, std::span<const Type>());
    first_sightings_ = engine_.sightings;
    if (!values.empty() || needs_scan_per_record_) return {};
    // CASE may exceed the limit of an expression's depth, and then statement_ is used.
    scan_ = engine_.prepare("select case when " + where + " then 1 else 0 end from record")
                .value_or(nullptr);
    if (engine_.guard().failure()) return engine_.failure();
    record_.is_endless = scan_ != nullptr;
    compiled_size_ = engine_.guard().memory_used();
    return {};
  }

  Answer<Evaluated> evaluate(Task& task, int32_t partition,
                             const client::ConsumedRecord& record) override {
    engine_.fault.clear();
    if (!first_sightings_.empty()) engine_.sightings = first_sightings_;
    if (scan_ != nullptr) return continue_scan(task, {partition, {&record, 1}});
    sqlite3_reset(statement_);
    engine_.guard().restart();
    const Guard::Inside inside(engine_.guard(), &task);
    record_.chunk = {partition, {&record, 1}};
    decoding_.undecoded.clear();
    engine_.has_converted_times = engine_.has_bytes_in_json = false;
    Evaluated evaluated{TRY(engine_.step(statement_))};
    if (evaluated.matches) {
      const std::span<const Cell> cells = TRY(cells_->read(statement_));
      evaluated.cells = cells.first(cells.size() - 1);
    }
    evaluated.undecoded = decoding_.undecoded;
    evaluated.fault = engine_.fault;
    return evaluated;
  }

  schema::Provenance provenance_of(size_t index) const override {
    const Lineage& lineage = lineages_[index];
    schema::Provenance from{.kind = schema::Provenance::kWritten,
                            .has_converted_times = engine_.has_converted_times && !lineage.is_copy};
    from.has_converted_times |= lineage.has_bare_millis;
    from.has_labels = engine_.reads_labels;
    const Side side = lineage.carries_key && !lineage.carries_value ? Side::kKey : Side::kValue;
    const Row* row = decoding_.current_row;
    if (const auto type = row == nullptr ? std::nullopt : row->binary_type(side)) {
      from.kind = lineage.is_copy ? schema::Provenance::kCopied : schema::Provenance::kComputed;
      if (lineage.carries_whole) from.type = *type;
    }
    return from;
  }

  bool handles_null_value(size_t text_index) const override {
    return null_handlers_.contains(text_index);
  }

  const std::vector<std::string>& warnings() const override { return engine_.warnings(); }

 private:
  // Starting a statement costs more than most conditions, so scan_ stays open between records.
  Answer<Evaluated> continue_scan(Task& task, Chunk chunk) {
    engine_.has_bytes_in_json = false;
    Guard& guard = engine_.guard();
    guard.restart_limit();
    const Guard::Inside inside(guard, &task);
    // Unlike CASE, WHERE evaluates its constant terms and bounds before it opens the table. If they
    // fail or exclude everything, that is the result for every record.
    if (!record_.was_opened) {
      sqlite3_reset(statement_);
      TRY(engine_.step(statement_));
      if (!record_.was_opened) return Evaluated{.fault = engine_.fault};
    }
    record_.chunk = chunk;
    decoding_.undecoded.clear();
    const Answer<bool> stepped = engine_.step(scan_);
    const bool matches = stepped && sqlite3_column_int(scan_, 0) != 0;
    // The fault may lie in a constant, which a scan computes only once.
    if (!stepped || !engine_.fault.empty() ||
        guard.memory_used() > compiled_size_ + kOpenScanMemoryMax)
      sqlite3_reset(scan_);
    if (!stepped) return std::unexpected(stepped.error());
    return Evaluated{.matches = matches, .undecoded = decoding_.undecoded, .fault = engine_.fault};
  }

  Answer<std::string> in_place(std::string_view text, size_t index) {
    Answer<std::string> sql = rewritten(text, index);
    if (!sql) sql.error().text_index = index;
    return sql;
  }

  // SQLite refuses aggregates and window functions in a WHERE.
  Answer<> try_as_condition(std::string_view text) {
    const Edited trial(text,
                       {{0, 0, "select 1 from record where ("}, {text.size(), text.size(), "\n)"}});
    const Answer<sqlite3_stmt*> statement = engine_.prepare(trial.text());
    if (statement) {
      sqlite3_finalize(*statement);
      return {};
    }
    Failure failure = explained(statement.error(), Tokens(text), trial);
    if (failure.at == text.size()) failure.error.message = "the expression ends too early";
    return std::unexpected(std::move(failure));
  }

  // Returns the text in parentheses.
  Answer<std::string> rewritten(std::string_view text, size_t index) {
    if (text.size() > kSqlSizeMax)
      return std::unexpected(Failure{
          {Errc::kTooLarge, fmt::format("the expression is longer than {} bytes", kSqlSizeMax)}});
    const Tokens tokens(text);
    TRY(check_expression(tokens));
    Answer<Answer<Tree>> read = read_tree(tokens, Tree::kExpression);
    if (!read) return std::unexpected(read.error());
    TRY(try_as_condition(text));
    if (!*read) return std::unexpected(read->error());
    Tree& tree = **read;
    TRY(assign_types(tree));
    needs_scan_per_record_ = needs_scan_per_record_ || needs_scan_per_record(tree);
    if (tests_for_null_value(tree)) null_handlers_.insert(index);

    Rewriting sql(tree, {});
    delimit_fields(sql);
    Rewriting checked = sql;
    check_types(engine_, checked, index == 0);
    check_comparisons(engine_, checked);
    if (try_as_condition(checked.text()))
      sql = std::move(checked);
    else
      engine_.warn(kUncheckedWarning);
    const Lineage lineage = carry_labels(sql, index > 0);
    engine_.adds_labels |= lineage.adds_labels;
    if (index > 0) lineages_.push_back(lineage);
    return "(" + sql.text() + ")";
  }

  Engine engine_;
  Decoding decoding_;
  OneRecord record_;
  std::unique_ptr<Table> table_;
  sqlite3_stmt* statement_ = nullptr;
  std::vector<Lineage> lineages_;
  std::set<size_t> null_handlers_;
  std::vector<uint8_t> first_sightings_;  ///< What is known before a record is read.
  bool needs_scan_per_record_ = false;
  std::optional<ResultCells> cells_;
  /// Gives a row of 1 or 0 for each record. Null if statement_ has to run for each record.
  sqlite3_stmt* scan_ = nullptr;
  size_t compiled_size_ = 0;
};

}  // namespace

Answer<std::unique_ptr<Expressions>> Expressions::compile(Runtime& runtime, SchemaLookup schemas,
                                                          std::string_view condition,
                                                          std::span<const std::string> values,
                                                          const Limits& limits,
                                                          MissingFields* missing_fields) {
  auto made =
      std::make_unique<CompiledExpressions>(runtime, std::move(schemas), limits, missing_fields);
  TRY(made->compile(condition, values));
  return made;
}

}  // namespace taffrail::query
