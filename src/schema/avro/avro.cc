#include "schema/avro/avro.h"

#include "schema/avro/decimals.h"
#include "schema/formats.h"

namespace taffrail::schema {
namespace {

class AvroSchema final : public Schema {
 public:
  explicit AvroSchema(avro::Types types) : types_(std::move(types)) {
    for (avro::Node& node : types_.nodes) node.decimal = avro::decimal_of(node);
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
    if (spelling == Spelling::kForQueries) spelling = Spelling::kPlain;
    return avro::decode_value(*types_.root, payload, spelling, out);
  }
  Result<> encode(const json::Value& value, std::string_view message,
                  std::string& out) const override {
    return encode_in(Spelling::kStandard, value, message, out);
  }
  Result<> encode_plain(const json::Value& value, std::string_view message,
                        std::string& out) const override {
    return encode_in(Spelling::kPlain, value, message, out);
  }

 private:
  Result<> encode_in(Spelling spelling, const json::Value& value, std::string_view message,
                     std::string& out) const {
    if (!message.empty())
      return fail(Errc::kInvalid, "a message is named, but only Protobuf schemas have messages");
    return avro::encode_value(*types_.root, value, spelling, out);
  }

  avro::Types types_;
};

}  // namespace

Result<SchemaPtr> parse_avro(std::string_view text, std::span<const Dependency> dependencies) {
  return std::make_shared<const AvroSchema>(TRY(avro::parse_types(text, dependencies)));
}

}  // namespace taffrail::schema
