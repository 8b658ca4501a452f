#include "base/bytes.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <new>

#include "base/check.h"
#include "base/text/numbers.h"

namespace taffrail {

std::string to_hex(ByteView bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const uint8_t b : bytes) {
    out.push_back(kDigits[b >> 4]);
    out.push_back(kDigits[b & 15]);
  }
  return out;
}

std::string from_hex(std::string_view hex) {
  if (hex.size() % 2 != 0) return {};

  std::string out;
  out.reserve(hex.size() / 2);
  for (size_t i = 0; i < hex.size(); i += 2) {
    const std::optional<uint8_t> byte = parse_number<uint8_t>(hex.substr(i, 2), 16);
    if (!byte) return {};
    out.push_back(static_cast<char>(*byte));
  }
  return out;
}

// The header stands before the bytes, in the same allocation.
struct Slice::Buffer {
  std::atomic<uint32_t> count;
  size_t size;
};

namespace {

constexpr size_t kSmallSlice = 512;  // The program has a cache for such blocks behind `new`.
std::atomic<size_t> large_min = SIZE_MAX;
std::atomic<void (*)(void*, size_t)> let_go_large = nullptr;

}  // namespace

Slice::Slice(size_t size) : size_(size) {
  if (size == 0) return;
  void* raw = size <= kSmallSlice ? ::operator new(sizeof(Buffer) + size)
                                  : std::malloc(sizeof(Buffer) + size);
  CHECK(raw != nullptr, "out of memory");
  buffer_ = new (raw) Buffer{{1}, size};
  data_ = reinterpret_cast<const uint8_t*>(buffer_ + 1);
}

Slice::Slice(ByteView bytes) : Slice(bytes.size()) {
  if (!bytes.empty()) std::memcpy(const_cast<uint8_t*>(data_), bytes.data(), bytes.size());
}

Slice Slice::sub(size_t from, size_t count) const {
  CHECK(from <= size_ && count <= size_ - from, "a slice within its slice");
  Slice s(*this);
  s.data_ += from;
  s.size_ = count;
  return s;
}

void Slice::remove_prefix(size_t count) {
  CHECK(count <= size_, "a prefix within its slice");
  data_ += count;
  size_ -= count;
}

bool Slice::unique() const {
  return buffer_ == nullptr || buffer_->count.load(std::memory_order_acquire) == 1;
}

size_t Slice::pinned_size() const { return buffer_ == nullptr ? 0 : buffer_->size; }

void Slice::retain() {
  if (buffer_ != nullptr) buffer_->count.fetch_add(1, std::memory_order_relaxed);
}

void Slice::release() {
  if (buffer_->count.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  const size_t size = sizeof(Buffer) + buffer_->size;
  buffer_->~Buffer();
  if (size <= sizeof(Buffer) + kSmallSlice) return ::operator delete(buffer_, size);
  const auto let_go = size < large_min.load(std::memory_order_relaxed)
                          ? nullptr
                          : let_go_large.load(std::memory_order_acquire);
  if (let_go != nullptr)
    let_go(buffer_, size);
  else
    std::free(buffer_);
}

void Slice::free_large_with(size_t size_min, void (*let_go)(void* memory, size_t size)) {
  large_min.store(size_min, std::memory_order_relaxed);
  let_go_large.store(let_go, std::memory_order_release);
}

void ByteWriter::bytes(ByteView v) {
  if (!v.empty()) std::memcpy(extend(v.size()), v.data(), v.size());
}

void ByteWriter::reserve(size_t n) {
  if (n <= out_.size()) return;
  out_.resize(size_);
  // The new bytes stay untouched, so that a large reserve costs no memory before it is used.
  out_.resize_and_overwrite(n, [n](char*, size_t) { return n; });
}

void ByteWriter::grow(size_t count) {
  constexpr size_t kMostMessages = 119;
  reserve(std::max({size_ + count, 2 * out_.size(), kMostMessages}));
}

std::string ByteWriter::take() {
  out_.resize(std::exchange(size_, 0));
  return std::exchange(out_, {});
}

void ByteWriter::patch_u32(size_t at, uint32_t v) {
  CHECK(at + 4 <= size_);
  v = __builtin_bswap32(v);
  std::memcpy(out_.data() + at, &v, 4);
}

ByteView ByteReader::bytes(size_t count) {
  if (rest_.size() < count) {
    fail();
    return {};
  }
  const ByteView taken = rest_.first(count);
  rest_ = rest_.subspan(count);
  return taken;
}

}  // namespace taffrail
