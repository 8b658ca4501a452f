#include "query/rewrite.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>

#include "base/nearest_name.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "query/table.h"

namespace taffrail::query {
namespace {

constexpr size_t kFieldUsesMax = 256;
/// Each use that turns out not to be a topic's column costs a compilation.
constexpr int kRewriteAttemptsMax = 32;

std::optional<Column> json_column_of(const Token& token) {
  if (!token.is_name()) return std::nullopt;
  const std::string name = lower_case(token.unquoted());
  for (const Column column : {kKeyColumn, kValueColumn, kHeadersColumn})
    if (name == kColumnNames[column]) return column;
  return std::nullopt;
}

// The first token of the column whose name is at `name`.
size_t with_qualifier(const Tokens& tokens, size_t name) {
  return tokens[name - 1].is(".") && tokens[name - 2].is_name() ? name - 2 : name;
}

// Whether the operator before `first` takes it as its operand before a following -> can.
bool binds_tightly_before(const Tokens& tokens, size_t first) {
  if (tokens[first - 1].is_any({"||", "->", "->>", "~", "."})) return true;
  const Token earlier = tokens[first - 2];
  return tokens[first - 1].is_any({"+", "-"}) && earlier.kind != Token::kString &&
         earlier.kind != Token::kNumber && !earlier.is(")");
}

// Whether the tokens from `first` to `last` are a whole term between AND, OR and the like.
bool is_whole_term(const Tokens& tokens, size_t first, size_t last) {
  if (!tokens[first - 1].is_any({"on", "where", "and", "or", "("})) return false;
  for (size_t i = first - 2; tokens[first - 1].is("and") && i < tokens.size(); --i) {
    if (tokens[i].depth < tokens[first].depth) break;
    if (tokens[i].is(")")) i = std::min(i, tokens.partner(i));
    if (tokens[i].is_any({"between", "end"})) return false;
    if (tokens[i].is("and")) break;
  }
  return tokens[last + 1].kind == Token::kEnd ||
         tokens[last + 1].is_any({")", ";", ",", "and", "or", "where", "join", "left", "right",
                                  "full", "inner", "cross", "group", "order", "limit", "union",
                                  "except", "intersect"});
}

// SQLite takes each of these for a name, and then for an alias.
Answer<> check_spelling(const Tokens& tokens, size_t i) {
  const Token token = tokens[i];
  if (token.text.starts_with('[') && token.kind == Token::kQuotedName &&
      tokens[i - 1].end() == token.at &&
      (tokens[i - 1].kind != Token::kSymbol || tokens[i - 1].is(")")))
    return mistake(
        "brackets do not select an element; write value->>'name' or value->>'$.items[0]'",
        token.at);
  if (token.text.empty() || std::string_view("'\"`[").contains(token.text[0])) return {};
  for (const std::string_view sign : {"\u00a0", "\u2018", "\u2019", "\u201c", "\u201d"})
    if (const size_t at = token.text.find(sign); at != std::string_view::npos)
      return mistake("this is a typographic quote or space; write a plain one", token.at + at);
  return {};
}

// json_each() and json_tree() have columns named key and value. SQLite resolves these names in the
// arguments to the function's own columns, and then finds no rows.
Answer<> check_table_arguments(const Tokens& tokens, size_t table) {
  if (tokens[table].kind != Token::kTable || !tokens[table + 1].is("(")) return {};
  for (size_t i = table + 2; i < tokens.partner(table + 1); ++i) {
    if (tokens[i].is("select") || tokens[i].kind == Token::kTable) break;
    const std::optional<Column> column = json_column_of(tokens[i]);
    if (column && column != kHeadersColumn && !tokens[i - 1].is(".") && !tokens[i + 1].is("."))
      return mistake(
          fmt::format("{0}() has its own column {1}; write TABLE.{1} in a query, and record.{1} in "
                      "an expression on one record",
                      tokens[table].unquoted(), kColumnNames[*column]),
          tokens[i].at);
  }
  return {};
}

std::string advice_for_column(std::string_view name, const Token& token) {
  if (token.text.starts_with('"'))
    return fmt::format("; a string has single quotes, as in '{}'", name);
  const size_t dot = name.rfind('.');
  const std::string qualifier(name.substr(0, dot + 1));
  const std::string column(name.substr(dot + 1));
  if (qualifier == "value." || qualifier == "key." || qualifier == "headers.")
    return fmt::format("; a field is written {}->>'{}'", name.substr(0, dot), column);
  const std::string near = nearest_name(
      column, {std::begin(kColumnNames), std::begin(kColumnNames) + kLabelledKeyColumn});
  if (near == lower_case(column)) return "; check the tables and aliases of the FROM clause";
  return fmt::format(
      "; {}a field of the value is written {}value->>'{}', and a topic's columns are partition, "
      "offset, timestamp, key, value and headers",
      near.empty() ? "" : "did you mean " + near + "? Otherwise ", qualifier, column);
}

// For a form of PostgreSQL or ksqlDB that begins at token `i`, and that SQLite lacks.
std::string_view advice_for_dialect(const Tokens& tokens, size_t i) {
  if (tokens[i].is("emit") && tokens[i + 1].is("changes"))
    return "; instead of EMIT CHANGES, run the query with taffrail sql --follow";
  if (tokens[i].kind == Token::kSymbol && tokens.sql().substr(tokens[i].at).starts_with("::"))
    return "; instead of x::integer, write cast(x as integer)";
  if (tokens[i].is("interval") &&
      (tokens[i + 1].kind == Token::kString || tokens[i + 1].kind == Token::kNumber))
    return "; there is no INTERVAL: times are milliseconds, and ago('1h') is an hour before now";
  return {};
}

}  // namespace

Edited::Edited(std::string_view original, std::vector<Edit> edits) : edits_(std::move(edits)) {
  std::ranges::stable_sort(edits_, {}, [](const Edit& e) { return std::pair(e.begin, e.end); });
  size_t done = 0;
  for (const Edit& edit : edits_) {
    text_.append(original.substr(done, std::max(edit.begin, done) - done)).append(edit.text);
    done = edit.end;
  }
  text_ += original.substr(done);
}

size_t Edited::original_place(size_t at) const {
  for (const Edit& edit : edits_) {
    if (at < edit.begin) break;
    if (at < edit.begin + edit.text.size()) return edit.begin;
    // From here on, `at` counts as if this edit had not been made.
    at = at - edit.text.size() + (edit.end - edit.begin);
  }
  return at;
}

Answer<> check_tokens(const Tokens& tokens) {
  if (const size_t zero = tokens.sql().find('\0'); zero != std::string_view::npos)
    return mistake("the query has a zero byte; it must be UTF-8", zero);
  for (std::string_view rest = tokens.sql(); !rest.empty();)
    if (const size_t at = tokens.sql().size() - rest.size(); !take_character(rest))
      return mistake("the query is not UTF-8", at);
  for (size_t i = 0, blank = 0; i <= tokens.size(); blank = tokens[i++].end()) {
    const Token token = tokens[i];
    // SQLite continues such a comment to the next line feed.
    const std::string_view before = tokens.sql().substr(blank, token.at - blank);
    if (const size_t at = before.find("--"); at != std::string_view::npos &&
                                             !before.contains('\n') &&
                                             before.find('\r', at) < before.size() - 1)
      return mistake("lines must end with a line feed, and not with a carriage return alone",
                     blank + at);
    if (token.kind == Token::kUnclosed)
      return mistake(
          token.text.starts_with("/*") ? "this comment is not closed" : "this quote is not closed",
          token.at);
    TRY(check_spelling(tokens, i));
    TRY(check_table_arguments(tokens, i));
    if (token.kind != Token::kNumber ||
        token.text.find_first_not_of("0123456789") != std::string_view::npos)
      continue;
    const std::string digits = (tokens[i - 1].is("-") ? "-" : "") + std::string(token.text);
    if (!parse_number(digits))
      return mistake(
          "this integer does not fit in 64 bits, and would be rounded; write it in single quotes "
          "to compare it with a field, or add .0",
          token.at);
  }
  return {};
}

Failure explained(Failure failure, const Tokens& tokens, const Edited& edited) {
  if (failure.error.code != Errc::kInvalid) return failure;
  std::string& message = failure.error.message;
  if (failure.at) failure.at = edited.original_place(*failure.at);
  if (message == "incomplete input") {
    message = "the query ends too early";
    failure.at = tokens[tokens.size() - 1].end();
  }
  if (message.contains("not authorized") || message.ends_with("is prohibited"))
    message += "; a query can only read topics";
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (failure.at != tokens[i].at && failure.at != tokens[i + 1].at) continue;
    const std::string_view advice = advice_for_dialect(tokens, i);
    if (advice.empty()) continue;
    message += advice;
    return failure;
  }
  constexpr std::string_view kNoColumn = "no such column: ";
  if (!message.starts_with(kNoColumn)) return failure;
  const std::string name = message.substr(kNoColumn.size());
  Token token;
  for (size_t i = tokens.size(); i-- > 0;) {
    const bool is_named =
        tokens[i].is_name() && tokens[i].unquoted() == name.substr(name.rfind('.') + 1);
    if (failure.at ? tokens[i].at == *failure.at : is_named) token = tokens[i];
  }
  if (token.kind != Token::kEnd) failure.at = token.at;
  message += advice_for_column(name, token);
  return failure;
}

