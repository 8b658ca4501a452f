#include "query/database.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include <array>

#include "query/catalog.h"
#include "query/comparisons.h"
#include "query/fields.h"
#include "query/followed_source.h"
#include "query/missing_fields.h"
#include "query/mistakes.h"
#include "query/result_cells.h"
#include "query/table.h"
#include "query/type_checks.h"
#include "query/typing.h"

namespace taffrail::query {
namespace {

constexpr std::string_view kShowTopics = "select * from topics()";

bool shows_topics(std::string_view sql) {
  const Tokens tokens(sql);
  return tokens[0].is("show") && tokens[1].is_any({"tables", "topics"}) &&
         is_blank(sql.substr(tokens[1].end()));
}

Answer<> check_statement(const Tokens& tokens) {
  TRY(check_tokens(tokens));
  if (is_blank(tokens.sql())) return mistake("the query is empty");
  if (tokens[0].is_any({"describe", "desc"}))
    return mistake(
        "there is no DESCRIBE; to see a topic's columns and fields, write "
        "select * from TOPIC limit 1",
        tokens[0].at);
  if (!tokens[0].is_any({"select", "with", "values"}))
    return mistake("a query begins with SELECT, WITH or VALUES; topics can only be read",
                   tokens[0].at);
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (tokens[i].is(";") && tokens[i + 1].kind != Token::kEnd && !tokens[i + 1].is(";"))
      return mistake("a query is one statement, and another begins here", tokens[i + 1].at);
    if (tokens[i].is_any({"insert", "update", "delete", "into"}) && !tokens[i - 1].is("."))
      return mistake("topics can only be read", tokens[i].at);
  }
  return {};
}

std::unexpected<Failure> cannot_follow(std::string_view what, std::optional<size_t> at) {
  return mistake(fmt::format("{} cannot be followed, only a filter on one topic", what), at);
}

Answer<> check_followable(const Tree& tree, const Catalog& catalog) {
  const Tokens& tokens = tree.tokens();
  if (catalog.references.empty()) return cannot_follow("a query without a topic", {});
  if (catalog.references.size() > 1)
    return cannot_follow("a query that reads a second table", tokens[catalog.references[1]].at);
  const size_t topic = catalog.references[0];
  if (tokens[topic].depth > 0 || !tokens[topic - 1].is("from"))
    return cannot_follow("a topic in a subquery or a join", tokens[topic].at);
  for (const Node& node : tree.nodes()) {
    const Token first = tokens[node.tokens.begin];
    if (node.kind == Node::kWindow) return cannot_follow("a window function", first.at);
    if (first.depth > 0) continue;
    if (node.kind == Node::kGroup || node.kind == Node::kHaving)
      return cannot_follow("an aggregate", first.at);
    if (node.kind == Node::kOrder) return cannot_follow("ORDER BY", first.at);
    if (node.kind == Node::kSelect && node.is_distinct) return cannot_follow("DISTINCT", first.at);
    if ((node.kind == Node::kSelect || node.kind == Node::kValues) && node.word != kNoToken)
      return cannot_follow("a compound query", tree.word_of(node).at);
    // SQLite might scan the topic once for each row of the other table, and the first scan never
    // ends. It keeps a function such as json_each() in the inner loop.
    if (node.is_table() && node.word != topic &&
        (node.kind != Node::kTableFunction || node.is_kept))
      return cannot_follow("a join", first.at);
  }
  return {};
}

class Query {
 public:
  Query(client::Cluster& cluster, SchemaLookup schemas, std::string_view sql, const Limits& limits,
        Rows& rows, bool follows)
      : cluster_(cluster),
        rows_(rows),
        follows_(follows),
        tokens_(sql),
        engine_(cluster.runtime(), limits),
        decoding_(engine_, std::move(schemas)) {
    engine_.missing_fields = &missing_fields_;
  }
  ~Query() { engine_.close(); }

