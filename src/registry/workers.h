// The threads on which a gateway does its users' long computations, such as parsing schemas. A user
// has at most one of them, and only one works on a large schema. So a small schema waits neither
// for one other user nor for large schemas.
#pragma once

#include <functional>
#include <string>

#include "registry/refusal.h"
#include "runtime/fair_turns.h"
#include "runtime/runtime.h"

namespace taffrail::registry {

/// Each call fails with 50002 if the deadline passes before the user's turn.
class Workers {
 public:
  /// A parsed schema can take a hundred times the memory of its text.
  static constexpr ByteCount kSmallSchemaBytes = 64_KiB;

  explicit Workers(Runtime& runtime) : runtime_(runtime) {}

  /// `schema_bytes` is the size of the texts of the schemas that `work` uses. `work` is as for
  /// Runtime::compute(). It is left out if `is_needed` returns false once it is the user's turn.
  Outcome<> run(Task& task, const std::string& user, Instant deadline, size_t schema_bytes,
                const std::function<void()>& work,
                const std::function<bool()>& is_needed = nullptr);
  /// A request holds the result for as long as it keeps a parsed schema of its own.
  Outcome<FairTurns::Held> admit(Task& task, const std::string& user, Instant deadline,
                                 size_t schema_bytes);

 private:
  Outcome<FairTurns::Held> take(Task& task, FairTurns& turns, const std::string& user,
                                Instant deadline);

  Runtime& runtime_;
  FairTurns large_requests_{2, 1};
  FairTurns large_work_{1, 1};
  FairTurns threads_{3, 1};
};

}  // namespace taffrail::registry
