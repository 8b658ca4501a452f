#include "query/comparisons.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "query/json_text.h"
#include "query/row.h"
#include "query/typing.h"
#include "query/watches.h"

namespace taffrail::query {
namespace {

/// A function takes at most 127 arguments.
constexpr size_t kListedItemsMax = 100;
/// The operand of a CASE may be written again for each of its cases.
constexpr size_t kRepeatedTokensMax = 16;

// Such as 2026-6-1 and 2026/06/01.
bool resembles_date(std::string_view text) {
  const std::vector<std::string_view> parts =
      split_at(text.substr(0, text.find(' ')), text.contains('/') ? "/" : "-");
  return parts.size() == 3 && parts[0].size() == 4 && parts[1].size() <= 2 &&
         parts[2].size() <= 2 && (parts[1].size() + parts[2].size() < 4 || text.contains('/')) &&
         std::ranges::all_of(parts,
                             [](std::string_view part) { return parse_number(part).has_value(); });
}

class ComparisonChecker {
 public:
  ComparisonChecker(Engine& engine, Rewriting& sql)
      : engine_(engine), sql_(sql), tree_(sql.tree()), watches_(engine, sql) {}

  Compared run() {
    for (const Node& node : tree_.nodes())
      if (node.kind == Node::kWhere || node.kind == Node::kOn) find_join_terms(*node.parts[0]);
    for (const Node& node : tree_.nodes()) check(node);
    watches_.finish();
    return compared_;
  }

 private:
  using Nodes = std::span<Node* const>;
  using Operands = std::vector<Watches::Operand>;

  void check(const Node& node) {
    switch (node.kind) {
      case Node::kOrdering:
      case Node::kBetween:
        return check_order(node);
      case Node::kEquality:
      case Node::kIs:
      case Node::kInList:
        return check_equality(node);
      case Node::kInQuery:
        return check_membership(node);
      case Node::kCase:
        return check_cases(node);
      case Node::kCall:
        return check_call(node);
      case Node::kGroup:
      case Node::kOrder:
        for (const Node* term : node.parts) check_term(*term, node.kind == Node::kOrder);
        return;
      case Node::kQuery:
        return check_compound(node);
      default:
        if (node.is_table() || (node.kind == Node::kSelect && node.is_distinct))
          for (const Attribute* column : node.columns) watches_.add({column});
        if (node.kind == Node::kTableFunction && !node.columns.empty())
          engine_.warn(
              "USING does not match the numbers of json_each() with their texts; write ON");
    }
  }

  void find_join_terms(const Node& condition) {
    const Node& node = condition.bare();
    if (node.kind != Node::kLogic) join_terms_.insert(&node);
    for (const Node* part : node.parts)
      if (tree_.word_of(node).is("and")) find_join_terms(*part);
  }

  // Only a comparison of the bare column narrows a scan.
  static bool is_position(const Node& whole) {
    const Node& node = whole.bare();
    const Attribute* column = node.kind == Node::kColumn ? node.attribute : nullptr;
    while (column != nullptr && column->expression != nullptr)
      column = column->expression->bare().kind == Node::kColumn
                   ? column->expression->bare().attribute
                   : nullptr;
    return column != nullptr && column->topic_column >= 0 &&
           column->topic_column <= kTimestampColumn;
  }

  static bool is_row(const Node& whole) {
    const Node& node = whole.bare();
    return node.kind == Node::kRow ||
           (node.kind == Node::kSubquery && node.parts[0]->columns.size() > 1);
  }

  // A column of a subquery stays bare, so that SQLite can still build an index on it.
  static Watches::Operand operand_of(const Node& whole) {
    const Node& node = whole.without_collation();
    if (node.kind == Node::kColumn && node.attribute != nullptr &&
        (node.table == nullptr || node.table->kind != Node::kTableFunction))
      return node.attribute;
    return &whole;
  }

