// Builds the types of a schema from its JSON. The depth of the JSON bounds the recursion.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/text/strings.h"
#include "schema/avro/avro.h"
#include "schema/avro/document.h"
#include "schema/avro/written_out.h"

namespace taffrail::schema::avro {
namespace {

constexpr size_t kNameSizeMax = 1024;
constexpr size_t kAwaitedTypesMax = 1000;
/// Each use of a short name repeats its namespace, so the size of the text does not bound this sum.
constexpr ByteCount kAllNamesSizeMax = 16_MiB;

constexpr std::string_view kReservedInTypes[] = {
    "type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"};
constexpr std::string_view kReservedInFields[] = {"type",    "name",    "doc",
                                                  "aliases", "default", "order"};

json::Object properties_of(const json::Value& object, std::span<const std::string_view> reserved) {
  json::Object properties;
  for (const json::Member& member : *object.object())
    if (std::ranges::find(reserved, member.first) == reserved.end()) properties.push_back(member);
  return properties;
}

/// Java treats an attribute of another kind as absent.
std::optional<std::string> text_of(const json::Value& object, std::string_view attribute) {
  const json::Value* value = object.find(attribute);
  if (value == nullptr || value->string() == nullptr) return std::nullopt;
  return *value->string();
}

/// Java allows the letters of all scripts, so everything beyond ASCII counts as a letter.
bool is_valid_name(std::string_view name) {
  const auto is_allowed = [](char c) { return is_alphanumeric(c, "_") || (c & 0x80) != 0; };
  return !name.empty() && !is_digit(name[0]) && std::ranges::all_of(name, is_allowed);
}

/// A normalized text repeats a referenced type with its properties in another order.
bool is_same_json(json::Value first, json::Value second) {
  sort_members(first);
  sort_members(second);
  return first == second;
}

bool repeats_definition(const Node& first, const Node& second);

/// All uses of a name share one node, so the recursion ends at named types.
bool is_same_type(const Node* first, const Node* second) {
  return first == second || (!is_named(first->kind) && repeats_definition(*first, *second));
}

bool is_same_field(const Field& first, const Field& second) {
  return first.name == second.name && is_same_type(first.type, second.type) &&
         first.order == second.order && is_same_json(first.properties, second.properties) &&
         first.default_value.has_value() == second.default_value.has_value() &&
         (!first.default_value || is_same_json(*first.default_value, *second.default_value));
}

/// Java lets a type be defined again in the same way. It keeps the docs and the aliases of the
/// first definition, and does not compare them.
bool repeats_definition(const Node& first, const Node& second) {
  return first.kind == second.kind && first.symbols == second.symbols &&
         first.default_symbol == second.default_symbol && first.size_bytes == second.size_bytes &&
         is_same_json(first.properties, second.properties) &&
         is_same_type(first.element, second.element) &&
         std::ranges::equal(first.branches, second.branches, is_same_type) &&
         std::ranges::equal(first.fields, second.fields, is_same_field);
}

/// Whether a text that defines each named type at its first use has at most `levels` of JSON.
bool fits_levels(const Node& type, size_t levels, std::set<uint32_t>& defined) {
  if (is_primitive(type.kind) || !defined.insert(type.id).second) return true;
  const size_t own = type.kind == Kind::kRecord ? 3 : 1;
  const auto fits = [&](const Node* part) { return fits_levels(*part, levels - own, defined); };
  return own <= levels && (type.element == nullptr || fits(type.element)) &&
         std::ranges::all_of(type.branches, fits) &&
         std::ranges::all_of(type.fields, fits, &Field::type);
}

Result<> check_written_depth(const Node& root) {
  if (std::set<uint32_t> defined; fits_levels(root, kDocumentDepthMax, defined)) return {};
  return fail(
      Errc::kTooLarge,
      fmt::format("with each type defined at its first use, the schema is more than {} levels deep",
                  kDocumentDepthMax));
}

class Parser {
 public:
  Result<> add_dependency(std::string_view text) {
    origin_ = Origin::kInsideDependency;
    types_.nodes[TRY(parse_document(text))->id].origin = Origin::kTopOfDependency;
    return {};
  }

  Result<Types> finish(std::string_view text) {
    origin_ = Origin::kOwn;
    types_.root = TRY(parse_document(text));
    if (has_early_uses_) TRY(check_moved_definitions());
    return std::move(types_);
  }

 private:
  Result<const Node*> parse_document(std::string_view text) {
    const Node* root = TRY(parse_type(TRY(read_document(text)), ""));
    if (!awaited_.empty()) return std::unexpected(awaited_.begin()->second.if_missing);
    return root;
  }

