#include "schema/schema.h"

#include <fmt/core.h>

#include "schema/formats.h"

namespace taffrail::schema {

std::string_view name_of(Type type) {
  return type == Type::kAvro ? "AVRO" : type == Type::kProtobuf ? "PROTOBUF" : "JSON";
}

std::optional<Type> parse_type(std::string_view name) {
  for (const Type type : {Type::kAvro, Type::kProtobuf, Type::kJson})
    if (name == name_of(type)) return type;
  return std::nullopt;
}

Result<SchemaPtr> parse(Type type, std::string_view text,
                        std::span<const Dependency> dependencies) {
  if (text.size() > kTextSizeMax)
    return fail(Errc::kTooLarge, fmt::format("the schema has {} bytes, and the limit is {}",
                                             text.size(), kTextSizeMax));
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  if (type == Type::kJson) return parse_json_schema(text, dependencies);
  if (type == Type::kAvro) return parse_avro(text, dependencies);
  return parse_protobuf(text, dependencies);
}

}  // namespace taffrail::schema
