#include "query/syntax.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/text/strings.h"

namespace taffrail::query {
namespace {

/// How tightly an operator binds.
enum Binding : uint8_t {
  kNoOperator,
  kBindsOr,
  kBindsAnd,
  kBindsNot,
  kBindsEquality,
  kBindsOrdering,
  kBindsBits,
  kBindsSum,
  kBindsProduct,
  kBindsConcatenation,
  kBindsCollate,
  kBindsSign,
};

// SQLite's other keywords are names wherever they cannot be keywords.
bool is_reserved(const Token& token) {
  return token.kind == Token::kWord &&
         token.is_any({"all",     "and",    "as",     "between",   "case",  "collate", "distinct",
                       "else",    "escape", "except", "exists",    "from",  "group",   "having",
                       "in",      "is",     "isnull", "intersect", "join",  "limit",   "not",
                       "notnull", "null",   "on",     "or",        "order", "select",  "then",
                       "union",   "using",  "values", "when",      "where"});
}

bool is_join_word(const Token& token) {
  return token.is_any({"natural", "left", "right", "full", "outer", "inner", "cross"});
}

bool is_any_name(const Token& token) {
  return (token.is_name() && !is_reserved(token)) || token.kind == Token::kString ||
         token.kind == Token::kTable;
}

}  // namespace

// After a failure, every token is the end of the text, so that each loop ends by itself.
class SyntaxReader {
 public:
  explicit SyntaxReader(Tree& tree) : tree_(tree), tokens_(tree.tokens()) {}

  Answer<> read(Tree::Content content) {
    tree_.root_ = content == Tree::kStatement ? query() : expression();
    while (content == Tree::kStatement && take(";")) continue;
    if (next().kind != Token::kEnd) reject();
    if (failure_) return std::unexpected(*failure_);
    return {};
  }

 private:
  Token next(size_t ahead = 0) const { return tokens_[failure_ ? kNoToken : at_ + ahead]; }
  bool take(std::string_view word) { return take_any({word}); }
  bool take_any(std::initializer_list<std::string_view> words) {
    if (!next().is_any(words)) return false;
    ++at_;
    return true;
  }
  void expect(std::string_view word) {
    if (!take(word)) reject();
  }
  void stop(Errc code, std::string message) {
    if (!failure_) failure_ = Failure{{code, std::move(message)}, tokens_[at_].at};
  }
  void reject() { stop(Errc::kInvalid, std::string(kUnknownSyntax)); }
  size_t name() {
    if (!is_any_name(next())) reject();
    return at_++;
  }

  Node begin(Node::Kind kind) const { return {.kind = kind, .tokens = {at_, at_}}; }
  Node begin_with(Node::Kind kind, Node* left) const {
    return {.kind = kind, .tokens = left->tokens, .word = at_, .parts = {left}};
  }
  Node* finish(Node node) {
    node.tokens.end = at_;
    const bool is_level = node.is_expression() && node.kind != Node::kParentheses;
    for (const Node* part : node.parts)
      node.levels = std::max(node.levels, part->levels + (is_level ? 1 : 0));
    if (node.levels > kLevelsMax)
      stop(Errc::kTooLarge, fmt::format("an expression is more than {} levels deep", kLevelsMax));
    const bool has_terms = node.kind == Node::kGroup || node.kind == Node::kOrder;
    if ((has_terms && node.parts.size() > kColumnsMax) ||
        (node.kind == Node::kSelect &&
         std::cmp_greater(std::ranges::count(node.parts, Node::kResult, &Node::kind), kColumnsMax)))
      stop(Errc::kTooLarge, fmt::format("a list has more than {} columns or terms", kColumnsMax));
    return &tree_.nodes_.emplace_back(std::move(node));
  }

  template <class Read>
  Node* nested(Read read) {
    if (nesting_ == kNestingMax) {
      stop(Errc::kTooLarge, fmt::format("the query is nested more than {} deep", kNestingMax));
      return finish(begin(Node::kNull));
    }
    ++nesting_;
    Node* node = read();
    --nesting_;
    return node;
  }

  Binding binding_of_next() const {
    const Token token = next();
    if (token.is("or")) return kBindsOr;
    if (token.is("and")) return kBindsAnd;
    if (token.is_any({"=", "==", "!=", "<>", "is", "isnull", "notnull", "not", "between", "in",
                      "like", "glob", "regexp", "match"}))
      return kBindsEquality;
    if (token.is_any({"<", "<=", ">", ">="})) return kBindsOrdering;
    if (token.is_any({"&", "|", "<<", ">>"})) return kBindsBits;
    if (token.is_any({"+", "-"})) return kBindsSum;
    if (token.is_any({"*", "/", "%"})) return kBindsProduct;
    if (token.is_any({"||", "->", "->>"})) return kBindsConcatenation;
    return token.is("collate") ? kBindsCollate : kNoOperator;
  }