  // SQLite compares them, and their values are watched, by their places in a row if they are rows.
  void watch_sides(Nodes sides, uint8_t flags) {
    std::vector<Operands> places;
    for (const Node* whole : sides) {
      const Node& side = whole->bare();
      Operands own;
      if (side.kind == Node::kRow)
        for (const Node* part : side.parts) own.push_back(operand_of(*part));
      else if (const Node& query = is_row(side) ? *side.parts[0] : side; !query.is_expression())
        own.assign(query.columns.begin(), query.columns.end());
      else
        own.push_back(operand_of(*whole));
      places.resize(std::max(places.size(), own.size()));
      for (size_t i = 0; i < own.size(); ++i) places[i].push_back(own[i]);
    }
    for (const Operands& place : places) watches_.add(place, flags);
  }

  // Makes the others numbers if one side is a position, or if they cannot be passed to a function.
  bool converts_to_numbers(Nodes sides, bool is_ordered, bool needs_operator) {
    const auto is_anchor = [&](const Node* side) {
      return is_position(*side) || (needs_operator && is_numeric(side->type));
    };
    if (!is_anchor(sides[0]) && !std::ranges::all_of(sides.subspan(1), is_anchor)) return false;
    const bool is_time = std::ranges::any_of(
        sides, [](const Node* side) { return is_topic_column(side->bare(), kTimestampColumn); });
    for (const Node* side : sides) {
      if (is_numeric(side->type)) continue;
      is_time ? sql_.pass_to("^time_bound", *side)
              : sql_.pass_to("^bound", *side, is_ordered ? ",1" : ",0");
    }

    return true;
  }

  // The functions know nothing of rows, or of collations, which matter only between two texts.
  bool leaves_to_sqlite(Nodes sides, uint8_t flags) {
    if (!is_row(*sides[0])) {
      const bool has_collation = std::ranges::any_of(sides, &Node::has_collation);
      if (converts_to_numbers(sides, flags == kIsSorted, has_collation)) return true;
      if (!has_collation) return false;
    }
    watch_sides(sides, flags);
    return true;
  }

  void check_literals(Nodes sides) {
    for (const Node* side : sides.subspan(1))
      for (const auto& [a, b] :
           {std::pair<const Node*, const Node*>(sides[0], side), {side, sides[0]}}) {
        if (a->type == Type::kBytes && b->bare().kind == Node::kString)
          engine_.warn("bytes equal no text; write cast(... as text)");
        if (b->type == Type::kText && b->bare().kind == Node::kString &&
            resembles_date(tree_.word_of(b->bare()).unquoted()))
          engine_.warn(
              "a date is compared as text, because it is not in ISO 8601; write it like "
              "'2026-12-18 10:30'");
        if (a->type == Type::kJson && b->bare().kind == Node::kString &&
            json_mistake(tree_.word_of(b->bare()).unquoted()))
          engine_.warn("-> gives JSON, in which a string has its quotes; ->> gives the text");
      }
  }

  void check_order(const Node& node) {
    const Nodes sides = node.parts;
    check_literals(sides);
    if (std::ranges::all_of(sides, is_numeric, &Node::type) || leaves_to_sqlite(sides, kIsSorted))
      return;
    const auto orders_values = [](const Node* a, const Node* b) {
      return a->type == Type::kValue && b->bare().kind != Node::kString;
    };
    const bool is_between = node.kind == Node::kBetween;
    sql_.call(node,
              is_between ? "^between"
              : orders_values(sides[0], sides[1]) || orders_values(sides[1], sides[0])
                  ? "^order_values"
                  : "^order",
              {sides.begin(), sides.end()});
    if (!is_between || node.is_negated)
      sql_.enclose(node, "(", {fmt::format("{}0)", is_between ? "=" : tree_.word_of(node).text)});
  }

  // Whether SQLite's own test for equality is right for any values of the two.
  bool agree(const Node& a, const Node& b) const {
    const auto suits = [this](const Node& own) {
      return own.type == Type::kNull || own.type == Type::kBytes || has_one_spelling(tree_, own);
    };
    return (is_numeric(a.type) && is_numeric(b.type)) ||
           (a.type == Type::kText && b.type == Type::kText) || suits(a) || suits(b);
  }

