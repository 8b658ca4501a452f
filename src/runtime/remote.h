// Calls between a node's shards. An object is called on its own shard, and the result is posted
// back, all through Runtime::post. Shards share only reference counts.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "base/ids.h"
#include "base/result.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

/// An object on some shard, as the other shards know it. May outlive the object.
template <class T>
class Remote {
 public:
  Remote() = default;
  Remote(ShardId shard, std::shared_ptr<T*> anchor) : shard_(shard), anchor_(std::move(anchor)) {}

  ShardId shard() const { return shard_; }
  /// Runs `what(T&)` on the object's shard, outside any fiber; not at all if the object is gone by
  /// then. Any shard may call, each with its own `from`. Calls from one shard keep their order.
  template <class F>
  void post(Runtime& from, F what) const {
    from.post(shard_, [anchor = anchor_, what = std::move(what)]() mutable {
      if (*anchor != nullptr) what(**anchor);
    });
  }
  /// The object, or null. Use only on its own shard, or when all shards run in one thread.
  T* here() const { return anchor_ == nullptr ? nullptr : *anchor_; }

 private:
  ShardId shard_;
  std::shared_ptr<T*> anchor_;
};

/// Makes an object reachable for as long as it lives: a member of it.
template <class T>
class Anchor {
 public:
  explicit Anchor(T& self) : anchor_(std::make_shared<T*>(&self)) {}
  /// Binds a handle that was given out before its target existed.
  Anchor(T& self, std::shared_ptr<T*> anchor) : anchor_(std::move(anchor)) { *anchor_ = &self; }
  ~Anchor() { *anchor_ = nullptr; }
  Anchor(const Anchor&) = delete;
  Anchor& operator=(const Anchor&) = delete;
  Remote<T> from(ShardId shard) const { return {shard, anchor_}; }

 private:
  std::shared_ptr<T*> anchor_;
};

/// One question to another shard and its answer. The asker waits with a way out: a shard that is
/// taken down drops what it is asked.
template <class R>
class Question {
  struct State {
    std::optional<R> value;
    Event arrived;
  };

 public:
  explicit Question(Runtime& home) : home_(home), state_(std::make_shared<State>()) {}

  /// What the other shard answers with; may be copied, and the first answer counts.
  class Answer {
   public:
    Answer(ShardId home, std::shared_ptr<State> state) : home_(home), state_(std::move(state)) {}
    void give(Runtime& from, R value) const {
      from.post(home_, [state = state_, value = std::move(value)]() mutable {
        if (state->value) return;
        state->value.emplace(std::move(value));
        state->arrived.set();
      });
    }

   private:
    ShardId home_;
    std::shared_ptr<State> state_;
  };
  Answer answer() const { return Answer(home_.shard(), state_); }

  /// Errors: kTimedOut, kCancelled.
  Result<R> wait(Task& task, Instant deadline = Instant::never()) {
    TRY(state_->arrived.wait(task, deadline));
    return std::move(*state_->value);
  }
  /// For answers that are certain to come.
  R wait_through(Task& task) {
    state_->arrived.wait_through(task);
    return std::move(*state_->value);
  }

 private:
  Runtime& home_;
  std::shared_ptr<State> state_;
};

}  // namespace taffrail
