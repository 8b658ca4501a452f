#include "posix/disk_queue.h"

#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "base/check.h"
#include "posix/staging_buffer.h"
#include "posix/vectors.h"

namespace taffrail::posix {

namespace {

// The kernel takes 1024; fewer cost one more call per 16 KiB of vectors and nothing that can be
// measured.
constexpr size_t kVectorsPerWrite = 256;

void write_all(DiskOp& op) {
  Vectors<ByteView, kVectorsPerWrite> vectors(op.parts);
  uint64_t total = 0;
  for (const ByteView part : op.parts) total += part.size();
  while (op.bytes < total) {
    const auto step = op.direct == nullptr
                          ? DirectWrites::Step{total - op.bytes, false}
                          : op.direct->next_step(op.fd, op.position, total, op.bytes);
    ssize_t wrote = 0;
    if (step.direct) {
      const StagingBuffer staging(step.size);
      vectors.copy(staging.bytes());
      // An overwrite in one piece needs no separate sync. That saves a flush of the drive's cache
      // if the drive can force a single write to its medium. For other writes, RWF_DSYNC may leave
      // the metadata unsynced: a new size on ext4 of Linux 5.5 to 6.6, and the first use of
      // allocated blocks in Linux 6.15 and early 6.16.
      const bool durably =
          op.overwrites && staging.bytes().size() == total && op.direct->can_sync();
      wrote = op.direct->write(op.position + op.bytes, staging.bytes(), durably);
      if (wrote == 0) continue;
      op.synced = durably && wrote == static_cast<ssize_t>(total);
    } else {
      const std::span<iovec> next = vectors.next(step.size);
      wrote = pwritev(op.fd, next.data(), static_cast<int>(next.size()),
                      static_cast<off_t>(op.position + op.bytes));
    }
    if (wrote < 0) {
      if (errno == EINTR) continue;
      op.error = errno;
      return;
    }
    if (wrote == 0) {
      op.error = EIO;  // Retrying a zero-byte write would loop for ever.
      return;
    }
    op.bytes += static_cast<uint64_t>(wrote);
    vectors.advance(static_cast<size_t>(wrote));
  }
}

void read_all(DiskOp& op) {
  if (op.past_cache) op.bytes = read_past_cache(op.fd, op.position, op.into, op.error);
  while (op.error == 0 && op.bytes < op.into.size()) {
    const ssize_t got = pread(op.fd, op.into.data() + op.bytes, op.into.size() - op.bytes,
                              static_cast<off_t>(op.position + op.bytes));
    if (got < 0) {
      if (errno == EINTR) continue;
      op.error = errno;
      return;
    }
    if (got == 0) return;
    op.bytes += static_cast<uint64_t>(got);
  }
}

void sync_data(DiskOp& op) {
  // Interrupted is not failed: nothing was reported, and the kernel has not forgotten the error.
  while (fdatasync(op.fd) != 0) {
    if (errno == EINTR) continue;
    op.error = errno;
    return;
  }
}

// These threads mostly make a system call and wait. Since Linux 6.12 a short time slice lets them
// preempt a busy loop on the same core. Older kernels ignore it.
void take_short_turns() {
  // sched_setattr(2), which the C library does not wrap.
  struct {
    uint32_t size = 48;
    uint32_t policy = 0;
    uint64_t flags = 0x08;  // SCHED_FLAG_KEEP_POLICY.
    int32_t nice = getpriority(PRIO_PROCESS, 0);
    uint32_t priority = 0;
    uint64_t slice = 100'000;  // Nanoseconds; the least.
    uint64_t deadline = 0;
    uint64_t period = 0;
  } attributes;
  static_assert(sizeof attributes == 48);
  (void)syscall(SYS_sched_setattr, 0, &attributes, 0u);
}

// A thread that computes must not preempt a loop, and gets a quarter of a core that it shares with
// one. On Linux both calls change only the calling thread.
void stand_back_from_loops() {
  const sched_param no_priority{};
  (void)sched_setscheduler(0, SCHED_BATCH, &no_priority);
  (void)setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + 5);
}

}  // namespace

