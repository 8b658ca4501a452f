#include "query/typing.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/times.h"
#include "query/row.h"

namespace taffrail::query {
namespace {

Type common_type(Type a, Type b) {
  if (a == b || b == Type::kNull) return a;
  if (a == Type::kNull) return b;
  if (is_numeric(a) && is_numeric(b))
    return a == Type::kFraction || b == Type::kFraction ? Type::kFraction : Type::kNumber;
  return is_textual(a) && is_textual(b) ? Type::kText : Type::kAny;
}

// A key or a value that has passed through a function is no longer compared as text.
Type computed(Type type) { return type == Type::kKey || type == Type::kValue ? Type::kAny : type; }

Type type_of_topic_column(int column) {
  if (column <= kTimestampColumn || (column >= kKeySchemaIdColumn && column < kKeyTypeColumn))
    return Type::kInteger;
  if (column <= kValueColumn) return column == kKeyColumn ? Type::kKey : Type::kValue;
  if (column >= kRawKeyColumn && column < kKeyFormatColumn) return Type::kBytes;
  return column >= kKeyJsonColumn && column < kKeySchemaIdColumn ? Type::kAny : Type::kText;
}

std::optional<Type> fixed_result_of(std::string_view function) {
  static constexpr std::pair<Type, std::string_view> kResults[] = {
      {Type::kInteger,
       " count length instr unicode random json_array_length json_valid row_number rank dense_rank"
       " ntile now ago millis time_bucket unixepoch like glob "},
      {Type::kNumber,
       " sum total avg round floor ceil ceiling trunc sign sqrt pow power exp ln log log2 log10 mod"
       " pi sin cos tan asin acos atan atan2 sinh cosh tanh asinh acosh atanh degrees radians"
       " julianday percent_rank cume_dist try_number "},
      {Type::kText,
       " lower upper substr substring trim ltrim rtrim replace printf format hex quote char typeof"
       " json_type group_concat strftime time base64 "},
      {Type::kTime, " date datetime iso_time "},
      {Type::kJson,
       " decimal_sum json json_array json_object json_group_array json_group_object json_set"
       " json_insert json_replace json_remove json_patch json_quote "},
      {Type::kBytes, " zeroblob randomblob "}};
  const std::string word = fmt::format(" {} ", function);
  for (const auto& [type, names] : kResults)
    if (names.contains(word)) return type;
  return std::nullopt;
}

using Attributes = std::vector<const Attribute*>;

/// The names that the expressions of one select can use.
struct NameScope {
  struct Entry {
    const Attribute* attribute = nullptr;
    const Node* table = nullptr;
  };
  const NameScope* outer = nullptr;
  /// By table and column. The table is empty for a column alone.
  std::map<std::pair<std::string, std::string>, Entry> names = {};
  std::map<std::string, Attributes> starred = {};  ///< What `table.*` gives, or `*`.
  std::map<std::string, const Attribute*> aliases = {};
  bool has_unknown_names = false;
};

class Typist {
 public:
  explicit Typist(Tree& tree) : tree_(tree), tokens_(tree.tokens()) {
    for (int i = 0; i < kLabelledKeyColumn; ++i)
      topic_.push_back(add({std::string(kColumnNames[i]), type_of_topic_column(i), false, i}));
    for (const char* name : {"key", "value", "type", "atom", "id", "parent", "fullkey", "path"})
      json_table_.push_back(add({name}));
    topic_list_ = {add({"name", Type::kText}), add({"partitions", Type::kInteger}),
                   add({"replicas", Type::kInteger}), add({"internal", Type::kInteger})};
  }

  Answer<> run() {
    Node& root = tree_.root();
    static const Node kRecord{.kind = Node::kTable, .is_topic = true};
    NameScope scope;
    if (root.is_expression())
      for (const Attribute* column : topic_)
        for (const char* table : {"", "record"})
          scope.names[{table, column->name}] = {column, &kRecord};
    visit(root, scope);
    if (count_ <= kAttributesMax) return {};
    return std::unexpected(Failure{
        {Errc::kTooLarge, fmt::format("the tables and subqueries have more than {} columns in all",
                                      kAttributesMax)}});
  }

