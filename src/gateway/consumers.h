// The consumer instances of the v2 API that live in this gateway.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "runtime/runtime.h"
#include "runtime/sync.h"

namespace taffrail::gateway {

class Consumers {
 public:
  /// `runtime` outlives it.
  explicit Consumers(Runtime& runtime);
  ~Consumers();
  Consumers(const Consumers&) = delete;
  Consumers& operator=(const Consumers&) = delete;

  /// Ends every instance. Call it after the last request has ended, and before callers are closed.
  void stop(Task& task);

 private:
  Runtime& runtime_;
  Scope scope_;
};

}  // namespace taffrail::gateway
