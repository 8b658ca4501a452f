// The limits of one query, and its share of the loop. SQLite has one allocator for the process, so
// each block records the guard that pays for it, and a thread remembers whose query it runs.
#pragma once

#include <functional>
#include <optional>

#include "query/query.h"

namespace taffrail::query {

class Guard {
 public:
  /// SQLite may be called while this lives. Without a task, no other fiber gets a turn.
  class Inside {
   public:
    Inside(Guard& guard, Task* task);
    ~Inside();
    Inside(const Inside&) = delete;
    Inside& operator=(const Inside&) = delete;
  };

  Guard(Runtime& runtime, const Limits& limits);
  /// Frees the blocks that SQLite still has.
  ~Guard();
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  /// The guard of the query that runs now; null if none does.
  static Guard* current();
  /// Installs the allocator. It must precede every other call of SQLite.
  static bool install_allocator();

  Runtime& runtime() const { return runtime_; }
  const Limits& limits() const { return limits_; }
  /// Like restart_limit(), and also sets started_at().
  void restart();
  /// Starts the time limit again, and forgets the failure.
  void restart_limit();
  Instant deadline() const { return deadline_; }
  WallTime started_at() const { return started_at_; }
  size_t memory_used() const { return used_; }

  // The functions that return bool return false once the query has to end.

  /// Checks the time, and lets other fibers run if this one has had its turn.
  bool tick();
  /// Counts the bytes that a step has handled, and ticks now and then.
  bool work(size_t bytes) { return (worked_ += bytes) < kBytesPerTick || tick(); }
  bool charge(size_t bytes);
  void release(size_t bytes) { used_ -= bytes; }
  /// The first error is kept.
  bool stop(Error error);
  const std::optional<Error>& failure() const { return failure_; }

  /// Runs `step(Task&)`, which may wait, but must not call SQLite.
  template <class Step>
  auto waiting(Step&& step) {
    suspend();
    auto result = step(*task_);
    resume();
    return result;
  }
  /// Whether a simulated crash has unwound the stack through SQLite, whose state is then unusable.
  bool was_abandoned() const { return waits_; }
  bool report_progress();

  /// Called a few times a second. It may wait.
  std::function<Result<>(Task&)> on_progress;

 private:
  static constexpr size_t kBytesPerTick = 64_KiB;
  struct Block;
  static void* allocate(int size);
  static void* reallocate(void* memory, int size);
  static void free_block(void* memory);
  bool admit(size_t bytes);
  void link(Block* block);
  void unlink(Block* block);
  void suspend();
  void resume();

  Runtime& runtime_;
  const Limits limits_;
  Task* task_ = nullptr;
  const char* stack_base_ = nullptr;
  Instant deadline_;
  Instant yield_at_;
  Instant progress_at_;
  WallTime started_at_;
  size_t worked_ = 0;
  size_t used_ = 0;
  client::MemoryCharge peak_{limits_.account};  ///< At least `used_`.
  Block* blocks_ = nullptr;
  bool waits_ = false;
  std::optional<Error> failure_;
};

/// Memory outside SQLite that counts against the limit for as long as this lives.
class Charge {
 public:
  explicit Charge(Guard& guard) : guard_(guard) {}
  ~Charge() { guard_.release(bytes_); }
  Charge(const Charge&) = delete;
  Charge& operator=(const Charge&) = delete;

  /// False at the limit.
  bool set(size_t bytes) {
    guard_.release(std::exchange(bytes_, 0));
    if (!guard_.charge(bytes)) return false;
    bytes_ = bytes;
    return true;
  }
  bool add(size_t bytes) { return set(bytes_ + bytes); }

 private:
  Guard& guard_;
  size_t bytes_ = 0;
};

}  // namespace taffrail::query
