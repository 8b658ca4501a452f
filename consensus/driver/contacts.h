// When each replica was last heard from, and which disks each node has.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "net/peer_channel.h"

namespace taffrail {

class ReplicaContacts {
 public:
  void learn_disks(const PeerIdentity& from);
  /// True if the replica's node has reported its disks, and the replica's disk is not among them.
  bool is_replaced(const ReplicaId& replica) const;

  /// Returns true if the replica had not been heard from before.
  bool hear(const ReplicaId& replica, Instant now) {
    return heard_.insert_or_assign(replica, now).second;
  }
  std::optional<Instant> last_heard(BrokerId node) const;
  std::optional<Instant> last_heard(const ReplicaId& replica) const;
  void forget(BrokerId node);

 private:
  std::map<ReplicaId, Instant> heard_;
  std::map<BrokerId, std::vector<DiskId>> disks_;
};

}  // namespace taffrail
