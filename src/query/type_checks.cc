#include "query/type_checks.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/text/strings.h"
#include "base/text/times.h"

namespace taffrail::query {
namespace {

/// A function takes at most 127 arguments. A longer list keeps SQLite's own comparison.
constexpr size_t kListedItemsMax = 100;

class TypeChecker {
 public:
  TypeChecker(Engine& engine, const Tokens& tokens, std::span<const Edit> renamed)
      : engine_(engine), tokens_(tokens), renamed_(renamed) {
    for (size_t i = 0; i < tokens.size(); ++i) {
      if (tokens[i].is("collate")) has_collation_ = true;
      if (tokens[i].is_any({"union", "except", "intersect"})) is_compound_ = true;
      // The year 1970 began on the Julian day 2440587.5.
      if (tokens[i].is("julianday") || tokens[i].text == "2440587.5" || tokens[i].text == "2440588")
        has_julian_days_ = true;
    }
  }

  std::vector<Edit> run() {
    for (size_t i = 0; i < tokens_.size(); ++i) {
      if (begins_comparison(i)) check_comparison(operand_at(i));
      if (begins_comparison(i) || bounds_.contains(i) || is_ordering(i - 1) ||
          tokens_[i - 1].is_any({"=", "==", "!=", "<>", "between"}))
        check_arithmetic(operand_at(i));
      if (begins_comparison(i) || tokens_[i - 1].is("||")) check_concatenation(i);
      if (tokens_[i + 1].is("(")) check_call(i);
      if (tokens_[i].is("select")) selects_[tokens_[i].depth] = i;
      // The terms of a compound's order must be spelt like its columns.
      if (tokens_[i].is("order") && !is_compound_) check_order(i);
    }
    // A parenthesis closes before the text that an outer edit appends at the same place.
    edits_.insert(edits_.begin(), closings_.rbegin(), closings_.rend());
    return std::move(edits_);
  }

 private:
  bool precedes_expression(size_t i) const {
    return tokens_[i].is_any({"select", "distinct", "all", "where", "on", "having", "by", "and",
                              "or", "not", "when", "then", "else", ","});
  }
  bool begins_comparison(size_t i) const {
    if (tokens_[i - 1].is("not") && tokens_[i - 2].is("is")) return false;
    if (bounds_.contains(i)) return false;
    return i == 0 || precedes_expression(i - 1) || tokens_[i - 1].is_any({"(", "case"});
  }

  // The index after the literal, column, call, CASE or parentheses at `i`; 0 if there is none.
  size_t term_end(size_t i) const {
    const Token token = tokens_[i];
    if (token.is("(")) return tokens_.items_in(i).size() > 1 ? 0 : tokens_.partner(i) + 1;
    if (token.is("case")) return tokens_.case_end(i) + 1;
    if (token.kind == Token::kString || token.kind == Token::kNumber) return i + 1;
    if (token.is("x") && tokens_[i + 1].kind == Token::kString) return i + 2;
    if (!token.is_name() || precedes_expression(i) ||
        token.is_any({"in", "between", "like", "values"}))
      return 0;
    while (tokens_[i + 1].is(".")) i += 2;
    if (!tokens_[i + 1].is("(")) return i + 1;
    i = tokens_.partner(i + 1) + 1;
    if (tokens_[i].is("filter") && tokens_[i + 1].is("(")) i = tokens_.partner(i + 1) + 1;
    if (tokens_[i].is("over")) i = tokens_[i + 1].is("(") ? tokens_.partner(i + 1) + 1 : i + 2;
    return i;
  }

  // Terms with the operators that bind more tightly than a comparison. Empty if there are none.
  TokenRange operand_at(size_t first) const {
    for (size_t i = first;; ++i) {
      while (tokens_[i].is_any({"-", "+", "~"})) ++i;
      i = term_end(i);
      if (i == 0 || i > tokens_.size() || tokens_[i].is("collate")) return {first, first};
      if (!tokens_[i].is_any({"->", "->>", "||", "*", "/", "%", "+", "-", "&", "|", "<<", ">>"}))
        return {first, i};
    }
  }

  bool is_column(TokenRange range, std::initializer_list<std::string_view> names) const {
    const Token last = tokens_[range.end - 1];
    return (range.size() == 1 || (range.size() == 3 && tokens_[range.begin + 1].is("."))) &&
           last.is_name() && std::ranges::count(names, lower_case(last.unquoted())) > 0;
  }
  bool is_number(TokenRange range) const {
    return range.size() == (tokens_[range.begin].is("-") ? 2 : 1) &&
           tokens_[range.end - 1].kind == Token::kNumber;
  }
  bool is_time(TokenRange range) const {
    const Token token = tokens_[range.begin];
    if (token.is_any({"date", "datetime", "iso_time"}))
      return tokens_.partner(range.begin + 1) + 1 == range.end;
    return range.size() == 1 && token.kind == Token::kString && parse_date_time(token.unquoted());
  }

