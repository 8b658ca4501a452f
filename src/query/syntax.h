// The tree of a query or of an expression. Every check and every change of the text works on it, so
// that none depends on a spelling. The grammar is that of SQLite's SELECT, except that a field such
// as `value->>'a'` binds more tightly than any other operator. SQLite's messages about mistakes are
// the better ones, so callers let it read the text first. Pure.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "query/query.h"
#include "query/tokens.h"

namespace taffrail::query {

/// The depth of parentheses, calls and subqueries. SQLite's parser stops before that.
inline constexpr int kNestingMax = 100;
/// The length of a chain of operators, each of which is an operand of the next.
inline constexpr int kLevelsMax = 500;
/// The results of a select, or the terms of a GROUP BY or an ORDER BY.
inline constexpr size_t kColumnsMax = 500;
inline constexpr std::string_view kUnknownSyntax = "this syntax is not supported";
inline constexpr size_t kNoToken = SIZE_MAX;

/// What is known of a value before any record is read. Each type includes NULL.
enum class Type : uint8_t {
  kNull,
  kInteger,  ///< Whole by the query's own words, so that a division is meant to drop its remainder.
  kFraction,  ///< A fraction by its own words, even if SQLite holds it as an integer.
  kNumber,
  kText,
  kTime,  ///< Text in ISO 8601.
  kJson,
  kBytes,
  kKey,    ///< The column itself, which SQLite compares as text.
  kValue,  ///< The same, and it sorts numbers by their values.
  kAny,
};

constexpr bool is_numeric(Type type) { return type <= Type::kNumber; }
constexpr bool is_textual(Type type) { return type == Type::kText || type == Type::kTime; }

struct Node;

/// A column of a table or of a query's result.
struct Attribute {
  std::string name;  ///< In lower case.
  Type type = Type::kAny;
  bool has_collation = false;
  int topic_column = -1;             ///< Its Column, if it is one of a topic.
  const Node* expression = nullptr;  ///< What computes it.
  /// Otherwise the columns that it unites, in a compound or in a join with USING.
  std::vector<const Attribute*> inputs = {};
};

struct Node {
  /// A comment lists the parts, which are in the order of the text.
  enum Kind : uint8_t {
    kNull,
    kNumber,
    kString,
    kBlob,
    kColumn,
    kParentheses,
    kRow,
    kSign,   ///< -, + or ~.
    kField,  ///< -> or ->>.
    kConcatenation,
    kArithmetic,  ///< Also the operators on bits.
    kNot,
    kLogic,
    kOrdering,
    kEquality,
    kIs,
    kNullTest,
    kBetween,
    kInList,   ///< The operand, and the items.
    kInQuery,  ///< The operand, and a kQuery, a kTable or a kTableFunction.
    kLike,     ///< Also GLOB.
    kCollate,
    kCast,      ///< `word` is the first token of the type.
    kCase,      ///< An operand if there is one, each kWhen, and a kElse.
    kCall,      ///< The arguments, a kFilter, and a kWindow.
    kSubquery,  ///< A kQuery.
    kExists,    ///< A kQuery.

    kWhen,
    kElse,
    kFilter,
    kWindow,       ///< A kGroup for PARTITION BY, a kOrder, and the bounds of the frame `word`.
    kQuery,        ///< Each kCommonTable, each kSelect or kValues, a kOrder, and a kLimit.
    kCommonTable,  ///< A kName for each column, and a kQuery.
    kName,
    kSelect,  ///< Each kResult or kStar, the items of FROM, and the other clauses.
    kValues,  ///< A kRow for each row.
    kResult,
    kStar,  ///< `word` is the table, if any.
    kTable,
    kTableFunction,
    kTableQuery,
    kJoin,  ///< Items of FROM in parentheses.
    kOn,
    kUsing,  ///< A kName for each column.
    kWhere,
    kGroup,
    kHaving,
    kOrder,
    kLimit,
  };

  bool is_expression() const { return kind < kWhen; }
  bool is_table() const { return kind >= kTable && kind <= kJoin; }
  /// The first part of that kind; null if there is none.
  const Node* part(Kind wanted) const;
  /// The expression within any parentheses.
  const Node& bare() const { return kind == kParentheses ? parts[0]->bare() : *this; }
  /// Also within any COLLATE.
  const Node& without_collation() const {
    return kind == kParentheses || kind == kCollate ? parts[0]->without_collation() : *this;
  }
  /// The parts of a call before its clauses.
  std::span<Node* const> arguments() const;

  Kind kind = kNull;
  bool is_negated = false;   ///< By NOT, or by !=.
  bool is_distinct = false;  ///< A select or a call with DISTINCT.
  bool is_natural = false;   ///< A table after NATURAL JOIN.
  bool is_kept = false;      ///< A table after RIGHT or FULL JOIN.
  TokenRange tokens = {};
  /// The operator, the name, or for a select the UNION, EXCEPT or INTERSECT before it.
  size_t word = kNoToken;
  size_t alias = kNoToken;  ///< For a column, its table.
  int levels = 1;
  std::vector<Node*> parts = {};

  // The rest is set by assign_types() (typing.h).
  Type type = Type::kAny;
  bool has_collation = false;
  bool is_aggregate = false;
  bool is_topic = false;  ///< A table that is no subquery by another name.
  /// What a column names; for a term of ORDER BY or GROUP BY, also the result that it stands for.
  const Attribute* attribute = nullptr;
  const Node* table = nullptr;  ///< The item of FROM, or the select, that has the attribute.
  /// The results of a query or a select. For a table after a join, those that it is matched by.
  std::vector<const Attribute*> columns = {};
};

class Tree {
 public:
  enum Content : uint8_t { kStatement, kExpression };
  /// `tokens` outlives it. Errors: kTooLarge beyond a limit above, and kInvalid.
  static Answer<Tree> parse(const Tokens& tokens, Content content);
  Tree(Tree&&) = default;
  Tree& operator=(Tree&&) = default;

  const Tokens& tokens() const { return *tokens_; }
  const Node& root() const { return *root_; }
  Node& root() { return *root_; }
  /// Each node comes after its parts.
  const std::deque<Node>& nodes() const { return nodes_; }

  Token word_of(const Node& node) const { return tokens()[node.word]; }
  /// The name at Node::word, in lower case and without quotes.
  std::string name_of(const Node& node) const;
  std::string_view text_of(const Node& node) const;
  size_t place_of(const Node& node) const { return tokens()[node.tokens.begin].at; }
  bool is_call(const Node& node, std::initializer_list<std::string_view> names) const;

  std::deque<Attribute> attributes;

 private:
  friend class SyntaxReader;
  explicit Tree(const Tokens& tokens) : tokens_(&tokens) {}

  const Tokens* tokens_;
  std::deque<Node> nodes_;
  Node* root_ = nullptr;
};

}  // namespace taffrail::query