  // Whether a function has to compare the first with the others.
  bool needs_function(Nodes sides) {
    check_literals(sides);
    if (std::ranges::all_of(sides.subspan(1), [&](const Node* b) { return agree(*sides[0], *b); }))
      return false;
    if (leaves_to_sqlite(sides, 0)) return false;
    if (sides.size() <= kListedItemsMax + 1) return true;
    if (converts_to_numbers(sides, false, true)) return false;
    const size_t place = watches_.add_two_sides();
    for (const Node* side : sides)
      sql_.pass_to("^matched", *side, fmt::format(",{}", side == sides[0] ? place : place + 1));
    return false;
  }

  static bool has_time(Nodes sides) {
    return std::ranges::count(sides, Type::kTime, &Node::type) > 0;
  }

  // SQLite joins a subquery by an index, which a function could not use.
  bool joins_subquery(const Node& node) {
    if (node.kind == Node::kInList || node.is_negated || !join_terms_.contains(&node) ||
        agree(*node.parts[0], *node.parts[1]))
      return false;
    const auto is_indexed = [](const Node& whole, const Node& other) {
      const Node& own = whole.bare();
      return own.kind == Node::kColumn && own.table != nullptr && !own.table->is_topic &&
             own.table->kind != Node::kTableFunction && reads_beyond(other, own.table);
    };
    const Node &a = *node.parts[0], &b = *node.parts[1];
    if (!is_indexed(a, b) && !is_indexed(b, a)) return false;
    if (is_position(a) || is_position(b)) return true;
    const Node &key = a.type == Type::kKey ? a : b, &other = &key == &a ? b : a;
    if (key.type != Type::kKey) {
      watch_sides(node.parts, 0);
    } else if (is_numeric(other.type)) {
      sql_.pass_to("^bound", key, ",0");
    } else if (!is_textual(other.type) && other.type != Type::kKey && other.type != Type::kValue) {
      // No index on the other side would serve a comparison with a key.
      if (!is_indexed(key, other)) return false;
      sql_.pass_to("^key", other);
    }
    return true;
  }

  void check_equality(const Node& node) {
    const Nodes sides = node.parts;
    if (node.kind == Node::kIs && is_truth_value(tree_, *sides[1])) return;
    if (joins_subquery(node) || !needs_function(sides)) return;
    Rewriting::Pieces arguments(sides.begin(), sides.end());
    if (node.kind == Node::kIs) arguments.emplace_back(has_time(sides) ? "1" : "0");
    sql_.call(node,
              node.kind == Node::kIs ? "^is"
              : has_time(sides)      ? "^among_times"
                                     : "^among",
              arguments);
    if (node.is_negated || sides.size() > 2)
      sql_.enclose(node, "(", {node.is_negated ? "=0)" : ">0)"});
  }

  void check_membership(const Node& node) {
    const Node &left = *node.parts[0], &set = *node.parts[1];
    if (set.columns.size() != 1 || left.has_collation || set.columns[0]->has_collation)
      return watch_sides(node.parts, 0);
    const Type type = set.columns[0]->type;
    if ((type == Type::kText && left.type == Type::kText) || has_one_spelling(tree_, left)) return;
    if (is_numeric(type)) {
      if (!is_numeric(left.type)) sql_.pass_to("^bound", left, ",0");
      return;
    }
    const size_t place = watches_.add_two_sides();
    if (!is_numeric(left.type)) sql_.pass_to("^matched", left, fmt::format(",{}", place));
    const bool is_named = set.kind != Node::kQuery;
    const std::string item =
        is_numeric(left.type) ? R"("^bound"(x,0))" : fmt::format(R"("^matched"(x,{}))", place + 1);
    sql_.enclose(set,
                 fmt::format(R"({}with "^in{}"(x) as ({})", is_named ? "(" : "", place,
                             is_named ? "select * from " : ""),
                 {fmt::format(R"() select {} from "^in{}"{})", item, place, is_named ? ")" : "")});
  }