  bool is_string(TokenRange range) const {
    return range.size() == 1 && tokens_[range.begin].kind == Token::kString;
  }
  bool is_field(TokenRange range) const {
    size_t i = range.begin + (tokens_[range.begin + 1].is(".") ? 3 : 1);
    if (tokens_[range.begin].is("json_extract")) return tokens_.partner(i) + 1 == range.end;
    if (i >= range.end) return false;
    while (tokens_[i].is_any({"->", "->>"})) i += 2;
    return i == range.end;
  }
  // A field may hold the value of such a literal in another type.
  bool has_two_spellings(TokenRange literal) const {
    if (!is_string(literal) || has_collation_) return is_number(literal);
    const std::string text = tokens_[literal.begin].unquoted();
    return is_json_number(text) || text == "true" || text == "false";
  }

  bool narrows(TokenRange column, TokenRange bound) const {
    return is_column(column, {"partition", "offset", "timestamp"}) && !is_time(bound) &&
           !tokens_[bound.end - 2].is("->>");
  }
  // The functions know nothing of collations, which matter only between two texts.
  bool needs_order(TokenRange a, TokenRange b) const {
    return b.size() > 0 && !narrows(a, b) && !narrows(b, a) &&
           (!has_collation_ || is_number(a) || is_number(b));
  }
  bool needs_equality(TokenRange a, TokenRange literal) const {
    return ((literal.size() == 1 || tokens_[a.end - 2].is("->>")) && is_time(literal)) ||
           (is_column(a, {"value"}) && is_number(literal)) ||
           (is_field(a) && has_two_spellings(literal));
  }

  void enclose(TokenRange range, std::string before, std::string after) {
    const size_t begin = tokens_[range.begin].at, end = tokens_[range.end - 1].end();
    edits_.push_back({begin, begin, " " + std::move(before)});
    closings_.push_back({end, end, std::move(after) + " "});
  }
  void replace(size_t first, size_t last, std::string text) {
    edits_.push_back({tokens_[first].at, tokens_[last].end(), std::move(text)});
  }
  std::string text_of_column(TokenRange column) const {
    std::string text;
    for (size_t i = column.begin; i < column.end; ++i) {
      const auto edit = std::ranges::find(renamed_, tokens_[i].at, &Edit::begin);
      text += edit == renamed_.end() ? tokens_[i].text : edit->text;
    }
    return text;
  }

  void check_comparison(TokenRange left) {
    if (left.size() == 0) return;
    const size_t at = left.end + (tokens_[left.end].is("not") ? 1 : 0);
    const Token sign = tokens_[at];
    const std::string closing = at > left.end || sign.is_any({"!=", "<>"}) ? ")=0" : ")";
    if (sign.is("in") && tokens_[at + 1].is("(")) return check_list(left, at + 1, closing);
    const TokenRange right = operand_at(at + 1);
    const TokenRange both{left.begin, right.end};
    if (is_ordering(at) && needs_order(left, right)) {
      const auto is_value = [&](TokenRange a, TokenRange b) {
        return is_column(a, {"value"}) && tokens_[b.begin].kind != Token::kString;
      };
      enclose(both,
              is_value(left, right) || is_value(right, left) ? "\"^order_values\"(" : "\"^order\"(",
              fmt::format("){}0", sign.text));
      replace(at, at, ",");
    } else if (sign.is_any({"like", "glob"}) && tokens_[left.end - 2].is("->>") &&
               parse_date_time(tokens_[at + 1].unquoted().substr(0, 5) + "01-01")) {
      enclose(left, "\"^time\"(", ",0)");
    } else if (sign.is_any({"like", "glob"})) {
      check_text(left);
    } else if (sign.is("between") && tokens_[right.end].is("and")) {
      const TokenRange high = operand_at(right.end + 1);
      bounds_.insert(high.begin);
      if (high.size() == 0 || is_ordering(high.end) ||
          !(needs_order(left, right) || needs_order(left, high)))
        return;
      enclose({left.begin, high.end}, "\"^between\"(", closing);
      replace(left.end, at, ",");
      replace(right.end, right.end, ",");
    } else if (sign.is_any({"=", "==", "!=", "<>"}) && right.size() > 0 &&
               !is_ordering(right.end)) {
      if (needs_equality(left, right) || needs_equality(right, left)) {
        enclose(both, "\"^among\"(", closing);
        replace(at, at, ",");
      } else if (is_column(left, {"key", "value"}) && is_column(right, {"key", "value"}) &&
                 !has_collation_) {
        // SQLite converts a number to text only if one side is no column. Each half serves the
        // join in one direction.
        enclose(
            both, "(",
            fmt::format(" and {}{}+{})", text_of_column(right), sign.text, text_of_column(left)));
        replace(at, at, std::string(sign.text) + "+");
      }
    }
  }
  bool is_ordering(size_t i) const { return tokens_[i].is_any({"<", "<=", ">", ">="}); }

