#include "query/carrying.h"

#include <algorithm>
#include <optional>

#include "query/row.h"
#include "query/typing.h"

namespace taffrail::query {
namespace {

class Carrier {
 public:
  explicit Carrier(Rewriting& sql) : sql_(sql), tree_(sql.tree()) {}

  Lineage run(bool has_result) {
    if (has_result) carry(tree_.root(), true);
    label_extracted(tree_.root());
    return lineage_;
  }

 private:
  static std::optional<Column> labelled_column(const Node& node) {
    for (const int column :
         {int{kKeyColumn}, int{kValueColumn}, int{kKeyJsonColumn}, kKeyJsonColumn + 1})
      if (is_topic_column(node, column)) return static_cast<Column>(column);
    return std::nullopt;
  }

  void take_twin(const Node& column) {
    sql_.respell(column.word, quoted_name("^" + column.attribute->name));
  }

  bool extracts(const Node& node) const {
    return node.kind == Node::kField && tree_.word_of(node).is("->>");
  }

  // What the steps of a field begin at. It is the node itself if that is no field.
  const Node& document_of(const Node& node) const {
    if (node.kind != Node::kField) return node;
    const Node& inner = node.parts[0]->bare();
    return extracts(inner) ? inner : document_of(inner);
  }

  // The operator ->> reads labels itself, which spares converting the rest of the record.
  void label_extracted(const Node& node) {
    if (extracts(node) && labelled_column(document_of(node))) take_twin(document_of(node));
    for (const Node* part : node.parts)
      if (part->kind != Node::kQuery) label_extracted(*part);
  }

  bool is_instant(const Node& node) const {
    return tree_.is_call(node, {"now", "ago", "millis", "time_bucket"}) ||
           is_topic_column(node, kTimestampColumn);
  }

  // Whether a time of SQL's own reaches the result in its own unit.
  bool has_bare_millis(const Node& node) const {
    if (is_instant(node)) return true;
    const auto passes = [this](const Node* part) { return has_bare_millis(*part); };
    if (node.kind == Node::kWhen) return passes(node.parts[1]);
    const bool passes_on =
        !node.is_expression() || node.kind == Node::kParentheses || node.kind == Node::kSign ||
        node.kind == Node::kCast || node.kind == Node::kCase || node.kind == Node::kSubquery ||
        (node.kind == Node::kArithmetic && !tree_.word_of(node).is_any({"*", "/"})) ||
        tree_.is_call(node, {"min", "max", "nullif", "round", "abs", "coalesce", "ifnull", "iif"});
    return passes_on && std::ranges::any_of(node.parts, passes);
  }

  // The result of `outer` is the whole result if `is_whole`, and otherwise a part of its JSON.
  void carry(const Node& outer, bool is_whole) {
    const Node& node = outer.bare();
    if (node.kind == Node::kCase) {
      for (const Node* part : node.parts)
        if (!part->is_expression()) carry(*part->parts.back(), is_whole);
      return;
    }
    if (!is_whole && is_instant(node)) {
      lineage_.adds_labels = true;
      return sql_.pass_to("^instant", node);
    }
    if (!tree_.is_call(node, {"coalesce", "ifnull", "iif"}))
      lineage_.has_bare_millis |= has_bare_millis(node);
    const Node& document = document_of(node);
    const bool has_path = &document != &node;
    if (has_path && extracts(document)) return;
    const std::optional<Column> column = labelled_column(document);
    if (extracts(node)) sql_.respell(node.word, "->");
    if (extracts(node) || (is_whole && !has_path && column && column <= kValueColumn))
      sql_.pass_to(is_whole ? "^whole" : "^part", node);
    if (document.kind == Node::kSubquery || tree_.is_call(document, {"nullif", "min", "max"}))
      sql_.pass_to("^uncarried", document);
    if (column) {
      take_twin(document);
      const bool is_key = column == kKeyColumn || column == kKeyJsonColumn;
      (is_key ? lineage_.carries_key : lineage_.carries_value) = true;
      lineage_.is_copy = &node == &tree_.root().bare();
      lineage_.carries_whole = lineage_.carries_whole || (is_whole && !has_path);
    } else if (document.kind == Node::kCall) {
      carry_arguments(document, is_whole && !has_path, has_path);
    }
  }

  void carry_arguments(const Node& call, bool is_whole, bool has_path) {
    const std::span<Node* const> given = call.arguments();
    const auto is = [&](std::initializer_list<std::string_view> names) {
      return tree_.is_call(call, names);
    };
    if (is({"json_extract"}) && given.size() == 2)
      sql_.respell(call.word, quoted_name(is_whole ? "^extract_whole" : "^extract_part"));
    const bool sets = is({"json_set", "json_insert", "json_replace"});
    for (size_t i = 0; i < given.size(); ++i) {
      if (is({"coalesce", "ifnull"}) || (is({"iif"}) && i > 0))
        carry(*given[i], is_whole || has_path);
      else if (is({"json_patch"}) ||
               (i == 0 && (sets || is({"json", "json_remove", "json_extract"}))))
        carry(*given[i], true);
      else if (is({"json_array", "json_quote"}) || (i % 2 == 0 ? sets : is({"json_object"})))
        carry(*given[i], false);
    }
  }

  Rewriting& sql_;
  const Tree& tree_;
  Lineage lineage_;
};

}  // namespace

Lineage carry_labels(Rewriting& sql, bool has_result) { return Carrier(sql).run(has_result); }

bool tests_for_null_value(const Tree& tree) {
  return std::ranges::any_of(tree.nodes(), [&](const Node& node) {
    if (node.parts.empty() || (node.kind != Node::kNullTest && node.kind != Node::kIs &&
                               !tree.is_call(node, {"coalesce", "ifnull"})))
      return false;
    const Node& tested = node.parts[0]->bare();
    return is_topic_column(tested, kValueColumn) || is_topic_column(tested, kRawKeyColumn + 1) ||
           is_topic_column(tested, kKeyJsonColumn + 1);
  });
}

}  // namespace taffrail::query
