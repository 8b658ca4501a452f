// Writes a schema as Avro's Java library does. Confluent's registry stores that text, and finds a
// schema by comparing it. A type is written at its first use, and the parser has bounded the depth
// of that recursion.
#include <algorithm>

#include "schema/avro/avro.h"
#include "schema/avro/document.h"

namespace taffrail::schema::avro {
namespace {

bool is_valid_decimal(const Node& type, const json::Value& properties) {
  const auto number = [&](std::string_view name) {
    const json::Value* value = properties.find(name);
    return value == nullptr ? 0 : value->integer().value_or(-1);
  };
  // A bit holds 0.30103 decimal digits, and one bit is the sign.
  const int64_t digits_max = type.kind == Kind::kFixed
                                 ? (int64_t{type.size_bytes} * 8 - 1) * 30103 / 100000
                                 : int64_t{type.kind == Kind::kBytes ? INT32_MAX : 0};
  const int64_t precision = number("precision"), scale = number("scale");
  return precision > 0 && precision <= digits_max && scale >= 0 && scale <= precision;
}

/// The properties that make up a valid logical type, which normalizing puts before the others.
std::vector<std::string_view> logical_properties(const Node& type, const json::Value& properties) {
  const json::Value* value = properties.find("logicalType");
  if (value == nullptr || value->string() == nullptr) return {};
  std::string_view name = *value->string();
  if (name == "decimal" && is_valid_decimal(type, properties)) {
    const json::Value* scale = properties.find("scale");
    if (scale == nullptr || scale->integer() == 0) return {"logicalType", "precision"};
    return {"logicalType", "precision", "scale"};
  }
  if (name.starts_with("local-timestamp-")) name.remove_prefix(6);
  const auto is_fixed = [&](uint32_t size) {
    return type.kind == Kind::kFixed && type.size_bytes == size;
  };
  const bool is_timestamp =
      name == "timestamp-millis" || name == "timestamp-micros" || name == "timestamp-nanos";
  if ((type.kind == Kind::kInt && (name == "date" || name == "time-millis")) ||
      (type.kind == Kind::kLong && (name == "time-micros" || is_timestamp)) ||
      (name == "uuid" && (type.kind == Kind::kString || is_fixed(16))) ||
      (name == "duration" && is_fixed(12)) || (name == "big-decimal" && type.kind == Kind::kBytes))
    return {"logicalType"};
  return {};
}

/// How `full_name` is written within the namespace `space`.
std::string_view relative_name(std::string_view full_name, std::string_view space) {
  const std::string_view simple = simple_name_of(full_name);
  return namespace_of(full_name) == space && !kind_of(simple) ? simple : full_name;
}

class TextWriter {
 public:
  TextWriter(const Types& types, bool normalize)
      : normalize_(normalize), written_(types.nodes.size()) {}

  std::string take() { return std::move(out_); }

  void write_type(const Node& type, std::string_view space) {
    if (is_primitive(type.kind) && type.properties.empty()) {
      json::write_string(out_, type.name);
    } else if (type.kind == Kind::kUnion) {
      out_ += '[';
      for (const Node* branch : type.branches) {
        separate();
        write_type(*branch, space);
      }
      out_ += ']';
    } else if (is_named(type.kind) && is_known(type)) {
      json::write_string(out_, relative_name(type.name, space));
    } else {
      out_ += '{';
      write_text("type", type.is_error && !normalize_ ? "error" : word_of(type.kind));
      if (is_named(type.kind)) write_definition(type, space);
      if (type.element != nullptr) {
        write_key(type.kind == Kind::kArray ? "items" : "values");
        write_type(*type.element, space);
      }
      write_properties(type.properties, &type);
      write_aliases(type.aliases, namespace_of(type.name));
      out_ += '}';
    }
  }