  /// The canonical text moves each definition to its first use, which must not change a meaning.
  Result<> check_moved_definitions() const {
    for (const std::string& name : passed_over_)
      if (named_.contains(name))
        return refuse(
            fmt::format("the name \"{}\" may also mean \"{}\"; give both types a namespace",
                        excerpt(simple_name_of(name)), excerpt(name)));
    return check_written_depth(*types_.root);
  }

  std::unexpected<Error> refuse(std::string_view problem, Errc code = Errc::kInvalid) const {
    if (outermost_ == nullptr) return fail(code, std::string(problem));
    Path path;
    for (size_t i = open_fields_.size(); i-- > 0;) path.prepend_field(open_fields_[i]);
    return fail(code, fmt::format("{}: {}", path.text(*outermost_), problem));
  }

  Result<> check_size(std::string_view name) {
    if (name.size() > kNameSizeMax)
      return refuse(
          fmt::format("the name \"{}\" has more than {} bytes", excerpt(name), kNameSizeMax),
          Errc::kTooLarge);
    names_size_ += name.size();
    if (names_size_ > kAllNamesSizeMax)
      return refuse(fmt::format("the full names in the schema have more than {} bytes in all",
                                kAllNamesSizeMax),
                    Errc::kTooLarge);
    return {};
  }

  Result<> check_name(std::string_view name, std::string_view what) const {
    if (is_valid_name(name)) return {};
    return refuse(
        fmt::format("\"{}\" is not a valid {}: use letters, digits and underscores, and "
                    "do not begin with a digit",
                    excerpt(name), what));
  }

  /// Namespaces are not checked, because registries hold many that have hyphens.
  Result<std::string> qualify(std::string_view name, std::string_view space) {
    if (name.contains('.')) space = namespace_of(name);
    std::string full(space);
    full.append(space.empty() ? "" : ".").append(simple_name_of(name));
    TRY(check_size(full));
    return full;
  }

  Node& add_node(Kind kind, std::string_view name) {
    Node& node = types_.nodes.emplace_back();
    node.kind = kind;
    node.origin = origin_;
    node.id = static_cast<uint32_t>(types_.nodes.size() - 1);
    node.name = name;
    node.wrapper = "{";
    json::write_string(node.wrapper, name);
    node.wrapper += ':';
    return node;
  }

  Result<> add_position(Node& node, const std::string& member, std::string_view what) const {
    if (node.positions.try_emplace(member, node.positions.size()).second) return {};
    return refuse(fmt::format("the {} \"{}\" occurs twice", what, excerpt(member)));
  }

  Result<const Node*> parse_type(const json::Value& value, std::string_view space) {
    if (const std::string* name = value.string()) return look_up(*name, space);
    if (const json::Array* branches = value.array()) return parse_union(*branches, space);
    if (value.object() == nullptr)
      return refuse(fmt::format("a type is a string, an object or an array, not {}{}",
                                value.kind_name(), value.is_null() ? "; write \"null\"" : ""));
    const std::optional<std::string> word = text_of(value, "type");
    if (!word) return refuse("a type needs the attribute \"type\", whose value is a string");
    const std::optional<Kind> kind = *word == "error" ? Kind::kRecord : kind_of(*word);
    if (!kind || kind == Kind::kUnion) return look_up(*word, space);
    if (is_named(*kind)) return parse_named(value, *kind, space);

    Node& node = add_node(*kind, *word);
    node.properties = properties_of(value, kReservedInTypes);
    if (is_primitive(*kind)) return &node;
    const std::string_view attribute = kind == Kind::kArray ? "items" : "values";
    const json::Value* element = value.find(attribute);
    if (element == nullptr)
      return refuse(fmt::format("the {} needs the attribute \"{}\"", *word, attribute));
    node.element = TRY(parse_type(*element, space));
    return &node;
  }

  Result<const Node*> look_up(const std::string& name, std::string_view space) {
    const std::optional<Kind> kind = kind_of(name);
    if (kind && is_primitive(*kind)) {
      const Node*& shared = named_[name];
      if (shared == nullptr) shared = &add_node(*kind, name);
      return shared;
    }
    const std::string full = TRY(qualify(name, space));
    // A type without a namespace can be named from within a namespace. Java does not resolve
    // ".Name", and its canonical text could name another type.
    for (const std::string* candidate : {name.starts_with('.') ? &name : &full, &name})
      if (const auto found = named_.find(*candidate); found != named_.end()) {
        if (*candidate != full) passed_over_.insert(full);
        return found->second;
      }
    if (kind && kind != Kind::kUnion)
      return refuse(
          fmt::format(R"("{0}" alone is not a type; write {{"type": "{0}", ...}})", name));
    return await(name.starts_with('.') ? name : full);
  }