 private:
  /// Nothing if its columns are not known yet.
  using Relation = std::optional<Attributes>;

  bool is_within_limit(size_t name_size = 0) {
    return (count_ += 1 + name_size / 64) <= kAttributesMax;
  }
  const Attribute* add(Attribute attribute) {
    is_within_limit(attribute.name.size());
    return &tree_.attributes.emplace_back(std::move(attribute));
  }
  std::string name_at(size_t token) const { return lower_case(tokens_[token].unquoted()); }

  const Attribute* united(std::string name, const Attributes& inputs) {
    Attribute all{.name = std::move(name), .type = Type::kNull, .inputs = inputs};
    for (const Attribute* input : inputs) {
      all.type = common_type(all.type, input->type);
      all.has_collation = all.has_collation || input->has_collation;
    }
    return add(std::move(all));
  }
  const Attribute* computed_by(std::string name, const Node& node) {
    return add({std::move(name), node.type, node.has_collation, -1, &node});
  }

  void visit(Node& node, const NameScope& scope) {
    if (count_ > kAttributesMax) return;
    if (node.kind == Node::kQuery) return query(node, scope);
    if (node.kind == Node::kColumn) return resolve(node, scope);
    if (node.kind == Node::kTable) node.columns = relation_of(node).value_or(Attributes());
    node.has_collation = node.kind == Node::kCollate;
    for (Node* part : node.parts) {
      visit(*part, scope);
      node.has_collation = node.has_collation || part->has_collation;
    }
    node.type = type_of(node);
    if (is_numeric(node.type)) node.has_collation = false;
    node.is_aggregate =
        node.part(Node::kWindow) == nullptr &&
        (tree_.is_call(node, {"count", "sum", "total", "avg", "decimal_sum", "group_concat",
                              "json_group_array", "json_group_object"}) ||
         (tree_.is_call(node, {"min", "max"}) && node.arguments().size() == 1));
  }

  void resolve(Node& node, const NameScope& innermost) {
    const std::pair name(node.alias == kNoToken ? "" : name_at(node.alias), name_at(node.word));
    node.attribute = nullptr;
    node.table = nullptr;
    for (const NameScope* scope = &innermost; scope != nullptr; scope = scope->outer) {
      if (const auto found = scope->names.find(name); found != scope->names.end()) {
        node.attribute = found->second.attribute;
        node.table = found->second.table;
      } else if (const auto alias = scope->aliases.find(name.second);
                 name.first.empty() && alias != scope->aliases.end()) {
        node.attribute = alias->second;
      }
      if (node.attribute != nullptr || scope->has_unknown_names) break;
    }
    const Token word = tree_.word_of(node);
    node.has_collation = node.attribute != nullptr && node.attribute->has_collation;
    node.type = node.attribute != nullptr                            ? node.attribute->type
                : word.is_any({"true", "false"})                     ? Type::kInteger
                : word.is_any({"current_date", "current_timestamp"}) ? Type::kTime
                                                                     : Type::kAny;
  }

  static Type common_type_of(std::span<Node* const> nodes) {
    Type type = Type::kNull;
    for (const Node* node : nodes) type = common_type(type, computed(node->type));
    return type;
  }
  static Type arithmetic_on(std::span<Node* const> nodes) {
    if (std::ranges::count(nodes, Type::kFraction, &Node::type) > 0) return Type::kFraction;
    return common_type_of(nodes) <= Type::kInteger ? Type::kInteger : Type::kNumber;
  }

