#include <google/protobuf/descriptor.pb.h>

#include "base/base64.h"
#include "schema/formats.h"
#include "schema/protobuf/compare.h"
#include "schema/protobuf/load.h"
#include "schema/protobuf/print.h"
#include "schema/protobuf/records.h"

namespace taffrail::schema {
namespace protobuf {
namespace {

// It holds no object of libprotobuf, and nothing in it is filled in later.
class ProtobufSchema final : public Schema {
 public:
  ProtobufSchema(Loaded loaded, std::string canonical, std::string normalized)
      : types_(std::move(loaded.types)),
        descriptor_(loaded.file->SerializeAsString()),
        canonical_(std::move(canonical)),
        normalized_(std::move(normalized)) {}

  Type type() const override { return Type::kProtobuf; }
  std::string name() const override { return types_->top.empty() ? "" : types_->top[0]->full_name; }
  std::string canonical() const override { return canonical_; }
  std::string normalized() const override { return normalized_; }
  std::string serialized() const override { return to_base64(descriptor_); }

  Result<std::vector<Incompatibility>> can_read(const Schema& writer, Newer newer) const override {
    if (writer.type() != type()) return fail(Errc::kInvalid, "the other schema is not Protobuf");
    return compare(*types_, *static_cast<const ProtobufSchema&>(writer).types_, newer);
  }
  Result<> decode(std::string_view payload, Spelling spelling, std::string& out) const override {
    return decode_record(*types_, payload, spelling, out);
  }
  std::string_view type_of(std::string_view payload) const override {
    const Message* found = type_of_record(*types_, payload);
    return found == nullptr ? std::string_view() : found->full_name;
  }
  Result<> encode_from(const Provenance& from, const json::Value& value, std::string_view message,
                       std::string& out) const override {
    return encode_record(*types_, from, value, message, out);
  }

 private:
  std::unique_ptr<const Types> types_;
  std::string descriptor_;
  std::string canonical_;
  std::string normalized_;
};

bool same_positions(const std::vector<const Message*>& a, const std::vector<const Message*>& b) {
  if (a.size() != b.size()) return false;
  for (size_t i = 0; i < a.size(); ++i) {
    if (a[i]->is_map_entry && b[i]->is_map_entry) continue;
    if (a[i]->full_name != b[i]->full_name || !same_positions(a[i]->nested, b[i]->nested))
      return false;
  }
  return true;
}

Result<SchemaPtr> make_schema(std::string_view text, std::span<const Dependency> dependencies) {
  Loaded loaded = TRY(load(text, dependencies));
  std::string canonical = TRY(print(loaded, Order::kDeclared));
  // A registry stores the canonical text. A descriptor can say what no source can, and full names
  // can take a source past a limit, so the schema is accepted only if that text reads back.
  if (canonical != text) {
    auto again = load(canonical, dependencies);
    if (!again) return fail(again.error(), "in the schema's canonical text");
    if (TRY(print(*again, Order::kDeclared)) != canonical ||
        !same_positions(loaded.types->top, again->types->top))
      return fail(Errc::kInvalid, "the schema changes when it is written as source text");
    loaded = *std::move(again);
  }
  std::string normalized = TRY(print(loaded, Order::kSorted));
  return std::make_shared<const ProtobufSchema>(std::move(loaded), std::move(canonical),
                                                std::move(normalized));
}

}  // namespace
}  // namespace protobuf

Result<SchemaPtr> parse_protobuf(std::string_view text, std::span<const Dependency> dependencies) {
  return protobuf::make_schema(text, dependencies);
}

}  // namespace taffrail::schema
