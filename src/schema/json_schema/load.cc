// Builds the model from the documents, and checks each keyword on the way. Schemas wait in a queue,
// so a long chain of references needs no stack.
#include <fmt/core.h>

#include <algorithm>

#include "schema/json_layout.h"
#include "schema/json_schema/documents.h"
#include "schema/json_schema/model.h"
#include "schema/json_schema/text.h"

namespace taffrail::schema::json_schema {
namespace {

/// A step of loading is a byte of a document, a key, a URI or a pattern's memory.
constexpr size_t kLoadStepsMax = 32_MiB;
constexpr size_t kBoundDigitsMax = 400;

constexpr std::pair<std::string_view, Kind> kTypeNames[] = {
    {"null", Kind::kNull},     {"boolean", Kind::kBoolean}, {"string", Kind::kString},
    {"number", Kind::kNumber}, {"integer", Kind::kNumber},  {"array", Kind::kArray},
    {"object", Kind::kObject}};

uint64_t hash_of_text(std::string_view text) {
  uint64_t hash = 0xcbf29ce484222325;  // FNV-1a.
  for (const char c : text) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  return hash;
}

/// After an error, the readers of keywords return harmless values, and run() reports the error.
class Loader {
 public:
  explicit Loader(Model& model) : model_(model) {}

  Result<> run(json::Value root, std::span<const Dependency> dependencies) {
    TRY(documents_.add("", std::move(root)));
    own_size_ = documents_.size();
    for (const Dependency& dependency : dependencies) {
      if (!budget_.spend(dependency.text.size())) break;
      Result<json::Value> parsed = parse_canonical(dependency.text);
      if (!parsed) return fail(parsed.error(), "the reference " + excerpt(dependency.name));
      TRY(documents_.add(dependency.name, *std::move(parsed)));
    }
    loaded_.resize(documents_.size());
    anything_ = &add({});
    nothing_ = &add(of_kind(Kind::kNothing));
    model_.root = schema(0);
    for (; !queue_.empty() && !error_ && !budget_.exceeded(); queue_.pop_front()) {
      at_ = queue_.front();
      fill(*loaded_[at_]);
    }
    if (budget_.exceeded())
      return fail(Errc::kTooLarge,
                  fmt::format("the references, patterns and nested branches of the schema take "
                              "more than {} steps to load",
                              kLoadStepsMax));
    if (!error_) shorten_references();
    if (error_) return std::unexpected(*error_);
    at_ = 0;
    if (const auto title = text("title")) model_.title = *title;
    return {};
  }

 private:
  static Node of_kind(Kind kind, std::vector<const Node*> parts = {}) {
    Node node;
    node.kind = kind;
    node.parts = std::move(parts);
    return node;
  }
  Node& add(Node node) {
    node.id = static_cast<uint32_t>(model_.nodes.size());
    return model_.nodes.emplace_back(std::move(node));
  }
  /// A combination that the text only implies. A single part stands for itself in a kAllOf.
  Node combine(Kind kind, std::vector<Node> parts) {
    if (kind == Kind::kAllOf && parts.size() <= 1)
      return parts.empty() ? Node() : std::move(parts[0]);
    Node whole = of_kind(kind);
    for (Node& part : parts) {
      whole.parts.push_back(&add(std::move(part)));
      whole.distinct.push_back({whole.parts.back(), uint64_t(whole.parts.back()->kind)});
    }
    return whole;
  }

  void refuse(Place place, std::string_view problem, Errc code = Errc::kInvalid) {
    if (!error_) error_ = {code, fmt::format("{} {}", documents_.where(place), problem)};
  }
  bool expect(Place place, bool holds, std::string_view wanted) {
    if (!holds && !error_)
      refuse(place, fmt::format("must be {}, but is {}", wanted, excerpt(value(place).text())));
    return holds;
  }