  void check_arithmetic(TokenRange operand) {
    for (size_t i = operand.begin; i < operand.end; ++i) {
      const size_t begin = i;
      for (;; ++i) {
        while (tokens_[i].is_any({"-", "+", "~"})) ++i;
        i = term_end(i);
        if (!tokens_[i].is_any({"->", "->>", "||"})) break;
      }
      TokenRange factor{begin, i};
      if (tokens_[begin].is("-") && term_end(begin + 1) == i) ++factor.begin;
      if (factor.size() < operand.size() && !is_number(factor) &&
          !is_column(factor, {"partition", "offset", "timestamp"}))
        enclose(factor, "\"^factor\"(", ")");
    }
  }

  // A field, or a name that may stand for one, could be a declared time.
  void check_text(TokenRange operand) {
    const Token first = tokens_[operand.begin];
    if (first.is("(") && tokens_.partner(operand.begin) + 1 == operand.end
            ? tokens_[operand.end - 3].is("->>")
            : tokens_[operand.end - 2].is("->>") || first.is_any({"json_extract", "coalesce"}) ||
                  (operand.size() == 1 && first.is_name() &&
                   !is_column(operand, {"key", "value", "raw_key", "raw_value", "headers"})))
      enclose(operand, "\"^text\"(", ")");
  }

  void check_concatenation(size_t first) {
    size_t end = term_end(first);
    const bool is_right = tokens_[first - 1].is("||");
    while (!is_right && end > 0 && tokens_[end].is_any({"->", "->>"})) end = term_end(end + 1);
    if (end > 0 && (is_right || tokens_[end].is("||"))) check_text({first, end});
  }

  void check_list(TokenRange left, size_t open, const std::string& closing) {
    // As in a join, only one side may be a column.
    const size_t selected = open + (tokens_[open + 2].is("distinct") ? 3 : 2);
    if (is_column(left, {"key"}) && tokens_[open + 1].is("select") &&
        is_column(operand_at(selected), {"key"}))
      return enclose(left, "+", "");
    const std::vector<TokenRange> items = tokens_.items_in(open);
    const auto needs = [&](TokenRange item) { return needs_equality(left, item); };
    const auto allows = [&](TokenRange item) {
      return needs(item) || (is_string(item) && !has_collation_);
    };
    if (items.size() > kListedItemsMax || std::ranges::none_of(items, needs) ||
        !std::ranges::all_of(items, allows))
      return;
    enclose({left.begin, tokens_.partner(open) + 1}, "\"^among\"(", closing.substr(1));
    replace(left.end, open, ",");
  }

  // The first operand of each item in the list of columns or of sorting terms at `first`.
  std::vector<TokenRange> listed_operands(size_t first) const {
    std::vector<TokenRange> found = {operand_at(first)};
    for (size_t i = first;
         i < tokens_.size() && !tokens_[i].is_any({")", "from", "limit", "order"}); ++i) {
      if (tokens_[i].is("(")) i = tokens_.partner(i);
      if (tokens_[i].is(",")) found.push_back(operand_at(i + 1));
    }
    return found;
  }

  void check_sorted_field(TokenRange operand) {
    const Token next = tokens_[operand.end];
    if (is_field(operand) && (next.kind != Token::kSymbol || next.is_any({",", ")", ";"})) &&
        !next.is_any({"is", "in", "not", "like", "glob", "between"}))
      enclose(operand, "\"^sorted\"(", ")");
  }

  void check_order(size_t order) {
    std::set<std::string> names;
    for (const TokenRange term : listed_operands(order + 2)) {
      check_sorted_field(term);
      if (term.size() == 1) names.insert(lower_case(tokens_[term.begin].unquoted()));
    }
    const auto select = selects_.extract(tokens_[order].depth);
    if (!select) return;
    const size_t first = select.mapped() + (tokens_[select.mapped() + 1].is("distinct") ? 2 : 1);
    for (size_t position = 0; const TokenRange column : listed_operands(first)) {
      const Token alias = tokens_[column.end + (tokens_[column.end].is("as") ? 1 : 0)];
      if (names.contains(std::to_string(++position)) ||
          names.contains(lower_case(alias.unquoted())))
        check_sorted_field(column);
    }
  }