  void check_cases(const Node& node) {
    if (node.arguments().empty()) return;
    std::vector<Node*> sides = {node.parts[0]};
    for (const Node* part : node.parts)
      if (part->kind == Node::kWhen) sides.push_back(part->parts[0]);
    // One call for all would also compute the cases after the one that matches.
    const bool is_lazy = std::ranges::any_of(std::span(sides).subspan(2), [](const Node* side) {
      return side->levels > 1 && side->bare().kind != Node::kField &&
             side->bare().kind != Node::kSign;
    });
    if (is_lazy &&
        (sides.size() > kListedItemsMax || sides[0]->tokens.size() > kRepeatedTokensMax ||
         !is_repeatable(tree_, *sides[0])))
      return watch_sides(sides, 0);
    if (!needs_function(sides)) return;
    const std::string call = has_time(sides) ? R"("^among_times"()" : R"("^among"()";
    Rewriting::Pieces pieces = {"case "};
    for (size_t i = 0; !is_lazy && i < sides.size(); ++i)
      pieces.insert(pieces.end(), {i == 0 ? call : ",", sides[i]});
    if (!is_lazy) pieces.emplace_back(")");
    for (size_t i = 1; i < node.parts.size(); ++i) {
      if (i < sides.size() && is_lazy)
        pieces.insert(pieces.end(), {" when " + call, sides[0], ",", sides[i], ") then "});
      else
        pieces.emplace_back(i < sides.size() ? fmt::format(" when {} then ", i) : " else ");
      pieces.emplace_back(node.parts[i]->parts.back());
    }
    pieces.emplace_back(" end");
    sql_.replace(node, std::move(pieces));
  }

  void check_call(const Node& node) {
    const Nodes given = node.arguments();
    const bool sorts = tree_.is_call(node, {"min", "max"});
    if (sorts || node.is_distinct) watch_sorted({given.begin(), given.end()}, sorts);
    if (tree_.is_call(node, {"nullif"}) && given.size() == 2) check_nullif(node);
  }

  // Its first argument is also its result, and must not be converted.
  void check_nullif(const Node& node) {
    const Nodes given = node.arguments();
    if (agree(*given[0], *given[1])) return;
    if (node.has_collation) return watch_sides(given, 0);
    sql_.call(node, "^nullif", {given[0], given[1], has_time(given) ? "1" : "0"});
  }

  void watch_sorted(const Operands& operands, bool sorts) {
    for (const Watches::Operand operand : operands)
      compared_.sorts_keys |= sorts && Watches::type_of(operand) == Type::kKey;
    watches_.add(operands, sorts ? kIsSorted : 0);
  }

  void check_term(const Node& whole, bool sorts) {
    const Node& term = whole.without_collation();
    const bool is_result =
        term.attribute != nullptr && (term.table == nullptr || !term.table->is_table());
    watch_sorted({is_result ? Watches::Operand(term.attribute) : &whole}, sorts);
  }

  void check_compound(const Node& node) {
    bool is_compound = false, matches = false;
    for (const Node* arm : node.parts) {
      if (arm->kind == Node::kCommonTable || arm->word == kNoToken) continue;
      is_compound = true;
      matches = matches || !tree_.tokens()[arm->word + 1].is("all");
    }
    for (size_t i = 0; matches && i < node.columns.size(); ++i) watches_.add({node.columns[i]});
    // Such a term must be spelt like its result, which may have changed.
    const Node* order = node.part(Node::kOrder);
    for (size_t i = 0; is_compound && order != nullptr && i < order->parts.size(); ++i) {
      const Node& term = order->parts[i]->without_collation();
      const auto found = std::ranges::find(node.columns, term.attribute);
      if (found != node.columns.end() && term.kind != Node::kNumber &&
          (term.alias != kNoToken || tree_.name_of(term) != term.attribute->name))
        sql_.replace(term, {std::to_string(found - node.columns.begin() + 1)});
    }
  }

  Engine& engine_;
  Rewriting& sql_;
  const Tree& tree_;
  Watches watches_;
  std::set<const Node*> join_terms_;
  Compared compared_;
};

}  // namespace

Compared check_comparisons(Engine& engine, Rewriting& sql) {
  return ComparisonChecker(engine, sql).run();
}

bool may_match_keys_unchecked(const Tree& tree) {
  return std::ranges::count(tree.nodes(), Node::kSelect, &Node::kind) > 1 ||
         std::ranges::any_of(tree.nodes(), [](const Node& node) {
           return node.kind == Node::kUsing || node.is_natural || node.kind == Node::kIs;
         });
}

}  // namespace taffrail::query
