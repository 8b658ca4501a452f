// Where blocking calls go so that only the fiber that asked waits. The interface is that of a queue
// of operations, so that io_uring can stand behind it as well as threads do.
//
// Threads were chosen: for one sync at a time io_uring was measured to be no faster (its own
// workers do the same hop), and a shard's log has one group in flight.
#pragma once

#include <semaphore.h>

#include <cstdint>
#include <latch>
#include <memory>
#include <mutex>
#include <span>
#include <thread>
#include <vector>

#include "base/bytes.h"
#include "posix/direct_writes.h"
#include "posix/loop.h"

namespace taffrail::posix {

/// One operation. Lives on the stack of the fiber that waits for it.
struct DiskOp : Completion {
  enum class Kind : uint8_t {
    kWrite,  ///< `parts`, one behind the other, at `position` of `fd`; all of them or an error.
    kRead,   ///< Into `into` from `position` on; short only at the end of the file.
    kSync,   ///< fdatasync of `fd`.
    kWriteAndSync,  ///< As kWrite, and makes these bytes durable.
    kCall,          ///< `error = call(argument)`, for what is rare.
  };
  Kind kind = Kind::kCall;
  int fd = -1;
  /// Direct way to the file that `fd` is; null: all goes through the page cache.
  DirectWrites* direct = nullptr;
  uint64_t position = 0;
  std::span<const ByteView> parts;
  MutableBytes into;
  bool past_cache = false;  ///< For kRead.
  bool overwrites = false;  ///< For kWriteAndSync: every byte of the range was written before.
  int (*call)(void*) = nullptr;
  void* argument = nullptr;

  int error = 0;        ///< An errno; 0 if it was done.
  uint64_t bytes = 0;   ///< Written or read.
  bool synced = false;  ///< For kWriteAndSync: it is the sync that failed, if `error` is set.
};

class DiskQueue {
 public:
  virtual ~DiskQueue() = default;
  /// Starts `op`. It and what it points to stay where they are until op.done is set.
  virtual void submit(DiskOp& op) = 0;

  /// Waits until `op` is done, cancelled or not: the kernel is using the caller's memory.
  void run(Task& task, DiskOp& op) {
    submit(op);
    op.done.wait_through(task);
  }
  /// Runs `work`, a callable that returns an errno, where it may block.
  template <class Work>
  int call(Task& task, Work&& work) {
    DiskOp op;
    op.kind = DiskOp::Kind::kCall;
    op.call = [](void* argument) -> int {
      return (*static_cast<std::remove_reference_t<Work>*>(argument))();
    };
    op.argument = const_cast<void*>(static_cast<const void*>(&work));
    run(task, op);
    return op.error;
  }
};

/// A few threads, with three classes of operations: durable writes, which acknowledgements wait
/// for; reads; and all others. Each class starts in order. Durable writes come first, and have one
/// thread more than `threads`, so that they never wait for a checkpoint's syncs. Reads come last,
/// and have one thread less.
class ThreadDiskQueue final : public DiskQueue {
 public:
  enum class Use : uint8_t {
    kDisk,       ///< It becomes the loop's queue for files.
    kComputing,  ///< For Runtime::compute(). Its threads have a lower priority than the loop.
  };
  ThreadDiskQueue(Loop& loop, uint32_t threads, Use use = Use::kDisk);
  /// No operation may be in progress.
  ~ThreadDiskQueue() override;
  void submit(DiskOp& op) override;

 private:
  struct List {
    DiskOp* first = nullptr;
    DiskOp* last = nullptr;
    void push(DiskOp& op);
    DiskOp* pop();
  };
  struct Worker {
    sem_t wake;            // Unlike std::binary_semaphore, it does not spin.
    DiskOp* op = nullptr;  // Set before the wake. Null ends the thread.
    std::thread thread;
  };
  void work(Worker& self, Use use);
  void dispatch(std::unique_lock<std::mutex> lock);
  DiskOp* next();

  Loop& loop_;
  const uint32_t readings_max_;
  const uint32_t background_max_;
  std::vector<Worker> workers_;
  std::latch started_;
  std::mutex mutex_;
  List durable_;
  List reads_;
  List others_;
  uint32_t readings_ = 0;
  uint32_t background_ = 0;    ///< Operations under way that are not durable writes.
  std::vector<Worker*> idle_;  ///< The last one ran last, and is warm in the caches.
};

/// Does `op` on the calling thread: what the threads of the queue run.
void perform(DiskOp& op);

}  // namespace taffrail::posix
