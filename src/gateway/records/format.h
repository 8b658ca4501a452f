// How the proxy's APIs spell a key or a value in JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "schema/schema.h"

namespace taffrail::gateway {

enum class Format : uint8_t { kBinary, kString, kJson, kAvro, kProtobuf, kJsonSchema };

/// In lower case, as v2 has it: "binary", "jsonschema".
std::string_view name_of(Format format);
/// Without regard to case.
std::optional<Format> format_named(std::string_view name);
/// Nothing for a format without schemas.
std::optional<schema::Type> schema_type_of(Format format);
Format format_of(schema::Type type);

/// "application/vnd.kafka.avro.v2+json".
std::string v2_media_type(Format format);
/// Whether a header Content-Type or Accept lists `type`, which is in lower case.
bool lists_media_type(std::string_view header, std::string_view type);
/// A format of v2 whose media type the header lists.
std::optional<Format> v2_format_in(std::string_view header);

}  // namespace taffrail::gateway
