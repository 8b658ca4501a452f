#include "query/type_checks.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/text/numbers.h"
#include "base/text/times.h"
#include "query/doubts.h"
#include "query/functions.h"
#include "query/typing.h"

namespace taffrail::query {
namespace {

class TypeChecker {
 public:
  TypeChecker(Engine& engine, Rewriting& sql) : engine_(engine), sql_(sql), tree_(sql.tree()) {}

  void run(bool is_condition) {
    if (is_condition) add_tested(tree_.root());
    for (const Node& node : tree_.nodes()) survey(node);
    for (const Node& node : tree_.nodes()) check(node);
    if (is_condition) check_condition(tree_.root());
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
    if (!node.is_expression() && node.kind != Node::kResult && node.kind != Node::kElse &&
        !node.parts.empty())
      add_tested(*node.parts[0]);
  }

  void add_tested(const Node& condition) {
    const Node& node = condition.bare();
    if (node.kind != Node::kLogic && node.kind != Node::kNot) return;
    tested_.insert(&node);
    for (const Node* part : node.parts) add_tested(*part);
  }

  static bool contains(const Node& node, std::initializer_list<Node::Kind> kinds) {
    return std::ranges::count(kinds, node.kind) > 0 ||
           std::ranges::any_of(node.parts,
                               [&](const Node* part) { return contains(*part, kinds); });
  }

  size_t printed_nodes(const Node& node) const {
    size_t count = 1;
    for (const Node* part : node.parts)
      count +=
          printed_nodes(*part) * (part == node.parts.back() && guarded_.contains(&node) ? 2 : 1);
    return count;
  }

  // Unless it only tests the result, SQLite computes the second operand also if the first has
  // decided. It could then report a division by zero that the first is there to prevent.
  void guard_operand(const Node& node) {
    constexpr int kGuardedLevelsMax = 20;
    constexpr size_t kCopiedNodesMax = 1000;
    const Node *first = node.parts[0], *second = node.parts[1];
    if (tested_.contains(&node) || node.levels > kGuardedLevelsMax ||
        !contains(*second,
                  {Node::kArithmetic, Node::kCast, Node::kOrdering, Node::kBetween, Node::kCall}) ||
        printed_nodes(*second) > kCopiedNodesMax)
      return;
    guarded_.insert(&node);
    const bool is_and = tree_.word_of(node).is("and");
    sql_.replace(node, {"case not(", first,
                        is_and ? ") when 1 then 0 when 0 then not not("
                               : ") when 0 then 1 when 1 then not not(",
                        second, is_and ? ") else null and(" : ") else null or(", second, ") end"});
  }

  void check_frame(const Node& window) {
    const Node* order = window.part(Node::kOrder);
    if (order != nullptr && tree_.word_of(window).is("range") && window.parts.back() != order)
      check_factors(order->parts);
  }

  void check_format(Nodes given) {
    if (given[0]->bare().kind != Node::kString) return;
    const std::string format = tree_.word_of(given[0]->bare()).unquoted();
    size_t next = 1;
    for (size_t at = 0; (at = format.find('%', at)) != std::string::npos; ++at) {
      const size_t letter =
          std::min(format.find_first_not_of("0123456789.,+-#!*l ", at + 1), format.size() - 1);
      next += static_cast<size_t>(std::count(&format[at], &format[letter], '*'));
      const char kind = format[at = letter];
      if (!std::string_view("diuxXofeEgGszcqQwrnp%").contains(kind))
        engine_.warn("printf() ends its result at a conversion that it does not know");
      if (next < given.size() && std::string_view("diuxXofeEgG").contains(kind))
        check_factors(given.subspan(next, 1));
      next += kind == '%' ? 0 : 1;
    }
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
        if (is_truth_value(tree_, *node.parts[1])) check_condition(*node.parts[0]);
        return;
      case Node::kCase:
        for (const Node* part : node.parts)
          if (part->kind == Node::kWhen && node.arguments().empty())
            check_condition(*part->parts[0]);
        return;
      case Node::kLogic:
        guard_operand(node);
        [[fallthrough]];
      case Node::kNot:

      case Node::kOn:
      case Node::kWhere:
      case Node::kHaving:
      case Node::kFilter:
        for (const Node* part : node.parts) check_condition(*part);
        return;
      case Node::kWindow:
        return check_frame(node);

      default:
        return;
    }
  }