  void check_call(size_t name) {
    const size_t close = tokens_.partner(name + 1);
    // A table of a WITH clause may have the name of a function.
    if (tokens_[close + 1].is("as") && tokens_[close + 2].is_any({"(", "not", "materialized"}))
      return;
    if (tokens_[name].is("cast")) {
      // A type may have two words, or a precision.
      size_t as = tokens_[close - 1].is(")") ? tokens_.partner(close - 1) - 2 : close - 2;
      if (!tokens_[as].is("as")) --as;
      const std::string type = lower_case(tokens_[as + 1].text);
      if (type.starts_with("date") || type.starts_with("time"))
        engine_.warn(
            "a cast to a date or a time only gives a number; write date(...) or millis(...)");
      if (tokens_[as].is("as") && !type.contains("char") && !type.contains("text") &&
          !type.contains("lob"))
        enclose({name + 2, as}, "\"^cast\"(", ")");
      else if (tokens_[as].is("as"))
        check_text({name + 2, as});
    } else if (tokens_[name].is_any({"min", "max"})) {
      for (const TokenRange given : tokens_.items_in(name + 1)) check_sorted_field(given);
    } else if (tokens_[name].is_any({"substr", "substring", "instr", "replace", "length", "trim",
                                     "ltrim", "rtrim", "lower", "upper"})) {
      const std::vector<TokenRange> given = tokens_.items_in(name + 1);
      if (!given.empty()) check_text(given[0]);
    } else if (tokens_[name].is_any(
                   {"date", "time", "datetime", "julianday", "unixepoch", "strftime"})) {
      const std::vector<TokenRange> given = tokens_.items_in(name + 1);
      const size_t time = tokens_[name].is("strftime") ? 1 : 0;
      if (time >= given.size() || is_number(given[time])) return;
      const std::string unit = lower_case(tokens_[given[time].end + 1].text);
      if (unit == "'unixepoch'")
        enclose(given[time], "\"^seconds\"(", ")");
      else if (unit != "'auto'" && unit != "'julianday'")
        enclose(given[time], "\"^time\"(", has_julian_days_ ? ",1)" : ",0)");
      if (time + 1 < given.size() && !is_string(given[time + 1]))
        enclose(given[time + 1], "\"^modifier\"(", ")");
    }
  }

  Engine& engine_;
  const Tokens& tokens_;
  const std::span<const Edit> renamed_;
  bool has_collation_ = false;
  bool is_compound_ = false;
  bool has_julian_days_ = false;
  std::set<size_t> bounds_;        ///< The operands after the AND of a BETWEEN.
  std::map<int, size_t> selects_;  ///< The latest SELECT at each depth that has no order yet.
  std::vector<Edit> edits_;
  std::vector<Edit> closings_;
};

}  // namespace

bool has_unchecked_matches(const Tokens& tokens) {
  for (size_t i = 1; i < tokens.size(); ++i)
    if (tokens[i].is_any({"using", "natural", "select"}) ||
        (tokens[i].is("is") && !tokens[i + 1].is("null") && !tokens[i + 2].is("null")))
      return true;
  return false;
}

bool may_sort_keys(const Tokens& tokens) {
  bool is_in_order = false;
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (tokens[i].is_any({"order", "select", "from"})) is_in_order = tokens[i].is("order");
    const size_t first = tokens[i - 1].is(".") ? i - 2 : i;
    const bool is_term = is_in_order && tokens[first - 1].is_any({"by", ","});
    if (is_term && tokens[i].kind == Token::kNumber) return true;
    if (tokens[i].is("key") && !tokens[i + 1].is("+") &&
        (is_term || tokens[first - 2].is_any({"min", "max"})))
      return true;
  }
  return false;
}

void add_type_checks(Engine& engine, const Tokens& tokens, std::vector<Edit>& edits,
                     const std::string& prefix) {
  std::vector<Edit> all = edits;
  for (Edit& edit : TypeChecker(engine, tokens, edits).run()) all.push_back(std::move(edit));
  if (all.size() == edits.size()) return;
  const Answer<sqlite3_stmt*> statement = engine.prepare(prefix + Edited(tokens.sql(), all).text());
  if (!statement)
    return engine.warn(
        "the types in this query could not be checked, so text counts as greater than every "
        "number");
  sqlite3_finalize(*statement);
  edits = std::move(all);
}

}  // namespace taffrail::query
