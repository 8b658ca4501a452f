// A parsed Avro schema: a graph of types, which has cycles if a record is recursive.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "json/json.h"
#include "schema/notation.h"

namespace taffrail::schema::avro {

/// The primitive types come first, and the numbers stand in the order in which they widen.
enum class Kind : uint8_t {
  kNull,
  kBoolean,
  kInt,
  kLong,
  kFloat,
  kDouble,
  kBytes,
  kString,
  kArray,
  kMap,
  kUnion,
  kRecord,
  kEnum,
  kFixed,
};

/// The word for a kind in a schema, such as "int" or "record".
std::string_view word_of(Kind kind);
std::optional<Kind> kind_of(std::string_view word);
inline bool is_primitive(Kind kind) { return kind <= Kind::kString; }
inline bool is_named(Kind kind) { return kind >= Kind::kRecord; }

/// The parts of a full name before and after its last dot.
std::string_view namespace_of(std::string_view full_name);
std::string_view simple_name_of(std::string_view full_name);

struct Node;

struct Field {
  std::string name;
  const Node* type = nullptr;
  std::optional<std::string> doc;
  std::optional<json::Value> default_value;  ///< It may not fit the type: see check_defaults().
  std::string_view order;                    ///< "descending", "ignore", or empty for ascending.
  std::vector<std::string> aliases;
  json::Object properties;
};

/// Where a named type is defined.
enum class Origin : uint8_t { kOwn, kTopOfDependency, kInsideDependency };

struct Decimal {
  uint16_t precision = 0;
  uint16_t scale = 0;
};

struct Node {
  Kind kind = Kind::kNull;
  Origin origin = Origin::kOwn;
  bool is_error = false;  ///< A record that is declared as "error".
  uint32_t id = 0;        ///< The position in Types::nodes.
  uint32_t size_bytes = 0;
  std::string name;     ///< The full name of a named type, and otherwise word_of(kind).
  std::string wrapper;  ///< `{"name":`, which opens a value of this type in a union.
  std::optional<std::string> doc;
  std::vector<std::string> aliases;  ///< Full names.
  json::Object properties;           ///< All that Avro does not reserve, with "logicalType".
  std::optional<Decimal> decimal;
  Notation notation;
  uint32_t record_count = 0;  ///< The branches of a union that are records.
  uint32_t value_count = 0;   ///< Those that are not null.

  const Node* element = nullptr;  ///< An array's items or a map's values.
  std::vector<const Node*> branches;
  std::vector<Field> fields;
  std::vector<std::string> symbols;
  std::optional<std::string> default_symbol;
  /// The position of each branch, field or symbol, by name.
  std::map<std::string, uint32_t, std::less<>> positions;

  std::optional<uint32_t> position_of(std::string_view member) const;
};

/// Nodes point at each other, so this can be moved but not copied.
struct Types {
  Types() = default;
  Types(Types&&) = default;

  std::deque<Node> nodes;
  const Node* root = nullptr;
};

/// The limit of nested records, arrays, maps and unions in one value.
inline constexpr size_t kValueDepthMax = 1000;

/// A user's text for a message: printable, and cut short if it is long.
std::string excerpt(std::string_view text);
/// A type for a message, such as "long", "record shop.Order" or "[null, string]".
std::string describe(const Node& type);

/// The way to a value, which is collected from the inside out as an error returns.
class Path {
 public:
  void prepend_field(std::string_view name) { steps_.push_back("." + excerpt(name)); }
  void prepend_item(std::string_view key) { steps_.push_back("[" + excerpt(key) + "]"); }
  size_t size() const { return steps_.size(); }
  /// For example "Order.lines[2].price". The middle of a long path is left out.
  std::string text(const Node& root) const;

 private:
  std::vector<std::string> steps_;
};

}  // namespace taffrail::schema::avro
