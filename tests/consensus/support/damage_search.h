// A search over the states of one group of real Raft replicas whose disks are damaged. Messages
// stay in flight until a step delivers or loses them. The GroupChecker looks at every step.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/raft/invariants.h"
#include "consensus/support/test_node.h"

namespace taffrail::testing {

struct SearchOptions {
  std::string voters = "ABC";
  std::string new_voters{};  ///< The step "change" moves to these. They start as learners.
  /// This voter has lost its disk, and starts as a learner on a new one. Each "change" is then the
  /// one that next_membership_step() chooses.
  char new_disk = 0;
  int64_t terms = 3;
  int records = 1;
  int damages = 1;
  int restarts = 1;
  /// Steps that are taken first, separated by spaces. With replicas X and Y they are:
  ///   X>Y  Y receives all that X has sent it, and syncs unless it leads
  ///   X/Y  those messages are lost
  ///   X=Y  X>Y and Y>X, until neither has more to say (only here, not in the search)
  ///   Xt   X times out: it campaigns, polls again, or probes its followers
  ///   Xs   X syncs        Xw  X appends a record      Xc  X changes the voters
  ///   Xr   X restarts     X3  X is damaged, keeps 3 entries, and restarts
  ///   Xu   X is damaged so that its last truncation is undone, and restarts
  /// Before them A is elected in term 1, and has sent its first entry.
  std::string from{};
  size_t states = 20'000;  ///< The breadth-first search ends after so many.
  int walks = 0;           ///< Random walks from the same state, in addition.
};

struct SearchResult {
  std::optional<std::string> violation;  ///< With the steps that lead to it.
  size_t states = 0;
  size_t doubts_ended = 0;  ///< States on the way to which a doubt has ended.
};

SearchResult search_damage(const SearchOptions& options);

}  // namespace taffrail::testing
