// Reading files that may be damaged.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/result.h"
#include "runtime/disk.h"

namespace taffrail {

/// Reads up to `size` bytes from `position` on; fewer only at the end of the file. What the disk
/// cannot give back, page by page, reads as a pattern that no checksum of ours accepts and that is
/// never taken for unwritten space: the caller has one kind of damage to judge, not two. Errors:
/// kIo if not even the file's size can be had; kCancelled.
Result<Slice> read_damaged(Task& task, File& file, uint64_t position, size_t size);
/// The same into memory of the caller. Returns how much it read.
Result<size_t> read_damaged(Task& task, File& file, uint64_t position, MutableBytes into);

/// Finds the one bit that explains why `size` bytes do not match their CRC-32C. `difference` is the
/// XOR of the stored and the computed checksum. Bits count from the lowest of the first byte, as if
/// the stored checksum followed the bytes. An even number of flipped bits is never taken for one.
/// Other damage is, with a probability of at most `size` in 2^28.
std::optional<size_t> find_flipped_bit(size_t size, uint32_t difference);
void flip_bit(MutableBytes bytes, size_t bit);
/// Corrects one flipped bit in a header that ends with its checksum, which continues `seed`.
/// Returns whether it has changed a bit.
bool correct_header(MutableBytes header, uint32_t seed = 0);
/// The same for a payload whose checksum is known to be right. Payloads above 4 KiB are left alone,
/// because other damage would too often pass for one bit.
bool correct_payload(MutableBytes payload, uint32_t crc);

}  // namespace taffrail
