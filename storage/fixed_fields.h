// Encodes a header of fixed size in one piece. A ByteWriter makes a call for each field, which is
// too slow for what is written with every entry.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstdint>
#include <cstring>

namespace taffrail {

/// The integers in big-endian order, back to back. Each takes the size of its type.
template <std::integral... Field>
std::array<uint8_t, (sizeof(Field) + ...)> fixed_fields(Field... fields) {
  static_assert(std::endian::native == std::endian::little);
  std::array<uint8_t, (sizeof(Field) + ...)> bytes{};
  uint8_t* at = bytes.data();
  const auto put = [&at](auto field) {
    std::memcpy(at, &field, sizeof field);
    at += sizeof field;
  };
  (put(std::byteswap(fields)), ...);
  return bytes;
}

}  // namespace taffrail