  Type type_of_call(const Node& node) const {
    const std::span<Node* const> given = node.arguments();
    const Type first = given.empty() ? Type::kAny : given[0]->type;
    if (first == Type::kFraction &&
        tree_.is_call(node, {"sum", "floor", "ceil", "ceiling", "trunc"}))
      return first;
    if (first == Type::kBytes && tree_.is_call(node, {"substr", "substring"})) return first;
    if (const std::optional<Type> type = fixed_result_of(tree_.name_of(node))) return *type;
    if (given.empty()) return Type::kAny;
    if (tree_.is_call(node, {"abs"})) return arithmetic_on(given);
    if (tree_.is_call(node, {"coalesce", "ifnull", "min", "max"})) return common_type_of(given);
    if (tree_.is_call(node, {"iif"})) return common_type_of(given.subspan(1));
    if (tree_.is_call(node, {"lag", "lead"}) && given.size() == 3)
      return common_type(computed(given[0]->type), computed(given[2]->type));
    return tree_.is_call(node, {"nullif", "lag", "lead", "first_value", "last_value", "nth_value"})
               ? computed(given[0]->type)
               : Type::kAny;
  }

  Type type_of_cast(const Node& node) const {
    const CastTarget::Kind kind = target_of(tree_, node).kind;
    if (kind == CastTarget::kInteger) return Type::kInteger;
    if (kind == CastTarget::kBytes) return Type::kBytes;
    if (kind == CastTarget::kDecimal || kind == CastTarget::kReal) return Type::kFraction;
    return kind == CastTarget::kText ? Type::kText : Type::kNumber;
  }

  Type type_of(const Node& node) const {
    const Token word = tree_.word_of(node);
    switch (node.kind) {
      case Node::kNull:
        return Type::kNull;
      case Node::kNumber:
        return parse_number(word.text) || lower_case(word.text).starts_with("0x") ? Type::kInteger
                                                                                  : Type::kFraction;
      case Node::kString:
        return parse_date_time(word.unquoted()) ? Type::kTime : Type::kText;
      case Node::kBlob:
        return Type::kBytes;
      case Node::kParentheses:
      case Node::kCollate:
        return node.parts[0]->type;
      case Node::kSign:
        return word.is("+") ? computed(node.parts[0]->type) : arithmetic_on(node.parts);
      case Node::kField:
        return word.is("->") ? Type::kJson : Type::kAny;
      case Node::kConcatenation:
        return Type::kText;
      case Node::kArithmetic:
        return word.is_any({"+", "-", "*", "/", "%"}) ? arithmetic_on(node.parts) : Type::kInteger;
      case Node::kCast:
        return type_of_cast(node);
      case Node::kCase:
        return common_type_of(std::span(node.parts).subspan(node.arguments().size()));
      case Node::kWhen:
      case Node::kElse:
        return node.parts.back()->type;
      case Node::kCall:
        return type_of_call(node);
      case Node::kSubquery:
        return node.parts[0]->columns.size() == 1 ? computed(node.parts[0]->columns[0]->type)
                                                  : Type::kAny;
      default:
        return node.is_expression() && node.kind != Node::kRow ? Type::kInteger : Type::kAny;
    }
  }

  Relation relation_of(const Node& table) const {
    const std::string name = tree_.name_of(table);
    if (table.kind == Node::kTableQuery) return table.parts[0]->columns;
    if (table.kind == Node::kTableFunction) return name == "topics" ? topic_list_ : json_table_;
    const auto common = common_tables_.find(name);
    if (common != common_tables_.end() && !common->second.empty()) return common->second.back();
    return topic_;
  }

  // The columns that USING or NATURAL names become one with those before the join.
  void add_table(Node& table, const Node* matched, const Relation& columns, NameScope& scope) {
    scope.has_unknown_names = scope.has_unknown_names || !columns || columns->empty();
    if (!columns) return;
    const std::string qualifier = name_at(table.alias == kNoToken ? table.word : table.alias);
    std::set<std::string> listed;
    if (matched != nullptr)
      for (const Node* name : matched->parts) listed.insert(tree_.name_of(*name));
    table.columns.clear();
    table.is_topic = *columns == topic_;
    for (const Attribute* column : *columns) {
      if (!is_within_limit(qualifier.size() + column->name.size())) return;
      const bool is_starred = column->topic_column <= kHeadersColumn;
      const NameScope::Entry entry{column, &table};
      const auto [known, is_new] = scope.names.try_emplace({"", column->name}, entry);
      if (!qualifier.empty()) scope.names.try_emplace({qualifier, column->name}, entry);
      if (!qualifier.empty() && is_starred) scope.starred[qualifier].push_back(column);
      Attributes& all = scope.starred[""];
      if (!is_new && (listed.contains(column->name) || (table.is_natural && is_starred))) {
        const Attribute* both = united(column->name, {known->second.attribute, column});
        std::ranges::replace(all, std::exchange(known->second.attribute, both), both);
        table.columns.push_back(both);
      } else if (is_starred) {
        all.push_back(column);
      }
    }
  }

