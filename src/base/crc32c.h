// CRC-32C (Castagnoli), the checksum of record batches and of every frame on our disks.
#pragma once

#include <cstdint>

#include "base/bytes.h"

namespace taffrail {

/// CRC-32C of `bytes`; "123456789" gives e3069283. `before` continues an earlier call's result:
/// crc32c(b, crc32c(a)) == crc32c(a + b). The instruction is chosen at run time.
uint32_t crc32c(ByteView bytes, uint32_t before = 0);

/// The CRC-32C of a + b from those of a and of b, without reading either.
uint32_t crc32c_combine(uint32_t of_a, uint32_t of_b, uint32_t size_of_b);

/// Table-driven CRC-32C, for CPUs without the instruction and as the tests' reference.
uint32_t crc32c_portable(ByteView bytes, uint32_t before = 0);

}  // namespace taffrail
