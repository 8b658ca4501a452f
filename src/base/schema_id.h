// Confluent's record format: a zero byte, the id of the schema in four bytes, and the payload.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace taffrail {

inline constexpr size_t kSchemaIdPrefixBytes = 5;

/// Nothing if the key or value does not begin with an id.
inline std::optional<int32_t> schema_id_of(std::string_view bytes) {
  if (bytes.size() < kSchemaIdPrefixBytes || bytes[0] != 0) return std::nullopt;
  uint32_t id = 0;
  for (size_t i = 1; i < kSchemaIdPrefixBytes; ++i) id = id << 8 | static_cast<uint8_t>(bytes[i]);
  return static_cast<int32_t>(id);
}

inline void append_schema_id(std::string& out, int32_t id) {
  out += '\0';
  for (int shift = 24; shift >= 0; shift -= 8) out += static_cast<char>(id >> shift);
}

}  // namespace taffrail