  void check_condition(const Node& condition) {
    if (!is_numeric(condition.type)) sql_.pass_to("^truth", condition);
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
    if (is_never_zero && (is_whole || (!is_remainder && divisor->type == Type::kFraction)))
      return check_factors(node.parts);
    if (is_remainder) return sql_.call(node, "^remainder", {dividend, divisor});
    const Division division = node.type == Type::kFraction             ? kDividesFractions
                              : is_whole || truncated_.contains(&node) ? kDividesIntegers
                                                                       : kDividesEither;
    sql_.call(node, "^divide", {dividend, divisor, std::to_string(division)});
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
    const auto [kind, size, digits] = target_of(tree_, node);
    // The cast itself stays, because SQLite chooses an index by its type.
    if (kind == CastTarget::kText || kind == CastTarget::kBytes) {
      check_text(operand);
      if (size) sql_.enclose(operand, "substr(cast(", {fmt::format(" as text),1,{})", *size)});
      return;
    }
    if (kind == CastTarget::kBoolean) return sql_.pass_to("^truth", operand);
    if (digits)
      return sql_.pass_to("^decimal", operand, fmt::format(",{},{}", size.value_or(0), *digits));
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
    if (tree_.is_call(node, {"round"}) && given.size() == 2 &&
        given[1]->bare().kind != Node::kNumber)
      sql_.call(node, "^round", {given[0], given[1]});
    if (tree_.is_call(node, {"printf", "format"})) check_format(given);
    if (tree_.is_call(node, {"strftime"}) && !is_literal(*given[0], is_time_format))
      sql_.pass_to("^time_format", *given[0]);
    if (tree_.is_call(node, {"substr", "substring"})) check_factors(given.subspan(1));
    if (tree_.is_call(node, {"substr", "substring", "instr", "replace", "length", "trim", "ltrim",
                             "rtrim", "lower", "upper"}))
      check_text(*given[0]);
    if (tree_.is_call(node, {"iif"})) check_condition(*given[0]);
    if (const std::optional<size_t> time = time_argument_of(node)) check_time(given.subspan(*time));
  }

  bool is_literal(const Node& node, bool (*suits)(Engine&, const Datum&)) {
    return node.bare().kind == Node::kString &&
           suits(engine_, Datum::text(tree_.word_of(node.bare()).unquoted()));
  }

  void check_time(Nodes given) {
    const Node& time = *given[0];
    const bool has_word = given.size() > 1 && given[1]->bare().kind == Node::kString;
    const std::string unit = has_word ? tree_.name_of(given[1]->bare()) : "";
    const bool has_unit = unit == "unixepoch" || unit == "auto" || unit == "julianday";
    for (const Node* modifier : given.subspan(has_unit ? 2 : 1))
      if (!is_literal(*modifier, is_time_modifier)) sql_.pass_to("^modifier", *modifier);
    const bool is_number = time.bare().kind == Node::kNumber;
    if (is_number && parse_number<Real>(tree_.word_of(time.bare()).text) < kOneDayMs) return;
    if (unit == "unixepoch")
      sql_.pass_to("^seconds", time);
    else if (!has_unit)
      sql_.pass_to("^time", time, has_julian_days_ ? ",1" : ",0");
  }

  Engine& engine_;
  Rewriting& sql_;
  const Tree& tree_;
  bool has_julian_days_ = false;
  std::set<const Node*> tested_;     ///< The logic of which only the truth is tested.
  std::set<const Node*> guarded_;    ///< The logic whose second operand is printed twice.
  std::set<const Node*> truncated_;  ///< The expressions whose fractions nobody needs.
};

}  // namespace

void check_types(Engine& engine, Rewriting& sql, bool is_condition) {
  report_doubts(engine, sql.tree());
  TypeChecker(engine, sql).run(is_condition);
}

}  // namespace taffrail::query
