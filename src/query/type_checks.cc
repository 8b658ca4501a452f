#include "query/type_checks.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/text/numbers.h"
#include "base/text/times.h"
#include "query/typing.h"

namespace taffrail::query {
namespace {

class TypeChecker {
 public:
  TypeChecker(Engine& engine, Rewriting& sql) : engine_(engine), sql_(sql), tree_(sql.tree()) {}

  void run() {
    for (const Node& node : tree_.nodes()) survey(node);
    for (const Node& node : tree_.nodes()) {
      check_binding(node);
      check(node);
    }
  }

 private:
  using Nodes = std::span<Node* const>;

  // The index of the time among the arguments of one of SQLite's functions of times.
  std::optional<size_t> time_argument_of(const Node& node) const {
    if (!tree_.is_call(node, {"date", "time", "datetime", "julianday", "unixepoch", "strftime"}))
      return std::nullopt;
    const size_t index = tree_.is_call(node, {"strftime"}) ? 1 : 0;
    return index < node.arguments().size() ? std::optional(index) : std::nullopt;
  }

  void survey(const Node& node) {
    // The year 1970 began on the Julian day 2440587.5.
    const std::string_view word = tree_.word_of(node).text;
    if (tree_.is_call(node, {"julianday"}) || word == "2440587.5" || word == "2440588")
      has_julian_days_ = true;
    if (const std::optional<size_t> time = time_argument_of(node))
      truncated_.insert(&node.parts[*time]->bare());
    if (node.kind == Node::kCast && node.type == Type::kInteger)
      truncated_.insert(&node.parts[0]->bare());
  }

  void check(const Node& node) {
    switch (node.kind) {
      case Node::kSign:
        if (!tree_.word_of(node).is("+")) check_factors(node.parts);
        return;
      case Node::kArithmetic:
        return tree_.word_of(node).is_any({"/", "%"}) ? check_division(node)
                                                      : check_factors(node.parts);
      case Node::kConcatenation:
        for (const Node* part : node.parts) check_text(*part);
        return;
      case Node::kLike:
        return check_pattern(node);
      case Node::kCast:
        return check_cast(node);
      case Node::kCall:
        return check_call(node);
      case Node::kIs:
        if (is_truth_value(tree_, *node.parts[1])) check_condition(sql_, *node.parts[0]);
        return;
      case Node::kCase:
        for (const Node* part : node.parts)
          if (part->kind == Node::kWhen && node.arguments().empty())
            check_condition(sql_, *part->parts[0]);
        return;
      case Node::kNot:
      case Node::kLogic:
      case Node::kOn:
      case Node::kWhere:
      case Node::kHaving:
      case Node::kFilter:
        for (const Node* part : node.parts) check_condition(sql_, *part);
        return;
      case Node::kQuery:
        return check_query(node);
      default:
        return;
    }
  }

  // Pairs of operators of which the other one binds more tightly in PostgreSQL.
  void check_binding(const Node& node) {
    if (node.kind == Node::kArithmetic && node.part(Node::kConcatenation) != nullptr)
      engine_.warn("|| binds more tightly than arithmetic, unlike in PostgreSQL; add parentheses");
    if (node.kind < Node::kEquality || node.kind > Node::kLike) return;
    const Node::Kind left = node.parts[0]->kind;
    if (node.kind >= Node::kBetween ? left >= Node::kOrdering && left <= Node::kIs
                                    : node.kind == Node::kEquality && left == Node::kIs)
      engine_.warn(
          "comparisons are taken from left to right, unlike in PostgreSQL; add parentheses");
  }

  void check_factors(Nodes operands) {
    for (const Node* operand : operands)
      if (!is_numeric(operand->type)) sql_.pass_to("^factor", *operand);
  }

  void check_division(const Node& node) {
    const Node *dividend = node.parts[0], *divisor = node.parts[1];
    const bool is_whole = node.type == Type::kInteger;
    const bool is_remainder = tree_.word_of(node).is("%");
    const bool is_never_zero =
        divisor->bare().kind == Node::kNumber &&
        parse_number<Real>(tree_.word_of(divisor->bare()).text).value_or(0) != 0;
    if (is_never_zero && (is_whole || (!is_remainder && divisor->type == Type::kNumber)))
      return check_factors(node.parts);
    if (is_remainder) return sql_.call(node, "^remainder", {dividend, divisor});
    sql_.call(node, "^divide",
              {dividend, divisor, is_whole || truncated_.contains(&node) ? "0" : "1"});
  }