  /// With the operators that bind more tightly than `outer`.
  Node* expression(Binding outer = kNoOperator, bool takes_fields = true) {
    return nested([&] {
      Node* left = operand(takes_fields);
      for (Binding own = kNoOperator; (own = binding_of_next()) > outer;)
        left = own == kBindsEquality ? comparison(left) : operation(left, own);
      return left;
    });
  }

  Node* operation(Node* left, Binding own) {
    Node node = begin_with(own <= kBindsAnd        ? Node::kLogic
                           : own == kBindsOrdering ? Node::kOrdering
                           : own <= kBindsProduct  ? Node::kArithmetic
                           : own == kBindsCollate  ? Node::kCollate
                           : next().is("||")       ? Node::kConcatenation
                                                   : Node::kField,
                           left);
    ++at_;
    if (node.kind == Node::kCollate) {
      name();
      return finish(std::move(node));
    }
    // In '[' || x || ']' ->> 0, the field is one of the whole text.
    const bool ends_document = node.kind == Node::kConcatenation && next().kind == Token::kString;
    node.parts.push_back(expression(own, node.kind != Node::kField && !ends_document));
    return finish(std::move(node));
  }

  Node* comparison(Node* left) {
    Node node = begin_with(Node::kEquality, left);
    node.is_negated = take("not") || next().is_any({"!=", "<>", "notnull"});
    node.word = at_;
    if (take_any({"isnull", "notnull", "null"})) {
      node.kind = Node::kNullTest;
    } else if (take("in")) {
      candidates(node);
    } else if (take("is")) {
      node.kind = Node::kIs;
      node.is_negated = take("not");
      if (take("distinct")) {
        expect("from");
        node.is_negated = !node.is_negated;
      }
      node.parts.push_back(expression(kBindsEquality));
      if (node.parts[1]->bare().kind == Node::kNull) node.kind = Node::kNullTest;
    } else if (take("between")) {
      node.kind = Node::kBetween;
      node.parts.push_back(expression(kBindsAnd));
      expect("and");
      node.parts.push_back(expression(kBindsEquality));
    } else if (take_any({"like", "glob", "regexp", "match"})) {
      node.kind = Node::kLike;
      node.parts.push_back(expression(kBindsEquality));
      if (take("escape")) node.parts.push_back(expression(kBindsEquality));
    } else {
      if (!take_any({"=", "==", "!=", "<>"})) reject();
      node.parts.push_back(expression(kBindsEquality));
    }
    return finish(std::move(node));
  }

  bool begins_query() const { return next().is_any({"select", "with", "values"}); }

  void candidates(Node& node) {
    node.kind = Node::kInQuery;
    if (!take("(")) return node.parts.push_back(finish(named_table()));
    if (begins_query()) {
      node.parts.push_back(query());
      return expect(")");
    }
    node.kind = Node::kInList;
    list_up_to_parenthesis(node);
  }

  void list(Node& node) {
    do node.parts.push_back(expression());
    while (take(","));
  }
  void list_up_to_parenthesis(Node& node) {
    if (!next().is(")")) list(node);
    expect(")");
  }

  Node* operand(bool takes_fields) {
    if (next().is_any({"not", "-", "+", "~"})) {
      Node node = begin(next().is("not") ? Node::kNot : Node::kSign);
      node.word = at_++;
      node.parts.push_back(node.kind == Node::kNot ? expression(kBindsNot)
                                                   : expression(kBindsSign, takes_fields));
      return finish(std::move(node));
    }
    Node* found = term();
    while (takes_fields && next().is_any({"->", "->>"})) {
      Node field = begin_with(Node::kField, found);
      ++at_;
      field.parts.push_back(expression(kBindsSign, false));
      found = finish(std::move(field));
    }
    return found;
  }

