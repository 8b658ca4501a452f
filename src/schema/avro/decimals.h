// Avro's logical type "decimal": a whole number in two's complement, and a fixed scale.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "schema/avro/types.h"

namespace taffrail::schema::avro {

/// Nothing unless the type is a valid decimal of at most 300 digits.
std::optional<Decimal> decimal_of(const Node& type);

/// Appends a JSON number with all digits of the scale. False if `bytes` are none, or more than 126.
bool write_decimal(std::string& out, std::string_view bytes, Decimal type);

/// The bytes of a JSON number: as few as possible, or `size_bytes` if that is not 0. It never
/// rounds. Errors: kInvalid.
Result<std::string> decimal_bytes(std::string_view number, Decimal type, size_t size_bytes);

}  // namespace taffrail::schema::avro