  void add_tables(Node& owner, NameScope& scope) {
    for (size_t i = 0; i < owner.parts.size() && is_within_limit(); ++i) {
      Node& table = *owner.parts[i];
      if (!table.is_table()) continue;
      const Node* after = i + 1 < owner.parts.size() ? owner.parts[i + 1] : nullptr;
      const Node* matched = after != nullptr && after->kind == Node::kUsing ? after : nullptr;
      if (table.kind == Node::kTableQuery) query(*table.parts[0], *scope.outer);
      if (table.kind != Node::kJoin) {
        add_table(table, matched, relation_of(table), scope);
        continue;
      }
      NameScope inner{.outer = scope.outer};
      add_tables(table, inner);
      add_table(table, matched, inner.starred[""], scope);
      for (const auto& [qualifier, columns] : inner.starred)
        scope.starred.try_emplace(qualifier, columns);
      count_ += inner.names.size();
      scope.names.merge(inner.names);
    }
  }

  void visit_clauses(Node& owner, const NameScope& scope) {
    for (Node* part : owner.parts) {
      if (part->kind == Node::kJoin)
        visit_clauses(*part, scope);
      else if (part->kind == Node::kTableFunction || part->kind == Node::kWindow)
        for (Node* inner : part->parts) visit(*inner, scope);
      else if (part->kind >= Node::kOn)
        visit(*part, scope);
    }
  }

  void select(Node& node, NameScope& scope) {
    add_tables(node, scope);
    std::map<std::string, const Attribute*> aliases;
    for (Node* part : node.parts) {
      if (part->kind == Node::kStar)
        for (const Attribute* column : scope.starred[name_at(part->word)])
          if (is_within_limit()) node.columns.push_back(column);
      if (part->kind != Node::kResult) continue;
      visit(*part->parts[0], scope);
      const Node& result = *part->parts[0];
      const Node& named = result.without_collation();
      std::string name = part->alias != kNoToken       ? name_at(part->alias)
                         : named.kind == Node::kColumn ? tree_.name_of(named)
                                                       : lower_case(tree_.text_of(result));
      node.columns.push_back(computed_by(name, result));
      if (part->alias != kNoToken) aliases.try_emplace(std::move(name), node.columns.back());
    }
    scope.aliases = std::move(aliases);
    visit_clauses(node, scope);
    if (const Node* group = node.part(Node::kGroup))
      for (Node* term : group->parts) find_position(*term, node.columns);
  }

  void values(Node& node, const NameScope& scope) {
    std::vector<Attributes> cells(node.parts[0]->parts.size());
    for (Node* row : node.parts) {
      visit(*row, scope);
      for (size_t i = 0; i < std::min(cells.size(), row->parts.size()); ++i)
        cells[i].push_back(computed_by("", *row->parts[i]));
    }
    for (const Attributes& column : cells)
      node.columns.push_back(united(fmt::format("column{}", node.columns.size() + 1), column));
  }

  static Node& without_collation(Node& term) {
    const bool is_outer = term.kind == Node::kCollate || term.kind == Node::kParentheses;
    return is_outer ? without_collation(*term.parts[0]) : term;
  }

