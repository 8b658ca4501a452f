// The parsers behind schema::parse(), which has checked the sizes and removed byte-order marks.
#pragma once

#include "schema/schema.h"

namespace taffrail::schema {

Result<SchemaPtr> parse_avro(std::string_view text, std::span<const Dependency> dependencies);
Result<SchemaPtr> parse_protobuf(std::string_view text, std::span<const Dependency> dependencies);
Result<SchemaPtr> parse_json_schema(std::string_view text,
                                    std::span<const Dependency> dependencies);

}  // namespace taffrail::schema