  // These read a keyword of the schema at `at_`, if the schema's draft has it.
  const json::Value& value(Place place) const { return documents_.value(place); }
  Draft draft() const { return documents_.draft(at_); }
  std::optional<Place> find(std::string_view keyword, Draft since = Draft::k4) {
    const auto found = draft() >= since ? documents_.member(at_, keyword) : std::nullopt;
    if (found) ++keywords_found_;
    return found;
  }
  const std::string* text(std::string_view keyword, Draft since = Draft::k4) {
    const auto found = find(keyword, since);
    if (!found || !expect(*found, value(*found).string() != nullptr, "a string")) return nullptr;
    return value(*found).string();
  }
  bool flag(std::string_view keyword) {
    const auto found = find(keyword);
    return found && expect(*found, value(*found).boolean() != nullptr, "true or false") &&
           *value(*found).boolean();
  }
  std::vector<Place> members(std::string_view keyword, Draft since = Draft::k4) {
    const auto found = find(keyword, since);
    if (!found || !expect(*found, value(*found).object() != nullptr, "an object")) return {};
    return documents_.children(*found);
  }
  const Node* subschema(std::string_view keyword, Draft since = Draft::k4) {
    const auto found = find(keyword, since);
    return found ? schema(*found) : nullptr;
  }
  const Node* subschema_unless_true(std::string_view keyword) {
    const auto found = find(keyword);
    return found && value(*found) != json::Value(true) ? schema(*found) : nullptr;
  }

  // These read the value at a place.
  const Node* schema(Place place) {
    if (const bool* allowed = value(place).boolean()) return *allowed ? anything_ : nothing_;
    if (!expect(place, value(place).object() != nullptr, "a schema (an object, true or false)"))
      return anything_;
    if (loaded_[place] == nullptr) {
      if (value(place).object()->empty()) return anything_;
      loaded_[place] = &add({});
      queue_.push_back(place);
    }
    return loaded_[place];
  }
  std::vector<Place> items(Place place) {
    if (!expect(place, value(place).array() != nullptr, "an array")) return {};
    return documents_.children(place);
  }
  Names names(Place place) {
    Names all;
    for (const Place item : items(place))
      if (expect(item, value(item).string() != nullptr, "a string"))
        all.insert(*value(item).string());
    return all;
  }
  Decimal number(Place place, size_t digits_max) {
    if (!expect(place, value(place).number() != nullptr, "a number")) return {};
    Decimal read = Decimal::parse(value(place).number()->text);
    if (read.digits.size() > digits_max)
      refuse(place, fmt::format("has more than {} significant digits", digits_max),
             Errc::kTooLarge);
    return read;
  }
  std::string key(Place place) {
    std::string made = budget_.exceeded() ? "" : key_of(value(place));
    budget_.spend(made.size());
    return made;
  }
  const Pattern* pattern(Place place, const std::string& expression) {
    if (const auto known = model_.patterns.find(expression); known != model_.patterns.end())
      return &known->second;
    Result<Pattern> compiled = Pattern::compile(expression, budget_);
    if (compiled) return &model_.patterns.emplace(expression, *std::move(compiled)).first->second;
    refuse(place, "is not a regular expression: it " + compiled.error().message);
    return nullptr;
  }

  void fill(Node& node) {
    // A dependency was checked when it was registered, so only what is used of it is loaded.
    if (at_ < own_size_)
      for (const std::string_view keyword : {"$defs", "definitions"})
        for (const Place definition : members(keyword)) schema(definition);
    for (const std::string_view keyword : {"$schema", "title", "description"}) text(keyword);
    text(draft() == Draft::k4 ? "id" : "$id");
    std::vector<Node> parts;
    read_references(parts);
    if (parts.empty() || draft() >= Draft::k2019) {
      read_types(parts);
      read_values(parts);
      read_combinations(parts);
    }
    const uint32_t id = node.id;
    node = combine(Kind::kAllOf, std::move(parts));
    node.id = id;
    node.has_default = find("default").has_value();
    const auto connect_type = find("connect.type");
    node.connect_bytes = connect_type && value(*connect_type) == json::Value("bytes");
    node.notation = JsonLayout::declared_by(value(at_));
  }

