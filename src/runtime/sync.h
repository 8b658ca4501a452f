// How fibers of one shard wait for each other. Nothing here is for threads: shards share nothing
// and send messages (Runtime::post).
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/result.h"
#include "base/units.h"
#include "runtime/scheduler.h"

namespace taffrail {

/// Fibers waiting for something to happen, the longest waiting first. The mother of all below.
class WaitQueue {
 public:
  WaitQueue() = default;
  ~WaitQueue() { CHECK(head_ == nullptr, "nobody waits for what is gone"); }
  WaitQueue(const WaitQueue&) = delete;
  WaitQueue& operator=(const WaitQueue&) = delete;

  /// Until notified. Errors: kTimedOut at `deadline`, kCancelled.
  Result<> wait(Task& task, Instant deadline = Instant::never());
  /// Waits until notified, ignoring cancellation. For waits that are sure to end and whose buffers
  /// a disk or another shard is using.
  void wait_through(Task& task);
  void notify_one();
  void notify_all() {
    while (head_ != nullptr) notify_one();
  }
  bool empty() const { return head_ == nullptr; }

 private:
  struct Node;
  void push(Node& node);
  void remove(Node& node);
  Node* head_ = nullptr;
  Node* tail_ = nullptr;
};

/// Something that happened once, and stays so.
class Event {
 public:
  void set() {
    set_ = true;
    queue_.notify_all();
  }
  bool is_set() const { return set_; }
  /// Errors: kTimedOut, kCancelled. At once if it happened already.
  Result<> wait(Task& task, Instant deadline = Instant::never()) {
    while (!set_) TRY(queue_.wait(task, deadline));
    return {};
  }
  void wait_through(Task& task) {
    while (!set_) queue_.wait_through(task);
  }

 private:
  bool set_ = false;
  WaitQueue queue_;
};

/// One fiber at a time, in order of asking. A mutex held across a wait says in a comment what for.
class Mutex {
 public:
  class Lock {
   public:
    Lock() = default;
    explicit Lock(Mutex& mutex) : mutex_(&mutex) {}
    Lock(Lock&& o) noexcept : mutex_(std::exchange(o.mutex_, nullptr)) {}
    Lock& operator=(Lock&& o) noexcept {
      std::swap(mutex_, o.mutex_);
      return *this;
    }
    ~Lock() {
      if (mutex_ != nullptr) mutex_->unlock();
    }

   private:
    Mutex* mutex_ = nullptr;
  };
  /// Errors: kTimedOut, kCancelled.
  Result<Lock> lock(Task& task, Instant deadline = Instant::never()) {
    if (held_) TRY(queue_.wait(task, deadline));
    held_ = true;
    return Lock(*this);
  }
  bool is_held() const { return held_; }

 private:
  // The first waiter owns the mutex at once. A holder that locks it again would otherwise pass it.
  void unlock() {
    held_ = !queue_.empty();
    queue_.notify_one();
  }
  bool held_ = false;
  WaitQueue queue_;
};

}  // namespace taffrail
