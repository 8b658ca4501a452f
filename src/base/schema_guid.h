// Confluent's second record format, in which a header names the schema by its GUID. The header
// holds a byte of 1 and the GUID, and for Protobuf the message's indexes. It may hold a zero byte
// and an id instead (base/schema_id.h). The last header of its name counts, unless it is null.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace taffrail {

using SchemaGuid = Uuid;

inline constexpr std::string_view kKeySchemaHeader = "__key_schema_id";
inline constexpr std::string_view kValueSchemaHeader = "__value_schema_id";
inline constexpr size_t kSchemaGuidPrefixBytes = 17;

/// Nothing unless the bytes begin with a byte of 1 and a GUID.
std::optional<SchemaGuid> schema_guid_of(std::string_view bytes);

/// The form of the REST API, such as "095d71cf-1255-6b9d-5e33-0ad575b3df5d".
std::string guid_text(SchemaGuid guid);
/// The inverse of guid_text(). The hyphens may be left out.
std::optional<SchemaGuid> parse_guid(std::string_view text);

}  // namespace taffrail
