// A JSON Schema as a graph, which serves both comparison and validation.
//
// Each node has a single kind, as in Confluent's registry, whose verdicts depend on this shape. A
// schema that combines kinds, such as `type` with `enum`, becomes a kAllOf of its parts, and a list
// of types becomes a kAnyOf.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "schema/json_schema/decimal.h"
#include "schema/json_schema/pattern.h"
#include "schema/notation.h"
#include "schema/schema.h"

namespace taffrail::schema::json_schema {

enum class Kind : uint8_t {
  kAnything,
  kNothing,
  kNull,
  kBoolean,
  kString,
  kNumber,
  kArray,
  kObject,
  kConst,
  kEnum,
  kNot,
  kIf,
  kRef,
  kAllOf,
  kAnyOf,
  kOneOf,
};

/// A keyword that limits a number, a length or a count.
struct BoundRule {
  std::string_view keyword;
  std::string_view stem;  ///< Confluent's rules for it are STEM_ADDED, STEM_INCREASED and so on.
  Kind kind;
  bool upper;
  bool exclusive = false;
  bool counts_matches = false;  ///< It limits the items that match `contains`.
};

inline constexpr BoundRule kBoundRules[] = {
    {"maximum", "MAXIMUM", Kind::kNumber, true},
    {"minimum", "MINIMUM", Kind::kNumber, false},
    {"exclusiveMaximum", "EXCLUSIVE_MAXIMUM", Kind::kNumber, true, true},
    {"exclusiveMinimum", "EXCLUSIVE_MINIMUM", Kind::kNumber, false, true},
    {"maxLength", "MAX_LENGTH", Kind::kString, true},
    {"minLength", "MIN_LENGTH", Kind::kString, false},
    {"maxItems", "MAX_ITEMS", Kind::kArray, true},
    {"minItems", "MIN_ITEMS", Kind::kArray, false},
    {"maxContains", "MAX_CONTAINS", Kind::kArray, true, false, true},
    {"minContains", "MIN_CONTAINS", Kind::kArray, false, false, true},
    {"maxProperties", "MAX_PROPERTIES", Kind::kObject, true},
    {"minProperties", "MIN_PROPERTIES", Kind::kObject, false},
};

struct Bound {
  const BoundRule* rule;
  Decimal limit;
};

struct Node;
using Names = std::set<std::string, std::less<>>;
using NamedNodes = std::map<std::string, const Node*, std::less<>>;

struct Members {
  NamedNodes properties;
  Names required;
  std::vector<std::pair<const Pattern*, const Node*>> patterns;
  std::map<std::string, Names, std::less<>> dependent_names;
  NamedNodes dependent_schemas;
  const Node* names = nullptr;  ///< `propertyNames`.
};

struct Branch {
  const Node* node;
  uint64_t hash;  ///< A hash of its text, which suggests its counterpart in another schema.
};

/// A pointer is null if its keyword is absent.
struct Node {
  /// The node that a kRef stands for, or else this node.
  const Node& resolved() const { return kind == Kind::kRef ? *parts[0] : *this; }
  bool is_combined() const { return kind >= Kind::kAllOf; }

  uint32_t id = 0;  ///< The position in Model::nodes.
  Kind kind = Kind::kAnything;
  bool typed = false;  ///< `type` names the kind. Otherwise values of other types are valid.
  bool integer = false;
  bool unique = false;
  bool tuple = false;
  bool has_default = false;
  bool unchecked = false;      ///< A string has a `format`, or a kAllOf holds a dynamic reference.
  bool connect_bytes = false;  ///< Kafka Connect's "connect.type" is "bytes".
  Notation notation;
  /// The branches, the items of a tuple, the subject of a kNot, or the target of a kRef, which is
  /// never a kRef. A kIf has `if`, `then` and `else`.
  std::vector<const Node*> parts;
  std::vector<Branch> distinct;     ///< The branches without repetitions.
  std::vector<std::string> values;  ///< The sorted keys (key_of()) of a kEnum or kConst.
  std::vector<Bound> bounds;
  std::unique_ptr<Decimal> multiple_of;
  std::unique_ptr<Members> members;  ///< Set for every kObject.
  const Pattern* pattern = nullptr;
  const Node* items = nullptr;  ///< The schema of all items, if this is no tuple.
  const Node* contains = nullptr;
  /// The schema of undeclared properties, or of the items after a tuple. Null also for `true`.
  const Node* additional = nullptr;
  const Node* unevaluated = nullptr;
};

/// Nodes point to each other and to the patterns, so a model stays where it was loaded.
struct Model {
  std::string title;
  const Node* root = nullptr;
  std::deque<Node> nodes;
  std::map<std::string, Pattern, std::less<>> patterns;
};

/// Comparison and validation follow references to this depth.
inline constexpr size_t kDepthMax = 1000;

/// For messages, such as "an integer" or "null or a string".
std::string describe(const Node& node);

/// Fills an empty `model`. `root` comes from parse_canonical(). Errors are those of
/// schema::parse().
Result<> load(json::Value root, std::span<const Dependency> dependencies, Model& model);

/// Implements Schema::can_read().
Result<std::vector<Incompatibility>> compare(const Model& reader, const Model& writer, Newer newer);

/// `size_bytes` is the size of the value's text, which sets the budget. `format`, `content*`,
/// `unevaluated*`, dynamic references and patterns that cannot be matched are not checked. Errors:
/// kInvalid with the path; kTooLarge.
Result<> validate(const Model& model, const json::Value& value, size_t size_bytes);

}  // namespace taffrail::schema::json_schema
