// Runs a function over many items, a few fibers at a time: a disk serves several requests in the
// time of one.
#pragma once

#include <algorithm>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail {

/// What the caller's cancellation means for work that has begun.
enum class BegunWork : uint8_t { kFinishes, kIsCancelled };

/// `work(Task&, item)` for each of `items`, in fibers called `name`, `width` of them; returns when
/// all have ended. After an error, or once the caller is cancelled, nothing more is begun. Errors:
/// the first of `work`; kCancelled.
template <class Item, class Work>
Result<> for_each_at_once(Task& task, Runtime& runtime, std::string_view name,
                          std::span<Item> items, size_t width, Work work,
                          BegunWork begun = BegunWork::kFinishes) {
  Result<> all;
  size_t next = 0;
  size_t running = std::min(width, items.size());
  Event ended;
  Scope scope;
  for (size_t i = running; i > 0; --i) {
    runtime.spawn(scope, std::string(name), [&](Task& one) {
      while (next < items.size() && all && !task.cancelled()) {
        const Result<> done = work(one, items[next++]);
        if (!done && all) all = done;
      }
      if (--running == 0) ended.set();
    });
  }
  if (begun == BegunWork::kIsCancelled && running > 0 && !ended.wait(task)) scope.cancel();
  scope.join(task);
  if (all && task.cancelled()) return fail(Errc::kCancelled);
  return all;
}

}  // namespace taffrail