  void read_references(std::vector<Node>& parts) {
    for (const auto& [keyword, since] : {std::pair("$ref", Draft::k4),
                                         {"$recursiveRef", Draft::k2019},
                                         {"$dynamicRef", Draft::k2020}}) {
      const std::string* reference = text(keyword, since);
      if (reference == nullptr) continue;
      const std::optional<Place> target = documents_.resolve(at_, *reference);
      Node& node = parts.emplace_back(of_kind(Kind::kRef, {target ? schema(*target) : anything_}));
      // A dynamic reference is compared by its static target, which may not be the one that
      // applies.
      if (since != Draft::k4) {
        node.kind = Kind::kAllOf;
        node.distinct = {{node.parts[0], 0}};
        node.unchecked = true;
      }
      if (!target)
        refuse(*find(keyword),
               fmt::format("refers to \"{}\", which {}", excerpt(*reference, 200),
                           reference->starts_with('#')
                               ? "does not exist in the schema"
                               : "is neither in the schema nor in its references; a $ref is never "
                                 "fetched, so register that schema and name it as a reference"));
    }
  }

  /// Points each kRef at a node that is no kRef.
  void shorten_references() {
    for (Place place = 0; place < loaded_.size(); ++place) {
      if (loaded_[place] == nullptr) continue;
      std::vector<uint32_t> chain;
      const Node* end = loaded_[place];
      for (; end->kind == Kind::kRef; end = end->parts[0]) {
        if (chain.size() > model_.nodes.size())
          return refuse(place, "leads to a cycle of references that contains no schema");
        chain.push_back(end->id);
      }
      for (const uint32_t id : chain) model_.nodes[id].parts[0] = end;
    }
    // What remains are the references that stand beside other keywords.
    for (Node& node : model_.nodes)
      if (node.kind == Kind::kRef) node.parts[0] = &node.parts[0]->resolved();
  }

  /// Keywords for a type that `type` excludes have no effect, and are only checked.
  void read_types(std::vector<Node>& parts) {
    const auto type = find("type");
    for (const Kind kind : {Kind::kString, Kind::kNumber, Kind::kArray, Kind::kObject}) {
      const size_t before = keywords_found_;
      Node node = read_kind(kind);
      if (!type && keywords_found_ > before) parts.push_back(std::move(node));
    }
    if (!type) return;
    const bool is_list = value(*type).array() != nullptr;
    std::vector<Node> choices;
    Names seen;
    for (const Place place : is_list ? items(*type) : std::vector{*type}) {
      const std::string* name = value(place).string();
      const auto* known = std::ranges::find_if(
          kTypeNames, [&](const auto& row) { return name != nullptr && *name == row.first; });
      if (!expect(place, known != std::end(kTypeNames),
                  "null, boolean, string, number, integer, array or object, as a string") ||
          !seen.insert(*name).second)
        continue;
      choices.push_back(read_kind(known->second));
      choices.back().typed = true;
      choices.back().integer = *name == "integer";
    }
    parts.push_back(combine(is_list ? Kind::kAnyOf : Kind::kAllOf, std::move(choices)));
  }

  Node read_kind(Kind kind) {
    Node node = of_kind(kind);
    if (kind == Kind::kString) {
      if (const std::string* expression = text("pattern"))
        node.pattern = pattern(*find("pattern"), *expression);
      node.unchecked = text("format") != nullptr;
    } else if (kind == Kind::kNumber) {
      if (const auto found = find("multipleOf")) {
        node.multiple_of = std::make_unique<Decimal>(number(*found, Decimal::kDivisorDigitsMax));
        expect(*found, *node.multiple_of > Decimal(), "greater than 0");
      }
    } else if (kind == Kind::kArray) {
      read_array(node);
    } else if (kind == Kind::kObject) {
      read_object(node);
    }
    for (const BoundRule& rule : kBoundRules)
      if (rule.kind == kind) read_bound(rule, node);
    return node;
  }

  void read_bound(const BoundRule& rule, Node& node) {
    if (rule.counts_matches && (node.contains == nullptr || draft() < Draft::k2019)) return;
    std::optional<Place> found = find(rule.keyword);
    // In draft 4, a flag makes `maximum` or `minimum` exclusive.
    if (rule.exclusive && draft() == Draft::k4)
      found = flag(rule.keyword) ? find(rule.upper ? "maximum" : "minimum") : std::nullopt;
    if (!found) {
      if (rule.counts_matches && !rule.upper) node.bounds.push_back({&rule, Decimal::parse("1")});
      return;
    }
    const Decimal limit = number(*found, kBoundDigitsMax);
    if (rule.kind != Kind::kNumber)
      expect(*found, limit.is_integer() && !limit.negative, "a whole number that is not negative");
    node.bounds.push_back({&rule, limit});
  }

