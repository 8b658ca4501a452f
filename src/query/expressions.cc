#include "query/expressions.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include "query/result_cells.h"
#include "query/rewrite.h"
#include "query/table.h"

namespace taffrail::query {
namespace {

/// A table of the one record that is being evaluated.
class OneRecord final : public Source {
 public:
  const std::string& name() const override { return name_; }
  int64_t record_count() const override { return 1; }
  bool may_be_held() const override { return false; }
  int64_t row_id(int32_t, Offset) const override { return 0; }
  std::unique_ptr<Feed> open(const Narrowing&) override { return std::make_unique<Once>(chunk); }

  Chunk chunk;

 private:
  struct Once final : Feed {
    explicit Once(Chunk given) : left(given) {}
    Result<Chunk> next(Task&) override { return std::exchange(left, {}); }
    Chunk left;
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

class CompiledExpressions final : public Expressions {
 public:
  CompiledExpressions(Runtime& runtime, SchemaLookup schemas, const Limits& limits)
      : engine_(runtime, limits), decoding_(engine_, std::move(schemas)) {}
  ~CompiledExpressions() override { engine_.close(); }

  Answer<> compile(std::string_view condition, std::span<const std::string> values) {
    const Guard::Inside inside(engine_.guard(), nullptr);
    TRY(engine_.open());
    TRY(Table::add(decoding_, record_, record_.name(), {}, table_));
    std::string sql = "select ";
    for (size_t i = 0; i < values.size(); ++i) sql += TRY(checked(values[i], i + 1)) + ",";
    sql += "1 from record";
    if (!condition.empty()) sql += " where " + TRY(checked(condition, 0));
    statement_ = TRY(engine_.prepare(sql));
    TRY(engine_.limit_values_for(sql));
    cells_.emplace(engine_, statement_, Tokens(""));
    return {};
  }

  Answer<Evaluated> evaluate(Task& task, int32_t partition,
                             const client::ConsumedRecord& record) override {
    sqlite3_reset(statement_);
    engine_.guard().restart();
    const Guard::Inside inside(engine_.guard(), &task);
    record_.chunk = {partition, {&record, 1}};
    decoding_.undecoded.clear();
    Evaluated evaluated{TRY(engine_.step(statement_))};
    if (evaluated.matches) {
      const std::span<const Cell> cells = TRY(cells_->read(statement_));
      evaluated.cells = cells.first(cells.size() - 1);
    }
    evaluated.undecoded = decoding_.undecoded;
    return evaluated;
  }

 private:
  // Returns the text in parentheses. SQLite refuses aggregates and window functions in a WHERE.
  Answer<std::string> checked(std::string_view text, size_t index) {
    const auto failed = [index](Failure failure) {
      failure.text_index = index;
      return std::unexpected(std::move(failure));
    };
    if (text.size() > kSqlSizeMax)
      return failed(
          {{Errc::kTooLarge, fmt::format("the expression is longer than {} bytes", kSqlSizeMax)}});
    const Tokens tokens(text);
    if (const Answer<> whole = check_expression(tokens); !whole) return failed(whole.error());
    std::vector<Edit> edits = guard_json_tables(tokens);
    edits.push_back({text.size(), text.size(), "\n)"});
    std::string enclosed = "(" + Edited(text, edits).text();
    edits.push_back({0, 0, "select 1 from record where ("});
    const Edited trial(text, edits);
    const Answer<sqlite3_stmt*> statement = engine_.prepare(trial.text());
    if (statement) {
      sqlite3_finalize(*statement);
      return enclosed;
    }
    Failure failure = explained(statement.error(), tokens, trial);
    if (failure.at == text.size()) failure.error.message = "the expression ends too early";
    return failed(std::move(failure));
  }

  Engine engine_;
  Decoding decoding_;
  OneRecord record_;
  std::unique_ptr<Table> table_;
  sqlite3_stmt* statement_ = nullptr;
  std::optional<ResultCells> cells_;
};

}  // namespace

Answer<std::unique_ptr<Expressions>> Expressions::compile(Runtime& runtime, SchemaLookup schemas,
                                                          std::string_view condition,
                                                          std::span<const std::string> values,
                                                          const Limits& limits) {
  auto made = std::make_unique<CompiledExpressions>(runtime, std::move(schemas), limits);
  TRY(made->compile(condition, values));
  return made;
}

}  // namespace taffrail::query
