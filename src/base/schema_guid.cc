#include "base/schema_guid.h"

#include <fmt/core.h>

#include "base/bytes.h"

namespace taffrail {

std::optional<SchemaGuid> schema_guid_of(std::string_view bytes) {
  if (bytes.size() < kSchemaGuidPrefixBytes || bytes[0] != 1) return std::nullopt;
  ByteReader in(as_bytes(bytes.substr(1)));
  return SchemaGuid{in.u64(), in.u64()};
}

std::string guid_text(SchemaGuid guid) {
  const auto [high, low] = guid;
  return fmt::format("{:08x}-{:04x}-{:04x}-{:04x}-{:012x}", high >> 32, high >> 16 & 0xffff,
                     high & 0xffff, low >> 48, low & 0xffff'ffff'ffff);
}

std::optional<SchemaGuid> parse_guid(std::string_view text) {
  std::string digits(text);
  std::erase(digits, '-');
  return digits.size() == 32 ? schema_guid_of('\1' + from_hex(digits)) : std::nullopt;
}

}  // namespace taffrail