  void read_array(Node& node) {
    const bool is_2020 = draft() == Draft::k2020;
    const auto tuple = find(is_2020 ? "prefixItems" : "items");
    node.tuple = tuple && (is_2020 || value(*tuple).array() != nullptr);
    if (node.tuple)
      for (const Place item : items(*tuple)) node.parts.push_back(schema(item));
    else
      node.items = subschema("items");
    if (node.tuple || !is_2020)
      node.additional = subschema_unless_true(is_2020 ? "items" : "additionalItems");
    node.unevaluated = subschema("unevaluatedItems", Draft::k2019);
    node.contains = subschema("contains", Draft::k6);
    node.unique = flag("uniqueItems");
  }

  void read_object(Node& node) {
    node.members = std::make_unique<Members>();
    Members& all = *node.members;
    for (const Place place : members("properties"))
      all.properties[documents_.name(place)] = schema(place);
    if (const auto required = find("required")) all.required = names(*required);
    for (const Place place : members("patternProperties")) {
      const Pattern* compiled = pattern(place, documents_.name(place));
      all.patterns.emplace_back(compiled, schema(place));
    }
    for (const Place place : members("dependencies")) {
      if (value(place).array() != nullptr)
        all.dependent_names[documents_.name(place)] = names(place);
      else
        all.dependent_schemas[documents_.name(place)] = schema(place);
    }
    for (const Place place : members("dependentRequired", Draft::k2019))
      all.dependent_names[documents_.name(place)] = names(place);
    for (const Place place : members("dependentSchemas", Draft::k2019))
      all.dependent_schemas[documents_.name(place)] = schema(place);
    all.names = subschema("propertyNames", Draft::k6);
    node.additional = subschema_unless_true("additionalProperties");
    node.unevaluated = subschema("unevaluatedProperties", Draft::k2019);
  }

  void read_values(std::vector<Node>& parts) {
    if (const auto found = find("const", Draft::k6))
      parts.emplace_back(of_kind(Kind::kConst)).values = {key(*found)};
    if (const auto found = find("enum")) {
      Names keys;
      for (const Place item : items(*found)) keys.insert(key(item));
      parts.emplace_back(of_kind(Kind::kEnum)).values.assign(keys.begin(), keys.end());
    }
  }

  void read_combinations(std::vector<Node>& parts) {
    for (const auto& [keyword, kind] :
         {std::pair("allOf", Kind::kAllOf), {"anyOf", Kind::kAnyOf}, {"oneOf", Kind::kOneOf}}) {
      const auto found = find(keyword);
      if (!found) continue;
      Node& node = parts.emplace_back(of_kind(kind));
      Names seen;
      for (const Place item : items(*found)) {
        node.parts.push_back(schema(item));
        if (const auto [it, is_new] = seen.insert(key(item)); is_new)
          node.distinct.push_back({node.parts.back(), hash_of_text(*it)});
      }
    }
    if (const Node* subject = subschema("not")) parts.push_back(of_kind(Kind::kNot, {subject}));
    std::vector<const Node*> conditional;
    for (const std::string_view keyword : {"if", "then", "else"}) {
      const Node* part = subschema(keyword, Draft::k7);
      conditional.push_back(part != nullptr ? part : anything_);
    }
    if (find("if", Draft::k7)) parts.push_back(of_kind(Kind::kIf, std::move(conditional)));
  }

  Model& model_;
  Budget budget_{kLoadStepsMax};
  Documents documents_{budget_};
  size_t own_size_ = 0;        ///< The places below this number are in the schema itself.
  std::vector<Node*> loaded_;  ///< Indexed by place.
  std::deque<Place> queue_;
  const Node* anything_ = nullptr;
  const Node* nothing_ = nullptr;
  Place at_ = 0;
  size_t keywords_found_ = 0;
  std::optional<Error> error_;
};

}  // namespace

Result<> load(json::Value root, std::span<const Dependency> dependencies, Model& model) {
  return Loader(model).run(std::move(root), dependencies);
}

}  // namespace taffrail::schema::json_schema
