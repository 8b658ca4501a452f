// Bounds the memory and the time of reads, by limiting how many of them run at once.
#pragma once

#include <string_view>

#include "gateway/route.h"
#include "gateway/shares.h"
#include "runtime/fair_turns.h"

namespace taffrail::gateway {

class Turns {
 public:
  using Held = FairTurns::Held;

  /// `what` is a plural for messages, such as "queries", and outlives it.
  Turns(std::string_view what, size_t in_all, size_t of_user)
      : what_(what), in_all_(in_all), of_user_(of_user), turns_(in_all, of_user) {}
  /// As FairTurns::take(). Errors: 429, naming the limit.
  Outcome<Held> take(Task& task, const Shares::User& user, Instant deadline);

 private:
  std::string_view what_;
  size_t in_all_;
  size_t of_user_;
  FairTurns turns_;
};

struct ReadTurns {
  Turns pages{"reads of pages", 64, 32};
  Turns searches{"searches", 16, 8};
  Turns queries{"queries", 4, 2};
  /// Each may hold a list of all partitions, groups or rules.
  Turns console{"requests of the console", 32, 16};
};

}  // namespace taffrail::gateway