  Result<const Node*> await(const std::string& name) {
    if (const auto found = awaited_.find(name); found != awaited_.end()) return found->second.node;
    if (awaited_.size() == kAwaitedTypesMax)
      return refuse(
          fmt::format("more than {} types are used before their definitions", kAwaitedTypesMax),
          Errc::kTooLarge);
    has_early_uses_ = true;
    const auto missing = refuse(fmt::format(
        "the type \"{}\" is not defined; define it, or add a reference to it", excerpt(name)));
    Node& node = add_node(Kind::kRecord, name);
    awaited_.emplace(name, Awaited{&node, missing.error()});
    return &node;
  }

  Node& node_to_define(Kind kind, const std::string& name) {
    const auto awaited = awaited_.extract(name);
    if (awaited.empty()) return add_node(kind, name);
    awaited.mapped().node->kind = kind;
    return *awaited.mapped().node;
  }

  Result<const Node*> parse_union(const json::Array& branches, std::string_view space) {
    Node& node = add_node(Kind::kUnion, word_of(Kind::kUnion));
    for (const json::Value& value : branches) {
      if (value.array() != nullptr) return refuse("a union cannot directly contain a union");
      const Node* branch = TRY(parse_type(value, space));
      TRY(add_position(node, branch->name, "union's branch"));
      node.branches.push_back(branch);
    }
    return &node;
  }

  Result<const Node*> parse_named(const json::Value& value, Kind kind, std::string_view space) {
    const std::optional<std::string> name = text_of(value, "name");
    if (!name) return refuse(fmt::format("the {} needs the attribute \"name\"", word_of(kind)));
    const std::optional<std::string> own_space = text_of(value, "namespace");
    Node& node = node_to_define(kind, TRY(qualify(*name, own_space ? *own_space : space)));
    TRY(check_name(simple_name_of(node.name), "name of a type"));
    if (const std::optional<Kind> taken = kind_of(node.name); taken && is_primitive(*taken))
      return refuse(fmt::format("\"{}\" is the name of a primitive type", node.name));

    const Node* const outer = outermost_;
    if (outer == nullptr) outermost_ = &node;
    node.doc = text_of(value, "doc");
    node.aliases = TRY(parse_aliases(value, namespace_of(node.name)));
    node.properties = properties_of(value, kReservedInTypes);
    if (kind == Kind::kEnum) TRY(parse_symbols(value, node));
    if (kind == Kind::kFixed) TRY(parse_size(value, node));
    const Node* defined = named_.try_emplace(node.name, &node).first->second;
    const auto defined_twice = [&] {
      return refuse(fmt::format("the type \"{}\" is already defined; use its name instead",
                                excerpt(node.name)));
    };
    // A definition cannot equal the one that it is a part of.
    if (!open_types_.insert(defined->id).second) return defined_twice();
    // The canonical text has only the name in place of a repeated definition.
    if (defined != &node && !space.empty() && !node.name.contains('.') &&
        named_.contains(fmt::format("{}.{}", space, node.name)))
      return refuse(
          fmt::format("the type \"{0}\" cannot be used here, where its name means \"{1}.{0}\"; "
                      "give it a namespace",
                      excerpt(node.name), excerpt(space)));
    if (kind == Kind::kRecord) TRY(parse_fields(value, node));
    if (defined != &node && !repeats_definition(*defined, node)) return defined_twice();
    open_types_.erase(defined->id);
    outermost_ = outer;
    return defined;
  }

  /// The aliases of a field have no namespace.
  Result<std::vector<std::string>> parse_aliases(const json::Value& owner,
                                                 std::optional<std::string_view> space) {
    std::vector<std::string> aliases;
    const json::Value* list = owner.find("aliases");
    if (list == nullptr) return aliases;
    if (list->array() == nullptr) return refuse("\"aliases\" must be an array of strings");
    std::set<std::string> seen;
    for (const json::Value& item : *list->array()) {
      if (item.string() == nullptr) return refuse("\"aliases\" must be an array of strings");
      std::string alias = *item.string();
      if (space)
        alias = TRY(qualify(alias, *space));
      else
        TRY(check_size(alias));
      if (seen.insert(alias).second) aliases.push_back(std::move(alias));
    }
    return aliases;
  }