std::vector<Edit> guard_json_tables(const Tokens& tokens) {
  std::vector<Edit> edits;
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (tokens[i].kind != Token::kTable || !tokens[i + 1].is("(")) continue;
    const size_t name = tokens[i + 3].is(".") ? i + 4 : i + 2;
    if (json_column_of(tokens[name]) && tokens[name + 1].is_any({",", ")"}))
      edits.push_back({tokens[name].end(), tokens[name].end(), "->'$'"});
  }
  return edits;
}

FieldRewriter::FieldRewriter(const Tokens& tokens) : tokens_(tokens) {
  for (size_t i = 0; i < tokens.size() && uses_.size() < kFieldUsesMax; ++i)
    if (const std::optional<Use> use = use_at(i)) uses_.push_back(*use);
}

std::optional<FieldRewriter::Use> FieldRewriter::use_at(size_t column) {
  const std::optional<Column> source = json_column_of(tokens_[column]);
  Use use{with_qualifier(tokens_, column), column, column};
  if (!source || binds_tightly_before(tokens_, use.first)) return std::nullopt;
  Field field{*source, {}};
  for (bool is_last = false; !is_last; use.last += 2) {
    is_last = tokens_[use.last + 1].is("->>");
    const Token step = tokens_[use.last + 2];
    const bool is_index = step.kind == Token::kNumber && step.text.size() < 10 &&
                          step.text.find_first_not_of("0123456789") == std::string_view::npos;
    if ((!is_last && !tokens_[use.last + 1].is("->")) || (step.kind != Token::kString && !is_index))
      return std::nullopt;
    const std::optional<JsonPath> path = parse_json_path(step.unquoted(), true);
    if (!path) return std::nullopt;
    field.path.insert(field.path.end(), path->begin(), path->end());
  }
  if (tokens_[use.last + 1].is_any({"collate", "."})) return std::nullopt;
  use.field = static_cast<size_t>(std::ranges::find(fields_, field) - fields_.begin());
  if (use.field == kFieldsMax) return std::nullopt;
  if (use.field == fields_.size()) fields_.push_back(std::move(field));
  return use;
}

