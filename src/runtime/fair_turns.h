// Shares a number of units, such as threads or bytes, among the users of one shard. Waiting users
// are served in turns, so a user's wait does not grow with the number of another user's requests.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "base/units.h"

namespace taffrail {

class Task;

class FairTurns {
 public:
  class Turn;
  /// The units are given back when the last copy is destroyed. It may outlive the FairTurns.
  using Held = std::shared_ptr<Turn>;

  FairTurns(size_t in_all, size_t of_user);

  /// The waiting user that holds least goes first, and among equals the one that has
  /// waited longest since its last turn. A user's requests keep their order. `units` is at most
  /// both limits. Cost: linear in the users that hold or wait. Errors: kTimedOut, kCancelled.
  Result<Held> take(Task& task, const std::string& user, Instant deadline, size_t units = 1);
  /// Gives back all but `units` of a turn.
  static void shrink(const Held& turn, size_t units);
  size_t held_by(const std::string& user) const;

 private:
  struct State;
  std::shared_ptr<State> state_;
};

}  // namespace taffrail
