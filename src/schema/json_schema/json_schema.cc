// JSON Schema, drafts 4 to 2020-12, behind the interface of all formats. A record's payload is
// JSON.
#include <fmt/core.h>

#include "schema/formats.h"
#include "schema/json_layout.h"
#include "schema/json_schema/model.h"
#include "schema/json_schema/text.h"

namespace taffrail::schema {
namespace json_schema {
namespace {

class JsonSchema final : public Schema {
 public:
  Result<> read(std::string_view text, std::span<const Dependency> dependencies) {
    json::Value root = TRY(parse_canonical(text));
    canonical_ = root.text();
    // Numbers can grow in the stored text, which must remain readable.
    if (canonical_.size() > kTextSizeMax)
      return fail(Errc::kTooLarge,
                  fmt::format("the schema would be stored as {} bytes, and the limit is {}",
                              canonical_.size(), kTextSizeMax));
    TRY(load(std::move(root), dependencies, model_));
    layout_ = JsonLayout::of_json_schema(model_);
    return {};
  }

  Type type() const override { return Type::kJson; }
  std::string name() const override { return model_.title; }
  std::string canonical() const override { return canonical_; }
  std::string normalized() const override {
    json::Value root = *json::parse(canonical_);
    sort_members(root);
    return root.text();
  }

  Result<std::vector<Incompatibility>> can_read(const Schema& writer, Newer newer) const override {
    if (writer.type() != type())
      return fail(Errc::kInvalid, "a JSON Schema can be compared only with a JSON Schema");
    return compare(model_, static_cast<const JsonSchema&>(writer).model_, newer);
  }

  Result<> decode(std::string_view payload, Spelling spelling, std::string& out) const override {
    // Only labels make JSON longer, and the parser bounds their number.
    if (payload.size() > kDecodedSizeMax)
      return fail(Errc::kTooLarge, fmt::format("the record has {} bytes, and the limit is {}",
                                               payload.size(), kDecodedSizeMax));
    Result<json::Value> value = json::parse(payload);
    if (!value)
      return fail(value.error().code == Errc::kTooLarge ? Errc::kTooLarge : Errc::kCorrupt,
                  value.error().message);
    if (spelling == Spelling::kLabelled) TRY(layout_.label(*value));
    value->write(out);
    return {};
  }

  std::string_view type_of(std::string_view) const override { return model_.title; }

  Result<> encode_from(const Provenance& from, const json::Value& value, std::string_view message,
                       std::string& out) const override {
    if (!message.empty())
      return fail(Errc::kInvalid, "only a Protobuf schema has messages to choose from");
    if (from.has_labels || (from.has_converted_times && !layout_.is_empty())) {
      json::Value plain = value;
      TRY(layout_.fit(plain, from));
      return encode(plain, message, out);
    }
    const size_t before = out.size();
    value.write(out);
    Result<> valid = validate(model_, value, out.size() - before);
    if (!valid) out.resize(before);
    return valid;
  }

 private:
  std::string canonical_;
  Model model_;
  JsonLayout layout_;
};

}  // namespace
}  // namespace json_schema

Result<SchemaPtr> parse_json_schema(std::string_view text,
                                    std::span<const Dependency> dependencies) {
  auto schema = std::make_shared<json_schema::JsonSchema>();
  TRY(schema->read(text, dependencies));
  return SchemaPtr(std::move(schema));
}

}  // namespace taffrail::schema