  // A field could be a declared time.
  void check_text(const Node& operand) {
    if (operand.type == Type::kAny) sql_.pass_to("^text", operand);
  }

  void check_pattern(const Node& node) {
    const Node &operand = *node.parts[0], &pattern = node.parts[1]->bare();
    if (operand.type == Type::kAny && pattern.kind == Node::kString &&
        parse_date_time(tree_.word_of(pattern).unquoted().substr(0, 5) + "01-01"))
      sql_.pass_to("^spelt_time", operand);
    else
      check_text(operand);
  }

  void check_cast(const Node& node) {
    const Node& operand = *node.parts[0];
    const auto [kind, size] = target_of(tree_, node);
    if (kind == CastTarget::kText || kind == CastTarget::kBytes) {
      if (size) sql_.enclose(node, "substr(", {fmt::format(",1,{})", *size)});
      return check_text(operand);
    }
    if (kind == CastTarget::kBoolean) return sql_.call(node, "^truth", {&operand});
    if (kind == CastTarget::kDecimal)
      return sql_.call(node, "^decimal", {&operand, size ? std::to_string(*size) : "null"});
    if (kind == CastTarget::kTime)
      engine_.warn(
          "a cast to a date or a time only gives a number; write date(...) or millis(...)");
    if (kind == CastTarget::kUnknown)
      engine_.warn("a cast to an unknown type only gives a number; write text, integer or real");
    if (operand.type != Type::kInteger)
      sql_.pass_to("^cast", operand, kind == CastTarget::kInteger ? ",1" : ",0");
  }

  void check_call(const Node& node) {
    const Nodes given = node.arguments();
    if (given.empty()) return;
    if (const auto* partial = std::ranges::find(kPartialFunctions, tree_.name_of(node));
        partial != std::end(kPartialFunctions)) {
      Rewriting::Pieces arguments = {std::to_string(partial - std::begin(kPartialFunctions))};
      arguments.insert(arguments.end(), given.begin(), given.end());
      sql_.call(node, "^partial", arguments);
    }
    if (tree_.is_call(
            node, {"abs", "round", "floor", "ceil", "ceiling", "trunc", "sign", "sin", "cos", "tan",
                   "atan", "atan2", "sinh", "cosh", "tanh", "asinh", "degrees", "radians", "char"}))
      check_factors(given);
    if (tree_.is_call(node, {"substr", "substring"})) check_factors(given.subspan(1));
    if (tree_.is_call(node, {"substr", "substring", "instr", "replace", "length", "trim", "ltrim",
                             "rtrim", "lower", "upper"}))
      check_text(*given[0]);
    if (tree_.is_call(node, {"iif"})) check_condition(sql_, *given[0]);
    if (const std::optional<size_t> time = time_argument_of(node)) check_time(given.subspan(*time));
  }

  void check_time(Nodes given) {
    const Node& time = *given[0];
    if (time.bare().kind == Node::kNumber) return;
    const Node* modifier = given.size() > 1 ? &given[1]->bare() : nullptr;
    const bool is_literal = modifier == nullptr || modifier->kind == Node::kString;
    const std::string unit = modifier != nullptr && is_literal ? tree_.name_of(*modifier) : "";
    if (unit == "unixepoch")
      sql_.pass_to("^seconds", time);
    else if (unit != "auto" && unit != "julianday")
      sql_.pass_to("^time", time, has_julian_days_ ? ",1" : ",0");
    if (!is_literal) sql_.pass_to("^modifier", *given[1]);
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
    if (node.kind == Node::kQuery) return;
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
  Rewriting& sql_;
  const Tree& tree_;
  bool has_julian_days_ = false;
  std::set<const Node*> truncated_;  ///< The expressions whose fractions nobody needs.
};

}  // namespace

void check_types(Engine& engine, Rewriting& sql) { TypeChecker(engine, sql).run(); }

void check_condition(Rewriting& sql, const Node& condition) {
  if (!is_numeric(condition.type)) sql.pass_to("^truth", condition);
}

}  // namespace taffrail::query
