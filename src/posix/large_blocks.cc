#include "posix/large_blocks.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>

#include "base/bytes.h"

namespace taffrail::posix {

namespace {

constexpr size_t kFreedAtATime = 512 << 10;
constexpr size_t kWaitingMax = 128 << 20;

thread_local LargeBlocks* current_blocks = nullptr;

}  // namespace

LargeBlocks::~LargeBlocks() {
  if (current_blocks == this) current_blocks = nullptr;
  for (const Block& block : blocks_) std::free(block.memory);
}

void LargeBlocks::take_over(LargeBlocks* blocks) {
  current_blocks = blocks;
  if (blocks != nullptr) Slice::free_large_with(kMin, &let_go);
}

void LargeBlocks::let_go(void* memory, size_t size) {
  if (current_blocks == nullptr) return std::free(memory);
  current_blocks->blocks_.push_back({static_cast<char*>(memory), size});
  current_blocks->waiting_ += size;
}

void LargeBlocks::give_back_some() {
  size_t count = std::max(kFreedAtATime, waiting_ - std::min(waiting_, kWaitingMax));
  while (count > 0 && !blocks_.empty()) {
    Block& block = blocks_.back();
    const size_t piece = std::min(count, block.size);
    block.size -= piece;
    waiting_ -= piece;
    count -= piece;
    if (block.size == 0) {
      std::free(block.memory);
      blocks_.pop_back();
      continue;
    }
    // From its end, whole pages. An error leaves them to free(). The kernel would round a length
    // up, so with too small a page size it would also zero the neighbour of the block.
    const auto page = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
    const auto end = reinterpret_cast<uintptr_t>(block.memory + block.size);
    const uintptr_t from = (end + page - 1) / page * page;
    const uintptr_t to = (end + piece) / page * page;
    if (from < to) (void)madvise(reinterpret_cast<void*>(from), to - from, MADV_DONTNEED);
  }
}

}  // namespace taffrail::posix