  void find_position(Node& whole, const Attributes& columns) const {
    Node& term = without_collation(whole);
    if (term.kind != Node::kNumber) return;
    const size_t position = parse_number<size_t>(tree_.word_of(term).text).value_or(0);
    if (position >= 1 && position <= columns.size()) term.attribute = columns[position - 1];
  }

  // A term of ORDER BY may stand for a result of `arm`, which is then that of `columns`.
  void find_result(Node& term, const Node& arm, const NameScope& scope, const Attributes& columns,
                   bool is_compound) {
    const bool is_name = term.kind == Node::kColumn && term.alias == kNoToken;
    const auto alias = is_name ? scope.aliases.find(tree_.name_of(term)) : scope.aliases.end();
    for (size_t i = 0; i < std::min(arm.columns.size(), columns.size()); ++i) {
      const Attribute* own = arm.columns[i];
      if (alias != scope.aliases.end()
              ? own == alias->second
              : is_compound && (own->expression == nullptr
                                    ? own == term.attribute
                                    : is_same_expression(tree_, *own->expression, term))) {
        term.attribute = columns[i];
        term.table = &arm;
        return;
      }
    }
  }

  Attributes renamed(const Node& common, const Attributes& columns) {
    if (common.parts.size() == 1) return columns;
    Attributes found;
    for (size_t i = 0; i < std::min(common.parts.size() - 1, columns.size()) && is_within_limit();
         ++i)
      found.push_back(united(tree_.name_of(*common.parts[i]), {columns[i]}));
    return found;
  }

  // A recursive table is first taken to have the types of its first select. If the others do not
  // bear that out, it is read again without that guess.
  void common_table(Node& node, const NameScope& scope) {
    Node& body = *node.parts.back();
    const bool guesses = !std::exchange(is_guessing_, true);
    query(body, scope, &node, guesses);
    const Node& first = **std::ranges::find_if(
        body.parts, [](const Node* part) { return part->kind != Node::kCommonTable; });
    if (guesses &&
        !std::ranges::equal(first.columns, body.columns, {}, &Attribute::type, &Attribute::type))
      query(body, scope, &node, false);
    is_guessing_ = !guesses;
    common_tables_[tree_.name_of(node)].back() = renamed(node, body.columns);
  }

  void query(Node& node, const NameScope& outer, const Node* common = nullptr,
             bool guesses = false) {
    for (const Node* part : node.parts)
      if (part->kind == Node::kCommonTable) common_tables_[tree_.name_of(*part)].emplace_back();
    std::deque<std::pair<const Node*, NameScope>> arms;
    for (Node* part : node.parts) {
      part->columns.clear();
      if (part->kind == Node::kCommonTable) common_table(*part, outer);
      if (part->kind == Node::kLimit) visit(*part, outer);
      if (part->kind != Node::kSelect && part->kind != Node::kValues) continue;
      NameScope& scope = arms.emplace_back(part, NameScope{.outer = &outer}).second;
      part->kind == Node::kSelect ? select(*part, scope) : values(*part, scope);
      if (common == nullptr || arms.size() > 1) continue;
      Attributes assumed;
      for (const Attribute* column : part->columns)
        if (is_within_limit())
          assumed.push_back(add({column->name, guesses ? column->type : Type::kAny}));
      common_tables_[tree_.name_of(*common)].back() = renamed(*common, assumed);
    }
    node.columns = arms[0].first->columns;
    for (size_t i = 0; arms.size() > 1 && i < node.columns.size() && is_within_limit(); ++i) {
      Attributes inputs;
      for (const auto& [arm, scope] : arms)
        if (i < arm->columns.size()) inputs.push_back(arm->columns[i]);
      node.columns[i] = united(inputs[0]->name, inputs);
    }
    if (const Node* order = node.part(Node::kOrder))
      for (Node* whole : order->parts) {
        Node& term = without_collation(*whole);
        for (const auto& [arm, scope] : arms) {
          if (arm != arms[0].first) count_ += whole->tokens.size();
          visit(*whole, scope);
          if (term.kind != Node::kNumber)
            find_result(term, *arm, scope, node.columns, arms.size() > 1);
          if (term.table == arm) break;
        }
        find_position(term, node.columns);
      }
    for (const Node* part : node.parts)
      if (part->kind == Node::kCommonTable) common_tables_[tree_.name_of(*part)].pop_back();
  }