  Answer<Progress> run(Task& task) {
    Answer<> done = parse();
    if (done) done = find_topics(task);
    if (done) {
      const Guard::Inside inside(engine_.guard(), &task);
      done = execute();
    }
    if (followed_) followed_->close(task);
    if (!done) return std::unexpected(std::move(done).error());
    note_missing_fields();
    decoding_.progress.warnings = engine_.warnings();
    return decoding_.progress;
  }

 private:
  std::unexpected<Failure> stop(Error error) {
    engine_.guard().stop(std::move(error));
    return engine_.failure();
  }

  void note_missing_fields() {
    if (std::exchange(engine_.missing_fields, nullptr) != nullptr && decoding_.progress.records > 0)
      decoding_.progress.missing_fields = missing_fields_.take_note();
  }

  Answer<> parse() {
    TRY(check_statement(tokens_));
    Answer<Answer<Tree>> read = read_tree(tokens_, Tree::kStatement);
    if (!read) return std::unexpected(read.error());
    tree_ = *std::move(read);
    return {};
  }

  Answer<> find_topics(Task& task) {
    Guard& guard = engine_.guard();
    const Instant deadline =
        std::min(cluster_.runtime().now() + guard.limits().broker_time_max, guard.deadline());
    Answer<Catalog> found = find_tables(task, cluster_, tokens_, deadline);
    if (!found)
      return found.error().at ? std::unexpected(found.error()) : stop(found.error().error);
    catalog_ = *std::move(found);
    if (follows_ && tree_) TRY(check_followable(*tree_, catalog_));
    for (const Catalog::Entry& entry : catalog_.entries)
      if (const Result<> begun = topics_.emplace_back(cluster_, guard, entry.topic).begin(task);
          !begun)
        return stop(begun.error());
    for (TopicSource& topic : topics_)
      topic.on_hidden = [this](const std::string& text) { engine_.warn(text); };
    if (follows_ && tree_)
      followed_ = std::make_unique<FollowedSource>(topics_[0], decoding_.progress);
    return {};
  }

  Answer<> add_tables() {
    TRY(engine_.open());
    engine_.define(kJoinHintFunction, 2,
                   [](Engine&, sqlite3_context* c, Engine::Arguments) { give(c, Datum::of(1)); });
    const auto list = [](sqlite3_context* context, int, sqlite3_value**) {
      give(context, Datum::text(*static_cast<const std::string*>(sqlite3_user_data(context))));
    };
    sqlite3_create_function(engine_.db(), kTopicListFunction, 0, SQLITE_UTF8, &catalog_.topic_list,
                            list, nullptr, nullptr);
    for (size_t i = 0; i < topics_.size(); ++i)
      TRY(Table::add(decoding_, followed_ ? static_cast<Source&>(*followed_) : topics_[i],
                     catalog_.entries[i].table, fields_, tables_.emplace_back()));
    return {};
  }

  // The statement is compiled first as it was written, for its mistakes and its columns' names.
  Answer<sqlite3_stmt*> compile() {
    const Edited written(tokens_.sql(), catalog_.edits);
    const Answer<sqlite3_stmt*> first = engine_.prepare(written.text());
    if (!first) return std::unexpected(explained(first.error(), tokens_, written));
    if (!tree_) return std::unexpected(tree_.error());
    TRY(assign_types(*tree_));
    std::vector<Type> types;
    for (const Attribute* column : tree_->root().columns) types.push_back(column->type);
    cells_.emplace(engine_, *first, types);
    sqlite3_finalize(*first);

    Rewriting unchecked(*tree_, catalog_.edits);
    delimit_fields(unchecked);
    Rewriting checked = unchecked;
    check_types(engine_, checked);
    decoding_.sorts_keys = check_comparisons(engine_, checked).sorts_keys;
    decoding_.has_text_keys = topics_.size() > 1 && may_match_keys_unchecked(*tree_);
    // Each text may exceed a limit of SQLite that the next one keeps.
    std::unexpected<Failure> refusal = mistake("");
    for (const Rewriting* base : {&checked, &unchecked}) {
      for (const std::span<Field> fields : {std::span<Field>(fields_), std::span<Field>()}) {
        const std::string sql = with_field_columns(*base, fields).text();
        const Answer<sqlite3_stmt*> statement = engine_.prepare(sql);
        const Answer<> limited =
            statement ? engine_.limit_values_for(sql) : std::unexpected(statement.error());
        if (limited) {
          if (base == &unchecked) engine_.warn(kUncheckedWarning);
          return statement;
        }
        if (engine_.guard().failure()) return engine_.failure();
        refusal = std::unexpected(explained({limited.error().error}, tokens_, written));
      }
    }
    return refusal;
  }