 private:
  /// Confluent's registry repeats the definition of a type that is nested in a referenced schema.
  /// So do we, except for a record, because many parsers refuse its second definition.
  bool is_known(const Node& type) const {
    return written_[type.id] || type.origin == Origin::kTopOfDependency ||
           (type.origin == Origin::kInsideDependency && type.kind == Kind::kRecord);
  }

  void separate() {
    if (out_.back() != '[' && out_.back() != '{') out_ += ',';
  }
  void write_key(std::string_view key) {
    separate();
    json::write_string(out_, key);
    out_ += ':';
  }
  void write_text(std::string_view key, std::string_view text) {
    write_key(key);
    json::write_string(out_, text);
  }
  void write_texts(std::string_view key, const std::vector<std::string>& texts) {
    write_key(key);
    json::Value(json::Array(texts.begin(), texts.end())).write(out_);
  }

  void write_definition(const Node& type, std::string_view space) {
    written_[type.id] = true;
    write_text("name", simple_name_of(type.name));
    if (namespace_of(type.name) != space) write_text("namespace", namespace_of(type.name));
    if (type.doc && !(normalize_ && type.doc->empty())) write_text("doc", *type.doc);
    if (type.kind == Kind::kFixed) {
      write_key("size");
      out_ += std::to_string(type.size_bytes);
    } else if (type.kind == Kind::kEnum) {
      write_texts("symbols", type.symbols);
      if (type.default_symbol) write_text("default", *type.default_symbol);
    } else {
      write_key("fields");
      out_ += '[';
      for (const Field& field : type.fields) write_field(field, namespace_of(type.name));
      out_ += ']';
    }
  }

  void write_field(const Field& field, std::string_view space) {
    separate();
    out_ += '{';
    write_text("name", field.name);
    write_key("type");
    write_type(*field.type, space);
    if (field.doc) write_text("doc", *field.doc);
    if (field.default_value) {
      write_key("default");
      (normalize_ ? normalized_default(field) : *field.default_value).write(out_);
    }
    if (!field.order.empty()) write_text("order", field.order);
    write_aliases(field.aliases, std::nullopt);
    write_properties(field.properties, nullptr);
    out_ += '}';
  }

  static json::Value normalized_default(const Field& field) {
    json::Value value = *field.default_value;
    const Node* type = field.type->branches.empty() ? field.type : field.type->branches[0];
    if (value.number() != nullptr && (type->kind == Kind::kFloat || type->kind == Kind::kDouble))
      return as_javas_real(value.number()->text).value_or(value);
    sort_members(value);
    return value;
  }

  /// The aliases of a field have no namespace.
  void write_aliases(std::vector<std::string> aliases, std::optional<std::string_view> space) {
    if (aliases.empty()) return;
    if (normalize_) std::ranges::sort(aliases);
    for (std::string& alias : aliases) {
      if (!space) break;
      // Java drops this dot, which moves the alias into the type's namespace.
      const bool needs_dot = !space->empty() && !alias.contains('.');
      alias = needs_dot ? "." + alias : std::string(relative_name(alias, *space));
    }
    write_texts("aliases", aliases);
  }

  /// `type` is null for the properties of a field.
  void write_properties(const json::Object& members, const Node* type) {
    json::Value properties = members;
    std::vector<std::string_view> first;
    if (normalize_) {
      sort_members(properties);
      if (type != nullptr) first = logical_properties(*type, properties);
    }
    for (const std::string_view name : first) {
      write_key(name);
      properties.find(name)->write(out_);
    }
    for (const auto& [name, value] : *properties.object()) {
      if (std::ranges::find(first, name) != first.end()) continue;
      write_key(name);
      value.write(out_);
    }
  }

  const bool normalize_;
  std::vector<bool> written_;  ///< By Node::id.
  std::string out_;
};

}  // namespace

std::string write_schema(const Types& types, bool normalize) {
  TextWriter writer(types, normalize);
  writer.write_type(*types.root, "");
  return writer.take();
}

}  // namespace taffrail::schema::avro