  Node* term() {
    Node node = begin(Node::kNull);
    const Token token = next();
    node.word = at_;
    if (take("null")) return finish(std::move(node));
    if (take("case")) return cases(std::move(node));
    if (take("exists")) {
      node.kind = Node::kExists;
      query_in_parentheses(node);
    } else if (take("(")) {
      if (begins_query()) node.parts.push_back(query());
      const bool is_query = !node.parts.empty();
      if (!is_query) list(node);
      node.kind = is_query                 ? Node::kSubquery
                  : node.parts.size() == 1 ? Node::kParentheses
                                           : Node::kRow;
      expect(")");
    } else if (token.is("x") && next(1).kind == Token::kString && next(1).at == token.end()) {
      node.kind = Node::kBlob;
      at_ += 2;
    } else if (token.kind == Token::kNumber || (token.kind == Token::kString && !next(1).is("."))) {
      node.kind = token.kind == Token::kNumber ? Node::kNumber : Node::kString;
      ++at_;
    } else if (take("cast")) {
      cast(node);
    } else {
      node.kind = Node::kColumn;
      name();
      if (take("(")) return call(std::move(node));
      while (take(".")) node.alias = std::exchange(node.word, name());
    }
    return finish(std::move(node));
  }

  void query_in_parentheses(Node& node) {
    expect("(");
    node.parts.push_back(query());
    expect(")");
  }

  void cast(Node& node) {
    node.kind = Node::kCast;
    const size_t close = tokens_.partner(at_);
    expect("(");
    node.parts.push_back(expression());
    expect("as");
    node.word = at_;
    at_ = std::max(at_, close);
    expect(")");
  }

  Node* clause(Node::Kind kind, std::string_view keyword) {
    Node node = begin(kind);
    expect(keyword);
    node.parts.push_back(expression());
    if (kind == Node::kWhen) {
      expect("then");
      node.parts.push_back(expression());
    }
    return finish(std::move(node));
  }
  void optional_clause(Node& owner, Node::Kind kind, std::string_view keyword) {
    if (next().is(keyword)) owner.parts.push_back(clause(kind, keyword));
  }

  Node* cases(Node node) {
    node.kind = Node::kCase;
    if (!next().is("when")) node.parts.push_back(expression());
    do node.parts.push_back(clause(Node::kWhen, "when"));
    while (next().is("when"));
    optional_clause(node, Node::kElse, "else");
    expect("end");
    return finish(std::move(node));
  }

  Node* call(Node node) {
    node.kind = Node::kCall;
    node.is_distinct = take("distinct");
    take_any({"all", "*"});
    list_up_to_parenthesis(node);
    if (next().is("filter") && next(1).is("(")) {
      at_ += 2;
      node.parts.push_back(clause(Node::kFilter, "where"));
      expect(")");
    }
    if (next().is("over") && (next(1).is("(") || is_any_name(next(1)))) {
      ++at_;
      node.parts.push_back(window());
    }
    return finish(std::move(node));
  }

  void terms(Node& owner, Node::Kind kind, std::string_view keyword) {
    Node node = begin(kind);
    if (!take(keyword)) return;
    expect("by");
    do {
      node.parts.push_back(expression());
      if (kind == Node::kOrder) take_any({"asc", "desc"});
      if (kind == Node::kOrder && take("nulls")) name();
    } while (take(","));
    owner.parts.push_back(finish(std::move(node)));
  }

  Node* window() {
    Node node = begin(Node::kWindow);
    if (!take("(")) {
      name();
      return finish(std::move(node));
    }
    if (!next().is_any({"partition", "order", "range", "rows", "groups", ")"})) name();
    terms(node, Node::kGroup, "partition");
    terms(node, Node::kOrder, "order");
    if (take_any({"range", "rows", "groups"})) {
      node.word = at_ - 1;
      take("between");
      do {
        if (!take_any({"unbounded", "current"})) node.parts.push_back(expression());
        name();
      } while (take("and"));
      if (take("exclude")) take_any({"no", "current"});
      take_any({"others", "row", "group", "ties"});
    }
    expect(")");
    return finish(std::move(node));
  }

  void names(Node& owner) {
    do {
      Node node = begin(Node::kName);
      node.word = name();
      owner.parts.push_back(finish(std::move(node)));
    } while (take(","));
    expect(")");
  }

  Node* common_table() {
    Node node = begin(Node::kCommonTable);
    node.word = name();
    if (take("(")) names(node);
    expect("as");
    take("not");
    take("materialized");
    query_in_parentheses(node);
    return finish(std::move(node));
  }

  Node* query() {
    return nested([&] {
      Node node = begin(Node::kQuery);
      if (take("with")) {
        take("recursive");
        do node.parts.push_back(common_table());
        while (take(","));
      }
      for (size_t joint = kNoToken;; take("all")) {
        node.parts.push_back(next().is("values") ? values() : select());
        node.parts.back()->word = std::exchange(joint, at_);
        if (!take_any({"union", "except", "intersect"})) break;
      }
      terms(node, Node::kOrder, "order");
      if (Node limit = begin(Node::kLimit); take("limit")) {
        list(limit);
        if (take("offset")) list(limit);
        node.parts.push_back(finish(std::move(limit)));
      }
      return finish(std::move(node));
    });
  }

