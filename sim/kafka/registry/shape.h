// The schemas that simulated clients register. They are so simple that the oracle can judge their
// compatibility by its own rules, without the product's.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "json/json.h"
#include "sim/world/tape.h"

namespace taffrail::sim::schemas {

/// An Avro record, or a JSON Schema of an object that allows no other properties.
struct Shape {
  /// Only kRequired has no default. In JSON Schema, kWide is "number".
  enum class Field : uint8_t { kAbsent, kNarrow, kWide, kRequired };

  bool is_json = false;
  std::array<Field, 3> fields{};
  /// If it is not 0, the schema has one more optional field, with this number in its name.
  int32_t serial = 0;

  static Shape drawn(Stream& draws, bool is_json);
  /// Reads the members "schemaType" and "schema" of `holder`. Nothing if they are no such schema.
  static std::optional<Shape> read(const json::Value& holder);
  /// Those two members.
  json::Object members() const;
  /// For messages, such as "avro(a:int! c:long)". Different shapes have different names.
  std::string name() const;
  bool can_read(const Shape& writer) const;

  bool operator==(const Shape&) const = default;
};

/// The member's value; 0 or an empty string if it is missing or of another kind.
int32_t number_in(const json::Value& object, std::string_view name);
std::string string_in(const json::Value& object, std::string_view name);

}  // namespace taffrail::sim::schemas
