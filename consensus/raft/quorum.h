// The one definition of a majority, for votes, match indexes and contact times.
#pragma once

#include <algorithm>
#include <array>
#include <span>
#include <vector>

#include "consensus/raft/configuration.h"

namespace taffrail {

/// True if more than half of `voters` satisfy `has`. False for an empty set.
template <class Has>
bool majority_of(std::span<const ReplicaId> voters, Has&& has) {
  size_t count = 0;
  for (const ReplicaId& voter : voters) count += has(voter) ? 1 : 0;
  return count * 2 > voters.size();
}

/// True if a quorum of `configuration` satisfies `has`; while joint, a majority of either half
/// (Raft paper, section 6). Learners are never asked.
template <class Has>
bool quorum_of(const Configuration& configuration, Has&& has) {
  return majority_of(configuration.voters, has) &&
         (!configuration.joint() || majority_of(configuration.old_voters, has));
}

/// The largest value that a majority of `voters` has reached. Precondition: there are voters.
template <class Value, class Reached>
Value majority_value(std::span<const ReplicaId> voters, Reached&& reached) {
  // Avoids allocation for any realistic number of voters.
  std::array<Value, 9> few;
  std::vector<Value> many;
  if (voters.size() > few.size()) many.resize(voters.size());
  Value* sorted = many.empty() ? few.data() : many.data();
  for (size_t count = 0; count < voters.size(); ++count) {
    const Value value = reached(voters[count]);
    size_t at = count;
    for (; at > 0 && value < sorted[at - 1]; --at) sorted[at] = sorted[at - 1];
    sorted[at] = value;
  }
  // In 2k+1 sorted values, the one at k is reached by k+1 of them; in 2k+2 values, by k+2.
  return sorted[(voters.size() - 1) / 2];
}

/// The largest value that a quorum has reached, `none` if there are no voters at all.
template <class Value, class Reached>
Value quorum_value(const Configuration& configuration, Value none, Reached&& reached) {
  if (configuration.voters.empty()) return none;
  Value value = majority_value<Value>(configuration.voters, reached);
  if (configuration.joint()) {
    value = std::min(value, majority_value<Value>(configuration.old_voters, reached));
  }
  return value;
}

}  // namespace taffrail
