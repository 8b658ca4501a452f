#include "schema/avro/avro.h"

#include "schema/avro/decimals.h"
#include "schema/formats.h"

namespace taffrail::schema {
namespace {

// Avro ignores a logical type that does not suit its underlying type.
Notation notation_of_avro(const avro::Node& type) {
  using avro::Kind;
  if (type.decimal) return {Notation::kNumber};
  if (type.kind == Kind::kBytes || type.kind == Kind::kFixed) return {Notation::kLatin1};
  if (type.kind == Kind::kFloat) return {Notation::kReal32};
  if (type.kind == Kind::kDouble) return {Notation::kReal64};
  if (notation_named(type.name).kind == Notation::kScaledBase64 && type.fields.size() == 2 &&
      type.fields[0].type->kind == Kind::kInt && type.fields[1].type->kind == Kind::kBytes)
    return {Notation::kScaledLatin1};
  for (const auto& [name, value] : type.properties) {
    if ((name != "logicalType" && name != "connect.name") || value.string() == nullptr) continue;
    const Notation named = notation_named(*value.string());
    const bool is_whole = type.kind == Kind::kInt || type.kind == Kind::kLong;
    if (named.is_time() && (named.unit_nanos() > 0 ? is_whole : type.kind == Kind::kString))
      return named;
  }
  return {type.kind == Kind::kString ? Notation::kText : Notation::kNone};
}

class AvroSchema final : public Schema {
 public:
  explicit AvroSchema(avro::Types types) : types_(std::move(types)) {
    for (avro::Node& node : types_.nodes) {
      node.decimal = avro::decimal_of(node);
      node.notation = notation_of_avro(node);
      for (const avro::Node* branch : node.branches) {
        if (branch->kind == avro::Kind::kRecord) ++node.record_count;
        if (branch->kind != avro::Kind::kNull) ++node.value_count;
      }
    }
  }

  Type type() const override { return Type::kAvro; }
  std::string name() const override {
    return types_.root->kind == avro::Kind::kRecord ? types_.root->name : "";
  }
  std::string canonical() const override { return avro::write_schema(types_, false); }
  std::string normalized() const override { return avro::write_schema(types_, true); }
  Result<> check_defaults() const override { return avro::check_field_defaults(types_); }

  Result<std::vector<Incompatibility>> can_read(const Schema& writer, Newer newer) const override {
    if (writer.type() != Type::kAvro)
      return fail(Errc::kInvalid, "an Avro schema can be compared only with an Avro schema");
    return avro::compare(*types_.root, *static_cast<const AvroSchema&>(writer).types_.root, newer);
  }
  Result<> decode(std::string_view payload, Spelling spelling, std::string& out) const override {
    return avro::decode_value(*types_.root, payload, spelling, out);
  }
  std::string_view type_of(std::string_view payload) const override {
    return avro::type_in(*types_.root, payload).name;
  }
  Result<> encode_from(const Provenance& from, const json::Value& value, std::string_view message,
                       std::string& out) const override {
    if (!message.empty())
      return fail(Errc::kInvalid, "a message is named, but only Protobuf schemas have messages");
    return avro::encode_value(*types_.root, value, from, out);
  }

 private:
  avro::Types types_;
};

}  // namespace

Result<SchemaPtr> parse_avro(std::string_view text, std::span<const Dependency> dependencies) {
  return std::make_shared<const AvroSchema>(TRY(avro::parse_types(text, dependencies)));
}

}  // namespace taffrail::schema
