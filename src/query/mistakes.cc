#include "query/mistakes.h"

#include <fmt/core.h>

#include <iterator>
#include <utility>

#include "base/nearest_name.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "query/row.h"

namespace taffrail::query {
namespace {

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
Answer<> check_table_arguments(const Tree& tree, const Node& function, const Node& node) {
  for (const Node* part : node.parts)
    if (part->is_expression()) TRY(check_table_arguments(tree, function, *part));
  const std::string name = tree.name_of(node);
  if (node.kind != Node::kColumn || node.alias != kNoToken || (name != "key" && name != "value"))
    return {};
  return mistake(fmt::format("{0}() has its own column {1}; write TABLE.{1} in a query, and "
                             "record.{1} in an expression on one record",
                             tree.word_of(function).unquoted(), name),
                 tree.place_of(node));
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
  if (tokens[i].is("ilike")) return "; instead of ILIKE, write LIKE, which ignores case";
  if (tokens[i].is("fetch") || tokens[i - 1].is("fetch"))
    return "; instead of FETCH FIRST, write LIMIT";
  if (tokens[i].is("on") && tokens[i - 1].is("distinct"))
    return "; instead of DISTINCT ON, number the rows with row_number() over (partition by ...)";
  if (tokens[i].is("from") && tokens[i - 3].is("extract"))
    return "; instead of EXTRACT, write strftime('%H', ...)";
  return {};
}

std::string advice_for_function(std::string_view name) {
  constexpr std::pair<std::string_view, std::string_view> kOthers[] = {
      {"date_trunc", "time_bucket('1h', ...)"},
      {"to_char", "strftime()"},
      {"to_timestamp", "millis()"},
      {"string_agg", "group_concat()"},
      {"array_agg", "json_group_array()"},
      {"concat", "||"},
      {"greatest", "max()"},
      {"least", "min()"},
      {"left", "substr()"},
      {"right", "substr()"},
      {"strpos", "instr()"},
      {"split_part", "substr() and instr()"},
      {"char_length", "length()"},
      {"jsonb_array_length", "json_array_length()"},
      {"jsonb_build_object", "json_object()"},
      {"json_build_object", "json_object()"}};
  for (const auto& [theirs, ours] : kOthers)
    if (equal_ignoring_case(name, theirs)) return fmt::format("; use {}", ours);
  return "";
}

}  // namespace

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

Answer<Answer<Tree>> read_tree(const Tokens& tokens, Tree::Content content) {
  Answer<Tree> tree = Tree::parse(tokens, content);
  if (!tree && tree.error().error.code == Errc::kTooLarge) return std::unexpected(tree.error());
  if (tree)
    for (const Node& node : tree->nodes())
      if (node.kind == Node::kTableFunction) TRY(check_table_arguments(*tree, node, node));
  return Answer<Answer<Tree>>(std::in_place, std::move(tree));
}

Failure explained(Failure failure, const Tokens& tokens, const Edited& edited) {
  if (failure.error.code != Errc::kInvalid) return failure;
  std::string& message = failure.error.message;
  if (failure.at) failure.at = edited.original_place(*failure.at);
  if (message == "incomplete input") {
    message = "the query ends too early";
    failure.at = tokens[tokens.size() - 1].end();
  }
  if (message == "parser stack overflow")
    message =
        "the query is nested too deeply; the limit is about 90 parentheses, 30 calls or 14 "
        "subqueries within each other";
  if (message.contains("not authorized") || message.ends_with("is prohibited"))
    message += "; a query can only read topics";
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (failure.at != tokens[i].at && failure.at != tokens[i + 1].at) continue;
    const std::string_view advice = advice_for_dialect(tokens, i);
    if (advice.empty()) continue;
    message += advice;
    return failure;
  }
  if (constexpr std::string_view kNoFunction = "no such function: ";
      message.starts_with(kNoFunction))
    message += advice_for_function(message.substr(kNoFunction.size()));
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

}  // namespace taffrail::query
