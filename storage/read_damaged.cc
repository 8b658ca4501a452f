#include "storage/read_damaged.h"

#include <algorithm>
#include <cstring>

namespace taffrail {
namespace {
constexpr size_t kPage = 4096;
constexpr int kUnreadable = 0xdb;
}  // namespace

Result<size_t> read_damaged(Task& task, File& file, uint64_t position, MutableBytes into) {
  const Result<size_t> got = file.read_at(task, position, into);
  if (got || got.error().code != Errc::kIo) return got;

  const uint64_t end = TRY(file.size(task));
  const size_t there = end <= position ? 0 : std::min<uint64_t>(into.size(), end - position);
  for (size_t at = 0; at < there;) {
    const size_t step = std::min(there - at, kPage - static_cast<size_t>((position + at) % kPage));
    const Result<size_t> one = file.read_at(task, position + at, into.subspan(at, step));
    if (!one && one.error().code != Errc::kIo) return one;
    const size_t good = one ? *one : 0;
    std::memset(into.data() + at + good, kUnreadable, step - good);
    at += step;
  }
  return there;
}

Result<Slice> read_damaged(Task& task, File& file, uint64_t position, size_t size) {
  Result<size_t> got = size_t{0};
  const Slice bytes =
      Slice::make(size, [&](MutableBytes into) { got = read_damaged(task, file, position, into); });
  return bytes.sub(0, TRY(got));
}

}  // namespace taffrail
