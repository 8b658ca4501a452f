#include "sim/kafka/registry/shape.h"

#include <fmt/core.h>

#include "base/text/numbers.h"

namespace taffrail::sim::schemas {
namespace {

using Field = Shape::Field;

std::string name_of_field(size_t index) { return std::string(1, static_cast<char>('a' + index)); }

json::Value schema_of(const Shape& shape) {
  json::Array fields;
  json::Object properties;
  const auto add = [&](const std::string& name, Field field) {
    if (field == Field::kAbsent) return;
    const bool is_wide = field == Field::kWide;
    json::Object avro{{"name", name}, {"type", is_wide ? "long" : "int"}};
    if (field != Field::kRequired) avro.emplace_back("default", 0);
    fields.emplace_back(std::move(avro));
    properties.emplace_back(name, json::Object{{"type", is_wide ? "number" : "integer"}});
  };
  for (size_t i = 0; i < shape.fields.size(); ++i) add(name_of_field(i), shape.fields[i]);
  if (shape.serial != 0) add(fmt::format("n{}", shape.serial), Field::kNarrow);
  if (!shape.is_json) return json::Object{{"type", "record"}, {"name", "R"}, {"fields", fields}};
  return json::Object{
      {"type", "object"}, {"properties", properties}, {"additionalProperties", false}};
}

void set_field(Shape& shape, const std::string& name, Field field) {
  for (size_t i = 0; i < shape.fields.size(); ++i)
    if (name == name_of_field(i)) shape.fields[i] = field;
  if (name.starts_with('n')) read_number_into(name.substr(1), shape.serial);
}

}  // namespace

Shape Shape::drawn(Stream& draws, bool is_json) {
  using enum Field;
  constexpr Field kChoices[] = {kAbsent, kAbsent, kAbsent, kNarrow, kNarrow, kWide, kRequired};
  Shape shape{is_json};
  for (Field& field : shape.fields)
    field = kChoices[draws.draw(std::size(kChoices) - (is_json ? 1 : 0), "which kind of field")];
  return shape;
}

std::optional<Shape> Shape::read(const json::Value& holder) {
  const Result<json::Value> schema = json::parse(string_in(holder, "schema"));
  if (!schema) return std::nullopt;
  Shape shape{string_in(holder, "schemaType") == "JSON"};
  if (const json::Value* fields = schema->find("fields"); fields && fields->array())
    for (const json::Value& field : *fields->array())
      set_field(shape, string_in(field, "name"),
                string_in(field, "type") == "long" ? Field::kWide
                : field.find("default") != nullptr ? Field::kNarrow
                                                   : Field::kRequired);
  if (const json::Value* properties = schema->find("properties");
      properties && properties->object())
    for (const auto& [name, property] : *properties->object())
      set_field(shape, name,
                string_in(property, "type") == "number" ? Field::kWide : Field::kNarrow);
  if (schema_of(shape) != *schema) return std::nullopt;
  return shape;
}

json::Object Shape::members() const {
  json::Object all{{"schema", schema_of(*this).text()}};
  if (is_json) all.emplace_back("schemaType", "JSON");
  return all;
}

std::string Shape::name() const {
  constexpr std::string_view kTypes[] = {"", "int", "long", "int!"};
  std::string text;
  for (size_t i = 0; i < fields.size(); ++i)
    if (fields[i] != Field::kAbsent)
      text += fmt::format("{}:{} ", name_of_field(i), kTypes[static_cast<size_t>(fields[i])]);
  if (serial != 0) text += fmt::format("n{}:int ", serial);
  if (!text.empty()) text.pop_back();
  return fmt::format("{}({})", is_json ? "json" : "avro", text);
}

// An Avro reader skips the fields that it lacks, and a closed JSON Schema rejects them.
bool Shape::can_read(const Shape& writer) const {
  if (is_json != writer.is_json) return false;
  if (is_json && writer.serial != 0 && writer.serial != serial) return false;
  for (size_t i = 0; i < fields.size(); ++i) {
    const Field ours = fields[i];
    const Field theirs = writer.fields[i];
    const bool fails = theirs == Field::kAbsent ? ours == Field::kRequired
                       : ours == Field::kAbsent ? is_json
                                                : theirs == Field::kWide && ours != Field::kWide;
    if (fails) return false;
  }
  return true;
}

int32_t number_in(const json::Value& object, std::string_view name) {
  const json::Value* member = object.find(name);
  return member == nullptr ? 0 : static_cast<int32_t>(member->integer().value_or(0));
}

std::string string_in(const json::Value& object, std::string_view name) {
  const json::Value* member = object.find(name);
  return member == nullptr || member->string() == nullptr ? "" : *member->string();
}

}  // namespace taffrail::sim::schemas
