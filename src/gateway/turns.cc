#include "gateway/turns.h"

#include <fmt/core.h>

namespace taffrail::gateway {

Outcome<Turns::Held> Turns::take(Task& task, const Shares::User& user, Instant deadline) {
  if (Result<Held> turn = turns_.take(task, user, deadline)) return *std::move(turn);
  const bool has_share = turns_.held_by(user) < of_user_;
  return refuse(429, fmt::format("{} already runs {} {}, which is the limit. Try again later.",
                                 has_share ? "The gateway" : "This caller",
                                 has_share ? in_all_ : of_user_, what_));
}

}  // namespace taffrail::gateway