// Unlike the operator's result, a bare column would have an affinity and a collation.
std::vector<Edit> FieldRewriter::with_fields(std::vector<Edit> edits) const {
  for (const Use& use : uses_) {
    edits.push_back({tokens_[use.first].at, tokens_[use.first].at, " ifnull("});
    edits.push_back({tokens_[use.column].at, tokens_[use.last].end(),
                     quoted_name(field_column_name(use.field)) + ",null)"});
  }
  return edits;
}

// `value` may also be an alias or a column of a subquery, while an outer query has the field.
bool FieldRewriter::means_the_same(std::vector<Engine::Read> now,
                                   const std::vector<Engine::Read>& before) const {
  for (Engine::Read& read : now)
    for (size_t i = 0; read.column.starts_with('^') && i < fields_.size(); ++i)
      if (read.column == field_column_name(i)) read.column = kColumnNames[fields_[i].source];
  return now == before;
}

// SQLite tells a table only about comparisons of a bare column. So `field = x` becomes
// `(field = x AND hint(column, x))`.
std::vector<Edit> FieldRewriter::join_hints(const std::vector<Edit>& edits) const {
  struct Operand {
    size_t first;
    size_t last;
    bool is_field;
    std::string column;
  };
  const auto operand_at = [&](size_t i, bool ends_there) -> std::optional<Operand> {
    const auto use = std::ranges::find(uses_, i, ends_there ? &Use::last : &Use::first);
    const bool is_field = use != uses_.end();
    const size_t name = is_field ? use->column : !ends_there && tokens_[i + 1].is(".") ? i + 2 : i;
    if (!tokens_[name].is_name()) return std::nullopt;
    const size_t first = with_qualifier(tokens_, name);
    std::string column;
    if (first != name) {
      const auto renamed = std::ranges::find(edits, tokens_[first].at, &Edit::begin);
      column = (renamed == edits.end() ? std::string(tokens_[first].text) : renamed->text) + ".";
    }
    column += is_field ? quoted_name(field_column_name(use->field)) : tokens_[name].text;
    return Operand{first, is_field ? use->last : name, is_field, column};
  };
  std::vector<Edit> hints;
  for (size_t i = 0; i < tokens_.size(); ++i) {
    if (!tokens_[i].is_any({"=", "=="})) continue;
    const std::optional<Operand> left = operand_at(i - 1, true);
    const std::optional<Operand> right = operand_at(i + 1, false);
    if (!left || !right || !(left->is_field || right->is_field) ||
        !is_whole_term(tokens_, left->first, right->last))
      continue;
    std::string tail;
    for (const auto& [own, other] : {std::pair(*left, *right), std::pair(*right, *left)})
      tail += fmt::format(" and \"{}\"({},{})", kJoinHintFunction, own.column, other.column);
    hints.push_back({tokens_[left->first].at, tokens_[left->first].at, "("});
    hints.push_back({tokens_[right->last].end(), tokens_[right->last].end(), tail + ")"});
  }
  return hints;
}

Answer<std::vector<Edit>> FieldRewriter::rewrite(Engine& engine, const std::vector<Edit>& edits,
                                                 const std::vector<Engine::Read>& reads) {
  for (int attempt = 0; attempt < kRewriteAttemptsMax && !uses_.empty(); ++attempt) {
    const Edited edited(tokens_.sql(), with_fields(edits));
    std::vector<Engine::Read> now;
    const Answer<sqlite3_stmt*> statement = engine.prepare(edited.text(), &now);
    if (statement) {
      sqlite3_finalize(*statement);
      if (!means_the_same(std::move(now), reads)) break;
      // A hint's parenthesis precedes the edits that begin at the same place.
      std::vector<Edit> all = join_hints(edits);
      for (Edit& edit : with_fields(edits)) all.push_back(std::move(edit));
      return all;
    }
    if (engine.guard().failure()) return engine.failure();
    if (!statement.error().at) break;
    const size_t at = edited.original_place(*statement.error().at);
    if (std::erase_if(uses_, [&](const Use& use) {
          return at >= tokens_[use.first].at && at < tokens_[use.last].end();
        }) == 0)
      break;
  }
  return edits;
}

}  // namespace taffrail::query
