#include "query/guard.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include <cstdlib>

#include "base/text/quantity.h"

namespace taffrail::query {
namespace {

/// Another user's request waits for one turn at each of its steps.
constexpr Duration kTurn = 200_us;
constexpr Duration kProgressInterval = 200_ms;
/// SQLite limits the depth of an expression, but not of the trees that it builds from several. It
/// allocates while it descends to build them, and later needs some times more stack for each level.
constexpr ptrdiff_t kStackUseMax = 384_KiB;

thread_local Guard* running_guard = nullptr;

}  // namespace

struct alignas(16) Guard::Block {
  Guard* owner;
  Block* previous;
  Block* next;
  size_t size;
};

Guard::Inside::Inside(Guard& guard, Task* task) {
  guard.task_ = task;
  guard.stack_base_ = static_cast<const char*>(__builtin_frame_address(0));
  running_guard = &guard;
}

Guard::Inside::~Inside() { running_guard = nullptr; }

Guard::Guard(Runtime& runtime, const Limits& limits) : runtime_(runtime), limits_(limits) {
  restart();
  yield_at_ = runtime_.fine_now() + kTurn;
}

Guard::~Guard() {
  while (blocks_ != nullptr) std::free(std::exchange(blocks_, blocks_->next));
}

Guard* Guard::current() { return running_guard; }

void Guard::restart() {
  restart_limit();
  started_at_ = runtime_.wall_now();
}

void Guard::restart_limit() {
  deadline_ = limits_.time_max ? runtime_.fine_now() + *limits_.time_max : Instant::never();
  progress_at_ = runtime_.now() + kProgressInterval;
  failure_.reset();
  if (peak_.size_bytes() > 2 * used_) (void)peak_.resize(used_);
}

void Guard::suspend() {
  waits_ = true;
  running_guard = nullptr;
}

void Guard::resume() {
  waits_ = false;
  running_guard = this;
}

bool Guard::stop(Error error) {
  // A wait that was cut short by the deadline reports the limit, and not what it waited for.
  if (error.code != Errc::kCancelled && runtime_.fine_now() >= deadline_) {
    const int64_t ms = limits_.time_max->ms();
    error = {
        Errc::kTimedOut,
        fmt::format("the query has reached its time limit of {}",
                    ms % 1000 == 0 ? fmt::format("{} s", ms / 1000) : fmt::format("{} ms", ms)),
        Cause::kTimeLimit};
  }
  if (!failure_) failure_ = std::move(error);
  return false;
}

bool Guard::report_progress() {
  progress_at_ = runtime_.now() + kProgressInterval;
  if (!on_progress) return true;
  const Result<> reported = waiting(on_progress);
  return reported || stop(reported.error());
}

bool Guard::tick() {
  worked_ = 0;
  if (failure_) return false;
  const Instant now = runtime_.fine_now();
  if (now >= deadline_) return stop({Errc::kTimedOut, ""});
  if (task_ == nullptr) return true;
  if (now >= yield_at_) {
    suspend();
    give_way(*task_);
    resume();
    yield_at_ = runtime_.fine_now() + kTurn;
  }
  if (task_->cancelled()) return stop({Errc::kCancelled, "the query was cancelled"});
  return now < progress_at_ || report_progress();
}

bool Guard::charge(size_t bytes) {
  if (used_ + bytes > limits_.memory_max)
    return stop({Errc::kTooLarge,
                 fmt::format("the query needs more than its memory limit of {}; sorting, grouping "
                             "and joins keep their rows in memory",
                             size_text(limits_.memory_max)),
                 Cause::kMemoryLimit});
  if (limits_.account != nullptr && used_ + bytes > peak_.size_bytes())
    if (const Result<> granted = peak_.resize(used_ + bytes); !granted)
      return stop(granted.error());
  used_ += bytes;
  return true;
}

// SQLite calls its progress handler only in loops, and never while it compiles. It holds none of
// its global locks while it allocates for an open connection, so other fibers may run here.
bool Guard::admit(size_t bytes) {
  if (running_guard != this) return charge(bytes);
  if (stack_base_ - static_cast<const char*>(__builtin_frame_address(0)) > kStackUseMax)
    return stop({Errc::kTooLarge, "the query is nested too deeply"});
  return work(bytes) && charge(bytes);
}

void Guard::link(Block* block) {
  block->previous = nullptr;
  block->next = std::exchange(blocks_, block);
  if (block->next != nullptr) block->next->previous = block;
}

void Guard::unlink(Block* block) {
  (block->previous == nullptr ? blocks_ : block->previous->next) = block->next;
  if (block->next != nullptr) block->next->previous = block->previous;
}

void* Guard::allocate(int size) { return reallocate(nullptr, size); }

void* Guard::reallocate(void* memory, int size) {
  Block* old = memory == nullptr ? nullptr : static_cast<Block*>(memory) - 1;
  Guard* owner = old == nullptr ? running_guard : old->owner;
  const size_t before = old == nullptr ? 0 : old->size;
  const size_t after = sizeof(Block) + static_cast<size_t>(size);
  if (owner != nullptr && after > before && !owner->admit(after - before)) return nullptr;
  if (owner != nullptr && old != nullptr) owner->unlink(old);
  auto* block = static_cast<Block*>(std::realloc(old, after));
  if (block != nullptr) *block = {owner, nullptr, nullptr, after};
  if (owner != nullptr) {
    owner->release(std::max(before, after) - (block == nullptr ? before : after));
    if (block != nullptr || old != nullptr) owner->link(block == nullptr ? old : block);
  }
  return block == nullptr ? nullptr : block + 1;
}

void Guard::free_block(void* memory) {
  if (memory == nullptr) return;
  Block* block = static_cast<Block*>(memory) - 1;
  if (block->owner != nullptr) {
    block->owner->unlink(block);
    block->owner->release(block->size);
  }
  std::free(block);
}

bool Guard::install_allocator() {
  sqlite3_mem_methods methods{};
  methods.xMalloc = allocate;
  methods.xFree = free_block;
  methods.xRealloc = reallocate;
  methods.xSize = [](void* memory) {
    return static_cast<int>((static_cast<Block*>(memory) - 1)->size - sizeof(Block));
  };
  methods.xRoundup = [](int size) { return (size + 7) & ~7; };
  methods.xInit = [](void*) { return SQLITE_OK; };
  methods.xShutdown = [](void*) {};
  // With statistics, SQLite would hold a lock during each allocation.
  return sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0) == SQLITE_OK &&
         sqlite3_config(SQLITE_CONFIG_MALLOC, &methods) == SQLITE_OK;
}

}  // namespace taffrail::query