  Node* values() {
    Node node = begin(Node::kValues);
    expect("values");
    do {
      Node row = begin(Node::kRow);
      expect("(");
      list_up_to_parenthesis(row);
      node.parts.push_back(finish(std::move(row)));
    } while (take(","));
    return finish(std::move(node));
  }

  bool begins_windows() const {
    return next().is("window") && is_any_name(next(1)) && next(2).is("as");
  }

  size_t alias() {
    if (take("as")) return name();
    const bool is_alias =
        is_any_name(next()) && !is_join_word(next()) && !next().is("indexed") && !begins_windows();
    return is_alias ? at_++ : kNoToken;
  }

  Node* result() {
    Node node = begin(Node::kStar);
    if (next(1).is(".") && next(2).is("*")) {
      node.word = name();
      ++at_;
    }
    if (take("*")) return finish(std::move(node));
    node.kind = Node::kResult;
    node.parts.push_back(expression());
    node.alias = alias();
    return finish(std::move(node));
  }

  Node* select() {
    Node node = begin(Node::kSelect);
    expect("select");
    node.is_distinct = take("distinct");
    take("all");
    do node.parts.push_back(result());
    while (take(","));
    if (take("from")) tables(node);
    optional_clause(node, Node::kWhere, "where");
    terms(node, Node::kGroup, "group");
    optional_clause(node, Node::kHaving, "having");
    if (take("window")) do {
        name();
        expect("as");
        node.parts.push_back(window());
      } while (take(","));
    return finish(std::move(node));
  }

  Node named_table() {
    Node node = begin(Node::kTable);
    do node.word = name();
    while (take("."));
    if (take("(")) {
      node.kind = Node::kTableFunction;
      list_up_to_parenthesis(node);
    }
    return node;
  }

  Node* table() {
    Node node = begin(Node::kJoin);
    if (take("(")) {
      if (begins_query()) {
        node.kind = Node::kTableQuery;
        node.parts.push_back(query());
      } else {
        tables(node);
      }
      expect(")");
    } else {
      node = named_table();
    }
    node.alias = alias();
    if (next().is("not") && next(1).is("indexed")) at_ += 2;
    if (take("indexed")) {
      expect("by");
      name();
    }
    return finish(std::move(node));
  }

  void tables(Node& owner) {
    for (bool is_natural = false, is_kept = false;;) {
      Node* item = owner.parts.emplace_back(nested([&] { return table(); }));
      item->is_natural = std::exchange(is_natural, false);
      item->is_kept = std::exchange(is_kept, false);
      optional_clause(owner, Node::kOn, "on");
      if (Node columns = begin(Node::kUsing); take("using")) {
        expect("(");
        names(columns);
        owner.parts.push_back(finish(std::move(columns)));
      }
      if (!next().is_any({",", "join"}) && !is_join_word(next())) return;
      for (; is_join_word(next()); ++at_) {
        is_natural = is_natural || next().is("natural");
        is_kept = is_kept || next().is_any({"right", "full"});
      }
      if (!take(",")) expect("join");
    }
  }

  Tree& tree_;
  const Tokens& tokens_;
  size_t at_ = 0;
  int nesting_ = 0;
  std::optional<Failure> failure_;
};

const Node* Node::part(Kind wanted) const {
  const auto found = std::ranges::find(parts, wanted, &Node::kind);
  return found == parts.end() ? nullptr : *found;
}

std::span<Node* const> Node::arguments() const {
  return {parts.begin(), std::ranges::find_if_not(parts, &Node::is_expression)};
}

Answer<Tree> Tree::parse(const Tokens& tokens, Content content) {
  Tree tree(tokens);
  TRY(SyntaxReader(tree).read(content));
  return tree;
}

std::string Tree::name_of(const Node& node) const { return lower_case(word_of(node).unquoted()); }

std::string_view Tree::text_of(const Node& node) const {
  const size_t begin = place_of(node);
  return tokens().sql().substr(begin, tokens()[node.tokens.end - 1].end() - begin);
}

bool Tree::is_call(const Node& node, std::initializer_list<std::string_view> names) const {
  return node.kind == Node::kCall && std::ranges::count(names, name_of(node)) > 0;
}

}  // namespace taffrail::query
