// Bounds the memory and the time of reads, by limiting how many of them run at once.
#pragma once

#include <memory>
#include <string_view>

#include "base/units.h"
#include "gateway/route.h"
#include "gateway/shares.h"

namespace taffrail::gateway {

class Turns {
 public:
  /// The turn ends when the last copy is destroyed. It may outlive the Turns.
  using Held = std::shared_ptr<const void>;

  /// `what` is a plural for messages, such as "queries", and outlives it.
  Turns(std::string_view what, size_t in_all, size_t of_user);
  /// Waits until `deadline` for another turn to end. Errors: 429, naming the limit.
  Outcome<Held> take(Task& task, const Shares::User& user, Instant deadline);

 private:
  struct State;
  std::shared_ptr<State> state_;
};

struct ReadTurns {
  Turns pages{"reads of pages", 64, 32};
  Turns searches{"searches", 16, 8};
  Turns queries{"queries", 4, 2};
  /// Each may hold a list of all partitions, groups or rules.
  Turns console{"requests of the console", 32, 16};
};

}  // namespace taffrail::gateway
