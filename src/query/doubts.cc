#include "query/doubts.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "query/typing.h"

namespace taffrail::query {
namespace {

class Doubter {
 public:
  Doubter(Engine& engine, const Tree& tree) : engine_(engine), tree_(tree) {}

  void check(const Node& node) {
    check_binding(node);
    check_literals(node);
    if (node.kind == Node::kQuery) check_query(node);
    if (node.kind == Node::kInList && node.parts.size() == 2 &&
        node.parts[1]->bare().kind == Node::kSubquery)
      engine_.warn("IN ((SELECT ...)) takes only the first row; leave out one pair of parentheses");
  }

 private:
  // Pairs of operators of which the other one binds more tightly in PostgreSQL.
  void check_binding(const Node& node) {
    if (node.kind == Node::kArithmetic && node.part(Node::kConcatenation) != nullptr)
      engine_.warn("|| binds more tightly than arithmetic, unlike in PostgreSQL; add parentheses");
    if (node.kind < Node::kOrdering || node.kind > Node::kLike) return;
    const Node::Kind left = node.parts[0]->kind;
    const bool takes_ordering = (node.kind == Node::kBetween || node.kind == Node::kLike) &&
                                node.parts.back()->kind == Node::kOrdering;
    if (takes_ordering ||
        (node.kind >= Node::kBetween    ? left >= Node::kOrdering && left <= Node::kIs
         : node.kind == Node::kOrdering ? left == Node::kOrdering
                                        : node.kind == Node::kEquality && left == Node::kIs))
      engine_.warn(
          "one comparison takes the result of another, unlike in PostgreSQL; add parentheses, or "
          "AND");
  }

  void check_literals(const Node& node) {
    for (const Node* part : node.parts) {
      const std::string_view word = tree_.word_of(*part).text;
      if (node.kind == Node::kLogic && part->kind == Node::kNumber && word != "0" && word != "1")
        engine_.warn("a number after AND or OR counts as true; repeat the comparison, or write IN");
      if ((node.kind == Node::kOrder || node.kind == Node::kGroup) && part->kind == Node::kString)
        engine_.warn("a string sorts and groups nothing; a name has no single quotes");
    }
    if (node.kind != Node::kArithmetic || node.tokens.size() != 5) return;
    const std::string_view text = tree_.text_of(node);
    if (text.size() == 10 && text[4] == '-' && text[7] == '-' && node.type == Type::kInteger &&
        node.parts[1]->kind == Node::kNumber)
      engine_.warn("a date without quotes is a subtraction");
  }

  void check_query(const Node& node) {
    bool follows_other = false;
    for (const Node* arm : node.parts) {
      if (arm->kind != Node::kSelect && arm->kind != Node::kValues) continue;
      if (tree_.word_of(*arm).is("intersect") && follows_other)
        engine_.warn("INTERSECT is taken from left to right, unlike in PostgreSQL; use a subquery");
      follows_other = follows_other || tree_.word_of(*arm).is_any({"union", "except"});
      if (arm->kind == Node::kSelect)
        check_grouping(*arm, arm->columns == node.columns ? node.part(Node::kOrder) : nullptr);
    }
  }

  struct Grouping {
    const Node& select;
    std::vector<const Node*> terms = {};
    bool aggregates = false;
    bool picks_row = false;  ///< By min() or max(), whose row SQLite takes the other columns from.
    bool has_loose_column = false;
  };

  void find_loose_columns(const Node& node, Grouping& grouping) const {
    if (node.kind == Node::kQuery || !engine_.guard().work(64 * grouping.terms.size())) return;
    if (node.is_aggregate) {
      grouping.aggregates = true;
      grouping.picks_row = grouping.picks_row || tree_.is_call(node, {"min", "max"});
      return;
    }
    const auto is_node = [&](const Node* term) { return is_same_expression(tree_, *term, node); };
    if (node.is_expression() && std::ranges::any_of(grouping.terms, is_node)) return;
    if (node.kind == Node::kColumn && std::ranges::count(grouping.select.parts, node.table) > 0)
      grouping.has_loose_column = true;
    for (const Node* part : node.parts) find_loose_columns(*part, grouping);
  }

  void check_grouping(const Node& select, const Node* order) {
    Grouping grouping{select};
    const Node* group = select.part(Node::kGroup);
    for (size_t i = 0; group != nullptr && i < group->parts.size(); ++i) {
      const Node& term = group->parts[i]->without_collation();
      const bool is_result = term.attribute != nullptr && term.table == nullptr;
      // A position may stand for a column that * has given.
      if (is_result && select.part(Node::kStar) != nullptr) return;
      const Node* result = is_result ? term.attribute->expression : nullptr;
      grouping.terms.push_back(result != nullptr ? &result->without_collation() : &term);
    }
    for (const Node* part : select.parts)
      if (part->kind == Node::kResult || part->kind == Node::kHaving)
        find_loose_columns(*part, grouping);
    if (order != nullptr) find_loose_columns(*order, grouping);
    if (select.part(Node::kStar) != nullptr && grouping.terms.size() < select.columns.size() - 1)
      grouping.has_loose_column = true;
    if ((group != nullptr || grouping.aggregates) && grouping.has_loose_column &&
        !grouping.picks_row)
      engine_.warn(
          "a column that is neither grouped nor aggregated comes from any row of its group");
  }

  Engine& engine_;
  const Tree& tree_;
};

}  // namespace

void report_doubts(Engine& engine, const Tree& tree) {
  Doubter doubter(engine, tree);
  for (const Node& node : tree.nodes()) doubter.check(node);
}

}  // namespace taffrail::query
