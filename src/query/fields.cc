#include "query/fields.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "query/table.h"
#include "query/typing.h"

namespace taffrail::query {
namespace {

struct FieldUse {
  const Node* column = nullptr;
  Field field;
};

// The steps of a topic's field, which are literals.
std::optional<FieldUse> path_to(const Tree& tree, const Node& node) {
  for (const Column source : {kKeyColumn, kValueColumn, kHeadersColumn})
    if (is_topic_column(node, source)) return FieldUse{&node, {source, {}}};
  if (node.kind != Node::kField) return std::nullopt;
  const Node &document = node.parts[0]->bare(), &step = node.parts[1]->bare();
  const Token word = tree.word_of(step);
  const bool is_index = step.kind == Node::kNumber && word.text.size() < 10 &&
                        word.text.find_first_not_of("0123456789") == std::string_view::npos;
  if ((step.kind != Node::kString && !is_index) || tree.word_of(document).is("->>"))
    return std::nullopt;
  std::optional<FieldUse> use = path_to(tree, document);
  const std::optional<JsonPath> path = parse_json_path(word.unquoted(), true);
  if (!use || !path) return std::nullopt;
  use->field.path.insert(use->field.path.end(), path->begin(), path->end());
  return use;
}

class JoinHinter {
 public:
  struct Scanned {
    const Node* table;
    std::string name;
  };
  explicit JoinHinter(Rewriting& sql) : sql_(sql) {}

  void add_field(const Node& node, Scanned column) { fields_.emplace(&node, std::move(column)); }

  // SQLite tells a table only about comparisons of a bare column. So `field = x` becomes
  // `(field = x AND hint(column, x))`.
  void hint(const Node& condition) {
    const Node& node = condition.bare();
    if (node.kind == Node::kLogic)
      for (const Node* part : node.parts) hint(*part);
    if (node.kind != Node::kEquality || node.is_negated) return;
    Rewriting::Pieces hints;
    for (const size_t side : {0U, 1U}) {
      const Node& other = node.parts[1 - side]->bare();
      const std::optional<Scanned> own = scanned(node.parts[side]->bare());
      if (!own || !is_repeatable(sql_.tree(), other) || !reads_beyond(other, own->table)) continue;
      const std::optional<Scanned> column = scanned(other);
      hints.insert(hints.end(), {fmt::format(" and \"{}\"({},", kJoinHintFunction, own->name),
                                 column ? Rewriting::Piece(column->name) : &other, ")"});
    }
    if (hints.empty()) return;
    hints.emplace_back(")");
    sql_.enclose(node, "(", std::move(hints));
  }

 private:
  // A comparison with the partition, the offset or the timestamp stays bare.
  std::optional<Scanned> scanned(const Node& node) const {
    if (const auto field = fields_.find(&node); field != fields_.end()) return field->second;
    if (node.attribute == nullptr || node.attribute->topic_column <= kTimestampColumn ||
        !is_topic_column(node, node.attribute->topic_column))
      return std::nullopt;
    return Scanned{node.table, sql_.qualifier_of(node) + quoted_name(node.attribute->name)};
  }

  Rewriting& sql_;
  std::map<const Node*, Scanned> fields_;
};

}  // namespace

void delimit_fields(Rewriting& sql) {
  const Tree& tree = sql.tree();
  for (const Node& node : tree.nodes()) {
    if (node.parts.empty()) continue;
    if ((node.kind == Node::kSign || node.kind == Node::kConcatenation) &&
        node.parts.back()->without_collation().kind == Node::kField)
      sql.enclose(*node.parts.back(), "(", {")"});
    const Node& first = node.parts[0]->bare();
    const std::string name = first.kind == Node::kColumn ? tree.name_of(first) : "";
    if (node.kind == Node::kTableFunction &&
        (name == "key" || name == "value" || name == "headers"))
      sql.enclose(first, "", {"->'$'"});
  }
}

Rewriting with_field_columns(Rewriting sql, std::span<Field> fields) {
  const Tree& tree = sql.tree();
  JoinHinter hinter(sql);
  size_t count = 0;
  for (const Node& node : tree.nodes()) {
    if (node.kind != Node::kField || !tree.word_of(node).is("->>")) continue;
    std::optional<FieldUse> use = path_to(tree, node);
    if (!use) continue;
    const auto known = fields.first(count);
    const auto index = static_cast<size_t>(std::ranges::find(known, use->field) - known.begin());
    if (index == fields.size()) continue;
    if (index == count) fields[count++] = std::move(use->field);
    std::string column = sql.qualifier_of(*use->column) + quoted_name(field_column_name(index));
    // Unlike the operator's result, a bare column would have an affinity and a collation.
    sql.replace(node, {"ifnull(" + column + ",null)"});
    hinter.add_field(node, {use->column->table, std::move(column)});
  }
  for (const Node& node : tree.nodes())
    if (node.kind == Node::kWhere || node.kind == Node::kOn) hinter.hint(*node.parts[0]);
  return sql;
}

}  // namespace taffrail::query
