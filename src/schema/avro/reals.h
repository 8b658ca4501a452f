// Avro's float and double, between their IEEE 754 bits and text. Nothing computes with them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "schema/avro/types.h"

namespace taffrail::schema::avro {

/// Appends JSON with the fewest digits that read back as the same number, in Java's notation: 75.0,
/// 1.5E7, and the strings "NaN", "Infinity" and "-Infinity". `kind` is kFloat or kDouble.
void write_real(std::string& out, Kind kind, uint64_t bits);

/// The bits of the nearest number. Nothing if `text` is no number, or if it is too large or too
/// near to zero for `kind`.
std::optional<uint64_t> parse_real(std::string_view text, Kind kind);

/// Whether the nearest number of `kind` has all the digits of the JSON number `text`.
bool keeps_digits(std::string_view text, Kind kind);

/// Whether `text` is "NaN", "Infinity" or "-Infinity", for which JSON has no number.
bool is_non_finite(std::string_view text);

}  // namespace taffrail::schema::avro
