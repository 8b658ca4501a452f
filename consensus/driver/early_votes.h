// Pre-votes that arrive before their group. The preferred replica of a new partition campaigns as
// soon as its broker has opened it, and its lane may be faster than the metadata that creates the
// other replicas. If they dropped its request, the partition would wait for an election timeout,
// and any replica might then lead it. To Raft, a request that is kept here was merely delayed.
#pragma once

#include <deque>

#include "consensus/driver/group.h"
#include "consensus/raft/wire.h"

namespace taffrail {

class EarlyPreVotes {
 public:
  explicit EarlyPreVotes(DriverState& driver) : driver_(driver) {}

  /// Takes a message for an absent group, and keeps it if it is the pre-vote of an empty log.
  void keep(const RaftEnvelope& envelope);
  /// Answers the requests that were kept for a group that has just been added.
  void answer(RaftGroupState& g);

 private:
  struct Kept {
    PartitionKey group;
    ReplicaId from;
    VoteRequest request;
    Instant arrived;
  };

  void drop_expired();

  DriverState& driver_;
  std::deque<Kept> kept_;  ///< In the order of their arrival.
};

}  // namespace taffrail
