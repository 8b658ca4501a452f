// The JSON of a schema as Avro's Java library holds it, which decides the canonical text.
#pragma once

#include <optional>
#include <string_view>

#include "base/result.h"
#include "json/json.h"

namespace taffrail::schema::avro {

/// A record inside a union inside a record takes four levels.
inline constexpr size_t kDocumentDepthMax = 256;

/// Reads JSON that may have comments. A name that occurs twice in an object keeps its first place
/// and its last value. A number with a fraction or an exponent is respelled by as_javas_real().
Result<json::Value> read_document(std::string_view text);

/// The nearest 64-bit number as Java writes it in JSON; nothing if `text` is no such number.
std::optional<json::Value> as_javas_real(std::string_view text);

/// Sorts the members of all objects, whose names read_document() has made distinct.
void sort_members(json::Value& value);

}  // namespace taffrail::schema::avro
