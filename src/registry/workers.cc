#include "registry/workers.h"

namespace taffrail::registry {

Outcome<FairTurns::Held> Workers::take(Task& task, FairTurns& turns, const std::string& user,
                                       Instant deadline) {
  Result<FairTurns::Held> turn = turns.take(task, user, deadline);
  if (turn && !task.cancelled() && runtime_.now() < deadline) return *std::move(turn);
  return refuse(rest::kOperationTimedOut,
                "Nothing was changed: parsing and comparing schemas took too long");
}

Outcome<> Workers::run(Task& task, const std::string& user, Instant deadline, size_t schema_bytes,
                       const std::function<void()>& work, const std::function<bool()>& is_needed) {
  FairTurns::Held large;
  if (schema_bytes > kSmallSchemaBytes) large = TRY(take(task, large_work_, user, deadline));
  const FairTurns::Held worker = TRY(take(task, threads_, user, deadline));
  if (!is_needed || is_needed()) runtime_.compute_apart(task, work);
  return {};
}

Outcome<FairTurns::Held> Workers::admit(Task& task, const std::string& user, Instant deadline,
                                        size_t schema_bytes) {
  if (schema_bytes <= kSmallSchemaBytes) return FairTurns::Held();
  return take(task, large_requests_, user, deadline);
}

}  // namespace taffrail::registry