void perform(DiskOp& op) {
  switch (op.kind) {
    case DiskOp::Kind::kWrite:
      write_all(op);
      // Dirty pages would pile up until a checkpoint, whose sync would then hold up all others.
      if (op.direct == nullptr && op.bytes >= DirectWrites::kWorthSplitting)
        (void)sync_file_range(op.fd, static_cast<off_t>(op.position), static_cast<off_t>(op.bytes),
                              SYNC_FILE_RANGE_WRITE);
      return;
    case DiskOp::Kind::kRead:
      return read_all(op);
    case DiskOp::Kind::kSync:
      return sync_data(op);
    case DiskOp::Kind::kWriteAndSync:
      write_all(op);
      if (op.error != 0 || op.synced) return;
      op.synced = true;
      return sync_data(op);
    case DiskOp::Kind::kCall:
      op.error = op.call(op.argument);
      return;
  }
}

ThreadDiskQueue::ThreadDiskQueue(Loop& loop, uint32_t threads, Use use)
    : loop_(loop),
      readings_max_(threads > 1 ? threads - 1 : 1),
      background_max_(threads),
      workers_(use == Use::kDisk ? threads + 1 : threads),
      started_(std::ssize(workers_)) {
  CHECK(threads > 0);
  if (use == Use::kDisk) loop.set_disk_queue(*this);
  // Signals are for the threads that run loops; a thread inherits its mask.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  for (Worker& worker : workers_) {
    sem_init(&worker.wake, 0, 0);
    idle_.push_back(&worker);
    worker.thread = std::thread([this, &worker, use] { work(worker, use); });
    pthread_setname_np(worker.thread.native_handle(), use == Use::kDisk ? "disk" : "compute");
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  // A thread that is still starting needs memory, and cannot report that there is none.
  started_.wait();
}

ThreadDiskQueue::~ThreadDiskQueue() {
  {
    const std::lock_guard lock(mutex_);
    CHECK(idle_.size() == workers_.size(), "a disk outlives what was asked of it");
  }
  for (Worker& worker : workers_) sem_post(&worker.wake);
  for (Worker& worker : workers_) worker.thread.join();
  for (Worker& worker : workers_) sem_destroy(&worker.wake);
}

void ThreadDiskQueue::List::push(DiskOp& op) {
  op.next = nullptr;
  if (first == nullptr)
    first = &op;
  else
    last->next = &op;
  last = &op;
}

DiskOp* ThreadDiskQueue::List::pop() {
  DiskOp* op = first;
  first = static_cast<DiskOp*>(op->next);
  return op;
}

void ThreadDiskQueue::submit(DiskOp& op) {
  loop_.handed_over();
  std::unique_lock lock(mutex_);
  if (op.kind == DiskOp::Kind::kWriteAndSync)
    durable_.push(op);
  else
    (op.kind == DiskOp::Kind::kRead ? reads_ : others_).push(op);
  dispatch(std::move(lock));
}

// Each submission and each completion lets at most one more operation begin.
void ThreadDiskQueue::dispatch(std::unique_lock<std::mutex> lock) {
  DiskOp* op = idle_.empty() ? nullptr : next();
  if (op == nullptr) return;
  Worker& worker = *idle_.back();
  idle_.pop_back();
  worker.op = op;
  lock.unlock();
  sem_post(&worker.wake);
}

// With the lock held; null if there is nothing that may be begun.
DiskOp* ThreadDiskQueue::next() {
  if (durable_.first != nullptr) return durable_.pop();
  const bool may_read = reads_.first != nullptr && readings_ < readings_max_;
  if (background_ == background_max_ || (others_.first == nullptr && !may_read)) return nullptr;
  ++background_;
  if (others_.first != nullptr) return others_.pop();
  ++readings_;
  return reads_.pop();
}

void ThreadDiskQueue::work(Worker& self, Use use) {
  if (use == Use::kDisk)
    take_short_turns();
  else
    stand_back_from_loops();
  started_.count_down();
  for (;;) {
    while (sem_wait(&self.wake) != 0) CHECK(errno == EINTR);
    DiskOp* op = std::exchange(self.op, nullptr);
    if (op == nullptr) return;
    perform(*op);
    // The thread is idle before it reports, so that it also gets the fiber's next operation.
    std::unique_lock lock(mutex_);
    if (op->kind == DiskOp::Kind::kRead) --readings_;
    if (op->kind != DiskOp::Kind::kWriteAndSync) --background_;
    idle_.push_back(&self);
    dispatch(std::move(lock));
    loop_.complete(*op);
  }
}

}  // namespace taffrail::posix