  // Only an aggregate gives a row although its topic is empty.
  Answer<> refuse_aggregate(sqlite3_stmt* statement) {
    followed_->pretends_to_be_empty = true;
    if (TRY(engine_.step(statement))) return cannot_follow("an aggregate", {});
    followed_->pretends_to_be_empty = false;
    sqlite3_reset(statement);
    return {};
  }

  Answer<> execute() {
    TRY(add_tables());
    sqlite3_stmt* statement = TRY(compile());
    if (followed_) TRY(refuse_aggregate(statement));
    Guard& guard = engine_.guard();
    Result<> taken =
        guard.waiting([&](Task& task) { return rows_.columns(task, cells_->names()); });
    guard.on_progress = [this](Task& task) {
      if (follows_ && decoding_.progress.records >= MissingFields::kRecordsBeforeNote)
        note_missing_fields();
      decoding_.progress.warnings = engine_.warnings();
      return rows_.progress(task, decoding_.progress);
    };
    while (taken && TRY(engine_.step(statement))) {
      // The receiver may end the query at any row, and must have had the warnings by then.
      if (engine_.warnings().size() > decoding_.progress.warnings.size()) guard.report_progress();
      const std::span<const Cell> cells = TRY(cells_->read(statement));
      taken = guard.waiting([&](Task& task) { return rows_.row(task, cells); });
    }
    if (!taken) return std::unexpected(Failure{std::move(taken).error()});
    return {};
  }

  client::Cluster& cluster_;
  Rows& rows_;
  const bool follows_;
  const Tokens tokens_;
  Answer<Tree> tree_ = mistake("the query has not been read");
  /// Every table has a column for each.
  std::array<Field, kFieldsMax> fields_;
  MissingFields missing_fields_;
  Engine engine_;
  Decoding decoding_;
  Catalog catalog_;
  std::deque<TopicSource> topics_;
  std::unique_ptr<FollowedSource> followed_;
  std::vector<std::unique_ptr<Table>> tables_;
  std::optional<ResultCells> cells_;
};

Answer<Progress> run_query(Task& task, client::Cluster& cluster, SchemaLookup schemas,
                           std::string_view sql, const Limits& limits, Rows& rows, bool follows) {
  if (sql.size() > kSqlSizeMax)
    return std::unexpected(
        Failure{{Errc::kTooLarge, fmt::format("the query is longer than {} bytes", kSqlSizeMax)}});
  if (shows_topics(sql)) sql = kShowTopics;
  return Query(cluster, std::move(schemas), sql, limits, rows, follows).run(task);
}

}  // namespace

Answer<Progress> run(Task& task, client::Cluster& cluster, SchemaLookup schemas,
                     std::string_view sql, const Limits& limits, Rows& rows) {
  return run_query(task, cluster, std::move(schemas), sql, limits, rows, false);
}

Answer<Progress> follow(Task& task, client::Cluster& cluster, SchemaLookup schemas,
                        std::string_view sql, const Limits& limits, Rows& rows) {
  return run_query(task, cluster, std::move(schemas), sql, limits, rows, true);
}

}  // namespace taffrail::query