  Tree& tree_;
  const Tokens& tokens_;
  size_t count_ = 0;
  Attributes topic_;
  Attributes json_table_;
  Attributes topic_list_;
  /// The innermost of each name comes last.
  std::map<std::string, std::vector<Relation>> common_tables_;
  bool is_guessing_ = false;
};

}  // namespace

Answer<> assign_types(Tree& tree) { return Typist(tree).run(); }

CastTarget target_of(const Tree& tree, const Node& cast) {
  std::string name;
  std::vector<int> sizes;
  for (size_t i = cast.word; i + 1 < cast.tokens.end; ++i) {
    const Token token = tree.tokens()[i];
    if (token.kind != Token::kNumber)
      name += lower_case(token.unquoted());
    else if (const std::optional<int> size = parse_number<int>(token.text))
      sizes.push_back(*size);
  }
  // These are SQLite's rules, in its order.
  if (name.contains("int"))
    return {name.starts_with("interval") ? CastTarget::kTime : CastTarget::kInteger};
  if (name.contains("char") || name.contains("clob") || name.contains("text"))
    return {CastTarget::kText, sizes.empty() ? std::nullopt : std::optional(sizes[0])};
  if (name.contains("blob")) return {CastTarget::kBytes};
  if (name.contains("real") || name.contains("floa") || name.contains("doub"))
    return {CastTarget::kReal};
  if (name.starts_with("dec") || name.starts_with("num"))
    return {CastTarget::kDecimal,
            sizes.empty() ? std::nullopt : std::optional(sizes.size() == 1 ? 0 : sizes[1]),
            sizes.empty() ? std::nullopt : std::optional(sizes[0])};
  if (name.starts_with("bool")) return {CastTarget::kBoolean};
  return {name.starts_with("date") || name.starts_with("time") ? CastTarget::kTime
                                                               : CastTarget::kUnknown};
}

bool is_same_expression(const Tree& tree, const Node& first, const Node& second) {
  const Node &a = first.bare(), &b = second.bare();
  if (a.kind != b.kind || a.levels != b.levels || a.is_negated != b.is_negated ||
      a.is_distinct != b.is_distinct || a.parts.size() != b.parts.size())
    return false;
  if (a.kind == Node::kColumn && a.attribute != nullptr)
    return a.attribute == b.attribute && a.table == b.table;
  if (a.kind == Node::kString || a.kind == Node::kBlob || a.kind == Node::kQuery)
    return tree.text_of(a) == tree.text_of(b);
  return equal_ignoring_case(tree.word_of(a).text, tree.word_of(b).text) &&
         std::ranges::equal(a.parts, b.parts, [&](const Node* x, const Node* y) {
           return is_same_expression(tree, *x, *y);
         });
}

bool is_topic_column(const Node& node, int column) {
  return node.kind == Node::kColumn && node.attribute != nullptr &&
         node.attribute->topic_column == column && node.table != nullptr && node.table->is_topic;
}

bool is_repeatable(const Tree& tree, const Node& node) {
  return node.kind != Node::kQuery && !tree.is_call(node, {"random", "randomblob"}) &&
         std::ranges::all_of(node.parts, [&](const Node* n) { return is_repeatable(tree, *n); });
}

bool reads_beyond(const Node& node, const Node* table) {
  if (node.kind == Node::kColumn) return node.attribute != nullptr && node.table != table;
  return std::ranges::any_of(node.parts, [&](const Node* n) { return reads_beyond(*n, table); });
}

bool is_truth_value(const Tree& tree, const Node& node) {
  const Node& inner = node.without_collation();
  return inner.kind == Node::kColumn && inner.attribute == nullptr &&
         tree.word_of(inner).is_any({"true", "false"});
}

}  // namespace taffrail::query