  Result<> parse_symbols(const json::Value& value, Node& node) {
    const json::Value* symbols = value.find("symbols");
    if (symbols == nullptr || symbols->array() == nullptr)
      return refuse("the enum needs the attribute \"symbols\", an array of strings");
    for (const json::Value& symbol : *symbols->array()) {
      if (symbol.string() == nullptr)
        return refuse(fmt::format("a symbol is a string, not {}", symbol.kind_name()));
      TRY(check_size(*symbol.string()));
      TRY(check_name(*symbol.string(), "symbol"));
      TRY(add_position(node, *symbol.string(), "symbol"));
      node.symbols.push_back(*symbol.string());
    }
    node.default_symbol = text_of(value, "default");
    if (node.default_symbol && !node.position_of(*node.default_symbol))
      return refuse(fmt::format("the enum's default \"{}\" is not among its symbols",
                                excerpt(*node.default_symbol)));
    std::erase_if(node.properties, [](const json::Member& m) { return m.first == "default"; });
    return {};
  }

  Result<> parse_size(const json::Value& value, Node& node) const {
    const json::Value* size = value.find("size");
    const int64_t bytes = size == nullptr ? -1 : size->integer().value_or(-1);
    if (bytes < 0 || bytes > INT32_MAX)
      return refuse("the fixed needs the attribute \"size\", a whole number from 0 to 2147483647");
    node.size_bytes = static_cast<uint32_t>(bytes);
    return {};
  }

  Result<> parse_fields(const json::Value& value, Node& node) {
    node.is_error = text_of(value, "type") == "error";
    const json::Value* fields = value.find("fields");
    if (fields == nullptr || fields->array() == nullptr)
      return refuse("the record needs the attribute \"fields\", an array");
    for (const json::Value& item : *fields->array()) {
      Field field;
      std::optional<std::string> name = text_of(item, "name");
      if (!name)
        return refuse(fmt::format("field {} must be an object with the attribute \"name\"",
                                  node.fields.size() + 1));
      field.name = *std::move(name);
      TRY(check_size(field.name));
      TRY(check_name(field.name, "name of a field"));
      TRY(add_position(node, field.name, "field"));
      open_fields_.push_back(field.name);
      TRY(parse_field(item, namespace_of(node.name), field));
      open_fields_.pop_back();
      node.fields.push_back(std::move(field));
    }
    return {};
  }

  Result<> parse_field(const json::Value& value, std::string_view space, Field& field) {
    const json::Value* type = value.find("type");
    if (type == nullptr) return refuse("the field needs the attribute \"type\"");
    field.type = TRY(parse_type(*type, space));
    field.doc = text_of(value, "doc");
    field.aliases = TRY(parse_aliases(value, std::nullopt));
    field.properties = properties_of(value, kReservedInFields);
    if (value.find("order") != nullptr) {
      std::string order = lower_case(text_of(value, "order").value_or(""));
      field.order = order == "descending" ? "descending" : order == "ignore" ? "ignore" : "";
      if (field.order.empty() && order != "ascending")
        return refuse(R"("order" must be "ascending", "descending" or "ignore")");
    }
    const json::Value* given = value.find("default");
    if (given == nullptr) return {};
    const bool is_real = field.type->kind == Kind::kFloat || field.type->kind == Kind::kDouble;
    field.default_value = is_real && given->string() ? as_javas_real(*given->string()) : *given;
    if (!field.default_value)
      return refuse(fmt::format("the default \"{}\" is not a number", excerpt(*given->string())));
    return {};
  }

  Types types_;
  Origin origin_ = Origin::kOwn;
  /// Named types by full name, and the primitive types without properties.
  std::map<std::string, const Node*> named_;
  struct Awaited {
    Node* node;
    Error if_missing;
  };
  /// The types that have been used, and are not defined yet.
  std::map<std::string, Awaited> awaited_;
  bool has_early_uses_ = false;
  std::set<uint32_t> open_types_;  ///< The ids of the named types that are being read.
  /// The full names that were undefined when their short form was taken for a type without a
  /// namespace.
  std::set<std::string> passed_over_;
  ByteCount names_size_ = 0;
  // The place for errors: the outermost named type that is being read, and the fields within it.
  const Node* outermost_ = nullptr;
  std::vector<std::string> open_fields_;
};

}  // namespace

Result<Types> parse_types(std::string_view text, std::span<const Dependency> dependencies) {
  Parser parser;
  std::set<std::string_view> seen;  // Two references may name the same schema.
  for (const Dependency& dependency : dependencies) {
    if (!seen.insert(dependency.text).second) continue;
    if (const Result<> added = parser.add_dependency(dependency.text); !added)
      return fail(added.error(), fmt::format("in the reference \"{}\"", excerpt(dependency.name)));
  }
  return parser.finish(text);
}

Result<WrittenOut> write_out(std::string_view text, std::span<const Dependency> dependencies) {
  Types types = TRY(parse_types(text, dependencies));
  TRY(check_written_depth(*types.root));
  for (Node& node : types.nodes) node.origin = Origin::kOwn;
  return WrittenOut{write_schema(types, false), write_schema(types, true)};
}

}  // namespace taffrail::schema::avro
